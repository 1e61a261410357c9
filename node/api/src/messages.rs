//! Bodies about messages: what became of one, and the story that it belongs to.

use serde::{Deserialize, Serialize};

use super::{ErrorView, JsonText};

/// The answer to a message that was sent or a run that was started: it is on a quorum's disks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Accepted {
    /// The message's id.
    pub message: String,
    /// The trace that it belongs to.
    pub trace: String,
    /// `NAME/KEY`, where it is known already: a bare name is routed after it was accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The run, where one was started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The message that the run was started with, where it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<String>,
    /// Whether the idempotency key was known: nothing was applied a second time.
    #[serde(default)]
    pub duplicate: bool,
    /// What came of it, where it was waited for or is known already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// What the end of an instance left undone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left: Option<LeftView>,
}

/// What the end of an instance from outside leaves undone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LeftView {
    /// Steps of open sagas that only a failure would have undone.
    pub undos: usize,
    /// Children that it had started, also those that have ended.
    pub children: u64,
    /// Those of them that are too old to be listed; of these, too, some may go on.
    #[serde(default)]
    pub earlier: u64,
    /// Those that are cancelled with it, because it waited for their results, as `NAME/KEY`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cancelled: Vec<String>,
    /// The latest of those that go on, as `NAME/KEY`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running: Vec<String>,
    /// The side effects that a kill leaves in doubt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<super::UnresolvedView>,
}

/// How a turn or a run ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// `waiting`, `completed`, `failed`, `killed`, `cancelled` or `dead-letter`.
    pub status: String,
    /// What `complete` was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
    /// `SHARD/NUMBER` of the dead letter that it became.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<String>,
}

/// The body of `GET /v1/messages/{id}`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MessageView {
    /// The message's id.
    pub id: String,
    /// `accepted`, `applied`, `dead-letter` or `unknown`.
    pub status: String,
    /// Where it was applied, and what came of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied: Option<StoryMessage>,
    /// What came of it, where that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// What the worker replied, or completed with, where that was waited for; `null` is a reply, too.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub reply: Option<JsonText>,
}

/// One message of a story.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoryMessage {
    /// Its id.
    pub id: String,
    /// The message whose turn sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// Who sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The instance that took it.
    pub to: String,
    /// The message's `type`, or what kind of input it was.
    pub kind: String,
    /// The step of that instance which it caused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<u64>,
    /// When it was applied, or since when it waits, milliseconds since 1970.
    pub at_ms: u64,
    /// The shard that applied it.
    pub shard: u32,
    /// The node that leads that shard now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// `taken`, `dropped`, `failed`, `dead-letter`, …
    pub outcome: String,
}

/// The body of `GET /v1/messages/{id}/trace`: the causal tree, as a list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoryView {
    /// The first message of the story.
    pub root: String,
    /// The trace id, as Jaeger knows it.
    pub trace: String,
    /// In the order in which they were applied; each names its cause.
    pub messages: Vec<StoryMessage>,
    /// Whether the story is too long for one response, so that `messages` is a part of it.
    #[serde(default)]
    pub truncated: bool,
}
