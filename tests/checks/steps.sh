# Runs the steps of ./test, counts their results and prints the summary. Sourced by ./test and self-test.sh.
# shellcheck shell=bash

logs=${CARGO_TARGET_DIR:-target}/test-logs
mkdir -p "$logs"
: >"$logs/times.txt"
passed=0
failed=0
timeouts=()
flaky=()
failures=()
not_tested=()
left_out=()
times=()
lanes=()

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

# Runs nextest and prints its totals like `cargo test`, for `record`. The caller defines `nextest`, and sets `junit`
# to the path of its report.
nextest_with_totals() { # filter, options
  local code
  rm -f "${junit:?}"
  nextest --filterset "$@"
  code=$?
  [ ! -f "$junit" ] || python3 tests/checks/junit.py totals "$junit"
  return "$code"
}

# Runs Rust tests, and adds those that may be retried to `timeouts`: all that failed, if all only timed out.
run_tests() { # title, log name, filter, options of nextest
  local found=()
  run "$1" "$2" nextest_with_totals "${@:3}" && return
  [ ! -f "$junit" ] || mapfile -t found < <(python3 tests/checks/junit.py timeouts "$junit")
  ((${#found[@]} >= 1 && ${#timeouts[@]} + ${#found[@]} <= 3)) || return 1
  timeouts+=("${found[@]}")
  failed=$((failed - ${#found[@]}))
  unset 'failures[-1]'
}

# Runs each test that timed out once more, on its own. A test that then passes is counted as flaky, not as passed.
retry_timeouts() {
  local filter log=$logs/retries.log
  : >"$log"
  for filter in "${timeouts[@]}"; do
    section "retrying after a timeout: $filter"
    # Nextest also fails if the filter matches no test.
    if nextest --filterset "$filter" 2>&1 | tee -a "$log" | condense; then
      flaky+=("$filter")
    else
      failed=$((failed + 1))
      failures+=("$filter timed out, then failed again (log: $log)")
    fi
  done
  timeouts=()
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
  local TIMEFORMAT="%2R %2U %2S step $1"
  { time "${@:2}" >"$logs/$1.log" 2>&1; } 2>>"$logs/times.txt"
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

# Runs a function in the background. It calls `step` for each of its checks, and `report_lanes` shows them.
lane() { # function
  local steps=$logs/$1.steps
  : >"$steps"
  {
    # The Rust tests of running nodes have shorter deadlines.
    renice -n 5 -p "$BASHPID" >/dev/null
    "$1"
    echo >>"$steps"
  } &
  lanes+=("$! $1")
}

# Runs one check of a lane and returns its exit code.
step() { # title, log name, command and arguments
  local code
  echo "$2 $1" >>"$steps"
  capture "${@:2}"
  read -r code _ <"$logs/$2.status"
  return "$code"
}

# Waits for the lanes, then shows and records their checks. A lane that did not reach its end is a failure.
report_lanes() {
  local entry name title is_complete
  for entry in "${lanes[@]}"; do
    wait "${entry% *}"
    is_complete=0
    while read -r name title; do
      if [ -n "$name" ]; then report "$title" "$name"; else is_complete=1; fi
    done <"$logs/${entry#* }.steps"
    [ $is_complete = 1 ] || { failed=$((failed + 1)) && failures+=("${entry#* } ended early"); }
  done
  lanes=()
}

leave_out() { left_out+=("$1 ($2)"); } # subject, reason or how to run it

# Prints the summary, and fails if any step failed.
summary() {
  local line log
  section "summary"
  printf '%s\n' "${times[@]}"
  printf '%5d s  in total; several steps run at the same time\n' "$SECONDS"
  for line in "${left_out[@]}"; do printf 'left out: %s\n' "$line"; done
  for line in "${not_tested[@]}"; do printf 'not tested: %s\n' "$line"; done
  for line in "${flaky[@]}"; do printf 'FLAKY (timed out, then passed on its own): %s\n' "$line"; done
  for line in "${failures[@]}"; do
    # CI may show only the end of the output.
    log=${line##*(log: }
    [ ! -f "${log%)}" ] || tail -n 4 "${log%)}" | cut -c 1-300 | sed 's/^/  | /'
    printf 'FAILED: %s\n' "$line"
  done
  printf '%d passed, %d failed%s\n' "$passed" "$failed" "${flaky[0]:+, ${#flaky[@]} flaky}"
  [ "$failed" = 0 ] && [ ${#failures[@]} = 0 ]
}
