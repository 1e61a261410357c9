//! Takes this node's incarnation from the system group.
//!
//! The node's own counter repeats a number if its disk is restored from an earlier copy. Shards would then treat its new requests
//! as outdated.

use std::sync::Arc;
use std::time::Duration;

use cluster::system::NodeStart;
use cluster::{SystemCommand, SystemOutcome, SystemState};
use transport::NodeId;

use crate::errors::ProposeError;
use crate::records::identity::{IdentityError, IdentityStore};
use crate::routing::Router;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Raises the incarnation above that of every earlier start. Returns false if the cluster cannot do that yet.
///
/// A node must be able to start on a full disk and without a quorum, because an operator repairs both through it.
pub(crate) async fn begin(
    router: &Router,
    identity_store: &IdentityStore,
) -> Result<bool, IdentityError> {
    let node = NodeId(router.endpoint.local);
    let start = NodeStart {
        incarnation: identity_store.incarnation(),
        process: router.board.own().number,
    };
    let deadline = Duration::from_millis(router.limits.request_ms);
    let mut states = router.states.clone();
    loop {
        let recorded = states.borrow_and_update().starts.get(&node).copied();
        if let Some(recorded) = recorded.filter(|it| it.process == start.process) {
            identity_store.change(|identity| identity.incarnation = recorded.incarnation.0)?;
            return Ok(true);
        }
        if !states.borrow().semantics.records_starts() || router.system_has_no_quorum() {
            return Ok(false);
        }
        let command = SystemCommand::RecordStart { node, start };
        match router
            .submit_system(vec![command], deadline)
            .await
            .as_deref()
        {
            Ok([SystemOutcome::Done { version }]) => {
                let is_applied = |state: &Arc<SystemState>| state.version >= *version;
                // The command is idempotent, so it is simply sent again if this replica lags.
                let _ = tokio::time::timeout(deadline, states.wait_for(is_applied)).await;
            }
            Ok(_) | Err(ProposeError::Full { .. }) => return Ok(false),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Does the same for a node that is already serving, as soon as the cluster allows it.
pub(crate) async fn begin_later(router: Arc<Router>, identity_store: Arc<IdentityStore>) {
    loop {
        tokio::time::sleep(5 * RETRY_INTERVAL).await;
        match begin(&router, &identity_store).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => tracing::error!(%error, "cannot store this node's incarnation"),
        }
    }
}
