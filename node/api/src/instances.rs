//! Bodies that show instances: their state, history and output. Made by the query handlers from a
//! linearisable read (or a local one where the client asked for it).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{CallView, JsonText, ReactiveView};

/// The body of `POST /v1/workers/{name}/instances`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartRequest {
    /// The key; without one a worker without `key` option gets a fresh key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The run's `config`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<JsonText>,
    /// The run's first message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<JsonText>,
}

/// One instance, whole.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstanceView {
    /// The worker's name.
    pub name: String,
    /// The instance's key.
    pub key: String,
    /// The id of its current or last run.
    pub run: String,
    /// `waiting`, `paused`, `backing-off`, `completed`, `failed`, `killed` or `cancelled`.
    pub status: String,
    /// Turns of this run so far.
    pub step: u64,
    /// The values of the open `withState` blocks, outermost first.
    pub state: Vec<JsonText>,
    /// The names by `as` of these blocks, where one has a name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub state_names: Vec<Option<String>>,
    /// Messages that wait in the mailbox.
    pub mailbox: u64,
    /// The runs that wait for each other, if it is one of them or waits for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadlock: Option<String>,
    /// The content hash of its program.
    pub program: String,
    /// The shard that holds it.
    pub shard: u32,
    /// The node that led the shard when this was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// What `complete` was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
    /// Why the run failed, or the last failure of a daemon that went on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
    /// Whether it undoes what its sagas did.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undoes: bool,
    /// The side effects that it has left in doubt. The response to a restart adds those of the replaced run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<UnresolvedView>,
    /// What it is found by, as the option `labels` of its worker says.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Why it has no labels, where the script failed to say them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels_error: Option<String>,
    /// The line of the script at which it waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_at: Option<LineView>,
    /// When its rest, or the next of its delays and time limits ends, milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_until_ms: Option<u64>,
    /// Whose answers it waits for: services, other workers, children. `limit` stands for its place among other runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
    /// Its open calls of services.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<CallView>,
    /// What a reactive function came to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub computed: Option<ReactiveView>,
    /// What JSON cannot say of the state: where a `null` is not the script's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
}

/// Side effects of one kind at one line that need attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnresolvedView {
    /// `undo-failed`, `not-undone`, `interrupted` (a step whose undo was not recorded) or `open-call`.
    pub kind: String,
    /// The line of the step, as `FILE:LINE`.
    pub at: String,
    /// How many there are.
    pub count: u64,
    /// All of it in one sentence, with the error or the target of the call.
    pub message: String,
}

impl UnresolvedView {
    /// Whether the script has an undo for it.
    #[must_use]
    pub fn has_undo(&self) -> bool {
        self.kind != "open-call"
    }
}

/// What a function of the option `query` says of an instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueriedView {
    /// Its value; none is `undefined`.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub value: Option<JsonText>,
}

/// A script's error.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ErrorView {
    /// The stable code.
    pub code: String,
    /// What happened.
    pub message: String,
    /// What `fail` was given, or what was thrown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<JsonText>,
    /// Where, innermost first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<StackFrame>,
}

/// One frame of a script stack.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StackFrame {
    /// The function's name, or what kind of function it is.
    pub function: String,
    /// The source file.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
    /// The column, from 1.
    pub column: u32,
}

/// One line of a list of instances.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstanceSummary {
    /// The worker's name.
    pub name: String,
    /// The instance's key.
    pub key: String,
    /// As in [`InstanceView`].
    pub status: String,
    /// Turns of this run so far.
    pub step: u64,
    /// The shard that holds it.
    pub shard: u32,
}

/// A page of instances.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstancePage {
    /// In the order of shard, name and key.
    pub instances: Vec<InstanceSummary>,
    /// Give it as `cursor` to get the next page; absent at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// How many instances there are.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CountPage {
    /// In the order of their names.
    pub workers: Vec<CountView>,
}

/// How many instances of a worker do what.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CountView {
    /// The worker's name.
    pub name: String,
    /// All of them.
    pub instances: u64,
    /// Those with each status; none without any.
    pub statuses: BTreeMap<String, u64>,
}

/// One step of an instance's history.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HistoryEvent {
    /// The turn's number in its run.
    pub step: u64,
    /// The run it belongs to.
    pub run: String,
    /// The input's time, milliseconds since 1970.
    pub at_ms: u64,
    /// `start`, `message`, `timer`, …
    pub input: String,
    /// The message's id, where the input has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The sender, where there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The message itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<JsonText>,
    /// What became of it: `taken`, `dropped`, `failed`, …
    pub outcome: String,
    /// Remarks: console output, dropped messages, errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The hash of the turn's effects, hexadecimal.
    pub effects_hash: String,
}

/// A page of history.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HistoryPage {
    /// Oldest first.
    pub events: Vec<HistoryEvent>,
    /// Give it as `cursor` to get the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// One message that a root instance put out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutboxMessage {
    /// `INCARNATION-NUMBER`: resumes a stream.
    pub id: String,
    /// When it was sent, milliseconds since 1970.
    pub at_ms: u64,
    /// The message's own id.
    pub message_id: String,
    /// The message.
    pub message: JsonText,
}

/// A page of an instance's output.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutboxPage {
    /// Oldest first.
    pub messages: Vec<OutboxMessage>,
    /// Give it as `after` to get the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A line of a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineView {
    /// The file.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
    /// The column, from 1.
    pub column: u32,
    /// The text of the line.
    pub text: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_is_a_value() {
        let value = |body| serde_json::from_str::<QueriedView>(body).unwrap().value;
        assert_eq!(value(r#"{"value":null}"#).unwrap().as_str(), "null");
        assert!(value("{}").is_none());
    }
}
