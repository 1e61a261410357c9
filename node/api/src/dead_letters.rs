//! Types for dead letters: messages that could not be delivered or processed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ErrorView, JsonText};

/// A page of dead letters.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeadLetterPage {
    /// The dead letters, ordered by shard and number.
    pub dead_letters: Vec<DeadLetterView>,
    /// The value of `after` for the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Selects the dead letters that match all given fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeadLetterFilter {
    /// The recipient: a worker (`Order`) or an instance (`Order/17`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The error code, such as `E0330`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// Selects only dead letters from this time on, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// Selects only dead letters from before this time, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_ms: Option<u64>,
}

impl DeadLetterFilter {
    /// Checks that the filter is fit for a bulk change.
    ///
    /// # Errors
    /// If it has no condition, or an empty one.
    pub fn require_conditions(&self) -> Result<(), String> {
        crate::filter::require_conditions(self)?;
        match self.to.as_deref().and_then(|to| to.split_once('/')) {
            Some(("", _) | (_, "")) => Err(
                "the name or key in the filter `to` is empty; expected NAME or NAME/KEY".to_owned(),
            ),
            _ => Ok(()),
        }
    }
}

/// The numbers of the dead letters that match a filter.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeadLetterCounts {
    /// The total number.
    pub letters: u64,
    /// Whether the numbers are lower bounds, because only the newest dead letters of a shard were examined.
    pub is_more: bool,
    /// The numbers by worker and error code, largest first; at most 100.
    pub groups: Vec<DeadLetterGroup>,
}

/// The dead letters that have the same worker and error code.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeadLetterGroup {
    /// The name of the receiving worker or service.
    pub worker: String,
    /// The error code.
    pub code: String,
    /// The number of dead letters.
    pub letters: u64,
}

/// The result of retrying or discarding dead letters in bulk.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeadLettersResult {
    /// The number of dead letters that were retried or discarded.
    pub letters: u64,
}

/// A message that could not be delivered or processed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeadLetterView {
    /// The shard that stores the dead letter.
    pub shard: u32,
    /// The dead letter's number within the shard.
    pub number: u64,
    /// The message's id.
    pub id: String,
    /// The sender; null if a client sent the message.
    pub from: Option<String>,
    /// The recipient.
    pub to: String,
    /// The message body.
    pub message: JsonText,
    /// The error that made the message a dead letter.
    pub cause: ErrorView,
    /// The time of the error, in Unix milliseconds.
    pub at_ms: u64,
    /// Whether a retry may repeat a write: a service may have performed the request, and may not recognize its key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_repeat: bool,
}

impl DeadLetterView {
    /// Returns `SHARD/NUMBER`, which identifies the dead letter on the command line.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}/{}", self.shard, self.number)
    }
}

/// The identifier of a dead letter.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeadLetterRef {
    /// The shard that stores the dead letter.
    pub shard: u32,
    /// The dead letter's number within the shard.
    pub number: u64,
}
