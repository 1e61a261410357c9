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

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use axum::middleware::from_fn_with_state;
use axum::{Extension, Router};
use cluster_raft::beginning::Beginning;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};

use crate::access::{Access, Need};
use crate::door::{Door, DoorError};
use crate::telemetry::SinkCounts;
pub use browsers::Hosts;
pub use encryption::Encryption;
use routes::Routes;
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

    fn spans_exported(&self) -> u64 {
        self.spans
            .as_ref()
            .map_or(0, |counts| counts.exported.load(Ordering::Relaxed))
    }

    fn spans_dropped(&self) -> u64 {
        self.spans
            .as_ref()
            .map_or(0, |counts| counts.dropped.load(Ordering::Relaxed))
    }
}

impl Server {
    /// Serves the API on a bound listener.
    ///
    /// # Errors
    /// If the listener's address cannot be read.
    pub fn start(listener: TcpListener, context: Context) -> std::io::Result<Server> {
        let encryption = context.encryption.clone();
        Server::serve(listener, router(context), encryption)
    }
}

/// Returns the routes that exist in each namespace.
fn in_namespace(has_rules: bool) -> Routes {
    let routes = of_isolation(calls::routes(Routes::new(has_rules)));
    of_schedules(of_pasts(of_instances(routes)))
        .get("/programs", Need::Read, programs::list)
        .post("/programs", Need::Deploy, programs::deploy)
        .get("/programs/{name}", Need::Read, programs::show)
        .delete("/programs/{name}", Need::Deploy, programs::undeploy)
        .post(
            "/programs/{name}/rollback",
            Need::Deploy,
            programs::rollback,
        )
        .get("/services", Need::Read, services::list)
        .post(
            "/workers/{name}/messages",
            Need::Send,
            messages::send_to_name,
        )
        .get("/workers/{name}/instances", Need::Read, lists::list_of_name)
        .post("/workers/{name}/instances", Need::Send, instances::start)
        .post("/workers/{name}/query", Need::Read, queries::find)
        .get("/reactive/{name}", Need::Read, reactive::read)
        .get("/instances", Need::Read, lists::list)
        .get("/instances/counts", Need::Read, lists::count)
        .get("/messages/{id}", Need::Outcome, stories::message)
        .get("/messages/{id}/trace", Need::Read, stories::trace)
        .post("/recordings", Need::Read, past::record)
        .post("/moments", Need::Read, past::moment)
        .get("/dead-letters", Need::Read, dead_letters::list)
        .post(
            "/dead-letters/retry",
            Need::Operate,
            dead_letters::retry_all,
        )
        .post(
            "/dead-letters/discard",
            Need::Operate,
            dead_letters::discard_all,
        )
        .post(
            "/dead-letters/{shard}/{number}/retry",
            Need::Operate,
            dead_letters::retry,
        )
        .delete(
            "/dead-letters/{shard}/{number}",
            Need::Operate,
            dead_letters::discard,
        )
}

/// Adds the routes for bulk actions on a worker and for quotas.
fn of_isolation(routes: Routes) -> Routes {
    routes
        .post("/workers/{name}/pause", Need::Operate, workers::pause)
        .post("/workers/{name}/resume", Need::Operate, workers::resume)
        .post("/workers/{name}/cancel", Need::Operate, workers::cancel)
        .post("/workers/{name}/kill", Need::Operate, workers::kill)
        .get("/quota", Need::Read, quotas::show)
        .post("/quota", Need::Admin, quotas::set)
        .delete("/quota", Need::Admin, quotas::clear)
}

/// Adds the routes for a single instance.
fn of_instances(routes: Routes) -> Routes {
    routes
        .get(
            "/workers/{name}/instances/{key}",
            Need::Read,
            instances::get,
        )
        .delete(
            "/workers/{name}/instances/{key}",
            Need::Operate,
            instances::kill,
        )
        .post(
            "/workers/{name}/instances/{key}/messages",
            Need::Send,
            messages::send_to_instance,
        )
        .post(
            "/workers/{name}/instances/{key}/pause",
            Need::Operate,
            instances::pause,
        )
        .post(
            "/workers/{name}/instances/{key}/resume",
            Need::Operate,
            instances::resume,
        )
        .post(
            "/workers/{name}/instances/{key}/restart",
            Need::Operate,
            instances::restart,
        )
        .get(
            "/workers/{name}/{key}/query/{query}",
            Need::Read,
            queried::ask,
        )
        .get(
            "/workers/{name}/instances/{key}/history",
            Need::Read,
            history::page_or_stream,
        )
        .get(
            "/workers/{name}/instances/{key}/outbox",
            Need::Read,
            outbox::page_or_stream,
        )
}

/// Adds the routes that replay an instance's history.
fn of_pasts(routes: Routes) -> Routes {
    routes
        .get(
            "/workers/{name}/instances/{key}/states",
            Need::Read,
            past::show,
        )
        .post(
            "/workers/{name}/instances/{key}/states",
            Need::Read,
            past::show_with,
        )
        .get(
            "/workers/{name}/instances/{key}/verification",
            Need::Read,
            past::verify,
        )
        .post(
            "/workers/{name}/instances/{key}/recording",
            Need::Read,
            past::record_instance,
        )
        .post(
            "/workers/{name}/instances/{key}/fork",
            Need::Read,
            forks::make,
        )
        .get(
            "/workers/{name}/instances/{key}/steps/{when}",
            Need::Read,
            steps::show,
        )
        .get(
            "/workers/{name}/instances/{key}/search",
            Need::Read,
            steps::search,
        )
}

/// Adds the routes for schedules.
fn of_schedules(routes: Routes) -> Routes {
    routes
        .get("/schedules", Need::Read, schedules::list)
        .post("/schedules/{name}/pause", Need::Operate, schedules::pause)
        .post("/schedules/{name}/resume", Need::Operate, schedules::resume)
        .post(
            "/schedules/{name}/trigger",
            Need::Operate,
            schedules::trigger,
        )
        .post(
            "/schedules/{name}/backfill",
            Need::Operate,
            schedules::backfill,
        )
}

/// Returns the routes that are not scoped to a namespace.
fn of_cluster(has_rules: bool) -> Routes {
    Routes::new(has_rules)
        .get("/v1/cluster", Need::Status, cluster::show)
        .get("/v1/cluster/backlog", Need::Status, workers::backlog)
        .post("/v1/cluster/backup", Need::Admin, backup::make)
        .delete("/v1/cluster/backup", Need::Admin, backup::release)
        .post("/v1/cluster/rebalance", Need::Admin, cluster::rebalance)
        .post(
            "/v1/cluster/semantics",
            Need::Admin,
            cluster::raise_semantics,
        )
        .post(
            "/v1/cluster/shards/{shard}/transfer",
            Need::Admin,
            cluster::transfer,
        )
        .post(
            "/v1/cluster/shards/{shard}/recover",
            Need::Admin,
            recovery::recover_shard,
        )
        .post(
            "/v1/cluster/system/recover",
            Need::Admin,
            recovery::recover_system,
        )
        .delete("/v1/cluster/nodes/{node}", Need::Admin, cluster::remove)
        .post(
            "/v1/cluster/nodes/{node}/drain",
            Need::Admin,
            cluster::drain,
        )
        .post(
            "/v1/cluster/nodes/{node}/undrain",
            Need::Admin,
            cluster::undrain,
        )
        .get("/healthz", Need::Nothing, health::live)
        .get("/readyz", Need::Nothing, health::ready)
        .get("/metrics", Need::Status, metrics::show)
        .get("/openapi.json", Need::Nothing, openapi::show)
        .get("/v1/whoami", Need::Name, gate::who)
        // The address contains a secret token, which authorizes the request.
        .post("/v1/answers/{answer}", Need::Nothing, answers::post)
}

fn router(context: Context) -> Router {
    let keep_out = from_fn_with_state(context.hosts.clone(), browsers::keep_out);
    let access = context.access.clone();
    let has_rules = access.is_some();
    let routes = of_cluster(has_rules)
        .router()
        .nest("/v1", in_namespace(has_rules).router())
        .nest("/v1/ns/{namespace}", in_namespace(has_rules).router())
        .fallback(problems::not_found)
        .method_not_allowed_fallback(problems::method_not_allowed)
        .with_state(context);
    match access {
        Some(access) => routes.layer(Extension(access)).layer(keep_out),
        None => routes.layer(keep_out),
    }
}
