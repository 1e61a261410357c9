//! Stops a node without losing the requests that it has open.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::sync::watch;
use tokio::time::Instant;

use super::Groups;
use crate::group::Group;
use crate::heartbeat::HeartbeatListener;
use crate::routing::Router;

/// A node whose groups have stopped. It can still forward the responses to its open requests, until this is dropped.
pub struct StoppedGroups {
    router: Arc<Router>,
    deadline: Instant,
    /// The reports tell where the leaders are.
    _heartbeats: Option<HeartbeatListener>,
}

/// Keeps a stopping node able to commit, until this is dropped or the grace period is over.
pub struct ShutdownDelay {
    _receiver: watch::Receiver<bool>,
}

impl StoppedGroups {
    /// Waits until the open requests have finished, or the grace period is over.
    pub async fn finish_requests(self) {
        await_requests(&self.router, self.deadline).await;
    }
}

impl Drop for StoppedGroups {
    fn drop(&mut self) {
        self.router.handed_over.send_replace(true);
    }
}

async fn await_requests(router: &Router, deadline: Instant) {
    let open = &router.handed_over;
    if open.receiver_count() == 0 || deadline <= Instant::now() {
        return;
    }
    tracing::info!(
        requests = open.receiver_count(),
        "waiting for open requests to finish"
    );
    if tokio::time::timeout_at(deadline, open.closed())
        .await
        .is_err()
    {
        tracing::warn!(
            requests = open.receiver_count(),
            "the grace period is over; aborting the open requests"
        );
    }
}

/// Returns whether a group can commit without this node.
fn is_independent(router: &Router, group: &Group) -> bool {
    let (voters, _) = group.members();
    let others = voters
        .iter()
        .filter(|node| **node != router.endpoint.local && router.is_reachable(**node));
    !group.leads() && others.count() * 2 > voters.len()
}

impl Groups {
    /// Makes a shutdown wait for the caller's work.
    #[must_use]
    pub fn delay_shutdown(&self) -> ShutdownDelay {
        ShutdownDelay {
            _receiver: self.inner.parts.router.handed_over.subscribe(),
        }
    }

    /// Transfers leadership, stops all groups, and flushes their state.
    pub async fn shutdown(&self) {
        self.shutdown_within(Duration::ZERO).await;
    }

    /// Like [`Groups::shutdown`], but gives the open requests a grace period.
    pub fn shutdown_within(&self, grace: Duration) -> BoxFuture<'_, StoppedGroups> {
        Box::pin(async move {
            let (router, deadline) = (Arc::clone(&self.inner.parts.router), Instant::now() + grace);
            self.finish_span_exports().await;
            let groups: Vec<Group> = router.locals().iter().map(|it| it.group.clone()).collect();
            // A group that this node cannot give away must not start further requests either.
            let draining = groups.iter().filter(|_| !grace.is_zero());
            let handovers = join_all(draining.map(|group| group.handover().begin())).await;
            self.transfer_all().await;
            // Otherwise the replicas close first, so that no leadership returns to them.
            if !groups.iter().all(|group| is_independent(&router, group)) {
                await_requests(&router, deadline).await;
            }
            drop(groups);
            let running = self.inner.running.lock().take();
            let heartbeats = match running {
                Some(running) => Some(running.close(&router).await),
                None => None,
            };
            drop(handovers);
            StoppedGroups {
                router,
                deadline,
                _heartbeats: heartbeats,
            }
        })
    }
}
