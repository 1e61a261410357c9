//! Monitors free space on the log's disk, and transfers leadership away while it is full. Each transition is logged
//! once.

use std::sync::Arc;
use std::time::Duration;

use crate::heartbeat::ReportTrigger;
use crate::leadership::transfer::{self, ClockRequirement};
use crate::log::Log;
use crate::ports::blocking;
use crate::routing::Router;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Monitors the disk until the node stops.
pub(crate) async fn watch(log: Log, router: Arc<Router>, report: ReportTrigger) {
    let mut is_full = false;
    loop {
        // A hung network file system must not occupy a thread of the async runtime.
        let measured = log.clone();
        let _ = blocking::run(move || measured.measure_space()).await;
        match log.shortage() {
            Some(reason) => {
                if !is_full {
                    tracing::error!(
                        "{reason}; this node rejects new work and transfers leadership to nodes with free space"
                    );
                    report.trigger();
                }
                is_full = true;
                for (group, to, error) in transfer::all(&router, ClockRequirement::Preferred).await
                {
                    tracing::debug!(group = %group.id(), to, %error, "leadership transfer failed; will retry");
                }
            }
            None if is_full => {
                tracing::info!("the log's disk has free space again; this node accepts new work");
                report.trigger();
                is_full = false;
            }
            None => {}
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
