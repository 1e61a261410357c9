//! Warns about a timestamp that a script has passed as a duration.

use std::ops::Range;

use js::semantics::Semantics;

use super::Note;

/// The timestamps of 1998 to 2065. As durations they are 28 to 95 years, so "100 years" can still stand for "never".
const TIMESTAMPS_MS: Range<f64> = 9e11..3e12;
const YEAR_MS: u64 = 31_557_600_000;
const ADVICE: &str = "if this is a timestamp, subtract `Date.now()`";

/// Returns the warning for a duration that looks like a timestamp, unless the turn's `notes` already have one.
pub(crate) fn warning(
    role: &str,
    duration_ms: f64,
    notes: &[Note],
    semantics: Semantics,
) -> Option<Note> {
    let is_warning = |note: &Note| matches!(note, Note::Console(line) if line.ends_with(ADVICE));
    if !TIMESTAMPS_MS.contains(&duration_ms)
        || !semantics.warns_about_timestamps()
        || notes.iter().any(is_warning)
    {
        return None;
    }
    let whole_ms = duration_ms as u64;
    let years = whole_ms / YEAR_MS;
    let role = role.trim_matches('`');
    Some(Note::Console(format!(
        "warning: {role} got a duration of {whole_ms} ms, which is {years} years; {ADVICE}"
    )))
}
