//! Measures a shard's commands per second, for status reports and rebalancing.
//!
//! Entries are counted by their timestamp, so a replica that is catching up or replaying still reports the current
//! load. No replicated decision depends on it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use cluster::{Command, Entry};

/// The window in seconds: long enough to smooth a burst, short enough to follow a change.
const WINDOW: u64 = 10;

/// The counter of one replica.
#[derive(Default)]
pub struct Load(Mutex<Counts>);

#[derive(Default)]
struct Counts {
    /// The timestamp of the first counted entry.
    since_ms: Option<u64>,
    /// The command count of each recent second that had entries.
    seconds: VecDeque<(u64, u64)>,
}

impl Load {
    /// Creates an empty counter.
    #[must_use]
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts an entry's commands. Each message in a batch from another shard counts as one command.
    pub(crate) fn count(&self, entry: &Entry) {
        let of = |command: &Command| match command {
            Command::Deliver(deliver) => deliver.parcels.len() as u64,
            _ => 1,
        };
        let sum: u64 = entry.commands.iter().map(of).sum();
        let time_ms = entry.stamp.time_ms;
        let second = time_ms / 1000;
        let mut counts = self.counts();
        counts.since_ms.get_or_insert(time_ms);
        match counts.seconds.back_mut() {
            Some((last, count)) if *last == second => *count += sum,
            _ => counts.seconds.push_back((second, sum)),
        }
        if counts.seconds.len() as u64 > WINDOW {
            counts.seconds.pop_front();
        }
    }

    /// Returns the commands per second over the ten seconds before `now_ms`.
    #[must_use]
    pub fn per_second(&self, now_ms: u64) -> u64 {
        let counts = self.counts();
        let Some(since_ms) = counts.since_ms else {
            return 0;
        };
        let first = (now_ms / 1000 + 1).saturating_sub(WINDOW);
        let recent = counts.seconds.iter().filter(|(second, _)| *second >= first);
        let sum: u64 = recent.map(|(_, count)| count).sum();
        let measured_ms = now_ms.saturating_sub(since_ms.max(first * 1000));
        sum * 1000 / measured_ms.max(1000)
    }
}

#[cfg(test)]
mod tests {
    use cluster::EntryStamp;

    use super::*;

    const NOW_MS: u64 = 1_700_000_000_000;

    fn entry(time_ms: u64, commands: usize) -> Entry {
        Entry {
            stamp: EntryStamp {
                time_ms,
                entropy: [0; 16],
            },
            commands: vec![Command::Continue; commands],
        }
    }

    #[test]
    fn load_is_measured_per_second_and_decays() {
        let load = Load::new();
        assert_eq!(load.per_second(NOW_MS), 0);
        for second in 0..30 {
            let now_ms = NOW_MS + second * 1000;
            load.count(&entry(now_ms, 25));
            load.count(&entry(now_ms + 500, 25));
            let measured = load.per_second(now_ms + 999);
            assert!((50..=55).contains(&measured), "{measured} after {second} s");
        }
        assert_eq!(load.per_second(NOW_MS + 60_000), 0);
    }

    #[test]
    fn a_replica_that_catches_up_reports_the_current_load() {
        let load = Load::new();
        for second in 0..3_000 {
            load.count(&entry(NOW_MS + second * 1000, 9));
        }
        let measured = load.per_second(NOW_MS + 3_000_000);
        assert!((8..=9).contains(&measured), "{measured}");
    }
}
