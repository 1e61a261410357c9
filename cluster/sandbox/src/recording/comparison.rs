//! Compares the result of a fork (a what-if simulation from a past point in time) with the actual history.
//!
//! Messages are compared per sender, because the order between senders is not recorded.

use std::collections::{BTreeMap, BTreeSet};

use super::results::{Emitted, FinalState, PlaybackResult};
use super::value::comparable;
use crate::Status;

/// The messages sent in the actual history and in a fork, split at each sender's first differing message.
#[derive(Debug)]
pub struct Comparison<'a> {
    /// The number of messages before the first differences, summed over all senders.
    pub same: usize,
    /// The messages of the actual history, from each sender's first difference on.
    pub then: Vec<&'a Emitted>,
    /// The messages of the fork, from each sender's first difference on.
    pub now: Vec<&'a Emitted>,
}

impl<'a> Comparison<'a> {
    /// Compares the messages of the actual history (`then`) with those of the fork (`now`).
    #[must_use]
    pub fn new(then: &'a PlaybackResult, now: &'a PlaybackResult) -> Comparison<'a> {
        let now_by_sender = by_sender(now);
        let common: BTreeMap<&str, usize> = by_sender(then)
            .into_iter()
            .map(|(sender, then)| {
                let pairs = then
                    .into_iter()
                    .zip(now_by_sender.get(sender).into_iter().flatten());
                (
                    sender,
                    pairs.take_while(|(then, now)| is_same(then, now)).count(),
                )
            })
            .collect();
        let rest = |result: &'a PlaybackResult| {
            let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
            let rest = result.emitted.iter().filter(|sent| {
                let seen = seen.entry(&sent.from).or_default();
                *seen += 1;
                *seen > common.get(sent.from.as_str()).copied().unwrap_or_default()
            });
            rest.collect()
        };
        Comparison {
            same: common.values().sum(),
            then: rest(then),
            now: rest(now),
        }
    }
}

/// Returns the recorded instances whose messages, state or status differ.
pub(super) fn diverging(then: &PlaybackResult, now: &PlaybackResult) -> BTreeSet<String> {
    let messages = Comparison::new(then, now);
    let senders = messages.then.iter().chain(&messages.now);
    let senders: BTreeSet<&str> = senders.map(|sent| sent.from.as_str()).collect();
    let diverging = then.instances.iter().filter(|then| {
        let now = now
            .instances
            .iter()
            .find(|now| now.instance == then.instance);
        senders.contains(then.instance.as_str()) || !now.is_some_and(|now| ends_alike(then, now))
    });
    diverging.map(|then| then.instance.clone()).collect()
}

fn ends_alike(then: &FinalState, now: &FinalState) -> bool {
    match then.status {
        Status::Waiting | Status::Suspended => {
            now.status == then.status && then.states == now.states
        }
        ended => now.status == ended && then.result == now.result,
    }
}

fn by_sender(result: &PlaybackResult) -> BTreeMap<&str, Vec<&Emitted>> {
    let mut senders: BTreeMap<&str, Vec<&Emitted>> = BTreeMap::new();
    for sent in &result.emitted {
        senders.entry(&sent.from).or_default().push(sent);
    }
    senders
}

/// Returns whether two messages are equal. A recipient `NAME` in history matches any `NAME/KEY` in the fork.
fn is_same(then: &Emitted, now: &Emitted) -> bool {
    let is_routed = !then.to.contains('/') && now.to.split('/').next() == Some(&then.to);
    (then.to == now.to || is_routed)
        && then.kind == now.kind
        && (then.message == now.message || comparable(&then.message) == comparable(&now.message))
}
