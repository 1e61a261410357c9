//! Parses the durations of the command line.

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
        }
        for group in ["invalid", "tooLong"] {
            for text in vectors[group].as_array().unwrap() {
                assert_eq!(vm::duration_ms(text.as_str().unwrap()), None, "{text}");
            }
        }
    }

    #[test]
    fn an_option_takes_milliseconds_or_a_duration() {
        assert!(duration_or_ms::<50>("1,500s").is_err());
        assert_eq!(duration_or_ms::<50>("50"), Ok(50));
        assert_eq!(duration_or_ms::<50>("1 min"), Ok(60_000));
        assert!(duration_or_ms::<50>("49ms").is_err());
    }
}
