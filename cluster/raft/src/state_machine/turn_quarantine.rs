//! Tracks which turns a replica omits on an operator's request.
//!
//! The entry that stalls a group is already committed, so no later entry can change its result. Instead, a replica that
//! starts with a request votes for it and waits before that entry. It omits the turn once every replica has voted, and
//! runs it if one has already done so. The decision is stored with the entry and repeated in every heartbeat, so a
//! replica that replays the log later follows it without a request.

use std::sync::Arc;
use std::time::Duration;

use cluster::ShardIdentity;
use cluster::store::{KeyPrefix, StateRead, StateStore};
use parking_lot::Mutex;

use super::applied::RAFT_KEY_PREFIX;
use crate::errors::MachineError;
use crate::rpc::encoding;
use crate::types::{QuarantineVote, QuarantineVotes, TurnQuarantine};

/// The key of the turns that were omitted. It is not part of the replicated state, but snapshots contain it.
const KEY: &[u8] = &[RAFT_KEY_PREFIX, b'q'];

/// How often a replica that waits before an entry looks for a decision.
const POLL: Duration = Duration::from_millis(50);

#[derive(Default)]
struct State {
    /// The requests that this replica has voted for, and that are not decided.
    pending: Vec<TurnQuarantine>,
    decided: Vec<TurnQuarantine>,
    /// The requests that came too late, because a replica has run the turn.
    refused: Vec<TurnQuarantine>,
}

/// The quarantined turns of one replica.
pub struct QuarantinedTurns {
    identity: ShardIdentity,
    requests: Vec<TurnQuarantine>,
    votes: Arc<QuarantineVotes>,
    state: Mutex<State>,
}

impl QuarantinedTurns {
    pub(crate) fn new(
        identity: ShardIdentity,
        requests: &[TurnQuarantine],
        votes: Arc<QuarantineVotes>,
    ) -> Self {
        let own = requests
            .iter()
            .filter(|request| request.group == identity.shard);
        Self {
            identity,
            requests: own.cloned().collect(),
            votes,
            state: Mutex::default(),
        }
    }

    /// Reads the earlier decisions from a store that has applied `units` entries, and votes for the later requests.
    pub(super) fn load(&self, store: &dyn StateRead, units: u64) -> Result<(), MachineError> {
        let decided: Vec<TurnQuarantine> = match store.get(KEY)? {
            Some(bytes) => encoding::decode(&bytes).map_err(MachineError::broken)?,
            None => Vec::new(),
        };
        let open = self
            .requests
            .iter()
            .filter(|request| !decided.contains(request));
        let (pending, refused) = open.cloned().partition(|request| request.unit > units);
        *self.state.lock() = State {
            pending,
            decided,
            refused,
        };
        Ok(())
    }

    /// Returns the turns to omit in an entry, and stores them with that entry.
    pub(super) fn begin_entry(
        &self,
        unit: u64,
        store: &mut dyn StateStore,
        prefix: KeyPrefix,
    ) -> Vec<TurnQuarantine> {
        let state = self.state.lock();
        let omitted = state.decided.iter().filter(|turn| turn.unit == unit);
        let omitted: Vec<_> = omitted.cloned().collect();
        if !omitted.is_empty() {
            store.put(&prefix.key(KEY), encoding::encode(&state.decided));
        }
        omitted
    }

    /// Returns the other replicas' votes, with the ids of their nodes.
    pub(crate) fn peer_votes(&self) -> Vec<(u64, QuarantineVote)> {
        let ShardIdentity {
            cluster,
            shard,
            incarnation,
            ..
        } = self.identity;
        let mut votes = self.votes.all();
        votes.retain(|(_, vote)| vote.log == (cluster, incarnation) && vote.turn.group == shard);
        votes
    }

    /// Adopts the decisions that other replicas report.
    pub(crate) fn follow_peers(&self) {
        for (_, vote) in self.peer_votes() {
            if vote.is_decided {
                self.accept(&vote.turn);
            }
        }
    }

    /// Returns whether an entry must wait for a decision.
    pub(super) fn holds(&self, unit: u64) -> bool {
        self.state
            .lock()
            .pending
            .iter()
            .any(|request| request.unit == unit)
    }

    pub(super) async fn await_decision(&self, unit: u64) {
        while self.holds(unit) {
            tokio::time::sleep(POLL).await;
        }
    }

    pub(crate) fn accept(&self, turn: &TurnQuarantine) {
        let mut state = self.state.lock();
        state.pending.retain(|request| request != turn);
        if !state.decided.contains(turn) {
            tracing::warn!(%turn, "all replicas have agreed to quarantine a turn");
            state.decided.push(turn.clone());
        }
    }

    pub(crate) fn refuse(&self, turn: &TurnQuarantine) {
        let mut state = self.state.lock();
        state.pending.retain(|request| request != turn);
        state.refused.push(turn.clone());
    }

    pub(crate) fn pending(&self) -> Vec<TurnQuarantine> {
        self.state.lock().pending.clone()
    }

    pub(crate) fn refused(&self) -> Vec<TurnQuarantine> {
        self.state.lock().refused.clone()
    }

    /// Returns this replica's votes.
    pub(crate) fn votes(&self) -> Vec<QuarantineVote> {
        let state = self.state.lock();
        let vote = |turn: &TurnQuarantine, is_decided| QuarantineVote {
            log: (self.identity.cluster, self.identity.incarnation),
            turn: turn.clone(),
            is_decided,
        };
        let pending = state.pending.iter().map(|turn| vote(turn, false));
        let decided = state.decided.iter().map(|turn| vote(turn, true));
        pending.chain(decided).collect()
    }
}
