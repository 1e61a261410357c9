//! Recordings: the inputs of some instances, including service replies, stored for replay against changed scripts.
//!
//! The recorded scripts reproduce a recording exactly. A truncated or modified recording is rejected.
//!
//! There are two ways to play a recording. [`Replay`] gives each instance exactly its recorded inputs and finds the
//! first message that differs. [`Simulation`] injects only the external inputs into a sandbox, so that changed
//! behaviour propagates between instances.

#[cfg(test)]
mod async_tests;
mod call;
mod comparison;
mod difference;
pub(crate) mod engine;
mod file;
mod fork;
mod fork_point;
#[cfg(test)]
mod fork_tests;
mod fork_warnings;
mod fork_workflows;
mod forked_instance;
mod in_progress;
mod late_start;
mod migrated;
mod migration_check;
#[cfg(test)]
mod migration_tests;
mod playback;
mod redact;
mod replay;
mod replies;
mod results;
mod rows;
mod scripts;
mod simulate;
mod step_trace;
mod steps;
#[cfg(test)]
mod tests;
mod value;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use transport::{MessageId, RunId};
use vm::Counts;
use vm::Semantics;

use crate::SandboxError;

pub use call::Call;
pub use comparison::Comparison;
pub use difference::Difference;
pub use file::{read, write};
pub use fork::{ForkResult, ForkSetup};
pub use forked_instance::{
    EndedWorkflow, ForkedInstance, LaterInput, Replacement, ResultRequest, Subscription,
};
pub use in_progress::RunInProgress;
pub use late_start::{late_start, resumed_start};
pub use migration_check::{BlockedWait, MigrationFailure, MigrationOptions, MigrationReport};
pub use playback::Playback;
pub use redact::{redact, redact_texts};
pub use replay::{Programs, Replay};
pub use replies::ExternalCall;
pub use results::{Emitted, FinalState, PlaybackResult};
pub use rows::RecordedRows;
pub use scripts::Script;
pub use simulate::Simulation;
pub use step_trace::{SourceLine, StepTrace, trace_step};
pub use steps::{merge, step_of, step_of_message, step_without_input};
pub use value::RecordedValue;

/// An error in creating or playing a recording.
#[derive(Debug, thiserror::Error)]
pub enum RecordingError {
    /// The recording is invalid or incomplete.
    #[error("{0}")]
    Unreadable(String),
    /// The scripts lack a recorded worker.
    #[error("the recording uses the worker `{worker}`, but no script defines it")]
    Worker {
        /// The worker's name.
        worker: String,
    },
    /// The recording would start in the middle of a run.
    #[error("{0}")]
    LateStart(String),
    /// The recording does not include the scripts of its instances.
    #[error(
        "this recording is from an earlier version and does not include the scripts of {instance}; record it \
         again with `troupe record {instance} --force --to NAME`"
    )]
    NoScripts {
        /// An instance in the recording, used in the suggested command.
        instance: String,
    },
    /// The migration options name a wait or state that does not exist.
    #[error(transparent)]
    NoPlan(#[from] vm::migration::PlanError),
    /// The data to redact was not found, or the scripts depend on it.
    #[error("{0}")]
    NotRedacted(String),
    /// The simulation exceeded its limits.
    #[error(
        "the simulation exceeded a sandbox limit: 20,000 points in time, 200,000 messages or 10 seconds"
    )]
    Full,
    /// The sandbox failed, usually because the scripts loop forever.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
}

impl RecordingError {
    /// Returns the stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            RecordingError::Unreadable(_) | RecordingError::NoScripts { .. } => "E-recording",
            RecordingError::Worker { .. } => cluster::codes::UNKNOWN_WORKER,
            RecordingError::NoPlan(_) => "E-bad-request",
            RecordingError::LateStart(_) => "E-late-start",
            RecordingError::NotRedacted(_) => "E-not-hidden",
            RecordingError::Full => "E-sandbox-full",
            RecordingError::Sandbox(_) => "E-endless",
        }
    }
}

/// The inputs and outputs of some instances.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Recording {
    /// The final status and state of each instance.
    pub instances: Vec<RecordedInstance>,
    /// The steps in time order.
    pub steps: Vec<Step>,
    /// The scripts of the instances; empty in recordings of earlier versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scripts: Vec<Script>,
    /// The stored rows that the steps have read.
    #[serde(default, skip_serializing_if = "RecordedRows::is_empty")]
    pub rows: RecordedRows,
}

/// The final status and state of an instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecordedInstance {
    /// `NAME/KEY`.
    pub instance: String,
    /// `waiting`, `completed`, `failed` or `killed`.
    pub status: String,
    /// The values of the instance's open `withState` blocks, outermost first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<State>,
}

/// The value of a `withState` block.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct State {
    /// The name from the block's `as` option, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The value of the state.
    pub value: RecordedValue,
}

impl State {
    /// Returns the objects that a restart inherits, if this entry has them, in a form in which a search can find their strings.
    #[must_use]
    pub fn encoded_objects(&self) -> Vec<u8> {
        let text = match self.name.as_deref() {
            Some(vm::KeptState::DETAILS) => self.value.0.as_str(),
            _ => None,
        };
        text.and_then(|it| STANDARD.decode(it).ok())
            .unwrap_or_default()
    }
}

/// One input of an instance, and the result of the turn that processed it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The instance, as `NAME/KEY`.
    pub of: String,
    /// The step's number in the history of the instance.
    pub step: u64,
    /// The time of the turn, in milliseconds since 1970.
    pub time: u64,
    /// The input.
    pub input: Input,
    /// How the turn ended.
    pub outcome: Outcome,
    /// The messages that the turn sent, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sent: Vec<Sent>,
    /// Hash of the state after the turn.
    #[serde(default)]
    pub left: String,
    /// The id of the run that the step belongs to.
    pub run: RunId,
    /// The random seed of the turn.
    pub seed: RunId,
    /// The id of the input.
    pub id: MessageId,
    /// The semantics version of the turn; absent in the recordings of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub semantics: Option<Semantics>,
}

impl Step {
    /// Returns the semantics version under which `program` replays this step.
    #[must_use]
    pub fn semantics_for(&self, program: &vm::Program) -> Semantics {
        let oldest = cluster::replay::oldest_semantics(program.is_standard(), program.rules());
        self.recorded_semantics().max(oldest)
    }

    fn recorded_semantics(&self) -> Semantics {
        self.semantics
            .unwrap_or(cluster::record::LAST_UNRECORDED_SEMANTICS)
    }
}

/// An input of an instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Input {
    /// The first input of a run.
    Start {
        /// The worker's name.
        worker: String,
        /// The instance's configuration.
        #[serde(default, skip_serializing_if = "RecordedValue::is_nothing")]
        config: RecordedValue,
        /// The address that receives the messages sent to the instance's `outbox`, if any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outbox: Option<String>,
    },
    /// The first input of a run that continues with the state of a previous run.
    Restart {
        /// The worker's name.
        worker: String,
        /// The instance's configuration.
        #[serde(default, skip_serializing_if = "RecordedValue::is_nothing")]
        config: RecordedValue,
        /// The address that receives the messages sent to the instance's `outbox`, if any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outbox: Option<String>,
        /// The `withState` values carried over from the previous run.
        states: Vec<State>,
        /// The initial values of the run's counters, such as the number of turns and calls.
        #[serde(default)]
        counts: Counts,
        /// The run itself, if the recording of an async or class worker begins midway. No turn runs for this input.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        in_progress: Option<Box<RunInProgress>>,
    },
    /// A message.
    Message {
        /// The sender, or `None` for a client.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// The message body.
        message: RecordedValue,
        /// The id of the sender's call, if the sender waits for a reply.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        call: Option<Call>,
    },
    /// The reply to a call.
    Reply {
        /// The sender.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// The reply body.
        message: RecordedValue,
        /// The id of the call being answered.
        call: Call,
    },
    /// A service's progress report on a call.
    Progress {
        /// The service.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// The report body.
        message: RecordedValue,
        /// The id of the call in progress.
        call: Call,
    },
    /// A new value from a source that the run subscribes to, such as the state of another instance.
    Told {
        /// The source.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        /// The update.
        message: RecordedValue,
        /// The id of the subscription.
        watch: Call,
        /// The version of the value: the number of the source's step that produced it.
        version: u64,
    },
    /// A timer fired.
    Timer {
        /// The timer's number within the run.
        timer: u64,
    },
    /// The run was killed or reached its idle timeout.
    End,
    /// The run was cancelled.
    Cancel,
}

impl Input {
    /// Returns whether this is the first input of a run.
    #[must_use]
    pub fn is_start(&self) -> bool {
        matches!(self, Input::Start { .. } | Input::Restart { .. })
    }

    /// Returns the run with which a recording begins midway, if this input holds one.
    #[must_use]
    pub fn in_progress(&self) -> Option<&RunInProgress> {
        match self {
            Input::Restart { in_progress, .. } => in_progress.as_deref(),
            _ => None,
        }
    }

    /// Returns whether this is the decision of an operator, such as the one with which a run is resumed.
    fn is_from_operator(&self) -> bool {
        self.from() == Some(vm::reserved::OPERATOR)
    }

    /// Returns the sender, or `None` for clients, timers, starts and ends.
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
    /// The run waits for its next input. It may have processed this input or deferred it.
    Waiting,
    /// The run completed.
    Completed(RecordedValue),
    /// The script called `fail` or threw an error.
    Failed {
        /// A stable code.
        code: String,
        /// The error message.
        message: String,
    },
    /// The run was killed.
    Killed,
}

/// An outgoing message, an action on another worker, or a timer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sent {
    /// `send`, `call`, `reply`, `spawn`, `kill` or `cancel`; `timer` for a delay or timeout.
    pub kind: String,
    /// `outbox`, `client`, `NAME/KEY` or a bare name; for a timer, its duration.
    pub to: String,
    /// The message body, or a child's configuration.
    #[serde(default, skip_serializing_if = "RecordedValue::is_nothing")]
    pub message: RecordedValue,
    /// For a call: the id that its reply carries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call: Option<Call>,
    /// For a call that was just replayed: the most attempts that its options allow. Recordings do not store it.
    #[serde(skip)]
    pub attempts: Option<u32>,
    /// The location, as `FILE:LINE`, of the script command that produced this entry.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub line: String,
}
