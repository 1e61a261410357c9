//! Bodies of `…/states` and `…/verification`: what an instance was, computed from its history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{HistoryEvent, JsonText, LineView};

/// A step with what it left.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PastStep {
    /// The step, as `history` shows it.
    pub event: HistoryEvent,
    /// The values of the open `withState` blocks after it, outermost first. Absent where nothing runs, where the beginning
    /// of the run is no longer kept, and where `show` was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Vec<JsonText>>,
    /// What `show` gives for it.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "crate::json::present"
    )]
    pub value: Option<JsonText>,
    /// What `show` threw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threw: Option<String>,
}

/// A page of the past.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PastPage {
    /// Oldest first.
    pub steps: Vec<PastStep>,
    /// Give it as `from` to get the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The first step that did not give what was recorded: with other scripts that is what they change, with the recorded
    /// ones it is a bug, and no later state is shown as true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_difference: Option<u64>,
}

/// The body of `POST /v1/moments`: several instances at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MomentRequest {
    /// `NAME/KEY` of each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<String>,
    /// The id of a message: all that took part in what it led to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<String>,
    /// When: a step of the first instance, a time or a message. As they are without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// What several instances were.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MomentView {
    /// In the order in which they were named.
    pub instances: Vec<StoodView>,
}

/// An instance at a moment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoodView {
    /// `NAME/KEY`.
    pub instance: String,
    /// The last step that it had taken, with its state after it; absent where it began later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<PastStep>,
}

/// What came of running the history of an instance again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerificationView {
    /// Turns that were run again.
    pub turns: u64,
    /// The first step of them; absent where there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// Whether the history is kept from its first step on.
    pub is_whole: bool,
    /// The first step that did not give what was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_difference: Option<u64>,
    /// Whether the state that the history leads to is the present one; absent where the instance went on meanwhile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_present: Option<bool>,
}

/// What is to be recorded.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordRequest {
    /// Instances, `NAME/KEY`; their children are recorded with them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<String>,
    /// A message: all instances that took one of its story are recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<String>,
    /// The first moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The last moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Properties whose values are replaced by others of the same shape, such as `email` or `customer.name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hide: Vec<String>,
}

/// One step with all that its turn did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StepView {
    /// `NAME/KEY`.
    pub instance: String,
    /// The step, as `history` shows it.
    pub event: HistoryEvent,
    /// The last step that there is.
    pub last: u64,
    /// What the turn did; absent where no script ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turn: Option<TurnView>,
}

/// What a turn did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TurnView {
    /// Where the worker waited before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_at: Option<LineView>,
    /// The values of its open `withState` blocks before, outermost first.
    pub before: Vec<JsonText>,
    /// The same after it.
    pub after: Vec<JsonText>,
    /// The commands that it carried out, at most a thousand.
    pub commands: Vec<CommandView>,
    /// What it sent.
    pub sent: Vec<SentView>,
    /// Where the worker waits now; absent where the run has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_at: Option<LineView>,
}

/// A command of a script that was carried out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CommandView {
    /// Where it stands.
    pub at: LineView,
    /// The states after it, where it has changed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Vec<JsonText>>,
}

/// Something that a turn sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SentView {
    /// `send`, `call`, `reply`, `spawn` or `kill`.
    pub kind: String,
    /// `outbox`, `NAME/KEY`, or a bare name.
    pub to: String,
    /// What was said.
    pub message: JsonText,
    /// The file and line of the command.
    pub line: String,
}

/// What a search for a step has come to.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct FoundView {
    /// The step; absent where there is none, or none so far.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<u64>,
    /// Where to go on: `from` of a search for the first, `to` of the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// What is to be otherwise from a moment on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForkRequest {
    /// The moment.
    pub at: String,
    /// Messages that the instance is given then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<JsonText>,
    /// What services answer, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub answers: BTreeMap<String, JsonText>,
    /// How long it goes on, in milliseconds.
    pub for_ms: u64,
    /// Whether what came later from outside comes here too.
    #[serde(default)]
    pub live: bool,
    /// Later steps whose inputs do not come.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<u64>,
    /// Later steps, each with the message that it gets instead.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub replace: BTreeMap<u64, JsonText>,
}

/// What came of it, beside what was.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForkView {
    /// The step after which it begins.
    pub step: u64,
    /// Messages that are the same in both lives.
    pub same: usize,
    /// What was sent then, and is not now.
    pub then: Vec<SaidView>,
    /// What is sent now, and was not then.
    pub now: Vec<SaidView>,
    /// The workers that it took, at the end of both.
    pub instances: Vec<ForkedView>,
    /// Questions that nobody answers here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<SaidView>,
    /// Why the result may be incomplete or wrong, and which of the requested changes had no effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A message of a fork.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SaidView {
    /// When, in milliseconds from the moment.
    pub at_ms: u64,
    /// Who sent it.
    pub from: String,
    /// Who it is for.
    pub to: String,
    /// `send`, `call` or `reply`.
    pub kind: String,
    /// What was said.
    pub message: JsonText,
}

/// An instance at the end of a fork.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForkedView {
    /// `NAME/KEY`.
    pub instance: String,
    /// Its open `withState` blocks as they were then.
    pub then: Vec<JsonText>,
    /// The same now.
    pub now: Vec<JsonText>,
    /// `waiting`, `completed`, `failed` or `killed`: now.
    pub status: String,
    /// Its real status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_then: Option<String>,
    /// What it completed with in the fork.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
    /// What it really completed with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result_then: Option<JsonText>,
}

/// What is looked for among the instances of a worker. Expressions are functions `(s, w) => …`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QueryRequest {
    /// Only those for which it holds.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    pub matches: Option<String>,
    /// What is shown of each; the outermost state without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub select: Option<String>,
    /// Counts them by this value in place of showing them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// A number by which they are ranked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub top: Option<String>,
    /// As they were then, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<u64>,
    /// Rows of the page at most.
    #[serde(default = "rows_default")]
    pub limit: usize,
    /// The `next` of the page before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

fn rows_default() -> usize {
    100
}

/// What a page of a query has found.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QueryPage {
    /// Instances that were looked at for it.
    pub looked_at: u64,
    /// Those that were chosen.
    pub rows: Vec<ChosenView>,
    /// With `by`: how many there are of each value, by its JSON.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<String, u64>,
    /// For how many an expression threw.
    #[serde(default)]
    pub threw: u64,
    /// The first of them, and what was thrown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threw_first: Option<String>,
    /// How many cannot be computed for `at_ms`: their history is gone.
    #[serde(default)]
    pub gone: u64,
    /// Give it as `cursor` to get the next page; absent at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// An instance that was chosen.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChosenView {
    /// `NAME/KEY`.
    pub instance: String,
    /// What was selected of it.
    pub value: JsonText,
    /// Its number with `top`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<f64>,
}
