//! Transfers leadership away from this node when it stops or stalls, its disk is full, or its clock is skewed.
//!
//! The target is a responsive voter with free disk space. A correct clock is preferred, then the smallest lag.

use std::time::Duration;

use futures::future::join_all;

use crate::errors::GroupError;
use crate::group::Group;
use crate::routing::Router;
use crate::types::NodeId;

pub(crate) const TIMEOUT: Duration = Duration::from_millis(1_000);

/// The requirement on the clock of the new leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClockRequirement {
    Preferred,
    Required,
}

/// Transfers every leadership that has an eligible target. Returns the failed transfers.
pub(crate) async fn all(
    router: &Router,
    clocks: ClockRequirement,
) -> Vec<(Group, NodeId, GroupError)> {
    let locals = router.locals();
    let groups = locals.iter().map(|local| local.group.clone());
    let mut groups = Vec::from_iter(groups);
    let system = router.system().map(|system| system.group);
    // A stalled node never sees its transfers complete, so the system group cannot wait for them.
    let is_urgent = router.condition().is_withdrawn();
    groups.extend(system.clone().filter(|_| is_urgent));
    let transfers = groups.into_iter().map(|group| one(router, group, clocks));
    let mut left = join_all(transfers).await;
    if let Some(system) = system.filter(|_| !is_urgent) {
        left.push(one(router, system, clocks).await);
    }
    left.into_iter().flatten().collect()
}

/// Transfers the leadership of one group if this node has it. On failure, returns the target and the error.
pub(crate) async fn one(
    router: &Router,
    group: Group,
    clocks: ClockRequirement,
) -> Option<(Group, NodeId, GroupError)> {
    if !group.leads() {
        return None;
    }
    let to = successor(router, &group, clocks)?;
    match group.transfer(to, TIMEOUT).await {
        Ok(()) => None,
        Err(error) => Some((group, to, error)),
    }
}

/// Chooses the next leader of a group.
fn successor(router: &Router, group: &Group, clocks: ClockRequirement) -> Option<NodeId> {
    let silent = Duration::from_millis(router.limits.silent_ms);
    let wrong = router.board.wrong_clocks();
    let (voters, _) = group.members();
    let others = voters.into_iter().filter(|node| {
        *node != router.endpoint.local
            && router.board.silence(*node) < silent
            && !router.is_withdrawn(*node)
            && (router.board.has_free_space(*node) || router.condition().is_withdrawn())
            && !(clocks == ClockRequirement::Required && wrong.contains(node))
    });
    let behind = |node: &NodeId| group.lag(*node).unwrap_or(u64::MAX);
    let is_full = |node: &NodeId| !router.board.has_free_space(*node);
    others.min_by_key(|node| (is_full(node), wrong.contains(node), behind(node)))
}
