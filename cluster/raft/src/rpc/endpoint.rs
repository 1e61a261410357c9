//! A node's access to the bus: its id, the cluster's subjects, and its connections.

use std::sync::Arc;

use transport::{Bus, Subjects};

use crate::types::NodeId;

/// A node's bus connections, separated so that one kind of traffic never delays another.
#[derive(Clone)]
pub struct Buses {
    /// Votes, heartbeats, leadership transfers and discovery.
    pub control: Arc<dyn Bus>,
    /// Log entries.
    pub log: Arc<dyn Bus>,
    /// Messages of workers, requests between nodes, snapshots.
    pub traffic: Arc<dyn Bus>,
}

impl Buses {
    /// Uses one connection for all traffic, as an in-process bus does.
    #[must_use]
    pub fn shared(bus: Arc<dyn Bus>) -> Self {
        Self {
            control: Arc::clone(&bus),
            log: Arc::clone(&bus),
            traffic: bus,
        }
    }
}

/// A node's access to the bus.
pub struct Endpoint {
    pub(crate) local: NodeId,
    /// The cluster's subjects.
    pub(crate) subjects: Subjects,
    /// Its connections.
    pub(crate) buses: Buses,
}
