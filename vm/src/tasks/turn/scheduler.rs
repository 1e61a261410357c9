//! [`Scheduler`]: delivers inputs to waits, follows the machine's events, and decides when a run ends.

use std::mem;

use smallvec::SmallVec;

use super::{Abort, Changes, Setting, Step};
use crate::commands::options::RestartPolicy;
use crate::protocol::{
    End, INCOMPLETE, Input, Note, PendingExit, Phase, Unresolved, UnresolvedKind, reserved,
};
use crate::tasks::table::{Ledger, Records};
use crate::tasks::{Table, describe_reason};
use js::codes;
use js::codes::CANCELLED;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::{ScriptError, Trap};
use js::image::layout::{coroutine, promise, scope, wait};
use js::image::{Class, Flags, HeapNode};
use js::machine::Machine;
use js::machine::standard::{Completion, Event};
use js::stored::Rules;

/// The number of unhandled rejections that a run remembers, and that one turn notes.
const REJECTIONS_MAX: usize = 16;

fn is_unhandled(machine: &Machine<'_>, rejected: HeapId) -> bool {
    let reason = machine.node_of(&machine.field(rejected, promise::RESULT), Class::Error);
    let is_cancellation = reason.is_some_and(|error| machine.node(error).slots.len() > 1);
    !machine.node(rejected).has(Flags::HANDLED) && !is_cancellation
}

pub(super) struct Scheduler<'s, 'p> {
    pub(super) machine: &'s mut Machine<'p>,
    pub(super) setting: &'s Setting<'s>,
    pub(super) changes: &'s mut Changes,
}

impl<'s, 'p> Scheduler<'s, 'p> {
    #[inline]
    pub(super) fn new(
        machine: &'s mut Machine<'p>,
        setting: &'s Setting<'s>,
        changes: &'s mut Changes,
    ) -> Self {
        Scheduler {
            machine,
            setting,
            changes,
        }
    }

    pub(super) fn rules(&self) -> Rules {
        self.setting.program.rules()
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.changes.table.ledger
    }

    pub(super) fn ledger_mut(&mut self) -> &mut Ledger {
        &mut self.changes.table.ledger
    }

    pub(super) fn deliver(&mut self, input: Input) -> Result<Step<'p>, Abort> {
        let Setting { core, context, .. } = self.setting;
        if core.phase == Phase::Ended {
            return Err(Abort::Failure(ScriptError::ended(context.semantics).into()));
        }
        self.resume_cause(&input);
        let is_own = |call: crate::protocol::CallId| call.run == core.identity.run;
        match input {
            Input::Message {
                body,
                sender: Some(from),
                ..
            } if from.name == reserved::OPERATOR => self.resume(&body),
            Input::Message { body, sender, call } => match self.setting.class {
                Some(class) => self.dispatch(class, &body, sender, call),
                None => self.receive_message(&body, sender, call),
            },
            Input::Reply { call, body, .. } if is_own(call) => {
                self.changes.is_input_final = matches!(&body, Data::Error(error)
                    if error.properties().get(&"passing".into()) == Some(&Data::Boolean(false)));
                self.receive_reply(call.number, &body)
            }
            // Only services report progress, and they have no instance key.
            Input::Progress {
                call,
                sender: Some(from),
                ..
            } if from.key.is_some() && self.has_ledger() && !is_own(call) => {
                self.cancel_handler_of(call, from)
            }
            Input::Progress { call, body, .. } if is_own(call) => {
                self.receive_progress(call.number, &body)
            }
            Input::SourceUpdate {
                watch,
                body,
                source,
                ..
            } if is_own(watch) => self.receive_update(watch.number, &body, source.as_ref()),
            Input::Reply { .. } | Input::Progress { .. } | Input::SourceUpdate { .. } => {
                self.note(Note::Late)
            }
            Input::Timer { timer } => self.receive_timer(timer),
            // The outcome stands, so a cancellation only ends the wait for the remaining work.
            Input::Cancel if self.is_finishing() => Ok(self.runtime_callback("stopFinishing")?),
            Input::Cancel if self.changes.table.ending.is_none() => {
                self.cancel_self()?;
                Ok(Step::Continue)
            }
            Input::Cancel | Input::Start { .. } | Input::Restart { .. } => self.note(Note::Ignored),
        }
    }

    pub(super) fn note(&mut self, note: Note) -> Result<Step<'p>, Abort> {
        self.changes.notes.push(note);
        Ok(Step::Continue)
    }

    /// Processes the events of the job that has just run.
    pub(super) fn after_job(&mut self) -> Result<(), Abort> {
        while !self.machine.state.events.is_empty() {
            self.follow_events();
            self.machine.spend_on_scan(0)?;
            for event in mem::take(&mut self.machine.state.events) {
                match event {
                    Event::Settled(promise) => self.finish_handler(promise)?,
                    Event::Cancelled(error) => self.start_cancellation(error)?,
                    other => self.follow(other),
                }
            }
        }
        Ok(())
    }

    /// Records the events that need not wait for the end of the job.
    pub(super) fn follow_events(&mut self) {
        let mut events = mem::take(&mut self.machine.state.events);
        events.retain(|event| {
            self.follow(*event);
            matches!(event, Event::Settled(_) | Event::Cancelled(_))
        });
        self.machine.state.events = events;
    }

    fn follow(&mut self, event: Event) {
        match event {
            Event::Listeners(promise) => match self.terms(promise) {
                Some(terms) if terms.word == wait::CALL => self.follow_call_listeners(promise),
                _ => self.changes.changed_waits.push(promise),
            },
            Event::Suspended(call) => {
                if let Some(has_generator) = &mut self.changes.has_generator {
                    *has_generator |= self.machine.node(call).class == Class::AsyncGenerator;
                }
                self.changes.table.suspended.push(call);
            }
            Event::Rejected(promise) => self.changes.rejected.push(promise),
            Event::Settled(_) | Event::Cancelled(_) => {}
        }
    }

    /// Decides what happens when no job is left.
    pub(super) fn next_step(&mut self) -> Result<Step<'p>, Abort> {
        self.check_requested_bug()?;
        self.spend_on_table()?;
        self.update_waits()?;
        if self.test_conditions()? {
            return Ok(Step::Continue);
        }
        if let Some(step) = self.continue_cancellations()? {
            if matches!(step, Step::End(End::Completed(_))) && self.is_deleting() {
                self.discard_states()?;
            }
            return Ok(step);
        }
        if self.changes.table.ending.is_some() {
            return Ok(Step::End(End::Waiting));
        }
        if let Some(step) = self.wake_for_module_timers()? {
            return Ok(step);
        }
        if self.is_deleting() {
            return Ok(self.continue_deletion()?);
        }
        let Some(result) = self.result_promise() else {
            return self.fail_stuck_handler();
        };
        let has_methods = self
            .setting
            .class
            .is_some_and(|class| !class.handlers.is_empty());
        match self.machine.outcome(result) {
            Some(_) if self.is_finishing() => Ok(Step::End(End::Waiting)),
            Some(Ok(result)) => self.complete(result),
            Some(Err(thrown)) => self.fail(&thrown),
            None if has_methods || self.can_wake() => Ok(Step::End(End::Waiting)),
            None => {
                let error = self.stuck_error(result);
                self.fail_callback(&error)
            }
        }
    }

    /// Returns whether an input other than a cancellation can still affect the run's waits.
    pub(super) fn can_wake(&self) -> bool {
        self.waking_count() > 0
    }

    /// Like `can_wake`, for a method that blocks its mailbox. The timer of a schedule only adds to that mailbox.
    pub(super) fn can_wake_method(&self) -> bool {
        let count = self.waking_count();
        let table = &self.changes.table;
        if count > table.timers.len() || !self.accounts_for_methods() {
            return count > 0;
        }
        count > table.schedule_timers(|id| Some(self.machine.node(id)))
    }

    fn waking_count(&self) -> usize {
        let table = &self.changes.table;
        let conditions = table.waits.iter();
        let conditions = conditions.filter(|open| open.kind == wait::UNTIL && open.timer.is_none());
        table.wait_count() - conditions.count()
    }

    /// Creates the error for a promise that nothing can settle, with the stack of the innermost call that waits.
    pub(super) fn stuck_error(&mut self, mut promise: HeapId) -> Value<'p> {
        for call in &self.changes.table.suspended {
            let call = self.machine.node(*call);
            if call.slot(coroutine::RESULT).as_node() == Some(promise) {
                promise = call.slot(coroutine::AWAITED).as_node().unwrap_or(promise);
            }
        }
        let message = "the worker awaits a promise that no message, reply or timer can settle";
        let advice = if self.accounts_for_methods() && !self.setting.is_workflow() {
            "; if another method should end this wait, list that one in the option `concurrent`"
        } else {
            ""
        };
        let error = self.coded(codes::STUCK.code, &format!("{message}{advice}"));
        self.machine.capture_awaiters(error, promise);
        Value::Node(error)
    }

    fn complete(&mut self, result: Value<'p>) -> Result<Step<'p>, Abort> {
        let result = self.result_for(self.setting.core.outbox.as_ref(), &result, Data::Undefined);
        match self.machine.caught(result)? {
            Ok(result) => self.conclude(PendingExit::Complete(result)),
            Err(thrown) => self.fail(&thrown),
        }
    }

    /// Handles an error that has not passed through the worker's function, where the runtime tells bugs from refusals.
    pub(super) fn fail_callback(&mut self, thrown: &Value<'p>) -> Result<Step<'p>, Abort> {
        if self.rules().has_workflows() {
            self.request_bug(thrown);
            self.check_requested_bug()?;
        }
        self.fail(thrown)
    }

    /// Handles an error that has left the worker's function or a callback. If the run restarts, the turn is undone.
    pub(super) fn fail(&mut self, thrown: &Value<'p>) -> Result<Step<'p>, Abort> {
        self.check_bug(thrown)?;
        if self.suspend_for_called_bug(thrown) {
            self.check_requested_bug()?;
        }
        if self.setting.core.outbox.is_some() {
            self.mark_partial(None, thrown)?;
        }
        let error = self.machine.uncaught(thrown);
        if self.changes.table.ending.is_some() {
            // The first reason to end stands, and the remaining undos must still run.
            let line = format!("an error occurred while the run was ending: {error}");
            return self.note(Note::Console(line));
        }
        let Setting {
            program,
            definition,
            context,
            ..
        } = self.setting;
        let restarts = definition.options.restart.policy == RestartPolicy::OnFailure
            && !self.changes.is_input_final
            && !program.forbids_restart(
                &definition.name,
                &error,
                context.limits,
                context.semantics,
            );
        self.report_committed_saga(None);
        if restarts {
            Err(Abort::Failure(error.into()))
        } else {
            self.expect_failure_span(thrown);
            let error = self.failure_for_parent(error, thrown)?;
            self.conclude(PendingExit::Failure(None, error))
        }
    }

    /// Ends the run. Sagas that are still open, also in children, first undo their steps.
    fn conclude(&mut self, exit: PendingExit) -> Result<Step<'p>, Abort> {
        let table = &self.changes.table;
        let must_undo = !table.sagas.is_empty()
            || !table.cancelled_children.is_empty()
            || table.calls.iter().any(|call| self.may_undo(call));
        self.report_cut_off_methods(must_undo);
        if !must_undo {
            return Ok(Step::End(exit.into()));
        }
        self.cancel_run(exit)?;
        Ok(Step::Continue)
    }

    /// Removes the records that the next turn does not need.
    pub(super) fn finish(&mut self, end: &mut End) {
        if !self.changes.rejected.is_empty() || !self.changes.table.rejected.is_empty() {
            self.note_rejections();
        }
        if !self.changes.table.suspended.is_empty() {
            self.prune_suspended();
        }
        self.remember_uuids();
        // Most turns of a class leave nothing behind.
        if !self.changes.table.is_empty() {
            self.finish_ledger(*end != End::Waiting);
        }
        if *end != End::Waiting {
            self.finish_run(end);
        } else {
            self.note_special_waits();
        }
    }

    fn finish_ledger(&mut self, has_ended: bool) {
        // This adds to a key space, so it must precede the removal of the spaces that nothing needs.
        self.store_uuids();
        if self.setting.class.is_some() {
            self.store_handler_cause();
            self.prune_handlers();
        } else if !has_ended {
            self.store_cause();
        }
        if !self.ledger().requests.is_empty() {
            if self.changes.must_prune || has_ended {
                self.prune_requests(has_ended);
            }
            // Pruning has reported the requests that it dropped. These are the ones that stay.
            self.report_old_doubts();
        }
        if self.changes.must_prune {
            self.prune_steps();
        }
        let table = &mut self.changes.table;
        let has_work = table.wait_count() > 0;
        let ledger = &mut table.ledger;
        ledger.has_abandoned =
            has_work && (ledger.has_abandoned || self.machine.state.has_abandoned);
        if ledger.requests.is_empty() {
            ledger.last_message_turn = 0;
            if !has_work {
                ledger.library_keys = Records::default();
            }
        }
    }

    /// Removes the calls that are no longer suspended, and sorts the others. Of the calls that the previous turn left
    /// sorted, only those whose nodes this turn has modified can have resumed.
    fn prune_suspended(&mut self) {
        let earlier = self.changes.earlier_calls;
        let mut suspended = mem::take(&mut self.changes.table.suspended);
        let mut candidates = suspended.split_off(earlier.min(suspended.len()));
        suspended.sort_unstable_by_key(|call| call.index());
        for index in self.machine.heap.nodes.written_indices() {
            if let Ok(at) = suspended.binary_search_by_key(&index, |call| call.index()) {
                candidates.push(suspended.remove(at));
            }
        }
        for call in candidates {
            if self.is_suspended(call) {
                let at = suspended.partition_point(|known| known.index() < call.index());
                suspended.insert(at, call);
            } else if self.machine.node(call).class == Class::AsyncGenerator {
                self.machine.node_mut(call).set_flag(Flags::TRACKED, false);
            }
        }
        self.changes.table.suspended = suspended;
    }

    /// The host withdraws the calls that remain, and notifies the callers that have no reply.
    fn finish_run(&mut self, end: &mut End) {
        let table = mem::take(&mut self.changes.table);
        for saga in &table.sagas {
            self.report_pending_undos(saga);
            for step in &saga.in_doubt {
                self.report(step.unresolved(self.setting.program));
            }
        }
        let mut handlers = table.handlers;
        handlers.retain(|handler| !self.is_run(&handler.name));
        self.changes.table = Table {
            calls: table.calls,
            cancelled_children: table.cancelled_children,
            states: table.states,
            handlers,
            questions: table.questions,
            rejected: table.rejected,
            ..Table::default()
        };
        if self.is_deleting() {
            self.changes.table.ledger.cancelled_calls = table.ledger.cancelled_calls;
        }
        let is_step = |entry: &Unresolved| {
            !matches!(
                entry.kind,
                UnresolvedKind::OpenCall | UnresolvedKind::Ambiguous | UnresolvedKind::CutOff
            )
        };
        if let End::Failed(error) = end
            && error.code == CANCELLED
            && self.unresolved().iter().any(is_step)
        {
            error.message.push_str(INCOMPLETE);
        }
    }

    /// Implements the operation `unhandledErrors`.
    pub(super) fn unhandled_errors(&mut self) -> Completion<'p> {
        let rejected = self
            .changes
            .table
            .rejected
            .iter()
            .chain(&self.changes.rejected);
        let unhandled = rejected.filter(|id| is_unhandled(self.machine, **id));
        let errors = unhandled.map(|id| self.machine.node(*id).slot(promise::RESULT).clone());
        let errors: Vec<_> = errors.take(REJECTIONS_MAX).collect();
        self.machine.array_of(errors).map(Value::Node)
    }

    fn note_rejections(&mut self) {
        let machine = &*self.machine;
        let is_unhandled = |id: &HeapId| is_unhandled(machine, *id);
        let remembered = &mut self.changes.table.rejected;
        remembered.retain(is_unhandled);
        let rejected = self.changes.rejected.drain(..).filter(is_unhandled);
        for id in rejected.take(REJECTIONS_MAX) {
            let reason = machine.field(id, promise::RESULT);
            let mut line = describe_reason(&machine.view(&reason));
            if let Some(frame) = machine.uncaught(&reason).stack.first() {
                line.push_str(&format!(" ({}:{})", frame.file, frame.line));
            }
            self.changes.notes.push(Note::Unhandled(line));
            if !self.changes.method_failures.contains(&id) {
                remembered.push(id);
            }
        }
        remembered.drain(..remembered.len().saturating_sub(REJECTIONS_MAX));
    }

    pub(super) fn is_suspended(&self, call: HeapId) -> bool {
        matches!(
            self.machine.coroutine_state(call),
            coroutine::AWAITING | coroutine::RETURNING
        )
    }

    /// Returns the terms of the wait that a promise stands for.
    pub(super) fn terms(&self, promise: HeapId) -> Option<&HeapNode> {
        let terms = self.machine.node(promise).slot(promise::WAIT).as_node()?;
        Some(self.machine.node(terms))
    }

    /// Returns one of the terms of a wait.
    pub(super) fn term(&self, promise: HeapId, at: usize) -> Value<'p> {
        self.terms(promise)
            .map_or(Value::Undefined, |terms| self.machine.load(terms.slot(at)))
    }

    /// Creates a scope inside the current one.
    pub(super) fn new_scope(&mut self, kind: u32) -> Result<HeapId, Trap> {
        let mut node = HeapNode::new(Class::Scope, None).with_word(kind);
        if let Some(parent) = self.machine.state.scope {
            node.set_slot(scope::PARENT, parent);
        }
        self.machine.allocate(node)
    }

    /// Returns a scope and the scopes that enclose it, innermost first.
    pub(super) fn scopes_from(&self, first: Option<HeapId>) -> impl Iterator<Item = HeapId> {
        self.machine.scopes_from(first)
    }

    pub(super) fn is_within(&self, inner: Option<HeapId>, outer: Option<HeapId>) -> bool {
        let Some(outer) = outer else { return true };
        // Parents are older, so the search can stop at the first scope that is not younger.
        let mut scopes = self.scopes_from(inner);
        // Callers test the scopes of many records, each of which they reach through several nodes.
        let is_weighted = self.machine.semantics.meters_scope_walks();
        self.machine.scan(if is_weighted { 96 } else { 4 });
        scopes.find(|id| id.index() <= outer.index()) == Some(outer)
    }

    /// Returns the positions of the records that belong to `scopes`, which are innermost first, in that order.
    pub(super) fn records_of<T>(
        &self,
        scopes: impl Iterator<Item = HeapId>,
        records: impl ExactSizeIterator<Item = T>,
        scope_of: impl Fn(T) -> Option<HeapId>,
    ) -> Vec<usize> {
        if records.len() == 0 || !self.machine.scan(records.len()) {
            return Vec::new();
        }
        let mut found: SmallVec<[(u32, Option<usize>); 8]> =
            scopes.map(|id| (id.index(), None)).collect();
        let (Some(&(youngest, _)), Some(&(oldest, _))) = (found.first(), found.last()) else {
            return Vec::new();
        };
        for (at, record) in records.enumerate() {
            if let Some(index) = scope_of(record).map(HeapId::index)
                && oldest <= index
                && index <= youngest
                && self.machine.scan(4 + 2 * found.len().ilog2() as usize)
                && let Ok(level) = found.binary_search_by(|(known, _)| index.cmp(known))
            {
                found[level].1 = Some(at);
            }
        }
        found.into_iter().filter_map(|(_, at)| at).collect()
    }

    /// Charges for the searches of the table that are not counted one by one, and checks the limit of all searches.
    pub(super) fn spend_on_table(&self) -> Result<(), Trap> {
        let table = &self.changes.table;
        // This list grows with each call that ends within the turn, and its searches are counted.
        let suspended = table.suspended.len();
        let records = table.record_count() - suspended
            + self.unless_indexed(suspended)
            + self.changes.effects.len();
        self.machine.spend_on_scan(records / 8)
    }
}
