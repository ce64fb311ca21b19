#!/opt/fastzk/bin/python
"""What a pod does by itself, so that `kubectl scale` is all that it takes to change the members of an ensemble.

    fastzk-pod start    the container: its node, which begins with all pods that there are to be
    fastzk-pod join     the startup probe: has the node added where it is no member; 0 once it serves
    fastzk-pod leave    the preStop hook: a pod that is to go for good takes its node out of the ensemble before it ends

Rule: how many pods there are to be says Kubernetes alone.  One that is restarted or moved stays a member, and so do all when
everything is removed at once: with their volumes they are the same ensemble again.

The variables are those of the chart, deploy/helm/fastzk/templates/statefulset.yaml."""

import base64
import hashlib
import json
import os
import re
import shlex
import socket
import ssl
import sys
import time
import urllib.request
from pathlib import Path

from fastzk import Client
from fastzk.errors import FastzkError

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
CERTIFICATES = Path("/certs")  # tls.crt, tls.key, ca.crt
ANSWER_S_MAX = 5.0
PAUSE_S = 1.0
SUPER = "super"


class Pod:
    """This one, and where the others are."""

    def __init__(self) -> None:
        self.ordinal = int(os.environ["POD_NAME"].rpartition("-")[2])
        self.id = self.ordinal + 1
        self._hosts = os.environ["POD_HOSTS"]  # the name of a pod, with {} for its ordinal
        self._password = os.environ["SUPER_PASSWORD"]
        self._tls_port = int(os.environ["TLS_PORT"] or 0)  # 0: clients come in without TLS
        self._zk_port, self._native_port, self._peer_port = (
            int(os.environ[name]) for name in ("ZOO_PORT_NUMBER", "NATIVE_PORT", "PEER_PORT")
        )

    def peer(self, ordinal: int) -> str:
        """A pod's node as --peers and reconfig name it."""
        return f"{ordinal + 1}={self._hosts.format(ordinal)}:{self._peer_port}"

    def start(self) -> None:
        """Becomes the node."""
        data_dir = Path(os.environ["ZOO_DATA_DIR"], "fastzk")
        # The members that a directory has begun with are in it; so a start waits for Kubernetes only once in its lifetime.
        others = range(0) if (data_dir / "identity").exists() else range(self._wait_replicas())
        peers = ",".join(map(self.peer, sorted({*others, self.ordinal})))
        digest = base64.b64encode(hashlib.sha1(f"{SUPER}:{self._password}".encode()).digest()).decode()
        os.environ["FASTZK_SUPER_DIGEST"] = f"{SUPER}:{digest}"
        options = ["--config", "/conf/zoo.cfg", "--id", str(self.id), "--peers", peers, "--data-dir", str(data_dir)]
        options += ["--native", f"0.0.0.0:{self._native_port}", "--insecure-listen", os.environ["CLEAR_PORTS"], "--reconfig"]
        options += shlex.split(os.environ.get("FASTZK_OPTIONS", ""))
        os.execvp("fastzk-node", ["fastzk-node", *options])

    def join(self) -> None:
        """Ends the program with what is missing until the node serves."""
        if self._is_serving():
            return
        with self._client(range(replicas())) as client:
            if self.id in members(client):
                sys.exit(f"node {self.id} is a member, and does not serve yet")
            client.reconfig(joining=f"server.{self.peer(self.ordinal)}")
        sys.exit(f"node {self.id} is a member from now on")

    def leave(self) -> None:
        """Returns once no pod is a member that is to go, if this is one of them."""
        count = replicas()
        if count > self.ordinal:
            return
        staying = max(count, 1)  # the last one keeps what there is
        while True:
            try:
                with self._client(range(staying)) as client:
                    leaving = [each for each in members(client) if each > staying]
                    if not leaving:
                        return
                    client.reconfig(leaving=",".join(map(str, leaving)))
            except FastzkError as error:  # as when another pod does the same at this moment
                if not count and self._is_gone(0):
                    return  # it ends only when the others have left, or is lost, and nobody could let them go
                print(f"nodes above {staying} do not leave yet: {error!r}", file=sys.stderr)
                time.sleep(PAUSE_S)

    def _is_serving(self) -> bool:
        try:
            with socket.create_connection((self._hosts.format(self.ordinal), self._zk_port), ANSWER_S_MAX) as stream:
                stream.sendall(b"srvr")
                return b"Mode: " in b"".join(iter(lambda: stream.recv(4096), b""))
        except OSError:
            return False

    def _is_gone(self, ordinal: int) -> bool:
        """Whether nobody listens there."""
        try:
            socket.create_connection((self._hosts.format(ordinal), self._zk_port), ANSWER_S_MAX).close()
        except OSError:
            return True
        return False

    def _client(self, ordinals: range) -> Client:
        hosts = ",".join(f"{self._hosts.format(each)}:{self._tls_port or self._native_port}" for each in ordinals)
        ca, certificate, key = (str(CERTIFICATES / name) if self._tls_port else None for name in ("ca.crt", "tls.crt", "tls.key"))
        auth = [("digest", f"{SUPER}:{self._password}")]
        return Client(hosts, connect_timeout=ANSWER_S_MAX, auth_data=auth, ca=ca, certfile=certificate, keyfile=key)

    def _wait_replicas(self) -> int:
        while True:
            try:
                return replicas()
            except OSError as error:
                print(f"the first start waits for Kubernetes to say how many pods there are to be: {error}", file=sys.stderr)
                time.sleep(PAUSE_S)


def replicas() -> int:
    """How many pods there are to be.  Raises OSError."""
    token = (SERVICE_ACCOUNT / "token").read_text()
    request = urllib.request.Request(os.environ["SCALE_URL"], headers={"Authorization": f"Bearer {token}"})
    context = ssl.create_default_context(cafile=str(SERVICE_ACCOUNT / "ca.crt"))
    with urllib.request.urlopen(request, timeout=ANSWER_S_MAX, context=context) as answer:
        return int(json.load(answer)["spec"].get("replicas", 0))


def members(client: Client) -> list[int]:
    """Their numbers."""
    return [int(each) for each in re.findall(r"^server\.(\d+)=", client.get_config()[0].decode(), re.MULTILINE)]


def main() -> None:
    """One of the three."""
    pod = Pod()
    task = {"start": pod.start, "join": pod.join, "leave": pod.leave}[sys.argv[1]]
    try:
        task()
    except (FastzkError, OSError) as error:
        sys.exit(f"{sys.argv[1]}: {error!r}")


if __name__ == "__main__":
    main()
