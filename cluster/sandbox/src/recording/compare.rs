//! Finds the first message, outcome or state in which a replay differs from its recording.
//!
//! A difference is attributed to the worker that caused it, not to the recipients of its messages.

use std::collections::BTreeMap;

use serde_json::Value;

use super::again::{Again, Done, Programs, TIMER};
use super::{Ended, Outcome, Recording, RecordingError, Sent, Step};

/// A difference between a recording and its replay.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// A description that names the instance, step and line.
    pub what: String,
    /// The recorded value, if any.
    pub recorded: Option<Value>,
    /// The replayed value, if any.
    pub now: Option<Value>,
}

impl Recording {
    /// Replays the recording with `programs` and returns the first difference.
    ///
    /// # Errors
    /// Fails if the scripts lack a recorded worker or a recorded value is invalid.
    pub fn difference(
        &self,
        programs: &Programs<'_>,
    ) -> Result<Option<Difference>, RecordingError> {
        let mut again = Again::new(programs);
        // The first step at which each instance's state differed: the likely cause of later differences.
        let mut since: BTreeMap<&str, String> = BTreeMap::new();
        for step in &self.steps {
            let done = again.step(step)?;
            let is_other = done.left != step.left;
            // If this step did not change the state, it cannot explain its own differing output.
            if is_other && !done.changed_at.is_empty() {
                let place = place(step, &done.changed_at);
                since.entry(&step.of).or_insert(place);
            }
            if let Some(mut difference) = otherwise(step, &done) {
                let since = since.get(step.of.as_str());
                let since = since.map(|since| format!("\nits state has differed since {since}"));
                difference.what.extend(since);
                return Ok(Some(difference));
            }
            if is_other {
                since.entry(&step.of).or_insert_with(|| place(step, ""));
            }
        }
        for now in again.ended() {
            let mut recorded = self.instances.iter();
            let recorded = recorded.find(|ended| ended.instance == now.instance);
            let since = since.get(now.instance.as_str());
            let differs = recorded.and_then(|recorded| standing(recorded, &now, since));
            if differs.is_some() {
                return Ok(differs);
            }
        }
        Ok(None)
    }
}

/// Returns the difference in a step's messages or outcome, if any.
pub(super) fn otherwise(step: &Step, done: &Done) -> Option<Difference> {
    sending(step, &done.sent).or_else(|| ending(step, &done.outcome))
}

fn place(step: &Step, line: &str) -> String {
    let line = match line {
        "" => String::new(),
        line => format!(", {line}"),
    };
    format!("{} at step {}{line}", step.of, step.step)
}

fn sending(step: &Step, now: &[Sent]) -> Option<Difference> {
    let same = |one: &Sent, other: &Sent| {
        (&one.kind, &one.to, &one.message) == (&other.kind, &other.to, &other.message)
    };
    for at in 0..now.len().max(step.sent.len()) {
        let (recorded, now) = (step.sent.get(at), now.get(at));
        let (what, line) = match (recorded, now) {
            (Some(recorded), Some(now)) if same(recorded, now) => continue,
            (Some(recorded), Some(now))
                if (&recorded.kind, &recorded.to) == (&now.kind, &now.to) =>
            {
                (format!("a different {}", told(now)), &now.line)
            }
            (Some(recorded), Some(now)) => {
                let what = format!("a {} instead of a {}", told(now), told(recorded));
                (what, &now.line)
            }
            (None, Some(now)) => (format!("an additional {}", told(now)), &now.line),
            (Some(recorded), None) => (format!("no {}", told(recorded)), &recorded.line),
            (None, None) => return None,
        };
        let shown = |sent: &Sent| sent.message.shown();
        return Some(Difference {
            what: format!("{} produces {what}", place(step, line)),
            recorded: recorded.map(shown),
            now: now.map(shown),
        });
    }
    None
}

/// Describes a message or timer.
fn told(sent: &Sent) -> String {
    let what = match sent.kind.as_str() {
        TIMER => return format!("timer of {}", sent.to),
        "send" => "message",
        "spawn" => "child",
        kind => kind,
    };
    format!("{what} to {}", sent.to)
}

fn ending(step: &Step, now: &Outcome) -> Option<Difference> {
    (step.outcome != *now).then(|| Difference {
        what: format!("{} ends its turn with a different outcome", place(step, "")),
        recorded: Some(ended(&step.outcome)),
        now: Some(ended(now)),
    })
}

fn ended(outcome: &Outcome) -> Value {
    match outcome {
        Outcome::Waiting => "waiting".into(),
        Outcome::Killed => "killed".into(),
        Outcome::Completed(result) => serde_json::json!({ "completed": result.shown() }),
        Outcome::Failed { code, message } => {
            serde_json::json!({ "failed": format!("{code}: {message}") })
        }
    }
}

/// Compares the final states of an instance. `since` is the step at which the state first differed.
fn standing(recorded: &Ended, now: &Ended, since: Option<&String>) -> Option<Difference> {
    let shown = |ended: &Ended| {
        let states = ended.state.iter().map(|state| state.value.shown());
        match ended.state.len() {
            1 => states.collect::<Vec<_>>().remove(0),
            _ => states.collect(),
        }
    };
    let what = match since {
        Some(since) => format!("{since} produces a different state; the final state is"),
        None => format!("{} has a different final state", now.instance),
    };
    (recorded != now).then(|| Difference {
        what,
        recorded: Some(shown(recorded)),
        now: Some(shown(now)),
    })
}
