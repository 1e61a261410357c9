//! The stored labels of an instance.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use vm::Labels;

/// The labels of an instance after its last turn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LabelsRecord {
    /// The names and values of the valid labels.
    pub labels: Labels,
    /// The error because of which some or all labels are missing.
    pub error: Option<String>,
    /// The names of the labels that are strings, although they read like numbers. Only the store has them.
    /// Before semantics version 8, such a label counted as a number.
    #[serde(skip)]
    pub numeric_strings: BTreeSet<String>,
    /// The names of the labels that are known to be numbers. Only the store has them, from semantics version 8.
    #[serde(skip)]
    pub numbers: BTreeSet<String>,
}

impl LabelsRecord {
    /// Returns whether there is nothing to store.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.error.is_none()
    }
}
