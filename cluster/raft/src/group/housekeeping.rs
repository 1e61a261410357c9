//! A replica's periodic work: it switches openraft's ticks, triggers snapshots, purges the log and trims caches.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::{LogIdOptionExt, ServerState};

use super::retention::Share;
use super::timing::Timing;
use crate::state_machine::host::{Host, Raft};
use crate::types::Config;

/// Runs until the replica stops, which is the only error.
pub(super) async fn run(
    raft: Raft,
    host: Arc<Host>,
    timing: Timing,
    mut retention: Share,
    mark_receivers: impl Fn(&mut super::Metrics),
) -> Result<(), Fatal<Config>> {
    let mut roles = raft.server_metrics();
    let mut snapshots = raft.watch_snapshot_progress();
    let mut is_ticking = true;
    loop {
        // Ticks only drive heartbeats, because elections have their own timer.
        let sends_heartbeats = {
            let now = roles.borrow_and_update();
            let nodes = now.membership_config.membership().nodes().count();
            now.state == ServerState::Leader && nodes > 1
        };
        if sends_heartbeats != is_ticking {
            is_ticking = sends_heartbeats;
            raft.runtime_config().tick(is_ticking);
        }
        let snapshot = snapshots.get();
        let mut metrics = raft.metrics().borrow_watched().clone();
        mark_receivers(&mut metrics);
        if let Some(index) = retention.purge_through(&metrics, snapshot.next_index()) {
            raft.trigger().purge_log(index).await?;
        }
        let changed = tokio::select! {
            biased;
            changed = roles.changed() => changed,
            changed = snapshots.wait_until(|now| *now != snapshot) => changed.map(drop),
            () = tokio::time::sleep(timing.snapshot_check) => Ok(()),
        };
        changed.map_err(|_| Fatal::Stopped)?;
        if host.bytes_since_snapshot() >= timing.snapshot_bytes {
            raft.trigger().snapshot().await?;
        }
        host.trim_caches().await;
    }
}
