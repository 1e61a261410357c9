//! Records and logs the times of a schedule that start no run.

use std::ops::RangeInclusive;

use transport::Address;
use vm::schedule::{Schedule, tick_name};

use crate::entries::action::Action;
use crate::keys;
use crate::record::{MissReason, MissedTimes};
use crate::shard::{Records, ShardError};

/// Ranges of missed times that are kept for one schedule.
const RANGES_MAX: usize = 20;

/// The maximum number of missed times counted in one range, because finding each takes a calendar search.
const COUNTED_MAX: usize = 10_000;

/// Returns the scheduled times in a range, which must begin at one.
fn times_in(schedule: &Schedule, range: RangeInclusive<u64>, reason: MissReason) -> MissedTimes {
    let (first_ms, until_ms) = range.into_inner();
    let times = std::iter::successors(Some(first_ms), |time_ms| schedule.next_after(*time_ms));
    let times = times.take_while(|time_ms| *time_ms <= until_ms);
    let last_ms = schedule.last_until(until_ms).unwrap_or(first_ms);
    MissedTimes {
        first_ms,
        last_ms: last_ms.max(first_ms),
        count: times.take(COUNTED_MAX).count() as u64,
        reason,
    }
}

impl Records {
    /// Records that the scheduled times in a range start no run. The range must begin at a scheduled time.
    pub(in crate::shard::turns) fn note_missed(
        &mut self,
        name: &Address,
        schedule: &Schedule,
        range: RangeInclusive<u64>,
        reason: MissReason,
    ) -> Result<(), ShardError> {
        if range.is_empty() {
            return Ok(());
        }
        let times = times_in(schedule, range, reason);
        let MissedTimes {
            first_ms,
            last_ms,
            count,
            ..
        } = times;
        let run = |time_ms| name.with_key(tick_name(time_ms));
        if reason == MissReason::Unavailable
            && self.observed
            && let (Ok(first), Ok(last)) = (run(first_ms), run(last_ms))
        {
            self.actions.push(Action::Missed { first, last, count });
        }
        if !self.semantics.records_missed_times() {
            return Ok(());
        }
        let mut missed = MissedTimes::of(&*self.store, name)?;
        match missed.last_mut() {
            Some(last)
                if last.reason == reason && schedule.next_after(last.last_ms) == Some(first_ms) =>
            {
                last.last_ms = last_ms;
                last.count += count;
            }
            _ => missed.push(times),
        }
        if missed.len() > RANGES_MAX {
            // Drop an overlap or pause entry first, so that routine skips cannot push an outage out of the list.
            let routine = missed[..RANGES_MAX]
                .iter()
                .position(|times| times.reason != MissReason::Unavailable);
            missed.remove(routine.unwrap_or(0));
        }
        self.store_missed(name, &missed);
        Ok(())
    }

    /// Removes the times of a backfill, which may cover only a part of a missed range.
    pub(in crate::shard) fn remove_backfilled(
        &mut self,
        name: &Address,
        schedule: &Schedule,
        range: &RangeInclusive<u64>,
    ) -> Result<(), ShardError> {
        if !self.semantics.remembers_scheduled_times() {
            return self.remove_missed(name, range);
        }
        let (start_ms, end_ms) = (*range.start(), *range.end());
        let mut missed = MissedTimes::of(&*self.store, name)?;
        let is_covered = |it: &mut MissedTimes| it.first_ms <= end_ms && start_ms <= it.last_ms;
        let covered = Vec::from_iter(missed.extract_if(.., is_covered));
        for times in &covered {
            let earlier = times.first_ms..=start_ms.saturating_sub(1);
            let later = schedule.next_after(end_ms).unwrap_or(u64::MAX)..=times.last_ms;
            let rest = [earlier, later].into_iter().filter(|it| !it.is_empty());
            missed.extend(rest.map(|it| times_in(schedule, it, times.reason)));
        }
        if !covered.is_empty() {
            missed.sort_by_key(|it| it.first_ms);
            self.store_missed(name, &missed);
        }
        Ok(())
    }

    /// Removes the missed ranges that lie entirely within a range.
    pub(in crate::shard) fn remove_missed(
        &mut self,
        name: &Address,
        range: &RangeInclusive<u64>,
    ) -> Result<(), ShardError> {
        let mut missed = MissedTimes::of(&*self.store, name)?;
        let before = missed.len();
        missed.retain(|times| !(range.contains(&times.first_ms) && range.contains(&times.last_ms)));
        if missed.len() < before {
            self.store_missed(name, &missed);
        }
        Ok(())
    }

    fn store_missed(&mut self, name: &Address, missed: &[MissedTimes]) {
        let key = keys::missed_times(name);
        let bytes = keys::encode_record(missed);
        self.meta.link(keys::MISSED_TIMES, &bytes);
        if missed.is_empty() {
            self.store.delete(&key);
        } else {
            self.store.put(&key, bytes);
        }
    }
}
