//! The spans of a write request: one for the runtime's trace, and one for the program's.

use cluster::command::{Command, StreamMessage};
use transport::{Address, Attribute, HopKind, Span, SpanSink, Stamp};

use crate::gateway::{Delivery, GatewayError, unix_nanos};
use crate::telemetry::{ClientRequest, OtlpSink};

/// Records the request's spans on drop, so that the message's later spans have a parent even if the client disconnects.
pub(super) struct RequestSpan<'a> {
    sink: &'a OtlpSink,
    action: &'static str,
    to: &'a Address,
    stamp: Stamp,
    caller: Option<[u8; 8]>,
    start_unix_nanos: u64,
    /// The code and the message of the error.
    error: Option<(String, String)>,
}

fn action_of(command: &Command) -> &'static str {
    match command {
        Command::Start(_) | Command::StartOnce(_) | Command::StartOrSend(_) => "start",
        Command::Ask(_) | Command::AskExisting(_) => "call",
        Command::Kill(_) => "kill",
        Command::Cancel(_) => "cancel",
        Command::Pause(request) if request.paused => "pause",
        Command::Pause(_) | Command::Resume(_) | Command::Decide(..) | Command::DecideAt(..) => {
            "resume"
        }
        Command::Restart(_) => "restart",
        Command::Read(_) | Command::Watch(_) | Command::Unwatch(_) => "read",
        Command::Send(_)
        | Command::SendExisting(_)
        | Command::SendLater(_)
        | Command::BusMessage(_) => "send",
        _ => "manage",
    }
}

impl<'a> RequestSpan<'a> {
    /// Starts the span, if the trace is sampled.
    pub(super) fn start(
        sink: Option<&'a OtlpSink>,
        (to, stamp): (&'a Address, &Stamp),
        delivery: &Delivery,
        command: &Command,
    ) -> Option<Self> {
        Some(RequestSpan {
            sink: sink.filter(|_| stamp.trace.is_sampled())?,
            action: action_of(command),
            to,
            stamp: stamp.clone(),
            caller: delivery.trace.as_ref().map(|caller| caller.span_id),
            start_unix_nanos: unix_nanos(),
            error: None,
        })
    }

    /// Records the span of a message that the gateway has read from a stream, and that a shard has now accepted.
    pub(super) fn record_accepted(
        sink: &'a OtlpSink,
        message: &'a StreamMessage,
        caller: Option<[u8; 8]>,
    ) {
        drop(RequestSpan {
            sink,
            action: "send",
            to: &message.to,
            stamp: message.stamp.clone(),
            caller,
            start_unix_nanos: message.stamp.time.millis().saturating_mul(1_000_000),
            error: None,
        });
    }

    pub(super) fn end(mut self, error: Option<&GatewayError>) {
        self.error = error.map(|error| (error.code().to_owned(), error.to_string()));
    }
}

impl Drop for RequestSpan<'_> {
    fn drop(&mut self) {
        let (action, to, stamp) = (self.action, self.to, &self.stamp);
        let (code, error) = self.error.take().unzip();
        let span = Span {
            hop: HopKind::Gateway,
            context: stamp.trace.child(stamp.id, HopKind::Gateway),
            parent: self.caller,
            start_unix_nanos: self.start_unix_nanos,
            end_unix_nanos: unix_nanos(),
            attributes: vec![
                (
                    "messaging.destination.name",
                    Attribute::Text(to.to_string()),
                ),
                ("troupe.message.id", Attribute::Text(stamp.id.to_string())),
            ],
            links: Vec::new(),
            error,
        };
        if self.sink.has_programs() {
            let request = ClientRequest { action, to, stamp };
            self.sink
                .record_request(&request, &span, &code.unwrap_or_default());
        }
        if self.sink.is_enabled() {
            self.sink.record(span);
        }
    }
}
