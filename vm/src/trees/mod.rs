//! Command trees: their state between turns, their interpreter and their migration.
//!
//! Stored histories depend on their exact behaviour, so they get fixes but no new features. This module and `tasks`
//! never import each other; what they share is in `protocol`.

mod branch;
pub(crate) mod check;
mod extension;
pub(crate) mod migration;
mod shared;
mod site;
pub(crate) mod turn;

pub(crate) use branch::request_tracker::{
    OpenCall, RequestTracker, renewed_key, scope_of, step_id_of,
};
pub(crate) use branch::sent_requests::{SentRequests, Write, WriteOutcome};
pub(crate) use branch::undos::Undo;
pub(crate) use branch::{
    Branch, CallRequest, PendingCall, Slot, Wait, awaited, item_of, open_states,
};
pub(crate) use extension::{Extension, SentByBranch};
pub(crate) use shared::Shared;
pub(crate) use site::Site;

/// The position of a run in its commands.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Tree {
    /// The root branch and its concurrent descendants, in depth-first source order.
    pub(crate) branches: Vec<Shared<Branch>>,
    /// Sorted pairs of an instruction index and its id in idempotency keys, if a migration has made the two differ.
    pub(crate) step_ids: Vec<(u32, u32)>,
}

impl Tree {
    /// Creates the tree of a run that has not started.
    pub(crate) fn new() -> Tree {
        Tree {
            branches: vec![Shared::default()],
            step_ids: Vec::new(),
        }
    }

    /// Returns whether the commands have reached the worker's async function or class.
    pub(crate) fn waits_for_tasks(&self) -> bool {
        matches!(self.branches.first(), Some(branch) if branch.wait == Wait::Tasks)
    }

    /// Clears the waits of a run that has ended. The values of open states remain available through `open_states`.
    pub(crate) fn end(&mut self) {
        for at in 0..self.branches.len() {
            let next = self.branches.get(at + 1);
            let is_open = next.is_some_and(|next| next.parent == Some(at as u32));
            self.branches[at].wait = match self.branches[at].wait {
                Wait::Branches => Wait::Branches,
                Wait::AbandonedBranches(_) | Wait::Abandoned if is_open => Wait::Branches,
                _ => Wait::Ready,
            };
        }
    }
}
