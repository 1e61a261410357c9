//! The spans that describe a program in a trace: its runs, handlers, steps, requests and waits.
//!
//! Open spans are stored with their run, so they survive waits and failovers. Variants are only ever appended.

use serde::{Deserialize, Serialize};

use js::data::{Address, Data};
use js::error::ScriptError;

/// The maximum length of an error's message or stack in a span, in bytes.
const ERROR_BYTES_MAX: usize = 2048;

/// Precedes the message of an error's `cause`.
pub(crate) const CAUSE_SEPARATOR: &str = "; caused by: ";

/// The id of a span within its trace.
pub type SpanId = [u8; 8];

/// A trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// Its id.
    pub id: [u8; 16],
    /// Whether a client started it, and so has decided that it is sampled.
    pub is_external: bool,
}

/// A span, as its children and links refer to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanContext {
    /// Its trace.
    pub trace: Trace,
    /// Its id.
    pub id: SpanId,
    /// Its start, in microseconds since 1970. The microseconds only order the spans of one millisecond.
    pub time_us: u64,
}

/// Where the input of a turn comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The span that sent it, if that is recorded.
    pub sender: Option<SpanContext>,
    /// The span of the request that led to it, if that request is sampled.
    pub request: Option<SpanContext>,
    /// When it was sent, in milliseconds since 1970, if it is a message or a reply.
    pub sent_ms: Option<u64>,
}

/// The part of a program that a span describes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Operation {
    /// A run, or one part of a run that has no end.
    Run,
    /// The handling of a message.
    Handler {
        /// The method, or the `type` of the message.
        name: Option<String>,
        /// Whether the sender waits for a reply.
        is_call: bool,
    },
    /// A step with this name.
    Step(String),
    /// An undo, with the name of its step if it has one.
    Undo(Option<String>),
    /// One try of a step or an `attempt` that has `retry`, counted from 1.
    Try(u32),
    /// A call, a one-way message or a child.
    Request(Box<Request>),
    /// A wait for something other than a reply.
    Wait(Box<Wait>),
    /// A span with this name that the script created with OpenTelemetry's API.
    Custom(String),
    /// A turn that failed outside any span that it began, with the name of the step in which it failed.
    FailedTurn(Option<String>),
    /// The time for which an input waited for its turn.
    Delay,
    /// The moment at which an operator pauses the run.
    Pause,
    /// The moment at which that pause ends.
    Resume,
    /// The rest of a run whose start was not traced.
    Rest,
    /// The work of an actor that begins by sending the scheduled call of this method.
    Schedule(String),
    /// The moment at which a step with this name begins to wait for another attempt.
    Retry(Option<String>),
    /// The moment at which a request is made. It is exported only if the request stays open.
    OpenRequest {
        /// The request, whose span is the parent.
        request: Box<Request>,
        /// The name of its step.
        step: Option<String>,
    },
}

impl Operation {
    /// Returns whether this is a run or a part of one.
    #[must_use]
    pub fn is_run(&self) -> bool {
        matches!(
            self,
            Operation::Run | Operation::Rest | Operation::Schedule(_)
        )
    }
}

/// A call, a one-way message or a child.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Request {
    /// The recipient.
    pub target: Address,
    /// The `type` of the message, or the method of an HTTP request.
    pub method: Option<String>,
    /// The URL of an HTTP request, without its user, password and query.
    pub url: Option<String>,
    /// The number of the call, if the run waits for a reply.
    pub call: Option<u64>,
    /// The number of the attempt, from 1.
    pub attempt: u32,
    /// The HTTP status of the response, once it has arrived.
    pub status: Option<u16>,
    /// Whether it starts a child.
    pub is_child: bool,
    /// Whether a command tree made it while undoing a saga.
    pub is_undo: bool,
}

/// A wait for something other than a reply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Wait {
    /// Its kind.
    pub kind: WaitKind,
    /// When it ends at the latest, in milliseconds since 1970.
    pub deadline_ms: Option<u64>,
    /// The source text of its predicate.
    pub condition: Option<String>,
    /// The `type` of the message that ended it.
    pub received: Option<String>,
}

/// The kind of a [`Wait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WaitKind {
    /// For a message.
    Receive,
    /// For a time.
    Sleep,
    /// For the next try.
    Backoff,
    /// For a condition.
    Until,
    /// For a value of another instance.
    Value,
    /// For the `timeout` of a step. The script has no such wait, so its span is not exported.
    StepTimeout,
    /// For an operator to resume the run.
    Operator,
}

/// A span that has begun.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Span {
    /// Its trace, id and start.
    pub context: SpanContext,
    /// Its parent, unless it is the root of its trace.
    pub parent: Option<SpanId>,
    /// A related span, usually in another trace.
    pub link: Option<SpanContext>,
    /// The operation that it describes.
    pub operation: Operation,
}

/// A span that has ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndedSpan {
    /// The span.
    pub span: Span,
    /// Its end, in microseconds since 1970.
    pub end_us: u64,
    /// How it ended.
    pub ending: Ending,
    /// Its error, if it failed.
    pub error: Option<SpanError>,
    /// For [`Operation::Custom`], the `SpanRecord` of the runtime's `telemetry/opentelemetry.ts`.
    pub record: Option<Data>,
}

/// How a span ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// With a result or an error.
    Finished,
    /// Nothing waits for it any more.
    Abandoned,
    /// It was cancelled.
    Cancelled,
    /// Its time ran out.
    TimedOut,
    /// Its run was killed.
    Killed,
    /// Its run was replaced by a new one.
    Restarted,
    /// Its turn failed and was rolled back.
    RolledBack,
    /// Its turn was rolled back, and the run is suspended.
    Suspended,
    /// Its run has moved to another program, which waits elsewhere.
    Migrated,
    /// It continues in another trace, because this one is large.
    Continued,
    /// It has not ended. This span without a duration shows that its run waits.
    Waiting,
}

/// The error of a span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanError {
    /// The code of the error, or else its class.
    pub kind: String,
    /// The message.
    pub message: String,
    /// The stack, which may be empty.
    pub stack: String,
}

impl SpanError {
    /// Creates an error, shortening its texts.
    #[must_use]
    pub fn new(kind: &str, message: &str, stack: &str) -> SpanError {
        let short = |text: &str| text[..text.floor_char_boundary(ERROR_BYTES_MAX)].to_owned();
        SpanError {
            kind: short(kind),
            message: short(message),
            stack: short(stack),
        }
    }

    /// Returns the message without those of the causes.
    pub(crate) fn own_message(&self) -> &str {
        (self.message.split_once(CAUSE_SEPARATOR)).map_or(&self.message, |(own, _)| own)
    }
}

impl From<&ScriptError> for SpanError {
    fn from(error: &ScriptError) -> SpanError {
        let frames = error.stack.iter();
        let lines = frames.map(|it| {
            format!(
                "    at {} ({}:{}:{})\n",
                it.function, it.file, it.line, it.column
            )
        });
        SpanError::new(&error.code, &error.message, &lines.collect::<String>())
    }
}

/// Identifies an open span within its run. Unlike the span's id, it stays the same when the span continues in another
/// trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SpanKey(pub(crate) u64);

/// The outermost span of a run around another span. It may have ended.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Outermost {
    pub(crate) key: SpanKey,
    pub(crate) id: SpanId,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OpenSpan {
    pub(crate) key: SpanKey,
    pub(crate) span: Span,
    pub(crate) outermost: Outermost,
    /// For an outermost span, the number of spans that have begun inside it.
    pub(crate) descendants: u32,
    /// Whether it ends as soon as no span inside it is open.
    pub(crate) is_segment: bool,
}

/// The spans of a run that are open between two turns.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct OpenSpans {
    /// Oldest first.
    pub(crate) spans: Vec<OpenSpan>,
    /// The latest start or end of a span.
    pub(crate) time_us: u64,
    /// The segment that ended last, to which the next one links.
    pub(crate) last_segment: Option<SpanContext>,
    /// The number of spans that have begun after their outermost span ended.
    pub(crate) stragglers: u32,
    /// Whether a span was left out because too many were open.
    pub(crate) has_overflowed: bool,
    /// The error that the run has thrown, while it undoes its steps.
    pub(crate) failure: Option<Box<SpanError>>,
}
