//! Tests that replicas and system voters are spread over zones.

use super::*;

/// Returns a view with one node for each letter of `zones`, placed without regard to zones.
fn zoned(zones: &str, shards: u32, replicas: usize) -> View {
    let ids: Vec<u64> = (1..=zones.len() as u64).collect();
    let zones = ids.iter().zip(zones.chars());
    View {
        zones: Zones(
            zones
                .map(|(id, zone)| (node(*id), zone.to_string()))
                .collect(),
        ),
        ..view(&ids, shards, replicas)
    }
}

fn converge(view: &mut View) {
    for _ in 0..2_000 {
        let moves = next_moves(view, 4);
        if moves.is_empty() {
            return;
        }
        moves.into_iter().for_each(|step| execute(view, step));
    }
    panic!("planning does not converge: {view:?}");
}

/// Returns the largest number of the nodes that are in one zone.
fn crowding(view: &View, nodes: &[NodeId]) -> usize {
    let neighbours = |node: &NodeId| view.zones.neighbours(*node, nodes.iter().copied());
    1 + nodes.iter().map(neighbours).max().unwrap()
}

fn worst_crowding(view: &View) -> usize {
    let shards = view.shards.iter();
    shards
        .map(|shard| crowding(view, &shard.replicas))
        .max()
        .unwrap()
}

#[test]
fn replicas_converge_to_the_widest_spread() {
    for (zones, replicas, most) in [
        ("aabbcc", 3, 1),
        ("aabc", 3, 1),
        ("aaaaabc", 3, 1),
        ("aaabbbcccddd", 3, 1),
        ("aaabbb", 3, 2),
        ("aaaa", 3, 3),
        ("aaabbbccc", 5, 2),
    ] {
        let mut view = zoned(zones, 16, replicas);
        converge(&mut view);
        assert_eq!(worst_crowding(&view), most, "{zones}");
        assert!(
            view.shards
                .iter()
                .all(|shard| shard.replicas.len() == replicas)
        );
        let held = |node: &NodeId| {
            view.shards
                .iter()
                .filter(|shard| shard.replicas.contains(node))
                .count()
        };
        for (one, zone) in &view.zones.0 {
            let mut same_zone = view.zones.0.iter().filter(|(_, other)| *other == zone);
            assert!(
                same_zone.all(|(other, _)| held(one) <= held(other) + 1),
                "{zones}"
            );
        }
    }
}

#[test]
fn a_lost_zone_is_covered_by_the_others_until_it_returns() {
    let mut view = zoned("aabbcc", 16, 3);
    for (health, most) in [(Health::Alive, 1), (Health::Gone, 2), (Health::Alive, 1)] {
        view.nodes.extend([(node(5), health), (node(6), health)]);
        for shard in view.shards.iter_mut().filter(|_| health == Health::Gone) {
            shard.leader = shard.replicas.iter().copied().min();
        }
        converge(&mut view);
        assert_eq!(worst_crowding(&view), most);
    }
}

#[test]
fn a_rebalance_keeps_the_spread() {
    let mut view = zoned("aabbcc", 16, 3);
    converge(&mut view);
    let on_first = view
        .shards
        .iter()
        .filter(|shard| shard.replicas.contains(&node(1)));
    let loads = on_first.take(4).map(|shard| (shard.shard, 1_000));
    let mut placements = balance_by_load(&view, &loads.collect());
    placements.retain(|(_, placement)| !placement.replicas.is_empty());
    assert!(!placements.is_empty());
    assert!(
        placements
            .iter()
            .all(|(_, placement)| crowding(&view, &placement.replicas) == 1)
    );
}

#[test]
fn system_voters_survive_the_loss_of_a_zone() {
    for (zones, most) in [("aabc", 1), ("aaabbc", 2), ("aaabbbccc", 2)] {
        let view = zoned(zones, 1, 3);
        let voters = system_voters(&view.nodes, &view.zones, &[node(1), node(2), node(3)]);
        assert_eq!(crowding(&view, &voters), most, "{zones}");
        assert_eq!(system_voters(&view.nodes, &view.zones, &voters), voters);
    }
}

/// Returns a group whose replica is moving from node 1 to node 2 in the same zone.
fn moving_within_a_zone() -> View {
    let mut view = zoned("aabc", 1, 3);
    view.shards[0].replicas = (1..=4).map(node).collect();
    view.shards[0].leader = Some(node(3));
    view
}

#[test]
fn a_zone_that_is_lost_during_a_move_costs_no_reachable_replica() {
    let mut view = moving_within_a_zone();
    view.nodes
        .extend([1, 2].map(|id| (node(id), Health::Unreachable)));
    converge(&mut view);
    assert_eq!(view.shards[0].replicas, [2, 3, 4].map(node));
}

#[test]
fn a_leaving_leader_is_not_succeeded_by_its_replacement() {
    let mut view = moving_within_a_zone();
    view.shards[0].leader = Some(node(1));
    view.nodes.insert(node(1), Health::Draining);
    let (shard, to) = (ShardId(0), node(3));
    assert_eq!(
        next_moves(&view, 1),
        [Move::TransferLeadership { shard, to }]
    );
    assert!(view.zones.keeps_quorum(&[1, 3, 4].map(node)));
    assert!(!view.zones.keeps_quorum(&view.shards[0].replicas));
}
