//! A node's access to the bus: its id, the cluster's subjects, and its connections.

use std::sync::Arc;
use std::time::Duration;

use transport::{Bus, BusError, Pattern, Subjects, SubscribeOptions, Subscription};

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

/// Subscribes as soon as the bus is connected. A node may start before NATS does, or while it restarts.
///
/// # Errors
/// If the bus is closed or rejects the subscription.
pub async fn subscribe_with_retry(
    bus: &dyn Bus,
    pattern: Pattern,
    options: SubscribeOptions,
) -> Result<Subscription, BusError> {
    loop {
        match bus.subscribe(pattern.clone(), options.clone()).await {
            Err(BusError::Disconnected) => {
                tracing::warn!(code = "E-bus-disconnected", "still waiting for the bus");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            result => return result,
        }
    }
}
