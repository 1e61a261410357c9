//! Plans the placement of replicas and leaders: a pure function from the current view to the next moves.
//!
//! No move reduces the number of live replicas below the achievable target. A balanced cluster produces no moves, so
//! planning converges. The controller in `cluster-raft` executes the moves.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::{NodeId, ShardId};

mod layout;
mod rebalance;
mod requests;
#[cfg(test)]
mod tests;
mod zones;

pub use layout::{Layout, groups_for};
pub use rebalance::balance_by_load;
pub use requests::{MoveReason, Placement, PlacementReason};
pub use zones::Zones;

/// One change to the placement of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Move {
    /// Add a learner, let it catch up, and promote it to a voter.
    AddReplica {
        /// The shard.
        shard: ShardId,
        /// The node that receives the replica.
        node: NodeId,
    },
    /// Remove a replica from the group.
    RemoveReplica {
        /// The shard.
        shard: ShardId,
        /// The node that loses the replica.
        node: NodeId,
    },
    /// Transfer leadership.
    TransferLeadership {
        /// The shard.
        shard: ShardId,
        /// The node that should lead.
        to: NodeId,
    },
}

impl Move {
    /// Returns the affected shard.
    #[must_use]
    pub const fn shard(self) -> ShardId {
        match self {
            Move::AddReplica { shard, .. }
            | Move::RemoveReplica { shard, .. }
            | Move::TransferLeadership { shard, .. } => shard,
        }
    }
}

impl std::fmt::Display for Move {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Move::AddReplica { shard, node } => write!(out, "add shard {shard} on node {node}"),
            Move::RemoveReplica { shard, node } => {
                write!(out, "remove shard {shard} from node {node}")
            }
            Move::TransferLeadership { shard, to } => {
                write!(out, "transfer leadership of shard {shard} to node {to}")
            }
        }
    }
}

/// Whether a node can take work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// The node is healthy.
    Alive,
    /// The node's disk is full. It keeps its replicas, gets no new ones, and transfers leadership away.
    Full,
    /// The node's replicas and leaderships are moving to other nodes.
    Draining,
    /// The node is unreachable, but not yet due for replacement. It gets no replicas, and keeps its own
    /// unless a requested placement displaces them.
    Unreachable,
    /// The node has been unreachable long enough to be replaced, or is unreachable while draining.
    Gone,
}

/// The observations and operator requests that determine a node's health.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HealthSignals {
    /// Whether the node has missed its heartbeats.
    pub is_unreachable: bool,
    /// Whether the node has missed its heartbeats for long enough to be replaced.
    pub is_lost: bool,
    /// Whether an operator asked the node to drain.
    pub is_draining: bool,
    /// Whether the node's disk is full.
    pub is_full: bool,
}

impl From<HealthSignals> for Health {
    fn from(signals: HealthSignals) -> Health {
        match signals {
            HealthSignals { is_lost: true, .. }
            | HealthSignals {
                is_unreachable: true,
                is_draining: true,
                ..
            } => Health::Gone,
            HealthSignals {
                is_unreachable: true,
                ..
            } => Health::Unreachable,
            HealthSignals {
                is_draining: true, ..
            } => Health::Draining,
            HealthSignals { is_full: true, .. } => Health::Full,
            _ => Health::Alive,
        }
    }
}

impl Health {
    /// Returns whether the node's replicas count towards the target.
    const fn stays(self) -> bool {
        matches!(self, Health::Alive | Health::Full | Health::Unreachable)
    }
}

/// The current placement of one shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardView {
    /// The shard.
    pub shard: ShardId,
    /// The nodes that hold a replica of the shard.
    pub replicas: Vec<NodeId>,
    /// The current leader, if any.
    pub leader: Option<NodeId>,
    /// Whether a move is in progress.
    pub moving: bool,
    /// Nodes whose replica diverged from the majority and stopped.
    pub fenced: Vec<NodeId>,
    /// The requested placement.
    pub placement: Option<Placement>,
}

impl ShardView {
    fn is_requested(&self, node: NodeId) -> bool {
        let placement = self.placement.as_ref();
        placement.is_some_and(|placement| placement.replicas.contains(&node))
    }
}

/// The controller's view of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// All members.
    pub nodes: BTreeMap<NodeId, Health>,
    /// All shards.
    pub shards: Vec<ShardView>,
    /// The target number of replicas per shard, given enough nodes.
    pub replicas: usize,
    /// Nodes that should lead nothing, because their clock is wrong.
    pub wrong_clocks: Vec<NodeId>,
    /// The zones of the nodes.
    pub zones: Zones,
}

/// Returns the initial placement, which distributes leaders and replicas round-robin over `nodes`. The first node of
/// each shard is its leader. Empty without nodes.
#[must_use]
pub fn initial(nodes: &[NodeId], shard_count: u32, replicas: usize) -> Vec<(ShardId, Vec<NodeId>)> {
    if nodes.is_empty() {
        return Vec::new();
    }
    let wanted = replicas.clamp(1, nodes.len());
    // Count the leaders' replicas first, so that followers can be placed to even out the totals.
    let mut held = vec![0_usize; nodes.len()];
    (0..shard_count as usize).for_each(|shard| held[shard % nodes.len()] += 1);
    (0..shard_count)
        .map(|shard| {
            let turn = shard as usize % nodes.len();
            // Followers go to the least loaded nodes. Ties go to the nodes after the leader, so that the leaderships of
            // a lost node are spread out.
            let mut others: Vec<usize> = (0..nodes.len()).filter(|at| *at != turn).collect();
            others.sort_by_key(|at| (held[*at], (at + nodes.len() - turn) % nodes.len()));
            let mut chosen = vec![nodes[turn]];
            for at in others.into_iter().take(wanted - 1) {
                held[at] += 1;
                chosen.push(nodes[at]);
            }
            (ShardId(shard), chosen)
        })
        .collect()
}

/// Chooses 1, 3 or 5 voters for the system group. They are spread over zones; within that, existing voters with the
/// lowest ids come first, to minimize changes.
#[must_use]
pub fn system_voters(
    nodes: &BTreeMap<NodeId, Health>,
    zones: &Zones,
    voters: &[NodeId],
) -> Vec<NodeId> {
    let usable = |node: &NodeId| nodes.get(node).is_some_and(|health| health.stays());
    let mut chosen: Vec<NodeId> = voters.iter().copied().filter(usable).collect();
    chosen.sort_unstable();
    chosen.dedup();
    let alive = nodes.iter().filter(|(_, health)| **health == Health::Alive);
    for (node, _) in alive {
        if !chosen.contains(node) {
            chosen.push(*node);
        }
    }
    let size = match chosen.len() {
        0..=2 => 1,
        3..=4 => 3,
        _ => 5,
    };
    let mut chosen = zones.spread(chosen, size);
    chosen.sort_unstable();
    chosen
}

/// Returns up to `limit` moves with their reasons, at most one per shard.
///
/// In order of priority, they remove diverged replicas (which a later round adds back), add missing replicas, remove
/// replicas from leaving nodes, remove surplus replicas, add requested replicas, spread replicas over zones and balance
/// them, move leadership off unfit nodes, apply requested leaders, and balance leaders.
#[must_use]
pub fn next_moves(view: &View, limit: usize) -> Vec<(Move, MoveReason)> {
    let mut planner = Planner::new(view);
    planner.remove_fenced();
    planner.repair();
    planner.trim();
    planner.add_requested_replicas();
    planner.balance_replicas();
    planner.evacuate_leaders();
    planner.place_leaders();
    planner.balance_leaders();
    planner.moves.truncate(limit);
    planner.moves
}

struct Planner<'v> {
    view: &'v View,
    /// Replica and leader counts of the nodes that can take work, including the planned moves.
    replicas: BTreeMap<NodeId, usize>,
    leaderships: BTreeMap<NodeId, usize>,
    moves: Vec<(Move, MoveReason)>,
}

impl<'v> Planner<'v> {
    fn new(view: &'v View) -> Planner<'v> {
        let alive = |health: &Health| *health == Health::Alive;
        let nodes = view.nodes.iter().filter(|(_, health)| alive(health));
        let replicas: BTreeMap<NodeId, usize> = nodes.map(|(node, _)| (*node, 0)).collect();
        let mut leaderships = replicas.clone();
        leaderships.retain(|node, _| !view.wrong_clocks.contains(node));
        let mut planner = Planner {
            view,
            leaderships,
            replicas,
            moves: Vec::new(),
        };
        for shard in &view.shards {
            for node in &shard.replicas {
                if let Some(count) = planner.replicas.get_mut(node) {
                    *count += 1;
                }
            }
            if let Some(count) = shard
                .leader
                .and_then(|node| planner.leaderships.get_mut(&node))
            {
                *count += 1;
            }
        }
        planner
    }

    /// Returns the target number of replicas per shard. Unreachable nodes are counted, because otherwise a short outage
    /// would lower the target and remove a live replica.
    fn wanted(&self) -> usize {
        let nodes = self.view.nodes.values().filter(|health| health.stays());
        let nodes = nodes.count();
        self.view.replicas.clamp(1, nodes.max(1))
    }

    fn health(&self, node: NodeId) -> Health {
        self.view.nodes.get(&node).copied().unwrap_or(Health::Gone)
    }

    /// Returns the shards without a current or planned move.
    fn free(&self) -> impl Iterator<Item = &'v ShardView> + use<'v> {
        let taken: Vec<ShardId> = self.moves.iter().map(|(step, _)| step.shard()).collect();
        let view: &'v View = self.view;
        view.shards
            .iter()
            .filter(move |shard| !shard.moving && !taken.contains(&shard.shard))
    }

    /// Counts the shard's replicas on nodes that are not leaving.
    fn staying(&self, shard: &ShardView) -> usize {
        let stays = |node: &&NodeId| self.health(**node).stays();
        shard.replicas.iter().filter(stays).count()
    }

    /// Counts the shard's replicas that are not leaving and share a zone with `node`.
    fn neighbours(&self, shard: &ShardView, node: NodeId) -> usize {
        let staying = shard
            .replicas
            .iter()
            .filter(|one| self.health(**one).stays());
        self.view.zones.neighbours(node, staying.copied())
    }

    /// Returns the nodes that could receive a replica of the shard, with their replica counts.
    fn candidates(&self, shard: &ShardView) -> impl Iterator<Item = (NodeId, usize)> {
        let all = self.replicas.iter().map(|(node, count)| (*node, *count));
        all.filter(|(node, _)| !shard.replicas.contains(node) && !shard.fenced.contains(node))
    }

    /// Chooses a node for a new replica, preferring requested nodes, then the zone with the fewest of the shard's
    /// replicas, then the node with the fewest replicas.
    fn spare(&self, shard: &ShardView) -> Option<NodeId> {
        let rank = |(node, count): &(NodeId, usize)| {
            (
                !shard.is_requested(*node),
                self.neighbours(shard, *node),
                *count,
                *node,
            )
        };
        self.candidates(shard)
            .min_by_key(rank)
            .map(|(node, _)| node)
    }

    /// Returns the requested replicas, if all of them are eligible.
    fn requested_replicas<'s>(&self, shard: &'s ShardView) -> Option<&'s [NodeId]> {
        let requested = &shard.placement.as_ref()?.replicas;
        let can = |node: &NodeId| self.replicas.contains_key(node) && !shard.fenced.contains(node);
        (!requested.is_empty() && requested.len() <= self.wanted() && requested.iter().all(can))
            .then_some(requested.as_slice())
    }

    /// Returns the requested leader, if it is eligible.
    fn requested_leader(&self, shard: &ShardView) -> Option<NodeId> {
        let node = shard.placement.as_ref()?.leader?;
        let can = self.leaderships.contains_key(&node)
            && shard.replicas.contains(&node)
            && !shard.fenced.contains(&node);
        can.then_some(node)
    }

    fn add(&mut self, shard: &ShardView, node: NodeId, reason: MoveReason) {
        *self.replicas.entry(node).or_default() += 1;
        let shard = shard.shard;
        self.moves.push((Move::AddReplica { shard, node }, reason));
    }

    fn remove(&mut self, shard: &ShardView, node: NodeId, reason: MoveReason) {
        if let Some(count) = self.replicas.get_mut(&node) {
            *count = count.saturating_sub(1);
        }
        let shard = shard.shard;
        self.moves
            .push((Move::RemoveReplica { shard, node }, reason));
    }

    /// Removes diverged replicas. They are useless, and can be rebuilt only after leaving their group.
    fn remove_fenced(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            let is_out = |node: &&NodeId| shard.fenced.contains(*node);
            let Some(node) = shard.replicas.iter().find(is_out).copied() else {
                continue;
            };
            let is_led = shard.leader.is_some_and(|leader| leader != node);
            if is_led && shard.replicas.len() > 1 {
                self.remove(shard, node, MoveReason::Diverged);
            }
        }
    }

    fn repair(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            if self.staying(shard) >= self.wanted() {
                continue;
            }
            if let Some(node) = self.spare(shard) {
                self.add(shard, node, MoveReason::Missing);
            }
        }
    }

    /// Removes surplus replicas: from nodes that are gone or draining, then from the most loaded node.
    fn trim(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            let staying = self.staying(shard);
            let leaving =
                |node: &&NodeId| matches!(self.health(**node), Health::Draining | Health::Gone);
            let (out, reason) = match shard.replicas.iter().find(leaving) {
                Some(node) if staying >= self.wanted() => (Some(*node), MoveReason::NodeLeaving),
                Some(_) => continue,
                None if staying > self.wanted() => (self.surplus(shard), MoveReason::Surplus),
                None => continue,
            };
            let Some(node) = out else { continue };
            match self.successor(shard, node) {
                Some(to) if shard.leader == Some(node) => self.transfer(shard, to, reason),
                _ => self.remove(shard, node, reason),
            }
        }
    }

    /// Chooses the surplus replica. It is an unreachable one if the others would otherwise have no quorum.
    fn surplus(&self, shard: &ShardView) -> Option<NodeId> {
        let fullest = self.fullest(shard)?;
        let others = shard
            .replicas
            .iter()
            .copied()
            .filter(|node| *node != fullest);
        let is_down = |node: &NodeId| self.health(*node) == Health::Unreachable;
        let down: Vec<NodeId> = others.filter(is_down).collect();
        if is_down(&fullest) || down.len() * 2 < shard.replicas.len() - 1 {
            return Some(fullest);
        }
        down.first().copied()
    }

    /// Chooses the replica to remove, preferring unrequested replicas, then those that share a zone, then loaded nodes,
    /// then followers.
    fn fullest(&self, shard: &ShardView) -> Option<NodeId> {
        let count = |node: &NodeId| self.replicas.get(node).copied().unwrap_or(usize::MAX);
        // A request also displaces a replica on a full or unreachable node. Otherwise the requested replica would be
        // removed in its place, and added again without end.
        let requested = self.requested_replicas(shard);
        let is_displaced = |node: &NodeId| requested.is_some_and(|nodes| !nodes.contains(node));
        let is_removable =
            |node: &&NodeId| self.health(**node) == Health::Alive || is_displaced(node);
        let removable = shard.replicas.iter().filter(is_removable);
        removable
            .max_by_key(|node| {
                let is_free = !shard.is_requested(**node);
                let neighbours = self.neighbours(shard, **node);
                (
                    is_free,
                    neighbours,
                    count(node),
                    shard.leader != Some(**node),
                    **node,
                )
            })
            .copied()
    }

    /// Chooses a new leader other than `from`: the requested one, otherwise the live replica with the fewest
    /// leaderships. While there is a surplus, crowded zones come last, because their new replica has no vote yet.
    fn successor(&self, shard: &ShardView, from: NodeId) -> Option<NodeId> {
        let others = shard
            .replicas
            .iter()
            .filter(|node| **node != from && !shard.fenced.contains(node));
        let requested = self.requested_leader(shard);
        let has_surplus = shard.replicas.len() > self.view.replicas;
        let crowding = |node: NodeId| {
            let neighbours = self
                .view
                .zones
                .neighbours(node, shard.replicas.iter().copied());
            has_surplus.then_some(neighbours)
        };
        others
            .filter_map(|node| {
                Some((
                    crowding(*node),
                    requested != Some(*node),
                    *self.leaderships.get(node)?,
                    *node,
                ))
            })
            .min()
            .map(|(.., node)| node)
    }

    fn transfer(&mut self, shard: &ShardView, to: NodeId, reason: MoveReason) {
        if let Some(count) = shard
            .leader
            .and_then(|from| self.leaderships.get_mut(&from))
        {
            *count = count.saturating_sub(1);
        }
        *self.leaderships.entry(to).or_default() += 1;
        let shard = shard.shard;
        self.moves
            .push((Move::TransferLeadership { shard, to }, reason));
    }

    /// Adds requested replicas. A later round trims the ones that they replace.
    fn add_requested_replicas(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            let Some(requested) = self.requested_replicas(shard) else {
                continue;
            };
            let missing = requested.iter().find(|node| !shard.replicas.contains(node));
            if let Some(node) = missing.filter(|_| shard.replicas.len() <= self.wanted()) {
                self.add(shard, *node, MoveReason::Rebalance);
            }
        }
    }

    /// Adds a replica that is better placed than an existing one. A later round trims the surplus.
    fn balance_replicas(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            // Do not move replicas of a shard that is already degraded by an unreachable node.
            let unreachable = |node: &NodeId| self.health(*node) == Health::Unreachable;
            if self.requested_replicas(shard).is_some() || shard.replicas.iter().any(unreachable) {
                continue;
            }
            if shard.replicas.len() > self.wanted() {
                continue;
            }
            let gains = self.candidates(shard).filter_map(|(node, count)| {
                let (replaced, reason) = self.replaced_by(shard, node)?;
                Some(((reason != MoveReason::Zones, count, node), replaced, reason))
            });
            if let Some(((.., node), replaced, reason)) = gains.min_by_key(|(rank, ..)| *rank) {
                if let Some(surplus) = self.replicas.get_mut(&replaced) {
                    *surplus -= 1;
                }
                self.add(shard, node, reason);
            }
        }
    }

    /// Returns the replica that would be trimmed after adding one on `node`, if that exchange spreads the shard over
    /// more zones, or over as many and relieves a node that has at least two more replicas.
    fn replaced_by(&self, shard: &ShardView, node: NodeId) -> Option<(NodeId, MoveReason)> {
        let mut grown = shard.clone();
        grown.replicas.push(node);
        let replaced = self.fullest(&grown)?;
        let count = |node: NodeId| self.replicas.get(&node).copied().unwrap_or(0);
        match self
            .neighbours(&grown, node)
            .cmp(&self.neighbours(&grown, replaced))
        {
            Ordering::Less => Some((replaced, MoveReason::Zones)),
            Ordering::Equal if count(replaced) >= count(node) + 2 => {
                Some((replaced, MoveReason::Unbalanced))
            }
            _ => None,
        }
    }

    /// Moves leadership off nodes that are draining, full, or have a wrong clock.
    fn evacuate_leaders(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            let Some(leader) = shard.leader else { continue };
            let reason = match self.health(leader) {
                Health::Draining => MoveReason::NodeLeaving,
                Health::Full => MoveReason::Full,
                _ if self.view.wrong_clocks.contains(&leader) => MoveReason::WrongClock,
                _ => continue,
            };
            if let Some(to) = self.successor(shard, leader) {
                self.transfer(shard, to, reason);
            }
        }
    }

    /// Transfers leadership to requested leaders.
    fn place_leaders(&mut self) {
        for shard in self.free().collect::<Vec<_>>() {
            let requested = self.requested_leader(shard);
            let Some((to, leader)) = requested.zip(shard.leader) else {
                continue;
            };
            if to != leader {
                let reason = shard.placement.as_ref().map(|placement| placement.reason);
                self.transfer(
                    shard,
                    to,
                    reason.map_or(MoveReason::Unbalanced, MoveReason::from),
                );
            }
        }
    }

    fn balance_leaders(&mut self) {
        while let Some(path) = self.uneven_path() {
            for (shard, to) in path {
                self.transfer(shard, to, MoveReason::Unbalanced);
            }
        }
    }

    /// Finds a chain of transfers that moves one leadership from a loaded node to a node with at least two fewer. The
    /// nodes in between keep their counts.
    fn uneven_path(&self) -> Option<Vec<(&'v ShardView, NodeId)>> {
        let mut nodes: Vec<(NodeId, usize)> = self
            .leaderships
            .iter()
            .map(|(node, count)| (*node, *count))
            .collect();
        nodes.sort_by_key(|(node, count)| (std::cmp::Reverse(*count), *node));
        // Explicitly requested leaders are not moved, so the most loaded node may have nothing to transfer.
        let free = self
            .free()
            .filter(|shard| self.requested_leader(shard).is_none());
        let free: Vec<&'v ShardView> = free.collect();
        nodes
            .into_iter()
            .find_map(|(full, most)| self.path_from(full, most, &free))
    }

    /// Searches breadth-first for leadership transfers that relieve `full`, which leads `most` shards.
    fn path_from(
        &self,
        full: NodeId,
        most: usize,
        free: &[&'v ShardView],
    ) -> Option<Vec<(&'v ShardView, NodeId)>> {
        let mut reached: BTreeMap<NodeId, (NodeId, &'v ShardView)> = BTreeMap::new();
        let mut front = std::collections::VecDeque::from([full]);
        while let Some(from) = front.pop_front() {
            let led = free.iter().filter(|shard| shard.leader == Some(from));
            for shard in led {
                for to in &shard.replicas {
                    let alive = self.leaderships.contains_key(to) && !shard.fenced.contains(to);
                    if !alive || *to == full || reached.contains_key(to) {
                        continue;
                    }
                    reached.insert(*to, (from, shard));
                    if self.leaderships[to] + 2 <= most {
                        return Some(path_to(*to, full, &reached));
                    }
                    front.push_back(*to);
                }
            }
        }
        None
    }
}

/// Returns the transfers that lead to `end`, last first, so that no node in between is temporarily overloaded.
fn path_to<'v>(
    end: NodeId,
    start: NodeId,
    reached: &BTreeMap<NodeId, (NodeId, &'v ShardView)>,
) -> Vec<(&'v ShardView, NodeId)> {
    let mut path = Vec::new();
    let mut to = end;
    while to != start {
        let (from, shard) = reached[&to];
        path.push((shard, to));
        to = from;
    }
    path
}
