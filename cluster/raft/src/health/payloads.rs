//! Garbage-collects payloads, the files that store commands too large for the log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::store::GroupId;

use crate::group::Group;
use crate::log::{self, Log};
use crate::payloads::PayloadStore;
use crate::ports::blocking;
use crate::routing::Router;

/// Deletes payloads that have been unused and unreferenced by any log for some time. Runs until the node stops.
pub(crate) async fn run(store: Arc<PayloadStore>, log: Log, router: Arc<Router>) {
    loop {
        let look_ms = store.limits.collect_interval_ms;
        tokio::time::sleep(Duration::from_millis(look_ms)).await;
        collect_garbage(&store, &log, &router).await;
    }
}

async fn collect_garbage(store: &Arc<PayloadStore>, log: &Log, router: &Router) {
    if store.statistics().count == 0 {
        return;
    }
    let system = router.system().map(|system| system.group);
    let locals = router.locals();
    let groups = locals.iter().map(|local| local.group.clone()).chain(system);
    for group in groups {
        purge_if_large(log, &group, store.limits.referenced_bytes_max).await;
    }
    let referenced = log.payloads();
    let hashes: BTreeSet<[u8; 32]> = referenced.iter().map(|reference| reference.hash).collect();
    let store = Arc::clone(store);
    let swept = blocking::run(move || store.sweep(&hashes)).await;
    if let Err(error) | Ok(Err(error)) = swept {
        tracing::warn!(%error, "failed to remove unused payloads");
    }
}

/// Purges a log up to its snapshot if it refers to too many payload bytes. It keeps the entries for a member that is catching
/// up, unless the disk is nearly full.
async fn purge_if_large(log: &Log, group: &Group, named_bytes_max: u64) {
    let GroupId(number) = group.id();
    let referenced = log.payloads_of(log::GroupId(u64::from(number)));
    let bytes: u64 = referenced.iter().map(|one| u64::from(one.length)).sum();
    if bytes <= named_bytes_max {
        return;
    }
    let metrics = group.metrics();
    let last = if log.has_ample_space() {
        group.last_replicated()
    } else {
        metrics.snapshot.map(|snapshot| snapshot.index)
    };
    if let Some(last) = last
        && let Err(error) = group.raft().trigger().purge_log(last).await
    {
        tracing::debug!(group = %group.id(), %error, "failed to purge the log");
    }
}
