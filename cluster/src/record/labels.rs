//! The stored labels of an instance.

use serde::{Deserialize, Serialize};
use vm::Labels;

/// The labels of an instance after its last turn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LabelsRecord {
    /// The names and values of the valid labels.
    pub labels: Labels,
    /// The error because of which some or all labels are missing.
    pub error: Option<String>,
}

impl LabelsRecord {
    /// Returns whether there is nothing to store.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.error.is_none()
    }
}
