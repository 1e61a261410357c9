//! The requests that deliver a client's message later, or together with a start.

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};
use vm::Intent;

use super::{GatewayHeader, SendRequest, StartRequest};

/// How a client's message is delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendMode {
    /// Whether the client will read the reply of a class worker.
    pub expects_reply: bool,
    /// Whether the message must not start a run.
    pub is_for_existing_run: bool,
}

impl SendMode {
    pub(crate) fn intent(self) -> Intent {
        match (self.expects_reply, self.is_for_existing_run) {
            (false, false) => Intent::Send,
            (false, true) => Intent::Existing,
            (true, false) => Intent::CLIENT_CALL,
            (true, true) => Intent::CallExisting,
        }
    }
}

/// The time at which a delayed message is delivered, in milliseconds of shard time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Due {
    /// This long after the shard has accepted it.
    After(u64),
    /// At this time, or at once if it has passed.
    At(u64),
}

/// A client's message with a delay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendLaterRequest {
    /// The message.
    pub send: SendRequest,
    /// How it is delivered.
    pub mode: SendMode,
    /// When it is delivered.
    pub due: Due,
}

/// A request to cancel a delayed message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelMessageRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The recipient of the message.
    pub to: Address,
    /// The message.
    pub message: MessageId,
}

/// A start whose message is also delivered if the instance is already running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartOrSendRequest {
    /// The start.
    pub start: StartRequest,
    /// How its message is delivered. With `is_for_existing_run`, a retained run that has ended rejects the request.
    pub mode: SendMode,
}
