//! The result of playing a recording: the final states of the instances and the messages that they sent.

use vm::{Data, Program, ScriptError, Worker};

use super::replay::kind_of;
use crate::{Event, Status};

/// The result of playing a recording.
#[derive(Clone, Debug, Default)]
pub struct PlaybackResult {
    /// The final states of the recorded instances.
    pub instances: Vec<FinalState>,
    /// The messages that the recorded instances sent, in order.
    pub emitted: Vec<Emitted>,
}

/// The final status and state of an instance.
#[derive(Clone, Debug)]
pub struct FinalState {
    /// `NAME/KEY`.
    pub instance: String,
    /// Whether the instance is running, or how it ended.
    pub status: Status,
    /// The value that the script passed to `complete`, or `undefined`.
    pub result: Data,
    /// The error, if it failed.
    pub error: Option<ScriptError>,
    /// The open `withState` blocks, outermost first, with their names.
    pub states: Vec<(Option<String>, Data)>,
}

/// A message that an instance sent.
#[derive(Clone, Debug)]
pub struct Emitted {
    /// Milliseconds since the first step.
    pub at_ms: u64,
    /// The sender.
    pub from: String,
    /// `outbox`, `NAME/KEY` or a bare name.
    pub to: String,
    /// `send`, `call` or `reply`.
    pub kind: &'static str,
    /// The message body.
    pub message: Data,
}

/// Returns the names and values of a run's open `withState` blocks.
pub(super) fn states(worker: &Worker, program: &Program) -> Vec<(Option<String>, Data)> {
    let states = worker.kept_states(program).into_iter();
    states.map(|state| (state.name, state.value)).collect()
}

/// Returns the message of a `Sent` event.
pub(super) fn emitted(event: &Event) -> Option<Emitted> {
    let Event::Sent {
        at_ms,
        from,
        to,
        message,
        intent,
    } = event
    else {
        return None;
    };
    Some(Emitted {
        at_ms: *at_ms,
        from: from.to_string(),
        to: to.clone(),
        kind: kind_of(*intent)?,
        message: message.clone(),
    })
}
