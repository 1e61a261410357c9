//! Updates this node's member record if its name, address or supported script semantics versions have changed.

use std::sync::Arc;
use std::time::Duration;

use cluster::system::{Member, Semantics};
use cluster::{SystemCommand, SystemOutcome, SystemState};

use crate::routing::Router;
use crate::types::{NodeId, NodeInfo};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Retries until the member record is up to date. A draining node stays marked as draining.
pub(crate) async fn run(router: Arc<Router>, info: NodeInfo, semantics: Semantics) {
    let deadline = Duration::from_millis(router.limits.request_ms);
    loop {
        let state = Arc::clone(&router.states.borrow());
        let Some(member) = differing(&state, router.endpoint.local, &info, semantics) else {
            return;
        };
        let recorded = router.submit_system(vec![SystemCommand::Join(member)], deadline);
        match recorded.await.as_deref() {
            Ok([SystemOutcome::Done { .. }]) => {
                tracing::info!("member record updated");
                return;
            }
            Ok(refused) => tracing::warn!(
                ?refused,
                "the update of this node's member record was rejected"
            ),
            Err(error) => {
                tracing::debug!(%error, "failed to update this node's member record; retrying");
            }
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Returns the updated member record, or `None` if it is unchanged.
fn differing(
    state: &SystemState,
    local: NodeId,
    info: &NodeInfo,
    semantics: Semantics,
) -> Option<Member> {
    let recorded = state.members.get(&transport::NodeId(local))?;
    let now = Member {
        name: info.name.clone(),
        http: info.http.clone(),
        semantics,
        ..recorded.clone()
    };
    (now != *recorded).then_some(now)
}
