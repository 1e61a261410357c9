//! Decides whether this node makes progress, and hands its work to the other nodes if they do better.
//!
//! A node compares its own stalls with those that the others report. If all are slow, moving leadership would only add
//! elections to their load, and withdrawing would leave clients without any node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::SystemState;
use transport::{BusState, ShardId};
use vm::Semantics;

use super::stalls::{STALL_MAX, Stall, Stalls, Stopwatch, TICK};
use crate::heartbeat::ReportTrigger;
use crate::leadership::transfer::{self, ClockRequirement};
use crate::log::Log;
use crate::routing::Router;
use crate::state_machine::memory::Memory;
use crate::types::{Condition, Fitness, Impairment, NODE_STALLED, NodeId};

/// The stall from which a node that nobody can replace counts as hung.
const STUCK_AFTER: Duration = Duration::from_secs(20);
/// Another node does better if its stall is shorter by this factor.
const BETTER_FACTOR: u32 = 4;
/// How long a loss of contact must last. Reports from before a restart or a reconnection are outdated by then.
const CONTACT_GRACE: Duration = Duration::from_secs(1);
/// The version with which releases have begun to report their stalls.
const REPORTS_STALLS: Semantics = Semantics::new(7);

struct Monitor {
    router: Arc<Router>,
    stalls: Stalls,
    unheard: Stopwatch,
    alone: Stopwatch,
    /// For how long the leader of each group has been out of reach.
    leaders: BTreeMap<ShardId, Stopwatch>,
}

/// Monitors the node until it stops.
pub(crate) async fn watch(
    router: Arc<Router>,
    log: Log,
    memory: Arc<Memory>,
    report: ReportTrigger,
) {
    let mut monitor = Monitor {
        router: Arc::clone(&router),
        stalls: Stalls::new(log, memory),
        unheard: Stopwatch::default(),
        alone: Stopwatch::default(),
        leaders: BTreeMap::new(),
    };
    loop {
        tokio::time::sleep(TICK).await;
        let fitness = monitor.tick();
        let before = router.fitness.borrow().clone();
        if fitness.condition != before.condition {
            log_transition(before.condition, fitness.condition);
            report.trigger();
        }
        if fitness != before {
            router.fitness.send_replace(fitness);
        }
    }
}

/// Transfers leadership for as long as the node is withdrawn. A transfer needs nothing from this node's disk.
pub(crate) async fn step_down(router: Arc<Router>) {
    let mut changes = router.fitness.subscribe();
    let is_withdrawn = |fitness: &Fitness| fitness.condition.is_withdrawn();
    while changes.wait_for(is_withdrawn).await.is_ok() {
        for (group, to, error) in transfer::all(&router, ClockRequirement::Preferred).await {
            tracing::debug!(group = %group.id(), to, %error, "leadership transfer failed; will retry");
        }
        tokio::time::sleep(TICK).await;
    }
}

fn log_transition(before: Condition, now: Condition) {
    match now.problem() {
        Some(problem) => tracing::error!(code = NODE_STALLED, "this node is impaired: {problem}"),
        None if before.problem().is_some() => tracing::info!("this node makes progress again"),
        None => {}
    }
}

/// Returns whether `others` are a majority of the cluster, or of each group of which `local` has a replica.
fn can_take_over(state: &SystemState, local: NodeId, others: &BTreeSet<NodeId>) -> bool {
    let groups = state.groups.values().map(|group| &group.replicas);
    let mut own = groups
        .filter(|replicas| replicas.contains(&transport::NodeId(local)))
        .peekable();
    2 * others.len() > state.members.len()
        || own.peek().is_some()
            && own.all(|replicas| {
                let able = replicas.iter().filter(|node| others.contains(&node.0));
                2 * able.count() > replicas.len()
            })
}

impl Monitor {
    fn tick(&mut self) -> Fitness {
        let state = Arc::clone(&self.router.states.borrow());
        let stall = self.stalls.tick(&self.router);
        let stall_ms = stall.map_or(0, |it| it.length.as_millis() as u64);
        self.router.stall_ms.store(stall_ms, Ordering::Relaxed);
        Fitness {
            condition: self.condition(&state, stall),
            unreachable: self.unreachable_shards(&state),
        }
    }

    fn is_connected(&self) -> bool {
        self.router.endpoint.buses.control.state() == BusState::Connected
    }

    fn is_heard_by(&self, node: NodeId) -> bool {
        let unheard = self.router.board.progress(node).unheard;
        !unheard.contains(&self.router.endpoint.local)
    }

    fn condition(&mut self, state: &SystemState, stall: Option<Stall>) -> Condition {
        let router = &self.router;
        let members = state.members.len();
        let nodes = state.members.keys().map(|node| node.0);
        let peers: Vec<NodeId> = nodes
            .filter(|node| *node != router.endpoint.local && router.is_reachable(*node))
            .collect();
        let deaf = peers.iter().filter(|node| !self.is_heard_by(**node));
        let is_unheard = members > 1 && 2 * deaf.count() >= members;
        let is_alone = members > 1 && 2 * (peers.len() + 1) <= members;
        let unheard_for = self.unheard.tick_while(is_unheard);
        let alone_for = self.alone.tick_while(is_alone);
        if unheard_for >= CONTACT_GRACE {
            return Condition::Withdrawn(Impairment::Unheard);
        }
        let Some(Stall { length, cause }) = stall.filter(|it| it.length >= STALL_MAX) else {
            // The silence has lasted long enough by itself, unless this process has just been paused.
            return if alone_for >= 2 * TICK {
                Condition::Alone
            } else {
                Condition::Healthy
            };
        };
        let better = peers.into_iter().filter(|node| {
            let theirs = Duration::from_millis(router.board.progress(*node).stall_ms);
            // An earlier release reports no stalls, so it would always seem healthy.
            let member = state.members.get(&transport::NodeId(*node));
            member.is_some_and(|it| it.semantics.latest >= REPORTS_STALLS)
                && theirs < STALL_MAX
                && theirs * BETTER_FACTOR < length
        });
        if can_take_over(state, router.endpoint.local, &better.collect()) {
            Condition::Withdrawn(cause)
        } else if length >= STUCK_AFTER {
            Condition::Stuck(cause)
        } else {
            Condition::Slow(cause)
        }
    }

    fn unreachable_shards(&mut self, state: &SystemState) -> BTreeSet<ShardId> {
        let mut unreachable = BTreeSet::new();
        for first in state.groups.keys() {
            let is_reached = self.router.leader_of(*first).is_some_and(|leader| {
                leader == self.router.endpoint.local
                    || self.is_connected() && self.is_heard_by(leader)
            });
            let stopwatch = self.leaders.entry(*first).or_default();
            if stopwatch.tick_while(!is_reached) >= CONTACT_GRACE {
                unreachable.extend(state.shards_of(*first).map(ShardId));
            }
        }
        unreachable
    }
}
