//! The spans of messages: commits, deliveries, sends, turns, service calls and timers.
//!
//! Span ids derive from message ids, so one request forms one trace across nodes and failovers. Each processed message
//! has one span (`processing_id`) that is the parent of everything it causes. Only leaders create these spans, and only
//! if the sink is enabled.

use std::sync::Arc;

use cluster::Parcel;
use cluster::action::{SettledEvent, TurnEvent};
use cluster::command::Command;
use cluster::record::{CallRecord, Fact, MessageFate, TurnOutcome};
use transport::span::{Attribute, Span, SpanSink};
use transport::{HopKind, MessageId, ShardId, Stamp};

/// Creates the span of one stage (`hop`) in the handling of a message, such as its commit or delivery.
pub(crate) fn hop(stamp: &Stamp, hop: HopKind, parent: Option<[u8; 8]>, times: (u64, u64)) -> Span {
    Span {
        hop,
        context: stamp.trace.child(stamp.id, hop),
        parent,
        start_unix_nanos: times.0,
        end_unix_nanos: times.1.max(times.0),
        attributes: vec![("troupe.message.id", Attribute::Text(stamp.id.to_string()))],
        links: Vec::new(),
        error: None,
    }
}

/// Returns whether a message's spans are recorded. The gateway samples the traces that it starts. A shard must be
/// deterministic and cannot sample, so traces that start in a shard (schedules, daemons) are sampled here.
pub(crate) fn is_sampled(stamp: &Stamp, sink: &dyn SpanSink) -> bool {
    stamp.trace.is_sampled() && sink.samples(stamp)
}

fn id_of(message: MessageId, hop: HopKind) -> [u8; 8] {
    transport::trace::span_id(message, hop)
}

/// Returns the id of the span in which a message was processed, whether or not a worker handled it.
fn processing_id(message: MessageId) -> [u8; 8] {
    id_of(message, HopKind::Turn)
}

/// Returns a message's parent span: the processing of the message that caused it, or else the trace's root.
fn cause_of(stamp: &Stamp) -> [u8; 8] {
    stamp.cause.map_or(stamp.trace.span_id, processing_id)
}

/// An observer of committed entries.
pub trait CommitObserver<C>: Send + Sync + 'static {
    /// Returns whether the observer needs to be called.
    fn is_enabled(&self) -> bool;

    /// Reports commands that were appended and committed between two Unix times in nanoseconds.
    fn committed(&self, commands: &[C], start_unix_nanos: u64, end_unix_nanos: u64);
}

/// Records the spans of committed commands.
pub struct CommitSpans {
    sink: Arc<dyn SpanSink>,
}

impl CommitSpans {
    /// Creates an observer that records to `sink`.
    #[must_use]
    pub fn new(sink: Arc<dyn SpanSink>) -> Self {
        Self { sink }
    }
}

impl<C: Committed> CommitObserver<C> for CommitSpans {
    fn is_enabled(&self) -> bool {
        self.sink.is_enabled()
    }

    fn committed(&self, commands: &[C], start_unix_nanos: u64, end_unix_nanos: u64) {
        for command in commands {
            command.spans((start_unix_nanos, end_unix_nanos), &*self.sink);
        }
    }
}

/// A command that may have spans.
pub trait Committed: Send + Sync + 'static {
    /// Records the command's spans.
    fn spans(&self, times: (u64, u64), sink: &dyn SpanSink);
}

impl Committed for cluster::SystemCommand {
    fn spans(&self, _times: (u64, u64), _sink: &dyn SpanSink) {}
}

impl Committed for Command {
    fn spans(&self, times: (u64, u64), sink: &dyn SpanSink) {
        match self {
            Command::Send(request)
            | Command::SendExisting(request)
            | Command::Ask(request)
            | Command::AskExisting(request)
            | Command::BusMessage(request) => {
                commit(&request.gateway.stamp, times, sink);
            }
            Command::Start(request) | Command::StartOnce(request) => {
                commit(&request.gateway.stamp, times, sink);
            }
            Command::StartOrSend(request) => commit(&request.start.gateway.stamp, times, sink),
            Command::SendLater(request) => commit(&request.send.gateway.stamp, times, sink),
            Command::Kill(request) => commit(&request.gateway.stamp, times, sink),
            Command::Pause(request) => commit(&request.gateway.stamp, times, sink),
            Command::Schedule(request) => commit(&request.gateway.stamp, times, sink),
            Command::Restart(request) => commit(&request.gateway.stamp, times, sink),
            Command::Resume(request)
            | Command::Decide(request, _)
            | Command::DecideAt(request, ..) => {
                commit(&request.gateway.stamp, times, sink);
            }
            Command::Deliver(deliver) => {
                for (bytes, number) in deliver.parcels.iter().zip(deliver.first..) {
                    if let Ok(parcel) = Parcel::decode(bytes) {
                        let leg = (deliver.source, number);
                        self::deliver(parcel.stamp(), leg, times, sink);
                    }
                }
            }
            _ => {}
        }
    }
}

/// Records the time from append to commit, as a child of the gateway's span.
fn commit(stamp: &Stamp, times: (u64, u64), sink: &dyn SpanSink) {
    if is_sampled(stamp, sink) {
        let parent = id_of(stamp.id, HopKind::Gateway);
        sink.record(hop(stamp, HopKind::Commit, Some(parent), times));
    }
}

/// One shard-to-shard transfer of a message: the sending shard and the message's sequence number from that shard.
pub(crate) type Leg = (ShardId, u64);

/// Records the arrival at the target shard, as a child of the send span.
fn deliver(stamp: &Stamp, leg: Leg, times: (u64, u64), sink: &dyn SpanSink) {
    if is_sampled(stamp, sink) {
        let parent = leg_id(stamp.id, HopKind::Send, leg);
        let mut span = hop(stamp, HopKind::Deliver, Some(parent), times);
        span.context.span_id = leg_id(stamp.id, HopKind::Deliver, leg);
        sink.record(span);
    }
}

fn leg_id(message: MessageId, hop: HopKind, (source, number): Leg) -> [u8; 8] {
    transport::trace::leg_span_id(message, hop, source, number)
}

/// Records the time from sending a message to another shard until that shard acknowledged it.
pub(crate) fn send(stamp: &Stamp, leg: Leg, times: (u64, u64), sink: &dyn SpanSink) {
    if is_sampled(stamp, sink) {
        let mut span = hop(stamp, HopKind::Send, Some(cause_of(stamp)), times);
        span.context.span_id = leg_id(stamp.id, HopKind::Send, leg);
        sink.record(span);
    }
}

/// Records one attempt of a service request, as a child of the span of the whole call.
pub(crate) fn effect(
    stamp: &Stamp,
    service: &str,
    times: (u64, u64),
    error: Option<String>,
    sink: &dyn SpanSink,
) {
    if is_sampled(stamp, sink) {
        let mut span = hop(stamp, HopKind::Effect, Some(processing_id(stamp.id)), times);
        let name = Attribute::Text(service.to_owned());
        span.attributes.push(("troupe.service", name));
        span.error = error;
        sink.record(span);
    }
}

/// Records the span of a message that no worker handled, such as a service call, an output, a subscription or a dead
/// letter. The span starts when the message was sent.
pub(crate) fn settled(event: &SettledEvent, times: (u64, u64), sink: &dyn SpanSink) {
    let stamp = &event.stamp;
    if !is_sampled(stamp, sink) {
        return;
    }
    let is_call = matches!(event.fate, MessageFate::Acknowledged { .. });
    let kind = if is_call {
        HopKind::Effect
    } else {
        HopKind::Turn
    };
    let sent = stamp.time.millis().saturating_mul(1_000_000).min(times.1);
    let mut span = hop(stamp, kind, Some(cause_of(stamp)), (sent, times.1));
    span.context.span_id = processing_id(stamp.id);
    let to = Attribute::Text(event.to.to_string());
    span.attributes.push(("messaging.destination.name", to));
    let (outcome, error) = outcome(&event.fate);
    let outcome = Attribute::Text(outcome.to_owned());
    span.attributes.push(("troupe.outcome", outcome));
    span.error = error;
    sink.record(span);
}

/// Returns the `troupe.outcome` attribute of a message, and its error if it failed.
fn outcome(fate: &MessageFate) -> (&'static str, Option<String>) {
    match fate {
        MessageFate::Applied { .. } => ("ended", None),
        MessageFate::Late => ("late", None),
        MessageFate::Emitted { .. } => ("emitted", None),
        MessageFate::Acknowledged { .. } => ("answered", None),
        MessageFate::DeadLetter { code, .. } => ("dead letter", Some(code.clone())),
        MessageFate::Killed { .. } => ("nothing to kill", None),
        MessageFate::Started { .. } => ("runs already", None),
        MessageFate::Subscribed => ("subscribed", None),
        MessageFate::Unsubscribed => ("unsubscribed", None),
        MessageFate::Repeated => ("repeated", None),
        MessageFate::Withdrawn => ("withdrawn", None),
        _ => ("taken", None),
    }
}

/// Records the root span of a trace that a timer or a deploy started, and that therefore has no gateway span.
pub(crate) fn story_root(stamp: &Stamp, times: (u64, u64), sink: &dyn SpanSink) {
    if is_sampled(stamp, sink) {
        let mut span = hop(stamp, HopKind::Timer, None, times);
        span.context.span_id = stamp.trace.span_id;
        sink.record(span);
    }
}

pub(crate) fn turn(event: &TurnEvent, times: (u64, u64), sink: &dyn SpanSink) {
    let stamp = &event.stamp;
    if !is_sampled(stamp, sink) {
        return;
    }
    let mut span = hop(stamp, HopKind::Turn, Some(cause_of(stamp)), times);
    let worker = Attribute::Text(event.instance.to_string());
    span.attributes.push(("troupe.worker", worker));
    let step = Attribute::Integer(event.step as i64);
    span.attributes.push(("troupe.step", step));
    let instructions = Attribute::Integer(event.instructions as i64);
    span.attributes.push(("troupe.instructions", instructions));
    let mut add = |name, text: String| {
        if !text.is_empty() {
            span.attributes.push((name, Attribute::Text(text)));
        }
    };
    let calls = event.facts.iter().filter_map(|fact| match fact {
        Fact::Call(call) => Some(describe(call)),
        _ => None,
    });
    add(
        "troupe.calls",
        calls.take(CALLS_MAX).collect::<Vec<_>>().join("; "),
    );
    add("troupe.unresolved", event.unresolved.join("; "));
    if let Some(number) = event.answered_call {
        add("troupe.call", format!("#{}", number as u32));
        add(
            "troupe.call.outcome",
            if event.call_error.is_some() {
                "failed"
            } else {
                "succeeded"
            }
            .to_owned(),
        );
        add(
            "troupe.call.error",
            event.call_error.clone().unwrap_or_default(),
        );
    }
    if let TurnOutcome::Suspended(_) = event.outcome {
        add("troupe.outcome", "suspended".to_owned());
    }
    span.error = error_of(event);
    sink.record(span);
}

/// The maximum number of calls that the span of a turn names.
const CALLS_MAX: usize = 16;

/// Describes a call without its arguments, which may be personal data.
fn describe(call: &CallRecord) -> String {
    let parts = [
        // The high bits of the number are flags.
        call.number.map(|number| format!("#{}", number as u32)),
        Some(call.target.clone()),
        call.request.method(),
        call.context
            .step
            .as_ref()
            .map(|step| format!("step={step}")),
        call.context.is_undo.then(|| "undo".to_owned()),
        call.key.map(|_| format!("key={}", call.key_origin())),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn error_of(event: &TurnEvent) -> Option<String> {
    let failure = match &event.outcome {
        TurnOutcome::Failed(failure)
        | TurnOutcome::Trapped(failure)
        | TurnOutcome::Suspended(failure) => Some(failure),
        _ => event.facts.iter().find_map(|fact| match fact {
            Fact::HandlerFailed(failed) => Some(&failed.error),
            _ => None,
        }),
    };
    failure
        .map(|failure| format!("{}: {}", failure.code, failure.message))
        .or_else(|| event.unresolved.first().cloned())
}
