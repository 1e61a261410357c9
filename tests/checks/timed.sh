#!/usr/bin/env bash
# Runs one test for nextest, and appends its wall, user and system seconds to the file TROUPE_TEST_TIMES. The CPU times
# include the processes that the test has started and waited for. Tests without deadlines get a low priority.

[ -n "${NEXTEST_TEST_NAME:-}" ] || exec "$@" # Nextest is only listing the tests.
[ "${NEXTEST_TEST_GROUP:-}" != computation ] || set -- nice -n 10 "$@"
TIMEFORMAT="%2R %2U %2S $NEXTEST_BINARY_ID $NEXTEST_TEST_NAME"
{ time "$@" 2>&3 3>&-; } 3>&2 2>>"$TROUPE_TEST_TIMES"
