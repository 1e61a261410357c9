//! The frames of the live socket, which `docs/reference/live-socket.md` describes.

use serde::{Deserialize, Serialize};

use crate::JsonText;

/// A frame from a client. It is not an enum, because serde cannot read raw JSON inside a tagged one.
#[derive(Debug, Deserialize)]
pub struct ClientFrame {
    /// Its kind, which determines the fields that it needs.
    #[serde(rename = "type")]
    pub kind: FrameKind,
    /// The number of the call or subscription.
    #[serde(default)]
    pub id: u64,
    /// The user's token.
    #[serde(default)]
    pub token: String,
    /// The name of an actor or workflow.
    #[serde(default)]
    pub worker: String,
    /// The key of its instance.
    #[serde(default)]
    pub key: String,
    /// The method to call.
    #[serde(default)]
    pub method: String,
    /// The name of a getter, query or reactive function.
    #[serde(default)]
    pub name: String,
    /// The array of arguments.
    pub args: Option<JsonText>,
    /// The key under which a call is applied once.
    #[serde(default)]
    pub idempotency_key: String,
    /// The cursor after which output is read.
    pub after: Option<String>,
    /// The number of earlier events with which output starts.
    #[serde(default)]
    pub last: u64,
    /// The user's state in a presence.
    pub state: Option<JsonText>,
}

/// The kind of a [`ClientFrame`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FrameKind {
    /// Presents or renews the token.
    Auth,
    /// Calls a method.
    Call,
    /// Watches a getter or query.
    Watch,
    /// Watches a reactive function.
    Reactive,
    /// Reads output.
    Output,
    /// Joins a presence, or replaces the state in it.
    Presence,
    /// Ends a subscription.
    Stop,
    /// Answers a ping.
    Pong,
}

/// A frame from a node.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum NodeFrame<'a> {
    /// The token has been accepted.
    Ready {
        /// The namespace of the token. The same id is another user in another namespace.
        namespace: &'a str,
        /// The id of the user.
        user: &'a str,
        /// The id of the connection in presence lists.
        connection: &'a str,
        /// The remaining lifetime of the token.
        expires_in_ms: u64,
        /// The size limit of the client's frames.
        message_bytes: u32,
    },
    /// The reply to a call.
    Result {
        /// The call.
        id: u64,
        /// The result of the method.
        value: &'a JsonText,
    },
    /// The current value of a subscription.
    Value {
        /// The subscription.
        id: u64,
        /// The value; absent for `undefined`.
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<&'a JsonText>,
    },
    /// The next output of an instance.
    Events {
        /// The subscription.
        id: u64,
        /// The events, in order.
        events: &'a [OutputEvent],
        /// The position from which to resume.
        cursor: &'a str,
        /// Whether earlier events have been lost.
        gap: bool,
    },
    /// The failure of a call or subscription.
    Error {
        /// The call or subscription.
        id: u64,
        /// The error code.
        code: &'a str,
        /// A description that the user may see.
        message: &'a str,
        /// The public properties of a thrown error.
        #[serde(skip_serializing_if = "Option::is_none")]
        data: Option<&'a serde_json::Value>,
        /// Whether nothing more follows for this id.
        ended: bool,
    },
    /// Shows that the connection is alive.
    Ping,
}

/// A value that an instance has emitted.
#[derive(Debug, Serialize)]
pub struct OutputEvent {
    /// Its position.
    pub id: String,
    /// The value.
    pub value: JsonText,
    /// When it was emitted, in Unix milliseconds.
    pub at_ms: u64,
}
