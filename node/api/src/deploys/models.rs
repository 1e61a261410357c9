//! The programming models of workers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The programming model of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WorkerModel {
    /// A workflow.
    Workflow,
    /// An actor.
    Actor,
    /// A command tree.
    Tree,
    /// A reactive function.
    Reactive,
    /// An async function or a class of `act`, which only a stored program can have.
    StoredAsync,
}

impl WorkerModel {
    /// Returns whether the worker is a workflow or an actor, which perform their side effects in recorded steps.
    #[must_use]
    pub fn has_steps(self) -> bool {
        matches!(self, WorkerModel::Workflow | WorkerModel::Actor)
    }

    /// Returns whether the worker is an async function or a class.
    #[must_use]
    pub fn is_async(self) -> bool {
        self.has_steps() || self == WorkerModel::StoredAsync
    }
}
