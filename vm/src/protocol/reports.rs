//! The facts about calls and handlers that a turn reports for history and monitoring.

use serde::{Deserialize, Serialize};

use js::data::{Address, Data};
use js::error::ScriptError;

/// The reason why a request has its idempotency key. Variants are only ever appended: they are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyOrigin {
    /// No earlier request of the run has used it.
    #[default]
    New,
    /// The script chose it.
    Explicit,
    /// A retry of its step or `attempt` repeats the request.
    Repeated,
    /// It belonged to an equal request whose outcome the script did not learn.
    Inherited,
    /// It replaces a key whose request was undone.
    Renewed,
}

/// The context in which a script made a request. A plain request with a new key has the default context.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallContext {
    /// The name of the `step` that made the request, or whose undo made it.
    pub step: Option<String>,
    /// Whether an undo made the request.
    pub is_undo: bool,
    /// Why the request has its key.
    pub key_origin: KeyOrigin,
}

/// A failed request that its step will send again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackingOffCall {
    /// The id under which an operator can decide about it.
    pub call: super::CallId,
    /// The name of the service.
    pub service: String,
    /// The number of failed attempts.
    pub attempts: u32,
    /// The time of the last failure.
    pub failed_ms: u64,
    /// The time of the next try.
    pub next_retry_ms: u64,
    /// The code of the last error.
    pub code: String,
    /// Its message.
    pub message: String,
}

/// A handler that has ended with an error, unless its turn trapped.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HandlerFailure {
    /// The name of the method.
    pub handler: String,
    /// The error.
    pub error: ScriptError,
    /// The handler's message, if no caller receives the error.
    pub message: Option<FailedMessage>,
}

/// A message whose handler has failed after its first turn.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailedMessage {
    /// The id of the message.
    pub id: [u8; 16],
    /// The cause with which to deliver it again, so that its requests get the same keys.
    pub cause: super::Cause,
    /// The sender; `None` for a client.
    pub sender: Option<Address>,
    /// The message.
    pub body: Data,
}
