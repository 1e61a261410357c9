//! Formats the next scheduled run of workers in UTC, so that authors notice a wrong cron expression before it fires.

use std::time::{SystemTime, UNIX_EPOCH};

use vm::schedule::{Schedule, tick_name};
use vm::time_zones::TimeZones;
use vm::{Program, WorkerDefinition};

/// Returns one line for each worker with a schedule.
pub fn next_runs<'a>(
    programs: impl IntoIterator<Item = &'a Program>,
    zones: &TimeZones,
) -> Vec<String> {
    let now_ms = now_ms();
    let workers = programs.into_iter().flat_map(Program::workers);
    workers
        .filter_map(|worker| Some(next_run(&worker.name, &schedule(worker, zones)?, now_ms)))
        .collect()
}

/// Returns the next scheduled time of a worker, if any.
pub fn next_time(worker: &WorkerDefinition, zones: &TimeZones) -> Option<String> {
    schedule(worker, zones)?.next_after(now_ms()).map(tick_name)
}

fn schedule(worker: &WorkerDefinition, zones: &TimeZones) -> Option<Schedule> {
    let mut schedule = worker.options.schedule.clone()?;
    schedule.zones = zones.clone();
    Some(schedule)
}

fn now_ms() -> u64 {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
    since_1970.map_or(0, |now| now.as_millis() as u64)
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
