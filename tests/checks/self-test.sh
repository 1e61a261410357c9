#!/usr/bin/env bash
# Tests how ./test retries and counts failures, with a fake `cargo` that prints prepared output.

set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CARGO_TARGET_DIR=$work
status=0

panic() { printf "\nthread 'main' (7) panicked at src/lib.rs:1:1:\n%s\n" "$1"; } # message

# Prints the output of a test binary in which five tests pass and the given ones fail.
failing() { # captured output of each failed test
  local number
  printf 'failures:\n\n'
  for number in $(seq $#); do printf -- '---- divergence::case_%d stdout ----\n%s\n\n' "$number" "${!number}"; done
  echo 'failures:'
  printf '    divergence::case_%d\n' $(seq $#)
  printf '\ntest result: FAILED. 5 passed; %d failed; 0 ignored\n\nerror: test failed, to rerun pass --test a\n' $#
}

cargo() {
  local output=$first_output
  if [[ $* == *--exact* ]]; then
    echo >>"$work/retries"
    output=$retry_output
  fi
  echo "$output"
  [[ $output != *'error: '* ]]
}

expect() { # description, "LAST LINE; RETRIES; EXIT CODE", output of the first run, output of a retry (default: passes)
  local first_output=$3 retry_output=${4:-test result: ok. 1 passed; 0 failed} output code actual
  : >"$work/retries"
  output=$(
    . tests/checks/steps.sh
    run_retrying_timeouts "nodes" nodes --test a
    summary
  )
  code=$?
  actual="${output##*$'\n'}; $(grep -c '' "$work/retries") retries; exit $code"
  if [ "$actual" != "$2" ]; then
    echo "FAILED: $1: expected \"$2\", got \"$actual\""
    status=1
  fi
}

timeout=$(panic 'TIMEOUT: waited 30s for a leader')
assertion=$(panic 'assertion failed: message 7 was delivered twice')
fails_at_once='5 passed, 1 failed; 0 retries; exit 1'

expect "no failure" '5 passed, 0 failed; 0 retries; exit 0' 'test result: ok. 5 passed; 0 failed'
expect "a timeout" '5 passed, 0 failed, 1 flaky; 1 retries; exit 0' "$(failing "$timeout")"
expect "two timeouts" '5 passed, 0 failed, 2 flaky; 2 retries; exit 0' "$(failing "$timeout" "$timeout")"
expect "a timeout with the status of healthy replicas" '5 passed, 0 failed, 1 flaky; 1 retries; exit 0' \
  "$(failing "$timeout"' {"fenced":[]}')"
expect "a repeated timeout" '5 passed, 1 failed; 1 retries; exit 1' "$(failing "$timeout")" "$(failing "$timeout")"
expect "a retry that runs no test" '5 passed, 1 failed; 1 retries; exit 1' "$(failing "$timeout")" \
  'test result: ok. 0 passed; 0 failed'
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
expect "a timeout and a crashed test binary" "$fails_at_once" \
  "$(failing "$timeout")"$'\nerror: test failed, to rerun pass --test b'
expect "a build error" '0 passed, 1 failed; 0 retries; exit 1' 'error: could not compile'
exit $status
