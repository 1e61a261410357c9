//! Spans without a duration that say why a run does not finish.
//!
//! A span is exported when it ends, so a trace lacks exactly the step that an engineer is looking for. Notices change nothing
//! that is stored, so they are the same under every semantics version.

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Recorder;
use crate::protocol::spans::{EndedSpan, Ending, Operation, Span, SpanContext, SpanError, SpanKey};

impl Recorder {
    /// Shows that the step around a span has failed, and will be retried.
    pub(crate) fn note_retry(&mut self, around: Option<SpanKey>, error: SpanError) {
        let operation = Operation::Retry(self.step_name(around));
        self.push_notice(around, operation, Ending::Waiting, Some(error));
    }

    /// Shows that the step around a span waits for an operator.
    pub(crate) fn note_suspension(&mut self, around: Option<SpanKey>, error: SpanError) {
        let operation = Operation::FailedTurn(self.step_name(around));
        self.push_notice(around, operation, Ending::Suspended, Some(error));
    }

    /// Adds a notice for each request that has begun in this turn, and is still open. A child shows its own spans.
    pub(super) fn announce_requests(&mut self) {
        let new = self.open.spans.iter().rev();
        let new = new.take_while(|open| open.span.context.time_us >= self.first_us);
        let requests = new.filter_map(|open| match &open.span.operation {
            Operation::Request(request) if !request.is_child => Some((open.key, request.clone())),
            _ => None,
        });
        for (key, request) in Vec::from_iter(requests) {
            let step = self.step_name(Some(key));
            let operation = Operation::OpenRequest { request, step };
            self.push_notice(Some(key), operation, Ending::Waiting, None);
        }
    }

    fn step_name(&self, around: Option<SpanKey>) -> Option<String> {
        self.name_around(&self.open.spans[self.position(around?)?].span)
    }

    fn push_notice(
        &mut self,
        around: Option<SpanKey>,
        operation: Operation,
        ending: Ending,
        error: Option<SpanError>,
    ) {
        let open = around.and_then(|key| self.position(key));
        let parent = open.map(|at| self.open.spans[at].span.context);
        let Some(parent) = parent.or(self.current()) else {
            return;
        };
        let time_us = self.open.time_us;
        let place = u128::from(time_us) << 64 | self.notices.len() as u128;
        let id = xxh3_64_with_seed(&place.to_le_bytes(), u64::from_le_bytes(parent.id));
        let span = Span {
            context: SpanContext {
                trace: parent.trace,
                id: id.max(1).to_le_bytes(),
                time_us,
            },
            parent: Some(parent.id),
            link: None,
            operation,
        };
        self.notices
            .push(EndedSpan::new(span, time_us, ending, error));
    }
}
