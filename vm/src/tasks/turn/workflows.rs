//! Starts the workflows and actors, and ends a workflow that is a class when its `run` has finished.
//!
//! `run` is a concurrent handler without a caller. It stays in the table after its end, which gives the run's outcome.

use super::handlers::{Invocation, RUN};
use super::randomness::called_package;
use super::tries::property;
use super::{Abort, Scheduler, Step};
use js::data::value::{HeapId, Value};
use js::image::layout::{scope, wait};
use js::image::{Flags, Intrinsic};
use js::machine::standard::{Completion, Destination};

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

    /// Returns whether `run` has ended, and `runtime/api/ends.ts` waits for the work that it has begun.
    pub(super) fn is_finishing(&self) -> bool {
        self.setting.is_workflow()
            && property(self.machine, Intrinsic::Runtime.id(), "isFinishing") == Some(&true.into())
    }

    /// Marks the timer of a package, from which a client may send its batch. The end of a workflow waits for it.
    pub(super) fn note_package_timer(&mut self, terms: HeapId, delay_ms: u64) {
        let is_marked = self.machine.semantics.reports_unfinished_work();
        if !is_marked || called_package(self.machine).is_none() {
            return;
        }
        self.machine
            .node_mut(terms)
            .set_flag(Flags::OF_PACKAGE, true);
        if self.setting.is_workflow() {
            let deadline_ms = self.setting.context.now_ms.saturating_add(delay_ms);
            self.machine
                .set_field(terms, wait::DEADLINE, deadline_ms as f64);
        }
    }

    /// Implements the operation `nextPackageTimer`.
    pub(super) fn next_package_timer(&self, end: Value<'p>) -> Value<'p> {
        let end_ms = end.as_number().unwrap_or(0.0);
        let now_ms = self.setting.context.now_ms as f64;
        let deadlines = self.changes.table.timers.iter().filter_map(|timer| {
            let terms = self.machine.node(timer.terms);
            let first_ms = terms.slot(wait::DEADLINE).as_number();
            let first_ms = first_ms.filter(|_| terms.has(Flags::OF_PACKAGE))?;
            let Some(period_ms) = timer.period_ms.map(|it| it as f64) else {
                return Some(first_ms);
            };
            // An interval never ends, so it gets one whole period.
            Some(end_ms + period_ms).filter(|due_ms| *due_ms >= now_ms)
        });
        deadlines
            .reduce(f64::min)
            .map_or(Value::Undefined, Value::number)
    }

    /// Implements the operation `nextWake`.
    pub(super) fn next_wake(&mut self) -> Completion<'p> {
        let table = &self.changes.table;
        let mut deadlines: Vec<f64> = Vec::new();
        let sleeps = table.waits.iter().filter(|it| it.kind == wait::SLEEP);
        let sleeps: Vec<HeapId> = sleeps
            .map(|it| it.promise)
            .filter(|it| self.is_wait_of_method(*it) || self.is_wait_of_ended_step(*it))
            .collect();
        for sleep in sleeps {
            if !self
                .machine
                .has_lost_race(sleep, Destination::Run(self.changes.root))?
            {
                deadlines.extend(self.term(sleep, wait::DEADLINE).as_number());
            }
        }
        Ok(deadlines
            .into_iter()
            .reduce(f64::min)
            .map_or(Value::Undefined, Value::number))
    }

    /// The runtime itself waits for the steps that still run, which have a scope.
    fn is_wait_of_ended_step(&self, wait: HeapId) -> bool {
        let node = |object, name| property(self.machine, object, name)?.as_node();
        let mut scopes = self.scopes_from(self.scope_of(wait));
        let task = scopes.find_map(|id| self.machine.node(id).slot(scope::TASK).as_node());
        let step = task.and_then(|it| node(it, "step"));
        step.is_some_and(|it| node(it, "scope").is_none())
    }

    fn is_wait_of_method(&self, wait: HeapId) -> bool {
        let method = self.handler_of(self.scope_of(wait));
        let mut running = self.changes.table.handlers.iter();
        running.any(|it| Some(it.scope) == method)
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
