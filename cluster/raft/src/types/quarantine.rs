//! An operator's request to omit a turn that does not end, and the replicas' reports about it.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use transport::{Address, ClusterId, Incarnation, Namespace, ShardId};

/// Omits the script code of an instance in one log entry. Its text is `GROUP:ENTRY:NAMESPACE/NAME/KEY`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnQuarantine {
    /// The first shard of the group.
    pub group: ShardId,
    /// The entry's position: its log index plus one.
    pub unit: u64,
    /// The instance, or without a key, the worker and all its instances.
    pub target: Address,
}

impl TurnQuarantine {
    pub(crate) fn covers(&self, address: &Address) -> bool {
        self.target == *address || self.target == address.without_key()
    }
}

impl fmt::Display for TurnQuarantine {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (group, namespace) = (self.group.0, self.target.namespace());
        write!(out, "{group}:{}:{namespace}/{}", self.unit, self.target)
    }
}

impl FromStr for TurnQuarantine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (group, rest) = text.split_once(':')?;
            let (unit, rest) = rest.split_once(':')?;
            let (namespace, target) = rest.split_once('/')?;
            Some(Self {
                group: ShardId(group.parse().ok()?),
                unit: unit.parse().ok()?,
                target: Address::parse(Namespace::new(namespace).ok()?, target).ok()?,
            })
        };
        parse().ok_or_else(|| {
            "expected GROUP:ENTRY:NAMESPACE/NAME/KEY, as `troupe doctor` prints it".to_owned()
        })
    }
}

/// A replica's promise not to run a turn, unless another replica turns out to have run it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantineVote {
    /// The replica's cluster and incarnation, within which an entry's position is unique.
    pub log: (ClusterId, Incarnation),
    /// The turn.
    pub turn: TurnQuarantine,
    /// Whether the replica has seen all replicas agree, which makes the quarantine final.
    pub is_decided: bool,
}

/// The votes in the last heartbeat of each node.
#[derive(Debug, Default)]
pub struct QuarantineVotes(Mutex<BTreeMap<u64, Vec<QuarantineVote>>>);

impl QuarantineVotes {
    pub(crate) fn record(&self, node: u64, votes: Vec<QuarantineVote>) {
        self.0.lock().insert(node, votes);
    }

    /// Returns all votes, with the ids of their nodes.
    pub(crate) fn all(&self) -> Vec<(u64, QuarantineVote)> {
        let nodes = self.0.lock();
        let all = nodes
            .iter()
            .flat_map(|(node, votes)| votes.iter().map(|vote| (*node, vote.clone())));
        all.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_names_an_instance_or_a_worker() {
        let parse = |text: &str| text.parse::<TurnQuarantine>();
        let instance = parse("4:17:shop/Job/a:b/c").unwrap();
        assert_eq!(instance.to_string(), "4:17:shop/Job/a:b/c");
        assert_eq!(instance.target.key(), Some("a:b/c"));
        let other = parse("4:17:shop/Job/d").unwrap();
        assert!(instance.covers(&instance.target) && !instance.covers(&other.target));
        assert!(parse("4:17:shop/Job").unwrap().covers(&other.target));
        for invalid in ["Job/1", "4:17:Job", "a:17:shop/Job/1", "4::shop/Job/1"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
