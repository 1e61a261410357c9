//! Tests of requested replicas beside unhealthy nodes.

use super::*;

fn request(replicas: Vec<NodeId>) -> Placement {
    Placement {
        leader: None,
        replicas,
        reason: PlacementReason::Rebalance,
    }
}

#[test]
fn a_requested_replica_replaces_one_on_an_unhealthy_node() {
    for health in [Health::Unreachable, Health::Full] {
        let mut view = view(&[1, 2, 3], 1, 3);
        view.nodes.insert(node(3), health);
        view.nodes.insert(node(4), Health::Alive);
        let requested = vec![node(1), node(2), node(4)];
        view.shards[0].placement = Some(request(requested.clone()));
        assert_eq!(settle(&mut view), 2, "{health:?}");
        assert_eq!(view.shards[0].replicas, requested);
    }
}

/// Returns a cluster with random health, zones, clocks and requests, in which each leader's node is reachable.
fn random_view(random: &mut impl FnMut(u64) -> u64) -> View {
    let ids: Vec<u64> = (1..=3 + random(5)).collect();
    let founders = 1 + random(ids.len() as u64) as usize;
    let mut view = view(&ids[..founders], 1 + random(6) as u32, 3);
    let has_zones = random(2) == 0;
    for id in &ids {
        let leads = view.shards.iter().any(|one| one.leader == Some(node(*id)));
        let health = match random(10) {
            0 => Health::Full,
            1 => Health::Draining,
            2 if !leads => Health::Unreachable,
            3 if !leads => Health::Gone,
            _ => Health::Alive,
        };
        view.nodes.insert(node(*id), health);
        if has_zones {
            view.zones.0.insert(node(*id), random(3).to_string());
        }
        if random(10) == 0 {
            view.wrong_clocks.push(node(*id));
        }
    }
    for shard in &mut view.shards {
        let chosen = ids.iter().filter(|_| random(2) == 0).take(3);
        let mut placement = request(chosen.copied().map(node).collect());
        placement.leader = placement
            .replicas
            .first()
            .copied()
            .filter(|_| random(2) == 0);
        shard.placement = (random(2) == 0).then_some(placement);
    }
    view
}

#[test]
fn planning_converges_with_any_health_zones_and_requests() {
    let mut random = random_numbers();
    for _ in 0..3_000 {
        let start = random_view(&mut random);
        let mut view = start.clone();
        let mut moves = 0;
        while let Some(&step) = next_moves(&view, 1).first() {
            let shard = view.shards.iter_mut().find(|one| one.shard == step.shard());
            let shard = shard.unwrap();
            // A leader that must remove itself first transfers its leadership to any other replica.
            if let Move::RemoveReplica { node, .. } = step
                && shard.leader == Some(node)
            {
                shard.leader = shard.replicas.iter().copied().find(|one| *one != node);
            }
            execute(&mut view, step);
            moves += 1;
            assert!(moves < 200, "{step} repeats in {view:?}, from {start:?}");
        }
    }
}
