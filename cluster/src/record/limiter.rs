//! The stored state of limiters, which implement the `limit` option.

use serde::{Deserialize, Serialize};
use transport::{Address, ShardId, Stamp};
use vm::{CallId, Data};

use crate::address::group_of;
use crate::message::Body;

/// The number of exact entries in [`RecentStarts`]. Beyond it, starts share entries of 1/128 of the window each.
const EXACT_STARTS: usize = 128;

/// The limits on concurrent runs and on the start rate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LimitRule {
    pub(crate) runs: Option<u32>,
    /// The number of starts per window, and the window in milliseconds.
    pub(crate) starts: Option<(u32, u64)>,
    /// Whether each key group is limited separately.
    pub(crate) by_group: bool,
}

/// The state of a limiter, for one key group or for all keys.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Limiter {
    pub(crate) rule: LimitRule,
    /// The runs that hold a slot, with their shards. Empty without a concurrency limit.
    pub(crate) holders: Vec<(ShardId, [u8; 16])>,
    /// The queue number of the next waiting run.
    pub(crate) next: u64,
    /// The time of the oldest start in the rate limit's window. `started` is the number of starts in the window.
    pub(crate) since_ms: u64,
    pub(crate) started: u32,
    /// The times of the starts in the window, which are stored in a separate record.
    #[serde(skip)]
    pub(crate) recent: RecentStarts,
    /// Whether the store may contain a record for `recent`.
    #[serde(skip)]
    pub(crate) has_stored_starts: bool,
}

/// A run queued at a limiter.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct QueuedRun {
    pub(crate) from: Address,
    pub(crate) call: CallId,
    pub(crate) stamp: Stamp,
}

/// A run's request for a slot: the limiter, the encoded rule, the run's address, and its call.
pub(crate) type SlotRequest = (Address, Body, Address, CallId);

impl LimitRule {
    /// Decodes the rule from a run's slot request.
    pub(crate) fn read(body: &Body) -> LimitRule {
        let request = body.data().unwrap_or_default();
        let number = |name: &str| match request.property(name) {
            Some(Data::Number(number)) => Some(*number as u64),
            _ => None,
        };
        let count = |name: &str| number(name).map(|count| count.min(u64::from(u32::MAX)) as u32);
        LimitRule {
            runs: count("runs"),
            starts: count("starts").zip(number("every")),
            by_group: request.property("per").is_some(),
        }
    }

    /// Returns the key group in which a run is counted. The request of a child names that of its parent.
    pub(crate) fn group(self, run: &Address, request: &Body) -> u64 {
        if self.by_group {
            let own = crate::hash::key(run.namespace(), group_of(run.key().unwrap_or_default()));
            request.tenant().unwrap_or(own)
        } else {
            0
        }
    }

    /// Returns the body of the message that releases a slot.
    pub(crate) fn release_body(self) -> Body {
        if self.by_group {
            let per = Data::object_from([("per", Data::from("group"))]);
            Body::from_data(per.unwrap_or_default())
        } else {
            Body::default()
        }
    }
}

impl Limiter {
    /// Returns whether another run may start.
    pub(crate) fn has_capacity(&self) -> bool {
        let started = self.rule.starts.is_none_or(|(max, _)| self.started < max);
        let holders = self
            .rule
            .runs
            .is_none_or(|max| self.holders.len() < max as usize);
        started && holders
    }
}

/// The starts in the sliding window of a rate limit, oldest first: a time in milliseconds, and how many there were.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RecentStarts(Vec<(u64, u32)>);

impl RecentStarts {
    /// Imports the start count that semantics version 3 stored for its fixed window.
    pub(crate) fn adopt(&mut self, limiter: &Limiter) {
        if self.0.is_empty() && limiter.started > 0 {
            self.0.push((limiter.since_ms, limiter.started));
        }
    }

    /// Records a start. Starts that share an entry all get the latest time, so the rate is never exceeded.
    pub(crate) fn add(&mut self, now_ms: u64, every_ms: u64) {
        let width_ms = if self.0.len() < EXACT_STARTS {
            1
        } else {
            every_ms.div_ceil(EXACT_STARTS as u64).max(1)
        };
        match self.0.last_mut() {
            Some(last) if last.0 / width_ms == now_ms / width_ms => *last = (now_ms, last.1 + 1),
            _ => self.0.push((now_ms, 1)),
        }
    }

    /// Removes the starts that have left the window.
    pub(crate) fn expire(&mut self, now_ms: u64, every_ms: u64) {
        self.0
            .retain(|(at_ms, _)| at_ms.saturating_add(every_ms) > now_ms);
    }

    pub(crate) fn count(&self) -> u32 {
        self.0.iter().map(|(_, count)| count).sum()
    }

    pub(crate) fn oldest_ms(&self) -> Option<u64> {
        self.0.first().map(|(at_ms, _)| *at_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_high_rate_needs_few_entries_and_no_start_expires_early() {
        const EVERY_MS: u64 = 10_000;
        let mut starts = RecentStarts::default();
        for now_ms in 1..=3 * EVERY_MS {
            starts.expire(now_ms, EVERY_MS);
            starts.add(now_ms, EVERY_MS);
            let exact = now_ms.min(EVERY_MS) as u32;
            assert!((exact..=exact + 100).contains(&starts.count()), "{now_ms}");
            assert!(starts.0.len() <= 2 * EXACT_STARTS + 2);
        }
    }
}
