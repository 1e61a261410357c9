# Reads the output of `cargo test` and prints the names of the failed tests if all of them only timed out.
# Prints nothing if anything else failed.
#
# A test only timed out if it panicked, every panic message in its captured output starts with `TIMEOUT: `, and that
# output, which includes the logs of its nodes, mentions no other panic and no divergence.

expect_message {
  expect_message = 0
  if (/^TIMEOUT: /) timed_out[test] = 1
  else fatal = 1
}
/^---- .* stdout ----$/ { test = ++count; names[test] = $2; in_list = 0; next }
/^test result: / { failed += $6; failed_binaries += ($3 == "FAILED."); test = 0; next }
/^error: test failed/ { errors++ }
!test { next }

# The list of failed tests follows the last captured output. Test names are not evidence.
/^failures:$/ { in_list = 1; next }
in_list && /^    [^ ]+$/ { next }
/^thread '.*panicked at .*:$/ { expect_message = 1; next }
# In a cluster status, `fenced` lists the replicas that diverged.
tolower($0) ~ /panicked|-panic|diverge|e-disagree|fenced"?: ?\[[0-9]/ { fatal = 1 }

END {
  # A test binary that crashed has an error from cargo but no result line.
  if (fatal || expect_message || count != failed || errors != failed_binaries) exit
  for (i = 1; i <= count; i++) if (!(i in timed_out)) exit
  for (i = 1; i <= count; i++) print names[i]
}
