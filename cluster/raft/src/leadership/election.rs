//! Notifies a shard's state machine when this node gains or loses leadership.
//!
//! Leadership takes effect only after all previously committed entries are applied. After a recovery or restore, the
//! shard logs its new incarnation number before it accepts work.

use std::sync::Arc;
use std::time::Duration;

use cluster::Command;
use cluster::command::Split;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use transport::ShardId;

use super::DriverParts;
use crate::group::Group;
use crate::heartbeat::ReportTrigger;
use crate::state_machine::host::Host;

/// How long a new leader waits for its first entry to be applied before checking again.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_millis(500);
const LEADERSHIP_RETRY: Duration = Duration::from_millis(10);
const LEADERSHIP_CHECK: Duration = Duration::from_secs(3600);

/// Proposes the group's new incarnation number, assigned by a recovery or restore, until it is applied.
///
/// The surviving log may lack splits that the shard map has. Those are repeated first, or two groups would run the same
/// shards.
pub(crate) async fn begin_incarnation(parts: Arc<DriverParts>) {
    while parts.agreement_status.awaits_incarnation() {
        let state = Arc::clone(&parts.router.states.borrow());
        let shards = parts.extent.shards().map(ShardId).skip(1).rev();
        let splits = shards.filter(|at| state.groups.contains_key(at)).map(|at| {
            Command::Split(Split {
                at,
                is_repeated: true,
            })
        });
        #[cfg(debug_assertions)]
        let splits =
            splits.filter(|_| !cluster::shard::Mutant::RecoveredParentKeepsShards.is_seeded());
        let commands = splits.chain([Command::BeginIncarnation(parts.incarnation)]);
        let proposed = parts.proposer.propose(parts.shard, commands.collect());
        if let Err(error) = proposed.await {
            tracing::debug!(%error, "failed to start the shard's incarnation; retrying");
            tokio::time::sleep(LEADERSHIP_RETRY).await;
        }
    }
}

/// Forwards leadership changes to the state machine. A new leader first applies all committed entries, because it
/// derives its unfinished work from the state.
pub(crate) async fn watch_leadership(group: Group, host: Arc<Host>, report: ReportTrigger) {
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
                // Nodes without a replica learn of the new leader from its report.
                report.trigger();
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
