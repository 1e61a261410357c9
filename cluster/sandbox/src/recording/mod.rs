//! Recordings: what some instances were given, with the answers of services, kept to be given to other code.
//!
//! Before it: histories of a cluster, step by step. After it: `troupe test`, which plays them. Guarantees: the scripts that
//! were recorded do the same again, to the last message; a recording that was cut off or changed is refused. Leaves to
//! others: reading histories and files.
//!
//! A recording is played twice. [`Again`] gives each instance exactly what it was given, and finds the first message that
//! differs. [`Anew`] plays only what came from outside, in a sandbox, so that what other code does leads to what follows
//! from it.

mod again;
mod anew;
mod answers;
mod arrived;
mod call;
mod compare;
mod comparison;
mod engine;
mod file;
mod fork;
#[cfg(test)]
mod fork_tests;
mod hide;
mod inside;
mod later;
mod playing;
mod said;
mod scripts;
mod standing;
mod steps;
mod survive;
#[cfg(test)]
mod survive_tests;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use transport::{MessageId, RunId};
use vm::Counts;

use crate::SandboxError;

pub use again::{Again, Programs};
pub use anew::Anew;
pub use answers::Question;
pub use call::Call;
pub use compare::Difference;
pub use comparison::Comparison;
pub use file::{read, write};
pub use fork::{Forked, Forking, Instead, Later, Stood, Subscription};
pub use hide::hide;
pub use inside::{Inside, Place, inside};
pub use later::go_on;
pub use playing::Playing;
pub use said::Said;
pub use scripts::Script;
pub use standing::{Emitted, Played, Standing};
pub use steps::{merge, place_of, step_of};
pub use survive::{Stayed, Survival, Threw, Wishes};

/// Why a recording cannot be made or played.
#[derive(Debug, thiserror::Error)]
pub enum RecordingError {
    /// The text is no recording, or not all of it.
    #[error("{0}")]
    Unreadable(String),
    /// The scripts have no worker of that name.
    #[error("the recording has the worker `{worker}`, and no script here has one of that name")]
    Worker {
        /// The name.
        worker: String,
    },
    /// It would begin in the middle of a run.
    #[error("{0}")]
    LateStart(String),
    /// It was recorded without the scripts that the instances had.
    #[error(
        "this recording does not have the scripts that {instance} had, as those of earlier versions: record it again with `troupe record {instance} --force --to NAME`"
    )]
    NoScripts {
        /// An instance of it.
        instance: String,
    },
    /// The author pairs what is not there.
    #[error(transparent)]
    NoPlan(#[from] vm::migration::NoPlan),
    /// What is to be hidden is not there, or is computed with.
    #[error("{0}")]
    NotHidden(String),
    /// More happens than a sandbox holds.
    #[error(
        "more happens than a sandbox holds or has time for: 20,000 moments, 200,000 messages, ten seconds"
    )]
    Full,
    /// What other code does leads to no end.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
}

impl RecordingError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            RecordingError::Unreadable(_) | RecordingError::NoScripts { .. } => "E-recording",
            RecordingError::Worker { .. } => cluster::codes::UNKNOWN_WORKER,
            RecordingError::NoPlan(_) => "E-bad-request",
            RecordingError::LateStart(_) => "E-late-start",
            RecordingError::NotHidden(_) => "E-not-hidden",
            RecordingError::Full => "E-sandbox-full",
            RecordingError::Sandbox(_) => "E-endless",
        }
    }
}

/// What some instances were given and did.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Recording {
    /// How each instance stood at the end.
    pub instances: Vec<Ended>,
    /// In the order of time.
    pub steps: Vec<Step>,
    /// The scripts that the instances had; none where an earlier version recorded them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scripts: Vec<Script>,
}

/// How an instance stood at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Ended {
    /// `NAME/KEY`.
    pub instance: String,
    /// `waiting`, `completed`, `failed` or `killed`.
    pub status: String,
    /// The values of its open `withState` blocks, outermost first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<State>,
}

/// The value of a `withState` block.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct State {
    /// Its name by `as`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its value.
    pub value: Said,
}

/// One input of an instance with what came of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// `NAME/KEY`.
    pub of: String,
    /// Its number in the history of the instance.
    pub step: u64,
    /// When, in milliseconds since 1970.
    pub time: u64,
    /// What it was given.
    pub input: Input,
    /// How it ended.
    pub outcome: Outcome,
    /// What it sent, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sent: Vec<Sent>,
    /// A hash of the state that it left.
    #[serde(default)]
    pub left: String,
    /// The run.
    pub run: RunId,
    /// What its chance came from.
    pub seed: RunId,
    /// The id of the input.
    pub id: MessageId,
}

/// What an instance was given.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Input {
    /// The first input of a run.
    Start {
        /// Which worker.
        worker: String,
        /// Its configuration.
        #[serde(default, skip_serializing_if = "Said::is_nothing")]
        config: Said,
        /// Where its outbox goes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outbox: Option<String>,
    },
    /// The first input of a run that goes on with the state of another.
    Restart {
        /// Which worker.
        worker: String,
        /// Its configuration.
        #[serde(default, skip_serializing_if = "Said::is_nothing")]
        config: Said,
        /// Where its outbox goes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outbox: Option<String>,
        /// What the other run left.
        states: Vec<State>,
        /// Where it goes on to count.
        #[serde(default)]
        counts: Counts,
    },
    /// A message.
    Message {
        /// Who sent it; none: a client.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// What was said.
        message: Said,
        /// The call that waits for a reply.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        call: Option<Call>,
    },
    /// The answer to a call.
    Reply {
        /// Who answered.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// What was said.
        message: Said,
        /// Which call.
        call: Call,
    },
    /// How far a service has come with a call.
    Progress {
        /// The service.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// How far the service has come.
        message: Said,
        /// Which call.
        call: Call,
    },
    /// What a source told.
    Told {
        /// The source.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// What was said.
        message: Said,
        /// The subscription.
        watch: Call,
        /// The step of the source.
        version: u64,
    },
    /// A timer that it had set.
    Timer {
        /// Its number.
        timer: u64,
    },
    /// It was ended from outside, or since it received nothing.
    End,
    /// It was to end, and to undo what it had done.
    Cancel,
}

impl Input {
    /// Whether it is the first of a run.
    #[must_use]
    pub fn begins(&self) -> bool {
        matches!(self, Input::Start { .. } | Input::Restart { .. })
    }

    /// Who sent it; none for a client, the clock and starts.
    #[must_use]
    pub fn from(&self) -> Option<&str> {
        match self {
            Input::Message { from, .. }
            | Input::Reply { from, .. }
            | Input::Progress { from, .. }
            | Input::Told { from, .. } => from.as_deref(),
            Input::Start { .. }
            | Input::Restart { .. }
            | Input::Timer { .. }
            | Input::End
            | Input::Cancel => None,
        }
    }
}

/// How a turn ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It waits, whether or not it took its input.
    Waiting,
    /// The run completed.
    Completed(Said),
    /// `fail`, or an error of the script.
    Failed {
        /// A stable code.
        code: String,
        /// What happened.
        message: String,
    },
    /// It was ended.
    Killed,
}

/// Something that a worker sent or did to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sent {
    /// `send`, `call`, `reply`, `spawn`, `kill` or `cancel`; `timer` for a rest or the time of a wait.
    pub kind: String,
    /// `outbox`, `NAME/KEY`, or a bare name; of a timer how long it takes.
    pub to: String,
    /// What was said, or the configuration.
    #[serde(default, skip_serializing_if = "Said::is_nothing")]
    pub message: Said,
    /// Of a call: what its answer names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call: Option<Call>,
    /// The file and line of the command.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub line: String,
}
