//! [`Recorder`]: begins and ends the spans of one turn, on a copy of the run's open spans.
//!
//! A run that ends has one outermost span. A class has one for each handler. The remaining work of actors and daemons
//! is divided into *segments*, each of which lasts until nothing inside it is open, so that no trace grows for ever.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed, xxh3_128};

use crate::protocol::spans::{
    EndedSpan, Ending, OpenSpan, OpenSpans, Operation, Origin, Outermost, Span, SpanContext,
    SpanError, SpanKey, Trace, WaitKind,
};
use crate::protocol::{RunCore, TurnContext};
use js::codes::{CANCELLED, TIMED_OUT};
use js::data::Address;

/// The number of open spans of a run. Further ones are left out.
const OPEN_MAX: usize = 1000;
/// The number of those that the script can have created. It may never end them, so the oldest makes room.
const OPEN_CUSTOM_MAX: usize = 500;
/// The number of spans inside an outermost one after which it continues in a new trace.
const TRACE_SPANS_MAX: u32 = 2000;
/// How far the time of a sender's span may be ahead of the turn's.
const AHEAD_US_MAX: u64 = 50_000;
/// Distinguishes the keys that derive from ids from those that the script counts.
const DERIVED_KEY: u64 = 1 << 63;

/// The place of a new span.
#[derive(Clone, Copy)]
pub(super) struct Parent {
    pub(super) context: SpanContext,
    pub(super) outermost: Outermost,
}

impl OpenSpan {
    fn as_parent(&self) -> Parent {
        Parent {
            context: self.span.context,
            outermost: self.outermost,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Recorder {
    pub(super) open: OpenSpans,
    pub(super) ended: Vec<EndedSpan>,
    /// These are exported only if the turn is committed and the run continues.
    pub(super) notices: Vec<EndedSpan>,
    /// Whether the semantics version has `names_all_spans`, which changes the stored spans.
    pub(crate) names_all: bool,
    /// The address of the instance, if it can have schedules.
    pub(super) actor: Option<Address>,
    pub(super) origin: Origin,
    /// Whether the worker is an actor or a daemon.
    pub(super) has_segments: bool,
    /// Whether the worker is a workflow that is a class. All work outside its methods belongs to the span of its run.
    pub(crate) has_methods_and_run: bool,
    /// Whether an outermost span continues the trace of the input, which a start and a message do.
    continues_origin: bool,
    /// The outermost span of the work that the input continues.
    pub(super) current: Option<Parent>,
    seed: u64,
    ids: u64,
    /// The spans from this time on have begun in this turn.
    pub(super) first_us: u64,
    /// Whether the turn has ended a wait that was too short to announce, so that the next one probably is too.
    pub(super) is_busy: bool,
    /// Whether the next sleep is the backoff of an `attempt`.
    pub(crate) is_backing_off: bool,
    /// The sleeps that the runtime has made in this turn, by the index of their promise.
    pub(crate) internal_sleeps: BTreeMap<u32, WaitKind>,
    /// The first span that the script has ended while a bug was on its way out.
    pub(crate) unwound: Option<SpanContext>,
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
            notices: Vec::new(),
            actor: has_segments.then(|| core.identity.address.clone()),
            names_all: context.semantics.names_all_spans(),
            origin,
            has_segments,
            has_methods_and_run: false,
            continues_origin,
            seed: xxh3_64(identity.as_flattened()),
            ids: 0,
            is_busy: false,
            is_backing_off: false,
            internal_sleeps: BTreeMap::new(),
            unwound: None,
            is_undone: false,
        }
    }

    pub(super) fn tick(&mut self) -> u64 {
        self.open.time_us += 1;
        self.open.time_us
    }

    pub(super) fn new_context(&mut self, trace: Trace) -> SpanContext {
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

    pub(super) fn position(&self, key: SpanKey) -> Option<usize> {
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
        let (trace, parent, link) = if std::mem::take(&mut self.continues_origin) {
            let parent = self.origin.sender.map(|it| it.id);
            self.record_delay(source.trace, parent, self.origin.sent_ms, 0);
            (source.trace, parent, None)
        } else {
            (
                self.new_trace(),
                None,
                self.open.last_segment.or(Some(source)),
            )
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

    /// Begins the span of a method, which links to the span of its workflow's run.
    pub(crate) fn begin_handler(&mut self, operation: Operation) -> Option<SpanKey> {
        let run = self.open_run().map(|at| self.open.spans[at].span.context);
        let key = self.begin_current(operation, false)?;
        let span = &mut self.open.spans.last_mut()?.span;
        span.link = run
            .filter(|it| it.trace != span.context.trace)
            .or(span.link);
        Some(key)
    }

    /// Returns the position of the run's span, in a workflow that has methods.
    fn open_run(&self) -> Option<usize> {
        let mut spans = self.open.spans.iter();
        spans.position(|it| self.has_methods_and_run && it.span.operation.is_run())
    }

    /// Makes the rest of the turn belong to the run again, if a method has woken it. Returns the span of that method if it
    /// is in another trace.
    pub(super) fn return_to_run(&mut self) -> Option<SpanContext> {
        let method = self.current().filter(|_| self.has_methods_and_run)?;
        match self.open_run() {
            Some(at) => self.resume(at),
            None => {
                // The start was not sampled, so the run has no trace to return to.
                let source = self.origin.sender.or(self.origin.request);
                self.continues_origin |= source.is_some_and(|it| it.trace == method.trace);
                self.origin.sent_ms = None;
                self.begin_run(false);
            }
        }
        Some(method).filter(|it| self.current().is_some_and(|run| run.trace != it.trace))
    }

    /// Begins the span of a run that ends, at its start or at its first input that is sampled.
    pub(crate) fn begin_run(&mut self, is_start: bool) {
        let operation = if is_start {
            Operation::Run
        } else {
            Operation::Rest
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
    pub(super) fn parent(&mut self, around: Option<SpanKey>) -> Option<Parent> {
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

    pub(super) fn has_open_descendant(&self, key: SpanKey) -> bool {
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
        let link = around.map_or_else(|| self.return_to_run(), |_| None);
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
                link,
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

    pub(super) fn push_ended(
        &mut self,
        span: Span,
        ending: Ending,
        error: Option<SpanError>,
    ) -> &mut EndedSpan {
        let end_us = self.tick();
        let at = self.ended.len();
        self.ended.push(EndedSpan::new(span, end_us, ending, error));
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

    /// Keeps the error with which the run will fail, possibly after its undos, as the span of a step describes it.
    pub(crate) fn expect_failure(&mut self, error: SpanError) {
        self.open.failure = Some(Box::new(error));
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        self.open.has_overflowed
    }

    /// Forgets a span that has no children.
    pub(crate) fn discard(&mut self, key: SpanKey) {
        if let Some(at) = self.position(key) {
            self.open.spans.remove(at);
        }
    }
}

pub(super) fn is_wait_for(span: &Span, kind: WaitKind) -> bool {
    matches!(&span.operation, Operation::Wait(wait) if wait.kind == kind)
}

impl EndedSpan {
    /// Returns whether the span belongs in a trace.
    #[must_use]
    pub fn is_visible(&self) -> bool {
        match &self.span.operation {
            Operation::Request(request) => request.call.is_some() || !request.is_for_runtime(),
            _ => !is_wait_for(&self.span, WaitKind::StepTimeout),
        }
    }

    /// Derives the ending from the error, if that is a cancellation or a timeout. A cancellation is not a failure.
    pub(super) fn new(span: Span, end_us: u64, ending: Ending, error: Option<SpanError>) -> Self {
        let has_kind = |kind| error.as_ref().is_some_and(|error| error.kind == kind);
        let is_step = matches!(span.operation, Operation::Step(_) | Operation::Try(_));
        let (ending, error) = match ending {
            _ if has_kind(CANCELLED) => (Ending::Cancelled, None),
            Ending::Finished if is_step && has_kind(TIMED_OUT.code) => (Ending::TimedOut, error),
            ending => (ending, error),
        };
        EndedSpan {
            span,
            end_us,
            ending,
            error,
            record: None,
        }
    }
}
