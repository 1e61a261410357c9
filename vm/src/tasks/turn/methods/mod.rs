//! The rules by which a method fails without losing or repeating work
//! (`docs/decisions/0131-failed-methods.md`).

mod called_bugs;
mod cut_off;
mod deletion;
mod fields;
mod originals;
mod progress;

pub(super) use originals::{keep_original, may_undo_changes, originals_of};

use super::Scheduler;
use js::data::Data;
use js::data::value::{HeapId, Value};

/// The per-turn state of these rules.
#[derive(Default)]
pub(super) struct MethodChanges {
    /// The error in this turn's reply, if it is a bug of the called method.
    pub(super) called_bug: Option<HeapId>,
    pub(super) is_callee_rolled_back: bool,
    /// Set if the method that this turn has started has no caller: the progress of its earlier executions, or `null`.
    pub(super) earlier_progress: Option<Data>,
    /// Whether that method keeps its changes if it throws. A stored program must ask for that with `keepChanges`.
    pub(super) keeps_changes: bool,
    /// Whether the runtime has announced that a method has thrown.
    pub(super) has_failed: bool,
    /// The error of a method, if it is a bug although the engine has not thrown it.
    pub(super) own_bug: Option<HeapId>,
    /// The record of a dead letter's retry, if the turn runs the function of a step that had completed before.
    pub(super) repeating_retry: Option<HeapId>,
}

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `failMethod`.
    pub(super) fn fail_method(&mut self, error: Value<'p>, is_bug: Value<'p>) {
        let methods = &mut self.changes.methods;
        methods.keeps_changes = true;
        methods.has_failed = true;
        if js::machine::is_truthy(&is_bug) {
            methods.own_bug = error.as_node();
        }
    }

    pub(super) fn accounts_for_methods(&self) -> bool {
        self.machine.semantics.accounts_for_methods() && self.rules().has_workflows()
    }
}
