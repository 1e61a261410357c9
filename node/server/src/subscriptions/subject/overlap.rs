//! Finds the messages of a later subscription among those of an earlier one to the same subject.
//!
//! Messages have no ids, so it compares their content. It ignores their order, in which two subscribers may differ if there are
//! several publishers.

use std::collections::HashSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use transport::BusMessage;

/// Identifies a number of messages.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Summary {
    pub(super) count: usize,
    sum: u128,
}

/// For each number of leading messages, the sum of their hashes.
pub(super) struct Digests(Vec<u128>);

impl Default for Digests {
    fn default() -> Self {
        Digests(vec![0])
    }
}

impl Digests {
    /// Adds the messages that have been appended since the last call.
    pub(super) fn follow(&mut self, messages: &[BusMessage]) {
        for message in &messages[self.summary().count..] {
            self.push(message.subject.as_str(), &message.payload);
        }
    }

    fn push(&mut self, subject: &str, payload: &[u8]) {
        let mut hash = [0; 16];
        let mut hasher = blake3::Hasher::new();
        // A subject contains no space.
        hasher
            .update(subject.as_bytes())
            .update(b" ")
            .update(payload);
        hasher.finalize_xof().fill(&mut hash);
        let sum = self.summary().sum.wrapping_add(u128::from_le_bytes(hash));
        self.0.push(sum);
    }

    pub(super) fn summary(&self) -> Summary {
        let count = self.0.len() - 1;
        Summary {
            count,
            sum: self.0[count],
        }
    }

    /// Returns whether two messages are equal. One that is in flight to a node can then be hidden by the other.
    pub(super) fn has_equal_messages(&self) -> bool {
        let mut seen = HashSet::new();
        let mut hashes =
            (self.0.array_windows()).map(|[before, after]| after.wrapping_sub(*before));
        !hashes.all(|hash| seen.insert(hash))
    }

    /// Returns the index at which the messages of `other` start, given that they end within `ends`. Returns `None` unless
    /// exactly one index fits.
    pub(super) fn locate(&self, other: Summary, ends: RangeInclusive<usize>) -> Option<usize> {
        let starts = ends.filter_map(|end| end.checked_sub(other.count));
        let sum_from = |start: usize| self.0[start + other.count].wrapping_sub(self.0[start]);
        let mut fitting = starts.filter(|start| sum_from(*start) == other.sum);
        fitting.next().filter(|_| fitting.next().is_none())
    }
}

/// Decides when the results of [`Digests::locate`] can be trusted.
///
/// A result misleads while a message has reached only one node, or the later subscription has not reached a publisher's server. A
/// shared message does not rule that out, because another publisher can use another server. Only time does.
pub(super) struct Agreement {
    propagation: Duration,
    previous: Option<usize>,
    /// The last located start, and since when no comparison has found another.
    candidate: Option<(usize, Duration)>,
}

impl Agreement {
    pub(super) fn new(propagation: Duration) -> Self {
        Agreement {
            propagation,
            previous: None,
            candidate: None,
        }
    }

    /// Takes the result of the comparison at the time `at`, and returns it if it is final.
    pub(super) fn confirm(&mut self, located: Option<usize>, at: Duration) -> Option<usize> {
        let is_repeated = std::mem::replace(&mut self.previous, located) == located;
        let start = located?;
        self.candidate.take_if(|(earlier, _)| *earlier != start);
        let (_, since) = *self.candidate.get_or_insert((start, at));
        (is_repeated && at >= since + self.propagation).then_some(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a message.
    fn locate(earlier: &str, later: &str, ends: RangeInclusive<usize>) -> Option<usize> {
        let digests = |letters: &str| {
            let mut digests = Digests::default();
            letters.bytes().for_each(|it| digests.push("s", &[it]));
            digests
        };
        digests(earlier).locate(digests(later).summary(), ends)
    }

    #[test]
    fn an_overlap_is_located_only_if_it_is_unambiguous() {
        assert_eq!(locate("abcde", "cd", 1..=5), Some(2));
        assert_eq!(locate("abcde", "dc", 1..=5), Some(2));
        assert_eq!(locate("abc", "cd", 1..=3), None);
        // Equal messages, or none, can be counted only while no further one arrives.
        assert_eq!(locate("xxxx", "xx", 3..=4), None);
        assert_eq!(locate("xxxx", "xx", 4..=4), Some(2));
        assert_eq!(locate("ab", "", 1..=2), None);
        assert_eq!(locate("ab", "", 2..=2), Some(2));
    }

    #[test]
    fn a_start_is_final_once_nothing_has_contradicted_it_for_the_propagation_time() {
        let mut agreement = Agreement::new(Duration::from_secs(1));
        let mut confirm = |located, ms| agreement.confirm(located, Duration::from_millis(ms));
        assert_eq!(confirm(Some(0), 0), None);
        assert_eq!(confirm(Some(0), 20), None);
        // This message was published before its server knew of the later subscription.
        assert_eq!(confirm(Some(1), 60), None);
        assert_eq!(confirm(Some(1), 1_000), None);
        assert_eq!(confirm(None, 1_040), None);
        assert_eq!(confirm(Some(1), 1_060), None);
        assert_eq!(confirm(Some(1), 1_080), Some(1));
    }
}
