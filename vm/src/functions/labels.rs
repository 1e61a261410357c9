//! The `labels` option of `act`, which derives searchable strings from an instance's state.
//!
//! The host evaluates it after a turn, without time or randomness. An error in the function does not fail the turn.

use std::collections::{BTreeMap, BTreeSet};

use crate::commands::instruction::Instruction;
use crate::program::WorkerDefinition;
use js::codes;
use js::data::{Data, describe};
use js::error::ScriptError;
use js::semantics::Semantics;
use js::stored::messages::revised;

/// The labels of an instance, by name.
pub type Labels = BTreeMap<String, String>;

/// The outcome of a `labels` function.
#[derive(Debug, Default)]
pub struct ComputedLabels {
    /// The valid labels.
    pub labels: Labels,
    /// The names of those that are strings, although they read like numbers.
    pub numeric_strings: BTreeSet<String>,
    /// The names of those that are numbers.
    pub numbers: BTreeSet<String>,
    /// The first error.
    pub error: Option<ScriptError>,
}

impl From<ScriptError> for ComputedLabels {
    fn from(error: ScriptError) -> ComputedLabels {
        ComputedLabels {
            error: Some(error),
            ..ComputedLabels::default()
        }
    }
}

/// The maximum number of labels per instance.
const LABELS_MAX: usize = 16;

/// The maximum length of a label's name or value.
const LABEL_BYTES_MAX: usize = 256;

/// Reads the result of a `labels` function.
pub(crate) fn labels_of(result: &Data, semantics: Semantics) -> ComputedLabels {
    let bad = |message: String| ScriptError::new(codes::BAD_LABELS, message);
    let mut labels = Labels::new();
    let (mut numeric_strings, mut numbers) = (BTreeSet::new(), BTreeSet::new());
    let Data::Object(object) = result else {
        let got = describe(result);
        let message = revised!(
            semantics,
            labels_type(got),
            "`labels` must return an object such as `{{ status: \"paid\" }}`, got {got}"
        );
        return bad(message).into();
    };
    let mut problem: Option<String> = None;
    let mut has_too_many = false;
    for (name, value) in object.properties().iter() {
        let is_string = matches!(value, Data::Text(_));
        let value = match value {
            Data::Undefined | Data::Null => continue,
            Data::Text(text) => text.to_string(),
            Data::Number(_) | Data::Boolean(_) => value.to_json(),
            other => {
                let got = describe(other);
                problem.get_or_insert(revised!(
                    semantics,
                    label_type(name, got),
                    "the label `{name}` must be a string, number or boolean, got {got}"
                ));
                continue;
            }
        };
        if name.is_empty() || name.len() > LABEL_BYTES_MAX || value.len() > LABEL_BYTES_MAX {
            problem.get_or_insert(revised!(
                semantics,
                label_length(name, LABEL_BYTES_MAX),
                "invalid label `{name}`; its name must not be empty, and its name and value can each have at most {LABEL_BYTES_MAX} bytes"
            ));
        } else if labels.len() < LABELS_MAX || labels.contains_key(&name.to_string()) {
            if semantics.keeps_label_types() && value.parse::<f64>().is_ok() {
                let names = if is_string {
                    &mut numeric_strings
                } else {
                    &mut numbers
                };
                names.insert(name.to_string());
            }
            labels.insert(name.to_string(), value);
        } else {
            has_too_many = true;
        }
    }
    if has_too_many {
        problem.get_or_insert(revised!(
            semantics,
            label_count(LABELS_MAX),
            "an instance can have at most {LABELS_MAX} labels"
        ));
    }
    if problem.is_some() && !semantics.keeps_valid_labels() {
        labels.clear();
    }
    ComputedLabels {
        labels,
        numeric_strings,
        numbers,
        error: problem.map(bad),
    }
}

impl WorkerDefinition {
    /// Returns whether the worker has the `labels` option.
    #[must_use]
    pub fn has_labels(&self) -> bool {
        self.labels().is_some()
    }

    /// Returns the function of the `labels` option.
    #[must_use]
    pub fn labels(&self) -> Option<&Data> {
        self.declarations()
            .find_map(|instruction| match instruction {
                Instruction::Labels { function } => self.constant(*function),
                _ => None,
            })
    }
}
