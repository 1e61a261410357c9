//! The spans of waits, and of the time for which an input has waited for its turn.

use super::Recorder;
use super::recorder::is_wait_for;
use crate::protocol::spans::{
    EndedSpan, Ending, OpenSpan, Operation, Span, SpanContext, SpanError, SpanId, SpanKey, Trace,
    Wait, WaitKind,
};

/// The duration from which a wait is announced when it begins.
const LONG_WAIT_US: u64 = 10_000_000;
/// The time from which an input that waits for its turn gets a span.
const DELAY_US_MIN: u64 = 1_000_000;
/// The number of spans from which a run that receives messages quickly no longer announces its waits.
const BUSY_SPANS_MIN: u32 = 16;

impl Recorder {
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
    pub(super) fn record_delay(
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
        let is_sleep = matches!(
            wait.kind,
            WaitKind::Sleep | WaitKind::Backoff | WaitKind::StepTimeout
        );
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
            .filter(|it| it.trace != span.context.trace && !is_sleep)
            .or(span.link);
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
    pub(super) fn announce_wait(&mut self) {
        let spans = &self.open.spans;
        let is_long = |wait: &Wait| {
            let left_us = |at_ms: u64| at_ms.saturating_mul(1000).saturating_sub(self.open.time_us);
            // A suspension has a notice of its own.
            !matches!(wait.kind, WaitKind::StepTimeout | WaitKind::Operator)
                && (wait.deadline_ms).is_none_or(|at_ms| left_us(at_ms) >= LONG_WAIT_US)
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
            .min_by_key(|open| is_wait_for(&open.span, WaitKind::Sleep))
            .filter(|_| !self.is_busy && !spans.iter().any(is_calling))
        {
            let mut span = wait.span.clone();
            span.context = self.new_context(span.context.trace);
            self.push_ended(span, Ending::Waiting, None);
        }
    }
}
