//! Raft's position in a state store: the last applied entry and the membership at that entry.

use std::collections::{BTreeMap, BTreeSet};

use cluster::store::{KeyPrefix, StateRead, StateStore};
use serde::{Deserialize, Serialize};

use super::span_backlog::Leader;
use crate::errors::MachineError;
use crate::rpc::encoding::{self, WireLogId, WireStoredMembership};
use crate::types::{LeaderId, LogId, Membership, NodeInfo, ReplicaId, StoredMembership, units};

/// The first byte of the keys under which raft's metadata is stored next to the state machine's own keys.
pub const RAFT_KEY_PREFIX: u8 = cluster::keys::ADAPTER_PREFIX;

const KEY: &[u8] = &[RAFT_KEY_PREFIX, b'a'];

/// The stored form of [`Applied`].
#[derive(Debug, Clone, Serialize, Deserialize)]
struct AppliedRecord {
    last: Option<WireLogId>,
    membership: WireStoredMembership,
}

/// A group's last applied entry and membership.
#[derive(Debug, Clone, Default)]
pub struct Applied {
    pub(crate) last: Option<LogId>,
    pub(crate) membership: StoredMembership,
}

impl Applied {
    /// Returns the leader that logged the last entry.
    pub(crate) fn leader(&self) -> Option<Leader> {
        let replica = self.last.as_ref()?.leader_id.node_id;
        let info = self.membership.membership().get_node(&replica)?;
        Some(Leader {
            node: replica.node(),
            name: info.name.as_str().into(),
        })
    }

    /// Returns the position of a new single-member group that has applied `unit` entries.
    pub(crate) fn of_single_member(
        unit: u64,
        (replica, info): (ReplicaId, NodeInfo),
    ) -> Result<Self, MachineError> {
        let leader = LeaderId {
            term: 0,
            node_id: replica,
        };
        let last = Some(LogId::new(leader, unit - 1));
        let alone = BTreeSet::from([replica]);
        let membership = Membership::new(vec![alone], BTreeMap::from([(replica, info)]));
        let membership = StoredMembership::new(last, membership.map_err(MachineError::broken)?);
        Ok(Self { last, membership })
    }

    /// Returns the same position without the learners.
    pub(super) fn without_learners(&self) -> Result<Self, MachineError> {
        let all = self.membership.membership();
        let voters: BTreeSet<ReplicaId> = all.voter_ids().collect();
        let nodes = all.nodes().filter(|(id, _)| voters.contains(id));
        let nodes: BTreeMap<_, _> = nodes.map(|(id, info)| (*id, info.clone())).collect();
        let voters = Membership::new(all.get_joint_config().clone(), nodes);
        let voters = voters.map_err(MachineError::broken)?;
        Ok(Self {
            last: self.last,
            membership: StoredMembership::new(*self.membership.log_id(), voters),
        })
    }

    /// Returns the number of applied entries.
    pub(crate) fn units(&self) -> u64 {
        units(self.last)
    }

    /// Reads the position of the group whose first shard has this prefix.
    pub(crate) fn read(store: &dyn StateRead, prefix: KeyPrefix) -> Result<Self, MachineError> {
        let Some(bytes) = store.get(&prefix.key(KEY))? else {
            return Ok(Self::default());
        };
        let record: AppliedRecord = encoding::decode(&bytes).map_err(MachineError::broken)?;
        Ok(Self {
            last: record.last.map(Into::into),
            membership: record.membership.try_into().map_err(MachineError::broken)?,
        })
    }

    /// Writes the position. The caller must commit the store.
    pub(crate) fn write(&self, store: &mut dyn StateStore, prefix: KeyPrefix) {
        let record = AppliedRecord {
            last: self.last.map(Into::into),
            membership: (&self.membership).into(),
        };
        store.put(&prefix.key(KEY), encoding::encode(&record));
    }
}
