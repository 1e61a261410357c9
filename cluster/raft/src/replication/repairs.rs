//! Tracks this node's replicas that are damaged, or that lack entries which they once acknowledged.
//!
//! Raft relies on a replica never forgetting an entry. A replica that has forgotten some, because its disk was restored
//! from a snapshot or because its damaged state was discarded, therefore records where its log used to end. Until the
//! leader has sent the log again up to that point, the replica does not stand for election, does not serve reads, and
//! votes as if it still had those entries. The record survives a crash.

mod restores;
mod tails;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster::store::{GroupId, StoreError, StoreProvider};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tracing::Span;

use super::messages::ReplicaAddress;
use crate::errors::group_name;
use crate::operation::{Operation, OperationKind};
use crate::ports::disk::Disk;
use crate::records::record_files;
use crate::rpc::encoding::{WireLogId, WireVote};
use crate::types::{LogId, NodeId, Problem, Vote};
pub(crate) use restores::Confirmation;
use restores::Restores;
use tails::Tails;

/// The error code for a replica that has lost acknowledged entries.
pub(super) const LOG_REVERTED: &str = "E-log-reverted";

pub(super) const FORKED: &str =
    "this replica has acknowledged writes that its leader has lost, and refuses to overwrite them";

const FILE: &str = "repairs";
const KIND: &str = "replica";
/// How long a finished repair is still reported. Most take less than a second and would otherwise go unnoticed.
const REPORTED_FOR: Duration = Duration::from_secs(60 * 60);
/// The shortest time between two rebuilds of a replica, so that a failing disk does not keep its leader busy.
const REBUILD_BACKOFF: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Repair {
    replica: ReplicaAddress,
    /// The repair is complete when the log reaches this entry.
    through: Option<WireLogId>,
    /// Set until the old state and log are gone.
    discard: Option<Discard>,
    cause: String,
}

/// The data that must survive the removal of a replica's log.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Discard {
    pub(crate) vote: Option<WireVote>,
}

/// Counts for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RepairStatistics {
    /// Replicas that are damaged or being repaired now.
    pub damaged: u64,
    /// Replicas that were found to have lost acknowledged entries since the node started.
    pub reversions: u64,
    /// Replicas whose damaged state was discarded since the node started.
    pub rebuilds: u64,
}

#[derive(Default)]
struct State {
    running: BTreeMap<GroupId, Repair>,
    /// The span of each running repair.
    operations: BTreeMap<GroupId, Operation>,
    /// When the last repair of each group ended, and its cause.
    finished: BTreeMap<GroupId, (Instant, String)>,
    /// Groups whose state is older than the start of their log.
    stale: BTreeMap<GroupId, String>,
    open_errors: BTreeMap<GroupId, String>,
    /// The replicas that have applied entries which their leader lacks.
    forked: BTreeMap<GroupId, ReplicaAddress>,
    restores: Restores,
    tails: Tails,
    reversions: u64,
    rebuilds: u64,
}

/// The repairs of one node.
pub struct Repairs {
    disk: Arc<dyn Disk>,
    stores: Arc<dyn StoreProvider>,
    local: NodeId,
    state: Mutex<State>,
}

impl Repairs {
    /// Loads the unfinished repairs. Ignores those recorded under a previous node id, whose log was discarded.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        stores: Arc<dyn StoreProvider>,
        local: NodeId,
    ) -> io::Result<Self> {
        let stored: Option<(NodeId, Vec<Repair>)> = record_files::read(&*disk, FILE)?;
        let (node, repairs) = stored.unwrap_or((local, Vec::new()));
        let own = repairs.into_iter().filter(|_| node == local);
        let running: BTreeMap<_, _> = own.map(|one| (one.replica.group(), one)).collect();
        let resumed = running
            .keys()
            .map(|group| (*group, start_operation(*group, local)));
        let state = State {
            operations: resumed.collect(),
            running,
            restores: Restores::load(&*disk, local)?,
            ..State::default()
        };
        Ok(Self {
            disk,
            stores,
            local,
            state: Mutex::new(state),
        })
    }

    /// Durably replaces the repair of a group.
    fn save(&self, state: &mut State, group: GroupId, repair: Option<Repair>) -> io::Result<()> {
        let mut running = state.running.clone();
        running.remove(&group);
        running.extend(repair.map(|repair| (group, repair)));
        let all: Vec<&Repair> = running.values().collect();
        record_files::write(&*self.disk, FILE, &(self.local, all))?;
        self.disk.sync_directory()?;
        if running.contains_key(&group) {
            let start = || start_operation(group, self.local);
            state.operations.entry(group).or_insert_with(start);
        }
        state.running = running;
        Ok(())
    }

    /// Returns whether the replica is being repaired.
    pub(crate) fn is_running(&self, replica: ReplicaAddress) -> bool {
        let state = self.state.lock();
        state.of(replica).is_some() || state.restores.is_unconfirmed(replica.group())
    }

    /// Returns whether the replica may vote for a candidate whose log ends at `last`.
    pub(super) fn allows_vote(&self, replica: ReplicaAddress, last: Option<LogId>) -> bool {
        let state = self.state.lock();
        !state.restores.is_unconfirmed(replica.group())
            && state.of(replica).is_none_or(|one| last >= one.through())
    }

    /// Records that the replica has lost log entries up to `acknowledged`, which it had confirmed to its leader.
    pub(super) fn begin_after_reversion(
        &self,
        replica: ReplicaAddress,
        acknowledged: Option<LogId>,
        committed: Option<LogId>,
    ) -> io::Result<()> {
        let (mut state, group) = (self.state.lock(), replica.group());
        if let Some(known) = state.of(replica) {
            if acknowledged <= known.through() {
                return Ok(());
            }
            let raised = Repair {
                through: acknowledged.map(Into::into),
                ..known.clone()
            };
            return self.save(&mut state, group, Some(raised));
        }
        let index = acknowledged.map_or(0, |id| id.index());
        let cause = format!(
            "{LOG_REVERTED}: its log had lost acknowledged entries up to index {index}, as after a restore from a disk snapshot"
        );
        let repair = Repair {
            replica,
            // The replica may also have lost entries acknowledged to earlier leaders, so cover all committed ones.
            through: acknowledged.max(committed).map(Into::into),
            discard: None,
            cause,
        };
        self.save(&mut state, group, Some(repair))?;
        state.reversions += 1;
        let _entered = state.span(group).entered();
        tracing::error!(
            code = LOG_REVERTED,
            group = group_name(group),
            index,
            "this replica has lost entries that it had acknowledged; rebuilding it from the leader"
        );
        Ok(())
    }

    /// Records that the closed replica, whose log ends at `last`, is going to discard its state and its log.
    pub(crate) fn begin_rebuild(
        &self,
        replica: ReplicaAddress,
        (last, vote): (Option<LogId>, Option<Vote>),
        cause: &str,
    ) -> io::Result<()> {
        let (mut state, group) = (self.state.lock(), replica.group());
        let known = state.of(replica);
        if known.is_some_and(|known| known.discard.is_some()) {
            // Keep the existing record: the log, and the vote stored in it, may already have been removed.
            return Ok(());
        }
        let repair = Repair {
            replica,
            through: last.max(known.and_then(Repair::through)).map(Into::into),
            discard: Some(Discard {
                vote: vote.map(Into::into),
            }),
            cause: cause.to_owned(),
        };
        self.save(&mut state, group, Some(repair))?;
        state.rebuilds += 1;
        let _entered = state.span(group).entered();
        tracing::warn!(group = group_name(group), %cause, "rebuilding a damaged replica from the leader");
        Ok(())
    }

    /// Returns the vote to preserve, if a rebuild has yet to discard the replica's state and log.
    pub(crate) fn pending_discard(&self, replica: ReplicaAddress) -> Option<Discard> {
        self.state.lock().of(replica)?.discard
    }

    /// Moves the state of a group out of the way. It stays on disk for inspection.
    pub(crate) fn set_state_aside(&self, group: GroupId) -> Result<(), StoreError> {
        self.stores.set_aside(group)?;
        self.state.lock().stale.remove(&group);
        Ok(())
    }

    /// Records that the old state and log are gone.
    pub(crate) fn end_discard(&self, replica: ReplicaAddress) -> io::Result<()> {
        let mut state = self.state.lock();
        let repair = state.of(replica).map(|known| Repair {
            discard: None,
            ..known.clone()
        });
        self.save(&mut state, replica.group(), repair)
    }

    /// Records that the replica has flushed the leader's log up to `last`. Returns whether that ends a repair.
    pub(super) fn advance(&self, replica: ReplicaAddress, last: Option<LogId>) -> bool {
        let (mut state, group) = (self.state.lock(), replica.group());
        let is_complete = |repair: &&Repair| repair.discard.is_none() && last >= repair.through();
        let Some(repair) = state.of(replica).filter(is_complete).cloned() else {
            return false;
        };
        let _entered = state.span(group).entered();
        if let Err(error) = self.save(&mut state, group, None) {
            tracing::error!(group = group_name(group), %error, "cannot record the end of a repair");
            return false;
        }
        tracing::info!(group = group_name(group), "replica rebuilt");
        if let Some(operation) = state.operations.remove(&group) {
            operation.succeed();
        }
        state.finished.insert(group, (Instant::now(), repair.cause));
        true
    }

    /// Clears the problems of a group whose replica was removed or replaced. A repair of the replica `kept` continues.
    pub(crate) fn clear(&self, group: GroupId, kept: Option<ReplicaAddress>) {
        let mut state = self.state.lock();
        state.stale.remove(&group);
        state.open_errors.remove(&group);
        state
            .forked
            .retain(|of, it| *of != group || Some(*it) == kept);
        let known = state.running.get(&group);
        if known.is_none_or(|known| Some(known.replica) == kept) {
            return;
        }
        let _entered = state.span(group).entered();
        if let Some(operation) = state.operations.remove(&group) {
            operation.fail(&"the replica was removed or replaced before it caught up");
        }
        if let Err(error) = self.save(&mut state, group, None) {
            tracing::error!(group = group_name(group), %error, "cannot record the end of a repair");
        }
    }

    /// Records that the state of a group is older than the start of its log.
    pub(crate) fn note_stale(&self, group: GroupId, reason: String) {
        self.state.lock().stale.insert(group, reason);
    }

    /// Records that a leader has other entries than those that the replica has applied. It may hold their only copy.
    pub(super) fn note_fork(&self, replica: ReplicaAddress) {
        let group = replica.group();
        self.state.lock().forked.insert(group, replica);
        tracing::error!(code = LOG_REVERTED, group = group_name(group), "{FORKED}");
    }

    pub(super) fn has_forked(&self, replica: ReplicaAddress) -> bool {
        self.state.lock().forked.get(&replica.group()) == Some(&replica)
    }

    /// Records the error of a group that failed to open.
    pub(crate) fn note_open_error(&self, group: GroupId, reason: String) {
        self.state.lock().open_errors.insert(group, reason);
    }

    /// Returns the reason why a group's state is unusable, if it is.
    pub(crate) fn damage(&self, group: GroupId) -> Option<String> {
        match self.stores.damage(group) {
            Some(reason) => Some(format!("E-store-corrupt: {reason}")),
            None => self.state.lock().stale.get(&group).cloned(),
        }
    }

    /// Returns whether the last repair of a group was too recent to start another.
    pub(crate) fn is_backing_off(&self, group: GroupId) -> bool {
        let state = self.state.lock();
        let last = state.finished.get(&group);
        last.is_some_and(|(at, _)| at.elapsed() < REBUILD_BACKOFF)
    }

    /// Returns the members of `groups` whose local replica is damaged or being repaired.
    pub(crate) fn damaged(&self, groups: &[GroupId]) -> BTreeSet<GroupId> {
        let is_damaged = |group: &GroupId| {
            self.damage(*group).is_some() || self.state.lock().running.contains_key(group)
        };
        groups.iter().copied().filter(is_damaged).collect()
    }

    /// Returns the current or recent problem of a group's replica.
    pub(crate) fn problem(&self, group: GroupId) -> Option<Problem> {
        let damage = self.damage(group);
        let state = self.state.lock();
        let text = |summary: &str, cause: &str| {
            format!("its replica of {} {summary}: {cause}", group_name(group))
        };
        if let Some(cause) = damage {
            return Some(Problem::error(KIND, text("is damaged", &cause)));
        }
        if state.forked.contains_key(&group) {
            let cause = format!("{LOG_REVERTED}: {FORKED}");
            return Some(Problem::error(KIND, text("has stopped", &cause)));
        }
        if let Some(cause) = state.open_errors.get(&group) {
            return Some(Problem::error(KIND, text("cannot be opened", cause)));
        }
        if let Some(Repair { cause, .. }) = state.running.get(&group) {
            return Some(Problem::error(KIND, text("is being rebuilt", cause)));
        }
        let (at, cause) = state.finished.get(&group)?;
        (at.elapsed() < REPORTED_FOR).then(|| Problem::warning(KIND, text("was rebuilt", cause)))
    }

    pub(crate) fn statistics(&self, groups: &[GroupId]) -> RepairStatistics {
        let damaged = self.damaged(groups).len() as u64;
        let state = self.state.lock();
        RepairStatistics {
            damaged,
            reversions: state.reversions,
            rebuilds: state.rebuilds,
        }
    }
}

fn start_operation(group: GroupId, local: NodeId) -> Operation {
    Operation::start(OperationKind::ReplicaRebuild)
        .with_group(group)
        .with_nodes(None, Some(local))
}

impl State {
    fn span(&self, group: GroupId) -> Span {
        self.operations
            .get(&group)
            .map_or_else(Span::none, Operation::span)
    }

    fn of(&self, replica: ReplicaAddress) -> Option<&Repair> {
        let repair = self.running.get(&replica.group());
        repair.filter(|repair| repair.replica == replica)
    }
}

impl Repair {
    fn through(&self) -> Option<LogId> {
        self.through.map(Into::into)
    }
}

#[cfg(test)]
mod tests {
    use cluster::store::memory::{FlushMode, MemoryStores};
    use transport::Incarnation;

    use super::*;
    use crate::ports::disk::MemoryDisk;
    use crate::types::LeaderId;

    const REPLICA: ReplicaAddress = ReplicaAddress::new(GroupId(3), Incarnation(1));

    fn open(disk: &MemoryDisk, node: NodeId) -> io::Result<Repairs> {
        let stores = Arc::new(MemoryStores::new(FlushMode::OnDemand));
        Repairs::open(Arc::new(disk.clone()), stores, node)
    }

    fn entry(term: u64, index: u64) -> Option<LogId> {
        let node_id = 1.into();
        Some(LogId::new(LeaderId { term, node_id }, index))
    }

    #[test]
    fn a_reverted_replica_votes_by_its_lost_entries_until_it_has_them_again() {
        let disk = MemoryDisk::new(1 << 20);
        let repairs_before_crash = open(&disk, 7).unwrap();
        repairs_before_crash
            .begin_after_reversion(REPLICA, entry(2, 40), entry(2, 50))
            .unwrap();
        let disk = disk.crash(1);
        let repairs = open(&disk, 7).unwrap();
        assert!(!repairs.allows_vote(REPLICA, entry(2, 49)));
        assert!(!repairs.allows_vote(REPLICA, entry(1, 90)));
        assert!(repairs.allows_vote(REPLICA, entry(2, 50)));
        assert!(repairs.allows_vote(REPLICA.numbered(1), None));
        assert!(!open(&disk, 8).unwrap().is_running(REPLICA));
        assert!(!repairs.advance(REPLICA, entry(2, 49)));
        assert!(repairs.advance(REPLICA, entry(3, 45)));
        assert!(repairs.problem(REPLICA.group()).unwrap().is_warning);
        assert!(!open(&disk.crash(2), 7).unwrap().is_running(REPLICA));
    }

    #[test]
    fn an_interrupted_rebuild_keeps_the_vote() {
        let disk = MemoryDisk::new(1 << 20);
        let vote = Vote::new(4, 2.into());
        let repairs_before_crash = open(&disk, 7).unwrap();
        repairs_before_crash
            .begin_rebuild(REPLICA, (entry(2, 40), Some(vote)), "")
            .unwrap();
        let disk = disk.crash(1);
        let repairs = open(&disk, 7).unwrap();
        repairs.begin_rebuild(REPLICA, (None, None), "").unwrap();
        let kept = repairs.pending_discard(REPLICA).unwrap().vote;
        assert_eq!(kept, Some(vote.into()));
        assert!(!repairs.allows_vote(REPLICA, entry(2, 39)));
        disk.flip_bit(FILE, 9).unwrap();
        assert!(open(&disk, 7).is_err());
    }
}
