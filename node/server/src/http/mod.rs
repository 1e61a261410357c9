//! The HTTP API: parses and authorizes requests, passes them to the gateway, and returns JSON or problem details.

mod authorization;
mod cluster;
mod console;
mod deploys;
mod forwarding;
mod hiding;
mod history;
mod instances;
mod live;
mod non_finite;
mod openapi;
mod origin;
mod pages;
mod preferences;
mod problems;
mod request;
mod routes;
mod server;
mod services;
mod sse;
mod steering;
mod tls;
pub mod views;

use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use cluster_raft::node::startup::Startup;
use cluster_raft::state_machine::body_pools::BodyPools;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::access::Access;
use crate::administration::Administration;
use crate::backups::ScheduledBackups;
use crate::deployment::Deployment;
use crate::gateway::{Gateway, GatewayError};
use crate::hosts::ServiceHosts;
use crate::inspection::Inspection;
use crate::jobs::Jobs;
use crate::live::{LiveValues, Presence};
use crate::subscriptions::Subscriptions;
use crate::telemetry::SinkCounts;
use crate::test_clock::StoredClock;
pub use cluster::metrics::RequestLatencies;
pub use console::set_console_files;
pub use forwarding::{Trust, is_loopback_name};
pub use origin::Hosts;
pub use routes::specification;
pub use server::{ResponseCounts, Server};
pub use services::webhooks::message::{WebhookMessage, webhook_message};
pub use tls::Encryption;

/// The components that carry out requests.
#[derive(Clone)]
pub struct Components {
    /// Sends messages and reads shards.
    pub gateway: Arc<Gateway>,
    /// Deploys scripts and migrates instances to them.
    pub deployment: Arc<Deployment>,
    /// Inspects instances and their history.
    pub inspection: Arc<Inspection>,
    /// Carries out the requests of operators.
    pub administration: Arc<Administration>,
    /// Runs migrations and bulk actions in the background.
    pub jobs: Arc<Jobs>,
    /// Serves the services that connect to this node.
    pub hosts: Arc<ServiceHosts>,
    /// Keeps the values that clients watch up to date.
    pub values: Arc<LiveValues>,
    /// Tracks the users who are connected to each instance.
    pub presence: Arc<Presence>,
    users: Arc<live::Users>,
}

impl Components {
    /// Creates the other components on top of a gateway.
    #[must_use]
    pub fn new(gateway: &Arc<Gateway>) -> Components {
        let administration = Arc::new(Administration::new(Arc::clone(gateway)));
        let deployment = Arc::new(Deployment::new(
            Arc::clone(gateway),
            Arc::clone(&administration),
        ));
        Components {
            gateway: Arc::clone(gateway),
            jobs: Arc::new(Jobs::new(Arc::clone(gateway), Arc::clone(&deployment))),
            deployment,
            hosts: Arc::new(ServiceHosts::new(Arc::clone(gateway))),
            inspection: Arc::new(Inspection::new(Arc::clone(gateway))),
            values: Arc::new(LiveValues::new(Arc::clone(gateway))),
            presence: Arc::new(Presence::new(Arc::clone(gateway))),
            users: Arc::default(),
            administration,
        }
    }
}

/// A handle to the state shared by all handlers. The router clones it several times for each request.
pub type Context = Arc<SharedState>;

/// The state shared by all handlers.
pub struct SharedState {
    /// The configured cluster name.
    pub cluster: String,
    /// Whether other machines send their tokens unencrypted, without the operator's consent.
    pub has_plain_tokens: bool,
    /// The key of the node's files.
    pub(crate) data_key: Arc<crate::data_key::NodeKey>,
    /// Whether the last backup from this node had credentials, and no decision about its encryption.
    pub(crate) has_undecided_backup: Arc<AtomicBool>,
    /// The node's startup progress.
    pub startup: Startup,
    /// The components that carry out requests; unset until the node has joined its cluster.
    pub components: Arc<OnceLock<Components>>,
    /// The status of the worker subscriptions on this node.
    pub subscriptions: Arc<Subscriptions>,
    /// True once the node is shutting down, which makes it unready.
    pub leaving: watch::Receiver<bool>,
    /// The span export counters, if tracing is enabled.
    pub spans: Option<Arc<SinkCounts>>,
    /// The export counters of console output, if it is sent over OTLP.
    pub console_logs: Option<Arc<SinkCounts>>,
    /// The memory for large bodies.
    pub bodies: BodyPools,
    /// The allowed `Host` headers.
    pub hosts: Hosts,
    /// Which clients need no token.
    pub trust: Trust,
    /// The access rules; `None` on an unsecured node.
    pub access: Option<Arc<Access>>,
    /// The rules and the secrets of namespaces.
    pub egress: Arc<crate::outgoing::EgressPolicy>,
    /// The reasons for which deliveries to webhooks were recently refused.
    pub refused_webhooks: crate::access::RefusalLog,
    /// True while requests wait for the first deploy of `troupe dev`.
    pub is_held: watch::Sender<bool>,
    /// The TLS configuration, if the node has a secrets directory.
    pub encryption: Option<Arc<Encryption>>,
    /// The latency histograms of the routes.
    pub request_latencies: RequestLatencies,
    /// Whether the node serves the web console.
    pub console: bool,
    /// The URL of a trace in the trace viewer, with `{trace}` in place of its id.
    pub trace_url: Option<String>,
    /// Whether `/readyz?redundant=true` has succeeded.
    pub was_redundant: Arc<AtomicBool>,
    /// The numbers of responses by status.
    pub responses: Arc<ResponseCounts>,
    /// The data directory, whose free space is a metric.
    pub data: Arc<Path>,
    /// The scheduled backups, if any.
    pub backups: Option<Arc<ScheduledBackups>>,
    /// The test clock of a development node, if it has one.
    pub test_clock: Option<Arc<StoredClock>>,
}

impl SharedState {
    /// Returns the components, or an error if the node has not joined its cluster yet.
    fn components(&self) -> Result<&Components, GatewayError> {
        self.components
            .get()
            .ok_or_else(|| match self.startup.waiting_for() {
                waits if waits.is_empty() => GatewayError::NotReady,
                waits => GatewayError::Starting(waits),
            })
    }

    fn gateway(&self) -> Result<&Arc<Gateway>, GatewayError> {
        Ok(&self.components()?.gateway)
    }

    /// Returns the time by which credentials expire. Until the node has joined its cluster, only its own clock is known.
    fn now_ms(&self) -> u64 {
        match self.gateway() {
            Ok(gateway) => gateway.groups().clock().cluster_ms(),
            Err(_) => crate::gateway::unix_nanos() / 1_000_000,
        }
    }

    fn deployment(&self) -> Result<&Arc<Deployment>, GatewayError> {
        Ok(&self.components()?.deployment)
    }

    fn inspection(&self) -> Result<&Arc<Inspection>, GatewayError> {
        Ok(&self.components()?.inspection)
    }

    fn jobs(&self) -> Result<&Arc<Jobs>, GatewayError> {
        Ok(&self.components()?.jobs)
    }

    fn administration(&self) -> Result<&Arc<Administration>, GatewayError> {
        Ok(&self.components()?.administration)
    }
}

impl Server {
    /// Serves the API on a bound listener.
    pub fn start(listener: TcpListener, context: Context) -> std::io::Result<Server> {
        let service = server::Service {
            encryption: context.encryption.clone(),
            hosts: context.hosts.clone(),
            trust: context.trust.clone(),
            responses: Arc::clone(&context.responses),
            router: routes::router(context),
        };
        Server::serve(listener, service)
    }
}
