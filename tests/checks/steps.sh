# Runs the steps of ./test, counts their results and prints the summary. Sourced by ./test and self-test.sh.
# shellcheck shell=bash

logs=${CARGO_TARGET_DIR:-target}/test-logs
mkdir -p "$logs"
passed=0
failed=0
flaky=()
failures=()
not_tested=()
left_out=()
times=()

section() { printf '\n== %s\n' "$1"; }

# Filters out empty lines and the lines of tests that passed.
condense() { grep --line-buffered -vE '^test .* \.\.\. ok$|^running [0-9]+ tests?$|^[[:space:]]*$' || true; }

# Adds up cargo's test results in a step's log. A step without any counts as one test.
record() { # title, log name, exit code, seconds
  local log=$logs/$2.log p f results
  read -r p f results < <(awk '/^test result: / { p += $4; f += $6; n++ } END { print p + 0, f + 0, n + 0 }' "$log")
  if [ "$3" != 0 ] && [ "$f" = 0 ]; then
    f=1 # A build error or a crash leaves no result line.
  elif [ "$results" = 0 ]; then
    p=1
  fi
  passed=$((passed + p))
  failed=$((failed + f))
  [ "$3" = 0 ] || failures+=("$1 (log: $log)")
  times+=("$(printf '%5d s  %s' "$4" "$1")")
}

# Runs a step in the foreground and returns its exit code.
run() { # title, log name, command and arguments
  local title=$1 name=$2 started=$SECONDS code
  shift 2
  section "$title"
  printf '$ %s\n' "$*"
  "$@" 2>&1 | tee "$logs/$name.log" | condense
  code=${PIPESTATUS[0]}
  record "$title" "$name" "$code" $((SECONDS - started))
  return "$code"
}

# Runs `cargo test`. If at most three tests fail and all of them only timed out, runs each once more on its own.
# A test that then passes is counted as flaky, not as passed.
run_retrying_timeouts() { # title, log name, arguments of cargo test
  local title=$1 log=$logs/$2.log retry_log=$logs/$2-retry.log arguments=("${@:3}") timeouts name remaining
  [[ " ${arguments[*]} " == *" -- "* ]] || arguments+=(--)
  run "$title" "$2" cargo test --no-fail-fast "${@:3}" && return
  mapfile -t timeouts < <(awk -f tests/checks/timeouts.awk "$log")
  remaining=${#timeouts[@]}
  ((remaining >= 1 && remaining <= 3)) || return 1
  : >"$retry_log"
  for name in "${timeouts[@]}"; do
    section "retrying after a timeout: $name"
    # Cargo also succeeds if the name matches no test, so require a result that counts one.
    if cargo test "${arguments[@]}" --exact "$name" 2>&1 | tee -a "$retry_log" "$retry_log.last" | condense &&
      grep -q '^test result: ok\. [1-9]' "$retry_log.last"; then
      flaky+=("$name (log: $log)")
      failed=$((failed - 1))
      remaining=$((remaining - 1))
    fi
    rm "$retry_log.last"
  done
  [ "$remaining" = 0 ] && unset 'failures[-1]'
}

# Records something that this machine cannot test. In CI that is a failure.
missing() { # subject, reason
  not_tested+=("$1: $2")
  if [ "${CI:-}" = true ]; then
    failed=$((failed + 1))
    failures+=("$1 is required in CI: $2")
  fi
}

# Runs a step with its output in its log, for `report` to show later. Meant for background jobs.
capture() { # log name, command and arguments
  local started=$SECONDS
  rm -f "$logs/$1.status"
  "${@:2}" >"$logs/$1.log" 2>&1
  echo "$? $((SECONDS - started))" >"$logs/$1.status"
}

# Shows and records a captured step that has finished. Exit code 3 means that its tool is not available.
report() { # title, log name, function that records an unavailable tool (default: missing)
  local code=1 seconds=0
  read -r code seconds <"$logs/$2.status"
  section "$1"
  condense <"$logs/$2.log"
  if [ "$code" = 3 ]; then
    "${3:-missing}" "$1" "$(tail -n 1 "$logs/$2.log")"
  else
    record "$1" "$2" "$code" "$seconds"
  fi
}

leave_out() { left_out+=("$1 ($2)"); } # subject, reason or how to run it

# Prints the summary, and fails if any step failed.
summary() {
  local line
  section "summary"
  printf '%s\n' "${times[@]}"
  for line in "${left_out[@]}"; do printf 'left out: %s\n' "$line"; done
  for line in "${not_tested[@]}"; do printf 'not tested: %s\n' "$line"; done
  for line in "${flaky[@]}"; do printf 'FLAKY (timed out, then passed on its own): %s\n' "$line"; done
  for line in "${failures[@]}"; do printf 'FAILED: %s\n' "$line"; done
  printf '%d passed, %d failed%s\n' "$passed" "$failed" "${flaky[0]:+, ${#flaky[@]} flaky}"
  [ "$failed" = 0 ] && [ ${#failures[@]} = 0 ]
}
