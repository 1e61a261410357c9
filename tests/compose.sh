#!/usr/bin/env bash
# Tests the image and docker-compose.yml: starts NATS, Jaeger and three nodes, checks that unauthenticated requests are
# rejected, sends transactions while the leader is killed, and scales to five nodes. At both sizes it runs the
# workflow and actors of examples/tracing, and reads their trace from Jaeger. Last, it replaces all containers.
#
#   tests/compose.sh                  compile Troupe inside the image, which takes as long as a release build
#   tests/compose.sh --binary FILE    put an existing binary into the image
#   tests/compose.sh --keep           leave the containers running for inspection
#
# The test uses its own Compose project and ports, and removes its containers and volumes at the end.
# Exit code: 0 on success, 1 on failure, 2 for invalid usage, 3 if Docker is not available.

set -euo pipefail

keep=0
binary=
while [ $# -gt 0 ]; do
  case $1 in
    --binary) binary=$(realpath "${2:?--binary requires a file}") && shift ;;
    --keep) keep=1 ;;
    --help | -h)
      sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
      exit 0
      ;;
    *)
      echo "compose: unknown option $1; see tests/compose.sh --help" >&2
      exit 2
      ;;
  esac
  shift
done
cd "$(dirname "$0")/.."

project=troupe-test
export TROUPE_PORTS=17070-17089 JAEGER_PORT=17686
export DOCKER_BUILDKIT=0 COMPOSE_PROGRESS=plain
messages=300
work=$(mktemp -d)

log() { printf '%s compose: %s\n' "$(date +%T)" "$*"; }

fail() {
  compose ps -a || true
  compose logs --no-color --tail 60 nats troupe || true
  log "FAILED: $*"
  exit 1
}

compose() { "$compose_binary" --project-name "$project" --file docker-compose.yml "$@"; }

clean_up() {
  local code=$?
  trap - EXIT
  if [ $keep = 1 ]; then
    log "left running: docker compose --project-name $project ps"
  else
    [ -z "${compose_binary:-}" ] || compose down --volumes --remove-orphans --timeout 1 >/dev/null 2>&1 || true
    [ -z "${started_engine:-}" ] || tests/services/docker.sh --stop || true
  fi
  rm -rf "$work"
  exit "$code"
}

# Polls a command twice a second until it succeeds.
await() { # timeout in seconds, description of the condition, command
  local deadline=$((SECONDS + $1)) condition=$2
  shift 2
  until "$@"; do
    [ $SECONDS -lt $deadline ] || fail "timed out waiting until $condition${mismatch:+ ($mismatch)}"
    sleep 0.5
  done
  log "$condition"
}

# Prints the ids of the running node containers, one per line.
nodes() {
  docker ps --no-trunc --format '{{.ID}}' --filter "label=com.docker.compose.project=$project" \
    --filter "label=com.docker.compose.service=troupe"
}

# Prints the host address of a container's HTTP port.
address() { docker port "$1" 7070/tcp | grep -m 1 '^127\.0\.0\.1:'; }

# Stores the nodes' addresses, which change when a container restarts.
find_addresses() { mapfile -t addresses < <(for id in $(nodes); do address "$id"; done); }

healthy() { # minimum number of healthy nodes
  local count
  count=$(nodes | xargs -r docker inspect --format '{{.State.Health.Status}}' | grep -cx healthy || true)
  [ "$count" -ge "$1" ]
}

admin_curl() { curl --header "Authorization: Bearer $token" "$@"; }

# Prints the cluster status from the first node that responds.
cluster_status() {
  local id
  for id in $(nodes); do
    admin_curl --fail --silent --max-time 5 "http://$(address "$id")/v1/cluster" && return 0
  done
  return 1
}

prepare() {
  local tool
  for tool in curl jq; do
    command -v $tool >/dev/null || {
      log "not available: $tool is not installed"
      exit 3
    }
  done
  docker info >/dev/null 2>&1 || started_engine=1
  tests/services/docker.sh || exit $?
  [ -n "$binary" ] || tests/services/docker.sh --rust-image || exit $?
  compose_binary=$(tests/services/docker.sh --compose-path)
}

# Creates a build context with the binary in the place where deploy/package puts it.
package_binary() { # directory
  mkdir -p "$1/deploy" "$1/target/packages"
  cp LICENSE-MIT "$1"
  cp deploy/shared-volume-node "$1/deploy"
  strip --strip-debug -o "$1/target/packages/troupe" "$binary" 2>/dev/null || cp "$binary" "$1/target/packages/troupe"
  # Without BuildKit, Docker also builds unused stages, so remove those that compile.
  sed -e '/ AS node$/d' -e '/ AS compiled$/,/^$/d' deploy/Dockerfile >"$1/deploy/Dockerfile"
}

build_image() {
  local started=$SECONDS context=. stage=compiled
  if [ -n "$binary" ]; then
    context=$work/context stage=packaged
    package_binary "$context"
  fi
  log "building the image from deploy/Dockerfile (log: $work/build.log)"
  docker build --file "$context/deploy/Dockerfile" --build-arg BINARY=$stage --tag troupe:local "$context" \
    >"$work/build.log" 2>&1 || {
    tail -n 40 "$work/build.log"
    fail "cannot build the image"
  }
  log "built in $((SECONDS - started)) s: $(docker image inspect --format '{{.Size}}' troupe:local) bytes"
}

start() {
  compose down --volumes --remove-orphans >/dev/null 2>&1 || true
  compose up --detach --no-build --scale troupe=3
  await 90 "three nodes are ready" healthy 3
  token=$(compose exec -T troupe cat /secrets/admin.token)
  local status
  status=$(curl --silent --output /dev/null --write-out '%{http_code}' "http://$(address "$(nodes | head -n 1)")/v1/cluster")
  [ "$status" = 401 ] || fail "an unauthenticated request returned $status; expected 401"
}

deploy_examples() {
  docker run --rm --network "${project}_default" --volume "$PWD/examples:/examples:ro" \
    --volume "${project}_secrets:/secrets:ro" --env TROUPE_TOKEN_FILE=/secrets/admin.token troupe:local \
    deploy --url http://troupe:7070 /examples/fraud/monitor.js /examples/fraud/alerts.js ||
    fail "cannot deploy the examples"
}

# Sends a transaction to the nodes in random order until one acknowledges it. Its id is the idempotency key.
send() { # id, JSON message
  local key=$1 node deadline=$((SECONDS + 30)) code
  while [ $SECONDS -lt $deadline ]; do
    for node in $(shuf --echo "${addresses[@]}"); do
      code=$(admin_curl --silent --output "$work/response" --write-out '%{http_code}' --max-time 5 \
        --header 'Content-Type: application/json' --header "Idempotency-Key: $key" \
        --data-binary "$2" \
        "http://$node/v1/workers/FraudMonitor/messages" || true)
      [[ $code == 2?? ]] && return 0
      [[ $code == 4?? && $code != 429 ]] && fail "message $key was rejected with $code: $(cat "$work/response")"
    done
    sleep 0.2
  done
  fail "message $key was not acknowledged within 30 s (last status: $code)"
}

# Stores the name of the node that leads shard 0. A node is named after its host name, the short id of its container.
find_leader() {
  leader=$(cluster_status | jq -r '.shards[0].leader as $id | .nodes[] | select(.id == $id).name')
  [ -n "$leader" ]
}

send_while_the_leader_dies() {
  local sent=0 key line leader
  find_addresses
  head -n "$messages" examples/data/transactions.jsonl >"$work/messages"
  while read -r key line; do
    if [ $sent = $((messages / 3)) ]; then
      await 30 "the shards have a leader" find_leader
      docker kill "$leader" >/dev/null
      log "killed container $leader"
    fi
    send "$key" "$line"
    sent=$((sent + 1))
  done < <(jq -r '"\(.id) \(tojson)"' "$work/messages")
  [ $sent = "$messages" ] || fail "sent only $sent of $messages messages"
  log "$sent messages acknowledged"
  docker start "$leader" >/dev/null
  await 90 "the killed node is ready again" healthy 3
}

# Succeeds if each user's instance has processed exactly as many transactions as were acknowledged.
all_processed() {
  local count user seen urls
  jq -r .userId "$work/messages" | sort | uniq -c >"$work/acknowledged"
  mapfile -t urls < <(sed "s|^ *[0-9]* |http://$(address "$(nodes | head -n 1)")/v1/workers/FraudMonitor/instances/|" \
    "$work/acknowledged")
  admin_curl --fail --fail-early --silent --max-time 5 "${urls[@]}" | jq '.state[0].seen // 0' >"$work/seen" || return 1
  while read -r count user seen; do
    mismatch="$user: $count acknowledged, $seen processed"
    [ "$seen" -le "$count" ] || fail "a transaction was processed twice ($mismatch)"
    [ "$seen" = "$count" ] || return 1
  done < <(paste "$work/acknowledged" "$work/seen")
  mismatch=
}

# Succeeds if the cluster has five nodes and each holds at least one shard replica.
five_share_the_shards() {
  cluster_status | jq --exit-status '
    ([.nodes[].id] | unique) as $nodes
    | ([.shards[].replicas[] | if type == "object" then (.id // .node) else . end] | unique) as $holders
    | ($nodes | length) == 5 and ($nodes - $holders) == []' >/dev/null
}

scale_to_five() {
  compose up --detach --no-build --no-recreate --scale troupe=5
  await 120 "five nodes are ready" healthy 5
  await 180 "five nodes share the shards" five_share_the_shards
}

replace_all_containers() {
  compose down
  compose up --detach --no-build --scale troupe=5
  await 120 "five new containers are ready" healthy 5
  await 60 "they are the same five nodes" five_share_the_shards
}

# Succeeds if Jaeger has the whole trace of the example, from at least two nodes.
trace_is_complete() { # trace id
  curl --fail --silent --max-time 5 "http://127.0.0.1:$JAEGER_PORT/api/traces/$1" >"$work/trace" &&
    jq --exit-status '.data[0] | ["start Trip", "Trip", "try 2", "Bank.refund", "Airline.release"] - [.spans[].operationName] == []
      and ([.spans[].references[] | select(.refType == "CHILD_OF").spanID] - [.spans[].spanID]) == []
      and ([.processes[].tags[] | select(.key == "service.instance.id").value] | unique | length) > 1' "$work/trace" >/dev/null
}

read_a_trace() { # number of nodes
  local url
  url=$(COMPOSE_PROJECT_NAME=$project examples/tracing/run.sh | tail -n 1) || fail "examples/tracing/run.sh failed"
  await 60 "the trace $url is complete" trace_is_complete "${url##*/}"
  await 90 "the killed node is ready again" healthy "$1"
}

trap clean_up EXIT
trap 'exit 130' INT TERM
prepare
build_image
start
deploy_examples
send_while_the_leader_dies
await 90 "every acknowledged transaction was processed once" all_processed
read_a_trace 3
scale_to_five
await 90 "every acknowledged transaction is still counted once" all_processed
read_a_trace 5
replace_all_containers
await 90 "every acknowledged transaction has outlasted the containers" all_processed
log "passed"
