//! Tracks whether a replica's state matches the majority's. All replicas hash their state at a "checkpoint" entry, and
//! the leader logs the majority's hash as the "verdict".
//!
//! The replica's own hash is stored atomically with the checkpoint, so it survives a restart.

use std::sync::Arc;

use bytes::Bytes;
use cluster::agreement::{Agreement, Verdict};
use cluster::store::StateRead;
use cluster::{Command, StateHash};
use parking_lot::Mutex;
use tokio::sync::Notify;
use transport::ShardId;

use super::applied::RAFT_KEY_PREFIX;
use crate::errors::{MachineError, ProposeError};
use crate::rpc::encoding;
use crate::types::{DIVERGED, Divergence, NodeId};

/// The key of the replica's own hash. It is not part of the replicated state.
const OWN_KEY: &[u8] = &[RAFT_KEY_PREFIX, b'c'];

/// The value of `OWN_KEY`: the node that computed the hash, the number of entries applied then, and the hash.
type OwnRecord = (NodeId, u64, StateHash);

#[derive(Default)]
struct State {
    own: Option<(u64, StateHash)>,
    /// The number of entries after which the state was last known to be that of a checkpoint.
    covered: u64,
    agreement: Agreement,
    divergence: Option<Divergence>,
    /// Whether the shard was recovered or restored and has not applied its new incarnation number yet.
    awaits_incarnation: bool,
}

/// Whether a replica's state hash matches those of the shard's other replicas.
pub struct AgreementStatus {
    shard: ShardId,
    local: NodeId,
    state: Mutex<State>,
    /// Notified when a replica of this node diverges.
    alarm: Arc<Notify>,
}

impl AgreementStatus {
    /// Creates the empty status of the replica on node `local`.
    #[must_use]
    pub fn new(shard: ShardId, local: NodeId, alarm: Arc<Notify>) -> Arc<Self> {
        Arc::new(Self {
            shard,
            local,
            state: Mutex::default(),
            alarm,
        })
    }

    /// Returns the number of applied entries and this replica's state hash at the last checkpoint.
    #[must_use]
    pub fn own(&self) -> Option<(u64, StateHash)> {
        self.state.lock().own
    }

    /// Returns the number of entries that need no further checkpoint.
    pub(crate) fn covered(&self) -> u64 {
        self.state.lock().covered
    }

    /// Records whether the last checkpoint covers entry number `unit`. A checkpoint or a verdict can share its entry
    /// with a client's command, so counting entries is not enough.
    pub(crate) fn record_entry(&self, unit: u64, commands: &[Command]) {
        let is_neutral =
            |command: &&Command| matches!(command, Command::Agreed(_) | Command::Select(_));
        let last_change = commands.iter().rfind(|command| !is_neutral(command));
        match last_change {
            Some(Command::Checkpoint) => self.state.lock().covered = unit,
            Some(_) => {}
            None => {
                let mut state = self.state.lock();
                if state.covered + 1 == unit {
                    state.covered = unit;
                }
            }
        }
    }

    /// Returns the result of the last comparison of the replicas' state hashes.
    #[must_use]
    pub fn agreement(&self) -> Agreement {
        self.state.lock().agreement.clone()
    }

    /// Returns the last checkpoint's entry count and local hash, if no majority has agreed on a hash for it yet.
    #[must_use]
    pub fn undecided(&self) -> Option<(u64, StateHash)> {
        let state = self.state.lock();
        let decided = |unit: u64| {
            unit < state.agreement.unit
                || (unit == state.agreement.unit && !state.agreement.is_stopped())
        };
        state.own.filter(|(unit, _)| !decided(*unit))
    }

    /// Returns whether the shard has halted because no majority of its replicas has the same state.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.state.lock().agreement.is_stopped()
    }

    /// Returns this replica's divergence, if any.
    #[must_use]
    pub fn divergence(&self) -> Option<Divergence> {
        self.state.lock().divergence.clone()
    }

    /// Updates the status after the shard is opened, or has applied a new incarnation number.
    pub(crate) fn begin_incarnation(&self, agreement: &Agreement, awaits_incarnation: bool) {
        let mut state = self.state.lock();
        state.agreement = agreement.clone();
        state.awaits_incarnation = awaits_incarnation;
    }

    /// Returns whether the shard was recovered or restored and has not applied its new incarnation number yet.
    #[must_use]
    pub fn awaits_incarnation(&self) -> bool {
        self.state.lock().awaits_incarnation
    }

    /// Checks that the shard accepts work.
    ///
    /// # Errors
    /// `Halted` if no majority of replicas has the same state, `Unavailable` until a recovery takes effect.
    pub fn check(&self) -> Result<(), ProposeError> {
        if self.awaits_incarnation() {
            return Err(ProposeError::Unavailable {
                reason: format!("shard {} is about to start a new incarnation", self.shard),
            });
        }
        if !self.is_stopped() {
            return Ok(());
        }
        Err(ProposeError::Halted {
            reason: format!(
                "shard {} has stopped: its replicas disagree about its state, and no state has a majority; see \
                 `cluster status`",
                self.shard
            ),
        })
    }

    /// Loads the status from the store. A hash that arrived with another node's snapshot is ignored, because this
    /// replica did not compute it.
    pub(crate) fn load(&self, store: &dyn StateRead) -> Result<(), MachineError> {
        let broken = |error: &dyn std::fmt::Display| MachineError::Broken(error.to_string());
        let stored: Option<OwnRecord> = match store.get(OWN_KEY)? {
            Some(bytes) => Some(encoding::decode(&bytes).map_err(|error| broken(&error))?),
            None => None,
        };
        let own = stored.filter(|(node, ..)| *node == self.local);
        let agreement = Agreement::read(store).map_err(|error| broken(&error))?;
        *self.state.lock() = State {
            own: own.map(|(_, unit, hash)| (unit, hash)),
            agreement,
            ..State::default()
        };
        Ok(())
    }

    /// Records this replica's state hash at a checkpoint. Returns the key and value to commit with that entry.
    pub(crate) fn record_hash(&self, unit: u64, hash: StateHash) -> (&'static [u8], Bytes) {
        self.state.lock().own = Some((unit, hash));
        let record: OwnRecord = (self.local, unit, hash);
        (OWN_KEY, encoding::encode(&record))
    }

    /// Compares this replica's state hash with the majority's hash in `verdict`.
    ///
    /// # Errors
    /// `Diverged` if this replica is in the minority.
    pub(crate) fn apply_verdict(
        &self,
        verdict: &Verdict,
        agreement: &Agreement,
    ) -> Result<(), MachineError> {
        let mut state = self.state.lock();
        state.agreement = agreement.clone();
        if agreement.is_stopped() {
            tracing::error!(
                code = cluster::codes::DISAGREEMENT,
                shard = %self.shard,
                index = agreement.unit.saturating_sub(1),
                own = ?state.own,
                reported = ?agreement.reported,
                "a shard's replicas have different states and no majority; the shard has stopped"
            );
        }
        let (Some((unit, own)), Some(majority)) = (state.own, verdict.hash) else {
            return Ok(());
        };
        if unit != verdict.unit || own == majority {
            return Ok(());
        }
        let reported = verdict.reported.iter().map(|(node, hash)| (node.0, *hash));
        let divergence = Divergence {
            shard: self.shard,
            unit,
            own,
            majority,
            reported: reported.collect(),
        };
        state.divergence = Some(divergence.clone());
        drop(state);
        tracing::error!(
            code = DIVERGED,
            shard = %self.shard,
            index = divergence.index(),
            %own,
            %majority,
            "this replica's state differs from the majority's; it stops and will be rebuilt"
        );
        self.alarm.notify_one();
        Err(MachineError::Diverged(Box::new(divergence)))
    }
}

#[cfg(test)]
mod tests {
    use cluster::store::memory::{FlushMode, MemoryStores};
    use cluster::store::{GroupId, StoreProvider};

    use super::*;

    fn agreement_status(local: NodeId) -> Arc<AgreementStatus> {
        AgreementStatus::new(ShardId(3), local, Arc::default())
    }

    fn hash(of: u8) -> StateHash {
        StateHash([of; 32])
    }

    fn verdict(unit: u64, of: Option<u8>) -> (Verdict, Agreement) {
        let verdict = Verdict {
            unit,
            hash: of.map(hash),
            reported: vec![(transport::NodeId(4), hash(4))],
        };
        let agreement = Agreement {
            count: 1,
            unit,
            hash: verdict.hash,
            ..Agreement::default()
        };
        (verdict, agreement)
    }

    #[test]
    fn a_replica_compares_itself_with_the_verdict_on_its_own_checkpoint_only() {
        let replica = agreement_status(17);
        assert_eq!(replica.undecided(), None);
        let apply_verdict = |unit, of| {
            let (verdict, agreement) = verdict(unit, of);
            replica.apply_verdict(&verdict, &agreement)
        };
        apply_verdict(5, Some(9)).unwrap();
        replica.record_hash(8, hash(1));
        assert_eq!(replica.undecided(), Some((8, hash(1))));
        apply_verdict(7, Some(9)).unwrap();
        apply_verdict(8, None).unwrap();
        assert!(replica.is_stopped() && replica.check().is_err());
        assert_eq!(
            replica.undecided(),
            Some((8, hash(1))),
            "a majority may still form"
        );
        apply_verdict(8, Some(1)).unwrap();
        assert!(replica.check().is_ok());
        assert_eq!((replica.undecided(), replica.divergence()), (None, None));
        let differs = apply_verdict(8, Some(2));
        assert!(matches!(differs, Err(MachineError::Diverged(_))));
        let divergence = replica.divergence().unwrap();
        assert_eq!((divergence.index(), divergence.own), (7, hash(1)));
        assert_eq!(divergence.majority, hash(2));
    }

    #[test]
    fn a_change_needs_a_checkpoint_even_if_it_shares_an_entry() {
        let agreed = || Command::Agreed(verdict(1, Some(1)).0);
        let change = || Command::Cut(1);
        let entries = [
            (vec![change(), Command::Checkpoint], true),
            (vec![Command::Select(ShardId(3)), agreed()], true),
            (vec![Command::Checkpoint, change()], false),
            (vec![agreed()], false),
            (vec![Command::Checkpoint], true),
            (vec![change(), agreed()], false),
        ];
        let replica = agreement_status(17);
        for (unit, (commands, is_covered)) in (1..).zip(entries) {
            replica.record_entry(unit, &commands);
            assert_eq!(replica.covered() == unit, is_covered, "entry {unit}");
        }
    }

    #[test]
    fn the_own_hash_survives_a_restart() {
        let stores = MemoryStores::new(FlushMode::EveryUnits(1));
        let mut store = stores.open(GroupId(4)).unwrap();
        let first = agreement_status(17);
        first.load(&*store).unwrap();
        assert_eq!(first.own(), None);
        let (key, record) = first.record_hash(8, hash(1));
        store.put(key, record);
        store.commit(8).unwrap();
        let again = agreement_status(17);
        again.load(&*store).unwrap();
        assert_eq!(again.own(), Some((8, hash(1))));
        let other = agreement_status(18);
        other.load(&*store).unwrap();
        assert_eq!(other.own(), None, "it came with a snapshot");
        store.put(OWN_KEY, Bytes::from_static(b"no record"));
        assert!(again.load(&*store).is_err());
    }
}
