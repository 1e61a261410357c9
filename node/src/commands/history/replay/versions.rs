//! `troupe replay --with`: compares the recorded history with a replay on other scripts.

use api::{PastPage, PastStep};

use super::{changes, input};
use crate::{output, timestamps};

/// Prints the steps whose states differ, and the first step whose effects differ.
pub(super) fn print(recorded: &PastPage, other: &PastPage) {
    let pairs = recorded.steps.iter().zip(&other.steps);
    let rows: Vec<Vec<String>> = pairs.filter_map(|(one, other)| row(one, other)).collect();
    if rows.is_empty() && other.first_difference.is_none() {
        let steps = recorded.steps.len();
        return output::line(&format!(
            "the new scripts behave the same in all {steps} steps"
        ));
    }
    if !rows.is_empty() {
        output::table(&["step", "time", "input", "recorded → new"], rows);
    }
    if let Some(step) = other.first_difference {
        output::line(&format!(
            "at step {step} the new scripts send or wait for something different; later recorded inputs may not \
             apply to them"
        ));
    }
}

fn row(recorded: &PastStep, other: &PastStep) -> Option<Vec<String>> {
    let is_same = |one: &PastStep, other: &PastStep| {
        let text = |step: &PastStep| {
            step.state
                .clone()
                .map(|states| api::JsonText::list(&states).to_string())
        };
        text(one) == text(other) && super::value(one) == super::value(other)
    };
    if is_same(recorded, other) {
        return None;
    }
    let changed = match (&recorded.state, &other.state) {
        (None, None) => format!("{} → {}", super::value(recorded), super::value(other)),
        (one, other) => changes::between(one.as_deref(), other.as_deref()),
    };
    let event = &recorded.event;
    Some(vec![
        event.step.to_string(),
        timestamps::iso(event.at_ms),
        input(recorded),
        changed,
    ])
}
