//! Types for the operations that replay history: past states, verification, recordings, forks and queries.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{HistoryEvent, JsonText, LineView};

/// A history step and the state after it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PastStep {
    /// The history entry of the step.
    pub event: HistoryEvent,
    /// The values of the open `withState` blocks after the step, outermost first. Absent if no run is active, if the
    /// start of the run is no longer retained, or if `show` was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Vec<JsonText>>,
    /// The value of the `show` expression for this step.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub value: Option<JsonText>,
    /// The error thrown by the `show` expression.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threw: Option<String>,
}

/// A page of past states.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PastPage {
    /// The steps, oldest first.
    pub steps: Vec<PastStep>,
    /// The value of `from` for the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The first step whose replay differs from history. If the request supplied scripts, they first behave differently
    /// at this step. Otherwise it indicates a bug in Troupe, and later states are unreliable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_difference: Option<u64>,
}

/// The body of `POST /v1/moments`, which reads several instances at the same point in time.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MomentRequest {
    /// The instances, as `NAME/KEY`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<String>,
    /// A message id. Adds every instance that processed a message caused by the same request (the message's story).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<String>,
    /// The point in time: a step of the first instance (`41`, or `-3` from the end), a time in Unix milliseconds
    /// (`@1700000000000`) or a message id. Default: now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// The states of several instances at the same point in time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MomentView {
    /// The instances, in request order.
    pub instances: Vec<InstanceAtView>,
}

/// The state of an instance at a point in time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct InstanceAtView {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// The instance's last step up to the requested time, with the resulting state. Absent if it started later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<PastStep>,
}

/// The result of replaying an instance's history and comparing it with the recorded results.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct VerificationView {
    /// The number of replayed turns.
    pub turns: u64,
    /// The first replayed step; absent if nothing was replayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// Whether the history is retained from step 1.
    pub is_whole: bool,
    /// The first step whose replay differs from history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_difference: Option<u64>,
    /// Whether the replayed state equals the current one. Absent if the instance has no state or advanced meanwhile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_present: Option<bool>,
}

/// Selects the history to export as a recording, which `troupe test` can replay.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RecordRequest {
    /// The instances, as `NAME/KEY`. Their children are recorded too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<String>,
    /// A message id. Records every instance that processed a message caused by the same request (the message's story).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<String>,
    /// The start: a step (`41`, or `-3` from the end), a time in Unix milliseconds (`@1700000000000`) or a message id.
    /// Default: the oldest retained step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The end, in the same format as `from`. Default: now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// The properties to anonymize, such as `email` or `customer.name`. Their values are replaced with others of the
    /// same shape.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hide: Vec<String>,
}

/// A history step with the details of its turn.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StepView {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// The history entry of the step.
    pub event: HistoryEvent,
    /// The number of the instance's latest step.
    pub last: u64,
    /// The hash of the program that ran the step; absent if no script ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The details of the turn; absent if no script ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turn: Option<TurnView>,
    /// The value of the `show` expression.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub value: Option<JsonText>,
    /// The error message, if the `show` expression threw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threw: Option<String>,
}

/// The execution trace of a turn: what the script did to process one input.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct TurnView {
    /// The line at which the run was waiting before the turn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_at: Option<LineView>,
    /// The values of the open `withState` blocks before the turn, outermost first.
    pub before: Vec<JsonText>,
    /// The values of the open `withState` blocks after the turn, outermost first.
    pub after: Vec<JsonText>,
    /// The executed commands, or the statements of an async or class worker; at most 1,000.
    pub commands: Vec<CommandView>,
    /// The messages that the turn sent.
    pub sent: Vec<SentView>,
    /// The line at which the run waits after the turn; absent if the run ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_at: Option<LineView>,
    /// The suspended calls after the turn. Present only for an async or class worker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stacks: Option<Vec<crate::StackView>>,
}

/// An executed script command.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CommandView {
    /// The command's location.
    pub at: LineView,
    /// The states after the command, if it changed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Vec<JsonText>>,
}

/// A message sent by a turn.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SentView {
    /// The kind of message: `send`, `call`, `reply`, `spawn` or `kill`.
    pub kind: String,
    /// The recipient: `outbox`, `NAME/KEY`, or a worker or service name.
    pub to: String,
    /// The message body.
    pub message: JsonText,
    /// The file and line of the command.
    pub line: String,
}

/// The result of searching a history for a step.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StepSearchView {
    /// The matching step; absent if none has been found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<u64>,
    /// The step at which to resume an unfinished search: pass it as `from` when searching for the first match,
    /// otherwise as `to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// Describes a fork: a simulation that continues an instance from a past point with different inputs. It has no effect
/// on the cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ForkRequest {
    /// The fork point: a step (`41`, or `-3` from the end), a time in Unix milliseconds (`@1700000000000`) or a message
    /// id.
    pub at: String,
    /// The messages to send to the instance at the fork point.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<JsonText>,
    /// The simulated reply of each service, by service name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub answers: BTreeMap<String, JsonText>,
    /// The duration of the simulation, in milliseconds of virtual time; capped at 30 days.
    pub for_ms: u64,
    /// Whether the fork also receives the external inputs that really arrived after the fork point. Default: false;
    /// implied by `without` and `replace`.
    #[serde(default)]
    pub live: bool,
    /// The numbers of steps after the fork point whose messages the fork does not receive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<u64>,
    /// The messages that the fork receives instead of the real ones, by the number of a step after the fork point.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub replace: BTreeMap<u64, JsonText>,
}

/// The differences between a fork and the real history.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ForkView {
    /// The step after which the fork starts.
    pub step: u64,
    /// The number of messages that are identical in the fork and in history.
    pub same: usize,
    /// The messages sent only in the real history.
    pub then: Vec<ForkMessageView>,
    /// The messages sent only in the fork.
    pub now: Vec<ForkMessageView>,
    /// The instances involved, with their final states in the fork and in history.
    pub instances: Vec<ForkInstanceView>,
    /// The calls that received no reply in the fork.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<ForkMessageView>,
    /// Reasons why the result may be incomplete or wrong, and requested changes that had no effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A message in the comparison of a fork with history.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ForkMessageView {
    /// The time since the fork point, in milliseconds.
    pub at_ms: u64,
    /// The sender.
    pub from: String,
    /// The recipient.
    pub to: String,
    /// The kind of message: `send`, `call` or `reply`.
    pub kind: String,
    /// The message body.
    pub message: JsonText,
}

/// An instance at the end of a fork.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ForkInstanceView {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// The values of the open `withState` blocks in the real history.
    pub then: Vec<JsonText>,
    /// The values of the open `withState` blocks in the fork.
    pub now: Vec<JsonText>,
    /// The status in the fork: `waiting`, `completed`, `failed`, `killed`, `cancelled`, or `absent` if it never starts.
    pub status: String,
    /// The status in the real history, with the same values as `status`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_then: Option<String>,
    /// The result in the fork.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
    /// The result in the real history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result_then: Option<JsonText>,
}

/// A query over the instances of a worker. Each expression is a function `(s, w) => …`, in which `s` is the instance
/// with its getters, or else the outermost state. `w` has `states`, `key`, `status`, `step`, `steps`, `failures`, `waiting` and
/// `started`. With `table`, `s` is a row, and `w.row` is its key.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QueryRequest {
    /// A filter expression. Default: all instances match.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    pub matches: Option<String>,
    /// An expression for the value to return for each instance. Default: the outermost state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub select: Option<String>,
    /// An expression to group by. If set, the response has counts instead of rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// A numeric expression, returned as each row's `rank` for the client to sort by.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub top: Option<String>,
    /// A numeric expression to sum, in each group or else over all matches. If set, the response has no rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sum: Option<String>,
    /// The key of the only instance to read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The table whose rows to evaluate instead of the states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<QueryTable>,
    /// The past time at which to evaluate the query, in Unix milliseconds. Default: now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<u64>,
    /// The maximum number of rows in the page, up to 1,000. Default: 100.
    #[serde(default = "rows_default")]
    pub limit: usize,
    /// The `next` value of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A range of the rows in one table of each instance.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QueryTable {
    /// The field that holds the table.
    pub field: String,
    /// The index that orders the rows. Default: their keys do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<String>,
    /// The lowest key, or its beginning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<JsonText>,
    /// The highest key, or its beginning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<JsonText>,
    /// Whether the highest key comes first.
    #[serde(default)]
    pub reverse: bool,
}

fn rows_default() -> usize {
    100
}

/// A page of query results.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct QueryPage {
    /// The number of instances scanned for this page.
    pub looked_at: u64,
    /// With `table`: the number of rows scanned.
    #[serde(default)]
    pub looked_at_rows: u64,
    /// The matching instances or rows.
    pub rows: Vec<QueryRowView>,
    /// With `by`: the number of instances in each group, keyed by the group's value as JSON.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<String, u64>,
    /// With `sum`: the sum in each group. Without `by`, the only group is `null`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sums: BTreeMap<String, f64>,
    /// The number of instances or rows for which an expression threw an error.
    #[serde(default)]
    pub threw: u64,
    /// The address and error message of the first instance counted in `threw`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threw_first: Option<String>,
    /// The number of instances skipped because their history at `at_ms` is no longer retained.
    #[serde(default)]
    pub gone: u64,
    /// The value of `cursor` for the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// An instance that matches a query.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct QueryRowView {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// With `table`: the key of the row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<JsonText>,
    /// The value of the `select` expression.
    pub value: JsonText,
    /// The value of the `top` expression.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<f64>,
}
