//! Types for the status of a message and for its story: all messages that follow from one request.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ErrorView, JsonText};

/// The acknowledgement of a message or start. The request is durable on a quorum of replicas.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Accepted {
    /// The message's id.
    pub message: String,
    /// The trace id.
    pub trace: String,
    /// The receiving instance as `NAME/KEY`. May be absent if a message to a worker name has not been routed yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The run id, if a run was started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The id of the run's first message, if the start included one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<String>,
    /// Whether the idempotency key was already used, so that the request was not applied again.
    #[serde(default)]
    pub duplicate: bool,
    /// With `if_exists=attach` or `deliver`: whether this request, or an earlier one with its idempotency key, started the
    /// run. If not, and without `deliver`, `message` and `trace` identify the start of the existing run, or are empty if
    /// that is no longer retained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<bool>,
    /// The outcome, if the client waited for it or it is already known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// The time at which a delayed message is delivered, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_ms: Option<u64>,
    /// The work left behind by a kill or cancellation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left: Option<TerminationView>,
}

/// The saga steps, children and side effects that a killed or cancelled instance leaves behind.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct TerminationView {
    /// The number of steps in open sagas. A cancellation undoes them; a kill does not.
    pub undos: usize,
    /// The number of children that the instance started, including ended ones.
    pub children: u64,
    /// The number of older children that were not checked for `running`. Some of them may still be running.
    #[serde(default)]
    pub earlier: u64,
    /// The children that are cancelled too because the instance awaited their results, as `NAME/KEY`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cancelled: Vec<String>,
    /// The most recent children that keep running, as `NAME/KEY`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running: Vec<String>,
    /// The side effects that a kill leaves unresolved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<super::UnresolvedView>,
}

/// The outcome of a run, or of a turn (the processing of one message).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Outcome {
    /// The status: `waiting` (processed, and the run continues), `completed`, `failed`, `killed`, `cancelled`, `ended`
    /// (a later run has started), `dropped`, `kept` (left in the mailbox), `late` (its call had ended), `dead-letter`,
    /// `acknowledged` (by a service), `subscribed`, `unsubscribed`, `repeated` or `withdrawn` (a cancelled delayed message).
    pub status: String,
    /// The value passed to `complete`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
    /// The error, if the turn or run failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
    /// The resulting dead letter, as `SHARD/NUMBER`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<String>,
}

/// The status of a message.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MessageView {
    /// The message's id.
    pub id: String,
    /// The status: `accepted` (not processed yet), `delayed`, `withdrawn`, `applied`, `dead-letter` or `unknown`.
    pub status: String,
    /// The time at which a delayed message is delivered, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_ms: Option<u64>,
    /// The instance and step that processed the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied: Option<StoryMessage>,
    /// The outcome, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// The worker's reply or result, if the client waited for it. `null` is a valid reply.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub reply: Option<JsonText>,
}

/// A message in a story, which is the tree of all messages that follow from one request.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StoryMessage {
    /// The message id.
    pub id: String,
    /// The id of the parent message, whose processing sent this message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The sender.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The recipient.
    pub to: String,
    /// The message's `type`, or the kind of input.
    pub kind: String,
    /// The name of the run, handler or call in a trace, such as `Account.deposit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The name of the step or undo that made the call, such as `undo charge`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<String>,
    /// The recipient's step that processed the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<u64>,
    /// The time at which the message was applied, or was queued if it is still pending, in Unix milliseconds.
    pub at_ms: u64,
    /// The shard that applied the message.
    pub shard: u32,
    /// The name of the node that currently leads `shard`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The outcome: `taken` (processed), `dropped`, `late`, `completed`, `failed`, `undone` (rolled back), `killed`,
    /// `cancelled`, `waiting`, `routed`, `emitted` (to an outbox), `waiting for a service`, `taken by a service`,
    /// `dead-letter`, `not found` (the target of a kill), `subscribed`, `unsubscribed`, `repeated`, `delayed` or `withdrawn`.
    pub outcome: String,
}

/// A story: the causal tree of all messages that follow from one request, flattened into a list.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StoryView {
    /// The id of the story's first message.
    pub root: String,
    /// The OpenTelemetry trace id.
    pub trace: String,
    /// The messages in the order in which they were applied. `cause` links each to its parent.
    pub messages: Vec<StoryMessage>,
    /// Whether `messages` is incomplete because the story is too long for one response.
    #[serde(default)]
    pub truncated: bool,
    /// The value of `cursor` for the next page, if `limit` ended this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// The response to a provider that posted to an incoming webhook.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct WebhookReceipt {
    /// The id of the message. A redelivery has the id of the first delivery.
    pub message: String,
    /// Whether an earlier delivery had the same id, so that the worker does not receive this one.
    pub duplicate: bool,
    /// Whether the rule's `events` exclude the delivery. `message` is then empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignored: bool,
}
