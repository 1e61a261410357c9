//! Types for the state, history and output of instances.

pub(crate) mod overview;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AttemptView, CallRequestView, CallView, JsonText, ReactiveView, StepCallView};

/// The body of `POST /v1/workers/{name}/instances`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartRequest {
    /// The instance's key. If it is omitted, a worker with the `key` option derives the key from `message`, a daemon (a
    /// long-lived worker) uses `default`, and any other worker gets a generated key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The input of a workflow, or the `config` of another worker. The field can also be named `input`.
    #[serde(default, alias = "input", skip_serializing_if = "Option::is_none")]
    pub config: Option<JsonText>,
    /// The run's first message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<JsonText>,
}

/// The details of an instance.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct InstanceView {
    /// The worker's name.
    pub name: String,
    /// The worker's name in its deployed source, if it was renamed. `name` stays its first name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub present_name: Option<String>,
    /// The instance's key.
    pub key: String,
    /// The id of the current or last run.
    pub run: String,
    /// The status: `waiting`, `paused`, `backing-off`, `suspended`, `completed`, `failed`, `killed` or `cancelled`.
    pub status: String,
    /// If the status is `waiting`, the reason: `idle`, `sleeping`, `calling`, `queued`, `retrying` or `deadlocked`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_state: Option<String>,
    /// The number of the instance's latest history step. Each processed input, such as a message, adds one step.
    pub step: u64,
    /// The instance's state: one value for each `withState` block that the run is inside, outermost first.
    pub state: Vec<JsonText>,
    /// The name (`as` option) of each entry in `state`, with null for an unnamed one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub state_names: Vec<Option<String>>,
    /// The number of messages in the mailbox.
    pub mailbox: u64,
    /// A description of the deadlock that this instance is part of or blocked by.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadlock: Option<String>,
    /// The content hash of the instance's program.
    pub program: String,
    /// The shard that stores the instance.
    pub shard: u32,
    /// The worker's programming model; absent if its program cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<crate::WorkerModel>,
    /// Whether a cancellation ends only the running methods of the instance, which keeps its fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub survives_cancel: bool,
    /// The fields that only a stored program has.
    #[serde(flatten)]
    #[schema(ignore)]
    pub stored: crate::StoredFields,
    /// Whether the worker is a class.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_class: bool,
    /// The node that led the shard at the time of the read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The value passed to `complete`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
    /// The error that failed or suspended the run, or the last error of a daemon that is still running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
    /// Whether the run is undoing (compensating) saga steps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undoes: bool,
    /// The side effects that may need manual cleanup, such as failed undos. After a restart, includes the old run's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<UnresolvedView>,
    /// The searchable labels computed by the worker's `labels` option.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The error because of which some or all labels are missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels_error: Option<String>,
    /// The script line at which the run is waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_at: Option<LineView>,
    /// The time at which the backoff ends or the next delay or timeout fires, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_until_ms: Option<u64>,
    /// The services, workers and children from which the run awaits a reply. `limit` means that the run is waiting for
    /// a slot under its worker's concurrency limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
    /// The open service calls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<CallView>,
    /// The current result, if the instance is a reactive function.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub computed: Option<ReactiveView>,
    /// Notes on numbers in `state` and `result`, such as `NaN`, that JSON cannot represent and shows as `null`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
    /// The waits of an async or class worker with their suspended calls; at most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stacks: Vec<StackView>,
    /// The size of an async or class worker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<SizeView>,
    /// The start time of the run, in Unix milliseconds.
    #[serde(default)]
    #[schema(required = true)]
    pub started_ms: u64,
    /// The end time of the run, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The oldest retained step. Earlier steps were pruned.
    #[serde(default)]
    #[schema(required = true)]
    pub history_first: u64,
    /// With `details`: the instance that spawned this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
    /// With `details`: the running children that the run awaits or that are among its 50 latest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub children: Vec<String>,
    /// With `details`: the saga steps that a cancellation would undo, each as `FILE:LINE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undos: Vec<String>,
    /// With `details`: the open waits; at most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<OpenWaitView>,
    /// With `details`, if the run has failed: whether a resume would continue it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_continue: Option<bool>,
    /// With `details`: whether all instances of the worker are paused, so that this one cannot be resumed alone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_worker_paused: bool,
}

impl InstanceView {
    /// Returns whether the instance is a workflow or an actor.
    #[must_use]
    pub fn has_steps(&self) -> bool {
        self.model.is_some_and(crate::WorkerModel::has_steps)
    }
}

/// An open wait of a run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct OpenWaitView {
    /// What the run waits for, such as `a message` or `a reply from Bank`.
    pub waits_for: String,
    /// The location of the wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<LineView>,
    /// The time at which the wait ends or times out, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
}

/// A chain of suspended calls, each of which awaits the one before it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StackView {
    /// What the innermost call waits for, such as `a message` or `a reply from Bank`.
    pub waits_for: String,
    /// The time at which the wait ends or times out, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// For the handler of a class: the instance that waits for its result, or `client`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<String>,
    /// The calls, innermost first; at most 50.
    pub frames: Vec<FrameView>,
}

/// A suspended call.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FrameView {
    /// The name of the function; empty if it has none.
    pub function: String,
    /// The location of the `await`.
    pub at: crate::LineView,
}

/// The size of an async or class worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SizeView {
    /// The size of the stored run in bytes.
    pub stored_bytes: u64,
    /// The size that counts towards the `state_bytes` limit.
    pub state_bytes: u64,
    /// The part of `state_bytes` that the instance's copies of module objects take, by package or file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub modules: BTreeMap<String, u64>,
}

/// Side effects of one kind, at one script line, that were not compensated and may need manual cleanup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnresolvedView {
    /// The kind: `undo-failed`, `not-undone` (the undo did not run or finish), `interrupted` (a step was cut off before
    /// its undo was recorded), `open-call` (a call has no known outcome), `ambiguous` (a request may be a retry or a
    /// new one) or `cut-off` (a method, or work that nothing awaited, had not finished when its run ended).
    pub kind: String,
    /// The line of the step, as `FILE:LINE`.
    pub at: String,
    /// The number of such side effects.
    pub count: u64,
    /// A one-sentence description, including the error or the target of the call.
    pub message: String,
}

impl UnresolvedView {
    /// Returns whether the script defines an undo for this side effect.
    #[must_use]
    pub fn has_undo(&self) -> bool {
        !matches!(self.kind.as_str(), "open-call" | "ambiguous" | "cut-off")
    }
}

/// The result of a function in the worker's `query` option.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct QueryResultView {
    /// The returned value; absent for `undefined`.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub value: Option<JsonText>,
}

/// A script error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErrorView {
    /// The stable error code.
    pub code: String,
    /// The error message.
    pub message: String,
    /// The value that was passed to `fail` or thrown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<JsonText>,
    /// The stack trace, innermost frame first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<StackFrame>,
}

/// A frame of a script stack trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StackFrame {
    /// The function's name, or its kind if it is anonymous.
    pub function: String,
    /// The source file.
    pub file: String,
    /// The 1-based line number.
    pub line: u32,
    /// The 1-based column number.
    pub column: u32,
}

/// An entry in a list of instances.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct InstanceSummary {
    /// The worker's name.
    pub name: String,
    /// The worker's name in its deployed source, if it was renamed. `name` stays its first name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub present_name: Option<String>,
    /// The instance's key.
    pub key: String,
    /// The status: `waiting`, `paused`, `backing-off`, `suspended`, `completed`, `failed`, `killed` or `cancelled`.
    pub status: String,
    /// If the status is `waiting`, the reason: `idle`, `sleeping`, `calling`, `queued`, `retrying` or `deadlocked`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_state: Option<String>,
    /// The current wait of a run that has not ended, such as `a reply from Bank`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_for: Option<String>,
    /// The number of the instance's latest step.
    pub step: u64,
    /// The shard that stores the instance.
    pub shard: u32,
    /// The start time of the run, in Unix milliseconds.
    #[serde(default)]
    #[schema(required = true)]
    pub started_ms: u64,
    /// The end time of the run, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The content hash of the instance's program.
    #[serde(default)]
    #[schema(required = true)]
    pub program: String,
    /// The searchable labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The last error. A long message or stack is shortened, and a large value is omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
    /// The script line at which the run is waiting; absent if the instance's state is large.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_at: Option<LineView>,
}

/// A page of instances.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct InstancePage {
    /// The instances, in the requested order.
    pub instances: Vec<InstanceSummary>,
    /// The value of `cursor` for the next page; absent on the last page. A short or empty page may have it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Whether instances may be missing, because the cluster is still indexing them after an upgrade.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub indexing: bool,
}

/// Instance counts for each worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CountPage {
    /// The counts, ordered by worker name.
    pub workers: Vec<CountView>,
}

/// The instance counts of one worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CountView {
    /// The worker's name.
    pub name: String,
    /// The worker's name in its deployed source, if it was renamed. `name` stays its first name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub present_name: Option<String>,
    /// The total number of instances.
    pub instances: u64,
    /// The number of instances by status. Statuses without instances are omitted.
    pub statuses: BTreeMap<String, u64>,
    /// The number of `waiting` instances by their `wait_state`; absent during an upgrade.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub wait_states: BTreeMap<String, u64>,
    /// The number of messages that wait for the start of a run, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub early_messages: Option<u64>,
}

/// A step in an instance's history.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryEvent {
    /// The step number.
    pub step: u64,
    /// The id of the run.
    pub run: String,
    /// The time of the input, in Unix milliseconds.
    pub at_ms: u64,
    /// The kind of input: `start`, `restart`, `message`, `reply`, `timer`, `idle`, `kill`, `cancel`, `value` (an update
    /// from a watched source), `progress`, `attempt` (a note on a service call) or `moved` (a migration).
    pub input: String,
    /// The message id, if the input has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The sender, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The message body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<JsonText>,
    /// The outcome: `taken` (processed), `dropped`, `late` (the call had ended), `completed`, `failed`, `undone` (the
    /// script threw and the turn was rolled back), `suspended`, `killed` or `cancelled`. For an `attempt`, a
    /// description instead.
    pub outcome: String,
    /// Console output, dropped messages and errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The hash of the step's effects, in hexadecimal. A replay compares it to detect different behaviour.
    pub effects_hash: String,
    /// The id of the input's trace, if the trace was sampled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace: Option<String>,
    /// For a `reply` or `progress`: the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call: Option<StepCallView>,
    /// The calls that the step made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<CallRequestView>,
    /// The ids of the calls for which the run stopped waiting, such as after a timeout.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub abandoned: Vec<String>,
    /// The handlers that ended with an error.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handler_errors: Vec<HandlerErrorView>,
    /// The semantics version of the step, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub semantics: Option<u32>,
    /// For an `attempt`: the fields of `outcome`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<AttemptView>,
    /// The error, if the step failed or was rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorView>,
}

/// The error of a handler.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HandlerErrorView {
    /// The name of the method.
    pub handler: String,
    /// The error.
    pub error: ErrorView,
    /// Whether the handler's message became a dead letter, because no caller received the error.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_dead_letter: bool,
}

/// A page of history.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryPage {
    /// The steps, oldest first.
    pub events: Vec<HistoryEvent>,
    /// The value of `cursor` for the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A message in an outbox: the output that an instance without a parent publishes for clients to read.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct OutboxMessage {
    /// The position in the outbox, such as `0-17`. Pass it as `after` or `Last-Event-ID` to resume reading.
    pub id: String,
    /// The time at which the message was sent, in Unix milliseconds.
    pub at_ms: u64,
    /// The message id.
    pub message_id: String,
    /// The message body.
    pub message: JsonText,
}

/// A page of an instance's outbox.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct OutboxPage {
    /// The messages, oldest first.
    pub messages: Vec<OutboxMessage>,
    /// The value of `after` for the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A location in a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LineView {
    /// The source file.
    pub file: String,
    /// The 1-based line number.
    pub line: u32,
    /// The 1-based column number.
    pub column: u32,
    /// The text of the line.
    pub text: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_is_a_value() {
        let value = |body| serde_json::from_str::<QueryResultView>(body).unwrap().value;
        assert_eq!(value(r#"{"value":null}"#).unwrap().as_str(), "null");
        assert!(value("{}").is_none());
    }
}

/// An operator's decision about the request because of which a step has suspended its run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "lowercase", deny_unknown_fields)]
pub enum ResumeDecision {
    /// The request has had no effect, so send it again.
    Resend,
    /// The request has been performed.
    Answer {
        /// The reply of the service, or the JSON body of the HTTP response.
        value: serde_json::Value,
    },
    /// The request has had no effect, and counts as refused.
    Fail {
        /// The message of the error.
        message: String,
    },
}
