//! Decides between two clusters that have the same name on one bus.
//!
//! A new node that starts while all members are down cannot know that its cluster exists, and forms another. When the
//! members return, the empty cluster dissolves and its nodes join the original one. A cluster that has ever had a
//! deploy never dissolves; a node of another cluster with its name fails to start.

use std::sync::Arc;
use std::time::Duration;

use transport::ClusterId;

use super::discovery::BootstrapError;
use crate::fatal::Fatal;
use crate::records::identity::IdentityStore;
use crate::routing::Router;

/// The error code with which a node exits after its empty cluster dissolves. Its next start joins the other cluster.
pub const DISSOLVED: &str = "E-cluster-dissolved";

/// For a starting node, returns the empty cluster of the same name that must dissolve first. `is_current` is whether
/// the node's system state is up to date.
///
/// # Errors
/// `OtherCluster` if another cluster is serving and will not dissolve.
pub(super) fn awaited(
    router: &Router,
    own: ClusterId,
    is_current: bool,
) -> Result<Option<ClusterId>, BootstrapError> {
    let mut awaited = None;
    for report in router.board.recent_reports() {
        let found = report.cluster;
        if !report.serving || found == own {
            continue;
        }
        let other = router.board.health(report.node).map(|health| health.weight);
        match other.filter(|other| !other.has_data) {
            Some(other) if !is_current || other.yields_to(router.weight()) => awaited = Some(found),
            _ => return Err(BootstrapError::OtherCluster { found, own }),
        }
    }
    Ok(awaited)
}

/// Stops a running node if its cluster is empty and must dissolve in favour of another with the same name.
pub(crate) async fn watch(
    router: Arc<Router>,
    identity_store: Arc<IdentityStore>,
    fatal: Arc<Fatal>,
) {
    let every = Duration::from_millis(router.limits.report_ms);
    while !router.weight().has_data {
        if let Some(found) = identity_store
            .cluster()
            .and_then(|own| stronger(&router, own))
        {
            let left = identity_store.change(|identity| identity.dissolve());
            let reason = match left {
                Ok(()) => format!(
                    "{DISSOLVED}: this node's cluster is empty, and the nodes of the cluster {found} with the same \
                     name have returned; this node restarts to join them"
                ),
                Err(error) => error.to_string(),
            };
            tracing::warn!("{reason}");
            return fatal.set(reason);
        }
        tokio::time::sleep(every).await;
    }
}

/// Returns a cluster of the same name that takes precedence over this node's empty cluster.
fn stronger(router: &Router, own: ClusterId) -> Option<ClusterId> {
    let system = router.system()?.group;
    // The cluster is not certainly empty while an unapplied entry could be a deploy.
    if system.applied() < system.log_length() || system.is_being_repaired() {
        return None;
    }
    let weight = router.weight();
    let mut found = None;
    for report in router.board.recent_reports() {
        let other = router.board.health(report.node).map(|health| health.weight);
        match other {
            Some(other) if report.cluster == own && other.has_data => return None,
            Some(other) if report.cluster != own && weight.yields_to(other) => {
                found = Some(report.cluster);
            }
            _ => {}
        }
    }
    found
}
