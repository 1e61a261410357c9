//! Notifies a shard's state machine when this node gains or loses leadership.
//!
//! Leadership takes effect only after all previously committed entries are applied. After a recovery or restore, the
//! shard logs its new incarnation number before it accepts work.

use std::sync::Arc;
use std::time::Duration;

use cluster::Command;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use transport::Incarnation;

use crate::group::Group;
use crate::group::proposer::Proposer;
use crate::state_machine::agreement::AgreementStatus;
use crate::state_machine::host::Host;
use crate::state_machine::shard::ShardProtocol;

/// How long a new leader waits for its first entry to be applied before checking again.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_millis(500);
const LEADERSHIP_RETRY: Duration = Duration::from_millis(10);
const LEADERSHIP_CHECK: Duration = Duration::from_secs(3600);

/// Proposes the shard's new incarnation number, assigned by a recovery or restore, until it is applied.
pub(crate) async fn begin_incarnation(
    proposer: Proposer<ShardProtocol>,
    agreement_status: Arc<AgreementStatus>,
    incarnation: Incarnation,
) {
    while agreement_status.awaits_incarnation() {
        let command = Command::BeginIncarnation(incarnation);
        if let Err(error) = proposer.propose(vec![command]).await {
            tracing::debug!(%error, "failed to start the shard's incarnation; retrying");
            tokio::time::sleep(LEADERSHIP_RETRY).await;
        }
    }
}

/// Forwards leadership changes to the state machine. A new leader first applies all committed entries, because it
/// derives its unfinished work from the state.
pub(crate) async fn watch_leadership(group: Group, host: Arc<Host>) {
    let mut metrics = group.raft().server_metrics();
    let mut leading_term = None;
    loop {
        let (leads, term) = {
            let now = metrics.borrow_and_update();
            (now.state == ServerState::Leader, now.vote.leader_id.term)
        };
        let wanted = leads.then_some(term);
        if wanted != leading_term {
            if leading_term.take().is_some() && set_leading(&group, &host, false).await.is_err() {
                return;
            }
            if wanted.is_some() && group.linearise(LEADERSHIP_TIMEOUT).await.is_ok() {
                if set_leading(&group, &host, true).await.is_err() {
                    return;
                }
                leading_term = wanted;
            }
        }
        let behind = wanted != leading_term;
        let changed = tokio::time::timeout(
            if behind {
                LEADERSHIP_RETRY
            } else {
                LEADERSHIP_CHECK
            },
            metrics.changed(),
        );
        if matches!(changed.await, Ok(Err(_))) {
            return;
        }
    }
}

async fn set_leading(group: &Group, host: &Arc<Host>, leading: bool) -> Result<(), ()> {
    let id = group.id();
    match host.with(move |machine| machine.set_leading(leading)).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => {
            tracing::error!(group = %id, %error, "the new leader cannot read its pending actions; stopping the replica");
            group.shutdown().await;
            Err(())
        }
        Err(error) => {
            tracing::error!(group = %id, %error, "the new leader cannot read its pending actions; stopping the replica");
            group.shutdown().await;
            Err(())
        }
    }
}
