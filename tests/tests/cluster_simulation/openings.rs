//! The first phase of some runs: a sequence of events that random faults almost never produce.
//!
//! An opening starts from one group, and meets no other faults. The random faults then continue from the
//! state that it leaves.

use std::ops::Range;
use std::time::Duration;

use cluster::placement::{Placement, PlacementReason};
use cluster::store::StoreProvider;
use cluster::{SystemCommand, query, shard_of};
use cluster_raft::types::group_of;
use transport::{NodeId, ShardId};

use crate::client::{COUNTERS, LEDGERS};
use crate::program::address;
use crate::world::World;
use crate::{NODES, SHARDS, operator};

/// The first shards of the group that splits, and of the group that this creates.
const PARENT: ShardId = ShardId(0);
const CHILD: ShardId = ShardId(2);
/// The time in which a quorum must serve a shard, and in which idle shards must finish their jobs.
const PROGRESS: Duration = Duration::from_secs(6);
/// Enough entries for a leader to compact its log.
const COMPACTED_ENTRIES: usize = 380;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Opening {
    /// Every shard has a backlog, first in an idle group and then while requests queue behind its split.
    Backlog,
    /// The leader is lost after the shard map has the split, but before any follower has applied it.
    LateFollowers,
    /// A replica of the child crashes after it has voted, and before it has applied anything.
    CrashAfterVote,
    /// A new replica of the parent replays the split. An old one gives the child away and then gets a snapshot.
    Moves,
    /// A message passes from a group that has made a backup's cut to one that the coordinator cannot reach.
    LateCut,
    /// The group splits between a backup's view and its cut.
    SplitInBackup,
    /// A group's only replica returns to its first node, and is cut off after the entries that name that node.
    Return,
}

impl Opening {
    const ALL: [Self; 7] = [
        Self::LateFollowers,
        Self::SplitInBackup,
        Self::Moves,
        Self::CrashAfterVote,
        Self::LateCut,
        Self::Backlog,
        Self::Return,
    ];

    /// Gives every third seed an opening, each in turn.
    pub(crate) fn of_seed(seed: u64) -> Option<Self> {
        (seed % 3 == 2).then(|| Self::ALL[(seed / 3) as usize % Self::ALL.len()])
    }

    pub(crate) fn run(self, world: &mut World) {
        // In `Moves`, the log must stay short enough to be replayed from its start.
        if self != Self::Moves {
            world.add_more();
        }
        match self {
            Self::Backlog => backlog(world),
            Self::LateFollowers => late_followers(world),
            Self::CrashAfterVote => crash_after_vote(world),
            Self::Moves => moves(world),
            Self::LateCut => late_cut(world),
            Self::SplitInBackup => split_in_backup(world),
            Self::Return => return_to_founder(world),
        }
        world.propose_until_done(operator::revert_all);
    }
}

fn backlog(world: &mut World) {
    world.add_more();
    finish_jobs(world);
    // Until the leader applies the split, it logs commands for the child's shards after it.
    let leader = leader_of(world, PARENT);
    world.machines[leader].stall(Some(PARENT));
    world.splitter.request(&world.machines[leader], CHILD);
    world.clients.iter_mut().for_each(|client| client.left = 5);
    world.wait_ms(60);
    world.machines[leader].stall(None);
    split(world, leader);
    world.wait_for_clients();
    finish_jobs(world);
}

/// Checks that every shard finishes its jobs without the help of further requests.
fn finish_jobs(world: &mut World) {
    for shard in (0..SHARDS).map(ShardId) {
        let finished = world.run_on(0, move |groups| async move {
            let has_jobs = async || {
                let reader = groups.read(shard, true).await.ok()?;
                Some(query::pending_work(&*reader).ok()?.has_jobs)
            };
            let finishing = async {
                while has_jobs().await != Some(false) {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            };
            tokio::time::timeout(PROGRESS, finishing).await.is_ok()
        });
        assert_eq!(finished, Some(true), "shard {shard} never runs its backlog");
    }
}

fn late_followers(world: &mut World) {
    let leader = leader_of(world, PARENT);
    let followers = [1, 2].map(|step| (leader + step) % NODES);
    for follower in followers {
        world.machines[follower].stall(Some(PARENT));
    }
    world.splitter.request(&world.machines[leader], CHILD);
    let knows = |world: &World, machine| world.state(machine).groups.contains_key(&CHILD);
    world.until("the shard map has the child", |world| {
        (0..NODES).any(|machine| knows(world, machine))
    });
    world.faults.keep_down(&mut world.machines[leader]);
    world.until("the followers know of the child", |world| {
        followers.iter().all(|follower| knows(world, *follower))
    });
    world.wait_ms(world.shape.lease_ms());
    for follower in followers {
        world.machines[follower].stall(None);
    }
    assert_served(world, followers[0], CHILD);
    restart(world, leader);
}

fn crash_after_vote(world: &mut World) {
    let leader = leader_of(world, PARENT);
    let term = |world: &World, machine: usize, shard| world.machines[machine].votes.term(shard);
    let split_term = term(world, leader, PARENT);
    let voter = (leader + world.random.below(NODES)) % NODES;
    world.splitter.request(&world.machines[leader], CHILD);
    world.until("a replica of the child has voted", |world| {
        term(world, voter, CHILD) > split_term
    });
    world.machines[voter].crash();
    restart(world, voter);
    assert_served(world, voter, CHILD);
}

fn moves(world: &mut World) {
    split(world, 0);
    // Otherwise the controller would choose what to move to the new node.
    place(world, PARENT, [0, 1, 2]);
    place(world, CHILD, [0, 1, 2]);
    world.machines[NODES].start();
    world.until("the new node is a member", |world| {
        world.machines[NODES].groups().is_some() && world.state(1).members.len() > NODES
    });
    place(world, PARENT, [0, 1, NODES]);
    place(world, CHILD, [1, 2, NODES]);
    await_deletion(world, 0, CHILD);
    world.faults.keep_down(&mut world.machines[0]);
    for _ in 0..COMPACTED_ENTRIES {
        assert_served(world, 1, PARENT);
        // A snapshot covers only what is durable.
        (1..=NODES).for_each(|machine| flush(world, machine, PARENT));
    }
    restart(world, 0);
}

fn return_to_founder(world: &mut World) {
    world.add_more();
    let founder = leader_of(world, PARENT);
    place(world, PARENT, [(founder + 1) % NODES]);
    await_deletion(world, founder, PARENT);
    request(world, PARENT, None, vec![world.node_of(founder)]);
    world.until("the new replica has applied entries", |world| {
        flush(world, founder, PARENT);
        is_stored(world, founder, PARENT)
    });
    world.faults.isolate(Some(founder));
    world.wait_ms(4 * world.shape.lease_ms());
    world.faults.isolate(None);
}

fn late_cut(world: &mut World) {
    split(world, 0);
    let (coordinator, source, target) = (0, 1, 2);
    for (shard, leader) in [(PARENT, source), (CHILD, target)] {
        request(world, shard, Some(world.node_of(leader)), Vec::new());
        world.until("the leader has moved", |world| {
            world.machines[leader].leads_with_quorum(shard)
        });
    }
    begin_backup_without(world, coordinator, (CHILD, target));
    // The cut is addressed to a group's first shard, so the others are the ones that it could miss.
    add_across(world, source, 1..CHILD.0, CHILD.0..SHARDS);
    finish_backup(world);
}

fn split_in_backup(world: &mut World) {
    let leader = leader_of(world, PARENT);
    let is_free = |machine: &usize| *machine != leader && !world.machines[*machine].leads_system();
    let coordinator = (0..NODES).find(is_free).expect("two leaders at most");
    begin_backup_without(world, coordinator, (PARENT, leader));
    split(world, leader);
    // The child makes no cut, so nothing marks this message as later than the backup.
    add_across(world, leader, CHILD.0..SHARDS, 0..CHILD.0);
    finish_backup(world);
}

/// Starts a backup that takes its views, but then cannot send its cut to the leader of one group.
fn begin_backup_without(world: &mut World, coordinator: usize, (group, leader): (ShardId, usize)) {
    // A view waits for the apply thread after it has asked the leader for its index.
    world.machines[coordinator].stall(Some(group));
    let is_begun = world
        .backups
        .begin(&world.machines[coordinator], &world.clients);
    assert!(is_begun, "the coordinator is running");
    world.wait_ms(world.shape.lease_ms());
    world.faults.sever(coordinator, leader);
    world.machines[coordinator].stall(None);
    world.wait_ms(world.shape.lease_ms() / 4);
}

/// Ends the partition, after which the backup must succeed, if need be by starting again.
fn finish_backup(world: &mut World) {
    world.faults.isolate(None);
    world.until("the backup has ended", |world| !world.backups.is_running());
    assert_eq!(world.backups.count(), 1, "the backup has failed");
}

/// Adds to a `Tally` in one of the shards `from`, which notifies a `Ledger` in one of the shards `to`.
fn add_across(world: &mut World, gateway: usize, from: Range<u32>, to: Range<u32>) {
    let find = |name: &str, count: u64, shards: Range<u32>| {
        let shard = |number: &u64| shard_of(&address(&format!("{name}{number}")), SHARDS);
        let found = (0..count).find(|number| shards.contains(&shard(number).0));
        found.expect("the instances are spread over the shards")
    };
    let counter = find("Tally/c", COUNTERS, from);
    let ledger = find("Ledger/l", LEDGERS, to);
    let before = world.clients[0].finished.len();
    world.clients[0].add_through(gateway, counter, ledger);
    world.until("the add is done", |world| {
        world.clients[0].finished.len() > before
    });
    world.wait_ms(world.shape.lease_ms() / 2);
}

fn leader_of(world: &mut World, shard: ShardId) -> usize {
    let find = |world: &World| (0..NODES).find(|at| world.machines[*at].leads_with_quorum(shard));
    world.until("the group has a leader", |world| find(world).is_some());
    find(world).unwrap()
}

fn split(world: &mut World, machine: usize) {
    let split = world.run_on(machine, |groups| async move { groups.split(CHILD).await });
    assert!(matches!(split, Some(Ok(()))), "cannot split: {split:?}");
}

/// Checks that the shard's group commits an entry.
fn assert_served(world: &mut World, machine: usize, shard: ShardId) {
    let done = world.run_on(machine, move |groups| async move {
        groups.submit(shard, Vec::new(), PROGRESS).await
    });
    assert!(
        matches!(done, Some(Ok(_))),
        "a majority of its replicas does not serve shard {shard}: {done:?}"
    );
}

fn flush(world: &World, machine: usize, group: ShardId) {
    let stores = &world.machines[machine].stores;
    stores.flush_up_to(group_of(group), u64::MAX);
}

fn is_stored(world: &World, machine: usize, group: ShardId) -> bool {
    let stored = world.machines[machine].stores.groups().unwrap();
    stored.contains(&group_of(group))
}

/// Restarts a machine, and waits until it has deleted its replica of a group that has moved away.
fn await_deletion(world: &mut World, machine: usize, group: ShardId) {
    let node = world.node_of(machine);
    world.until("the machine knows of the move", |world| {
        !world.state(machine).groups[&group].replicas.contains(&node)
    });
    world.wait_ms(world.shape.lease_ms());
    flush(world, machine, group);
    // An open replica would wait for ten seconds, which take long to simulate.
    world.machines[machine].crash();
    restart(world, machine);
    world.until("the old replica is deleted", |world| {
        !is_stored(world, machine, group)
    });
}

fn restart(world: &mut World, machine: usize) {
    world.faults.allow_restart(machine);
    world.until("the machine is back", |world| {
        world.machines[machine].is_ready()
    });
}

/// Requests a leader or replicas for a group. The request stays until the opening ends.
fn request(world: &mut World, shard: ShardId, leader: Option<NodeId>, replicas: Vec<NodeId>) {
    let placement = Placement {
        leader,
        replicas,
        reason: PlacementReason::Transfer,
    };
    let command = SystemCommand::SetPlacements(vec![(shard, Some(placement))]);
    world.propose_until_done(|_| vec![command.clone()]);
}

/// Moves the replicas of a group to these machines.
fn place<const N: usize>(world: &mut World, shard: ShardId, machines: [usize; N]) {
    let mut nodes = machines.map(|machine| world.node_of(machine));
    nodes.sort_unstable();
    request(world, shard, None, nodes.to_vec());
    world.until("the replicas have moved", |world| {
        let state = world.state(1);
        let group = state.groups.get(&shard);
        group.is_some_and(|group| group.replicas == nodes && group.step.is_none())
    });
}
