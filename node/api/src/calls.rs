//! Bodies that show the open calls of an instance, and that end one.

use serde::{Deserialize, Serialize};

/// An open call of a service.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CallView {
    /// Names the call to `retry`, `answer` and `fail`.
    pub id: String,
    /// The service.
    pub service: String,
    /// `pending`, `backing-off`, `working`, `held`, `no-request` or `unknown`.
    pub status: String,
    /// Attempts that have failed.
    pub attempts: u32,
    /// Why the latest of them failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<CallErrorView>,
    /// When the request is sent again, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_retry_ms: Option<u64>,
    /// When the request is given up, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
    /// Anything else that keeps the call from being answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// Why an attempt of a call failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CallErrorView {
    /// When it failed, in milliseconds since 1970.
    pub at_ms: u64,
    /// The stable code.
    pub code: String,
    /// The service's status code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// What happened.
    pub message: String,
}

/// The body of `POST …/calls/{call}/fail`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailCallRequest {
    /// The message of the error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}
