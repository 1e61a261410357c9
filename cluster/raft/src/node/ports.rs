//! The dependencies injected into a node's groups. Production, tests and the simulation each provide their own.

use std::sync::Arc;

use cluster::engine::Engine;
use cluster::store::{Cipher, StoreProvider};
use transport::span::SpanSink;

use crate::ports::bus_permissions::BusPermissions;
use crate::ports::disk::Disk;
use crate::ports::http::HttpClient;
use crate::ports::{Clock, Entropy};
use crate::rpc::Buses;
use crate::state_machine::apply_threads::ApplyThreads;

/// The dependencies of a node's groups.
#[derive(Clone)]
pub struct Ports {
    /// Connections to the bus.
    pub buses: Buses,
    /// The clocks.
    pub clock: Arc<dyn Clock>,
    /// The source of randomness.
    pub entropy: Arc<dyn Entropy>,
    /// The directory of the node's identity.
    pub identity_disk: Arc<dyn Disk>,
    /// The directory of the log.
    pub log_disk: Arc<dyn Disk>,
    /// The directory for incoming snapshots, which is emptied at startup.
    pub spool_disk: Arc<dyn Disk>,
    /// The directory of payload files, which store commands too large for the log.
    pub payload_disk: Arc<dyn Disk>,
    /// Encrypts the log, the payloads and incoming snapshots. The stores must have the same one.
    pub cipher: Cipher,
    /// State stores.
    pub stores: Arc<dyn StoreProvider>,
    /// The engine that runs worker code: `cluster::engine::script::ScriptEngine`, or a model in tests.
    pub engine: Arc<dyn Engine>,
    /// The threads that apply entries.
    pub apply: Arc<dyn ApplyThreads>,
    /// The client for workers' HTTP requests.
    pub http: Arc<dyn HttpClient>,
    /// The permissions of workers on the bus.
    pub bus_permissions: Arc<dyn BusPermissions>,
    /// The sink for message spans.
    pub spans: Arc<dyn SpanSink>,
}
