//! A simulated operator who transfers leadership, rebalances, drains nodes and moves replicas during faults.

use std::time::Duration;

use cluster::placement::{Placement, PlacementReason};
use cluster::system::{Member, MemberState};
use cluster::{SystemCommand, SystemState};
use cluster_raft::Groups;
use tests::random::Random;
use transport::{NodeId, ShardId};

use crate::NODES;
use crate::machine::Machine;
use crate::trace::Trace;

/// The mean time between requests, in milliseconds.
const REQUEST_EVERY_MS: usize = 300;
/// The timeout of a request to the system group.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Operator {
    random: Random,
    trace: Trace,
    /// Whether this run has an operator.
    enabled: bool,
    /// The number of replicas per shard.
    replicas: usize,
    pub(crate) may_drain: bool,
}

impl Operator {
    pub(crate) fn new(mut random: Random, trace: Trace, replicas: usize) -> Self {
        Self {
            // If shards have fewer replicas than there are nodes, always enable the operator, as nothing else moves
            // them.
            enabled: random.below(3) > 0 || replicas < NODES,
            random,
            trace,
            replicas,
            may_drain: true,
        }
    }

    /// Runs one millisecond of the phase with faults, occasionally submitting a random operator command.
    pub(crate) fn step(&mut self, machines: &[Machine]) {
        if !self.enabled || self.random.below(REQUEST_EVERY_MS) > 0 {
            return;
        }
        let at = self.random.below(machines.len());
        let (Some(groups), Some(incarnation)) = (machines[at].groups(), &machines[at].incarnation)
        else {
            return;
        };
        // Load is measured with the machine's clock, which is available only inside its runtime.
        let entered = incarnation.runtime.enter();
        let random_command = self.random_command(&groups);
        drop(entered);
        let Some(command) = random_command else {
            return;
        };
        self.trace.record(format_args!("asks {at} for {command:?}"));
        incarnation.runtime.spawn(async move {
            // Faults may make the request fail.
            let _ = groups.propose_system(vec![command], TIMEOUT).await;
        });
    }

    fn random_command(&mut self, groups: &Groups) -> Option<SystemCommand> {
        let state = groups.system().borrow().clone();
        let members: Vec<NodeId> = state.members.keys().copied().collect();
        if members.is_empty() {
            return None;
        }
        let node = members[self.random.below(members.len())];
        let shards: Vec<ShardId> = state.groups.keys().copied().collect();
        if self.replicas < NODES && self.random.below(2) == 0 {
            return self.move_replicas(members, &shards);
        }
        Some(match self.random.below(8) {
            0 if self.may_drain => SystemCommand::SetMemberState {
                node,
                state: MemberState::Draining,
            },
            1 | 2 => SystemCommand::SetMemberState {
                node,
                state: MemberState::Active,
            },
            3 => {
                let placements = groups.even_by_load().into_iter();
                SystemCommand::SetPlacements(
                    placements
                        .map(|(shard, placement)| (shard, Some(placement)))
                        .collect(),
                )
            }
            _ => {
                let placement = Placement {
                    leader: Some(node),
                    replicas: Vec::new(),
                    reason: PlacementReason::Transfer,
                };
                let shard = *shards.get(self.random.below(shards.len().max(1)))?;
                SystemCommand::SetPlacements(vec![(shard, Some(placement))])
            }
        })
    }

    /// Returns a command that moves a shard's replicas to random nodes, which may have held the shard before.
    fn move_replicas(
        &mut self,
        mut nodes: Vec<NodeId>,
        shards: &[ShardId],
    ) -> Option<SystemCommand> {
        while nodes.len() > self.replicas {
            nodes.remove(self.random.below(nodes.len()));
        }
        let placement = Placement {
            leader: None,
            replicas: nodes,
            reason: PlacementReason::Rebalance,
        };
        let shard = *shards.get(self.random.below(shards.len().max(1)))?;
        Some(SystemCommand::SetPlacements(vec![(shard, Some(placement))]))
    }
}

/// Returns the commands that revert all of the operator's requests.
pub(crate) fn revert_all(state: &SystemState) -> Vec<SystemCommand> {
    let draining = |member: &&Member| member.state == MemberState::Draining;
    let members = state.members.values().filter(draining);
    let back = members.map(|member| SystemCommand::SetMemberState {
        node: member.id,
        state: MemberState::Active,
    });
    let placed = state
        .groups
        .iter()
        .filter(|(_, one)| one.placement.is_some());
    let forgotten: Vec<_> = placed.map(|(shard, _)| (*shard, None)).collect();
    let forget = (!forgotten.is_empty()).then_some(SystemCommand::SetPlacements(forgotten));
    back.chain(forget).collect()
}

/// Returns the commands that force the recovery of each shard with a replica on node `from`, using that replica.
pub(crate) fn recover(state: &SystemState, from: NodeId) -> Vec<SystemCommand> {
    let held = state.groups.iter();
    let held = held.filter(|(_, one)| one.replicas.contains(&from));
    held.map(|(shard, one)| SystemCommand::Recover {
        shard: *shard,
        incarnation: one.incarnation,
        from,
    })
    .collect()
}
