#!/usr/bin/env bash
# Runs sets of `troupe bench` workloads, and prints their results as Markdown tables.
#
#   tests/bench/all.sh                         run the default sections: about 20 minutes on two idle cores
#   tests/bench/all.sh SECTION…                run only these sections
#   TROUPE_BENCH_PEER=DIR tests/bench/all.sh   also compare with Restate, using the harness in DIR
#
# Default sections: one-node three-nodes one-shard secured start idle failover overload curves million.
# Other sections: `machine` benchmarks the VM (`cargo bench -p troupe-compiler`); `peer` requires TROUPE_BENCH_PEER and root.
# `scale` (root) measures 3, 6 and 9 nodes with equal CPU quotas.
# `elections` counts spurious elections on a busy machine, also for the binary in TROUPE_BENCH_OLD if that is set.
# `earlier` compares one node with the last release, or with the binary in TROUPE_BENCH_OLD.
# `services` compares the service socket with NATS, and `services-restate` (root) a workflow of service calls with
# Restate; both require wrk, Node.js and access to the npm and Python package registries.
# Tables go to standard output, progress to standard error.
# Variables: SECONDS_EACH (3), ROUNDS (3), KILLS (20), TROUPE (the binary; default: a new release build), and
# TREES=1, with which `troupe bench` measures command trees instead of workflows and actors.

set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."

case ${1:-} in
  --help | -h)
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 0
    ;;
esac

seconds=${SECONDS_EACH:-3}
rounds=${ROUNDS:-3}
kills=${KILLS:-20}
sections=("$@")
if [ $# = 0 ]; then
  sections=(one-node three-nodes one-shard secured start idle failover overload curves million)
  [ -n "${TROUPE_BENCH_PEER:-}" ] && sections+=(peer)
fi

if [ -z "${TROUPE:-}" ]; then
  cargo build --release --locked -p troupe >&2
  TROUPE=${CARGO_TARGET_DIR:-target}/release/troupe
fi
export TROUPE
TROUPE_TEST_NATS_SERVER=$(tests/services/nats.sh | tail -n 1)
export TROUPE_TEST_NATS_SERVER

# Runs one benchmark and prints its command and its tables.
bench() { # arguments of troupe bench
  # shellcheck disable=SC2016 # The backticks are Markdown.
  printf '\n`troupe bench %s`\n\n' "$*${TREES:+ --trees}"
  "$TROUPE" bench "$@" ${TREES:+--trees} --output markdown
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
load=(--seconds "$seconds" --rounds "$rounds")

one_node() {
  printf '\n### One node\n'
  bench adds ring workflow workflow-across fan-in timers mixed "${load[@]}"
  bench ring --shards 1 "${load[@]}"
  bench adds --clients 256 --rate 5000 "${load[@]}"
}

three_nodes() {
  printf '\n### Three nodes on NATS\n'
  bench adds ring workflow workflow-across --nodes 3 "${load[@]}"
  printf '\n### Three nodes with direct connections\n'
  bench adds ring workflow workflow-across --nodes 3 --direct "${load[@]}"
}

# Measures the cost of having shards. The two configurations alternate, and each ratio is from one pair of runs.
one_shard() {
  local round run=(adds ring workflow-across --nodes 3 --clients 64 --seconds "$seconds" --rounds 1 ${TREES:+--trees})
  printf '\n### Three nodes against three nodes with one shard\n\n'
  for round in $(seq 1 "$rounds"); do
    "$TROUPE" bench "${run[@]}" --shards 1 --save "$scratch/one-shard.json" >&2
    "$TROUPE" bench "${run[@]}" --compare "$scratch/one-shard.json" --save "$scratch/pair-$round.json" >&2
  done
  python3 "$here/paired.py" "$scratch"/pair-*.json
}

earlier() {
  local round run=(adds ring workflow --clients 64 --seconds "$seconds" --rounds 1 ${TREES:+--trees})
  local old
  old=${TROUPE_BENCH_OLD:-$(tests/released/binary.sh)}
  printf '\n### One node against an earlier release\n\n'
  for round in $(seq 1 "$rounds"); do
    "$TROUPE" bench "${run[@]}" --node-binary "$old" --save "$scratch/old.json" >&2
    "$TROUPE" bench "${run[@]}" --compare "$scratch/old.json" --save "$scratch/earlier-$round.json" >&2
  done
  python3 "$here/paired.py" "$scratch"/earlier-*.json
}

scale() {
  printf '\n### More nodes\n'
  # Throttled nodes complete few operations, so their measurements are longer.
  bench scale --seconds $((seconds * 2)) --rounds "$rounds"
}

elections() {
  printf '\n### Elections on a busy machine\n\n'
  "$here/elections.py" ${TROUPE_BENCH_OLD:+"$TROUPE_BENCH_OLD"} "$TROUPE"
}

# Measures the cost of authorization and HTTPS: the same adds on an unsecured node and on a secured one.
secured() {
  printf '\n### Authorization and HTTPS\n'
  local directory
  directory=$(mktemp -d)
  trap 'rm -rf "$directory"' RETURN
  "$TROUPE" secrets new "$directory/secrets" --admin bench >"$directory/token"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=bench \
    -addext basicConstraints=critical,CA:FALSE -addext subjectAltName=IP:127.0.0.1 -keyout "$directory/secrets/tls.key" -out "$directory/secrets/tls.crt" 2>/dev/null
  bench adds "${load[@]}" --save "$directory/open"
  TROUPE_TOKEN_FILE=$directory/token bench adds "${load[@]}" --secrets "$directory/secrets" --compare "$directory/open"
}

start() {
  printf '\n### Start and restart\n'
  bench start --nodes 1,3 --rounds 5
  bench restart --rounds 5
}

idle() {
  printf '\n### Idle\n'
  bench idle --nodes 1,3 --seconds 10
}

failover() {
  printf '\n### Failover\n'
  bench failover --nodes 3 --kills "$kills" --watch 2
  bench failover --nodes 3 --kills 6 --watch 2 --fault pause
  bench failover --nodes 3 --kills 6 --watch 2 --planned
  bench failover --nodes 1 --kills 3 --watch 2
}

overload() {
  printf '\n### Overload\n'
  bench overload --seconds "$seconds" --rounds 1
}

curves() {
  printf '\n### Instances, messages and shards\n'
  bench workers messages --seconds 2 --rounds 1
  bench shards --seconds 2 --rounds 1
}

million() {
  printf '\n### A million workers\n'
  bench workers --up-to 1000000 --seconds 2 --rounds 1
  bench restart --workers 1000000 --rounds 1
}

machine() {
  printf '\n### The VM\n\n```\n'
  cargo bench -p troupe-compiler -- turns forms lambdas state memory
  printf '```\n'
}

peer() {
  printf '\n### Side by side\n'
  "$here/side_by_side.sh" "${TROUPE_BENCH_PEER:?must name the directory of the Restate harness}"
}

services() {
  printf '\n### Services on the socket and on NATS\n'
  "$here/service_calls.py" socket --troupe "$TROUPE" "${load[@]}"
}

services_restate() {
  printf '\n### A workflow of service calls, side by side\n'
  "$here/service_calls.py" restate --troupe "$TROUPE" "${load[@]}"
}

for section in "${sections[@]}"; do
  case $section in
    one-node | three-nodes | secured | start | idle | failover | overload | curves | million | machine | peer | \
      one-shard | earlier | scale | elections | services | services-restate)
      echo "== $section" >&2
      "${section/-/_}"
      ;;
    *)
      echo "all.sh: unknown section $section; see tests/bench/all.sh --help" >&2
      exit 2
      ;;
  esac
done
