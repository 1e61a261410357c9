//! Measures the work of a group and of each of its shards, for status reports, rebalancing and splits.
//!
//! Entries are counted by their timestamp, so a replica that is catching up or replaying still reports the current
//! load. No replicated decision depends on it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use cluster::command::{Slice, Work};
use cluster::shard::group::GroupApplied;
use cluster::{Command, Entry};
use parking_lot::Mutex;
use transport::ShardId;

/// The window in seconds: long enough to smooth a burst, short enough to follow a change.
const WINDOW: u64 = 10;

/// The counters of one replica.
#[derive(Default)]
pub struct Load(Mutex<Counters>);

#[derive(Default)]
struct Counters {
    shards: BTreeMap<ShardId, Rate>,
    usage: Usage,
}

/// The work that workers have caused in a group, without migration, pruning and operators' sweeps.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// The time that it took to apply.
    pub(crate) nanos: u64,
    /// The number of commands and parcels.
    pub(crate) work: u64,
    /// The number of parcels between the group's halves.
    pub(crate) crossings: u64,
}

#[derive(Default)]
struct Rate {
    /// The timestamp of the first counted entry.
    since_ms: Option<u64>,
    /// The command count of each recent second that had entries.
    seconds: VecDeque<(u64, u64)>,
}

impl Load {
    /// Creates empty counters.
    #[must_use]
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Counts an entry that took `nanos` to apply. Each message from another shard counts as one command.
    pub(crate) fn count(&self, entry: &Entry, applied: &GroupApplied, nanos: u64) {
        let mut counters = self.0.lock();
        for one in &applied.shards {
            let rate = counters.shards.entry(one.shard).or_default();
            rate.add(entry.stamp.time_ms, one.work);
        }
        let last = entry.commands.last();
        if !matches!(last, Some(Command::Slice(Slice { work, .. })) if *work != Work::Backlog) {
            counters.usage.nanos += nanos;
            counters.usage.work += applied.shards.iter().map(|one| one.work).sum::<u64>();
            counters.usage.crossings += applied.crossings;
        }
    }

    /// Returns a shard's commands per second over the ten seconds before `now_ms`.
    #[must_use]
    pub fn per_second(&self, shard: ShardId, now_ms: u64) -> u64 {
        let counters = self.0.lock();
        let rate = counters.shards.get(&shard);
        rate.map_or(0, |rate| rate.per_second(now_ms))
    }

    /// Returns the group's usage since the last call.
    pub(crate) fn take_usage(&self) -> Usage {
        std::mem::take(&mut self.0.lock().usage)
    }
}

impl Rate {
    fn add(&mut self, time_ms: u64, commands: u64) {
        let second = time_ms / 1000;
        self.since_ms.get_or_insert(time_ms);
        match self.seconds.back_mut() {
            Some((last, count)) if *last == second => *count += commands,
            _ => self.seconds.push_back((second, commands)),
        }
        if self.seconds.len() as u64 > WINDOW {
            self.seconds.pop_front();
        }
    }

    fn per_second(&self, now_ms: u64) -> u64 {
        let Some(since_ms) = self.since_ms else {
            return 0;
        };
        let first = (now_ms / 1000 + 1).saturating_sub(WINDOW);
        let recent = self.seconds.iter().filter(|(second, _)| *second >= first);
        let sum: u64 = recent.map(|(_, count)| count).sum();
        let measured_ms = now_ms.saturating_sub(since_ms.max(first * 1000));
        sum * 1000 / measured_ms.max(1000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_700_000_000_000;

    #[test]
    fn load_is_measured_per_second_and_decays() {
        let mut load = Rate::default();
        assert_eq!(load.per_second(NOW_MS), 0);
        for second in 0..30 {
            let now_ms = NOW_MS + second * 1000;
            load.add(now_ms, 25);
            load.add(now_ms + 500, 25);
            let measured = load.per_second(now_ms + 999);
            assert!((50..=55).contains(&measured), "{measured} after {second} s");
        }
        assert_eq!(load.per_second(NOW_MS + 60_000), 0);
    }

    #[test]
    fn a_replica_that_catches_up_reports_the_current_load() {
        let mut load = Rate::default();
        for second in 0..3_000 {
            load.add(NOW_MS + second * 1000, 9);
        }
        let measured = load.per_second(NOW_MS + 3_000_000);
        assert!((8..=9).contains(&measured), "{measured}");
    }
}
