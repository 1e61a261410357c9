# A cluster on one machine: NATS, three nodes and Jaeger.
#
#   docker compose up --build                                 start it; nodes use ports 7070 to 7089 of localhost
#   docker compose up --build --scale troupe=5                add two nodes, which join automatically
#   TROUPE_BINARY=packaged docker compose up --build          use the binary from deploy/package instead of compiling
#
# The cluster is secured. The first start creates its access rules and keys in a volume, with the administrator `admin`:
#
#   docker compose exec troupe troupe cluster status          commands in a container use the administrator's token
#   docker compose exec troupe cat /secrets/admin.token       print the token, for `TROUPE_TOKEN_FILE` on the host
#
# Every node serves the console at /console; sign in with that token. Traces are at http://localhost:16686.
# TROUPE_PORTS and JAEGER_PORT select other host ports.
#
# Only `down --volumes` deletes the data. Compose forgets `--scale`, so repeat it with every `up`, or write TROUPE_NODES=5
# into the file `.env`. Without all its nodes, a cluster keeps its data, but some shards may have no quorum.

name: troupe

services:
  # Creates the cluster's secrets on the first start, and the NATS users on every start.
  secrets:
    image: troupe:local
    build: &image
      context: .
      dockerfile: deploy/Dockerfile
      args:
        BINARY: ${TROUPE_BINARY:-compiled}
    entrypoint: ["sh", "-euc"]
    command:
      - |
        test -e /secrets/access.toml || troupe secrets new /secrets --admin admin > /secrets/admin.token
        troupe secrets nats /secrets --cluster demo > /secrets/nats.conf
    volumes:
      - secrets:/secrets

  nats:
    image: nats:2.15
    command: ["--config", "/secrets/nats.conf"]
    volumes:
      - secrets:/secrets:ro
    depends_on:
      secrets:
        condition: service_completed_successfully
    restart: unless-stopped

  jaeger:
    image: jaegertracing/jaeger:2.13.0
    restart: unless-stopped
    ports:
      - "127.0.0.1:${JAEGER_PORT:-16686}:16686"

  troupe:
    image: troupe:local
    build: *image
    entrypoint: ["shared-volume-node"]
    environment:
      TROUPE_CLUSTER: demo
      TROUPE_BUS: nats://nats:4222
      TROUPE_OTLP: http://jaeger:4317
      # The console links to traces at this address, which the browser resolves.
      TROUPE_TRACE_URL: "http://localhost:${JAEGER_PORT:-16686}/trace/{trace}"
      # The number of nodes that bootstrap the cluster. Further nodes join it.
      TROUPE_EXPECT: "3"
      # With five nodes, the single group of shards splits so that it can use them all. The default delay is ten minutes,
      # because splits are permanent.
      TROUPE_SPLIT_AFTER: 10s
      TROUPE_SECRETS: /secrets
      # The ports are published only on this machine.
      TROUPE_PLAIN_HTTP: "true"
      # For commands that you run in the container.
      TROUPE_TOKEN_FILE: /secrets/admin.token
    deploy:
      replicas: ${TROUPE_NODES:-3}
    # Each node has a directory in this volume, which its log names at the start. After `troupe cluster remove`, delete
    # that directory, or the next container would start the removed node.
    volumes:
      - data:/data
      - secrets:/secrets:ro
    # Each container gets one port from this range; `docker compose ps` shows which.
    ports:
      - "127.0.0.1:${TROUPE_PORTS:-7070-7089}:7070"
    depends_on:
      - nats
      - jaeger
    restart: unless-stopped
    # A node transfers its leaderships before it exits.
    stop_grace_period: 60s

volumes:
  data:
  secrets:
