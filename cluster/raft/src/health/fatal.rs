//! Detects conditions that terminate the node: a failed write to the log or a store, or another process with its id.

use std::sync::Arc;
use std::time::Duration;

use crate::errors::duplicate_node_message;
use crate::fatal::Fatal;
use crate::log::{Log, LogError};
use crate::routing::Router;

const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Polls until a fatal error occurs or the node stops.
pub(crate) async fn watch(log: Log, router: Arc<Router>, fatal: Arc<Fatal>) {
    loop {
        if let Some(reason) = reason(&log, &router) {
            tracing::error!("{reason}; this node is shutting down");
            fatal.set(reason);
            return;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn reason(log: &Log, router: &Router) -> Option<String> {
    if let Err(error @ LogError::Poisoned { .. }) = log.check_accepting() {
        return Some(error.to_string());
    }
    let mut locals = router.locals().into_iter();
    if let Some(error) = locals.find_map(|local| local.group.host().failed_write()) {
        return Some(error);
    }
    let other = router.board.duplicate()?;
    Some(duplicate_node_message(router.endpoint.local, &other))
}
