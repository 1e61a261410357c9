//! The pause in which a restored cluster can start, so that an operator can review what it would send.
//!
//! Only a restore begins a pause, so every state of the new cluster has the pause or its end. A node whose copy of the
//! state is stale therefore waits too long, but never sends too early.

use serde::{Deserialize, Serialize};

use crate::keys;
use crate::store::StateStore;

/// The pause of a restored cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pause {
    /// Leaders send no requests and fire no timers, and no subscription runs.
    Active,
    /// An operator has resumed the cluster.
    Ended {
        /// When timers fire again, in Unix milliseconds. Until then, services can answer the requests of overdue calls.
        timers_from_ms: u64,
    },
}

impl Pause {
    /// Stores the pause, and returns it.
    pub(super) fn save(self, store: &mut dyn StateStore) -> Pause {
        store.put(&[keys::SYSTEM_PAUSE], keys::encode_record(&self));
        self
    }
}

/// Ends an active pause. A repeated command does not extend the grace period.
pub(super) fn end(pause: &mut Option<Pause>, store: &mut dyn StateStore, timers_from_ms: u64) {
    if *pause == Some(Pause::Active) {
        *pause = Some(Pause::Ended { timers_from_ms }.save(store));
    }
}
