//! Formats the next scheduled run of workers in UTC, so that authors notice a wrong cron expression before it fires.

use std::time::{SystemTime, UNIX_EPOCH};

use vm::schedule::{Schedule, tick_name};
use vm::time_zones::TimeZones;
use vm::{Program, WorkerDefinition};

use crate::gateway::Gateway;

/// The time and the time zone rules from which the next runs follow.
pub struct Calendar {
    now_ms: u64,
    zones: TimeZones,
}

impl Calendar {
    /// Returns this machine's time, with the built-in rules.
    #[must_use]
    pub fn local() -> Calendar {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
        Calendar {
            now_ms: since_1970.map_or(0, |now| now.as_millis() as u64),
            zones: TimeZones::Bundled,
        }
    }

    /// Returns a cluster's time and rules.
    #[must_use]
    pub fn of(gateway: &Gateway) -> Calendar {
        Calendar {
            now_ms: gateway.groups().wall_ms(),
            zones: gateway.system().active_time_zones(),
        }
    }

    /// Returns one line for each worker with a schedule.
    pub fn next_runs<'a>(&self, programs: impl IntoIterator<Item = &'a Program>) -> Vec<String> {
        let workers = programs.into_iter().flat_map(Program::workers);
        workers
            .filter_map(|it| Some(next_run(&it.name, &self.schedule(it)?, self.now_ms)))
            .collect()
    }

    /// Returns the next scheduled time of a worker, if any.
    pub fn next_time(&self, worker: &WorkerDefinition) -> Option<String> {
        self.schedule(worker)?
            .next_after(self.now_ms)
            .map(tick_name)
    }

    fn schedule(&self, worker: &WorkerDefinition) -> Option<Schedule> {
        let mut schedule = worker.options.schedule.clone()?;
        schedule.zones = self.zones.clone();
        Some(schedule)
    }
}

fn next_run(name: &str, schedule: &Schedule, now_ms: u64) -> String {
    let next = match schedule.next_after(now_ms) {
        Some(time_ms) => format!("{name} runs next at {}", tick_name(time_ms)),
        None => format!("{name} has no future runs"),
    };
    let days = if schedule.matches_either_day() {
        ": its cron expression restricts both the day of the month and the day of the week, so it runs on \
             days that match either"
    } else {
        ""
    };
    format!("{next}{days}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use vm::schedule::Missed;

    #[test]
    fn the_next_run_and_the_day_rule_are_described() {
        // 2027-01-31T12:00:00Z
        const NOW_MS: u64 = 1_801_396_800_000;
        let describe = |cron: &str| {
            let schedule = Schedule::parse(cron, Missed::Skip).unwrap();
            next_run("Parked", &schedule, NOW_MS)
        };
        assert_eq!(
            describe("0 6 * * *"),
            "Parked runs next at 2027-02-01T06:00:00Z"
        );
        let either = describe("0 0 29 2 1");
        assert!(
            either.starts_with("Parked runs next at 2027-02-01T00:00:00Z: "),
            "{either}"
        );
        assert!(either.ends_with("either"), "{either}");
    }
}
