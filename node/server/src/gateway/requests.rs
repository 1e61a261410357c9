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
    /// Whether the message came from a worker's `subscribe` option. If so, no client could receive a rejection, so the
    /// shard retains the message even if it is undeliverable.
    pub from_subscription: bool,
    /// The delivery options.
    pub delivery: Delivery,
    /// Whether to reject the message if the instance is not running, instead of starting a run.
    pub existing: bool,
    /// Whether the client will read the reply, now or in a later request. A class worker replies only in that case.
    pub expects_reply: bool,
}

/// A verified delivery to an incoming webhook.
#[derive(Clone, Debug)]
pub struct WebhookCall {
    /// An instance or a worker name.
    pub to: Address,
    /// The message body.
    pub body: vm::Data,
    /// Identifies the webhook and the delivery. Later deliveries with this id are duplicates, whatever their body.
    pub id: Option<String>,
    /// The provider's trace context.
    pub trace: Option<TraceContext>,
}

/// A request to start a run.
#[derive(Clone, Debug)]
pub struct StartCall {
    /// Whether a run that has ended rejects the start as well, while it is retained.
    pub once: bool,
    /// Whether the message is also delivered if the instance is already running.
    pub deliver: bool,
    /// With `deliver`, whether the client will read the reply to the message.
    pub expects_reply: bool,
    /// The instance to start, or a worker name if the key is to be derived or generated.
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
    /// Whether to cancel, which first runs the undos (compensations) of open sagas, instead of killing.
    pub undo: bool,
    /// The delivery options.
    pub delivery: Delivery,
}

/// A committed request.
#[derive(Debug)]
pub struct Admitted {
    /// The target: an instance or a worker name.
    pub to: Address,
    /// The message id, time and trace context that the gateway assigned.
    pub stamp: Stamp,
    /// The shard's receipt.
    pub receipt: Receipt,
    /// The id of the run's first message, for a start that includes one.
    pub first: Option<MessageId>,
    /// Whether the request requires an existing run.
    pub existing: bool,
    /// Whether the request is a message that asks for a reply.
    pub asks: bool,
    /// A listener for the event that the client awaits. It is created before the proposal, so that no event is missed.
    pub listener: Option<Listener>,
}

impl Admitted {
    /// Returns whether the client had already sent this request with the same idempotency key.
    #[must_use]
    pub fn is_duplicate(&self) -> bool {
        self.receipt.message != self.stamp.id
    }
}
