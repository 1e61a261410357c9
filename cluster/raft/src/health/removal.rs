//! Logs an error if this node learns that it was removed from the cluster while it was unreachable.

use std::sync::Arc;
use std::time::Duration;

use crate::routing::{REMOVED, Router};

/// Polls until the node is removed.
pub(crate) async fn watch(router: Arc<Router>) {
    let every = Duration::from_millis(router.limits.report_ms);
    while !router.is_removed() {
        tokio::time::sleep(every).await;
    }
    tracing::error!("{REMOVED}");
}
