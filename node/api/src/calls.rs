//! Types for the calls of an instance: their records, and the resolution of open ones.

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
    /// For a reply: `succeeded` or `failed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<String>,
    /// The error, if the call failed, or if it received an HTTP status of 400 or more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<CallErrorView>,
}

/// A call to a service or worker, or the start of a child.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CallRequestView {
    /// The call's id; absent if the run does not wait for a reply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The recipient, as `NAME` or `NAME/KEY`.
    pub target: String,
    /// The `type` of the message. For an HTTP request, its method, host and path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub method: Option<String>,
    /// The `args` of the message, or else the whole message. Absent for HTTP requests and those over 512 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arguments: Option<crate::JsonText>,
    /// The idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Why the call has this key: `new`, `explicit`, `repeated` (by a retry), `inherited` (from an equal call with an
    /// unknown outcome) or `renewed` (after an undo).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_origin: Option<String>,
    /// The name of the `step` that made the call, or whose undo made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step_name: Option<String>,
    /// Whether an undo made the call.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_undo: bool,
}

impl CallRequestView {
    /// Returns the target and method, such as `Bank.charge`.
    #[must_use]
    pub fn name(&self) -> String {
        match &self.method {
            Some(method) if self.target == "Http" => method.clone(),
            Some(method) => format!("{}.{method}", self.target),
            None => self.target.clone(),
        }
    }
}

/// A call with its outcome.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CallRecordView {
    /// The request.
    pub request: CallRequestView,
    /// The history step that made the call. If that step is not known, the step of the reply.
    pub step: u64,
    /// The time of that step, in Unix milliseconds.
    pub started_ms: u64,
    /// The time of the outcome, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The number of attempts that history shows. After the fourth, it omits most of them.
    pub attempts: u32,
    /// `open`, `succeeded`, `failed`, `unknown` (the run stopped waiting) or `sent` (the run expects no reply).
    pub outcome: String,
    /// The error, if the call failed, or if it received an HTTP status of 400 or more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<CallErrorView>,
}

/// The calls of one run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CallRecordPage {
    /// The calls, oldest first.
    pub calls: Vec<CallRecordView>,
    /// Whether calls may be missing, because the run is long or its history was pruned.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// Whether a restart runs the code of these calls again. It does not for an actor or a daemon's command tree.
    pub repeats_on_restart: bool,
}

impl CallRecordPage {
    /// Returns the calls that a restart would make again.
    pub fn repeated(&self) -> impl Iterator<Item = &CallRecordView> {
        self.calls
            .iter()
            .filter(|call| self.repeats_on_restart && !call.request.is_undo)
    }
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
