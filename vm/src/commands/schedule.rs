//! The `schedule` option of `act`, which computes the times at which runs start.
//!
//! A schedule is a cron expression (minute, hour, day of month, month, day of week) with the common extensions:
//! `@daily`, names, steps, `L`, `W` and `#`. It is in UTC unless it starts with `TZ=Zone/Name`.

mod daylight_saving;
mod explain;
mod stored;
mod text;
mod zones;

use chrono::{DateTime, TimeZone, Utc};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use js::time_zones::TimeZones;
use serde::{Deserialize, Serialize};

pub use text::ScheduleError;
use text::Times;

/// A cron schedule with its options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::Stored", into = "stored::Stored")]
pub struct Schedule {
    /// The cron expression. Its `TZ=` prefix is stored as `CLOCK=` if the rules in `daylight_saving` apply. Programs
    /// compiled before those rules existed keep `TZ=`, so their scheduled times do not change.
    pub text: String,
    /// The handling of times that passed while no run could be started.
    pub missed: Missed,
    /// The handling of a scheduled time at which an earlier run is still active.
    pub overlap: Overlap,
    /// The rules by which it computes times. They are not stored, so a shard sets its own.
    pub zones: TimeZones,
}

/// The handling of a scheduled time at which an earlier run is still active.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Overlap {
    /// Start another run.
    #[default]
    Allow,
    /// Start no run for this scheduled time.
    Skip,
}

/// The handling of scheduled times that passed while no run could be started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Missed {
    /// Start no run for the missed times.
    Skip,
    /// Start one run, for the latest missed time.
    One,
    /// Start a run for each missed time.
    #[default]
    All,
}

impl Schedule {
    /// Parses the schedule of a script.
    ///
    /// # Errors
    ///
    /// Fails if the expression is invalid, or matches no time after the start of 2000.
    pub fn parse(text: &str, missed: Missed) -> Result<Schedule, ScheduleError> {
        Schedule::parse_in(text, missed, TimeZones::default())
    }

    /// Like [`Schedule::parse`], with other than the bundled time zone rules.
    ///
    /// # Errors
    ///
    /// As for [`Schedule::parse`].
    pub fn parse_in(
        text: &str,
        missed: Missed,
        zones: TimeZones,
    ) -> Result<Schedule, ScheduleError> {
        let text = text::to_stored(text, &zones)?;
        let schedule = Schedule {
            text,
            missed,
            overlap: Overlap::default(),
            zones,
        };
        schedule.check()?;
        Ok(schedule)
    }

    /// Validates a stored schedule.
    ///
    /// # Errors
    ///
    /// Fails if the expression is invalid, or matches no time after the start of 2000.
    pub fn check(&self) -> Result<(), ScheduleError> {
        const BEGINNING_OF_2000_MS: u64 = 946_684_800_000;
        let times = text::read(&self.text, &self.zones)?;
        match times.next_after(BEGINNING_OF_2000_MS) {
            Some(_) => Ok(()),
            None => Err(ScheduleError::Never(self.cron())),
        }
    }

    /// Returns the expression as the script wrote it.
    #[must_use]
    pub fn cron(&self) -> String {
        text::to_script(&self.text)
    }

    /// Returns the first scheduled time after `after_ms`, in milliseconds since 1970.
    #[must_use]
    pub fn next_after(&self, after_ms: u64) -> Option<u64> {
        text::read(&self.text, &self.zones)
            .ok()?
            .next_after(after_ms)
    }

    /// Returns the last scheduled time at or before `until_ms`, if there is one since 1970.
    #[must_use]
    pub fn last_until(&self, until_ms: u64) -> Option<u64> {
        text::read(&self.text, &self.zones)
            .ok()?
            .last_until(until_ms)
    }

    /// Returns the time that replaces `due_ms`, which the rules `old` have scheduled. It keeps its local time, so that
    /// the change neither skips nor repeats a run.
    #[must_use]
    pub fn follow_rules(&self, old: &TimeZones, due_ms: u64, now_ms: u64) -> Option<u64> {
        let (before, after) = (
            text::read(&self.text, old).ok()?,
            text::read(&self.text, &self.zones).ok()?,
        );
        let offset =
            |times: &Times| i64::from(times.zone.offset_at((due_ms / 1000) as i64).seconds);
        match offset(&before) - offset(&after) {
            0 => Some(due_ms),
            _ if after.cron.pattern.hours.values().len() == 24 && due_ms < now_ms + 3_600_000 => {
                after.next_after(now_ms.min(due_ms.saturating_sub(1)))
            }
            shift => after.next_after(due_ms.saturating_add_signed(1000 * shift - 1)),
        }
    }

    /// Detects a fixed-offset zone whose abbreviation is also used for a region with daylight saving time. Returns the
    /// abbreviation, that region, and an unambiguous name for the fixed offset.
    #[must_use]
    pub fn ambiguous_zone(&self) -> Option<(&'static str, &'static str, &'static str)> {
        match text::read(&self.text, &self.zones).ok()?.zone.name() {
            "EST" => Some(("EST", "America/New_York", "Etc/GMT+5")),
            "MST" => Some(("MST", "America/Denver", "America/Phoenix")),
            _ => None,
        }
    }

    /// Returns whether both the day of month and the day of week are restricted, in which case cron matches either.
    #[must_use]
    pub fn matches_either_day(&self) -> bool {
        let times = text::read(&self.text, &self.zones);
        times.is_ok_and(|times| {
            let pattern = &times.cron.pattern;
            let free = pattern.is_dom_wildcard() || pattern.is_dow_wildcard();
            !free && !pattern.matches_dom_and_dow()
        })
    }
}

impl Times {
    fn next_after(&self, after_ms: u64) -> Option<u64> {
        let after = instant(after_ms)?;
        let time = if self.uses_wall_clock {
            daylight_saving::next(&self.cron, &self.zone, after)?
        } else {
            let after = after.with_timezone(&self.zone);
            let time = self.cron.find_next_occurrence(&after, false).ok()?;
            time.with_timezone(&Utc)
        };
        u64::try_from(time.timestamp_millis()).ok()
    }

    fn last_until(&self, until_ms: u64) -> Option<u64> {
        let until = instant(until_ms)?;
        let time = if self.uses_wall_clock {
            daylight_saving::last(&self.cron, &self.zone, until)?
        } else {
            let until = until.with_timezone(&self.zone);
            let time = self.cron.find_previous_occurrence(&until, true).ok()?;
            time.with_timezone(&Utc)
        };
        u64::try_from(time.timestamp_millis()).ok()
    }
}

/// Parses a five-field cron expression or an alias such as `@daily`.
fn parse(pattern: &str) -> Option<Cron> {
    let parser = CronParser::builder()
        .seconds(Seconds::Disallowed)
        .year(Year::Disallowed)
        .build();
    parser.parse(pattern).ok()
}

/// Formats a scheduled time for the key of its run, as in `2026-11-25T06:00:00Z`.
#[must_use]
pub fn tick_name(time_ms: u64) -> String {
    match instant(time_ms) {
        Some(time) => time.format("%Y-%m-%dT%H:%M:%SZ").to_string(),
        None => time_ms.to_string(),
    }
}

fn instant(time_ms: u64) -> Option<DateTime<Utc>> {
    Utc.timestamp_millis_opt(i64::try_from(time_ms).ok()?)
        .single()
}

#[cfg(test)]
mod tests;
