//! Inspection of instances and their history: details, past states, stories, recordings and forks.
//!
//! Past states are computed by replaying history on this node.

pub(crate) mod call_records;
mod consistent_cut;
mod debug;
mod details;
mod forks;
mod history_point;
mod output;
mod past_states;
mod recordings;
mod relations;
mod restarts;
mod results;
mod runs;
mod stories;
mod tokens;

use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::gateway::Gateway;
pub use consistent_cut::{CutSelection, InstanceAtCut};
pub use debug::{SearchMode, SearchResult};
pub use details::{InstanceDetails, call_id};
pub use forks::ForkChanges;
pub use history_point::HistoryPoint;
pub use past_states::{PastStates, PastStep, StepRange, Verified};
pub use recordings::RecordingOptions;
pub use relations::Relations;
pub use runs::ending;
pub use stories::Story;
pub(crate) use tokens::IssuedTokens;

/// Reads instances and replays their history.
pub struct Inspection {
    gateway: Arc<Gateway>,
    /// Allows one replay at a time, so that replays do not starve live turns.
    replay_permits: Semaphore,
    token_scans: tokens::Scans,
}

impl Inspection {
    /// Creates the component on top of a node's gateway.
    #[must_use]
    pub fn new(gateway: Arc<Gateway>) -> Inspection {
        Inspection {
            gateway,
            replay_permits: Semaphore::new(1),
            token_scans: tokens::Scans::default(),
        }
    }
}
