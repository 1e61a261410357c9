#!/usr/bin/env bash
# Runs trip.ts in the cluster of docker-compose.yml, kills the leader while the run waits, and prints the URL of its trace.
# Start the cluster first, with `docker compose up`. The killed node is started again at the end.

set -euo pipefail
cd "$(dirname "$0")/../.."

project=${COMPOSE_PROJECT_NAME:-troupe}
nodes=$(docker ps --quiet --filter "label=com.docker.compose.project=$project" --filter label=com.docker.compose.service=troupe)
if [ "$(wc -w <<<"$nodes")" -lt 3 ]; then
  echo "three nodes must be running; start them with: docker compose up --build" >&2
  exit 1
fi
node=$(head -n 1 <<<"$nodes")
inside() { docker exec --interactive "$node" "$@"; }
field() { inside jq --raw-output "$1"; }

inside sh -c 'cat >/tmp/trip.ts && troupe deploy /tmp/trip.ts' <examples/tracing/trip.ts
key=trip-$(date +%s)
message=$(inside troupe start Trip --key "$key" --output json </dev/null | field .message)
# Once it is paid, the run waits for the traveller, which does not exist before.
deadline=$((SECONDS + 60))
until [ "$(inside troupe get "Traveller/$key" --output json </dev/null 2>/dev/null | field '.state[0].isAsked')" = true ]; do
  if [ "$SECONDS" -gt "$deadline" ]; then
    echo "Trip/$key was not paid within a minute; see: docker compose logs" >&2
    exit 1
  fi
  sleep 0.5
done

# A node is named after the short id of its container.
shard=$(inside troupe trace "$message" --output json </dev/null | field '.messages[0].shard')
# shellcheck disable=SC2016 # $id belongs to jq.
leader=$(inside troupe cluster status --output json </dev/null | field ".shards[$shard]"'.leader as $id | .nodes[] | select(.id == $id).name')
trap 'docker start "$leader" >/dev/null' EXIT
echo "killed the leader, $(docker kill "$leader")"

node=$(grep -v "$leader" <<<"$nodes" | head -n 1)
inside troupe send "Traveller/$key" confirm </dev/null
# The run fails, as intended.
inside troupe result "Trip/$key" --wait </dev/null || true
echo "http://localhost:${JAEGER_PORT:-16686}/trace/$(inside troupe trace "$message" --output json </dev/null | field .trace)"
