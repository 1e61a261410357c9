#!/usr/bin/env bash
# Tests how ./test retries and counts failures, with a fake nextest that writes prepared reports.
# shellcheck disable=SC2329 # The functions are called through steps.sh.

set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CARGO_TARGET_DIR=$work
status=0

panic() { printf "\nthread 'divergence::case' (7) panicked at src/lib.rs:1:1:\n%s\n" "$1"; } # message

# Prints a JUnit report in which five tests pass and the given ones fail.
failing() { # captured output of each failed test
  local output
  echo '<testsuites><testsuite>'
  printf '<testcase classname="nodes" name="case_%d"/>' 1 2 3 4 5
  for output in "$@"; do
    printf '<testcase classname="nodes" name="divergence::case"><failure type="test failure with exit code %d"/>' "${code:-101}"
    printf '<system-err>%s</system-err></testcase>' "$output"
  done
  echo '</testsuite></testsuites>'
}

nextest() {
  if [ "$2" != 'all()' ]; then
    echo >>"$work/retries"
    return "$retry_code"
  fi
  [ -z "$first_report" ] || echo "$first_report" >"$junit"
  [[ -n $first_report && $first_report != *'<failure'* ]]
}

check() { # description, "LAST LINE; RETRIES; EXIT CODE", command that runs steps
  local output code actual
  : >"$work/retries"
  output=$(
    . tests/checks/steps.sh
    "$3"
    summary
  )
  code=$?
  actual="${output##*$'\n'}; $(grep -c '' "$work/retries") retries; exit $code"
  if [ "$actual" != "$2" ]; then
    echo "FAILED: $1: expected \"$2\", got \"$actual\""
    status=1
  fi
}

run_and_retry() {
  run_tests "nodes" nodes 'all()'
  retry_timeouts
}

expect() { # description, expected result, report of the first run, exit code of a retry (default: 0)
  local first_report=$3 retry_code=${4:-0} junit=$work/junit.xml
  check "$1" "$2" run_and_retry
}

timeout=$(panic 'TIMEOUT: waited 30s for a leader')
assertion=$(panic 'assertion failed: message 7 was delivered twice')
fails_at_once='5 passed, 1 failed; 0 retries; exit 1'

expect "no failure" '5 passed, 0 failed; 0 retries; exit 0' "$(failing)"
expect "a timeout" '5 passed, 0 failed, 1 flaky; 1 retries; exit 0' "$(failing "$timeout")"
expect "two timeouts" '5 passed, 0 failed, 2 flaky; 2 retries; exit 0' "$(failing "$timeout" "$timeout")"
expect "a timeout with the status of healthy replicas" '5 passed, 0 failed, 1 flaky; 1 retries; exit 0' \
  "$(failing "$timeout"' {"fenced":[]}')"
expect "a repeated timeout" '5 passed, 1 failed; 1 retries; exit 1' "$(failing "$timeout")" 100
expect "four timeouts" '5 passed, 4 failed; 0 retries; exit 1' "$(failing "$timeout"{,,,})"
expect "an assertion" "$fails_at_once" "$(failing "$assertion")"
expect "an assertion that quotes a timeout" "$fails_at_once" "$(failing "$assertion"$'\nTIMEOUT: a leader')"
expect "an assertion, then a timeout" "$fails_at_once" "$(failing "$assertion$timeout")"
expect "an error without a panic" "$fails_at_once" "$(failing 'Error: connection refused')"
expect "a timeout after a node panic" "$fails_at_once" "$(failing "$timeout"$'\nERROR an apply job panicked')"
expect "a timeout after a divergence" "$fails_at_once" "$(failing "$timeout"$'\nERROR E-diverged: shard 3')"
expect "a timeout with a diverged replica" "$fails_at_once" "$(failing "$timeout"' {"fenced":[2]}')"
expect "a timeout and another test's assertion" '5 passed, 2 failed; 0 retries; exit 1' \
  "$(failing "$timeout" "$assertion")"
expect "a timeout, then a crash" "$fails_at_once" "$(code=134 failing "$timeout")"
expect "a build error" '0 passed, 1 failed; 0 retries; exit 1' ''

two_steps() {
  step "fails" first false
  step "passes" second true
}
aborted() {
  step "passes" third true
  exit 0
}
in_lanes() {
  lane two_steps
  lane aborted
  report_lanes
}
check "a failed step and an aborted lane" '2 passed, 2 failed; 0 retries; exit 1' in_lanes
exit $status
