//! Tells turns whether to record the spans of their programs, and passes on the spans that they end.
//!
//! Open spans are part of a run, so the log decides whether they are recorded. Every replica gets the same ended spans,
//! which lets a new leader export what its predecessor has not.

use transport::Stamp;
use vm::spans::{EndedSpan, Ending, Origin, SpanContext, SpanError, Trace};

use crate::entries::action::{Action, SpanBatch};
use crate::entries::outcome::Outcome;
use crate::keys;
use crate::record::{Failure, InstanceRecord, TurnInput};
use crate::shard::state::cache::Instance;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing};

impl Records {
    /// `SetTracing`
    pub(in crate::shard) fn set_tracing(&mut self, is_tracing: bool) -> Outcome {
        self.is_tracing = is_tracing;
        if is_tracing {
            self.store.put(&keys::TRACING, keys::encode_record(&true));
        } else {
            self.store.delete(&keys::TRACING);
        }
        Outcome::Done
    }

    /// Returns the span of the request that began a message's story, if that is traced.
    pub(in crate::shard) fn request_span(&self, stamp: &Stamp) -> Option<SpanContext> {
        (self.is_tracing && stamp.trace.is_sampled()).then(|| SpanContext {
            trace: Trace {
                id: stamp.trace.trace_id,
                is_external: stamp.continues_trace(),
            },
            id: transport::trace::request_span_id(stamp.root),
            time_us: stamp.time.millis().saturating_mul(1000),
        })
    }

    /// Returns where the input of a turn comes from, unless tracing is off.
    pub(super) fn origin_of(&self, trigger: &TurnTrigger) -> Option<Origin> {
        self.is_tracing.then(|| Origin {
            sender: match &trigger.input {
                TurnInput::Start { config: body, .. }
                | TurnInput::Restart { config: body, .. }
                | TurnInput::Message { body, .. }
                | TurnInput::Reply { body, .. } => body.span(),
                _ => None,
            },
            request: self.request_span(&trigger.stamp),
            sent_ms: matches!(
                trigger.input,
                TurnInput::Message { .. } | TurnInput::Reply { .. }
            )
            .then(|| trigger.stamp.time.millis()),
        })
    }

    pub(in crate::shard) fn export_spans(
        &mut self,
        record: &InstanceRecord,
        mut spans: Vec<EndedSpan>,
    ) {
        spans.retain(EndedSpan::is_visible);
        if self.is_tracing && !spans.is_empty() {
            self.actions.push(Action::Spans(SpanBatch {
                instance: record.address.clone(),
                worker: record.worker.clone(),
                run: record.run,
                spans,
            }));
        }
    }

    /// Ends the spans that are still open when a run ends without a last turn, or after one that was rolled back.
    pub(in crate::shard) fn end_spans(
        &mut self,
        instance: &mut Instance,
        ending: Ending,
        failure: Option<&Failure>,
    ) {
        if instance.view().has_spans()
            && let Some(run) = instance.run.as_mut()
        {
            let error = failure.map(|failure| SpanError::new(&failure.code, &failure.message, ""));
            let spans = run.end_spans(self.now_ms, ending, error.as_ref());
            self.export_spans(&instance.record, spans);
        }
    }
}

impl Routing {
    /// Shows in the trace of a run that it has just been paused or resumed.
    pub(super) fn mark_pause(&mut self, instance: &mut Instance) {
        // A run that cannot be loaded must still be paused.
        if self.records.is_tracing && self.load_run(instance).is_ok() {
            let spans = instance
                .view()
                .mark_pause(self.records.now_ms, instance.record.is_paused);
            self.records.export_spans(&instance.record, spans);
        }
    }
}
