//! Actions that the leader performs after an entry is committed. Followers discard them.
//!
//! Losing an action is safe: `Shard::rebuild_actions` derives all outstanding work from the state.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{Address, Incarnation, MessageId, RunId, ShardId, Stamp};

use crate::entries::dispatch::Dispatch;
use crate::entries::outcome::Outcome;
use crate::message::Body;
use crate::record::{Fact, InstanceStatus, MessageFate, TurnOutcome};

/// The result of applying one entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// One outcome per command, in order.
    pub outcomes: Vec<Outcome>,
    /// The leader's actions, in order.
    pub actions: Vec<Action>,
}

/// An action for the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Send a batch of parcels (messages between shards) to another shard. Earlier actions sent those before `first`.
    Send(ChannelBatch),
    /// Propose `TimerFired` at this time. Replaces the previous timer.
    Timer {
        /// In milliseconds of shard time.
        at_ms: u64,
    },
    /// Call a service, then propose `EffectDone`. Used by semantics version 1.
    Perform(ServiceCall),
    /// Send a request to a service, then propose `ServiceReport`. A new attempt replaces the previous one.
    Dispatch(Dispatch),
    /// Abandon the service request with this message id.
    AbandonRequest(MessageId),
    /// End the current attempt of a service request, because a host has reported on it.
    Reported {
        /// The service.
        service: Address,
        /// The id of the request's message.
        request: MessageId,
        /// The error message, if the attempt failed.
        error: Option<String>,
    },
    /// Propose `Continue`.
    Continue,
    /// Publish a value that a root instance (one without a parent) emitted to its output.
    Output(OutputEvent),
    /// Notify the clients that wait for a turn, and export its span.
    Turn(TurnEvent),
    /// Export the span of a message that caused no turn.
    Settled(SettledEvent),
    /// Export spans of a program. Followers keep these too, until `SpansExported`.
    Spans(SpanBatch),
    /// Export the root span of a story (a tree of messages) that no client request started.
    StoryStarted(Stamp),
    /// Notify the clients that wait for the end of a run.
    RunEnded(RunEnded),
    /// Notify the client that waits for a reply to this message.
    Replied(MessageId),
    /// Announce this shard's new incarnation to another shard with `Handshake`, then propose `HandshakeAck`.
    Handshake(ShardId),
    /// Log that a scheduled time was skipped because an earlier run is still active.
    Skipped {
        /// The run that was not started.
        run: Address,
        /// The active run.
        active: Address,
    },
    /// Log that scheduled times passed while the shard could not start runs.
    Missed {
        /// The first run that was not started.
        first: Address,
        /// The last run that was not started.
        last: Address,
        /// The number of missed times.
        count: u64,
    },
}

/// Parcels `first`, `first + 1`, … of the channel to `target`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelBatch {
    /// The receiving shard.
    pub target: ShardId,
    /// The incarnation (recovery generation) of the receiving shard.
    pub target_incarnation: Incarnation,
    /// The number of the first parcel.
    pub first: u64,
    /// The encoded parcels. `query::channel` can read them again from the state.
    pub parcels: Vec<Bytes>,
    /// The number of the sender's last backup cut, or 0. The target makes the same cut before it accepts the parcels.
    pub cut: u64,
}

/// A message for an external service, delivered at least once. Its id is the idempotency key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceCall {
    /// The service.
    pub service: Address,
    /// The message's id, cause and time.
    pub stamp: Stamp,
    /// The sender.
    pub from: Option<Address>,
    /// The request body.
    pub body: Body,
    /// The attempt number, from 0. `EffectDone` repeats it.
    pub attempt: u32,
    /// The expiry time, in milliseconds of shard time.
    pub expires_ms: u64,
}

/// One value that a root instance emitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputEvent {
    /// The instance.
    pub instance: Address,
    /// The run.
    pub run: RunId,
    /// The value's sequence number in the instance's output, from 1, without gaps.
    pub number: u64,
    /// The id, cause and time of the message that carried the value.
    pub stamp: Stamp,
    /// The shard time at which it was stored, in milliseconds.
    pub time_ms: u64,
    /// The value.
    pub body: Body,
}

/// A completed turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TurnEvent {
    /// The instance.
    pub instance: Address,
    /// The run.
    pub run: RunId,
    /// The step of the instance.
    pub step: u64,
    /// The id, cause and time of the turn's input.
    pub stamp: Stamp,
    /// How the turn ended.
    pub outcome: TurnOutcome,
    /// Whether the turn's input message became a dead letter.
    pub is_dead_letter: bool,
    /// Instructions executed.
    pub instructions: u64,
    /// The number of promises that the turn rejected and left without a listener.
    pub unhandled_rejections: u32,
    /// Lines of `console.log`.
    pub console: Vec<String>,
    /// The run or handler to which the turn belongs, if it is traced.
    pub span: Option<vm::spans::SpanContext>,
    /// The calls that the turn made or abandoned, and the handlers that failed.
    pub facts: Vec<Fact>,
    /// The side effects that the turn left unresolved.
    pub unresolved: Vec<String>,
    /// The number of the call to which the input is the reply.
    pub answered_call: Option<u64>,
    /// The error message, if that call failed.
    pub call_error: Option<String>,
    /// Shard time in milliseconds.
    pub time_ms: u64,
}

/// Spans that a run has ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SpanBatch {
    /// The instance.
    pub instance: Address,
    /// Its worker, which for a child need not be in its address.
    pub worker: String,
    /// The run.
    pub run: RunId,
    /// The spans.
    pub spans: Vec<vm::spans::EndedSpan>,
}

// The numbers in a script's own attributes may be NaN, which only tests would notice.
impl Eq for SpanBatch {}

/// A message that was handled without a turn: a service or an output received it, it ended a run, or it became a dead
/// letter. It gets a span of its own, as a turn does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettledEvent {
    /// The message's id, cause and time.
    pub stamp: Stamp,
    /// The recipient.
    pub to: Address,
    /// The outcome.
    pub fate: MessageFate,
}

/// The end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunEnded {
    /// The instance.
    pub instance: Address,
    /// The run.
    pub run: RunId,
    /// `Completed`, `Failed` or `Killed`.
    pub status: InstanceStatus,
    /// The value passed to `complete`, if any.
    pub result: Option<Body>,
    /// The error, if the run failed.
    pub error: Option<crate::record::Failure>,
}
