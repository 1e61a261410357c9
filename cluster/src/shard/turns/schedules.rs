//! Implements the `schedule` option, which starts runs at given times. Each run's key is its time.
//!
//! The next time is part of the state, so each time starts at most one run, despite restarts and elections. Missed
//! times are determined by shard time, never by a node's clock.

mod held;
mod missed;
mod started;

use transport::Address;
use vm::schedule::{Missed, Overlap, Schedule, tick_name};
use vm::time_zones::TimeZones;

use crate::message::ProgramId;
use crate::query::schedule_is_paused;
use crate::record::{MissReason, Tick};
use crate::shard::state::timers::TimerKind;
use crate::shard::{Routing, ShardError, Workers};

/// The maximum number of runs that one job starts. The next missed time is then due immediately.
const STARTS_PER_JOB: usize = 100;

/// The number of the timer that starts the next missed run. That of the schedule's next time is 0.
const CATCH_UP_TIMER: u64 = 1;

impl Workers {
    /// Cancels the schedule timer of a name that was redeployed or undeployed.
    pub(crate) fn unschedule(&mut self, tick: Option<Tick>) {
        if let Some(tick) = tick {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Tick,
                tick.slot,
                0,
                tick.next_ms,
            );
        }
    }

    /// Sets the timer of a name whose worker has a schedule.
    pub(crate) fn schedule(&mut self, name: &Address) -> Result<(), ShardError> {
        if !self.routing.records.is_home_of(name) {
            return Ok(());
        }
        let Some((_, schedule)) = self.routing.schedule_of(name)? else {
            return Ok(());
        };
        self.routing.records.meta.slots += 1;
        self.next_tick(
            name,
            self.routing.records.meta.slots,
            schedule.next_after(self.routing.records.now_ms),
        );
        Ok(())
    }

    fn active_names(&self) -> Vec<Address> {
        let names = self.routing.programs.active_names();
        names
            .filter_map(|(namespace, name)| Address::bare(namespace.clone(), name.as_str()).ok())
            .collect()
    }

    /// Records the overdue times as missed after a restore or a recovery, because the lost state may have had their runs.
    pub(crate) fn skip_overdue_times(&mut self) -> Result<(), ShardError> {
        if !self.routing.records.semantics.remembers_scheduled_times() {
            return Ok(());
        }
        let now_ms = self.routing.records.now_ms;
        for name in self.active_names() {
            if let Some(tick) = self.routing.programs.tick(&name)
                && tick.next_ms <= now_ms
                && let Some((_, schedule)) = self.routing.schedule_of(&name)?
            {
                let (records, overdue) = (&mut self.routing.records, tick.next_ms..=now_ms);
                records.note_missed(&name, &schedule, overdue, MissReason::Unavailable)?;
                self.unschedule(Some(tick));
                self.next_tick(&name, tick.slot, schedule.next_after(now_ms));
            }
        }
        Ok(())
    }

    /// Moves the timers that the time zone rules `old` have set to the times of the active rules.
    pub(crate) fn move_schedules(&mut self, old: &TimeZones) -> Result<(), ShardError> {
        let now_ms = self.routing.records.now_ms;
        for name in self.active_names() {
            if let Some(tick) = self.routing.programs.tick(&name)
                && let Some((program, schedule)) = self.routing.schedule_of(&name)?
                && let Some(moved_ms) = schedule.follow_rules(old, tick.next_ms, now_ms)
                && moved_ms != tick.next_ms
            {
                self.unschedule(Some(tick));
                let mut next_ms = Some(moved_ms);
                // As when the clocks go forward, the times that the change has skipped get one run.
                if (moved_ms..tick.next_ms).contains(&now_ms)
                    && !schedule_is_paused(&*self.routing.records.store, &name)?
                {
                    self.routing
                        .start_due(&name, program, &schedule, moved_ms, false)?;
                    next_ms = schedule.next_after(now_ms);
                }
                self.next_tick(&name, tick.slot, next_ms);
            }
        }
        Ok(())
    }

    fn next_tick(&mut self, name: &Address, slot: u64, next_ms: Option<u64>) {
        let tick = next_ms.map(|next_ms| Tick { slot, next_ms });
        self.routing
            .programs
            .set_tick(&mut *self.routing.records.store, name, tick);
        if let Some(next_ms) = next_ms {
            self.timers.set(
                &mut *self.routing.records.store,
                TimerKind::Tick,
                slot,
                0,
                next_ms,
                name,
            );
        }
    }

    /// Starts the due runs of a schedule, and sets the timer for its next time.
    pub(crate) fn tick_schedule(&mut self, name: &Address) -> Result<(), ShardError> {
        self.start_due_times(name)?;
        if let Some(tick) = self.routing.programs.tick(name)
            && let Some(again_ms) = self.routing.continue_catching_up(name)?
        {
            let (store, kind) = (&mut *self.routing.records.store, TimerKind::Tick);
            self.timers
                .set(store, kind, tick.slot, CATCH_UP_TIMER, again_ms, name);
        }
        Ok(())
    }

    fn start_due_times(&mut self, name: &Address) -> Result<(), ShardError> {
        let due = self.routing.programs.tick(name);
        let Some(tick) = due.filter(|tick| tick.next_ms <= self.routing.records.now_ms) else {
            return Ok(());
        };
        let Some((program, schedule)) = self.routing.schedule_of(name)? else {
            return Ok(());
        };
        let records = &mut self.routing.records;
        let now_ms = records.now_ms;
        let (due, reason) = if schedule_is_paused(&*records.store, name)? {
            (Vec::new(), MissReason::Paused)
        } else {
            let grace_ms = records.limits.schedule_grace_ms;
            (
                due_times(&schedule, tick.next_ms, now_ms, grace_ms),
                MissReason::Unavailable,
            )
        };
        let missed_until_ms = due
            .first()
            .map_or(now_ms, |first_ms| first_ms.saturating_sub(1));
        records.note_missed(name, &schedule, tick.next_ms..=missed_until_ms, reason)?;
        let is_behind = records.semantics.remembers_scheduled_times()
            && (due.len() > 1 || records.is_catching_up(name)?);
        for time_ms in &due {
            self.routing
                .start_due(name, program, &schedule, *time_ms, is_behind)?;
        }
        let done_until_ms = match due.last() {
            Some(last) if due.len() == STARTS_PER_JOB => *last,
            _ => now_ms,
        };
        self.next_tick(name, tick.slot, schedule.next_after(done_until_ms));
        Ok(())
    }

    /// Starts or records overdue runs before a deploy replaces the schedule's timer, as may happen after an outage.
    pub(crate) fn settle_schedule(&mut self, name: &Address) -> Result<(), ShardError> {
        if !self.routing.records.semantics.records_missed_times() {
            return Ok(());
        }
        let before = self.routing.programs.tick(name);
        self.tick_schedule(name)?;
        let after = self.routing.programs.tick(name);
        if before != after {
            self.unschedule(before);
        }
        // One job starts at most `STARTS_PER_JOB` runs, so record the remaining due times as missed.
        if let (Some(tick), Some((_, schedule))) = (after, self.routing.schedule_of(name)?) {
            let records = &mut self.routing.records;
            let remaining = tick.next_ms..=records.now_ms;
            records.note_missed(name, &schedule, remaining, MissReason::Unavailable)?;
        }
        Ok(())
    }
}

impl Routing {
    fn start_due(
        &mut self,
        name: &Address,
        program: ProgramId,
        schedule: &Schedule,
        time_ms: u64,
        is_behind: bool,
    ) -> Result<(), ShardError> {
        let is_alone = schedule.overlap == Overlap::Skip;
        if is_alone && self.skips_for_overlap(name, time_ms)? {
            let time = time_ms..=time_ms;
            let records = &mut self.records;
            return records.note_missed(name, schedule, time, MissReason::Overlap);
        }
        let is_watched = is_alone || self.starts_in_order(name, program)?;
        if is_behind && !is_watched {
            return self.catch_up(name, program, time_ms);
        }
        if !self.records.claim_time(name, schedule, time_ms)? {
            return Ok(());
        }
        if is_watched {
            self.start_scheduled(name, program, time_ms)?;
        } else if let Ok(child) = name.with_key(tick_name(time_ms)) {
            let spawn = crate::message::Spawn {
                config: self.records.scheduled_config(&child),
                ..self.root(child, program)
            };
            self.push(crate::shard::state::queue::Job::Parcel(
                crate::message::Parcel::Spawn(spawn),
            ));
        }
        Ok(())
    }

    pub(in crate::shard) fn schedule_of(
        &mut self,
        name: &Address,
    ) -> Result<Option<(ProgramId, Schedule)>, ShardError> {
        let serving = self.serving(name)?;
        Ok(serving.and_then(|(id, program, _)| {
            let schedule = program.schedule(name.name())?;
            let zones = self.records.time_zones();
            Some((
                id,
                Schedule {
                    zones,
                    ..schedule.clone()
                },
            ))
        }))
    }
}

/// Returns up to [`STARTS_PER_JOB`] times from `first_ms` that get a run at `now_ms`, in order. A time counts as missed
/// if it is more than `grace_ms` ago.
fn due_times(schedule: &Schedule, first_ms: u64, now_ms: u64, grace_ms: u64) -> Vec<u64> {
    let first_ms = match schedule.missed {
        Missed::All => Some(first_ms),
        Missed::One => schedule.last_until(now_ms),
        Missed::Skip => {
            let in_time_ms = now_ms.saturating_sub(grace_ms).max(first_ms);
            schedule.next_after(in_time_ms.saturating_sub(1))
        }
    };
    std::iter::successors(first_ms, |time_ms| schedule.next_after(*time_ms))
        .take_while(|time_ms| *time_ms <= now_ms)
        .take(STARTS_PER_JOB)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    fn due(missed: Missed, now_ms: u64) -> Vec<u64> {
        let schedule = Schedule::parse("0 * * * *", missed).unwrap();
        due_times(&schedule, HOUR_MS, now_ms, 60_000)
    }

    #[test]
    fn in_time_everything_is_started_once() {
        for missed in [Missed::Skip, Missed::One, Missed::All] {
            assert_eq!(due(missed, HOUR_MS), [HOUR_MS]);
            assert_eq!(due(missed, HOUR_MS + 60_000), [HOUR_MS]);
        }
    }

    #[test]
    fn missed_times_are_skipped_or_start_one_run_or_all() {
        let now_ms = 3 * HOUR_MS + 120_000;
        assert_eq!(due(Missed::Skip, now_ms), Vec::<u64>::new());
        assert_eq!(due(Missed::Skip, 3 * HOUR_MS + 10), [3 * HOUR_MS]);
        assert_eq!(due(Missed::One, now_ms), [3 * HOUR_MS]);
        assert_eq!(
            due(Missed::All, now_ms),
            [HOUR_MS, 2 * HOUR_MS, 3 * HOUR_MS]
        );
    }

    #[test]
    fn one_job_starts_a_bounded_number() {
        assert_eq!(due(Missed::All, 1000 * HOUR_MS).len(), STARTS_PER_JOB);
    }
}
