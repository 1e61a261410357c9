//! Exposes the progress and status of a node that is still starting, for the HTTP API.
//!
//! Queries use only local data and do not keep the node alive.

use std::sync::{Arc, OnceLock, Weak};

use cluster::SystemState;

use super::recovery::SystemRecovery;
use crate::log::LogStatistics;
use crate::progress::Progress;
use crate::replicas::Replicas;
use crate::replicas::system_group::SystemGroup;
use crate::state_machine::memory::{Memory, MemoryStatistics};
use crate::status::{Overview, Status};

/// A cloneable view of a node's startup.
#[derive(Clone, Default)]
pub struct Startup {
    pub(crate) progress: Progress,
    sources: Arc<OnceLock<(Weak<Overview>, Weak<Memory>)>>,
    recovery: Arc<OnceLock<(Weak<SystemGroup>, Weak<Replicas>)>>,
}

/// The statistics of a starting node.
#[derive(Debug, Clone, Copy)]
pub struct StartupStatistics {
    /// The log's counters.
    pub log: LogStatistics,
    /// The memory usage.
    pub memory: MemoryStatistics,
    /// Whether its disk is full.
    pub is_full: bool,
}

impl std::fmt::Debug for Startup {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Beginning")
            .field(&self.waiting_for())
            .finish()
    }
}

impl Startup {
    /// Returns a description of the current startup step, or an empty string before the first.
    #[must_use]
    pub fn waiting_for(&self) -> String {
        self.progress.waiting_for()
    }

    /// Makes the node's status and statistics available.
    pub(super) fn attach(&self, overview: &Arc<Overview>, memory: &Arc<Memory>) {
        // Setting twice cannot happen, because a retried start uses a new `Startup`.
        let _ = self
            .sources
            .set((Arc::downgrade(overview), Arc::downgrade(memory)));
    }

    /// Makes the recovery of the system group available.
    pub(super) fn allow_recovery(&self, recovery: &SystemRecovery) {
        let parts = (
            Arc::downgrade(&recovery.system),
            Arc::downgrade(&recovery.replicas),
        );
        // As in `attach`, this is set only once.
        let _ = self.recovery.set(parts);
    }

    /// Returns the means to recover the system group from this node, once that group is open.
    #[must_use]
    pub fn system_recovery(&self) -> Option<SystemRecovery> {
        let (system, replicas) = self.recovery.get()?;
        Some(SystemRecovery {
            system: system.upgrade()?,
            replicas: replicas.upgrade()?,
        })
    }

    /// Returns the cluster status according to the local disk and the heartbeats received so far.
    pub async fn status(&self) -> Option<(Arc<SystemState>, Status)> {
        let overview = self.sources.get()?.0.upgrade()?;
        let state = Arc::clone(&overview.router.states.borrow());
        Some((state, overview.status().await))
    }

    /// Returns the node's statistics, once they are available.
    #[must_use]
    pub fn statistics(&self) -> Option<StartupStatistics> {
        let (overview, memory) = self.sources.get()?;
        let overview = overview.upgrade()?;
        let log = &overview.log;
        Some(StartupStatistics {
            log: log.statistics(),
            memory: memory.upgrade()?.statistics(),
            is_full: log.shortage().is_some(),
        })
    }
}
