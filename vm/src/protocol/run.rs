//! The parts of a run that do not depend on how its worker is written.

use serde::{Deserialize, Serialize};

use super::{Cause, KeySalt, Renewal, Renewals, Unresolved};
use crate::commands::instruction::{BlockIndex, WorkerIndex};
use js::data::{Address, Data};
use js::error::ScriptError;

/// The identity, lifecycle and counters of a run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RunCore {
    pub(crate) definition: WorkerIndex,
    pub(crate) identity: Identity,
    pub(crate) phase: Phase,
    pub(crate) config: Data,
    pub(crate) outbox: Option<Address>,
    /// The number of children spawned, from which child keys derive.
    pub(crate) spawns: u64,
    /// The number of timers set, which is the next timer's number.
    pub(crate) timers: u64,
    /// The number of calls and subscriptions, which is the next one's number.
    pub(crate) calls: u64,
    pub(crate) step: u64,
    /// `None` unless a saga has undone steps or left some unresolved.
    pub(crate) sagas: Option<Box<SagaRecords>>,
    /// The cause of the start of an async function, if it is not the run itself.
    pub(crate) cause: Option<Cause>,
    /// Whether the run started under rules whose explicit keys use that cause in place of a generated address.
    pub(crate) keys_follow_cause: bool,
    /// `None` in a namespace that is older than semantics version 7. Only workflows and actors use it.
    pub(crate) key_salt: Option<KeySalt>,
    /// The renewals of explicit keys, oldest first.
    pub(crate) renewals: Option<std::sync::Arc<Vec<Renewal>>>,
    /// `None` unless the run is traced. No result and no charge may depend on it.
    pub(crate) spans: Option<std::sync::Arc<super::spans::OpenSpans>>,
}

impl RunCore {
    /// Creates the core of a run that has not started.
    pub(crate) fn new(definition: WorkerIndex, identity: Identity) -> RunCore {
        RunCore {
            definition,
            identity,
            phase: Phase::New,
            config: Data::Undefined,
            outbox: None,
            spawns: 0,
            timers: 0,
            calls: 0,
            step: 0,
            sagas: None,
            cause: None,
            keys_follow_cause: false,
            key_salt: None,
            renewals: None,
            spans: None,
        }
    }
}

/// The identity of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// `NAME/KEY`; the key is always present.
    pub address: Address,
    /// The id of this run, which is new for each run of the instance.
    pub run: [u8; 16],
}

/// The lifecycle phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Created, but not started.
    New,
    /// Waiting for input.
    Waiting,
    /// Completed, failed or killed.
    Ended,
}

/// The saga steps that a run has undone, and the side effects that it has left unresolved.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SagaRecords {
    pub(crate) renewals: Renewals,
    pub(crate) unresolved: Vec<Unresolved>,
    /// Whether a migration changed an already sent request, so that its idempotency key cannot be derived again.
    pub(crate) has_lost_keys: bool,
}

/// An exit that is postponed until undos have run. Async workers use only `Failure` and `Complete`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PendingExit {
    /// Continue after the `race`, which has ended.
    Join,
    Exit(BlockIndex),
    /// Start the next iteration of a loop.
    Iteration(BlockIndex),
    /// End a loop item with this value.
    Item(BlockIndex, Data),
    /// Propagate a failure beyond a block. Without a block, the run fails.
    Failure(Option<BlockIndex>, ScriptError),
    /// Complete the run with this result.
    Complete(Data),
}

/// The value of a state that the next run inherits.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct KeptState {
    /// The state's `as` name, if any.
    pub name: Option<String>,
    /// Its value.
    pub value: Data,
}

impl KeptState {
    /// The name of the entry that [`crate::Worker::carried_states`] adds. No state can have it.
    pub const DETAILS: &str = "";
}
