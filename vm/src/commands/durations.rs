//! The grammar of durations. Turns use it, so a change needs a semantics version.
//!
//! `tests/durations.json` has the test vectors, which the SDKs and the TypeScript types share.

use js::limits::DELAY_MAX_MS;
use js::semantics::Semantics;

const MILLISECOND_NS: u128 = 1_000_000;
const SECOND_NS: u128 = 1000 * MILLISECOND_NS;
/// Bounds the work of parsing, which a turn does not pay for.
const TEXT_BYTES_MAX: usize = 128;

/// Parses a duration such as `"90m"`, `"1.5h"`, `"1h30m"` or `"2 days"` into milliseconds. The maximum is 100 years.
pub fn duration_ms(text: &str) -> Option<u64> {
    duration_ms_under(text, js::semantics::LATEST)
}

/// Parses a duration as a semantics version does.
pub fn duration_ms_under(text: &str, semantics: Semantics) -> Option<u64> {
    if !semantics.accepts_fractional_durations() && text.contains('.') {
        return None;
    }
    let time_ms = match short_form_ms(text) {
        Some(time_ms) => time_ms,
        None if semantics.accepts_compound_durations() => sum_ns(text)? / MILLISECOND_NS,
        None => return None,
    };
    let time_ms = u64::try_from(time_ms).ok()?;
    (time_ms <= DELAY_MAX_MS as u64).then_some(time_ms)
}

/// Parses one number with the symbol of a unit. Unlike the other forms, it is rounded up.
fn short_form_ms(text: &str) -> Option<u128> {
    let (number, unit) = split_while(text, |it| it.is_ascii_digit() || it == '.');
    if !matches!(unit, "ms" | "s" | "m" | "h" | "d" | "w") {
        return None;
    }
    let (numerator, denominator) = fraction(number)?;
    let scaled = numerator.checked_mul(unit_ns(unit)? / MILLISECOND_NS)?;
    Some(scaled.div_ceil(denominator))
}

/// Adds up the parts of a duration, whose units must decrease.
fn sum_ns(text: &str) -> Option<u128> {
    if text.len() > TEXT_BYTES_MAX {
        return None;
    }
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    let mut total_ns: u128 = 0;
    let mut previous_ns = u128::MAX;
    loop {
        let (number, tail) = split_while(rest, |it| matches!(it, '0'..='9' | '.' | ','));
        let tail = tail.strip_prefix(' ').unwrap_or(tail);
        let (unit, tail) = split_while(tail, |it| it.is_ascii_lowercase());
        let size_ns = unit_ns(unit).filter(|size_ns| *size_ns < previous_ns)?;
        let (numerator, denominator) = fraction(number)?;
        total_ns = total_ns.checked_add(numerator.checked_mul(size_ns)? / denominator)?;
        if tail.is_empty() {
            return Some(total_ns);
        }
        previous_ns = size_ns;
        rest = (tail.strip_prefix(", ").or_else(|| tail.strip_prefix(' '))).unwrap_or(tail);
        // Otherwise `1h.30m` would have 0.3 minutes.
        if !rest.starts_with(|it: char| it.is_ascii_digit()) {
            return None;
        }
    }
}

/// Returns a decimal number as a numerator and a denominator. As a float, 1.1 hours would round up to 3,960,001 ms.
fn fraction(number: &str) -> Option<(u128, u128)> {
    let Some((whole, decimals)) = number.split_once(['.', ',']) else {
        return Some((number.parse().ok()?, 1));
    };
    // The comma of `1,500` may separate thousands.
    if number.contains(',') && (whole.is_empty() || matches!(decimals.len(), 0 | 3)) {
        return None;
    }
    let denominator = 10_u128.checked_pow(decimals.len().try_into().ok()?)?;
    Some(([whole, decimals].concat().parse().ok()?, denominator))
}

/// Months and years are no units, because they have no fixed length.
fn unit_ns(name: &str) -> Option<u128> {
    Some(match name {
        "w" | "wk" | "wks" | "week" | "weeks" => 604_800 * SECOND_NS,
        "d" | "day" | "days" => 86_400 * SECOND_NS,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3600 * SECOND_NS,
        "m" | "min" | "mins" | "minute" | "minutes" => 60 * SECOND_NS,
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND_NS,
        "ms" | "msec" | "msecs" | "milli" | "millis" | "millisecond" | "milliseconds" => {
            MILLISECOND_NS
        }
        "us" | "usec" | "usecs" | "micro" | "micros" | "microsecond" | "microseconds" => 1000,
        "ns" | "nsec" | "nsecs" | "nano" | "nanos" | "nanosecond" | "nanoseconds" => 1,
        _ => return None,
    })
}

fn split_while(text: &str, is_part: fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|it: char| !is_part(it)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_semantics_versions_keep_their_forms() {
        for (text, since) in [
            ("90m", 1),
            ("1.5h", 5),
            ("1h30m", 7),
            ("90 m", 7),
            ("1,5h", 7),
        ] {
            for version in 1..=7 {
                let parsed = duration_ms_under(text, Semantics::new(version));
                assert_eq!(
                    parsed,
                    (version >= since).then_some(5_400_000),
                    "{text} {version}"
                );
            }
        }
    }
}
