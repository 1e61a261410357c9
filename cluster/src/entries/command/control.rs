//! Commands that concern all instances of a worker, and the quotas of a namespace.

use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, MessageId, Namespace, Stamp};

use crate::message::ProgramId;
use crate::record::{Allowance, Quota};

/// A change to how queued work for some workers is handled. It is sent to every shard, and is idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Control {
    /// The names, without keys.
    pub names: Vec<Address>,
    /// The id of the operator's request, which all commands of the same operation share.
    pub operation: MessageId,
    /// The change.
    pub change: ControlChange,
}

/// A step of an operation on all instances of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlChange {
    /// Leave all of the worker's jobs queued instead of running them.
    Pause,
    /// Run the jobs that `Pause` held back.
    Resume,
    /// Discard the worker's messages and starts, including those in transit. Lasts until `Close`, or expires.
    Stop {
        /// Whether instances undo their sagas, and therefore still receive messages.
        undoes: bool,
    },
    /// Make starts of the worker, including those in transit, use this program until `Close`.
    Redirect(ProgramId),
    /// Finish `Stop` or `Redirect`, which from then on apply only to messages and starts created up to this time.
    Close(HybridTime),
}

/// An operator's action, applied to the next page of a worker's instances in one shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    /// The name, without a key.
    pub name: Address,
    /// The stamp of the operation.
    pub stamp: Stamp,
    /// The action for each instance.
    pub action: WorkerAction,
    /// The pagination cursor: only instances after this address are affected.
    pub after: Option<Address>,
}

/// An operator's action on all instances of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkerAction {
    /// Pause the instances.
    Pause,
    /// Resume the instances.
    Resume,
    /// End the instances after they have undone their sagas.
    Cancel {
        /// Kill instances that have not ended after this many milliseconds.
        within_ms: Option<u64>,
    },
    /// Kill the instances immediately.
    Kill,
}

impl WorkerAction {
    /// Returns the change that the action makes to queued work.
    #[must_use]
    pub const fn change(self) -> ControlChange {
        match self {
            WorkerAction::Pause => ControlChange::Pause,
            WorkerAction::Resume => ControlChange::Resume,
            WorkerAction::Cancel { .. } => ControlChange::Stop { undoes: true },
            WorkerAction::Kill => ControlChange::Stop { undoes: false },
        }
    }
}

/// A change to the quota of a namespace in one shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuotaChange {
    /// Set the namespace's limits. If no limit is specified, the quota is removed.
    Set(Namespace, Quota),
    /// Report the namespace's usage in the other shards. Ignored if the namespace has no quota.
    Allow(Namespace, Allowance),
}
