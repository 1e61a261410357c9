//! Types for listing the services that scripts use, and their open requests.

pub mod socket;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{CallErrorView, JsonText};

/// The services that deployed scripts use.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ServicePage {
    /// The services, ordered by name.
    pub services: Vec<ServiceView>,
}

/// A service: a name that scripts send to and that is not a worker.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ServiceView {
    /// The service's name.
    pub name: String,
    /// The bus subject to which requests are sent; empty for a built-in service.
    pub subject: String,
    /// Whether the subject has a subscriber; absent if the bus cannot report this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub served: Option<bool>,
    /// The subscribers: `nobody`, `unknown`, `built in`, or a count and the NATS queue groups, such as `2, group prices`.
    pub listening: String,
    /// Whether the nodes themselves provide the service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub built_in: bool,
    /// The number of open requests, including those in flight; absent if it could not be read in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<u64>,
    /// When the oldest request at the head of the queue was made, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<u64>,
    /// The latest error of the calls at the head of the queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<CallErrorView>,
}

/// A page of the open requests to a service.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ServiceRequestPage {
    /// The requests. Within a shard, pending ones come first, then those that wait for a time, then held ones.
    pub requests: Vec<ServiceRequestView>,
    /// The value of `cursor` for the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A request that a service has not answered yet.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ServiceRequestView {
    /// The message's id.
    pub id: String,
    /// The sending instance; absent if a client sent the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The `id` of the request in the sender's `calls`; absent for a `send`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call: Option<String>,
    /// The status: `pending` (queued or in flight), `backing-off` (waiting to retry), `working` (accepted by the
    /// service) or `held` (blocked by an earlier request of the same sender).
    pub status: String,
    /// The number of failed attempts.
    pub attempts: u32,
    /// The time at which the request was made, in Unix milliseconds.
    pub at_ms: u64,
    /// For a call: the error of the last failed attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<CallErrorView>,
    /// The time of the next attempt, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_retry_ms: Option<u64>,
    /// The time at which the request expires, in Unix milliseconds.
    pub expires_ms: u64,
    /// The message body.
    pub message: JsonText,
}

/// The error with which a service ends a deferred request.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ServiceFailure {
    /// The error message.
    pub message: String,
    /// An HTTP-style status code, which decides whether the request is retried (default 400: it is not).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Details, which the caller receives as the error's `body`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<JsonText>,
}
