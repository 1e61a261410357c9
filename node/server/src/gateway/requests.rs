//! The write requests that the gateway accepts, and their receipt.

use cluster::outcome::Receipt;
use transport::{Address, MessageId, Stamp, TraceContext};

use super::Listener;

/// The event that a request waits for before the gateway responds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wait {
    /// The request is committed.
    #[default]
    Commit,
    /// The turn that processes the request has finished.
    Turn,
    /// The run has ended.
    Outcome,
    /// The worker has replied.
    Reply,
}

/// Options common to all write requests.
#[derive(Clone, Debug, Default)]
pub struct Delivery {
    /// The client's trace context.
    pub trace: Option<TraceContext>,
    /// The client's idempotency key.
    pub idempotency_key: Option<String>,
    /// When to respond.
    pub wait: Wait,
}

/// A request to send a message.
#[derive(Clone, Debug)]
pub struct SendCall {
    /// An instance or a worker name.
    pub to: Address,
    /// The message body.
    pub body: vm::Data,
    /// Whether the message came from a worker's subscription. No client can receive a rejection then, so the shard
    /// retains an undeliverable message.
    pub from_subscription: bool,
    /// The delivery options.
    pub delivery: Delivery,
    /// Whether to reject the message instead of starting a run.
    pub existing: bool,
}

/// A request to start a run.
#[derive(Clone, Debug)]
pub struct StartCall {
    /// An instance, or a worker name to generate a key.
    pub to: Address,
    /// The run's configuration.
    pub config: Option<vm::Data>,
    /// The run's first message.
    pub message: Option<vm::Data>,
    /// The delivery options.
    pub delivery: Delivery,
}

/// A request to kill or cancel an instance.
#[derive(Clone, Debug)]
pub struct KillCall {
    /// The instance.
    pub target: Address,
    /// Whether open sagas undo their steps first.
    pub undo: bool,
    /// The delivery options.
    pub delivery: Delivery,
}

/// A committed request.
#[derive(Debug)]
pub struct Admitted {
    /// The target: an instance or a worker name.
    pub to: Address,
    /// The stamp that the gateway assigned.
    pub stamp: Stamp,
    /// The shard's receipt.
    pub receipt: Receipt,
    /// The id of the run's first message, for a start that includes one.
    pub first: Option<MessageId>,
    /// Whether the request requires an existing run.
    pub existing: bool,
    /// Subscribed before the proposal if the client waits for more than the commit, so that no event is missed.
    pub listener: Option<Listener>,
}

impl Admitted {
    /// Returns whether an earlier request with the same idempotency key was accepted instead. The gateway's own retries
    /// do not count.
    #[must_use]
    pub fn is_duplicate(&self) -> bool {
        self.receipt.message != self.stamp.id
    }
}
