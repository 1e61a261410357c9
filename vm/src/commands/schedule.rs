//! The option `schedule` of `act`: at which times runs are started.
//!
//! Before it: the text of the script, which `text` reads. After it: whoever hosts instances asks for the next time.
//! Guarantees: pure; the zones are those of one table that is compiled in, so every replica computes the
//! same times. Leaves to others: waking up, and starting runs.
//!
//! The text is that of cron: minute, hour, day of the month, month, day of the week, with what most crons
//! have beyond that (`@daily`, names, steps, `L`, `W`, `#`), in UTC or after `TZ=Zone/Name `.

mod causes;
mod clocks;
mod stored;
mod text;
mod zones;

use chrono::{DateTime, TimeZone, Utc};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use serde::{Deserialize, Serialize};

pub use text::ScheduleError;
use text::Times;

/// When runs are started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::Stored", into = "stored::Stored")]
pub struct Schedule {
    /// As programs hold it: what the script has, with `CLOCK=` for `TZ=` where each time of the clock on the wall is
    /// taken once. Programs that were compiled before that was there go on with the times that they had.
    pub text: String,
    /// What becomes of times that have passed while nothing could be started.
    pub missed: Missed,
    /// What becomes of a time at which a run of an earlier time still works.
    pub overlap: Overlap,
}

/// What becomes of a time at which a run of an earlier time still works.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Overlap {
    /// It starts a run all the same.
    #[default]
    Allow,
    /// It is left out.
    Skip,
}

/// What becomes of times that have passed while nothing could be started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Missed {
    /// They are left out.
    #[default]
    Skip,
    /// One run makes up for them: that of the latest time.
    One,
    /// A run for each.
    All,
}

impl Schedule {
    /// Reads the text of a script; its next time after the beginning of 2000 has to exist.
    ///
    /// # Errors
    ///
    /// A text that is no schedule, or one that never comes.
    pub fn parse(text: &str, missed: Missed) -> Result<Schedule, ScheduleError> {
        let text = text::of_script(text)?;
        let schedule = Schedule {
            text,
            missed,
            overlap: Overlap::default(),
        };
        schedule.check()?;
        Ok(schedule)
    }

    /// Checks what a program holds.
    ///
    /// # Errors
    ///
    /// It is no schedule, or one that never comes.
    pub fn check(&self) -> Result<(), ScheduleError> {
        const BEGINNING_OF_2000_MS: u64 = 946_684_800_000;
        let times = text::read(&self.text)?;
        match times.next_after(BEGINNING_OF_2000_MS) {
            Some(_) => Ok(()),
            None => Err(ScheduleError::Never(self.cron())),
        }
    }

    /// As the script has it.
    #[must_use]
    pub fn cron(&self) -> String {
        text::shown(&self.text)
    }

    /// The first time after `after_ms`, in milliseconds since 1970; none where no more comes.
    #[must_use]
    pub fn next_after(&self, after_ms: u64) -> Option<u64> {
        text::read(&self.text).ok()?.next_after(after_ms)
    }

    /// The last time until `until_ms` and including it; none where there was none since 1970.
    #[must_use]
    pub fn last_until(&self, until_ms: u64) -> Option<u64> {
        text::read(&self.text).ok()?.last_until(until_ms)
    }

    /// If its zone is an abbreviation that people also use for a place with daylight saving time: the abbreviation, that
    /// place, and an unambiguous name for the fixed offset.
    #[must_use]
    pub fn ambiguous_zone(&self) -> Option<(&'static str, &'static str, &'static str)> {
        match text::read(&self.text).ok()?.zone.name() {
            "EST" => Some(("EST", "America/New_York", "Etc/GMT+5")),
            "MST" => Some(("MST", "America/Denver", "America/Phoenix")),
            _ => None,
        }
    }

    /// Whether it names days of the month and days of the week. Cron takes days that are either.
    #[must_use]
    pub fn takes_either_day(&self) -> bool {
        let times = text::read(&self.text);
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
        let time = if self.by_the_clock {
            clocks::next(&self.cron, self.zone, after)?
        } else {
            let after = after.with_timezone(&self.zone);
            let time = self.cron.find_next_occurrence(&after, false).ok()?;
            time.with_timezone(&Utc)
        };
        u64::try_from(time.timestamp_millis()).ok()
    }

    fn last_until(&self, until_ms: u64) -> Option<u64> {
        let until = instant(until_ms)?;
        let time = if self.by_the_clock {
            clocks::last(&self.cron, self.zone, until)?
        } else {
            let until = until.with_timezone(&self.zone);
            let time = self.cron.find_previous_occurrence(&until, true).ok()?;
            time.with_timezone(&Utc)
        };
        u64::try_from(time.timestamp_millis()).ok()
    }
}

/// Reads the five fields of a cron, or a name for them.
fn parse(pattern: &str) -> Option<Cron> {
    let parser = CronParser::builder()
        .seconds(Seconds::Disallowed)
        .year(Year::Disallowed)
        .build();
    parser.parse(pattern).ok()
}

/// How a time is written in the key of the run that is started at it: `2026-11-25T06:00:00Z`.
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
