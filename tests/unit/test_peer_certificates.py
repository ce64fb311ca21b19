"""Goal: who may speak as a node is whoever shows that it is this node, and nobody else; links say so, and go on when files change.

Method: certificates as `fastzk cert` makes them; the links of two nodes over loopback in one process."""

import logging
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography import x509

from fastzk.cli import authority
from fastzk.config import Address
from fastzk.node.security.peer_certificates import why_not
from support.node_certificates import NodeFiles, Signer
from support.sealed_pair import OWN, SIGNER, sealed


@pytest.mark.parametrize(
    ("names", "node_id", "host", "is_right"),
    [
        (["h1"], 1, "h1", True),
        (["h1"], 1, "H1.", True),
        (["h1"], 1, "h2", False),
        (["h1"], 1, "h1.example", False),
        (["h1.example", "10.0.0.1"], 1, "10.0.0.1", True),
        (["h1.example", "10.0.0.1"], 1, "10.0.0.11", False),
        (["fd00::1"], 1, "fd00:0::1", True),
        (["*.zk.default.svc"], 3, "zk-2.zk.default.svc", True),
        (["*.zk.default.svc"], 3, "zk.default.svc", False),
        (["*.zk.default.svc"], 3, "a.b.zk.default.svc", False),
        (["*.0.0.1"], 3, "10.0.0.1", False),
        (["h1", "node-3.fastzk"], 3, "moved", True),
        (["h1", "node-3.fastzk"], 4, "moved", False),
        (["h1", "node-3.fastzk"], 4, "h1", True),
        (["h1"], 9, "", True),
        (["h1", "node-3.fastzk"], 9, "", False),
        (["node-9.fastzk"], 9, "", True),
        ([], 1, "alice", False),
        ([], 9, "", False),
    ],
)
def test_a_certificate_speaks_for_the_host_or_the_number_that_it_names(
    names: list[str], node_id: int, host: str, is_right: bool
) -> None:
    why = why_not(authority.der(SIGNER.sign(*names, name="alice")), node_id, host)
    assert (why == "") is is_right
    assert is_right or "CN=alice" in why


def test_who_is_no_server_is_no_node() -> None:
    """Though it names hosts: a client's own authority may let it."""
    made = x509.load_der_x509_certificate(authority.der(SIGNER.sign(name="alice")))
    assert "a client's, and no node's" in why_not(authority.der(made), 1, "alice")
    assert "makes no sense" in why_not(b"\x30\x01", 1, "alice")


def test_messages_of_all_sizes_arrive_inside_tls(tmp_path: Path) -> None:
    with sealed(tmp_path) as pair:
        pair.speak()
        sizes = [0, 1, 255, 16_384, 16_385, 1 << 20, 5, 9 << 20, 3]
        for size in sizes:
            pair.send(pair.one, 2, bytes(size), b"%d" % size)
        assert [(len(parts[0]), parts[1]) for _, parts in pair.receive(pair.two, len(sizes))] == [(n, b"%d" % n) for n in sizes]
        assert pair.two.take_holes() == []
        pair.end(pair.two)
        pair.until(lambda: pair.one.take_lost() == [2])


def test_the_log_confirms_tls_once_for_each_other_node(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    with sealed(tmp_path) as pair:
        pair.speak()
        pair.until(lambda: all(f"node {number} is spoken to inside TLS" in caplog.text for number in (1, 2)))
        pair.end(pair.two)
        pair.until(lambda: pair.one.take_lost() == [2])
        pair.two = pair.start(2, incarnation=23)
        pair.speak()
        pair.until(lambda: caplog.text.count("node 1 is spoken to inside TLS") == 2)
        assert caplog.text.count("node 2 is spoken to inside TLS") == 1


@pytest.mark.parametrize(
    ("wrong", "says"),
    [
        (SIGNER.sign("h9"), "node 2 is at 127.0.0.1, and it shows the certificate of CN=h9, which is for h9"),
        (SIGNER.sign("127.0.0.1", name="late", seconds=-5), "certificate has expired"),
        (Signer().sign("127.0.0.1"), "unable to get local issuer certificate"),
        (SIGNER.sign(name="alice"), "unsuitable certificate purpose"),
    ],
    ids=["another host", "expired", "another authority", "a client"],
)
def test_who_is_not_the_node_is_not_heard_and_the_log_says_it_once(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, wrong: x509.Certificate, says: str
) -> None:
    with sealed(tmp_path, two=wrong) as pair:
        pair.until(lambda: "node 2 cannot be reached" in caplog.text and "refused a caller at 127.0.0.1" in caplog.text)
        end_s = time.monotonic() + 1.0
        pair.until(lambda: time.monotonic() > end_s)
        assert not pair.one.send(2, [b"to a stranger"])
        assert pair.heard[pair.one] == []
        lines = [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]
        assert sum(f"{says}" in line and line.startswith("node 2 cannot be reached") for line in lines) == 1
        assert len(lines) <= 6


def test_one_in_the_clear_is_told_that_nodes_speak_inside_tls(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with sealed(tmp_path) as pair:
        pair.end(pair.two)
        pair.tls = {}
        pair.two = pair.start(2, incarnation=23)
        pair.until(lambda: "node 1 cannot be reached" in caplog.text)
        assert "the other side refuses: nodes speak inside TLS here" in caplog.text
        assert not pair.two.send(1, [b"in the clear"])
        assert not pair.one.send(2, [b"into the clear"])


def test_where_the_clear_is_allowed_nodes_go_over_to_tls_one_by_one(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with sealed(tmp_path, OWN, OWN, "--insecure-listen", "peers") as pair:
        pair.speak()
        assert "in the clear" not in caplog.text
        pair.end(pair.two)
        pair.until(lambda: pair.one.take_lost() == [2])
        with_tls, pair.tls = pair.tls, {}
        pair.two = pair.start(2, incarnation=23)
        pair.speak()
        assert caplog.text.count("is spoken to in the clear: the other side speaks without TLS only") == 1
        caplog.set_level(logging.INFO)
        pair.end(pair.two)
        pair.until(lambda: pair.one.take_lost() == [2])
        pair.tls = with_tls
        pair.two = pair.start(2, incarnation=24)
        pair.until(lambda: "node 2 is spoken to inside TLS from now on" in caplog.text)


def test_who_was_spoken_to_in_the_clear_is_not_once_its_certificate_is_good(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    with sealed(tmp_path, OWN, Signer().sign("127.0.0.1"), "--insecure-listen", "peers") as pair:
        pair.speak()
        assert caplog.text.count("is spoken to in the clear") == 2
        pair.files[2].show(OWN)
        pair.look()
        pair.until(lambda: "node 1 is spoken to inside TLS from now on" in caplog.text)
        pair.speak()  # by which node 1 learns who has called
        pair.until(lambda: "node 2 is spoken to inside TLS from now on" in caplog.text)
        pair.speak()
        assert (pair.one.take_lost(), pair.two.take_lost()) == ([], [])


def test_whom_the_members_have_elsewhere_is_heard_no_more(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with sealed(tmp_path) as pair:
        pair.speak()
        pair.one.set_addresses({2: Address("localhost", pair.peers[2].port)})
        pair.until(lambda: pair.two.send(1, [b"still here"]) and "refused a caller" in caplog.text)
        assert "node 2 is at localhost, and it shows the certificate of CN=127.0.0.1" in caplog.text
        assert pair.heard[pair.one] == []
        pair.one.set_addresses(pair.peers)
        pair.send(pair.two, 1, b"back again")
        pair.until(lambda: (2, [b"back again"]) in pair.heard[pair.one])


def test_a_node_that_nobody_knows_yet_must_know_the_history(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    """As one has it that was away while the members changed."""
    caplog.set_level(logging.INFO)
    with sealed(tmp_path) as pair:
        pair.one.set_addresses({})
        pair.send(pair.two, 1, b"let me in")
        end_s = time.monotonic() + 0.3
        pair.until(lambda: time.monotonic() > end_s)
        assert pair.heard[pair.one] == []
        assert "node 2 knocks, and is no member" in caplog.text
        pair.one.history = pair.two.history = 7
        pair.send(pair.two, 1, b"I am one of you")
        assert pair.receive(pair.one, 1) == [(2, [b"I am one of you"])]


def test_new_certificates_and_authorities_are_used_and_nothing_is_lost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A connection that was not replaced by then would be cut off, and something lost."""
    monkeypatch.setattr("fastzk.transport.peer_links.RENEW_S", 0.4)
    with sealed(tmp_path) as pair:
        pair.speak()
        newer = Signer()
        steps = [
            lambda files: files.believe(SIGNER, newer),
            lambda files: files.show(newer.sign("127.0.0.1")),
            lambda files: files.believe(newer),
        ]
        count = 0
        for step in steps:
            for files in pair.files.values():
                step(files)
                pair.look()
                end_s = time.monotonic() + 0.8
                while time.monotonic() < end_s:
                    assert pair.one.send(2, [b"%d" % count])
                    assert pair.two.send(1, [b"%d" % count])
                    count += 1
                    pair.until(lambda: True)
                    for links, heard in pair.heard.items():
                        heard += links.receive(links.waiter.wait(1))
        for links, other in ((pair.one, 2), (pair.two, 1)):
            assert pair.receive(links, count) == [(other, [b"%d" % number]) for number in range(count)]
            assert (links.take_lost(), links.take_holes()) == ([], [])


@pytest.mark.parametrize(
    ("slip", "why"),
    [
        (lambda files: files.believe(Signer()), "other nodes would refuse this one: unable to get local issuer certificate"),
        (lambda files: files.show(Signer().sign("127.0.0.1")), "other nodes would refuse this one: unable to get local issuer"),
        (lambda files: files.show(SIGNER.sign("h9")), "other nodes would refuse this one: node 1 is at 127.0.0.1, and it shows"),
        (lambda files: files.authorities.write_text((files.authorities.read_text() * 2)[:-200]), "is cut short"),
    ],
    ids=["authorities replaced, not joined", "a step too early", "another host's", "a copy that was interrupted"],
)
def test_files_that_would_shut_a_node_out_change_nothing(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, slip: Callable[[NodeFiles], None], why: str
) -> None:
    with sealed(tmp_path) as pair:
        before = pair.followed[1].credentials
        slip(pair.files[1])
        pair.look()
        pair.look()
        assert pair.followed[1].credentials is before
        (said,) = [each.message for each in caplog.records if each.levelno == logging.ERROR]
        assert "those from before stay in use" in said
        assert why in said
        pair.files[1].show(OWN)
        pair.files[1].believe(SIGNER)
        pair.look()
        assert pair.followed[1].credentials is not before


def test_it_is_said_again_with_each_change_that_does_not_mend_that(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with sealed(tmp_path) as pair:
        pair.files[1].believe(Signer())
        pair.look()
        pair.files[1].refuse(SIGNER.sign("stolen"))
        pair.look()
    assert caplog.text.count("those from before stay in use between nodes") == 2


def test_a_list_counts_though_it_has_the_node_s_own_certificate(tmp_path: Path) -> None:
    with sealed(tmp_path) as pair:
        pair.files[1].refuse(OWN)
        pair.look()
        assert pair.followed[1].credentials.refused.serials == {OWN.serial_number}


def test_who_is_believed_no_more_is_not_spoken_to_for_long_and_again_once_it_is(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The other's new connection is refused before the one that it is to replace has been looked at."""
    monkeypatch.setattr("fastzk.transport.peer_links.RENEW_S", 0.4)
    monkeypatch.setattr("fastzk.transport.peer_links.LOOK_S", 1.0)
    newer = Signer()
    with sealed(tmp_path) as pair:
        pair.files[2].believe(SIGNER, newer)
        pair.look()
        pair.speak()
        pair.files[1].believe(newer)
        pair.files[1].show(newer.sign("127.0.0.1"))
        pair.look()
        pair.until(lambda: not pair.one.send(2, [b"to a stranger"]))
        pair.until(lambda: pair.one.refusals() == 1)
        pair.files[2].show(newer.sign("127.0.0.1"))
        pair.look()
        pair.until(lambda: pair.one.refusals() == pair.two.refusals() == 0)


def test_a_connection_that_has_carried_much_is_replaced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """No key may encrypt without end."""
    monkeypatch.setattr("fastzk.transport.dialer.SENT_BYTES_MAX", 1 << 20)
    shaken: list[float] = []
    with sealed(tmp_path) as pair:
        credentials = pair.followed[2].credentials
        hands = credentials.called.sslobject_class

        class Counted(hands):  # type: ignore[misc, valid-type]
            def do_handshake(self) -> None:
                super().do_handshake()
                shaken.append(time.monotonic())

        credentials.called.sslobject_class = Counted
        for number in range(50):
            pair.send(pair.one, 2, b"%d" % number, bytes(200_000))
            end_s = time.monotonic() + 0.03
            pair.until(lambda end_s=end_s: time.monotonic() > end_s)
        assert [parts[0] for _, parts in pair.receive(pair.two, 50)] == [b"%d" % number for number in range(50)]
        assert (pair.one.take_lost(), pair.two.take_holes()) == ([], [])
    assert len(shaken) >= 5


def test_a_list_cuts_a_node_off_though_other_new_files_cannot_be_used(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    stolen = SIGNER.sign("127.0.0.1", name="stolen")
    with sealed(tmp_path, two=stolen) as pair:
        pair.speak()
        for files in pair.files.values():
            files.key.write_text("half a renewal")
        pair.files[1].refuse(stolen)
        pair.look()
        pair.until(lambda: "node 2 is refused from now on: certificate revoked (--tls-crl)" in caplog.text)
        pair.until(lambda: "certificate revoked (--tls-crl): that of 'CN=stolen'" in caplog.text)  # in a new handshake
        pair.files[2].refuse(stolen)
        pair.look()
        assert [pair.followed[each].credentials.is_called_back for each in (1, 2)] == [False, True]


def test_who_is_called_back_or_expires_is_cut_off(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    short = SIGNER.sign("127.0.0.1", name="short", seconds=3)
    with sealed(tmp_path, two=short) as pair:
        pair.speak()
        pair.until(lambda: "node 2 is refused from now on: the certificate of CN=short" in caplog.text)
        assert "has expired" in caplog.text
        pair.until(lambda: not pair.one.send(2, [b"late"]))
    stolen = SIGNER.sign("127.0.0.1", name="stolen")
    with sealed(tmp_path, two=stolen) as pair:
        pair.speak()
        pair.files[1].refuse(stolen)
        pair.look()
        pair.until(lambda: "node 2 is refused from now on: certificate revoked (--tls-crl)" in caplog.text)
        pair.until(lambda: not pair.one.send(2, [b"to a thief"]))
        pair.until(lambda: "cannot be reached at 127.0.0.1" in caplog.text)
        pair.until(lambda: pair.two.refusals() == 0)  # who calls again is closed on, and does not hear why
        pair.files[2].refuse(stolen)
        pair.look()
        assert pair.two.refusals() == 1, "but by its own list"
