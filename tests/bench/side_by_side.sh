#!/usr/bin/env bash
# Runs the same workloads on Troupe and Restate, alternating on one machine, and prints a Markdown table with the ratios
# of the medians.
#
#   tests/bench/side_by_side.sh DIR        one node: adds with 1, 64 and 256 clients, a five-step workflow, the ring
#   tests/bench/side_by_side.sh DIR 3      three nodes: adds with 1 and 64 clients
#
# DIR holds an installed Restate harness: lib.sh and lib-cluster.sh (start and stop servers), srv/ (the server),
# endpoint/ (its services) and load/ (a closed-loop load generator, like Troupe's). Requires root, because both systems
# run in a separate network namespace.
# Variables: ROUNDS (3), SECS (4) per measurement, TROUPE and TROUPE_TEST_NATS_SERVER (paths of the binaries), and
# TREES=1, which measures command trees instead of workflows and actors.
#
# Both systems use the same clients, keys (1000), tokens, duration and disk. Both make everything durable before they
# acknowledge it, and keep a workflow's steps in one partition. They differ in two ways: a Restate step is recorded by
# the workflow's own service, while a Troupe step is a round trip to another worker; and on three nodes, Restate keeps
# two copies (its default), while Troupe keeps three.

set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
peer=$(cd "${1:?expected the directory of the Restate harness; see the header of this file}" && pwd)
nodes=${2:-1}
troupe=${TROUPE:-${CARGO_TARGET_DIR:-$here/../../target}/release/troupe}
troupe=$(cd "$(dirname "$troupe")" && pwd)/$(basename "$troupe")
rounds=${ROUNDS:-3}
secs=${SECS:-4}
[ -x "$troupe" ] || {
  echo "side_by_side: $troupe does not exist; run cargo build --release, or set TROUPE" >&2
  exit 1
}

# lib.sh re-executes this script in a network namespace and changes to its own directory. It does not support `set -eu`.
set +eu
set -- "$peer" "$nodes"
# shellcheck source=/dev/null
. "$peer/lib.sh"
# shellcheck source=/dev/null
[ "$nodes" = 1 ] || . "$peer/lib-cluster.sh"
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

measure_restate() { # arguments of the load generator
  "$LOAD" "$@" >>"$out/theirs.jsonl"
}

restate_single() {
  up_single >&2
  local processes
  processes="srv=$(pid n1) sdk=$(pid sdk)"
  # shellcheck disable=SC2086
  {
    "$LOAD" add keys=1000 conc=64 secs="$secs" warm=0 $processes >/dev/null
    for clients in 1 64 256; do measure_restate add keys=1000 conc=$clients secs="$secs" warm=1 $processes; done
    measure_restate flow m=0 conc=64 secs="$secs" warm=1 $processes
    measure_restate ring ring=1000 tokens=64 hops=100 $processes
  }
  stop n1 sdk
}

restate_cluster() {
  up_cluster >&2
  local processes
  processes="at=$ALL srv=$(pid c1),$(pid c2),$(pid c3) sdk=$(pid sdk)"
  # shellcheck disable=SC2086
  for clients in 1 64; do measure_restate add keys=1000 conc=$clients secs="$secs" warm=2 $processes; done
  stop c1 c2 c3 sdk
}

for round in $(seq 1 "$rounds"); do
  echo "== round $round: Restate" >&2
  if [ "$nodes" = 1 ]; then restate_single; else restate_cluster; fi
  echo "== round $round: Troupe" >&2
  if [ "$nodes" = 1 ]; then
    work=(adds workflow ring --nodes 1)
  else
    work=(adds --nodes "$nodes" --clients "1,64")
  fi
  "$troupe" bench "${work[@]}" ${TREES:+--trees} --seconds "$secs" --rounds 1 --save "$out/ours-$round.json" >&2 || exit 1
done
python3 "$here/side_by_side.py" "$nodes" "$out/theirs.jsonl" "$out"/ours-*.json
