//! The waits that the host must know of: for an operator's decision, and for a newer program.
//!
//! Both are sleeps with a detail. The suspension follows from the open waits after every turn, so nothing that lifts
//! it, such as a cancellation, can leave a step waiting unseen.

use super::{Abort, Scheduler, Step};
use crate::protocol::Note;
use crate::protocol::reserved::REVIVED;
use crate::spans::Ending;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::StackFrame;
use js::image::Slot;
use js::image::layout::wait;
use js::machine::standard::Completion;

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
        self.new_wait(wait::SLEEP, terms).map(Value::Node)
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

    pub(super) fn note_special_waits(&mut self) {
        let operator = self.sleeps().find(|(_, detail)| detail.as_node().is_some());
        if let Some((promise, error)) = operator {
            let mut error = Box::new(self.machine.uncaught(&error));
            // Code that returns the promise of a step has no call that waits for it.
            if error.stack.is_empty() {
                error
                    .stack
                    .extend(self.frame_of(self.term(promise, wait::FUNCTION)));
            }
            self.changes.notes.push(Note::NeedsOperator(error));
        } else if self.sleeps().any(|(_, detail)| !detail.is_undefined()) {
            self.changes.notes.push(Note::AtUpgrade);
        }
    }

    /// Continues the steps that wait for an operator. Only the one whose error was shown gets the decision.
    pub(super) fn resume(&mut self, decision: &Data) -> Result<Step<'p>, Abort> {
        if decision.as_text().is_some_and(|it| *it == *REVIVED) {
            if self.edition().records_steps() {
                return Ok(self.runtime_callback("revived")?);
            }
            self.renew_attempts();
            return Ok(Step::Continue);
        }
        let waiting = self
            .sleeps()
            .filter(|(_, detail)| detail.as_node().is_some());
        let waiting: Vec<HeapId> = waiting.map(|(promise, _)| promise).collect();
        let mut decision = self.machine.thaw(decision)?;
        for promise in waiting {
            let mut waits = self.changes.table.waits.iter();
            if let Some(at) = waits.position(|open| open.promise == promise) {
                self.close_wait(at, Ending::Finished);
            }
            let own = std::mem::replace(&mut decision, Value::Undefined);
            self.machine.settle(promise, Ok(own))?;
        }
        Ok(self.runtime_callback("resumed")?)
    }
}
