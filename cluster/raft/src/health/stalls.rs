//! Measures for how long the log, the store and the replicas of this node have made no progress.
//!
//! It reads only counters in memory, so a hung disk cannot block it. Time is counted in ticks, so that a pause of the whole
//! process does not count as a stall.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use transport::ShardId;

use crate::group::replica::LocalGroup;
use crate::log::Log;
use crate::routing::Router;
use crate::state_machine::memory::Memory;
use crate::types::Impairment;

/// The interval between two measurements.
pub(super) const TICK: Duration = Duration::from_millis(200);
/// The stall from which a node counts as impaired. It leaves time for a transfer, and for clients to move, within 5 s.
pub(super) const STALL_MAX: Duration = Duration::from_secs(2);
/// The number of ticks in [`SlowFlushes`].
const WINDOW_TICKS: usize = 15;
/// The number of those without progress from which the disk counts as stalled. Flushes of a second reach it.
const SLOW_TICKS_MIN: usize = 12;
/// The longest time for which a stall still counts after its end.
const LINGER_MAX: Duration = Duration::from_secs(5);

/// Measures for how long a condition has held with the same value.
#[derive(Debug, Default)]
pub(super) struct Stopwatch {
    value: Option<u64>,
    elapsed: Duration,
}

impl Stopwatch {
    /// Adds a tick. `value` is absent if the condition does not hold, and changes with any progress.
    pub(super) fn tick(&mut self, value: Option<u64>) -> Duration {
        let is_unchanged = std::mem::replace(&mut self.value, value) == value;
        self.elapsed = if value.is_some() && is_unchanged {
            self.elapsed + TICK
        } else {
            Duration::ZERO
        };
        self.elapsed
    }

    /// Adds a tick for a condition that has no progress.
    pub(super) fn tick_while(&mut self, holds: bool) -> Duration {
        self.tick(holds.then_some(0))
    }
}

/// A period without progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stall {
    pub(super) length: Duration,
    pub(super) cause: Impairment,
}

/// Remembers the longest stall for about as long as it has lasted. A slow disk thus counts as slow between two flushes.
#[derive(Debug, Default)]
struct RecentStall {
    longest: Option<Stall>,
    remaining: Duration,
}

impl RecentStall {
    fn tick(&mut self, current: Option<Stall>) -> Option<Stall> {
        self.remaining = self.remaining.saturating_sub(TICK);
        let length = |stall: Option<Stall>| stall.map_or(Duration::ZERO, |it| it.length);
        if self.remaining.is_zero() || length(current) >= length(self.longest) {
            self.longest = current;
            self.remaining = length(current).min(LINGER_MAX) + TICK;
        }
        self.longest
    }
}

/// Detects a disk whose flushes are all slow, although none reaches [`STALL_MAX`]. A workflow needs several commits in
/// a row, so its clients would wait for much longer than that.
#[derive(Debug, Default)]
struct SlowFlushes {
    /// For each recent tick, whether the same flush was awaited at the tick before.
    window: VecDeque<bool>,
}

impl SlowFlushes {
    /// Takes the time for which the current flush has been awaited, and returns the stall that it counts as.
    fn tick(&mut self, awaited: Duration) -> Duration {
        if self.window.len() == WINDOW_TICKS {
            self.window.pop_front();
        }
        self.window.push_back(!awaited.is_zero());
        let slow_ticks = self.window.iter().filter(|is_slow| **is_slow).count();
        if slow_ticks >= SLOW_TICKS_MIN {
            awaited.max(STALL_MAX)
        } else {
            awaited
        }
    }
}

/// The applied entries of one replica.
#[derive(Default)]
struct ApplyWatch {
    /// The numbers of applied and of committed entries at the first tick at which the former had its present value.
    start: Option<(u64, u64)>,
    stopwatch: Stopwatch,
}

impl ApplyWatch {
    /// Counts only the time since another replica has applied the entries, because a long turn stalls all of them alike.
    fn tick(&mut self, router: &Router, local: &LocalGroup) -> Duration {
        let group = &local.group;
        let applied = group.applied();
        let committed = group.committed();
        let is_waiting =
            committed > applied && group.receiving().is_none() && group.failure().is_none();
        let earlier = self.start.filter(|(known, _)| *known == applied);
        self.start = is_waiting.then(|| earlier.unwrap_or((applied, committed)));
        let is_overtaken = self.start.is_some_and(|(_, awaited)| {
            let mut peers = router.board.reporting_nodes().into_iter();
            peers.any(|node| {
                let extent = router.board.extent(node, local.id);
                extent.is_some_and(|(theirs, _)| theirs >= awaited)
            })
        });
        self.stopwatch.tick(is_overtaken.then_some(applied))
    }
}

/// The stalls of one node.
pub(super) struct Stalls {
    log: Log,
    memory: Arc<Memory>,
    flush: Stopwatch,
    slow_flushes: SlowFlushes,
    store: Stopwatch,
    unflushed_bytes: u64,
    replicas: BTreeMap<ShardId, ApplyWatch>,
    recent: RecentStall,
}

impl Stalls {
    pub(super) fn new(log: Log, memory: Arc<Memory>) -> Self {
        Self {
            log,
            memory,
            flush: Stopwatch::default(),
            slow_flushes: SlowFlushes::default(),
            store: Stopwatch::default(),
            unflushed_bytes: 0,
            replicas: BTreeMap::new(),
            recent: RecentStall::default(),
        }
    }

    /// Takes a measurement, and returns the longest current or recent stall.
    pub(super) fn tick(&mut self, router: &Router) -> Option<Stall> {
        let awaited = self.flush.tick(self.log.awaited_flush());
        let flush = self.slow_flushes.tick(awaited);
        // A disk that hangs also stalls apply, so the later entries, which win a tie, are the more basic causes.
        let lengths = [
            (Impairment::Apply, self.tick_replicas(router)),
            (Impairment::Store, self.tick_store()),
            (Impairment::Log, flush),
        ];
        let stalls = lengths.map(|(cause, length)| Stall { length, cause });
        let mut longest = stalls.into_iter().max_by_key(|stall| stall.length);
        if let Some(longest) = &mut longest
            && flush >= STALL_MAX
        {
            longest.cause = Impairment::Log;
        }
        self.recent.tick(longest.filter(|it| !it.length.is_zero()))
    }

    /// Below its limit, the store may take any time for a write, because nothing waits for it.
    fn tick_store(&mut self) -> Duration {
        let behind = self.memory.behind();
        let before = std::mem::replace(&mut self.unflushed_bytes, behind.unwrap_or(0));
        self.store
            .tick_while(behind.is_some_and(|bytes| bytes >= before))
    }

    fn tick_replicas(&mut self, router: &Router) -> Duration {
        let mut earlier = std::mem::take(&mut self.replicas);
        let mut longest = Duration::ZERO;
        for local in router.locals() {
            let mut watch = earlier.remove(&local.id).unwrap_or_default();
            longest = longest.max(watch.tick(router, &local));
            self.replicas.insert(local.id, watch);
        }
        longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_and_idleness_reset_a_stopwatch() {
        let mut stopwatch = Stopwatch::default();
        let values = [Some(1), Some(1), Some(1), Some(2), Some(2), None, None];
        let lengths = values.map(|value| stopwatch.tick(value));
        assert_eq!(lengths, [0, 1, 2, 0, 1, 0, 0].map(|ticks| TICK * ticks));
    }

    #[test]
    fn consecutive_flushes_of_a_second_count_as_a_stall() {
        let longest_stall = |flushes: &[u32]| {
            let mut slow = SlowFlushes::default();
            let ticks = flushes.iter().flat_map(|length| 0..*length);
            ticks.map(|ticks| slow.tick(TICK * ticks)).max()
        };
        assert_eq!(longest_stall(&[5; 10]), Some(STALL_MAX));
        assert_eq!(longest_stall(&[3; 100]), Some(TICK * 2));
        assert_eq!(longest_stall(&[1, 1, 8, 1, 1, 1, 1, 1, 8]), Some(TICK * 7));
    }

    #[test]
    fn a_slow_disk_counts_as_slow_between_its_flushes_and_not_for_long_after_them() {
        let stall = |ticks: u32| {
            let length = TICK * ticks;
            let cause = Impairment::Log;
            (ticks > 0).then_some(Stall { length, cause })
        };
        let mut recent = RecentStall::default();
        (0..15).for_each(|ticks| assert_eq!(recent.tick(stall(ticks)), stall(ticks)));
        for ticks in (0..15).cycle().take(100) {
            assert_eq!(recent.tick(stall(ticks)), stall(14));
        }
        assert_eq!((0..15).map(|_| recent.tick(None)).last(), Some(None));
    }
}
