//! Updates this node's member record if its name, address or semantics versions have changed.
//!
//! An upgrade is held in the member records, which the previous release can read. A node takes over the hold from any
//! record, its own included, so the hold outlasts restarts without the setting and the loss of the node that began it.

use std::sync::Arc;
use std::time::Duration;

use cluster::system::{Member, SemanticsRange};
use cluster::{SystemCommand, SystemOutcome, SystemState};

use crate::routing::Router;
use crate::types::{NodeId, NodeInfo};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The properties that a node announces.
pub(crate) struct Announcement {
    pub(crate) info: NodeInfo,
    /// The semantics versions that this build supports.
    pub(crate) semantics: SemanticsRange,
    /// Whether the node holds an upgrade even if no other member does.
    pub(crate) holds_upgrade: bool,
}

impl Announcement {
    fn semantics_in(&self, state: &SystemState) -> SemanticsRange {
        let is_upgrade =
            state.semantics > vm::semantics::OLDEST && state.semantics < self.semantics.latest;
        if is_upgrade && (self.holds_upgrade || state.is_upgrade_held()) {
            SemanticsRange::held_at(state.semantics)
        } else {
            self.semantics
        }
    }
}

/// Keeps the member record up to date until no upgrade remains. A draining node stays marked as draining.
pub(crate) async fn run(router: Arc<Router>, own: Announcement) {
    let mut states = router.states.clone();
    let deadline = Duration::from_millis(router.limits.request_ms);
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let Some(member) = differing(&state, router.endpoint.local, &own) else {
            if state.semantics >= own.semantics.latest || states.changed().await.is_err() {
                return;
            }
            continue;
        };
        let holds_upgrade = state.is_holding(&member);
        let recorded = router.submit_system(vec![SystemCommand::Join(member)], deadline);
        match recorded.await.as_deref() {
            Ok([SystemOutcome::Done { version }]) => {
                tracing::info!(holds_upgrade, "member record updated");
                let is_applied = |state: &Arc<SystemState>| state.version >= *version;
                if states.wait_for(is_applied).await.is_err() {
                    return;
                }
                continue;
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
fn differing(state: &SystemState, local: NodeId, own: &Announcement) -> Option<Member> {
    let recorded = state.members.get(&transport::NodeId(local))?;
    let now = Member {
        name: own.info.name.clone(),
        http: own.info.http.clone(),
        semantics: own.semantics_in(state),
        ..recorded.clone()
    };
    (now != *recorded).then_some(now)
}
