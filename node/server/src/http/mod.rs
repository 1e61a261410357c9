//! The HTTP API: parses and authorizes requests, passes them to the gateway, and returns JSON or problem details.

mod answers;
mod backup;
mod browsers;
mod calls;
mod cluster;
mod dead_letters;
mod encryption;
mod forks;
mod gate;
mod health;
mod history;
mod instances;
mod lists;
mod live;
mod messages;
mod metrics;
mod openapi;
mod outbox;
mod past;
mod problems;
mod programs;
mod queried;
mod queries;
mod quotas;
mod reactive;
mod recovery;
mod request;
mod routes;
mod schedules;
mod server;
mod services;
mod steps;
mod stories;
mod unsaid;
pub mod views;
mod workers;

use std::sync::{Arc, OnceLock};

use cluster_raft::node::beginning::Beginning;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};

use crate::access::Access;
use crate::door::{Door, DoorError};
use crate::telemetry::SinkCounts;
pub use browsers::Hosts;
pub use encryption::Encryption;
pub use metrics::RequestLatencies;
pub use server::Server;

/// The state shared by all handlers.
#[derive(Clone)]
pub struct Context {
    /// The configured cluster name.
    pub cluster: String,
    /// The node's startup progress.
    pub beginning: Beginning,
    /// The gateway, set once the node has joined its cluster.
    pub door: Arc<OnceLock<Arc<Door>>>,
    /// True once the node is shutting down, which makes it unready.
    pub leaving: watch::Receiver<bool>,
    /// The span export counters, if tracing is enabled.
    pub spans: Option<Arc<SinkCounts>>,
    /// Permits for reading large request bodies, which bound memory use.
    pub large_bodies: Arc<Semaphore>,
    /// The allowed `Host` headers.
    pub hosts: Hosts,
    /// The access rules; `None` on an unsecured node.
    pub access: Option<Arc<Access>>,
    /// The TLS configuration, if the node has a secrets directory.
    pub encryption: Option<Arc<Encryption>>,
    /// The latency histograms of the routes.
    pub request_latencies: RequestLatencies,
}

impl Context {
    /// Creates the permits for large request bodies.
    #[must_use]
    pub fn large_bodies() -> Arc<Semaphore> {
        Arc::new(Semaphore::new(request::LARGE_BODIES))
    }

    /// Returns the gateway.
    ///
    /// # Errors
    /// If the node has not joined its cluster yet.
    pub fn door(&self) -> Result<&Arc<Door>, DoorError> {
        self.door.get().ok_or_else(|| match self.beginning.waits() {
            waits if waits.is_empty() => DoorError::NotReady,
            waits => DoorError::Starting(waits),
        })
    }
}

impl Server {
    /// Serves the API on a bound listener.
    ///
    /// # Errors
    /// If the listener's address cannot be read.
    pub fn start(listener: TcpListener, context: Context) -> std::io::Result<Server> {
        let encryption = context.encryption.clone();
        Server::serve(listener, routes::router(context), encryption)
    }
}
