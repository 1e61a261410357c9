//! Commands that concern all instances of a worker, and the quotas of a namespace.

use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, MessageId, Namespace, Stamp};

use crate::message::ProgramId;
use crate::record::{Allowance, Quota};

/// Changes what happens to the queued work of some names. Every shard gets it; a repeat is harmless.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Control {
    /// The names, without keys.
    pub names: Vec<Address>,
    /// Identifies the operation that it is a part of.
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
    /// Open a fence that makes starts begin in this program.
    Redirect(ProgramId),
    /// Close the operation's fence at a time that no shard had passed when its part was done.
    Close(HybridTime),
}

/// Applies an action to the next page of the instances of a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    /// The name, without a key.
    pub name: Address,
    /// The stamp of the operation.
    pub stamp: Stamp,
    /// What happens to each instance.
    pub action: WorkerAction,
    /// Only instances after this one.
    pub after: Option<Address>,
}

/// What an operator can do to all instances of a worker.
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
    /// End them at once.
    Kill,
}

impl WorkerAction {
    /// What the action does to queued work.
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

/// Changes the quota of a namespace in one shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuotaChange {
    /// New limits; without any, the quota is removed.
    Set(Namespace, Quota),
    /// A report on the other shards. Ignored if the namespace has no quota.
    Allow(Namespace, Allowance),
}
