//! A health problem that a node detects locally and reports to all other nodes.

use serde::{Deserialize, Serialize};

/// A problem of one node. It consists of text, so that a node can show problems that only a newer release knows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The affected part, such as `replica`, `disk` or `subscription`.
    pub kind: String,
    /// A description of the problem.
    pub message: String,
    /// True if the affected component works despite the problem; false if it is failing.
    pub is_warning: bool,
}

impl Problem {
    /// Creates a problem for a component that does not work.
    #[must_use]
    pub fn error(kind: &str, message: String) -> Self {
        Self {
            kind: kind.to_owned(),
            message,
            is_warning: false,
        }
    }

    /// Creates a problem for a component that works but needs attention.
    #[must_use]
    pub fn warning(kind: &str, message: String) -> Self {
        Self {
            is_warning: true,
            ..Self::error(kind, message)
        }
    }
}
