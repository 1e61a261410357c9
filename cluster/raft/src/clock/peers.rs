//! Estimates the wall clocks of other nodes from their heartbeats, and computes the median.
//!
//! Network delay makes a clock appear late by at most the delay of its fastest recent report. A minority of wrong
//! clocks cannot move the median.

use std::collections::{BTreeMap, VecDeque};

use super::slew::Nanos;
use crate::types::NodeId;

/// The number of samples retained per node. The one with the least delay is used.
const SAMPLES: usize = 8;

/// A wall clock minus this node's monotonic clock, in nanoseconds. It is constant unless that wall clock is adjusted.
pub type Offset = i128;

#[derive(Debug, Clone, Copy)]
struct Sample {
    offset: Offset,
    received_at: Nanos,
}

/// Recent clock samples of other nodes.
#[derive(Debug, Default)]
pub struct PeerClocks {
    samples: BTreeMap<NodeId, VecDeque<Sample>>,
}

/// Returns the offset of a wall clock reading.
#[must_use]
pub fn offset(wall: Nanos, monotonic: Nanos) -> Offset {
    Offset::from(wall) - Offset::from(monotonic)
}

/// Converts an offset back to wall time.
#[must_use]
pub fn wall(offset: Offset, monotonic: Nanos) -> Nanos {
    Nanos::try_from((offset + Offset::from(monotonic)).max(0)).unwrap_or(Nanos::MAX)
}

impl PeerClocks {
    /// Records that `node` reported the time `wall`, received at `monotonic`.
    pub fn record(&mut self, node: NodeId, wall: Nanos, monotonic: Nanos) {
        let samples = self.samples.entry(node).or_default();
        samples.push_back(Sample {
            offset: offset(wall, monotonic),
            received_at: monotonic,
        });
        if samples.len() > SAMPLES {
            samples.pop_front();
        }
    }

    /// Returns the clock offset of each node that reported since `since` and passes the filter `counts`. Network delay
    /// only lowers an offset, so a node's greatest sample is its most accurate.
    pub fn offsets(&self, since: Nanos, counts: impl Fn(NodeId) -> bool) -> Vec<Offset> {
        let nodes = self.samples.iter().filter(|(node, _)| counts(**node));
        nodes
            .filter_map(|(_, samples)| {
                let recent = samples.iter().filter(|sample| sample.received_at >= since);
                recent.map(|sample| sample.offset).max()
            })
            .collect()
    }

    /// Iterates over the nodes that have samples.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.samples.keys().copied()
    }

    /// Removes the samples of a node whose clock has been reset.
    pub fn forget(&mut self, node: NodeId) {
        self.samples.remove(&node);
    }

    /// Removes samples received before `before`.
    pub fn prune(&mut self, before: Nanos) {
        self.samples.retain(|_, samples| {
            samples.retain(|sample| sample.received_at >= before);
            !samples.is_empty()
        });
    }
}

/// Returns the median of `own` and `others`. For an even count it picks the earlier middle value, so that time runs
/// late rather than early.
#[must_use]
pub fn median(own: Offset, mut others: Vec<Offset>) -> Offset {
    others.push(own);
    others.sort_unstable();
    others[(others.len() - 1) / 2]
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Nanos = 1_000_000_000;
    const SECONDS: Offset = 1_000_000_000;
    const HOUR: Offset = 3_600 * SECONDS;

    #[test]
    fn a_minority_of_wrong_clocks_does_not_move_the_median() {
        assert_eq!(median(5, vec![]), 5);
        assert_eq!(median(HOUR, vec![0, 1]), 1);
        assert_eq!(median(0, vec![HOUR, 1]), 1);
        assert_eq!(median(0, vec![-HOUR, 1]), 0);
        assert_eq!(median(-HOUR, vec![0, 1]), 0);
        assert_eq!(median(3, vec![HOUR, HOUR, 1, 2]), 3);
    }

    #[test]
    fn of_two_nodes_the_earlier_counts() {
        assert_eq!(median(HOUR, vec![0]), 0);
        assert_eq!(median(0, vec![HOUR]), 0);
        assert_eq!(median(0, vec![0, HOUR, HOUR]), 0);
    }

    #[test]
    fn the_fastest_report_is_used_and_old_ones_are_pruned() {
        let mut clocks = PeerClocks::default();
        let all = |_: NodeId| true;
        // The peer's clock is the monotonic time plus an hour; reports take 1 to 400 ms.
        let hour = 3_600 * SECOND;
        for (at, travelled) in [(1, 400), (2, 1), (3, 250)] {
            let sent = at * SECOND;
            clocks.record(4, sent + hour, sent + travelled * 1_000_000);
        }
        let late = |millis: i128| HOUR - millis * SECONDS / 1_000;
        assert_eq!(clocks.offsets(0, all), [late(1)]);
        assert_eq!(clocks.offsets(3 * SECOND, all), [late(250)]);
        assert_eq!(clocks.offsets(9 * SECOND, all), []);
        assert_eq!(clocks.offsets(0, |node| node != 4), []);
        clocks.prune(9 * SECOND);
        assert!(clocks.samples.is_empty());
    }

    #[test]
    fn a_clock_that_was_set_back_is_noticed_after_a_few_reports() {
        let mut clocks = PeerClocks::default();
        clocks.record(4, 3_600 * SECOND, 0);
        for at in 1..=SAMPLES as u64 {
            clocks.record(4, at * SECOND, at * SECOND);
        }
        assert_eq!(clocks.offsets(0, |_| true), [0]);
    }

    #[test]
    fn an_offset_gives_the_wall_time_back() {
        assert_eq!(wall(offset(77, 12), 12), 77);
        assert_eq!(wall(offset(12, 77), 80), 15);
        assert_eq!(wall(offset(0, 77), 12), 0);
    }
}
