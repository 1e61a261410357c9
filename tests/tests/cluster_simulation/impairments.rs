//! Checks liveness: while a fault of one node lasts, the healthy majority must complete work.
//!
//! The random faults all end, so they show only that the cluster recovers afterwards.

use std::time::Duration;

use cluster::Command;
use transport::ShardId;

use crate::apply::HUNG;
use crate::machine::Machine;
use crate::world::World;
use crate::{NODES, SHARDS, checks};

/// The time within which every shard must accept commands again.
const RECOVERY_MS: u64 = 5_000;
/// The longest write of a slow disk. It exceeds the stall at which a node counts as impaired.
const SLOW_MS: u64 = 8_000;
const EQUALLY_SLOW_MS: u64 = 3_000;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Impairment {
    HungLog,
    SlowLog,
    HungApply,
    /// The node receives, but nothing that it sends arrives.
    Mute,
    Deaf,
    LostStore,
    LostPayloads,
    AllSlow,
}

impl Impairment {
    pub(crate) const ALL: [Self; 8] = [
        Self::HungLog,
        Self::SlowLog,
        Self::HungApply,
        Self::Mute,
        Self::Deaf,
        Self::LostStore,
        Self::LostPayloads,
        Self::AllSlow,
    ];

    fn begin(self, world: &mut World, at: usize) {
        let machine = &mut world.machines[at];
        match self {
            Self::HungLog => world.faults.slow_down(machine, HUNG),
            Self::SlowLog => world.faults.slow_down(machine, SLOW_MS),
            Self::HungApply => machine.stall(Some(ShardId(0))),
            Self::Mute => world.faults.isolate_one_way(at, (true, false)),
            Self::Deaf => world.faults.isolate_one_way(at, (false, true)),
            Self::LostStore => machine.lose_store(),
            Self::LostPayloads => machine.lose_payloads(),
            Self::AllSlow => {
                for machine in &world.machines {
                    world.faults.slow_down(machine, EQUALLY_SLOW_MS);
                }
            }
        }
    }
}

/// Impairs the leader of the first shard under load, and returns a summary.
pub(crate) fn run(seed: u64) -> String {
    let impairment = Impairment::ALL[seed as usize % Impairment::ALL.len()];
    let mut world = World::for_impairment(seed);
    world.add_more();
    let leaders_before = leaders(&world);
    let at = leaders_before[0].expect("the first shard has a leader");
    world.clients.iter_mut().for_each(|client| client.left = 5);
    let delay_ms = world.random.below(100) as u64;
    world.wait_ms(delay_ms);

    impairment.begin(&mut world, at);
    let summary = if matches!(impairment, Impairment::AllSlow) {
        for _ in 0..50 {
            world.wait_ms(150);
            assert_eq!(leaders(&world), leaders_before, "leadership has moved");
        }
        "leadership stayed".to_owned()
    } else {
        let outage_ms = longest_outage_ms(&mut world, at);
        // The followers can commit without the leader's disk, but only until its memory is full.
        if matches!(impairment, Impairment::HungLog) {
            assert!(!leaders(&world).contains(&Some(at)), "the node still leads");
        }
        world.wait_for_clients();
        format!("{outage_ms} ms without service")
    };

    world.machines[at].stall(None);
    let now_ms = world.trace.now_ms();
    world.faults.heal(now_ms, &mut world.machines);
    world.wait_for_clients();
    world.until("all nodes are ready again", |world| {
        world.machines.iter().all(Machine::is_ready)
    });
    world.add_more();
    checks::check_cluster(&mut world);
    format!("seed {seed}, {impairment:?}: {summary}")
}

fn leaders(world: &World) -> Vec<Option<usize>> {
    let leader = |shard| {
        let mut nodes = world.machines.iter().map(Machine::groups);
        nodes.position(|groups| groups.is_some_and(|groups| groups.leads(ShardId(shard))))
    };
    (0..SHARDS).map(leader).collect()
}

/// Keeps committing to all shards through the other machines, and returns the longest time that one round has taken.
fn longest_outage_ms(world: &mut World, impaired: usize) -> u64 {
    let (end_ms, mut longest_ms) = (world.trace.now_ms() + RECOVERY_MS, 0);
    while world.trace.now_ms() < end_ms {
        let began_ms = world.trace.now_ms();
        for healthy in (0..NODES).filter(|other| *other != impaired) {
            (0..SHARDS).for_each(|shard| commit(world, healthy, ShardId(shard), began_ms));
        }
        longest_ms = longest_ms.max(world.trace.now_ms() - began_ms);
        world.wait_ms(300);
    }
    longest_ms
}

/// Commits a command without an effect, and retries as a client would.
fn commit(world: &mut World, gateway: usize, shard: ShardId, began_ms: u64) {
    loop {
        let result = world.run_on(gateway, move |groups| async move {
            let commands = vec![Command::SetSemantics(vm::semantics::LATEST)];
            let timeout = Duration::from_millis(500);
            groups.submit(shard, commands, timeout).await
        });
        assert!(
            world.trace.now_ms() - began_ms <= RECOVERY_MS,
            "shard {shard} does not serve machine {gateway} in time: {result:?}"
        );
        if matches!(result, Some(Ok(_))) {
            return;
        }
        world.wait_ms(20);
    }
}
