//! Ends, marks or transfers the open spans of a run outside a turn.

use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Worker;
use crate::protocol::spans::{OpenSpan, OpenSpans};
use crate::spans::{EndedSpan, Ending, Operation, Span, SpanContext, SpanError, end_all};

impl Worker {
    /// Returns whether the run is traced.
    #[must_use]
    pub fn has_spans(&self) -> bool {
        self.core.spans.is_some()
    }

    /// Ends all open spans, because the run ends or is no longer traced.
    pub fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        let Some(mut open) = self.core.spans.take().map(Arc::unwrap_or_clone) else {
            return Vec::new();
        };
        if let Some(table) = self.tasks.as_mut().and_then(|tasks| tasks.table.as_mut()) {
            Arc::make_mut(table).anchors = Default::default();
        }
        open.time_us = open.time_us.max(now_ms.saturating_mul(1000));
        end_all(open, ending, error)
    }

    /// Returns a span without a duration inside each open run or handler, to show that it is paused or resumed.
    #[must_use]
    pub fn mark_pause(&self, now_ms: u64, is_paused: bool) -> Vec<EndedSpan> {
        let Some(open) = &self.core.spans else {
            return Vec::new();
        };
        let time_us = open.time_us.max(now_ms.saturating_mul(1000));
        let outermost = open.spans.iter().filter(|it| it.outermost.key == it.key);
        let marks = outermost.map(|around| {
            let SpanContext {
                trace, id: parent, ..
            } = around.span.context;
            let id = xxh3_64_with_seed(&parent, now_ms << 1 | u64::from(is_paused));
            EndedSpan {
                span: Span {
                    context: SpanContext {
                        trace,
                        id: id.max(1).to_le_bytes(),
                        time_us,
                    },
                    parent: Some(parent),
                    link: None,
                    operation: if is_paused {
                        Operation::Pause
                    } else {
                        Operation::Resume
                    },
                },
                end_us: time_us,
                ending: Ending::Finished,
                error: None,
                record: None,
            }
        });
        marks.collect()
    }

    /// Takes over the open spans of the run that has migrated to this one, and ends those whose code it has left.
    pub fn inherit_spans(&mut self, earlier: &Worker, now_ms: u64) -> Vec<EndedSpan> {
        self.core.spans.clone_from(&earlier.core.spans);
        let (Some(open), Some(tasks)) = (&mut self.core.spans, &self.tasks) else {
            return Vec::new();
        };
        let open = Arc::make_mut(open);
        let is_left = |it: &mut OpenSpan| match it.span.operation {
            Operation::Run
            | Operation::Rest
            | Operation::Schedule(_)
            | Operation::Request(_)
            | Operation::Custom(_) => false,
            _ => !it.is_segment && !tasks.table().anchors.contains(it.key),
        };
        let left = OpenSpans {
            spans: open.spans.extract_if(.., is_left).collect(),
            time_us: open.time_us.max(now_ms.saturating_mul(1000)),
            ..OpenSpans::default()
        };
        let mut ended = end_all(left, Ending::Migrated, None);
        ended.iter_mut().for_each(|it| it.ending = Ending::Migrated);
        ended
    }
}
