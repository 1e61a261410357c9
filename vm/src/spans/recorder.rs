//! [`Recorder`]: begins and ends the spans of one turn, on a copy of the run's open spans.
//!
//! A run that ends has one outermost span. A class has one for each handler. The remaining work of classes and daemons
//! is divided into *segments*, each of which lasts until nothing inside it is open, so that no trace grows for ever.

use std::sync::Arc;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed, xxh3_128};

use super::TurnSpans;
use crate::protocol::spans::{
    EndedSpan, Ending, OpenSpan, OpenSpans, Operation, Origin, Outermost, Span, SpanContext,
    SpanError, SpanId, SpanKey, Trace, Wait, WaitKind,
};
use crate::protocol::{RunCore, TurnContext};
use js::codes::CANCELLED;

/// The number of open spans of a run. Further ones are left out.
const OPEN_MAX: usize = 1000;
/// The number of those that the script can have created. It may never end them, so the oldest makes room.
const OPEN_CUSTOM_MAX: usize = 500;
/// The number of spans inside an outermost one after which it continues in a new trace.
const TRACE_SPANS_MAX: u32 = 2000;
/// How far the time of a sender's span may be ahead of the turn's.
const AHEAD_US_MAX: u64 = 50_000;
/// The duration from which a wait is announced when it begins.
const LONG_WAIT_US: u64 = 10_000_000;
/// The time from which an input that waits for its turn gets a span.
const DELAY_US_MIN: u64 = 1_000_000;
/// The number of spans from which a run that receives messages quickly no longer announces its waits.
const BUSY_SPANS_MIN: u32 = 16;
/// Distinguishes the keys that derive from ids from those that the script counts.
const DERIVED_KEY: u64 = 1 << 63;

/// The place of a new span.
#[derive(Clone, Copy)]
struct Parent {
    context: SpanContext,
    outermost: Outermost,
}

impl OpenSpan {
    fn as_parent(&self) -> Parent {
        Parent {
            context: self.span.context,
            outermost: self.outermost,
        }
    }
}

pub(crate) struct Recorder {
    pub(super) open: OpenSpans,
    pub(super) ended: Vec<EndedSpan>,
    origin: Origin,
    /// Whether the worker is a class or a daemon.
    has_segments: bool,
    /// Whether an outermost span continues the trace of the input, which a start and a message do.
    continues_origin: bool,
    /// The outermost span of the work that the input continues.
    current: Option<Parent>,
    seed: u64,
    ids: u64,
    /// The spans from this time on have begun in this turn.
    first_us: u64,
    /// Whether the turn has ended a wait that was too short to announce, so that the next one probably is too.
    is_busy: bool,
    /// Whether the next sleep is the backoff of an `attempt`.
    pub(crate) is_backing_off: bool,
    /// Whether the turn was rolled back.
    pub(crate) is_undone: bool,
}

impl Recorder {
    pub(crate) fn new(
        core: &RunCore,
        context: &TurnContext<'_>,
        origin: Origin,
        (has_segments, continues_origin): (bool, bool),
    ) -> Recorder {
        let mut open = core.spans.as_deref().cloned().unwrap_or_default();
        let now_us = context.now_ms.saturating_mul(1000);
        let sent_us = origin.sender.map_or(0, |sender| sender.time_us);
        let sent_us = sent_us.min(now_us.saturating_add(AHEAD_US_MAX));
        open.time_us = open.time_us.max(now_us).max(sent_us);
        // A turn that was rolled back has the same input and step when it is repeated, but another time.
        let turn = (u128::from(context.now_ms) << 64 | u128::from(core.step)).to_le_bytes();
        let identity = [core.identity.run, context.input.unwrap_or_default(), turn];
        let run = open.spans.iter().find(|it| it.span.operation.is_run());
        Recorder {
            current: run.filter(|_| !has_segments).map(OpenSpan::as_parent),
            first_us: open.time_us + 1,
            open,
            ended: Vec::new(),
            origin,
            has_segments,
            continues_origin,
            seed: xxh3_64(identity.as_flattened()),
            ids: 0,
            is_busy: false,
            is_backing_off: false,
            is_undone: false,
        }
    }

    pub(super) fn tick(&mut self) -> u64 {
        self.open.time_us += 1;
        self.open.time_us
    }

    fn new_context(&mut self, trace: Trace) -> SpanContext {
        self.ids += 1;
        let id = xxh3_64_with_seed(&self.ids.to_le_bytes(), self.seed).max(1);
        SpanContext {
            trace,
            id: id.to_le_bytes(),
            time_us: self.tick(),
        }
    }

    fn new_trace(&mut self) -> Trace {
        self.ids += 1;
        let bytes = [self.seed.to_le_bytes(), self.ids.to_le_bytes()];
        Trace {
            id: xxh3_128(bytes.as_flattened()).max(1).to_le_bytes(),
            is_external: false,
        }
    }

    fn position(&self, key: SpanKey) -> Option<usize> {
        self.open.spans.iter().rposition(|open| open.key == key)
    }

    pub(crate) fn is_open(&self, key: SpanKey) -> bool {
        self.position(key).is_some()
    }

    /// Returns whether spans outside any handler or step belong to a segment.
    pub(crate) fn has_segments(&self) -> bool {
        self.has_segments
    }

    /// Returns the outermost span to which the turn belongs so far.
    pub(crate) fn current(&self) -> Option<SpanContext> {
        self.current.map(|parent| parent.context)
    }

    pub(crate) fn operation_mut(&mut self, key: SpanKey) -> Option<&mut Operation> {
        let at = self.position(key)?;
        Some(&mut self.open.spans[at].span.operation)
    }

    /// Begins an outermost span, if the input is sampled.
    fn begin_outermost(&mut self, operation: Operation, is_segment: bool) -> Option<&mut OpenSpan> {
        let source = self.origin.sender.or(self.origin.request)?;
        if self.open.spans.len() >= OPEN_MAX {
            return None;
        }
        let (trace, parent, link) = match std::mem::take(&mut self.continues_origin) {
            true => {
                let parent = self.origin.sender.map(|it| it.id);
                self.record_delay(source.trace, parent, self.origin.sent_ms, 0);
                (source.trace, parent, None)
            }
            false => (
                self.new_trace(),
                None,
                self.open.last_segment.or(Some(source)),
            ),
        };
        let context = self.new_context(trace);
        let key = SpanKey(u64::from_le_bytes(context.id) | DERIVED_KEY);
        self.open.stragglers = 0;
        self.open.spans.push(OpenSpan {
            key,
            span: Span {
                context,
                parent,
                link,
                operation,
            },
            outermost: Outermost {
                key,
                id: context.id,
            },
            descendants: 0,
            is_segment,
        });
        self.open.spans.last_mut()
    }

    /// Begins the span of a run, a handler or a segment, to which the rest of the turn belongs.
    pub(crate) fn begin_current(
        &mut self,
        operation: Operation,
        is_segment: bool,
    ) -> Option<SpanKey> {
        let parent = self.begin_outermost(operation, is_segment)?.as_parent();
        self.current = Some(parent);
        Some(parent.outermost.key)
    }

    /// Begins the span of a run that ends, at its start or at its first input that is sampled.
    pub(crate) fn begin_run(&mut self, is_start: bool) {
        let operation = match is_start {
            true => Operation::Run,
            false => Operation::Rest,
        };
        self.begin_current(operation, false);
    }

    /// Shows in the sender's trace that a message has reached a run, and links to the span of that run.
    pub(crate) fn begin_delivery(&mut self, operation: Operation) {
        let run = self
            .current
            .and_then(|run| self.position(run.outermost.key));
        let (Some(at), Some(sender)) = (run, self.origin.sender) else {
            return;
        };
        let run = &self.open.spans[at].span;
        if run.parent != Some(sender.id) {
            let link = Some(run.context);
            if let Some(open) = self.begin_outermost(operation, true) {
                open.span.link = link;
            }
        }
    }

    /// Makes the rest of the turn belong to the outermost span around an open one.
    pub(super) fn resume(&mut self, at: usize) {
        let OpenSpan {
            span, outermost, ..
        } = &self.open.spans[at];
        let context = SpanContext {
            id: outermost.id,
            ..span.context
        };
        self.current = Some(Parent {
            context,
            outermost: *outermost,
        });
    }

    /// Returns the parent of a span that begins inside `around`, or else outside any span.
    fn parent(&mut self, around: Option<SpanKey>) -> Option<Parent> {
        let current = self.current.map(|current| current.outermost.key);
        if let Some(at) =
            (around.and_then(|key| self.position(key))).or_else(|| self.position(current?))
        {
            self.continue_if_large(at);
            return Some(self.open.spans[at].as_parent());
        }
        if self.current.is_none() || self.open.stragglers >= TRACE_SPANS_MAX {
            let operation = if self.has_segments {
                Operation::Run
            } else {
                Operation::Rest
            };
            self.begin_current(operation, self.has_segments)?;
        }
        self.current
    }

    /// Returns the span to which a message belongs that has no span of its own.
    pub(super) fn context_in(&mut self, around: Option<SpanKey>) -> Option<SpanContext> {
        let parent = self.parent(around)?;
        Some(SpanContext {
            time_us: self.open.time_us,
            ..parent.context
        })
    }

    fn has_open_descendant(&self, key: SpanKey) -> bool {
        let mut spans = self.open.spans.iter();
        spans.any(|open| open.outermost.key == key && open.key != key)
    }

    /// Ends an outermost span that has many descendants, and continues it in a new trace.
    fn continue_if_large(&mut self, at: usize) {
        let OpenSpan {
            key, descendants, ..
        } = self.open.spans[at];
        if descendants < TRACE_SPANS_MAX || self.has_open_descendant(key) {
            return;
        }
        let earlier = self.open.spans[at].span.clone();
        let link = Some(earlier.context);
        self.push_ended(earlier, Ending::Continued, None);
        let trace = self.new_trace();
        let context = self.new_context(trace);
        let open = &mut self.open.spans[at];
        (open.span.context, open.span.parent, open.span.link) = (context, None, link);
        (open.outermost.id, open.descendants) = (context.id, 0);
        self.current = Some(open.as_parent());
    }

    /// Begins a span inside `around`, or else inside the current outermost span.
    pub(crate) fn begin(
        &mut self,
        around: Option<SpanKey>,
        operation: Operation,
    ) -> Option<SpanKey> {
        let parent = self.parent(around)?;
        if self.open.spans.len() >= OPEN_MAX {
            self.open.has_overflowed = true;
            return None;
        }
        match self.position(parent.outermost.key) {
            Some(at) => self.open.spans[at].descendants += 1,
            None => self.open.stragglers += 1,
        }
        let context = self.new_context(parent.context.trace);
        let key = SpanKey(u64::from_le_bytes(context.id) | DERIVED_KEY);
        self.open.spans.push(OpenSpan {
            key,
            span: Span {
                context,
                parent: Some(parent.context.id),
                link: None,
                operation,
            },
            outermost: parent.outermost,
            descendants: 0,
            is_segment: false,
        });
        Some(key)
    }

    /// Begins a span that the script identifies by `key`.
    pub(crate) fn begin_custom(&mut self, around: Option<SpanKey>, key: SpanKey, name: String) {
        let spans = self.open.spans.iter();
        let mut custom = spans.filter(|it| matches!(it.span.operation, Operation::Custom(_)));
        let oldest = custom.next().map(|oldest| oldest.key);
        if let Some(oldest) = oldest.filter(|_| custom.count() + 1 >= OPEN_CUSTOM_MAX) {
            self.end(oldest, Ending::Abandoned, None);
        }
        if self.begin(around, Operation::Custom(name)).is_some()
            && let Some(open) = self.open.spans.last_mut()
        {
            open.key = key;
        }
    }

    fn push_ended(
        &mut self,
        span: Span,
        ending: Ending,
        error: Option<SpanError>,
    ) -> &mut EndedSpan {
        let end_us = self.tick();
        let at = self.ended.len();
        self.ended.push(ended(span, end_us, ending, error));
        &mut self.ended[at]
    }

    /// Ends a span, if it is open.
    pub(crate) fn end(
        &mut self,
        key: SpanKey,
        ending: Ending,
        error: Option<SpanError>,
    ) -> Option<&mut EndedSpan> {
        let open = self.open.spans.remove(self.position(key)?);
        Some(self.push_ended(open.span, ending, error))
    }

    /// Shows the failure of a step whose span was left out, as a span without a duration.
    pub(crate) fn fail_left_out(
        &mut self,
        around: Option<SpanKey>,
        step: String,
        error: SpanError,
    ) {
        if let Some(parent) = self.parent(around) {
            let span = Span {
                context: self.new_context(parent.context.trace),
                parent: Some(parent.context.id),
                link: None,
                operation: Operation::Step(step),
            };
            self.push_ended(span, Ending::Finished, Some(error));
        }
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        self.open.has_overflowed
    }

    /// Moves the end of the last span back to the arrival of the input, if the turn runs much later. Otherwise a pause,
    /// an outage or a backlog would look like a slow server.
    pub(super) fn separate_delay(&mut self, deadline_ms: Option<u64>) {
        let Some(at) = self.ended.len().checked_sub(1) else {
            return;
        };
        let Span {
            context, parent, ..
        } = self.ended[at].span;
        let due_ms = deadline_ms.or(self.origin.sent_ms);
        if let Some(due_us) = self.record_delay(context.trace, parent, due_ms, context.time_us + 1)
        {
            self.ended[at].end_us = due_us;
        }
    }

    /// Adds a span for the time since the input was due, if that is long. Returns the start of that span.
    fn record_delay(
        &mut self,
        trace: Trace,
        parent: Option<SpanId>,
        due_ms: Option<u64>,
        start_us_min: u64,
    ) -> Option<u64> {
        let sent_us = self.origin.sender.map_or(0, |sender| sender.time_us);
        let time_us = due_ms?.saturating_mul(1000).max(sent_us).max(start_us_min);
        if self.open.time_us.saturating_sub(time_us) < DELAY_US_MIN {
            return None;
        }
        let span = Span {
            context: SpanContext {
                time_us,
                ..self.new_context(trace)
            },
            parent,
            link: None,
            operation: Operation::Delay,
        };
        self.push_ended(span, Ending::Finished, None);
        Some(time_us)
    }

    /// Gives an error to the wait that has just timed out.
    pub(crate) fn fail_wait(&mut self, error: SpanError) {
        let mut spans = self
            .ended
            .iter_mut()
            .rev()
            .skip_while(|it| it.span.operation == Operation::Delay);
        let is_wait = |it: &&mut EndedSpan| {
            it.ending == Ending::TimedOut && matches!(it.span.operation, Operation::Wait(_))
        };
        if let Some(wait) = spans.next().filter(is_wait) {
            wait.error = Some(error);
        }
    }

    /// Forgets a span that has no children.
    pub(crate) fn discard(&mut self, key: SpanKey) {
        if let Some(at) = self.position(key) {
            self.open.spans.remove(at);
        }
    }

    /// Forgets the sleep that this turn's timer has ended, because it was the timeout of a step.
    pub(crate) fn discard_alarm(&mut self) {
        if let Some(at) = self.ended.iter().position(|it| is_sleep(&it.span)) {
            self.ended.remove(at);
        }
    }

    /// Returns the wait that began last, if one is open.
    pub(crate) fn last_wait(&self) -> Option<SpanKey> {
        let mut spans = self.open.spans.iter();
        Some(
            spans
                .rfind(|open| matches!(open.span.operation, Operation::Wait(_)))?
                .key,
        )
    }

    /// Ends a wait. One that took no time is left out, and so is a timeout that did not pass.
    pub(crate) fn end_wait(&mut self, key: SpanKey, ending: Ending, received: Option<String>) {
        let Some(at) = self.position(key) else { return };
        if ending != Ending::Abandoned {
            self.resume(at);
        }
        let mut span = self.open.spans.remove(at).span;
        let Operation::Wait(wait) = &mut span.operation else {
            return;
        };
        let waited_us = self.open.time_us.saturating_sub(span.context.time_us);
        let is_sleep = matches!(wait.kind, WaitKind::Sleep | WaitKind::Backoff);
        self.is_busy |=
            wait.kind == WaitKind::Receive && waited_us < LONG_WAIT_US && self.has_waited_often();
        if span.context.time_us >= self.first_us || is_sleep && ending == Ending::Abandoned {
            return;
        }
        wait.received = received;
        let deadline_ms = wait.deadline_ms.filter(|_| ending == Ending::TimedOut);
        let is_received = wait.kind == WaitKind::Receive && ending == Ending::Finished;
        span.link = self
            .origin
            .sender
            .filter(|it| it.trace != span.context.trace && !is_sleep);
        let ending = if is_sleep && ending == Ending::TimedOut {
            Ending::Finished
        } else {
            ending
        };
        self.push_ended(span, ending, None);
        if deadline_ms.is_some() || is_received {
            self.separate_delay(deadline_ms);
        }
    }

    /// Returns whether the run has had so many spans that it is probably a loop over messages.
    fn has_waited_often(&self) -> bool {
        let run = self
            .current
            .and_then(|run| self.position(run.outermost.key));
        run.is_some_and(|at| self.open.spans[at].descendants >= BUSY_SPANS_MIN)
    }

    /// Exports a span without a duration for a long wait, because the open spans of a run are not visible.
    fn announce_wait(&mut self) {
        let spans = &self.open.spans;
        let is_long = |wait: &Wait| {
            let left_us = |at_ms: u64| at_ms.saturating_mul(1000).saturating_sub(self.open.time_us);
            wait.deadline_ms
                .is_none_or(|at_ms| left_us(at_ms) >= LONG_WAIT_US)
        };
        let is_new = |open: &&OpenSpan| {
            open.span.context.time_us >= self.first_us
                && matches!(&open.span.operation, Operation::Wait(wait) if is_long(wait))
        };
        // While a call is open, the wait is probably its timeout.
        let is_calling = |open: &OpenSpan| matches!(open.span.operation, Operation::Request(_));
        // A sleep beside another wait is probably its timeout too.
        if let Some(wait) = spans
            .iter()
            .filter(is_new)
            .min_by_key(|open| is_sleep(&open.span))
            .filter(|_| !self.is_busy && !spans.iter().any(is_calling))
        {
            let mut span = wait.span.clone();
            span.context = self.new_context(span.context.trace);
            self.push_ended(span, Ending::Waiting, None);
        }
    }

    /// Stores the open spans of a run that waits.
    pub(crate) fn store(mut self, core: &mut RunCore) -> TurnSpans {
        self.announce_wait();
        let segments = self.open.spans.iter().filter(|open| open.is_segment);
        let idle = segments.filter(|open| !self.has_open_descendant(open.key));
        for key in idle.map(|open| open.key).collect::<Vec<_>>() {
            let context = self
                .end(key, Ending::Finished, None)
                .map(|it| it.span.context);
            self.open.last_segment = context.filter(|_| self.has_segments);
        }
        let current = self.current();
        let is_needed = !self.open.spans.is_empty() || self.open.last_segment.is_some();
        core.spans = is_needed.then(|| Arc::new(self.open));
        TurnSpans {
            ended: self.ended,
            current,
        }
    }

    /// Ends all spans of a run that has ended.
    pub(crate) fn finish(
        mut self,
        core: &mut RunCore,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> TurnSpans {
        if error.is_some() {
            // A class or a daemon may have failed outside any span.
            self.parent(None);
        }
        let current = self.current();
        core.spans = None;
        self.ended.extend(end_all(self.open, ending, error));
        TurnSpans {
            ended: self.ended,
            current,
        }
    }

    /// Returns the spans that show why a turn was rolled back. `is_input_final` says that the run will not wait for
    /// another input in place of this one, as it does after a dead letter.
    pub(crate) fn roll_back(
        mut self,
        core: &mut RunCore,
        (ending, error): (Ending, SpanError),
        is_input_final: bool,
    ) -> TurnSpans {
        let first_us = self.first_us;
        let is_cause = |it: &&EndedSpan| {
            is_code(&it.span)
                && it
                    .error
                    .as_ref()
                    .is_some_and(|own| error.message.contains(own.own_message()))
        };
        let failed = self.ended.iter().find(is_cause).cloned();
        // On its way out, the error may have begun the undos of a saga, which never run.
        let open = self.open.spans.iter().map(|it| &it.span);
        let spans = open.chain(self.ended.iter().map(|it| &it.span));
        let undos = spans.filter(|span| matches!(span.operation, Operation::Undo(_)));
        let starts = undos
            .map(|undo| undo.context.time_us)
            .filter(|us| *us >= first_us);
        let until_us = failed
            .as_ref()
            .map(|it| it.end_us)
            .or(starts.min())
            .unwrap_or(u64::MAX);
        // The requests were never sent, and the waits never began.
        let is_new =
            |span: &Span| (first_us..until_us).contains(&span.context.time_us) && is_code(span);
        let around = match &failed {
            Some(failed) => Some(failed.span.context),
            None => self.parent(None).map(|parent| parent.context),
        };
        let finished = match is_input_final {
            true => self.take_finished(core, until_us),
            false => Vec::new(),
        };
        self.ended.retain(|it| is_new(&it.span));
        for open in std::mem::take(&mut self.open.spans).into_iter().rev() {
            if is_new(&open.span) {
                self.push_ended(open.span, ending, Some(error.clone()));
            }
        }
        // The span of a message from another trace does not show the error in the run's own.
        let shows_error = |it: &EndedSpan| {
            it.error.as_ref() == Some(&error)
                && around.is_some_and(|around| around.trace == it.span.context.trace)
        };
        let is_shown = failed.is_none() && self.ended.iter().any(shows_error);
        if let Some(around) = around
            .filter(|around| !is_shown && (around.time_us < first_us || self.ended.is_empty()))
        {
            let span = Span {
                context: self.new_context(around.trace),
                parent: Some(around.id),
                link: None,
                operation: Operation::FailedTurn(failed.and_then(|it| step_name(it.span))),
            };
            self.push_ended(span, ending, Some(error));
        }
        self.ended.iter_mut().for_each(|span| span.ending = ending);
        self.ended.extend(finished);
        TurnSpans {
            current: self.current(),
            ended: self.ended,
        }
    }

    /// Removes from the run the earlier spans that its input had ended before the failure. Otherwise they would last
    /// until the turn is repeated, and the time of a suspension would count as theirs.
    fn take_finished(&self, core: &mut RunCore, failed_us: u64) -> Vec<EndedSpan> {
        let is_finished = |it: &&EndedSpan| {
            it.span.context.time_us < self.first_us
                && it.end_us < failed_us
                && matches!(it.ending, Ending::Finished | Ending::TimedOut)
        };
        let finished: Vec<_> = self.ended.iter().filter(is_finished).cloned().collect();
        if let Some(stored) = core.spans.as_mut().filter(|_| !finished.is_empty()) {
            let is_open = |open: &OpenSpan| {
                finished
                    .iter()
                    .all(|it| it.span.context != open.span.context)
            };
            Arc::make_mut(stored).spans.retain(is_open);
        }
        finished
    }
}

fn is_code(span: &Span) -> bool {
    !matches!(span.operation, Operation::Request(_) | Operation::Wait(_))
}

fn step_name(span: Span) -> Option<String> {
    match span.operation {
        Operation::Step(name) => Some(name),
        _ => None,
    }
}

fn is_sleep(span: &Span) -> bool {
    matches!(&span.operation, Operation::Wait(wait) if wait.kind == WaitKind::Sleep)
}

/// A cancellation is not a failure.
fn ended(span: Span, end_us: u64, ending: Ending, error: Option<SpanError>) -> EndedSpan {
    let is_cancelled = error.as_ref().is_some_and(|error| error.kind == CANCELLED);
    EndedSpan {
        span,
        end_us,
        ending: if is_cancelled {
            Ending::Cancelled
        } else {
            ending
        },
        error: error.filter(|_| !is_cancelled),
        record: None,
    }
}

/// Ends the spans of a run, innermost first. Only the outermost ones get its error.
pub(crate) fn end_all(
    open: OpenSpans,
    ending: Ending,
    error: Option<&SpanError>,
) -> Vec<EndedSpan> {
    let spans = open.spans.into_iter().rev().zip(open.time_us + 1..);
    let all = spans.map(|(open, end_us)| match open.outermost.key == open.key {
        true => ended(open.span, end_us, ending, error.cloned()),
        false => ended(open.span, end_us, Ending::Abandoned, None),
    });
    all.collect()
}
