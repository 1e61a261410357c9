//! The background tasks of a running node, and its shutdown sequence.

use std::sync::Arc;

use futures::future::join_all;
use tokio::task::JoinHandle;

use super::parts::Parts;
use crate::group::Group;
use crate::health;
use crate::heartbeat::HeartbeatListener;
use crate::log::LogThreads;
use crate::membership::rivals;
use crate::placement::{moves, splits};
use crate::ports::blocking;
use crate::replicas::{quarantine, reconcile};
use crate::replication::flush_marks::FlushMarks;
use crate::replication::server::Server;
use crate::routing::Router;
use crate::rpc::RpcServer;

/// The resources of a running node, in drop order.
pub(super) struct Running {
    pub(super) tasks: Tasks,
    pub(super) requests: RpcServer,
    pub(super) _server: Server,
    pub(super) heartbeats: HeartbeatListener,
    pub(super) threads: LogThreads,
    pub(super) flush_marks: Arc<FlushMarks>,
}

impl Running {
    /// Stops all tasks and groups, and flushes their state. Returns the one part that can outlive them.
    pub(super) async fn close(self, router: &Router) -> HeartbeatListener {
        self.tasks.stop().await;
        self.requests.stop().await;
        let locals = router.open.take_groups();
        let system = router.system().map(|system| system.group);
        let groups = locals.iter().map(|local| local.group.clone());
        let all: Vec<Group> = groups.chain(system).collect();
        join_all(all.iter().map(Group::close)).await;
        self.flush_marks.save().await;
        // Closing waits for the log's writer, so it must not block a thread of the async runtime.
        let closed = blocking::run(move || self.threads.close()).await;
        if closed.is_err() {
            tracing::error!("the log did not close cleanly");
        }
        self.heartbeats
    }
}

/// A set of tasks that are aborted on drop.
#[derive(Default)]
pub(super) struct Tasks(Vec<JoinHandle<()>>);

impl Tasks {
    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.0.push(tokio::spawn(task));
    }

    /// Spawns the monitors and reconcilers of a serving node.
    pub(super) fn watch(&mut self, parts: &Parts) {
        let report = &parts.reporter.trigger;
        let router = || Arc::clone(&parts.router);
        let log = || parts.opener.log.clone();
        let clock = Arc::clone(parts.router.board.time());
        let payloads = Arc::clone(&parts.opener.network.payloads.store);
        let fatal = Arc::clone(&parts.fatal);
        self.spawn(quarantine::run(Arc::clone(&parts.replicas)));
        self.spawn(health::clock::watch(router(), clock, report.clone()));
        self.spawn(reconcile::run(Arc::clone(&parts.replicas)));
        self.spawn(health::disk_space::watch(log(), router(), report.clone()));
        let memory = Arc::clone(&parts.opener.memory);
        self.spawn(health::progress::watch(
            router(),
            log(),
            memory,
            report.clone(),
        ));
        self.spawn(health::progress::step_down(router()));
        self.spawn(health::fatal::watch(log(), router(), Arc::clone(&fatal)));
        self.spawn(rivals::watch(
            router(),
            Arc::clone(&parts.identity_store),
            fatal,
        ));
        self.spawn(health::payloads::run(payloads, log(), router()));
        let (stores, cipher) = (Arc::clone(&parts.stores), log().cipher().clone());
        self.spawn(health::formats::enable(router(), stores, cipher));
        self.spawn(health::erasures::run(health::erasures::Wiper {
            overview: Arc::clone(&parts.overview),
            stores: Arc::clone(&parts.stores),
            holds: Arc::clone(&parts.backups.holds),
            disk: Arc::clone(&parts.identity_disk),
        }));
        self.spawn(moves::run(router()));
        self.spawn(splits::run(router()));
        self.spawn(health::removal::watch(router()));
    }

    /// Aborts the tasks and waits for them to end, because the next start cannot open a store that a task still holds.
    pub(super) async fn stop(mut self) {
        let tasks = std::mem::take(&mut self.0);
        for task in &tasks {
            task.abort();
        }
        join_all(tasks).await;
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        for task in &self.0 {
            task.abort();
        }
    }
}
