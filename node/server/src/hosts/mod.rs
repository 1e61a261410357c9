//! Serves service hosts: processes that provide a service over a connection to a node, without access to the bus.
//!
//! For each connection, the node subscribes to the service's subject and forwards as many requests as the host has
//! room for. The host's reports go directly to the service's shard. A connection holds nothing that a host needs after
//! reconnecting, so a handler can start on one node and answer on another.

mod connection;
mod fair_queue;
mod intake;
mod reports;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use transport::Address;

use crate::gateway::Gateway;
pub(crate) use connection::{Connection, Fault};
pub(crate) use reports::service_error;

/// The service hosts that are connected to this node.
pub struct ServiceHosts {
    gateway: Arc<Gateway>,
    /// A token for each service. Every running request and uncommitted report holds a clone of it.
    work: Mutex<BTreeMap<Address, Arc<()>>>,
}

impl ServiceHosts {
    /// Creates the component on top of a node's gateway.
    #[must_use]
    pub fn new(gateway: Arc<Gateway>) -> ServiceHosts {
        ServiceHosts {
            gateway,
            work: Mutex::default(),
        }
    }

    /// Returns a service whose hosts on this node are handling a request, if there is one.
    pub(crate) fn busy_service(&self) -> Option<Address> {
        let work = self.work.lock();
        work.iter()
            .find(|(_, token)| Arc::strong_count(token) > 1)
            .map(|(service, _)| service.clone())
    }

    /// Returns a token that marks a service as busy until it is dropped.
    fn work_token(&self, service: &Address) -> Arc<()> {
        let mut work = self.work.lock();
        if let Some(token) = work.get(service) {
            return Arc::clone(token);
        }
        work.retain(|_, token| Arc::strong_count(token) > 1);
        Arc::clone(work.entry(service.clone()).or_default())
    }
}
