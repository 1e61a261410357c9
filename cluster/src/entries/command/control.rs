//! Commands that concern all instances of a worker, and the quotas of a namespace.

use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, MessageId, Namespace, Stamp};

use crate::message::ProgramId;
use crate::record::{Allowance, Quota};

/// A change to the handling of queued work for some names. Every shard receives it, and it is idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Control {
    /// The names, without keys.
    pub names: Vec<Address>,
    /// The operation that this step belongs to.
    pub operation: MessageId,
    /// The change.
    pub change: ControlChange,
}

/// A step of an operation on all instances of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlChange {
    /// Hold all jobs.
    Pause,
    /// Release them.
    Resume,
    /// Open or renew a fence that discards messages and starts.
    Stop {
        /// Whether instances undo their sagas, and therefore still receive messages.
        undoes: bool,
    },
    /// Open a fence that redirects starts to this program.
    Redirect(ProgramId),
    /// Close the operation's fence at a time that no shard had passed when its part was done.
    Close(HybridTime),
}

/// An action on the next page of a name's instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    /// The name, without a key.
    pub name: Address,
    /// The stamp of the operation.
    pub stamp: Stamp,
    /// The action for each instance.
    pub action: WorkerAction,
    /// Only instances after this one.
    pub after: Option<Address>,
}

/// An operator's action on all instances of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkerAction {
    /// Pause them.
    Pause,
    /// Resume them.
    Resume,
    /// End them after they have undone their sagas.
    Cancel {
        /// Kill those that have not ended after this many milliseconds.
        within_ms: Option<u64>,
    },
    /// Kill them immediately.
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
    /// New limits; without any, the quota is removed.
    Set(Namespace, Quota),
    /// A report on the other shards. Ignored if the namespace has no quota.
    Allow(Namespace, Allowance),
}
