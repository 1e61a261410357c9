//! The last phase of some runs: a forced recovery or a quarantine, each combined with a split.
//!
//! A forced recovery keeps only one node's data, so it starts from an idle cluster and must lose nothing.

use cluster::placement::{Placement, PlacementReason};
use cluster::{SystemCommand, SystemState};
use transport::ShardId;

use crate::world::World;
use crate::{checks, operator};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    None,
    /// Recovers all groups that have a replica on the first machine from that machine.
    Recovery,
    /// Recovers a group from a machine that missed its split; with `child`, also the new group.
    RecoveryBeforeSplit {
        child: bool,
    },
    /// Recovers the new group of a split from a machine that missed it, after the lower one from another machine.
    RecoveryOfHalves,
    /// Recovers the system group from a machine whose shard map lacks a split.
    SystemRecoveryBeforeSplit,
    /// Recovers each group from a random copy, after random splits and during a move, and then crashes nodes.
    GeneratedRecovery,
    /// Splits a group while one of its replicas diverges.
    Quarantine,
}

impl Ending {
    /// The endings from which a seed chooses.
    pub(crate) const ALL: [Self; 9] = [
        Self::None,
        Self::Recovery,
        Self::RecoveryBeforeSplit { child: false },
        Self::RecoveryBeforeSplit { child: true },
        Self::RecoveryOfHalves,
        Self::SystemRecoveryBeforeSplit,
        Self::Quarantine,
        Self::GeneratedRecovery,
        Self::GeneratedRecovery,
    ];

    /// Whether the ending needs a group that can still split, and a quorum without one of its replicas.
    pub(crate) fn splits(self) -> bool {
        !matches!(self, Self::None | Self::Recovery)
    }

    pub(crate) fn run(self, world: &mut World) {
        if self == Self::None {
            return;
        }
        checks::check_cluster(world);
        world.has_ended = true;
        world.trace.record(format_args!("ending {self:?}"));
        match self {
            Self::None | Self::Recovery => {
                let from = world.node_of(0);
                world.writers.restart();
                world.propose_until_done(move |state| operator::recover(state, from));
            }
            Self::RecoveryBeforeSplit { child } => recover_before_split(world, child),
            Self::RecoveryOfHalves => recover_halves(world),
            Self::SystemRecoveryBeforeSplit => recover_system_before_split(world),
            Self::GeneratedRecovery => recover_generated(world),
            Self::Quarantine => quarantine(world),
        }
        world.add_more();
    }
}

/// Returns where the widest group splits, that group's first shard, and a machine with a replica of it.
fn next_split(world: &World) -> (ShardId, ShardId, usize) {
    let state = world.state(0);
    let at = state
        .next_split()
        .expect("the run kept one split for its ending");
    let replicas = &state.assignment_of(at).unwrap().replicas;
    let mut machines = 0..world.machines.len();
    let machine = machines.find(|machine| replicas.contains(&world.node_of(*machine)));
    (at, state.group_of(at), machine.unwrap())
}

/// Isolates a machine, and splits a group through another, which it returns.
fn split_without(world: &mut World, isolated: usize, at: ShardId) -> usize {
    let other = (isolated + 1) % world.machines.len();
    world.faults.isolate(Some(isolated));
    let is_split = (0..3).any(|_| {
        let split = world.run_on(other, |groups| async move { groups.split(at).await });
        matches!(split, Some(Ok(())))
    });
    assert!(is_split, "a quorum cannot split at {at}");
    other
}

/// Keeps the replicas of a group where they are.
fn pin_replicas(world: &mut World, parent: ShardId) {
    // With a spare machine, the controller could move the survivor's replica away while it is isolated.
    let pinned = Placement {
        leader: None,
        replicas: world.state(0).groups[&parent].replicas.clone(),
        reason: PlacementReason::Transfer,
    };
    let pin = SystemCommand::SetPlacements(vec![(parent, Some(pinned))]);
    world.propose_until_done(|_| vec![pin.clone()]);
}

fn recover_halves(world: &mut World) {
    let (at, parent, survivor) = next_split(world);
    pin_replicas(world, parent);
    let other = split_without(world, survivor, at);
    let (state, outdated) = (world.state(other), world.node_of(survivor));
    let mut holders = state.groups[&parent].replicas.iter().copied();
    let current = holders.find(|node| *node != outdated).unwrap();
    let commands =
        [(parent, current), (at, outdated)].map(|(shard, from)| SystemCommand::Recover {
            shard,
            incarnation: state.groups[&shard].incarnation,
            from,
        });
    world.writers.restart();
    world.propose_until_done(|_| commands.to_vec());
    // The survivor must not catch up with the old incarnation.
    world.wait_ms(1_000);
    world.faults.isolate(None);
}

fn recover_before_split(world: &mut World, child: bool) {
    let (at, parent, survivor) = next_split(world);
    let from = world.node_of(survivor);
    pin_replicas(world, parent);
    let other = split_without(world, survivor, at);
    let recovered = |shard: &ShardId| *shard == parent || child && *shard == at;
    let is_wanted = |command: &SystemCommand| match command {
        SystemCommand::Recover { shard, .. } => recovered(shard),
        _ => false,
    };
    let mut commands = operator::recover(&world.state(other), from);
    commands.retain(is_wanted);
    world.propose_until_done(|_| commands.clone());
    // The survivor must not catch up with the old incarnation.
    world.until("the old replicas are closed", |world| {
        let others = world.machines.iter().filter(|one| one.number != survivor);
        others
            .filter_map(|one| one.groups())
            .all(|groups| !groups.holds(parent))
    });
    world.writers.restart();
    world.faults.isolate(None);
    let knows = |state: &SystemState| state.groups[&parent].recovered_from == Some(from);
    world.until("the survivor learns of the recovery", |world| {
        knows(&world.state(survivor))
    });
}

fn recover_system_before_split(world: &mut World) {
    let (at, _, survivor) = next_split(world);
    split_without(world, survivor, at);
    let recovered = world.run_on(
        survivor,
        |groups| async move { groups.recover_system().await },
    );
    recovered.unwrap().unwrap();
    assert!(!world.state(survivor).groups.contains_key(&at));
    world.faults.isolate(None);
    world.until("the recovered shard map learns of the split", |world| {
        world.state(survivor).groups.contains_key(&at)
    });
}

fn recover_generated(world: &mut World) {
    let (at, parent, absent) = next_split(world);
    let is_absent = world.random.below(2) == 0;
    let mut other = (absent + 1) % world.machines.len();
    if is_absent {
        pin_replicas(world, parent);
        other = split_without(world, absent, at);
    }
    for _ in 0..world.random.below(3) {
        let at = ShardId(1 + world.random.below(crate::SHARDS as usize - 1) as u32);
        // The group may lack a leader or be moving.
        let _ = world.run_on(other, |groups| async move { groups.split(at).await });
    }
    let state = world.state(other);
    let mut nodes = Vec::from_iter(state.members.keys().copied());
    // A move must not remove the copy that the group is recovered from, so the sources are chosen first.
    let sources = Vec::from_iter(state.groups.iter().map(|(shard, group)| {
        let copies = &group.replicas;
        (*shard, copies[world.random.below(copies.len())])
    }));
    let (moved, source) = sources[world.random.below(sources.len())];
    nodes.retain(|node| *node != source);
    while nodes.len() >= crate::NODES {
        nodes.remove(world.random.below(nodes.len()));
    }
    nodes.push(source);
    nodes.sort_unstable();
    let place = |(shard, _): &(ShardId, _)| {
        let replicas = if *shard == moved {
            &nodes
        } else {
            &state.groups[shard].replicas
        };
        let placement = Placement {
            leader: None,
            replicas: replicas.clone(),
            reason: PlacementReason::Transfer,
        };
        (*shard, Some(placement))
    };
    let placements = SystemCommand::SetPlacements(sources.iter().map(place).collect());
    world.propose_until_done(|_| vec![placements.clone()]);
    let delay_ms = world.random.below(600);
    world.wait_ms(delay_ms as u64);

    let recover = |(shard, from): &(ShardId, _)| SystemCommand::Recover {
        shard: *shard,
        incarnation: state.groups[shard].incarnation,
        from: *from,
    };
    let commands = Vec::from_iter(sources.iter().map(recover));
    world
        .trace
        .record(format_args!("recovers with {commands:?}"));
    world.writers.restart();
    world.propose_until_done(|_| commands.clone());
    world.wait_ms(1_000);
    world.faults.isolate(None);
    for _ in 0..world.random.below(3) {
        let (delay_ms, machine) = (
            world.random.below(300),
            world.random.below(world.machines.len()),
        );
        world.wait_ms(delay_ms as u64);
        world.machines[machine].crash();
    }
    world.propose_until_done(operator::revert_all);
}

fn quarantine(world: &mut World) {
    let (at, _, machine) = next_split(world);
    world.restart_diverging(machine);
    // Only the turns of the instances use randomness.
    world.add_more();
    let other = (machine + 1) % world.machines.len();
    world.splitter.request(&world.machines[other], at);
    world.until("the group has split", |world| {
        world.state(other).groups.contains_key(&at)
    });
}
