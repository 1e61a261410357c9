//! Computes a placement that balances load as well as counts, for `rebalance`.
//!
//! Counts stay as balanced as the planner makes them. Small gains are ignored, so a second rebalance under the same
//! load requests nothing.

use std::collections::BTreeMap;

use transport::{NodeId, ShardId};

use super::{Health, Move, Placement, PlacementReason, Planner, ShardView, View};

/// The maximum number of moves or swaps in one rebalance. It is a safeguard that no real cluster reaches.
const EXCHANGES_MAX: usize = 256;

/// Exchanging replicas copies state, so it must save at least the mean node load divided by this number.
const REPLICAS_GAIN: u64 = 4;
/// Transferring leadership is cheaper, so it need only save the mean node load divided by this number.
const LEADERS_GAIN: u64 = 10;

/// The load of each shard, in any unit.
type Loads = BTreeMap<ShardId, u64>;

/// Returns new placements for the shards that must move to balance replicas and leaders by count and load. Earlier
/// requests are ignored.
#[must_use]
pub fn balance_by_load(view: &View, loads: &BTreeMap<ShardId, u64>) -> Vec<(ShardId, Placement)> {
    let mut goal = view.clone();
    goal.shards
        .iter_mut()
        .for_each(|shard| shard.placement = None);
    exchange_replicas(&mut goal, loads);
    balance_leaders_by_count(&mut goal);
    exchange_leaders(&mut goal, loads);
    let pairs = view.shards.iter().zip(goal.shards);
    let changed = pairs.filter_map(|(now, goal)| {
        let mut replicas = goal.replicas;
        replicas.sort_unstable();
        let mut held = now.replicas.clone();
        held.sort_unstable();
        let placement = Placement {
            leader: goal.leader.filter(|_| goal.leader != now.leader),
            replicas: if replicas == held {
                Vec::new()
            } else {
                replicas
            },
            reason: PlacementReason::Rebalance,
        };
        let moves = placement.leader.is_some() || !placement.replicas.is_empty();
        moves.then_some((now.shard, placement))
    });
    changed.collect()
}

fn alive(view: &View) -> impl Iterator<Item = NodeId> {
    let alive = view
        .nodes
        .iter()
        .filter(|(_, health)| **health == Health::Alive);
    alive.map(|(node, _)| *node)
}

fn balance_leaders_by_count(goal: &mut View) {
    let mut planner = Planner::new(goal);
    planner.evacuate_leaders();
    planner.balance_leaders();
    let moves = std::mem::take(&mut planner.moves);
    for (step, _) in moves {
        let mut shards = goal.shards.iter_mut();
        if let Move::TransferLeadership { shard, to } = step
            && let Some(one) = shards.find(|one| one.shard == shard)
        {
            one.leader = Some(to);
        }
    }
}

fn exchange_replicas(goal: &mut View, loads: &Loads) {
    let nodes: Vec<NodeId> = alive(goal).collect();
    // Skip degraded shards, because the planner must repair them first.
    let is_intact = |shard: &ShardView| {
        shard.fenced.is_empty() && shard.replicas.iter().all(|node| nodes.contains(node))
    };
    let held = goal
        .shards
        .iter()
        .enumerate()
        .filter(|(_, one)| is_intact(one));
    let mut held: Vec<(usize, NodeId)> = held
        .flat_map(|(at, one)| one.replicas.iter().map(move |node| (at, *node)))
        .collect();
    for _ in 0..EXCHANGES_MAX {
        let is_allowed = |at: usize, from: NodeId, to: NodeId| {
            let staying = || {
                goal.shards[at]
                    .replicas
                    .iter()
                    .copied()
                    .filter(|node| *node != from)
            };
            !held.contains(&(at, to))
                && goal.zones.neighbours(to, staying()) <= goal.zones.neighbours(from, staying())
        };
        let Some(exchange) = best(goal, &nodes, &held, loads, REPLICAS_GAIN, is_allowed) else {
            return;
        };
        for (at, from, to) in exchange {
            held.retain(|one| *one != (at, from));
            held.push((at, to));
            let shard = &mut goal.shards[at];
            shard.replicas.retain(|node| *node != from);
            shard.replicas.push(to);
            if shard.leader == Some(from) {
                shard.leader = Some(to);
            }
        }
    }
}

fn exchange_leaders(goal: &mut View, loads: &Loads) {
    let mut nodes: Vec<NodeId> = alive(goal).collect();
    nodes.retain(|node| !goal.wrong_clocks.contains(node));
    for _ in 0..EXCHANGES_MAX {
        let led = goal.shards.iter().enumerate();
        let led: Vec<(usize, NodeId)> = led
            .filter_map(|(at, one)| Some((at, one.leader?)))
            .filter(|(_, node)| nodes.contains(node))
            .collect();
        let is_allowed = |at: usize, _: NodeId, to: NodeId| {
            let shard = &goal.shards[at];
            shard.replicas.contains(&to) && !shard.fenced.contains(&to)
        };
        let Some(exchange) = best(goal, &nodes, &led, loads, LEADERS_GAIN, is_allowed) else {
            return;
        };
        for (at, _, to) in exchange {
            goal.shards[at].leader = Some(to);
        }
    }
}

/// One move or a swap, as shard index, source node and target node.
type Exchange = Vec<(usize, NodeId, NodeId)>;

/// Finds the best move or swap between the most loaded node and the least loaded node for which it saves at least the
/// mean load divided by `gain`. `held` lists the current assignments as shard index and node.
fn best(
    view: &View,
    nodes: &[NodeId],
    held: &[(usize, NodeId)],
    loads: &Loads,
    gain: u64,
    is_allowed: impl Fn(usize, NodeId, NodeId) -> bool,
) -> Option<Exchange> {
    let load = |at: usize| loads.get(&view.shards[at].shard).copied().unwrap_or(0);
    let of = |node: NodeId| held.iter().filter(move |(_, holder)| *holder == node);
    let sum = |node: NodeId| of(node).map(|(at, _)| load(*at)).sum::<u64>();
    let mut by_load: Vec<(u64, NodeId)> = nodes.iter().map(|node| (sum(*node), *node)).collect();
    by_load.sort_unstable();
    let (most, hot) = by_load.pop()?;
    let mean = (most + by_load.iter().map(|(load, _)| load).sum::<u64>()) / nodes.len() as u64;
    let enough = (mean / gain).max(1);
    by_load.into_iter().find_map(|(least, cold)| {
        let fewer = of(cold).count() < of(hot).count();
        let nothing = fewer.then_some(None).into_iter();
        let back = of(cold).filter(|(at, _)| is_allowed(*at, cold, hot));
        let back: Vec<Option<usize>> = back.map(|(at, _)| Some(*at)).chain(nothing).collect();
        let outgoing = of(hot).filter(|(at, _)| is_allowed(*at, hot, cold));
        let pairs = outgoing.flat_map(|(at, _)| back.iter().map(|other| (*at, *other)));
        let after = |(at, other): &(usize, Option<usize>)| {
            let (out, back) = (load(*at), other.map_or(0, load));
            // Swapping a shard for a heavier one increases the load of the hot node.
            (most + back - out).max(least + out - back.min(least + out))
        };
        let chosen = pairs.min_by_key(|pair| (after(pair), *pair))?;
        (after(&chosen) + enough <= most).then(|| {
            let outgoing = (chosen.0, hot, cold);
            let back = chosen.1.map(|other| (other, cold, hot));
            std::iter::once(outgoing).chain(back).collect()
        })
    })
}
