//! Finds the first message, outcome or state in which a replay differs from its recording.
//!
//! A difference is attributed to the worker that caused it, not to the recipients of its messages.

use std::collections::BTreeMap;

use serde_json::Value;

use super::replay::{Programs, Replay, StepResult, TIMER};
use super::{Outcome, RecordedInstance, Recording, RecordingError, Sent, Step};

/// A difference between a recording and its replay.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// A description that names the instance, step and line.
    pub description: String,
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
        let mut replay = Replay::of(self, programs);
        // The first step at which each instance's state differed: the likely cause of later differences.
        let mut since: BTreeMap<&str, String> = BTreeMap::new();
        for step in &self.steps {
            let result = replay.step(step)?;
            let state_differs = result.state_hash != step.left;
            // Blame this step only if one of its commands changed the state, as opposed to inheriting the difference.
            if state_differs && !result.changed_at.is_empty() {
                let position = location(step, &result.changed_at);
                since.entry(&step.of).or_insert(position);
            }
            if let Some(mut difference) = step_difference(step, &result) {
                let since = since.get(step.of.as_str());
                let since = since.map(|since| format!("\nits state has differed since {since}"));
                difference.description.extend(since);
                return Ok(Some(difference));
            }
            if state_differs {
                since.entry(&step.of).or_insert_with(|| location(step, ""));
            }
        }
        for now in replay.summaries() {
            let mut recorded = self.instances.iter();
            let recorded = recorded.find(|ended| ended.instance == now.instance);
            let since = since.get(now.instance.as_str());
            let differs = recorded.and_then(|recorded| state_difference(recorded, &now, since));
            if differs.is_some() {
                return Ok(differs);
            }
        }
        Ok(None)
    }
}

/// Returns the difference in a step's messages or outcome, if any.
pub(super) fn step_difference(step: &Step, result: &StepResult) -> Option<Difference> {
    let Some(mut difference) = sent_difference(step, &result.sent) else {
        return outcome_difference(step, &result.outcome);
    };
    if let Outcome::Failed { code, message } = &result.outcome
        && result.outcome != step.outcome
    {
        difference.description = format!(
            "{}\nit fails with {code}: {message}",
            difference.description
        );
    }
    Some(difference)
}

fn location(step: &Step, line: &str) -> String {
    let line = match line {
        "" => String::new(),
        line => format!(", {line}"),
    };
    format!("{} at step {}{line}", step.of, step.step)
}

/// Leaves out the records that keyed steps store, whose form depends on the runtime and not on the script.
fn of_script(sent: &[Sent]) -> Vec<&Sent> {
    let is_record = |sent: &Sent| sent.kind == "send" && sent.to == vm::reserved::STORED_RESULTS;
    sent.iter().filter(|sent| !is_record(sent)).collect()
}

fn sent_difference(step: &Step, now: &[Sent]) -> Option<Difference> {
    let same = |one: &Sent, other: &Sent| {
        let body = |sent: &Sent| sent.message.data().map(|it| super::value::comparable(&it));
        (&one.kind, &one.to) == (&other.kind, &other.to)
            && (one.message == other.message || one.to == "Http" && body(one) == body(other))
    };
    let all_recorded = of_script(&step.sent);
    let all_now = of_script(now);
    for at in 0..all_now.len().max(all_recorded.len()) {
        let (recorded, now) = (all_recorded.get(at).copied(), all_now.get(at).copied());
        let (description, line) = match (recorded, now) {
            (Some(recorded), Some(now)) if same(recorded, now) => continue,
            (Some(recorded), Some(now))
                if (&recorded.kind, &recorded.to) == (&now.kind, &now.to) =>
            {
                (format!("a different {}", describe(now)), &now.line)
            }
            (Some(recorded), Some(now)) => {
                let description =
                    format!("a {} instead of a {}", describe(now), describe(recorded));
                (description, &now.line)
            }
            (None, Some(now)) => (format!("an additional {}", describe(now)), &now.line),
            (Some(recorded), None) => (format!("no {}", describe(recorded)), &recorded.line),
            (None, None) => return None,
        };
        let to_json = |sent: &Sent| sent.message.readable();
        return Some(Difference {
            description: format!("{} produces {description}", location(step, line)),
            recorded: recorded.map(to_json),
            now: now.map(to_json),
        });
    }
    None
}

fn describe(sent: &Sent) -> String {
    let description = match sent.kind.as_str() {
        TIMER => return format!("timer of {}", sent.to),
        "send" => "message",
        "spawn" => "child",
        kind => kind,
    };
    format!("{description} to {}", sent.to)
}

fn outcome_difference(step: &Step, now: &Outcome) -> Option<Difference> {
    (step.outcome != *now).then(|| Difference {
        description: format!(
            "{} ends its turn with a different outcome",
            location(step, "")
        ),
        recorded: Some(ended(&step.outcome)),
        now: Some(ended(now)),
    })
}

fn ended(outcome: &Outcome) -> Value {
    match outcome {
        Outcome::Waiting => "waiting".into(),
        Outcome::Killed => "killed".into(),
        Outcome::Completed(result) => serde_json::json!({ "completed": result.readable() }),
        Outcome::Failed { code, message } => {
            serde_json::json!({ "failed": format!("{code}: {message}") })
        }
    }
}

/// Compares the final states of an instance. `since` is the step at which the state first differed.
fn state_difference(
    recorded: &RecordedInstance,
    now: &RecordedInstance,
    since: Option<&String>,
) -> Option<Difference> {
    let to_json = |ended: &RecordedInstance| {
        let states = ended.state.iter().map(|state| state.value.readable());
        match ended.state.len() {
            1 => states.collect::<Vec<_>>().remove(0),
            _ => states.collect(),
        }
    };
    let description = match since {
        Some(since) => format!("{since} produces a different state; the final state is"),
        None => format!("{} has a different final state", now.instance),
    };
    (recorded != now).then(|| Difference {
        description,
        recorded: Some(to_json(recorded)),
        now: Some(to_json(now)),
    })
}
