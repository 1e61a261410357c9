//! Explains why a cron expression is invalid.
//!
//! It reports the root cause: a space after a comma is reported as such, and not as an extra field.

use js::time_zones::TimeZones;

use super::parse;
use js::text::closest;

pub(super) struct Field {
    name: &'static str,
    expected: &'static str,
    first: u32,
    last: u32,
    /// The names of its values, starting at `first`.
    names: &'static [&'static str],
}

const MONTHS: [&str; 12] = [
    "JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC",
];
const DAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

const fn field(
    name: &'static str,
    expected: &'static str,
    (first, last): (u32, u32),
    names: &'static [&'static str],
) -> Field {
    Field {
        name,
        expected,
        first,
        last,
        names,
    }
}

/// The fields of a cron expression, with their allowed values.
pub(super) const FIELDS: [Field; 5] = [
    field(
        "minute",
        "0 to 59, such as `30`, `0,30` or `*/15`",
        (0, 59),
        &[],
    ),
    field(
        "hour",
        "0 to 23, such as `6`, `8-17` or `*/2`",
        (0, 23),
        &[],
    ),
    field(
        "day of the month",
        "1 to 31 or `L` for the last day, such as `1`, `1,15` or `L`",
        (1, 31),
        &[],
    ),
    field(
        "month",
        "1 to 12 or JAN to DEC, such as `3`, `JAN,JUL` or `*/3`",
        (1, 12),
        &MONTHS,
    ),
    field(
        "day of the week",
        "0 to 7 or SUN to SAT, such as `1-5`, `MON` or `FRI#2` for the second Friday",
        (0, 6),
        &DAYS,
    ),
];

/// The aliases for whole expressions.
pub(super) const NAMES: [&str; 6] = [
    "@hourly",
    "@daily",
    "@weekly",
    "@monthly",
    "@yearly",
    "@annually",
];

impl Field {
    /// Parses a number or a name.
    fn value(&self, text: &str) -> Option<u32> {
        let named = self
            .names
            .iter()
            .position(|name| name.eq_ignore_ascii_case(text));
        match named {
            Some(at) => Some(self.first + at as u32),
            None => text.parse().ok(),
        }
    }

    fn descending_range(&self, part: &str) -> Option<String> {
        let (from, to) = part.split_once('-')?;
        let (from, to) = (self.value(from)?, self.value(to)?);
        let (first, last) = (self.first, self.last);
        let wraps = (first..=last).contains(&from) && (first..=last).contains(&to) && from > to;
        wraps.then(|| {
            format!(
                "the range `{part}` wraps around the last {}; write `{from}-{last},{first}-{to}`",
                self.name
            )
        })
    }

    /// Returns an error message if an increment such as `*/90` is larger than its range.
    fn too_long_step(&self, part: &str) -> Option<String> {
        let (over, step) = part.split_once('/')?;
        let step: u32 = step.parse().ok()?;
        let (from, to) = match over.split_once('-') {
            Some((from, to)) => (self.value(from)?, self.value(to)?),
            None if over == "*" => (self.first, self.last),
            None => (self.value(over)?, self.last),
        };
        let values = to.saturating_sub(from) + 1;
        (step > values).then(|| {
            format!(
                "the step in `{part}` is too large for the {}: {step} exceeds the {values} values of its range, \
                 so only `{from}` would match; for other intervals, use `delay` in a loop",
                self.name
            )
        })
    }
}

/// Explains why an expression failed to parse.
pub(super) fn of(fields: &[&str]) -> String {
    if let [name, ..] = fields
        && name.starts_with('@')
    {
        return match closest(name, NAMES.into_iter()) {
            Some(guess) => format!("unknown alias `{name}`; did you mean `{guess}`?"),
            None => format!("unknown alias; expected one of {}", NAMES.join(", ")),
        };
    }
    if fields.len() != FIELDS.len() {
        return zone(fields)
            .or_else(|| blank(fields))
            .unwrap_or_else(|| count(fields));
    }
    for (at, field) in FIELDS.iter().enumerate() {
        // Parse each part separately, so that errors elsewhere do not affect it.
        let is_wrong = |part: &&str| {
            let mut alone = ["*"; FIELDS.len()];
            alone[at] = part;
            parse(&alone.join(" ")).is_none()
        };
        if let Some(part) = fields[at].split(',').find(is_wrong) {
            let general = || {
                format!(
                    "`{part}` is not a valid {}; expected {}",
                    field.name, field.expected
                )
            };
            return field.descending_range(part).unwrap_or_else(general);
        }
    }
    "its fields are incompatible".to_owned()
}

/// Returns an error message for the first increment, such as `*/90`, that parses but is larger than its range.
pub(super) fn too_long_step(fields: &[&str]) -> Option<String> {
    let mut parts = FIELDS
        .iter()
        .zip(fields)
        .flat_map(|(field, text)| text.split(',').map(move |part| (field, part)));
    parts.find_map(|(field, part)| field.too_long_step(part))
}

/// Explains a time zone that is not written as a `TZ=Zone/Name` prefix.
fn zone(fields: &[&str]) -> Option<String> {
    let named = fields.iter().find_map(|text| {
        let (before, name) = text.split_once('=').unwrap_or(("", *text));
        let is_zone = TimeZones::Bundled.zone(name).is_some() || !before.is_empty();
        is_zone.then_some((*text, name))
    });
    let (text, name) = named?;
    let rest: Vec<&str> = fields
        .iter()
        .copied()
        .filter(|other| *other != text)
        .collect();
    Some(format!(
        "the time zone must come first, as in `TZ={name} {}`",
        rest.join(" ")
    ))
}

/// Explains a space inside a field.
fn blank(fields: &[&str]) -> Option<String> {
    const JOINS: [char; 3] = [',', '-', '/'];
    let mut joined = String::new();
    for field in fields {
        let is_split = joined.ends_with(JOINS) || field.starts_with(JOINS);
        if !joined.is_empty() && !is_split {
            joined.push(' ');
        }
        joined.push_str(field);
    }
    let is_split = joined.split(' ').count() < fields.len();
    is_split.then(|| format!("a field contains a space; write `{joined}`"))
}

fn count(fields: &[&str]) -> String {
    let count = fields.len();
    let seconds = match fields {
        [_, rest @ ..] if parse(&rest.join(" ")).is_some() && rest.len() == FIELDS.len() => {
            " (seconds are not supported)"
        }
        _ => "",
    };
    format!("expected 5 fields, got {count}{seconds}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::schedule::{Missed, Schedule};

    #[test]
    fn invalid_schedules_are_explained() {
        let error = |text: &str| Schedule::parse(text, Missed::Skip).unwrap_err().to_string();
        assert_eq!(
            error("TZ=Mars/Base 0 6 * * *"),
            "unknown time zone `Mars/Base`"
        );
        assert_eq!(
            error("TZ=Europe/Berln 0 6 * * *"),
            "unknown time zone `Europe/Berln`; did you mean `Europe/Berlin`?"
        );
        assert_eq!(
            error("TZ=America/New York 0 6 * * *"),
            "unknown time zone `America/New York`; did you mean `America/New_York`?"
        );
        assert_eq!(
            error("0 0 30 2 *"),
            "the schedule `0 0 30 2 *` never matches"
        );
        for wrong in [
            "",
            "6",
            "61 * * * *",
            "* * * * * *",
            "every day",
            "TZ=Europe/Berlin",
        ] {
            assert!(
                error(wrong).contains("invalid schedule"),
                "{wrong}: {}",
                error(wrong)
            );
        }
    }

    #[test]
    fn errors_name_the_invalid_part_and_the_fix() {
        let cases = [
            ("61 * * * *", "`61` is not a valid minute; expected 0 to 59"),
            ("0,75 6 * * *", "`75` is not a valid minute"),
            ("0 24 * * *", "`24` is not a valid hour; expected 0 to 23"),
            (
                "0 6 32 * *",
                "`32` is not a valid day of the month; expected 1 to 31",
            ),
            (
                "0 6 * 13 *",
                "`13` is not a valid month; expected 1 to 12 or JAN to DEC",
            ),
            (
                "0 6 * * MO",
                "`MO` is not a valid day of the week; expected 0 to 7 or SUN to SAT",
            ),
            ("0 17-9 * * *", "write `17-23,0-9`"),
            ("0 6 * * FRI-MON", "write `5-6,0-1`"),
            (
                "*/90 * * * *",
                "the step in `*/90` is too large for the minute: 90",
            ),
            (
                "0 6 * * 1-5/9",
                "the step in `1-5/9` is too large for the day of the week",
            ),
            (
                "CRON_TZ=Europe/Berlin 0 6 * * *",
                "as in `TZ=Europe/Berlin 0 6 * * *`",
            ),
            (
                "CLOCK=Europe/Berlin 0 6 * * *",
                "as in `TZ=Europe/Berlin 0 6 * * *`",
            ),
            (
                "0 6 * * * Europe/Berlin",
                "as in `TZ=Europe/Berlin 0 6 * * *`",
            ),
            ("0 6, 18 * * *", "write `0 6,18 * * *`"),
            ("0 6 * * 1 - 5", "write `0 6 * * 1-5`"),
            ("*/0 * * * *", "`*/0` is not a valid minute"),
            ("6 * * *", "expected 5 fields, got 4"),
            ("0 0 6 * * *", "got 6 (seconds are not supported)"),
            ("@dayly", "unknown alias `@dayly`; did you mean `@daily`?"),
            (
                "@sometimes",
                "expected one of @hourly, @daily, @weekly, @monthly, @yearly, @annually",
            ),
        ];
        for (text, expected) in cases {
            let error = Schedule::parse(text, Missed::Skip).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
        for name in NAMES {
            Schedule::parse(name, Missed::Skip).unwrap();
        }
    }
}
