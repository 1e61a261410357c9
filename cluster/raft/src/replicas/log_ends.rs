//! Broadcasts where this node's logs end while their groups may need a recovery, or have a restored replica.

use std::sync::Arc;
use std::time::Duration;

use transport::Incarnation;

use super::Replicas;
use crate::group::Group;
use crate::heartbeat::{self, Heartbeat, LogEnd, LogEnds};
use crate::routing::Router;

/// Runs until the node stops. A healthy cluster sends nothing.
pub(crate) async fn run(replicas: Arc<Replicas>) {
    let router = &replicas.router;
    loop {
        super::restored::step(router, &replicas.groups).await;
        let mut ends = Vec::new();
        for (group, incarnation) in endangered(router) {
            if let Some(last) = replicas.groups.last_log_id(group.id()).await {
                ends.push(LogEnd {
                    group: group.id().0,
                    incarnation,
                    number: group.address().number(),
                    last: (last.leader_id.term, last.leader_id.node_id, last.index),
                });
            }
        }
        if !ends.is_empty() {
            let node = router.endpoint.local;
            let message = Heartbeat::LogEnds(LogEnds { node, ends });
            heartbeat::broadcast(&router.endpoint, &message).await;
        }
        tokio::time::sleep(Duration::from_millis(router.limits.report_ms)).await;
    }
}

/// Returns the groups that no node reports to lead, and the system group also if one of its voters is missing.
fn endangered(router: &Router) -> Vec<(Group, Incarnation)> {
    if !router.states.borrow().semantics.reports_log_ends() {
        return Vec::new();
    }
    let mut present = router.board.reporting_nodes();
    present.push(router.endpoint.local);
    let system = router.system().filter(|system| {
        let (voters, _) = system.group.members();
        let is_led = system.group.leads() || router.board.system_leader().is_some();
        !is_led || !voters.iter().all(|voter| present.contains(voter))
    });
    let system = system.map(|system| (system.group, system.incarnation));
    let leaderless = router.locals().into_iter().filter(|local| {
        router.board.leader_of(local.id).is_none()
            && !local.group.leads_quorum(router.silent_after())
    });
    let leaderless = leaderless.map(|local| (local.group.clone(), local.incarnation));
    leaderless.chain(system).collect()
}
