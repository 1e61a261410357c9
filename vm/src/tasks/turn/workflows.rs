//! Starts the workflows and actors, and ends a workflow that is a class when its `run` has finished.
//!
//! `run` is a concurrent handler without a caller. It stays in the table after its end, which gives the run's outcome.

use super::handlers::{Invocation, RUN};
use super::{Abort, Scheduler, Step};
use js::data::value::{HeapId, Value};
use js::image::Intrinsic;
use js::image::layout::scope;

impl<'p> Scheduler<'_, 'p> {
    /// Returns what follows the constructor of a class.
    pub(super) fn after_construction(&mut self, input: Value<'p>) -> Result<Step<'p>, Abort> {
        if self.setting.is_workflow() {
            let scope = self.new_scope(scope::PLAIN)?;
            return Ok(Step::Handle(Invocation::of_run(
                self.changes.root,
                input,
                scope,
            )));
        }
        if self.rules().has_workflows() && self.changes.inheritance.is_some() {
            return Ok(self.runtime_callback("restarted")?);
        }
        Ok(Step::Continue)
    }

    pub(super) fn runtime_callback(&mut self, name: &str) -> Result<Step<'p>, js::error::Trap> {
        Ok(Step::Callback {
            function: self.machine.get(Intrinsic::Runtime.id(), name)?,
            arguments: Vec::new(),
            scope: None,
        })
    }

    /// Returns whether a handler is the body of a workflow.
    pub(super) fn is_run(&self, handler: &str) -> bool {
        handler == RUN && self.setting.is_workflow()
    }

    /// Returns the promise whose outcome ends the run. An actor has none.
    pub(super) fn result_promise(&self) -> Option<HeapId> {
        if self.setting.class.is_none() {
            return Some(self.changes.root);
        }
        let first = self.changes.table.handlers.first();
        Some(first.filter(|handler| self.is_run(&handler.name))?.promise)
    }
}
