//! Plays a recording in a test: as an exact replay if the scripts behave as recorded, and as a simulation otherwise.

use std::collections::BTreeMap;

use vm::{Data, ScriptError};

use super::replay::{Programs, Replay};
use super::replies::ExternalCall;
use super::results::{Emitted, FinalState, PlaybackResult, emitted, states};
use super::{Difference, Outcome, RecordedValue, Recording, RecordingError, Simulation};
use crate::Status;

/// A recording being played.
pub struct Playback {
    difference: Option<Difference>,
    simulation: Option<Simulation>,
    played: PlaybackResult,
}

impl Playback {
    /// Starts playing a recording.
    ///
    /// # Errors
    /// Fails if the scripts lack a recorded worker or a recorded value is invalid.
    pub fn new(recording: &Recording, programs: &Programs<'_>) -> Result<Playback, RecordingError> {
        let difference = recording.difference(programs)?;
        let (simulation, played) = match &difference {
            Some(_) => (
                Some(Simulation::new(recording, programs)?),
                PlaybackResult::default(),
            ),
            None => (None, replay(recording, programs)?),
        };
        Ok(Playback {
            difference,
            simulation,
            played,
        })
    }

    /// Returns the first difference from the recording, if any.
    #[must_use]
    pub fn difference(&self) -> Option<&Difference> {
        self.difference.as_ref()
    }

    /// Runs until the next call that was not recorded, and returns it. Returns `None` at the end.
    ///
    /// # Errors
    /// Fails if the simulation exceeds its limits.
    pub fn advance(&mut self) -> Result<Option<ExternalCall>, RecordingError> {
        let Some(simulation) = &mut self.simulation else {
            return Ok(None);
        };
        let call = simulation.advance()?;
        if call.is_none() {
            self.played = PlaybackResult {
                instances: simulation.final_states()?,
                emitted: simulation.events().iter().filter_map(emitted).collect(),
            };
        }
        Ok(call)
    }

    /// Replies to a call returned by [`Playback::advance`].
    pub fn reply(&mut self, call: ExternalCall, reply: Data) {
        if let Some(simulation) = &mut self.simulation {
            simulation.reply(call, reply);
        }
    }

    /// Returns the final states and sent messages. They are complete once [`Playback::advance`] has returned `None`.
    #[must_use]
    pub fn played(&self) -> &PlaybackResult {
        &self.played
    }
}

/// Replays a recording whose scripts behave as recorded.
fn replay(
    recording: &Recording,
    programs: &Programs<'_>,
) -> Result<PlaybackResult, RecordingError> {
    let mut replay = Replay::of(recording, programs);
    let mut played = PlaybackResult::default();
    let mut outcomes = BTreeMap::new();
    let began_ms = recording.steps.first().map_or(0, |step| step.time);
    for step in &recording.steps {
        let done = replay.step(step)?;
        outcomes.insert(step.of.as_str(), done.outcome);
        for sent in done.sent {
            let mut kinds = ["send", "call", "reply"].into_iter();
            let Some(kind) = kinds.find(|kind| *kind == sent.kind) else {
                continue;
            };
            played.emitted.push(Emitted {
                at_ms: step.time.saturating_sub(began_ms),
                from: step.of.clone(),
                to: sent.to,
                kind,
                message: decode(&sent.message)?,
            });
        }
    }
    for (instance, outcome) in outcomes {
        let found = replay.worker(instance);
        let states = found.map(|(worker, program)| states(worker, program));
        let status = replay.status(instance);
        let (result, error) = match outcome {
            Outcome::Completed(result) => (decode(&result)?, None),
            Outcome::Failed { code, message } if status == Status::Failed => {
                (Data::Undefined, Some(failure(code, message)))
            }
            _ => (Data::Undefined, None),
        };
        played.instances.push(FinalState {
            instance: instance.to_owned(),
            status,
            result,
            error,
            states: states.unwrap_or_default(),
        });
    }
    Ok(played)
}

fn decode(value: &RecordedValue) -> Result<Data, RecordingError> {
    value.data().map_err(RecordingError::Unreadable)
}

fn failure(code: String, message: String) -> ScriptError {
    ScriptError {
        code,
        message,
        stack: Vec::new(),
        value: None,
    }
}
