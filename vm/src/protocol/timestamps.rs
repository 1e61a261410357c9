//! Recognizes a timestamp that a script has passed as a duration. A strict worker refuses it, and others warn.

use std::ops::Range;

use js::semantics::Semantics;

use super::Note;

/// The timestamps of 1998 to 2065. As durations they are 28 to 95 years, so "100 years" can still stand for "never".
const TIMESTAMPS_MS: Range<f64> = 9e11..3e12;
const YEAR_MS: u64 = 31_557_600_000;
const ADVICE: &str = "if this is a timestamp, subtract `Date.now()`";

/// Describes the mistake if a duration looks like a timestamp.
pub(crate) fn mistake(role: &str, duration_ms: f64) -> Option<String> {
    TIMESTAMPS_MS.contains(&duration_ms).then(|| {
        let whole_ms = duration_ms as u64;
        let (role, years) = (role.trim_matches('`'), whole_ms / YEAR_MS);
        format!("{role} got a duration of {whole_ms} ms, which is {years} years; {ADVICE}")
    })
}

/// Returns the warning about a mistake, unless the turn's `notes` already have one.
pub(crate) fn warning(mistake: &str, notes: &[Note], semantics: Semantics) -> Option<Note> {
    let is_warning = |note: &Note| matches!(note, Note::Console(line) if line.ends_with(ADVICE));
    (semantics.warns_about_timestamps() && !notes.iter().any(is_warning))
        .then(|| Note::Console(format!("warning: {mistake}")))
}
