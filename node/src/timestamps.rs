//! Parses and formats the timestamps of the command line, using `chrono`.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Context;
use chrono::{DateTime, SecondsFormat, Utc};

/// Formats milliseconds since 1970 as `2026-03-02T00:04:47.394Z`. Times beyond `chrono`'s range are clamped.
#[must_use]
pub fn iso(at_ms: u64) -> String {
    let time = i64::try_from(at_ms)
        .ok()
        .and_then(DateTime::from_timestamp_millis);
    time.unwrap_or(DateTime::<Utc>::MAX_UTC)
        .to_rfc3339_opts(SecondsFormat::Millis, true)
}

/// Parses an RFC 3339 timestamp into milliseconds since 1970.
///
/// # Errors
/// Fails if the timestamp is invalid, has no offset, or is before 1970.
pub fn milliseconds(text: &str) -> anyhow::Result<u64> {
    let time = DateTime::parse_from_rfc3339(text).ok().with_context(|| {
        format!("invalid time `{text}`; expected a timestamp with an offset, such as 2000-01-01T00:00:00.000Z")
    })?;
    u64::try_from(time.timestamp_millis())
        .ok()
        .with_context(|| format!("`{text}` is before 1970"))
}

/// Parses a timestamp, or a duration ago such as `2h`, into milliseconds since 1970.
///
/// # Errors
/// Fails if `text` is neither.
pub fn parse_time_or_ago(text: &str) -> anyhow::Result<u64> {
    let Some(ago_ms) = vm::duration_ms(text) else {
        return milliseconds(text);
    };
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now_ms = now.context("the system clock is set before 1970")?;
    Ok(u64::try_from(now_ms.as_millis())?.saturating_sub(ago_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_and_read_in_utc() {
        for (at_ms, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (946_684_800_000, "2000-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_772_409_887_394, "2026-03-02T00:04:47.394Z"),
        ] {
            assert_eq!(iso(at_ms), text);
            assert_eq!(milliseconds(text).unwrap(), at_ms);
        }
        assert_eq!(milliseconds("1970-01-01T01:00:00+01:00").unwrap(), 0);
    }

    #[test]
    fn invalid_times_are_rejected() {
        for text in [
            "",
            "yesterday",
            "2000-01-01",
            "2000-01-01T00:00:00",
            "1969-12-31T23:59:59Z",
        ] {
            assert!(milliseconds(text).is_err(), "{text}");
        }
    }
}
