//! Parses the durations of the command line.

use jiff::SpanRelativeTo;
use jiff::fmt::friendly::SpanParser;

/// Returns the milliseconds of a duration.
pub(crate) fn parse_ms(text: &str) -> Option<u64> {
    if let Some(duration_ms) = vm::duration_ms(text) {
        return Some(duration_ms);
    }
    let duration_ms = released_form_ms(text)?;
    if text.contains(',') {
        eprintln!(
            "warning: `{text}` is read as {duration_ms} ms, because a comma marks a fraction"
        );
    }
    Some(duration_ms)
}

/// Reads the spellings that released commands accept beyond the grammar, such as the ambiguous `1,500s`.
fn released_form_ms(text: &str) -> Option<u64> {
    // The parser would take a time of day for hours and minutes.
    let span = SpanParser::new()
        .parse_span(text)
        .ok()
        .filter(|_| !text.contains(':'))?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    vm::duration_ms(&format!("{}ms", duration.as_millis()))
}

/// Parses an option that takes a duration or plain milliseconds, of at least `MIN_MS`.
pub(crate) fn duration_or_ms<const MIN_MS: u64>(text: &str) -> Result<u64, String> {
    match text.parse::<u64>().ok().or_else(|| vm::duration_ms(text)) {
        Some(time_ms) if time_ms >= MIN_MS => Ok(time_ms),
        Some(_) => Err(format!("expected at least {MIN_MS} ms")),
        None => Err("expected milliseconds, or a duration such as `30s`".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grammar_matches_the_shared_vectors() {
        let vectors: serde_json::Value =
            serde_json::from_str(include_str!("../../tests/durations.json")).unwrap();
        for (text, time_ms) in vectors["valid"].as_object().unwrap() {
            assert_eq!(vm::duration_ms(text), time_ms.as_u64(), "{text}");
            let released = vm::duration_ms_under(text, vm::Semantics::new(6))
                .or_else(|| released_form_ms(text));
            assert!(released.is_none() || released == time_ms.as_u64(), "{text}");
        }
        for group in ["invalid", "tooLong"] {
            for text in vectors[group].as_array().unwrap() {
                assert_eq!(vm::duration_ms(text.as_str().unwrap()), None, "{text}");
            }
        }
    }

    #[test]
    fn options_keep_their_released_forms() {
        assert_eq!(parse_ms("1,500s"), Some(1500));
        assert_eq!(parse_ms("1  s "), Some(1000));
        for wrong in ["30", "-1h", "1h ago", "1 month", "12:30:00", "99999 days"] {
            assert_eq!(parse_ms(wrong), None, "{wrong}");
        }
        assert_eq!(duration_or_ms::<50>("50"), Ok(50));
        assert_eq!(duration_or_ms::<50>("1 min"), Ok(60_000));
        assert!(duration_or_ms::<50>("49ms").is_err());
    }
}
