//! Transfers leadership away from this node when it stops, its disk is full, or its clock is skewed.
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
    let mut left: Vec<_> = join_all(groups.map(|group| one(router, group, clocks))).await;
    if let Some(system) = router.system() {
        left.push(one(router, system.group, clocks).await);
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
            && router.board.has_free_space(*node)
            && !(clocks == ClockRequirement::Required && wrong.contains(node))
    });
    let behind = |node: &NodeId| group.lag(*node).unwrap_or(u64::MAX);
    others.min_by_key(|node| (wrong.contains(node), behind(node)))
}
