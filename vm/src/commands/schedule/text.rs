//! Parses a schedule: an optional time zone and a cron expression.
//!
//! The meaning of a stored schedule never changes. Schedules in new scripts are validated more strictly.

use croner::{Cron, JobType};
use js::time_zones::{TimeZones, Zone};

use super::{explain, parse, zones};

/// The time zone prefix in scripts.
const ZONE: &str = "TZ=";

/// The prefix that replaces `TZ=` in a compiled program if the rules in `daylight_saving` apply.
const CLOCK: &str = "CLOCK=";

/// The reason why a schedule is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleError {
    /// The time zone is unknown.
    #[error("unknown time zone `{name}`{}", guessed(.guess))]
    Zone {
        /// The given name.
        name: String,
        /// A suggested zone.
        guess: Option<&'static str>,
    },
    /// The cron expression is invalid.
    #[error("invalid schedule `{text}`: {reason}")]
    Pattern {
        /// The given expression.
        text: String,
        /// The problem.
        reason: String,
    },
    /// The expression matches no real date, as with February 30.
    #[error("the schedule `{0}` never matches")]
    Never(String),
}

pub(super) struct Times {
    pub(super) cron: Cron,
    pub(super) zone: Zone,
    /// Whether a time that a daylight saving change repeats or skips still fires exactly once.
    pub(super) uses_wall_clock: bool,
}

/// Parses a stored schedule.
pub(super) fn read(text: &str, zones: &TimeZones) -> Result<Times, ScheduleError> {
    let clock = text.strip_prefix(CLOCK);
    let (zone, pattern) = match clock.or_else(|| text.strip_prefix(ZONE)) {
        None => (Zone::UTC, text),
        Some(rest) => {
            let rest = rest.trim_start();
            let (zone, pattern) = rest.split_once(' ').unwrap_or((rest, ""));
            (zones.zone(zone).ok_or_else(|| unknown_zone(rest))?, pattern)
        }
    };
    let pattern = pattern.trim();
    let fields: Vec<&str> = pattern.split_whitespace().collect();
    let cron = match fields.as_slice() {
        [one] if one.starts_with('@') => parse(one),
        [_, _, _, _, _] => parse(pattern),
        _ => None,
    };
    Ok(Times {
        cron: cron.ok_or_else(|| invalid(pattern, explain::of(&fields)))?,
        zone,
        uses_wall_clock: clock.is_some(),
    })
}

/// Validates the schedule of a script, and returns its stored form.
pub(super) fn to_stored(text: &str, zones: &TimeZones) -> Result<String, ScheduleError> {
    if text.starts_with(CLOCK) {
        let fields: Vec<&str> = text.split_whitespace().collect();
        return Err(invalid(text, explain::of(&fields)));
    }
    let times = read(text, zones)?;
    let pattern = times.cron.pattern.as_str();
    let fields: Vec<&str> = pattern.split_whitespace().collect();
    if let Some(reason) = explain::too_long_step(&fields) {
        return Err(invalid(pattern, reason));
    }
    // The cron library handles daylight saving for a single daily time, and hourly schedules are unaffected by it.
    let names_hours = times.cron.pattern.hours.values().len() < 24;
    let names_several = times.cron.determine_job_type() == JobType::IntervalWildcard;
    Ok(match text.strip_prefix(ZONE) {
        Some(rest) if names_hours && names_several => format!("{CLOCK}{rest}"),
        _ => text.to_owned(),
    })
}

/// Converts a stored schedule back to the form that the script wrote.
pub(super) fn to_script(text: &str) -> String {
    match text.strip_prefix(CLOCK) {
        Some(rest) => format!("{ZONE}{rest}"),
        None => text.to_owned(),
    }
}

fn invalid(pattern: &str, reason: String) -> ScheduleError {
    ScheduleError::Pattern {
        text: pattern.to_owned(),
        reason,
    }
}

/// Returns the error for an unknown zone. Its name may contain a space, so it is everything before the five fields.
fn unknown_zone(rest: &str) -> ScheduleError {
    let words: Vec<&str> = rest.split_whitespace().collect();
    let of_name = words.len().saturating_sub(explain::FIELDS.len()).max(1);
    let name = words.get(..of_name).unwrap_or_default().join(" ");
    ScheduleError::Zone {
        guess: zones::guess(&name),
        name,
    }
}

fn guessed(guess: &Option<&'static str>) -> String {
    guess.map_or_else(String::new, |guess| format!("; did you mean `{guess}`?"))
}
