//! The records that a shard stores for instances, turns, messages and dead letters.
//!
//! Every record is encoded as a version byte followed by postcard. `keys` defines their keys.

mod display_status;
mod erasure;
mod facts;
mod failure;
mod index;
mod isolation;
mod kept_input;
mod labels;
pub(crate) mod limiter;
mod meta;
mod missed;
mod service;
mod stream;
mod timers;
mod waits;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{Address, Incarnation, MessageId, RunId, ShardId, Stamp};
use vm::CallId;
use vm::reactive::Part;

use crate::limits::BODY_BYTES_MAX;
use crate::message::{Body, Message, ProgramId};

pub(crate) use display_status::{CountProgress, UNTIL_CAUGHT_UP, UNTIL_CONVERTED, UNTIL_RESUMED};
pub use display_status::{DisplayStatus, InstanceCounts};
pub(crate) use erasure::DerivedRecord;
pub use erasure::{AddressHash, ErasureMark, ErasureRecord, ErasureScope};
pub use facts::{
    CallRecord, Fact, HandlerError, LAST_UNRECORDED_SEMANTICS, RecordedRequest, StepDetails,
    TableChange,
};
pub use failure::{Failure, StackLine};
pub(crate) use index::OpenActivity;
pub use index::{Activity, ProblemKey, ProblemKind, ProblemMember};
pub use isolation::{Allowance, ControlRecord, Fence, LaneRecord, Quota, QuotaRecord};
pub(crate) use kept_input::{BeforeFailure, KeptInput};
pub use labels::LabelsRecord;
pub(crate) use meta::Meta;
pub use meta::ShardIdentity;
pub use missed::{MissReason, MissedTimes};
pub use service::{AttemptError, GateRecord, Rate, RequestState, ServiceLimit};
pub(crate) use service::{Claim, DispatcherRecord, Permit, RequestRecord, Ticket};
pub use stream::{ReaderEpoch, StreamMark, StreamRecord};
pub use timers::{TimerRecord, TimerRecords};
pub use waits::{WaitCounts, WaitRecord};

/// The lifecycle status of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceStatus {
    /// The run has not ended.
    Running,
    /// The run completed.
    Completed,
    /// The run failed and will not restart.
    Failed,
    /// The run was killed or cancelled.
    Killed,
}

impl InstanceStatus {
    /// Returns `running`, `completed`, `failed` or `killed`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            InstanceStatus::Running => "running",
            InstanceStatus::Completed => "completed",
            InstanceStatus::Failed => "failed",
            InstanceStatus::Killed => "killed",
        }
    }
}

/// Returns the status shown to users. A cancelled run is stored as killed with a cancellation error, and shown as
/// `cancelled`.
#[must_use]
pub fn shown_status<'a>(status: &'a str, error: Option<&Failure>) -> &'a str {
    let is_cancelled = error.is_some_and(|error| error.code == vm::CANCELLED);
    if is_cancelled && status == InstanceStatus::Killed.as_str() {
        "cancelled"
    } else {
        status
    }
}

/// The input of a history step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnInput {
    /// The start of the run.
    Start {
        /// The run's program.
        program: ProgramId,
        /// The worker within the program.
        worker: String,
        /// The run's configuration.
        config: Body,
        /// The recipient of messages that the run sends to `outbox`.
        outbox: Option<Address>,
    },
    /// A message.
    Message {
        /// The sender; none for a client.
        from: Option<Address>,
        /// The message body.
        body: Body,
        /// The call that waits for a reply to this message.
        call: Option<CallId>,
    },
    /// The reply to a call.
    Reply {
        /// The sender of the reply.
        from: Option<Address>,
        /// The reply body.
        body: Body,
        /// The call.
        call: CallId,
    },
    /// A timer of the worker.
    Timer {
        /// The timer's number within the run.
        timer: u64,
    },
    /// The `idle` timeout ended the run. No script ran.
    Idle,
    /// A kill; no script ran.
    Kill {
        /// The requester; `None` for a client or the runtime.
        from: Option<Address>,
    },
    /// A new value from a subscribed source.
    SourceUpdate {
        /// The source.
        from: Option<Address>,
        /// The value.
        body: Body,
        /// The subscription.
        watch: CallId,
        /// The step of the source that produced the value.
        version: u64,
    },
    /// The start of a run that inherits the previous run's states, after a failure or on request.
    Restart {
        /// The run's program.
        program: ProgramId,
        /// The worker within the program.
        worker: String,
        /// The run's configuration.
        config: Body,
        /// The recipient of messages that the run sends to `outbox`.
        outbox: Option<Address>,
        /// The inherited states; `None` in history if they were too large to record.
        states: Option<Vec<KeptState>>,
    },
    /// A progress report from a service.
    Progress {
        /// The service.
        from: Option<Address>,
        /// The reported progress.
        body: Body,
        /// The call.
        call: CallId,
    },
    /// A note on an attempt to call a service. No script ran.
    Attempt {
        /// The service.
        from: Option<Address>,
        /// The result of the attempt, and the delay before the next one.
        note: String,
    },
    /// A migration to another program. It evaluates only the initializers of new states and timeouts of new waits.
    Migrated {
        /// The new program.
        program: ProgramId,
        /// The run after the migration; `None` in history if it was too large to record.
        snapshot: Option<Bytes>,
    },
    /// A request to undo the run's sagas and end it.
    Cancel {
        /// The requester; `None` for a client.
        from: Option<Address>,
    },
}

impl TurnInput {
    /// Returns whether an engine can process it. That excludes a restart whose states were too large to record.
    #[must_use]
    pub const fn runs_script(&self) -> bool {
        !matches!(
            self,
            TurnInput::Restart { states: None, .. }
                | TurnInput::Idle
                | TurnInput::Kill { .. }
                | TurnInput::Attempt { .. }
                | TurnInput::Migrated { .. }
        )
    }
}

impl TurnInput {
    /// Returns the input as history stores it, without oversized states or snapshots. A replay skips a run whose states
    /// were omitted.
    #[must_use]
    pub(crate) fn for_history(&self, bytes_max: usize) -> TurnInput {
        let mut input = self.clone();
        if let TurnInput::Migrated { snapshot, .. } = &mut input {
            *snapshot = snapshot
                .take()
                .filter(|snapshot| snapshot.len() <= BODY_BYTES_MAX);
        }
        if let TurnInput::Restart { config, states, .. } = &mut input {
            let bytes =
                |states: &Vec<KeptState>| states.iter().map(KeptState::bytes).sum::<usize>();
            let available = bytes_max.saturating_sub(config.bytes().len());
            let available = available.min(BODY_BYTES_MAX);
            *states = states.take().filter(|states| bytes(states) <= available);
        }
        input
    }
}

impl TurnInput {
    /// Omits the call id that marks a client's message, to save space in the most common case.
    pub(crate) fn omit_client_call(&mut self) {
        if let TurnInput::Message {
            from: None, call, ..
        } = self
        {
            *call = call.filter(|call| *call != CallId::CLIENT);
        }
    }

    /// Reverses [`TurnInput::omit_client_call`].
    pub(crate) fn restore_client_call(&mut self) {
        if let TurnInput::Message {
            from: None, call, ..
        } = self
        {
            call.get_or_insert(CallId::CLIENT);
        }
    }
}

/// The value of a `withState` block that outlives its run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptState {
    /// The block's `as` name, if any.
    pub name: Option<String>,
    /// Its value.
    pub value: Body,
}

impl KeptState {
    fn bytes(&self) -> usize {
        self.value.bytes().len() + self.name.as_ref().map_or(0, String::len)
    }
}

/// How a turn ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnOutcome {
    /// The run waits for its next input.
    Waiting,
    /// The message matched no `waitFor` and was dropped.
    Dropped,
    /// The reply came after its call had ended, and was dropped.
    Late,
    /// The run completed.
    Completed,
    /// The run called `fail`. The turn's effects remain.
    Failed(Failure),
    /// The script threw an error. The turn was rolled back.
    Trapped(Failure),
    /// The run was killed.
    Killed,
    /// A bug rolled the turn back, and the run keeps the input until an operator resumes it.
    Suspended(Failure),
}

/// One step of an instance's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRecord {
    /// The run it belongs to.
    pub run: RunId,
    /// The stamp of the input.
    pub stamp: Stamp,
    /// The input.
    pub input: TurnInput,
    /// Shard time of the turn in milliseconds: the script's `now`.
    pub time_ms: u64,
    /// The seed for the script's random numbers.
    pub seed: [u8; 16],
    /// How the turn ended.
    pub outcome: TurnOutcome,
    /// The number of effects: messages, spawns, kills and timers.
    pub effects: u32,
    /// A hash of the effects, in order.
    pub effects_hash: [u8; 16],
    /// Lines of `console.log`.
    pub console: Vec<String>,
    /// The semantics version and facts, which `keys::encode_step` appends to the other fields.
    #[serde(skip)]
    pub details: StepDetails,
}

impl HistoryRecord {
    /// Returns whether the step only records the run, so that earlier steps are not needed.
    pub(crate) fn is_checkpoint(&self) -> bool {
        self.details.facts.contains(&Fact::Checkpoint)
    }

    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let input_bytes = match &self.input {
            TurnInput::Start { config: body, .. }
            | TurnInput::Message { body, .. }
            | TurnInput::Reply { body, .. }
            | TurnInput::SourceUpdate { body, .. }
            | TurnInput::Progress { body, .. } => body.bytes().len(),
            TurnInput::Attempt {
                note: input_bytes, ..
            } => input_bytes.len(),
            TurnInput::Migrated { snapshot, .. } => snapshot.as_ref().map_or(0, Bytes::len),
            TurnInput::Restart { config, states, .. } => {
                let states = states.iter().flatten().map(KeptState::bytes);
                config.bytes().len() + states.sum::<usize>()
            }
            TurnInput::Timer { .. }
            | TurnInput::Idle
            | TurnInput::Kill { .. }
            | TurnInput::Cancel { .. } => 0,
        };
        input_bytes + self.console.iter().map(String::len).sum::<usize>()
    }
}

/// A frame: the snapshot of a run after a step, from which a replay can start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrameRecord {
    /// The run.
    pub run: RunId,
    /// Its program.
    pub program: ProgramId,
    /// The worker within the program.
    pub worker: String,
    /// The encoded run.
    pub snapshot: Bytes,
}

/// A stored message record. For a message that caused a turn, it is only a reference into history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StoredMessage {
    /// The message caused the turn at this step of this instance's history.
    Applied(Address, u64),
    /// The full record of a message that caused no turn.
    Other(Box<MessageRecord>),
}

/// A worker's reply to the client that sent a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplyRecord {
    /// The reply.
    pub body: Body,
    /// Shard time in milliseconds.
    pub time_ms: u64,
}

/// The outcome of a message, stored under its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageRecord {
    /// Its stamp: cause, root, time, trace.
    pub stamp: Stamp,
    /// The sender; none for a client.
    pub from: Option<Address>,
    /// The recipient, as this shard sent or received it.
    pub to: Address,
    /// The time of the outcome, in milliseconds of shard time.
    pub time_ms: u64,
    /// The outcome.
    pub fate: MessageFate,
}

/// The outcome of a message in this shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageFate {
    /// The message was processed in step `step` of the instance `to`.
    Applied {
        /// The run.
        run: RunId,
        /// The step in the instance's history.
        step: u64,
        /// How the turn ended.
        outcome: TurnOutcome,
    },
    /// The message is in the mailbox of `to`.
    Waiting,
    /// The message had no key, and the shard that owns the worker name forwarded it to this instance.
    Routed {
        /// The instance.
        instance: Address,
    },
    /// The message was dropped, because its call or subscription had ended.
    Late,
    /// The message was added to the sender's output.
    Emitted {
        /// Its number in the output.
        number: u64,
    },
    /// The message is queued for an external service.
    Service {
        /// The number of failed attempts.
        attempts: u32,
    },
    /// The external service accepted the message.
    Acknowledged {
        /// The id of the reply, if any.
        answer: Option<MessageId>,
    },
    /// The message became a dead letter.
    DeadLetter {
        /// The dead letter's number.
        number: u64,
        /// The error code.
        code: String,
    },
    /// The message was a request to kill an instance.
    Killed {
        /// Whether the target was running.
        found: bool,
    },
    /// The message was a request to start a run.
    Started {
        /// The step of the first turn; `None` if the instance was already running.
        step: Option<u64>,
    },
    /// The message subscribed its sender to `to`.
    Subscribed,
    /// The message ended its sender's subscription.
    Unsubscribed,
    /// The message was dropped, because it retried a call that the target had already received.
    Repeated,
    /// The message is stored until it is due.
    Delayed {
        /// The due time, in milliseconds of shard time.
        due_ms: u64,
        /// The number in the keys of the message and of its timer.
        number: u64,
    },
    /// The message was cancelled before it was due.
    Withdrawn,
    /// The message waits in the run queue or in a lane.
    Queued,
}

/// A message that could not be delivered or processed, with the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetter {
    /// The message, as a retry would send it.
    pub message: Message,
    /// The error.
    pub cause: Failure,
    /// Shard time in milliseconds.
    pub time_ms: u64,
    /// The step whose turn failed on the message, if any.
    pub step: Option<u64>,
}

/// The numbers `first..next` of the items in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The number of the oldest item.
    pub first: u64,
    /// The number of the next item.
    pub next: u64,
}

impl Default for Span {
    fn default() -> Self {
        Span { first: 1, next: 1 }
    }
}

impl Span {
    /// Returns the number of items.
    #[must_use]
    pub const fn len(&self) -> u64 {
        self.next - self.first
    }

    /// Returns whether there are no items.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.first == self.next
    }
}

/// The positions in an instance's mailbox. An instance can defer a message and accept later ones, so the numbers may
/// have gaps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mailbox {
    /// A lower bound for the numbers of all messages.
    pub first: u64,
    /// The number of the next message.
    pub next: u64,
    /// The number of messages.
    pub waiting: u64,
    /// Messages below this number were offered and did not match the current wait.
    pub offered: u64,
}

impl Default for Mailbox {
    fn default() -> Self {
        Mailbox {
            first: 1,
            next: 1,
            waiting: 0,
            offered: 1,
        }
    }
}

impl Mailbox {
    /// Returns whether some message may not have been offered yet.
    #[must_use]
    pub const fn has_more(&self) -> bool {
        self.waiting > 0 && self.offered < self.next
    }
}

/// The stored record of an instance. Its mailbox, history and output are stored separately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// Its address.
    pub address: Address,
    /// The instance's number in this shard, never reused. It prefixes the keys of its mailbox, history and output.
    pub slot: u64,
    /// Its current or last run.
    pub run: RunId,
    /// The run's number in this shard. Message ids derive from it and the step.
    pub run_number: u64,
    /// Its lifecycle status.
    pub status: InstanceStatus,
    /// The program of the run.
    pub program: ProgramId,
    /// The worker within the program.
    pub worker: String,
    /// The number of history steps, over all its runs.
    pub step: u64,
    /// The first retained step.
    pub history_first: u64,
    /// The encoded `vm::Worker`, while the run has not ended.
    pub snapshot: Option<Bytes>,
    /// The run's configuration.
    pub config: Body,
    /// The recipient of messages that the run sends to `outbox`; `None` for the instance's own output.
    pub outbox: Option<Address>,
    /// The instance to notify when the run ends.
    pub watcher: Option<Address>,
    /// The positions in its mailbox.
    pub mailbox: Mailbox,
    /// Whether the run queue already has a job to process this instance's mailbox.
    pub wake_queued: bool,
    /// Timers, by number.
    pub timers: TimerRecords,
    /// The numbers of its retained output values.
    pub output: Span,
    /// The number of consecutive failures.
    pub failures: u32,
    /// The end of the current backoff, in milliseconds of shard time, or `UNTIL_RESUMED`, `UNTIL_CAUGHT_UP` or
    /// `UNTIL_CONVERTED`.
    pub backoff_until_ms: Option<u64>,
    /// Whether it is paused.
    pub is_paused: bool,
    /// Timers to deliver after a backoff or pause: one whose turn failed, and those that fired since.
    pub retry_timers: Vec<u64>,
    /// Replies to deliver after a backoff or pause: one whose turn failed, and those that arrived since.
    pub retry_replies: Vec<Message>,
    /// The time of its last input or of the run's start, in milliseconds of shard time.
    pub last_input_ms: u64,
    /// Its idle timeout and timer.
    pub idle: Option<Idle>,
    /// Its subscriptions, oldest first.
    pub sources: Vec<SourceRecord>,
    /// For a reactive function, the time at which it ends unless it has a subscriber, in milliseconds of shard time.
    pub unread_until_ms: Option<u64>,
    /// When its run started.
    pub started_ms: u64,
    /// When its run ended.
    pub ended_ms: Option<u64>,
    /// The value that the run passed to `complete`.
    pub result: Option<Body>,
    /// Its last error.
    pub error: Option<Failure>,
    /// The id, cause and time of the last input. Later events without an input of their own name it as their cause.
    pub cause: Stamp,
    /// A hash chain over the instance's history, output and mailbox, which stands for them in the shard's state hash.
    pub chain: [u8; 16],
}

impl InstanceRecord {
    /// Returns whether the run is paused, backing off or stopped by a bug, so that its inputs must wait.
    #[must_use]
    pub fn holds_inputs(&self) -> bool {
        self.is_paused || self.backoff_until_ms.is_some()
    }

    /// Returns the status shown to users.
    #[must_use]
    pub fn display_status(&self) -> DisplayStatus {
        DisplayStatus::new(self.status, self.is_paused, self.backoff_until_ms)
    }

    /// Returns whether the actor waits for the conversion of a table.
    pub(crate) fn is_converting(&self) -> bool {
        self.backoff_until_ms == Some(UNTIL_CONVERTED)
    }

    /// Returns whether a bug has suspended the run, or the run is still processing the inputs that it held since.
    pub(crate) fn is_suspended(&self) -> bool {
        matches!(self.backoff_until_ms, Some(UNTIL_RESUMED | UNTIL_CAUGHT_UP))
    }
}

/// The idle timeout of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Idle {
    /// The timeout, in milliseconds.
    pub after_ms: u64,
    /// The due time of its timer, in milliseconds of shard time. The timer is reset when it fires, not on every
    /// message, so messages cost nothing extra.
    pub due_ms: u64,
}

/// The subscriber's record of a subscription to another instance's state or result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRecord {
    /// The subscription's number within the run.
    pub watch: u64,
    /// The source.
    pub source: Address,
    /// The subscription request, which specifies the part to read.
    pub request: Body,
}

/// A state or result of an instance in this shard that has subscribers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchedRecord {
    /// The instance, which need not exist.
    pub source: Address,
    /// The subscribed part.
    pub part: Part,
    /// The subscription request of the first subscriber.
    pub request: Body,
    /// The number to assign to the next subscriber.
    pub next: u64,
    /// A hash of the last published value.
    pub last: [u8; 16],
}

/// The record of a subscription in the shard of the instance that is subscribed to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReaderRecord {
    /// The source.
    pub source: Address,
    /// The subscribed part.
    pub part: Part,
    /// The subscriber.
    pub reader: Address,
    /// The subscriber's run, and the subscription's number within that run.
    pub watch: CallId,
}

/// One value that a root instance emitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputRecord {
    /// The run.
    pub run: RunId,
    /// Its stamp.
    pub stamp: Stamp,
    /// Shard time in milliseconds.
    pub time_ms: u64,
    /// The value.
    pub body: Body,
}

/// The sender's position in a channel, the ordered stream of parcels from one shard to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboundRecord {
    /// The receiving shard.
    pub target: ShardId,
    /// The incarnation (recovery generation) of the receiving shard.
    pub target_incarnation: Incarnation,
    /// Number of the next parcel.
    pub next: u64,
    /// The number of the last acknowledged parcel.
    pub acked: u64,
    /// A hash chained over all parcels.
    pub chain: [u8; 16],
}

/// The program that serves a name in this shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameRecord {
    /// The program; `None` after the name was undeployed.
    pub program: Option<ProgramId>,
    /// The version of the `Activate` command that last changed this record.
    pub version: u64,
    /// The timer of the worker's schedule, in the name's home shard.
    pub tick: Option<Tick>,
}

/// The timer of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tick {
    /// The number that identifies the timer's owner in this shard.
    pub slot: u64,
    /// The next time of the schedule, in milliseconds of shard time.
    pub next_ms: u64,
}

/// The queue of one external service under semantics version 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceRecord {
    /// The service, by its bare name.
    pub service: Address,
    /// The service's number in this shard, which prefixes the keys of its queued messages.
    pub slot: u64,
    /// The number of the next message.
    pub next: u64,
    /// The number of queued messages.
    pub waiting: u64,
    /// The number of consecutive timeouts.
    pub failures: u32,
    /// The end of the current backoff, in milliseconds of shard time.
    pub backoff_until_ms: Option<u64>,
}

/// A message that waits for an external service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceItem {
    /// The message.
    pub message: Message,
    /// Attempts so far.
    pub attempts: u32,
    /// The expiry time, in milliseconds of shard time.
    pub expires_ms: u64,
}
