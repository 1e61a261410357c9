//! Operator actions: members, splits, recovery, backups, quotas, schedules, dead letters and erasure.

mod backup;
mod clocks;
mod dead_letters;
pub(crate) mod erasure;
mod isolation;
mod members;
mod own_member;
mod pause;
mod recovery;
mod schedules;
mod splits;
mod time_zones;

use std::sync::Arc;

use crate::gateway::Gateway;
pub use dead_letters::{DeadLetterAction, DeadLetterId};
pub use isolation::{LimitTarget, WorkerAction, balance_quotas};
pub use own_member::maintain_member;
pub use recovery::Recovery;
pub use schedules::{ScheduleStatus, ScheduledRuns};

/// Carries out the requests of operators.
pub struct Administration {
    gateway: Arc<Gateway>,
}

impl Administration {
    /// Creates the component on top of a node's gateway.
    #[must_use]
    pub fn new(gateway: Arc<Gateway>) -> Administration {
        Administration { gateway }
    }
}
