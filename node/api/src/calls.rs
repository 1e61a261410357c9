//! Types for listing and resolving an instance's open service calls.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A service call that has not received its reply.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CallView {
    /// The call's id, used in the `retry`, `answer` and `fail` routes.
    pub id: String,
    /// The name of the service.
    pub service: String,
    /// The call's status: `pending` (queued or in flight), `backing-off` (waiting to retry), `working` (accepted by the
    /// service), `held` (blocked by an earlier request of the same sender), `no-request` (no request is stored, as
    /// between the script's own retries) or `unknown` (the request could not be read in time).
    pub status: String,
    /// The number of failed attempts.
    pub attempts: u32,
    /// The error of the last failed attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<CallErrorView>,
    /// The time of the next attempt, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_retry_ms: Option<u64>,
    /// The time at which the request expires, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
    /// An explanation of why no attempt has been answered, such as that the service's subject has no subscribers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// With `details`: the request body, unless the bodies of the service's calls exceed 1 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<crate::JsonText>,
}

/// The error of a failed call attempt.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CallErrorView {
    /// The time of the failure, in Unix milliseconds.
    pub at_ms: u64,
    /// The stable error code.
    pub code: String,
    /// The status code returned by the service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// The error message.
    pub message: String,
}

/// The body of `POST …/calls/{call}/fail`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FailCallRequest {
    /// The message of the error that the script receives; at most 1,000 bytes. Default: `an operator ended the call`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// The call to which a reply or progress report belongs.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StepCallView {
    /// The call's id.
    pub id: String,
    /// The time at which the instance made the call, in Unix milliseconds. Absent if the request's record was pruned,
    /// and if a worker replied in a later step than the one that received the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_ms: Option<u64>,
}

/// A failed attempt to call a service.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AttemptView {
    /// Why the attempt failed.
    pub error: String,
    /// The delay before the next attempt, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_ms: Option<u64>,
}
