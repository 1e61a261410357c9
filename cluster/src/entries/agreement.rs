//! Decides which state hash is correct when the replicas of a shard compare a checkpoint.
//!
//! The leader collects the hashes and logs a [`Verdict`], which each replica compares with its own hash. Each verdict
//! is chained to the previous one. Collection and the fencing of diverged replicas are in `cluster-raft`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use transport::NodeId;

use crate::entries::outcome::StateHash;
use crate::keys::{self, QueryError, decode};
use crate::store::StateRead;

/// The logged result of comparing one checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The checkpoint's position in the state store: the log index of its entry, plus one.
    pub unit: u64,
    /// The majority's hash. `None` if no majority is possible, which stops the shard.
    pub hash: Option<StateHash>,
    /// The hashes that replicas reported, at most [`crate::limits::VERDICT_REPLICAS_MAX`].
    pub reported: Vec<(NodeId, StateHash)>,
}

/// The result of a shard's last comparison of replica hashes, with a hash chain over all earlier results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreement {
    /// The number of verdicts.
    pub count: u64,
    /// The position ([`Verdict::unit`]) of the last checkpoint that was compared.
    pub unit: u64,
    /// The majority's hash at that checkpoint; `None` before the first verdict, or without a majority.
    pub hash: Option<StateHash>,
    /// The hashes that replicas reported for that checkpoint.
    pub reported: Vec<(NodeId, StateHash)>,
    /// A hash chain over all verdicts, which reveals a change to any of them.
    pub chain: [u8; 32],
}

impl Agreement {
    /// The value before the first verdict.
    pub(crate) const NONE: Agreement = Agreement {
        count: 0,
        unit: 0,
        hash: None,
        reported: Vec::new(),
        chain: [0; 32],
    };

    /// Returns whether the shard has stopped because no state has a majority.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.count > 0 && self.hash.is_none()
    }

    /// Returns whether a verdict is for a later checkpoint, or resolves one that had no majority.
    #[must_use]
    pub fn is_superseded_by(&self, verdict: &Verdict) -> bool {
        let settles = self.is_stopped() && verdict.hash.is_some();
        verdict.unit > self.unit || (verdict.unit == self.unit && settles)
    }

    /// Records a verdict.
    pub(crate) fn record(&mut self, verdict: &Verdict) {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.chain);
        hasher.update(&keys::encode_record(verdict));
        *self = Agreement {
            count: self.count + 1,
            unit: verdict.unit,
            hash: verdict.hash,
            reported: verdict.reported.clone(),
            chain: *hasher.finalize().as_bytes(),
        };
    }

    /// Reads the agreement from a shard's state.
    pub fn read(store: &dyn StateRead) -> Result<Agreement, QueryError> {
        match store.get(&[keys::AGREEMENT])? {
            Some(bytes) => decode(&[keys::AGREEMENT], &bytes),
            None => Ok(Agreement::default()),
        }
    }
}

/// The decision from the hashes reported so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// More than half of the voters reported this hash.
    Majority(StateHash),
    /// No hash can reach a majority.
    Impossible,
    /// More reports are needed.
    Open,
}

/// Decides from the hashes reported for one checkpoint. Voters in `lost` are not expected to report; non-voters are
/// ignored.
#[must_use]
pub fn decide(
    voters: &BTreeSet<NodeId>,
    reported: &BTreeMap<NodeId, StateHash>,
    lost: &BTreeSet<NodeId>,
) -> Decision {
    let majority = voters.len() / 2 + 1;
    let mut votes: BTreeMap<StateHash, usize> = BTreeMap::new();
    for (_, hash) in reported.iter().filter(|(node, _)| voters.contains(node)) {
        *votes.entry(*hash).or_default() += 1;
    }
    let most = votes.iter().max_by_key(|(_, count)| **count);
    let Some((hash, count)) = most else {
        return Decision::Open;
    };
    if *count >= majority {
        return Decision::Majority(*hash);
    }
    let is_awaited = |node: &&NodeId| !reported.contains_key(*node) && !lost.contains(*node);
    let awaited = voters.iter().filter(is_awaited).count();
    if count + awaited < majority && votes.len() > 1 {
        Decision::Impossible
    } else {
        // Stay undecided while a majority is possible, or while all replicas that reported agree.
        Decision::Open
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(of: u8) -> StateHash {
        StateHash([of; 32])
    }

    fn decided(voters: u64, reported: &[(u64, u8)], lost: &[u64]) -> Decision {
        let reported = reported.iter().map(|(node, of)| (NodeId(*node), hash(*of)));
        decide(
            &(1..=voters).map(NodeId).collect(),
            &reported.collect(),
            &lost.iter().map(|node| NodeId(*node)).collect(),
        )
    }

    #[test]
    fn more_than_half_of_the_voters_decide() {
        assert_eq!(decided(1, &[(1, 7)], &[]), Decision::Majority(hash(7)));
        assert_eq!(decided(3, &[(1, 7)], &[]), Decision::Open);
        assert_eq!(
            decided(3, &[(1, 7), (3, 7)], &[]),
            Decision::Majority(hash(7))
        );
        let split = [(1, 7), (2, 8), (3, 8)];
        assert_eq!(decided(3, &split, &[]), Decision::Majority(hash(8)));
        assert_eq!(decided(3, &[(1, 7), (9, 7), (8, 7)], &[]), Decision::Open);
        assert_eq!(decided(4, &[(1, 7), (2, 7)], &[]), Decision::Open);
    }

    #[test]
    fn the_shard_stops_if_no_majority_is_possible() {
        assert_eq!(decided(3, &[(1, 7), (2, 8)], &[]), Decision::Open);
        assert_eq!(decided(3, &[(1, 7), (2, 8)], &[3]), Decision::Impossible);
        let three = [(1, 7), (2, 8), (3, 9)];
        assert_eq!(decided(3, &three, &[]), Decision::Impossible);
        assert_eq!(decided(2, &[(1, 7), (2, 8)], &[]), Decision::Impossible);
        let halves = [(1, 7), (2, 7), (3, 8), (4, 8)];
        assert_eq!(decided(4, &halves, &[]), Decision::Impossible);
    }

    #[test]
    fn missing_reports_are_not_a_disagreement() {
        assert_eq!(decided(3, &[(1, 7)], &[2, 3]), Decision::Open);
        assert_eq!(decided(3, &[], &[1, 2, 3]), Decision::Open);
        assert_eq!(decided(5, &[(1, 7), (2, 7)], &[3, 4, 5]), Decision::Open);
    }

    #[test]
    fn verdicts_are_chained_and_never_go_back() {
        let verdict = |unit, of: Option<u8>| Verdict {
            unit,
            hash: of.map(hash),
            reported: vec![(NodeId(1), hash(1))],
        };
        let mut one = Agreement::default();
        assert!(!one.is_stopped());
        one.record(&verdict(5, Some(1)));
        let mut other = one.clone();
        assert!(!one.is_superseded_by(&verdict(5, Some(2))));
        assert!(!one.is_superseded_by(&verdict(4, None)));
        assert!(one.is_superseded_by(&verdict(6, None)));
        one.record(&verdict(6, None));
        other.record(&verdict(6, Some(1)));
        assert!(one.is_stopped() && !other.is_stopped());
        assert!(one.is_superseded_by(&verdict(6, Some(3))));
        assert!(!one.is_superseded_by(&verdict(6, None)));
        one.record(&verdict(7, Some(2)));
        other.record(&verdict(7, Some(2)));
        assert_eq!((one.count, one.unit, one.hash), (3, 7, other.hash));
        assert_ne!(
            one.chain, other.chain,
            "earlier verdicts remain in the chain"
        );
    }
}
