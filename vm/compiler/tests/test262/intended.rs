//! The known differences between standard programs and ECMAScript, with the test262 failures that each one explains.
//!
//! A failure is expected if a pattern is a substring of `PATH: MESSAGE`.

/// A reason and the patterns of the failures that it explains.
type Reason = (&'static str, &'static [&'static str]);

const REASONS: &[Reason] = &[("tail calls use stack space", &["/tco"])];

/// Returns the reason for an expected failure, or `None` if it is unexpected.
pub(crate) fn reason(path: &str, why: &str) -> Option<&'static str> {
    let line = format!("{path}: {why}");
    let mut reasons = REASONS.iter();
    let found = reasons.find(|(_, patterns)| patterns.iter().any(|part| line.contains(part)));
    found.map(|(reason, _)| *reason)
}
