//! The setting `spans`.

use cluster::SystemState;
use serde::{Deserialize, Serialize};

/// The spans that a node exports, besides those of its own work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SpanSelection {
    /// Runs, handlers, steps, calls and waits
    Program,
    /// The commits, deliveries and turns of each message
    Runtime,
    /// Both kinds
    Both,
}

impl SpanSelection {
    /// Returns the selection of a node without the setting. A cluster that is older than program spans keeps what it had.
    pub(super) fn default_for(cluster: &SystemState) -> SpanSelection {
        match cluster.founding_semantics {
            Some(_) => SpanSelection::Program,
            None => SpanSelection::Runtime,
        }
    }
}
