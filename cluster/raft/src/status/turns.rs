//! Reports the turns that hold up a group, and decides the quarantine orders of this node's replicas.
//!
//! Nothing here waits for an apply thread, and all of it works while the node is still starting.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::codes::QUARANTINED;
use cluster::placement::Move;
use parking_lot::Mutex;
use transport::{Address, Namespace, ShardId};

use crate::routing::Router;
use crate::state_machine::watchdog::{GroupWatch, LongTurns, Stall, WINDOW_SECONDS, Watchdog};
use crate::types::{NodeId, Problem, QuarantineVote, TurnQuarantine};

/// The code of an entry that has been applying for too long.
const STALLED: &str = "E-turn-stalled";

/// The kind of the problems in this module.
const KIND: &str = "turn";

/// The vote and progress of another replica for one quarantine order.
#[derive(Debug, Clone, Copy)]
struct Peer {
    node: NodeId,
    has_voted: bool,
    has_applied: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Decision {
    Accept,
    Refuse,
    /// These nodes may still run the turn.
    Wait(Vec<NodeId>),
}

/// A majority is not enough: the remaining replica may be a leader that has run the turn and performed its effects.
fn decide(peers: &[Peer]) -> Decision {
    let others = || peers.iter().filter(|peer| !peer.has_voted);
    if others().any(|peer| peer.has_applied) {
        return Decision::Refuse;
    }
    let missing: Vec<NodeId> = others().map(|peer| peer.node).collect();
    if missing.is_empty() {
        Decision::Accept
    } else {
        Decision::Wait(missing)
    }
}

/// The watchdog of a node, with the cluster's view that it needs.
pub(crate) struct TurnStatus {
    pub(crate) watchdog: Arc<Watchdog>,
    router: Arc<Router>,
    /// The last stalled entry that was logged for each group.
    logged: Mutex<BTreeMap<ShardId, (u64, Option<Address>)>>,
}

impl TurnStatus {
    pub(crate) fn new(watchdog: Arc<Watchdog>, router: Arc<Router>) -> Self {
        Self {
            watchdog,
            router,
            logged: Mutex::default(),
        }
    }

    /// Returns the stall of a group, unless it has no running turn and the node's own stall explains it.
    fn stall_of(&self, watch: &GroupWatch) -> Option<Stall> {
        let stall = watch.stall()?;
        let is_explained = stall.culprit.is_none() && self.router.condition().is_disk_stalled();
        (!is_explained).then_some(stall)
    }

    /// Logs new stalls, and decides the pending orders for which enough is known.
    pub(crate) fn check(&self) {
        for watch in self.watchdog.groups() {
            if let Some(stall) = self.stall_of(&watch) {
                let mut logged = self.logged.lock();
                let subject = (stall.unit, stall.culprit.clone());
                if logged.insert(watch.group, subject.clone()) != Some(subject) {
                    tracing::error!(code = STALLED, "{}", describe_stall(watch.group, &stall));
                }
            }
            watch.quarantine.follow_peers();
            for order in watch.quarantine.pending() {
                match self.peers(&watch, &order).as_deref().map(decide) {
                    Some(Decision::Accept) => watch.quarantine.accept(&order),
                    Some(Decision::Refuse) => watch.quarantine.refuse(&order),
                    Some(Decision::Wait(_)) | None => {}
                }
            }
        }
    }

    /// Returns the other replicas of the order's group, or `None` if the shard map lacks it.
    fn peers(&self, watch: &GroupWatch, order: &TurnQuarantine) -> Option<Vec<Peer>> {
        let router = &self.router;
        let state = Arc::clone(&router.states.borrow());
        let assignment = state.groups.get(&order.group)?;
        let mut nodes: BTreeSet<_> = assignment.replicas.iter().copied().collect();
        if let Some(Move::AddReplica { node, .. }) = assignment.step {
            nodes.insert(node);
        }
        nodes.retain(|node| node.0 != router.endpoint.local && state.members.contains_key(node));
        let peer = |node: NodeId| {
            // The extent is read first, so the votes are at least as recent.
            let extent = router.board.extent(node, order.group);
            let has_applied = extent.is_some_and(|(applied, _)| applied >= order.unit);
            let mut votes = watch.quarantine.peer_votes().into_iter();
            let has_voted = votes.any(|(voter, vote)| {
                voter == node
                    && vote.turn == *order
                    && (vote.is_decided || router.is_reachable(node))
            });
            Peer {
                node,
                has_voted,
                has_applied,
            }
        };
        Some(nodes.into_iter().map(|node| peer(node.0)).collect())
    }

    /// Returns the votes of all replicas of this node.
    pub(crate) fn votes(&self) -> Vec<QuarantineVote> {
        let groups = self.watchdog.groups();
        groups
            .iter()
            .flat_map(|watch| watch.quarantine.votes())
            .collect()
    }

    /// Returns whether an apply thread of this node has stalled.
    pub(super) fn has_stall(&self) -> bool {
        self.watchdog
            .groups()
            .iter()
            .any(|watch| watch.stall().is_some())
    }

    pub(super) fn problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        for watch in self.watchdog.groups() {
            if let Some(stall) = self.stall_of(&watch) {
                let text = format!("{STALLED}: {}", describe_stall(watch.group, &stall));
                problems.push(Problem::error(KIND, text));
            }
            // Every replica runs the same turns, so one report is enough.
            if let Some(turns) = watch.long_turns()
                && self.router.leader_of(watch.group) == Some(self.router.endpoint.local)
            {
                problems.push(Problem::warning(
                    KIND,
                    describe_long_turns(watch.group, &turns),
                ));
            }
            let pending = watch.quarantine.pending();
            problems.extend(
                pending
                    .iter()
                    .filter_map(|order| self.waiting(&watch, order)),
            );
            problems.extend(watch.quarantine.refused().iter().map(|order| {
                let text = format!("{QUARANTINED}: the quarantine {order} is ignored, because a replica has already run that turn");
                Problem::warning(KIND, text)
            }));
        }
        problems
    }

    fn waiting(&self, watch: &GroupWatch, order: &TurnQuarantine) -> Option<Problem> {
        let Decision::Wait(nodes) = decide(&self.peers(watch, order)?) else {
            return None;
        };
        let state = self.router.states.borrow();
        let members = state
            .members
            .values()
            .filter(|member| nodes.contains(&member.id.0));
        let names: Vec<&str> = members.map(|member| member.name.as_str()).collect();
        let text = format!(
            "{QUARANTINED}: the quarantine {order} waits for {} to start with the same option",
            names.join(", ")
        );
        Some(Problem::error(KIND, text))
    }
}

fn describe_stall(group: ShardId, stall: &Stall) -> String {
    let Stall { unit, seconds, .. } = *stall;
    let Some(target) = stall.culprit.clone() else {
        return format!(
            "group {} has been applying entry {unit} for {seconds} s",
            group.0
        );
    };
    let name = qualified(&target);
    // A key can contain any character, and the operator pastes this into a shell.
    let order = TurnQuarantine {
        group,
        unit,
        target,
    }
    .to_string()
    .replace('\'', r"'\''");
    format!(
        "a turn of {name} has blocked group {} for {seconds} s; if it does not end, restart every node with --quarantine '{order}'",
        group.0
    )
}

fn describe_long_turns(group: ShardId, turns: &LongTurns) -> String {
    let LongTurns {
        instance,
        count,
        total_ms,
    } = turns;
    format!(
        "{} delayed group {} with {count} long turns, which took {total_ms} ms of the last {WINDOW_SECONDS} s; the last was of {instance}",
        qualified(&instance.without_key()),
        group.0
    )
}

fn qualified(address: &Address) -> String {
    if *address.namespace() == Namespace::default() {
        address.to_string()
    } else {
        format!("{address} in {}", address.namespace())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quarantine_needs_every_replica_and_none_that_ran_the_turn() {
        let peer = |node, has_voted, has_applied| Peer {
            node,
            has_voted,
            has_applied,
        };
        assert_eq!(decide(&[]), Decision::Accept);
        assert_eq!(
            decide(&[peer(2, true, false), peer(3, true, true)]),
            Decision::Accept
        );
        assert_eq!(
            decide(&[peer(2, true, false), peer(3, false, false)]),
            Decision::Wait(vec![3])
        );
        assert_eq!(
            decide(&[peer(2, false, false), peer(3, false, true)]),
            Decision::Refuse
        );
    }
}
