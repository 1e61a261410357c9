//! Types for the test clock of a development node.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::JsonText;

/// The test clock.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ClockView {
    /// The time that workers see, in Unix milliseconds.
    pub now_ms: u64,
    /// `manual` if the clock moves only when it is advanced, or `skipping` if it also runs at normal speed.
    pub mode: String,
}

/// A request to advance the test clock. It has either `advance` or `to_ms`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AdvanceClock {
    /// A duration, such as `"2d"`, or a number of milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advance: Option<JsonText>,
    /// A time in Unix milliseconds. The clock never goes backwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
    /// How long to wait for busy workers and services before each timer, in milliseconds (default 30,000).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
}
