//! Converts `WHEN` arguments into the form that the API expects.

use api::Problem;

use crate::timestamps;

/// Parses a step (`41`, `-3`), message id, timestamp or duration ago. Times become `@MILLISECONDS`.
pub(super) fn parse_when(text: &str) -> anyhow::Result<String> {
    if vm::duration_ms(text).is_some() || text.contains(':') {
        return Ok(format!("@{}", timestamps::parse_time_or_ago(text)?));
    }
    let digits = text.strip_prefix('-').unwrap_or(text);
    let is_step = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    if is_step || text.parse::<transport::MessageId>().is_ok() {
        return Ok(text.to_owned());
    }
    let detail = format!("`{text}` is not a step, time or message id");
    let problem = Problem::new(400, "E-bad-request", "invalid request", detail);
    let hint = "expected a step (41), steps before the last (-3), a timestamp (2026-03-02T14:03:05Z), a duration \
                ago (10m), or a message id";
    Err(anyhow::Error::new(problem.with_hint(hint)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_become_milliseconds_and_all_else_stays() {
        assert_eq!(parse_when("41").unwrap(), "41");
        assert_eq!(parse_when("-3").unwrap(), "-3");
        assert_eq!(parse_when("1970-01-01T00:00:02.500Z").unwrap(), "@2500");
        assert!(parse_when("10m").unwrap().starts_with('@'));
        for wrong in ["14:3", "soon", "-", ""] {
            assert!(parse_when(wrong).is_err(), "{wrong}");
        }
    }
}
