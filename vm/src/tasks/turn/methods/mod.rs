//! The rules by which a method fails without losing or repeating work
//! (`docs/decisions/0131-failed-methods.md`).

mod called_bugs;
mod cut_off;
mod deletion;
mod fields;
mod progress;

use super::Scheduler;
use js::data::Data;
use js::data::value::HeapId;

/// The per-turn state of these rules.
#[derive(Default)]
pub(super) struct MethodChanges {
    /// The error in this turn's reply, if it is a bug of the called method.
    pub(super) called_bug: Option<HeapId>,
    pub(super) is_callee_rolled_back: bool,
    /// Set if the method that this turn has started has no caller: the progress of its earlier executions, or `null`.
    pub(super) earlier_progress: Option<Data>,
    /// Whether that method has called `keepChanges`.
    pub(super) keeps_changes: bool,
    /// The record of a dead letter's retry, if the turn runs the function of a step that had completed before.
    pub(super) repeating_retry: Option<HeapId>,
}

impl Scheduler<'_, '_> {
    pub(super) fn accounts_for_methods(&self) -> bool {
        self.machine.semantics.accounts_for_methods() && self.rules().has_workflows()
    }
}
