# The node image. Build it from the repository root: `docker build -f deploy/Dockerfile -t troupe .`
# Configure it with the flags of `troupe node` or with TROUPE_* environment variables.
#
# BINARY selects the source of the binary: `compiled` builds it here; `packaged` copies the output of deploy/package:
#
#   deploy/package && docker build -f deploy/Dockerfile --build-arg BINARY=packaged -t troupe .
#
# For a multi-platform image, `released` copies binaries/amd64/troupe or binaries/arm64/troupe.

ARG BINARY=compiled

FROM node:26-bookworm-slim AS node

FROM rust:1.100-bookworm AS compiled
# The web console is built with npm.
COPY --from=node /usr/local /opt/node
ENV PATH=/opt/node/bin:$PATH \
    TROUPE_CONSOLE_BUILD=require
WORKDIR /source
COPY . .
RUN cargo build --release --locked --package troupe --bin troupe \
 && cp target/release/troupe /troupe

FROM scratch AS packaged
# The glob makes the binary optional, because builders without BuildKit also run unused stages.
COPY LICENSE-MIT target/packages/troup[e] /

FROM scratch AS released
ARG TARGETARCH
COPY LICENSE-MIT binarie[s]/${TARGETARCH}/troupe /

FROM ${BINARY} AS binary

FROM debian:bookworm-slim
# The health check uses curl. The Helm chart's scripts use curl and jq.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl jq \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && groupadd --system --gid 10001 troupe \
 && useradd --system --uid 10001 --gid 10001 --no-create-home --shell /usr/sbin/nologin troupe \
 && install -d -o troupe -g troupe -m 700 /data /secrets
COPY --from=binary /troupe /usr/local/bin/troupe
COPY deploy/shared-volume-node /usr/local/bin/
# Fail the build, rather than the container, if the binary needs a newer C library.
RUN troupe --version
# Kubernetes can verify `runAsNonRoot` only for a numeric user.
USER 10001:10001
# The log and the state. Without a persistent volume, removing the container loses the node's data.
VOLUME /data
ENV TROUPE_DATA=/data \
    TROUPE_HTTP=0.0.0.0:7070
EXPOSE 7070
# A node is ready when it serves requests. While it replays its log after a crash, it is live but not ready.
# With a certificate it accepts only HTTPS. The certificate need not name 127.0.0.1, so it is not verified.
HEALTHCHECK --interval=2s --timeout=2s --start-period=30s --retries=5 \
  CMD check="curl --fail-with-body --silent --show-error --insecure --noproxy 127.0.0.1"; \
      url="127.0.0.1:${TROUPE_HTTP##*:}/readyz"; \
      $check "http://$url" || $check "https://$url" || exit 1
# As on Ctrl-C, the node transfers its leaderships before it exits.
STOPSIGNAL SIGTERM
ENTRYPOINT ["troupe"]
CMD ["node"]
