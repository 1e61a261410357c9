//! Plays a recording in a test: as an exact replay if the scripts behave as recorded, and as a simulation otherwise.

use std::collections::BTreeMap;

use vm::{Data, ScriptError};

use super::again::{Again, Programs};
use super::answers::Question;
use super::standing::{Emitted, Played, Standing, emitted, states};
use super::{Anew, Difference, Outcome, Recording, RecordingError, Said};
use crate::Status;

/// A recording being played.
pub struct Playing {
    difference: Option<Difference>,
    anew: Option<Anew>,
    played: Played,
}

impl Playing {
    /// Starts playing a recording.
    ///
    /// # Errors
    /// Fails if the scripts lack a recorded worker or a recorded value is invalid.
    pub fn new(recording: &Recording, programs: &Programs<'_>) -> Result<Playing, RecordingError> {
        let difference = recording.difference(programs)?;
        let (anew, played) = match &difference {
            Some(_) => (Some(Anew::new(recording, programs)?), Played::default()),
            None => (None, again(recording, programs)?),
        };
        Ok(Playing {
            difference,
            anew,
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
    pub fn go_on(&mut self) -> Result<Option<Question>, RecordingError> {
        let Some(anew) = &mut self.anew else {
            return Ok(None);
        };
        let question = anew.go_on()?;
        if question.is_none() {
            self.played = Played {
                instances: anew.standing()?,
                emitted: anew.events().iter().filter_map(emitted).collect(),
            };
        }
        Ok(question)
    }

    /// Replies to a call returned by [`Playback::advance`].
    pub fn answer(&mut self, question: Question, answer: Data) {
        if let Some(anew) = &mut self.anew {
            anew.answer(question, answer);
        }
    }

    /// Returns the result.
    #[must_use]
    pub fn played(&self) -> &Played {
        &self.played
    }
}

/// Replays a recording whose scripts behave as recorded.
fn again(recording: &Recording, programs: &Programs<'_>) -> Result<Played, RecordingError> {
    let mut again = Again::new(programs);
    let mut played = Played::default();
    let mut outcomes = BTreeMap::new();
    let began_ms = recording.steps.first().map_or(0, |step| step.time);
    for step in &recording.steps {
        let done = again.step(step)?;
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
                message: said(&sent.message)?,
            });
        }
    }
    for (instance, outcome) in outcomes {
        let found = again.worker(instance);
        let states = found.map(|(worker, program)| states(worker, program));
        let status = again.status(instance);
        let (result, error) = match outcome {
            Outcome::Completed(result) => (said(&result)?, None),
            Outcome::Failed { code, message } if status == Status::Failed => {
                (Data::Undefined, Some(failure(code, message)))
            }
            _ => (Data::Undefined, None),
        };
        played.instances.push(Standing {
            instance: instance.to_owned(),
            status,
            result,
            error,
            states: states.unwrap_or_default(),
        });
    }
    Ok(played)
}

fn said(value: &Said) -> Result<Data, RecordingError> {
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
