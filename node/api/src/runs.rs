//! Types for the runs and the mailbox of an instance.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ErrorView, JsonText};

/// A page of an instance's mailbox.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MailboxPage {
    /// The messages, oldest first.
    pub messages: Vec<MailboxMessage>,
    /// The value of `cursor` for the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A message that an instance has not processed yet.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MailboxMessage {
    /// The message id.
    pub id: String,
    /// The sender; absent for a client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The time at which the message was sent, in Unix milliseconds.
    pub at_ms: u64,
    /// The message body.
    pub message: JsonText,
    /// Whether the message matched none of the current waits. It is offered again when they change.
    pub deferred: bool,
}

/// A page of the messages that wait for the start of a workflow's runs. Those for one key are in their order of arrival.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct EarlyMessagePage {
    /// The messages.
    pub messages: Vec<EarlyMessage>,
    /// The cursor of the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A message that waits for the start of a run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EarlyMessage {
    /// The message id.
    pub id: String,
    /// The key of the run.
    pub key: String,
    /// The time at which the message was sent, in Unix milliseconds.
    pub at_ms: u64,
    /// The message body.
    pub message: JsonText,
}

/// A page of an instance's runs.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RunPage {
    /// The runs that have retained history, newest first.
    pub runs: Vec<RunView>,
    /// The value of `cursor` for the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// One execution of an instance.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RunView {
    /// The id of the run.
    pub run: String,
    /// The hash of the program on which the run started; absent if its first step was pruned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The run's first retained step.
    pub first_step: u64,
    /// The run's last step.
    pub last_step: u64,
    /// The time of `first_step`, in Unix milliseconds.
    pub started_ms: u64,
    /// The time at which the run ended, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// A status of an instance, or `restarted` for a run that a restart replaced.
    pub status: String,
    /// The error that ended the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
}

/// The status of a run, and its result or error once it has ended.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RunResult {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// The run's id.
    pub run: String,
    /// `completed`, `failed`, `killed`, `cancelled` or `restarted`; before the end, `waiting`, `paused`,
    /// `backing-off` or `suspended`.
    pub status: String,
    /// The result of a completed run, if it has one.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub result: Option<JsonText>,
    /// The error that ended the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
}

impl RunResult {
    /// Returns whether the run has ended.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        !matches!(
            self.status.as_str(),
            "waiting" | "paused" | "backing-off" | "suspended"
        )
    }
}
