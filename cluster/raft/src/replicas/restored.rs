//! Returns the replicas of a restored node to their groups if no leader can confirm them.
//!
//! Such a replica may have been part of the only quorum that had an entry. Once every voter has reported the end of its log,
//! the replica votes as if it had the longest log, so that only the most advanced one can lead.

use transport::NodeId;

use crate::group::Group;
use crate::group::opener::Opener;
use crate::replication::repairs::Confirmation;
use crate::routing::Router;
use crate::types::{LeaderId, LogId, group_of, units};

/// Confirms the replicas whose voters are all present, and ends the restore once none is left.
pub(super) async fn step(router: &Router, opener: &Opener) {
    let repairs = &opener.network.repairs;
    repairs.forget_old_restore();
    let Some(system) = router.system().filter(|_| repairs.is_restoring()) else {
        return;
    };
    let locals = router.locals();
    for group in locals.iter().map(|it| &it.group).chain([&system.group]) {
        let own = opener.last_log_id(group.id()).await;
        if repairs.is_unconfirmed(group.id())
            && let Some(confirmation) = confirmation(router, group, own)
        {
            repairs.confirm(group.address(), own, confirmation);
        }
    }
    // An outdated shard map would lack the replicas assigned to this node since.
    let is_current =
        !system.group.is_being_repaired() && system.group.applied() >= system.group.log_length();
    let state = router.states.borrow().clone();
    let local = NodeId(router.endpoint.local);
    let mut assigned = state
        .groups
        .iter()
        .filter(|(_, it)| it.replicas.contains(&local));
    if is_current && !assigned.any(|(first, _)| repairs.is_unconfirmed(group_of(*first))) {
        repairs.end_restore();
    }
}

fn confirmation(router: &Router, group: &Group, own: Option<LogId>) -> Option<Confirmation> {
    let state = router.states.borrow().clone();
    // The restored log may predate this replica, whereas the shard map is current by the time that shards open.
    let assignment = state
        .groups
        .iter()
        .find(|(first, _)| group_of(**first) == group.id());
    let mut others = match assignment {
        Some((_, it)) => it.replicas.iter().map(|node| node.0).collect(),
        None => group.members().0,
    };
    // Nodes with no record of its progress elected it, so its log has prevailed unchecked.
    if group.leads() {
        return Some(Confirmation {
            through: own,
            may_have_lost: true,
        });
    }
    let voters = others.len();
    if !others.remove(&router.endpoint.local) {
        return None;
    }
    let mut through = own;
    for node in &others {
        through = through.max(log_end(router, group, *node)?.last);
    }
    // The restored membership of the system group may lack voters that have joined since.
    let reports = router.board.cluster_reports();
    if assignment.is_none() && reports.iter().any(|it| it.system.applied > units(through)) {
        return None;
    }
    let is_damaged = |node: &&u64| {
        router
            .board
            .health(**node)
            .is_some_and(|it| it.is_damaged(group.id()))
    };
    let damaged = 1 + others.iter().filter(is_damaged).count();
    Some(Confirmation {
        through,
        may_have_lost: 2 * damaged > voters,
    })
}

struct End {
    last: Option<LogId>,
}

/// Returns where the log of another voter ends, if that voter is present.
fn log_end(router: &Router, group: &Group, node: u64) -> Option<End> {
    let Some(end) = router.board.log_end(node, group.id()) else {
        // An empty log has no end to report.
        let first = router
            .locals()
            .iter()
            .find(|it| it.group.id() == group.id())?
            .id;
        let (_, length) = router.board.extent(node, first)?;
        return (length == 0 && router.is_reachable(node)).then_some(End { last: None });
    };
    let (term, node_id, index) = end.last;
    let last = Some(LogId::new(LeaderId { term, node_id }, index));
    (end.incarnation == group.address().incarnation()).then_some(End { last })
}
