//! The settings of scheduled backups.

use std::str::FromStr;

use anyhow::{Context, ensure};
use vm::schedule::{Missed, Schedule as Cron};

use super::encryption::Recipients;
use super::location::Location;

/// Where and when backups are taken, and how many are retained.
#[derive(Clone, Debug)]
pub struct Policy {
    /// The destination.
    pub to: Location,
    /// The schedule.
    pub schedule: Schedule,
    /// The number of backups to retain.
    pub keep: usize,
    /// One in this many backups is a full one, and the others are incremental.
    pub full_every: usize,
    /// The directory for temporary files.
    pub directory: std::path::PathBuf,
    /// The keys for which backups are encrypted.
    pub recipients: Recipients,
}

/// An interval or a cron expression.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// The setting's value.
    pub text: String,
    times: Times,
}

#[derive(Clone, Debug)]
enum Times {
    EveryMs(u64),
    Cron(Cron),
}

impl FromStr for Schedule {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Schedule> {
        let text = text.trim().to_owned();
        let times = match vm::duration_ms(&text) {
            Some(ms) => {
                ensure!(ms >= 1_000, "`{text}` is too short; expected at least 1s");
                Times::EveryMs(ms)
            }
            None => Times::Cron(Cron::parse(&text, Missed::Skip).with_context(|| {
                format!("`{text}` is neither an interval such as 1h nor a cron expression")
            })?),
        };
        Ok(Schedule { text, times })
    }
}

impl Schedule {
    /// Returns the scheduled times after a backup at `last_ms`.
    pub fn after(&self, last_ms: u64) -> impl Iterator<Item = u64> {
        let next = |after_ms: &u64| match &self.times {
            Times::EveryMs(ms) => after_ms.checked_add(*ms),
            Times::Cron(cron) => cron.next_after(*after_ms),
        };
        std::iter::successors(next(&last_ms), next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_is_an_interval_or_a_cron_expression() {
        const HOUR: u64 = 3_600_000;
        let times =
            |text: &str| Vec::from_iter(text.parse::<Schedule>().unwrap().after(HOUR).take(2));
        assert_eq!(times("2h"), [3 * HOUR, 5 * HOUR]);
        assert_eq!(times("0 3 * * *"), [3 * HOUR, 27 * HOUR]);
        for text in ["", "0s", "hourly", "60", "0 3 * *"] {
            assert!(text.parse::<Schedule>().is_err(), "{text}");
        }
    }
}
