# From the root of a clone: docker build -t fastzk -f deploy/docker/Dockerfile .
FROM python:3.15-slim-trixie AS base

# Debian's own compiler is too old.
FROM gcc:16-trixie AS build
COPY --from=base /usr/local /usr/local
RUN ldconfig
WORKDIR /src
COPY pyproject.toml setup.py README.md LICENSE ./
COPY src src
RUN python -m venv /opt/fastzk && /opt/fastzk/bin/pip install --no-cache-dir '.[tls]'

FROM base
# What probes and people are used to: nc, zkServer.sh status, zkCli.sh.
RUN apt-get update \
    && apt-get install -y --no-install-recommends netcat-openbsd \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 1000 --no-create-home fastzk \
    && install -d -o fastzk -g fastzk -m 700 /data
COPY --from=build /opt/fastzk /opt/fastzk
COPY --chmod=755 deploy/docker/zkServer.sh deploy/docker/zkCli.sh /usr/local/bin/
COPY --chmod=755 deploy/docker/pod.py /usr/local/bin/fastzk-pod
ENV PATH=/opt/fastzk/bin:$PATH PYTHONDONTWRITEBYTECODE=1 ZOO_DATA_DIR=/data ZOO_4LW_COMMANDS_WHITELIST=srvr,mntr,ruok,isro
USER 1000
VOLUME /data
EXPOSE 2181 2281 2881 8080
HEALTHCHECK CMD ["zkServer.sh", "status"]
# SIGTERM ends it in order.  Without a /conf/zoo.cfg the variables of ZooKeeper's images count.
CMD ["fastzk-node", "/conf/zoo.cfg"]
