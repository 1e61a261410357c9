//! Reports the handlers, steps, tries, undos and waits of an async worker to the [`Recorder`] of its spans.
//!
//! Nothing here may change the heap or charge the machine, so these functions read nodes directly instead of using the
//! scheduler's searches. Each returns at once if the turn is not traced.

use std::cell::RefMut;

use super::{Changes, Scheduler, Setting};
use crate::protocol::Effect;
use crate::protocol::spans::{CAUSE_SEPARATOR, SpanKey};
use crate::spans::{
    Ending, Operation, Recorder, SpanContext, SpanError, Wait, WaitKind, is_schedule_probe,
};
use js::bytecode::standard::FileOrigin;
use js::data::value::{HeapId, Value};
use js::data::{Data, FunctionIndex};
use js::image::layout::{scope, wait};
use js::image::{Class, Key, Slot, view};
use js::machine::Machine;
use js::text::Text;

/// The number of scopes that are searched for an enclosing span.
const DEPTH_MAX: usize = 256;
/// The maximum length of a predicate's source text, in bytes.
const CONDITION_BYTES_MAX: usize = 160;
/// The maximum length of the texts of an error that are read, in UTF-16 code units.
const ERROR_LENGTH_MAX: usize = 2048;
/// The number of errors that are read from a chain of causes.
const CAUSES_MAX: usize = 4;
/// The number of properties that are read from a thrown object that is not an error.
const FIELDS_MAX: usize = 8;

/// The properties with which the runtime's `telemetry/opentelemetry.ts` marks a context.
const ACTIVE: &str = "troupeActiveSpan";
const STARTED: &str = "troupeStartedSpan";
const ENDED: &str = "troupeEndedSpan";

fn own_property<'m>(machine: &'m Machine<'_>, object: HeapId, name: &str) -> Option<&'m Slot> {
    let key = Key::from(name);
    Some(&machine.node(object).properties.get(key.slot())?.value)
}

fn key_in(machine: &Machine<'_>, object: HeapId, name: &str) -> Option<SpanKey> {
    Some(SpanKey(
        own_property(machine, object, name)?.as_number()? as u64
    ))
}

/// Returns the innermost open span around a scope.
fn span_around(
    machine: &Machine<'_>,
    changes: &Changes,
    recorder: &Recorder,
    scope: Option<HeapId>,
) -> Option<SpanKey> {
    let scopes = std::iter::successors(scope, |id| machine.node(*id).slot(scope::PARENT).as_node());
    let mut keys = scopes.take(DEPTH_MAX).filter_map(|id| {
        let custom = || {
            key_in(
                machine,
                machine.node(id).slot(scope::CONTEXT).as_node()?,
                ACTIVE,
            )
        };
        changes.table.anchors.get(id).or_else(custom)
    });
    keys.find(|key| recorder.is_open(*key))
}

fn short(text: &Text) -> String {
    text.slice(0, text.len().min(ERROR_LENGTH_MAX))
        .to_string_lossy()
}

/// Returns the message of an error, or else a thrown value's own properties that are strings or numbers.
fn message_of(machine: &Machine<'_>, thrown: &Slot) -> Option<String> {
    let Some(object) = thrown.as_node() else {
        return primitive_text(thrown);
    };
    if let Some(message) = machine.plain_text(object, "message") {
        return Some(short(message));
    }
    let properties = machine.node(object).properties.iter().take(FIELDS_MAX);
    let fields: Vec<String> = properties
        .filter_map(|it| {
            Some(format!(
                "{}: {}",
                short(it.key.as_text()?),
                primitive_text(&it.value)?
            ))
        })
        .collect();
    (!fields.is_empty()).then(|| fields.join(", "))
}

fn primitive_text(value: &Slot) -> Option<String> {
    let number = || value.as_number().map(|it| it.to_string());
    value.as_text().map(short).or_else(number)
}

fn error_of(machine: &Machine<'_>, thrown: &Value<'_>) -> SpanError {
    let field = |name| Some(short(machine.plain_text(thrown.as_node()?, name)?));
    let kind = field("code").or_else(|| field("name"));
    let thrown = Slot::from(*thrown);
    let chain = std::iter::successors(Some(&thrown), |error| {
        own_property(machine, error.as_node()?, "cause")
    });
    let mut messages = chain.take(CAUSES_MAX).map(|it| message_of(machine, it));
    let mut message = (messages.next().flatten())
        .unwrap_or_else(|| "a value that is not an error was thrown".to_owned());
    for cause in messages.flatten() {
        if !message.contains(&cause) {
            message = format!("{message}{CAUSE_SEPARATOR}{cause}");
        }
    }
    SpanError::new(
        kind.as_deref().unwrap_or("_OTHER"),
        &message,
        &field("stack").unwrap_or_default(),
    )
}

/// Begins or ends a span that the script has created with OpenTelemetry's API, if `context` reports one.
pub(super) fn observe_context(
    machine: &Machine<'_>,
    changes: &Changes,
    recorder: &mut Recorder,
    context: HeapId,
) -> Option<()> {
    if let Some(record) = own_property(machine, context, ENDED).and_then(Slot::as_node) {
        let ending = own_property(machine, record, "isCancelled")
            .map_or(Ending::Finished, |_| Ending::Cancelled);
        let ended = recorder.end(key_in(machine, record, "key")?, ending, None)?;
        ended.record = Some(view(&|id| Some(machine.node(id)), &record.into()));
        let ended = ended.span.context;
        if machine.pending_engine_error().is_some() {
            recorder.unwound.get_or_insert(ended);
        }
        return Some(());
    }
    let record = own_property(machine, context, STARTED)?.as_node()?;
    let chosen = key_in(machine, record, "parent").filter(|key| recorder.is_open(*key));
    let around = chosen.or_else(|| span_around(machine, changes, recorder, machine.state.scope));
    let name = machine.plain_text(record, "name")?.to_string_lossy();
    recorder.begin_custom(around, key_in(machine, record, "key")?, name);
    Some(())
}

impl<'s, 'p> Scheduler<'s, 'p> {
    #[inline]
    fn recorder(&self) -> Option<RefMut<'s, Recorder>> {
        let setting: &'s Setting<'s> = self.setting;
        Some(setting.observers.spans?.borrow_mut())
    }

    /// Begins the span that a scope stands for.
    #[inline]
    pub(super) fn begin_span(&mut self, scope: HeapId, operation: impl FnOnce() -> Operation) {
        if let Some(mut recorder) = self.recorder() {
            let around = span_around(self.machine, self.changes, &recorder, Some(scope));
            self.changes
                .table
                .anchors
                .add(scope, recorder.begin(around, operation()));
        }
    }

    #[inline]
    pub(super) fn begin_handler_span(
        &mut self,
        scope: HeapId,
        message: &Data,
        operation: impl FnOnce() -> Operation,
    ) {
        if let Some(mut recorder) = self.recorder()
            && !(recorder.names_all && is_schedule_probe(message))
        {
            self.changes
                .table
                .anchors
                .add(scope, recorder.begin_handler(operation()));
        }
    }

    /// Begins the span of a try, if the current scope is that of an `attempt` that has `retry`.
    pub(super) fn begin_try_span(&mut self) {
        let scope = self
            .machine
            .state
            .scope
            .filter(|_| self.setting.observers.spans.is_some());
        let attempts = &self.changes.table.attempts;
        let attempt = scope.and_then(|scope| attempts.iter().rfind(|it| it.scope == scope));
        if let Some(attempt) = attempt.filter(|it| it.policy.is_some()) {
            let scope = attempt.scope;
            let number = attempt.failures + 1;
            self.begin_span(scope, || Operation::Try(number));
        }
    }

    /// Ends the span that a scope stands for, if it has one.
    #[inline]
    pub(super) fn end_span(&mut self, scope: Option<HeapId>, thrown: Option<&Value<'p>>) {
        if let Some(mut recorder) = self.recorder()
            && let Some(key) = scope.and_then(|scope| self.changes.table.anchors.remove(scope))
        {
            recorder.end(
                key,
                Ending::Finished,
                thrown.map(|it| error_of(self.machine, it)),
            );
        }
    }

    /// Makes the run's span show an error that has left the worker's function, with its class and causes.
    pub(super) fn expect_failure_span(&self, thrown: &Value<'p>) {
        if let Some(mut recorder) = self.recorder() {
            recorder.expect_failure(error_of(self.machine, thrown));
        }
    }

    /// Reports the failure of a step, if it began while too many spans were open.
    pub(super) fn report_left_out_step(
        &self,
        scope: Option<HeapId>,
        thrown: &Value<'p>,
        name: &str,
    ) {
        if let Some(mut recorder) = self.recorder().filter(|it| it.has_overflowed())
            && scope.is_some_and(|scope| self.changes.table.anchors.get(scope).is_none())
        {
            let around = span_around(self.machine, self.changes, &recorder, scope);
            recorder.fail_left_out(around, name.to_owned(), error_of(self.machine, thrown));
        }
    }

    /// Leaves out the span of a step or an undo that does not run.
    pub(super) fn discard_span(&mut self, scope: Option<HeapId>) {
        if let Some(mut recorder) = self.recorder()
            && let Some(key) = scope.and_then(|scope| self.changes.table.anchors.remove(scope))
        {
            recorder.discard(key);
        }
    }

    /// Gives the span of the running undo the name of its step.
    pub(super) fn name_undo_span(&mut self, name: impl FnOnce(&Self) -> String) {
        if let Some(mut recorder) = self.recorder()
            && let Some(key) = self
                .machine
                .state
                .scope
                .and_then(|it| self.changes.table.anchors.get(it))
            && let Some(Operation::Undo(step)) = recorder.operation_mut(key)
        {
            *step = Some(name(self));
        }
    }

    /// Names the running undo, if it has no name yet. The runtime begins its task under the step's name.
    pub(super) fn name_undo_task(&mut self, scope: HeapId, name: &Text) {
        if let Some(mut recorder) = self
            .recorder()
            .filter(|it| it.names_all && !name.is_empty())
            && let Some(key) = span_around(self.machine, self.changes, &recorder, Some(scope))
            && let Some(Operation::Undo(step @ None)) = recorder.operation_mut(key)
        {
            *step = Some(name.to_string_lossy());
        }
    }

    /// Shows that the current step has failed with `failure`, and waits for another attempt.
    pub(super) fn note_retry_span(&self, failure: &Value<'p>) {
        if let Some(mut recorder) = self.recorder() {
            let around = span_around(
                self.machine,
                self.changes,
                &recorder,
                self.machine.state.scope,
            );
            recorder.note_retry(around, error_of(self.machine, failure));
        }
    }

    /// Shows that the current step is suspended with `error`, for which it waits in the sleep `promise`.
    pub(super) fn note_suspension_span(&self, promise: HeapId, error: &Value<'p>) {
        if let Some(mut recorder) = self.recorder() {
            let around = span_around(
                self.machine,
                self.changes,
                &recorder,
                self.machine.state.scope,
            );
            recorder.note_suspension(around, error_of(self.machine, error));
            if recorder.names_all {
                recorder
                    .internal_sleeps
                    .insert(promise.index(), WaitKind::Operator);
            }
        }
    }

    /// Notes the purpose of a new sleep if the runtime has made it, which it does only for backoffs and steps' timeouts.
    pub(super) fn classify_sleep_span(&mut self, promise: HeapId) {
        if let Some(mut recorder) = self.recorder()
            && let Some(caller) = self.machine.running_functions().next()
            && (self.machine.code.details(caller))
                .is_some_and(|it| it.origin == FileOrigin::Runtime)
        {
            let kind = if std::mem::take(&mut recorder.is_backing_off) {
                WaitKind::Backoff
            } else {
                WaitKind::StepTimeout
            };
            recorder.internal_sleeps.insert(promise.index(), kind);
        }
    }

    /// Makes the next sleep the backoff of an `attempt`.
    pub(super) fn expect_backoff_span(&mut self) {
        if let Some(mut recorder) = self.recorder() {
            recorder.is_backing_off = true;
        }
    }

    /// Begins the span of a request, and returns the span that its receiver continues.
    #[inline]
    pub(super) fn begin_request_span(
        &mut self,
        scope: Option<HeapId>,
        effect: &Effect,
    ) -> Option<SpanContext> {
        let mut recorder = self.recorder()?;
        let around = span_around(self.machine, self.changes, &recorder, scope);
        recorder.send(around, effect, false)
    }

    /// Ends the span of the call at this position, which gets no reply.
    pub(super) fn end_request_span(&mut self, at: usize, is_timeout: bool) {
        if let Some(mut recorder) = self.recorder() {
            recorder.end_unanswered(
                self.call_id(&self.changes.table.calls[at]).number,
                is_timeout,
            );
        }
    }

    pub(super) fn begin_wait_span(&mut self, promise: HeapId, kind: u32) {
        let Some(mut recorder) = self.recorder() else {
            return;
        };
        let kind = match kind {
            wait::RECEIVE => WaitKind::Receive,
            wait::UNTIL => WaitKind::Until,
            wait::VALUE => WaitKind::Value,
            _ => (recorder.internal_sleeps.remove(&promise.index())).unwrap_or(WaitKind::Sleep),
        };
        let around = span_around(
            self.machine,
            self.changes,
            &recorder,
            self.scope_of(promise),
        );
        // Such a wait is the time between two segments.
        if around.is_none() && recorder.has_segments() && kind != WaitKind::Backoff {
            return;
        }
        let wait = Wait {
            kind,
            deadline_ms: self
                .term(promise, wait::DEADLINE)
                .as_number()
                .map(|at_ms| at_ms as u64),
            condition: self.source_of(&self.term(promise, wait::FUNCTION)),
            received: None,
        };
        let key = recorder.begin(around, Operation::Wait(Box::new(wait)));
        self.changes.table.anchors.add(promise, key);
    }

    #[inline]
    pub(super) fn end_wait_span(
        &mut self,
        promise: HeapId,
        ending: Ending,
        received: impl FnOnce() -> Option<String>,
    ) {
        if let Some(mut recorder) = self.recorder()
            && let Some(key) = self.changes.table.anchors.remove(promise)
        {
            recorder.end_wait(key, ending, received());
        }
    }

    pub(super) fn fail_wait_span(&self, error: HeapId) {
        if let Some(mut recorder) = self.recorder() {
            recorder.fail_wait(error_of(self.machine, &Value::Node(error)));
        }
    }

    /// Returns the start of the source text of a function in the script's own files, on one line.
    fn source_of(&self, function: &Value<'p>) -> Option<String> {
        let closure = self.machine.node_of(function, Class::Closure)?;
        let code = self.machine.code;
        let index = FunctionIndex(self.machine.node(closure).word);
        code.details(index)
            .filter(|details| details.origin == FileOrigin::Script)?;
        let text = self
            .setting
            .program
            .sources()
            .slice(code.function(index).span);
        let words: Vec<&str> = text[..text.floor_char_boundary(CONDITION_BYTES_MAX)]
            .split_whitespace()
            .collect();
        Some(words.join(" "))
    }
}
