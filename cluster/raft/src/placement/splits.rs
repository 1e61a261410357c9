//! Splits groups on request, and when the cluster has had the nodes for more groups for some time.

use std::sync::Arc;
use std::time::Duration;

use cluster::command::Split;
use cluster::placement::groups_for;
use cluster::system::{Member, MemberState};
use cluster::{Command, SystemState};
use tokio::time::Instant;
use transport::ShardId;

use crate::errors::ProposeError;
use crate::routing::Router;

/// The time allowed for a split to be committed, and then for the new group to elect a leader.
const DEADLINE: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Makes `at` the first shard of a group, and waits until that group has a leader.
pub(crate) async fn split(router: &Router, at: ShardId) -> Result<(), ProposeError> {
    let state = || Arc::clone(&router.states.borrow());
    if at.0 >= state().shard_count {
        return Err(ProposeError::Unavailable {
            reason: format!("there is no shard {at}"),
        });
    }
    if !state().groups.contains_key(&at) {
        let command = Command::Split(Split::at(at));
        router.submit(at, vec![command], DEADLINE).await?;
    }
    let end = Instant::now() + DEADLINE;
    while !state().groups.contains_key(&at) {
        if Instant::now() >= end {
            return Err(ProposeError::Unknown {
                reason: format!("the shard map does not have the new group {at} yet"),
            });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    // An empty proposal proves that a leader serves the shard, whereas a report could be the parent's.
    router.submit(at, Vec::new(), DEADLINE).await.map(drop)
}

/// Keeps the number of groups up with the number of nodes. It acts only while this node leads the system group.
pub(crate) async fn run(router: Arc<Router>) {
    let Some(split_after) = router.limits.split_after_ms.map(Duration::from_millis) else {
        return;
    };
    // Since when each larger number of groups has been due, ascending.
    let mut due: Vec<(u32, Instant)> = Vec::new();
    loop {
        tokio::time::sleep(Duration::from_millis(router.limits.report_ms)).await;
        let state = Arc::clone(&router.states.borrow());
        let (groups, wanted) = (state.groups.len() as u32, wanted(&router, &state));
        due.retain(|(count, _)| (groups + 1..=wanted).contains(count));
        let next = due.last().map_or(groups, |(count, _)| *count) + 1;
        due.extend((next..=wanted).map(|count| (count, Instant::now())));
        let is_due = |(_, since): &(u32, Instant)| since.elapsed() >= split_after;
        if due.first().is_some_and(is_due)
            && router.system().is_some_and(|system| system.group.leads())
            && let Some(at) = state.next_split()
        {
            tracing::info!(%at, groups, wanted, "splitting a group for the cluster's new nodes");
            if let Err(error) = split(&router, at).await {
                tracing::warn!(%at, %error, "failed to split a group; will retry");
            }
        }
    }
}

fn wanted(router: &Router, state: &SystemState) -> u32 {
    let works =
        |member: &&Member| member.state == MemberState::Active && router.is_reachable(member.id.0);
    let nodes = state.members.values().filter(works).count();
    groups_for(nodes, state.shard_count)
}
