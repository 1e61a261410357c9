#!/usr/bin/env bash
# Runs the same application code on Troupe and on Restate, checks every result against Node.js, and prints a table.
#
#   tests/bench/everyday.sh NODES [WORKLOAD…]   of cart, checkout, slow-api, import, agent, mail, chat and chat-service
#   tests/bench/everyday.sh engine              their computations alone, on Troupe and in `node --jitless`
#   tests/bench/everyday.sh operations [REGEX]  the same for each kind of operation, such as `array push` or `json parse`
#   tests/bench/everyday.sh costs               the costs of a call, a step, a token and a waiting run, relative to BASELINE
#
# Requires root: Restate looks for updates when it starts, so all processes run in a
# network namespace that has only loopback. The clients and the mock API share the machine with the servers.
# Variables: TROUPE (the binary), ROUNDS (3), SECS (4) per measurement, and VARIED=1 for responses with random text,
# which shows the disk writes for data that does not compress.
# SYSTEMS="Baseline Troupe Traced" compares the binary BASELINE with Troupe, and with Troupe exporting every trace.
# BASELINE is the last release by default.
# INSTRUCTIONS=1 runs the nodes under callgrind, and reports millions of instructions in place of CPU milliseconds.
# Exit code: 0 if all results were correct, 1 if not, 2 for invalid usage, 3 if a tool is not available.

set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
case ${1:-} in
  engine | operations) program=(--jitless engine.js "$@") ;;
  costs) program=(costs.js) SYSTEMS=Baseline ;;
  [1-9]) program=(bench.js "$@") ;;
  *)
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 2
    ;;
esac
TROUPE=$(realpath -m "${TROUPE:-${CARGO_TARGET_DIR:-$here/../../target}/release/troupe}")
unavailable() {
  echo "everyday: $1" >&2
  exit 3
}
[ -x "$TROUPE" ] || unavailable "$TROUPE does not exist; run cargo build --release, or set TROUPE"
unshare -n true || unavailable "creating a network namespace requires root"
NATS_SERVER=$("$here/../services/nats.sh" --print-path)
if [[ ${SYSTEMS:-} == *Baseline* ]]; then
  BASELINE=${BASELINE:-$("$here/../released/binary.sh")}
  export BASELINE
fi

# The directory is kept, so that later runs find the packages, and a failed run leaves servers.log.
work=$here/../.cache/everyday
mkdir -p "$work"
cp "$here"/programs/everyday/* "$work"
cd "$work"
rm -rf data-* servers.log
sdk=$here/../../sdk/typescript
[ -d "$sdk/dist" ] || (cd "$sdk" && npm ci --no-audit --no-fund --silent)
npm install --ignore-scripts --no-audit --no-fund --silent
export TROUPE NATS_SERVER TZ=UTC NODE_ENV=production RESTATE_LOGGING=WARN DO_NOT_TRACK=1
exec unshare -n bash -c 'ip link set lo up; exec node "$@"' everyday "${program[@]}"
