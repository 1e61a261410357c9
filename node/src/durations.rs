//! Parses the durations of the command line, which also has forms that scripts lack, such as `1h30m` and `1 day`.

use jiff::SpanRelativeTo;
use jiff::fmt::friendly::SpanParser;

/// Returns the milliseconds of a duration of at most 100 years. Months and years have no fixed length, and are invalid.
pub(crate) fn parse_ms(text: &str) -> Option<u64> {
    vm::duration_ms(text).or_else(|| {
        // The parser would take a time of day for hours and minutes.
        let span = SpanParser::new()
            .parse_span(text)
            .ok()
            .filter(|_| !text.contains(':'))?;
        let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
        vm::duration_ms(&format!("{}ms", duration.as_millis()))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn units_can_be_combined_and_written_out() {
        for (text, seconds) in [
            ("90m", 5400),
            ("1h30m", 5400),
            ("1 day", 86_400),
            ("2 weeks 1 second", 1_209_601),
        ] {
            assert_eq!(super::parse_ms(text), Some(seconds * 1000), "{text}");
        }
        for wrong in [
            "",
            "30",
            "-1h",
            "1h ago",
            "1 month",
            "1y",
            "12:30:00",
            "99999 days",
            "30m1h",
        ] {
            assert_eq!(super::parse_ms(wrong), None, "{wrong}");
        }
    }
}
