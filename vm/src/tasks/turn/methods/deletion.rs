//! Ends an actor that has called `deleteSelf` (`docs/decisions/0143-actor-deletion.md`).
//!
//! The request is a flag on the method's scope, and passes to the instance when the method succeeds. Both are in the
//! heap, so a rollback withdraws the request, and a migration keeps it.

use std::collections::BTreeSet;

use crate::protocol::{End, Note, PendingExit, Unresolved, UnresolvedKind};
use crate::tasks::turn::{Scheduler, Step};
use js::codes;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::Flags;
use js::image::layout::wait;
use js::machine::standard::Completion;

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `deleteSelf`.
    pub(crate) fn request_deletion(&mut self) -> Completion<'p> {
        if let Some(problem) = self.deletion_obstacle() {
            let message = format!("`deleteSelf` {problem}");
            return Err(self.machine.coded_error(codes::BAD_ARGUMENT, message));
        }
        let handlers = &self.changes.table.handlers;
        let method = self.handler_of(self.machine.state.scope).filter(|scope| {
            self.changes.new_handler == Some(*scope) || handlers.iter().any(|it| it.scope == *scope)
        });
        // A timer that has outlived its method has no outcome to wait for.
        self.mark_deletion(method.unwrap_or(self.changes.root));
        Ok(Value::Undefined)
    }

    fn deletion_obstacle(&self) -> Option<&'static str> {
        if self.setting.is_workflow() {
            Some(
                "is only for actors; a workflow ends when it returns, and is removed after its `retention`",
            )
        } else if self.setting.tasks.is_none() {
            Some("cannot be called in a constructor; call it in a method")
        } else if !self.machine.semantics.deletes_actors() {
            Some("needs semantics version 7; finish the upgrade of the cluster")
        } else {
            None
        }
    }

    fn mark_deletion(&mut self, node: HeapId) {
        self.machine.node_mut(node).set_flag(Flags::DELETES, true);
    }

    /// Makes the deletion final if a method that has just ended has requested it.
    pub(crate) fn confirm_deletion(&mut self, method: HeapId) {
        if self.machine.node(method).has(Flags::DELETES) {
            let mut handlers = self.changes.table.handlers.iter();
            if let Some(other) = handlers.find(|it| it.scope != method && !it.is_exclusive) {
                let line = format!(
                    "warning: `deleteSelf` and all further messages wait until `{}` ends or waits in `until`; \
                     `troupe cancel` ends it",
                    other.name
                );
                self.changes.notes.push(Note::Console(line));
            }
            self.mark_deletion(self.changes.root);
        }
    }

    /// Returns whether the deletion is final. Further messages are then for the next run.
    pub(crate) fn is_deleting(&self) -> bool {
        self.machine.node(self.changes.root).has(Flags::DELETES)
    }

    /// Waits for the work that can finish without a message, and then cancels the rest.
    pub(crate) fn continue_deletion(&mut self) -> Result<Step<'p>, Trap> {
        self.machine.scan(self.changes.table.wait_count());
        if self.has_open_requests() || self.has_advancing_method() {
            return Ok(Step::End(End::Waiting));
        }
        self.report_cancelled_methods();
        self.report_cancelled_children();
        self.cancel_run(PendingExit::Complete(Data::Undefined))?;
        Ok(Step::Continue)
    }

    /// Reports the children that no method awaits, because no caller learns of their cancellation.
    fn report_cancelled_children(&mut self) {
        let table = &self.changes.table;
        if table.calls.iter().any(|call| call.is_child) {
            let detail = "`deleteSelf` cancelled the children that no method awaited; for a run that outlives the \
                          actor, use `start` instead of `spawn`";
            self.report(Unresolved::new(
                UnresolvedKind::CutOff,
                "background work".to_owned(),
                detail.to_owned(),
            ));
        }
    }

    /// Returns whether a request or an undo is unfinished, even if no method awaits it.
    fn has_open_requests(&self) -> bool {
        let table = &self.changes.table;
        let mut sleeps = table.waits.iter().filter(|open| open.kind == wait::SLEEP);
        let needs_operator =
            sleeps.any(|open| self.term(open.promise, wait::DETAIL).as_node().is_some());
        needs_operator
            || table.calls.iter().any(|call| !call.is_child)
            || !table.cancellations.is_empty()
            || !self.backoffs().is_empty()
    }

    /// Returns whether a running method waits for a time or a child.
    fn has_advancing_method(&self) -> bool {
        let table = &self.changes.table;
        let method_of = |scope: Option<HeapId>| self.handler_of(scope).map(HeapId::index);
        let mut advancing = BTreeSet::new();
        let mut at_condition = BTreeSet::new();
        for open in &table.waits {
            let method = method_of(self.scope_of(open.promise));
            if open.kind == wait::UNTIL {
                at_condition.extend(method);
            } else {
                advancing.extend(method);
            }
        }
        advancing.extend(
            table
                .calls
                .iter()
                .filter_map(|call| method_of(self.scope_of(call.promise))),
        );
        for timer in table.timers.iter().filter(|it| it.period_ms.is_none()) {
            advancing.extend(method_of(
                self.machine.node(timer.terms).slot(wait::SCOPE).as_node(),
            ));
        }
        table.handlers.iter().any(|handler| {
            let method = handler.scope.index();
            // A method without a wait of its own awaits a promise, which the work of another may settle.
            advancing.contains(&method)
                || (!at_condition.contains(&method) && !advancing.is_empty())
        })
    }

    /// Empties the states of an actor whose deletion is complete, so that no reader sees them and the collector frees them.
    pub(crate) fn discard_states(&mut self) -> Result<(), Trap> {
        let empty = self.machine.object_of([])?;
        self.mark_deletion(empty);
        self.changes.root = empty;
        for state in &mut self.changes.table.states {
            state.object = empty;
        }
        Ok(())
    }
}
