//! The waits that the host must know of: for an operator's decision, for the next try of a step, and for a newer program.
//!
//! All are sleeps with a detail. The suspension follows from the open waits after every turn, so nothing that lifts
//! it, such as a cancellation, can leave a step waiting unseen.

use super::{Abort, Scheduler, Step};
use crate::protocol::reserved::REVIVED;
use crate::protocol::{HeldReply, Note};
use crate::spans::Ending;
use crate::tasks::backoffs::{FAILURE, request_id, text};
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::{ScriptError, StackFrame};
use js::image::layout::wait;
use js::image::{Intrinsic, Slot};
use js::machine::standard::Completion;

/// The number of retrying steps that a turn reports.
const RETRIES_REPORTED: usize = 16;

impl<'p> Scheduler<'_, 'p> {
    /// Returns the promise of the operator's decision. `error` gets the stack of the code that awaits `step`, whose
    /// function is `body`.
    pub(super) fn await_operator(
        &mut self,
        error: Value<'p>,
        step: Value<'p>,
        body: Value<'p>,
    ) -> Completion<'p> {
        if let Some((error, step)) = error.as_node().zip(step.as_node()) {
            self.machine.capture_awaiters(error, step);
        }
        let terms = [Slot::Undefined, Slot::Undefined, body.into(), error.into()];
        let promise = self.new_wait(wait::SLEEP, terms)?;
        self.note_suspension_span(promise, &error);
        Ok(Value::Node(promise))
    }

    /// Sleeps for the `delay` of `failure`, or until an operator decides about its request.
    pub(super) fn back_off(
        &mut self,
        failure: Value<'p>,
        step: Value<'p>,
        body: Value<'p>,
    ) -> Completion<'p> {
        let mut delay = Value::Undefined;
        if let Some(failure) = failure.as_node() {
            delay = self.machine.get(failure, "delay")?;
            if let Some(step) = step.as_node() {
                self.machine.capture_awaiters(failure, step);
            }
        }
        let deadline = self.setting.context.now_ms as f64 + self.duration("sleep", &delay)? as f64;
        let terms = [
            deadline.into(),
            Slot::Undefined,
            body.into(),
            Slot::Undefined,
            failure.into(),
        ];
        let promise = self.new_wait(wait::SLEEP, terms)?;
        self.note_retry_span(&failure);
        self.expect_backoff_span();
        self.classify_sleep_span(promise);
        self.changes.has_new_retries = true;
        Ok(Value::Node(promise))
    }

    /// Returns whether the promise of a wait is from `back_off`.
    pub(super) fn is_backoff(&self, promise: HeapId) -> bool {
        self.terms(promise).is_some_and(|terms| {
            terms.word == wait::SLEEP && terms.slot(FAILURE).as_node().is_some()
        })
    }

    /// Returns the promises and the errors of the open backoffs.
    pub(super) fn backoffs(&self) -> Vec<(HeapId, HeapId)> {
        let failure = |(promise, _)| Some((promise, self.term(promise, FAILURE).as_node()?));
        self.sleeps().filter_map(failure).collect()
    }

    /// Ends the turn, so that the host can migrate the run.
    pub(super) fn await_upgrade(&mut self) -> Completion<'p> {
        let now = Slot::Number(self.setting.context.now_ms as f64);
        let terms = [now, Slot::Undefined, Slot::Undefined, true.into()];
        self.new_wait(wait::SLEEP, terms).map(Value::Node)
    }

    /// Iterates over the promises and the details of the open sleeps.
    fn sleeps(&self) -> impl Iterator<Item = (HeapId, Value<'p>)> {
        let sleeps = self
            .changes
            .table
            .waits
            .iter()
            .filter(|open| open.kind == wait::SLEEP);
        sleeps.map(|open| (open.promise, self.term(open.promise, wait::DETAIL)))
    }

    /// Returns the place at which the script declares a function.
    fn frame_of(&self, function: Value<'p>) -> Option<StackFrame> {
        let code = self.machine.code;
        let span = code.function(self.machine.function_index(&function)?).span;
        let (source, position) = code
            .sources
            .locate(span.start)
            .filter(|(source, _)| source.is_own())?;
        Some(StackFrame {
            function: "(anonymous)".to_owned(),
            file: source.name.clone(),
            line: position.line,
            column: position.column,
        })
    }

    fn step_error(&mut self, sleep: HeapId, error: Value<'p>) -> ScriptError {
        let mut error = self.machine.uncaught(&error);
        // Code that returns the promise of a step has no call that waits for it.
        if error.stack.is_empty() {
            error
                .stack
                .extend(self.frame_of(self.term(sleep, wait::FUNCTION)));
        }
        error
    }

    pub(super) fn note_special_waits(&mut self) {
        let operator = self.sleeps().find(|(_, detail)| detail.as_node().is_some());
        if self.changes.has_new_retries || operator.is_some() {
            let latest = self.backoffs().into_iter().rev().take(RETRIES_REPORTED);
            let errors = latest
                .map(|(sleep, failure)| {
                    let mut error = self.step_error(sleep, Value::Node(failure));
                    error.code = text(self.machine.node(failure), "code").unwrap_or(error.code);
                    error
                })
                .collect();
            self.changes.notes.push(Note::Retrying(errors));
        }
        if let Some((promise, error)) = operator {
            let error = Box::new(self.step_error(promise, error));
            self.changes.notes.push(Note::NeedsOperator(error));
        } else if self.sleeps().any(|(_, detail)| !detail.is_undefined()) {
            self.changes.notes.push(Note::AtUpgrade);
        }
    }

    /// Continues the steps that wait for an operator. Only the one whose error was shown gets the decision.
    pub(super) fn resume(&mut self, decision: &Data) -> Result<Step<'p>, Abort> {
        if decision.as_text().is_some_and(|it| *it == *REVIVED) {
            if self.rules().records_steps() {
                return Ok(self.runtime_callback("revived")?);
            }
            self.renew_attempts();
            return Ok(Step::Continue);
        }
        if let Some(Data::Number(request)) = decision.property("request") {
            let is_meant =
                |failure| request_id(self.machine.node(failure)) == Some(*request as u32);
            if let Some((promise, _)) = self.backoffs().into_iter().find(|it| is_meant(it.1)) {
                let decision = self.machine.thaw(decision)?;
                self.wake(promise, decision)?;
            }
            return Ok(Step::Continue);
        }
        let waiting = self
            .sleeps()
            .filter(|(_, detail)| detail.as_node().is_some());
        let waiting: Vec<HeapId> = waiting.map(|(promise, _)| promise).collect();
        let mut arguments = Vec::new();
        let mut decision = match HeldReply::of(decision) {
            Some(held) => {
                if let Some(at) = self.find_call(held.call) {
                    arguments.push(Value::Node(self.changes.table.calls[at].promise));
                    arguments.push(self.machine.thaw(&held.decision)?);
                }
                Value::Undefined
            }
            None => self.machine.thaw(decision)?,
        };
        for promise in waiting {
            self.wake(promise, std::mem::replace(&mut decision, Value::Undefined))?;
        }
        Ok(Step::Callback {
            function: self.machine.get(Intrinsic::Runtime.id(), "resumed")?,
            arguments,
            scope: None,
        })
    }

    fn wake(&mut self, sleep: HeapId, decision: Value<'p>) -> Result<(), Abort> {
        let mut waits = self.changes.table.waits.iter();
        if let Some(at) = waits.position(|open| open.promise == sleep) {
            self.close_wait(at, Ending::Finished);
        }
        self.machine.settle(sleep, Ok(decision))?;
        Ok(())
    }
}
