//! The invariants that must hold once all faults have ended and the cluster is idle.
//!
//! An acknowledged `add` request is applied exactly once, a rejected one never, and one with an unknown outcome at most
//! once. The messages from `Tally` to `Ledger` workers arrive in order, and all replicas have equal state.
//! Each machine stores exactly the groups that the shard map gives it, and each of those only its own shards.

use std::collections::{BTreeMap, BTreeSet};

use cluster::record::TurnInput;
use cluster::store::{KeyPrefix, StateRead, StoreProvider};
use cluster::{SystemState, query};
use cluster_raft::status::ShardStatus;
use cluster_raft::types::{SYSTEM, group_of};
use transport::{Address, NodeId, ShardId};
use vm::Semantics;

use crate::SHARDS;
use crate::client::{Add, COUNTERS, LEDGERS, Verdict};
use crate::machine::Machine;
use crate::program::{self, TallyState, address};
use crate::world::World;

const STALLED_READS_MAX: u32 = 60;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct ClusterState {
    tallies: BTreeMap<u64, TallyState>,
    ledgers: BTreeMap<u64, TallyState>,
    /// Ids of the `add` requests that became dead letters.
    dead: Vec<u64>,
}

/// Checks the cluster and its restored backups. Returns the number of backups.
pub(crate) fn check(world: &mut World) -> usize {
    let adds = check_cluster(world);
    world.backups.check(&adds)
}

/// Waits until the cluster is idle and checks it. Returns the `add` requests so far.
pub(crate) fn check_cluster(world: &mut World) -> Vec<Add> {
    let adds: Vec<Add> = world
        .clients
        .iter()
        .flat_map(|client| client.finished.clone())
        .collect();
    check_adds(world, &adds);
    check_programs(world);
    equal_replicas(world);
    world.writers.check();
    world.until("the stores match the shard map", |world| {
        world.machines.iter().all(stores_match_map)
    });
    adds
}

/// Checks that every shard has the programs that the system group lists as deployed, and serves their names.
pub(crate) fn check_programs(world: &mut World) {
    for shard in (0..SHARDS).map(ShardId) {
        read_shard(world, shard, move |reader, state| {
            for ((namespace, name), active) in &state.names {
                let served = query::active_program(reader, namespace, name).unwrap();
                assert_eq!(served, Some(active.program), "{name} in shard {shard}");
                let installed = query::installed_program(reader, active.program).unwrap();
                assert!(installed.is_some(), "shard {shard} lacks {name}");
            }
        });
    }
}

fn stores_match_map(machine: &Machine) -> bool {
    let groups = machine.groups().expect("all machines are running");
    let state = groups.system().borrow().clone();
    let assigned = state.groups.iter();
    let assigned = assigned.filter(|(_, one)| one.replicas.contains(&NodeId(groups.local())));
    let assigned: Vec<ShardId> = assigned.map(|(first, _)| *first).collect();
    let stored = machine.stores.groups().unwrap().into_iter();
    let stored = stored.filter(|group| *group != SYSTEM && !group.is_aside());
    let has_own_shards = |first: &ShardId| {
        let last = machine.stores.last_key(group_of(*first));
        let last = last.and_then(|key| Some(KeyPrefix::parse(&key)?.0));
        last.is_none_or(|last| last.0 + 1 == state.shards_of(*first).end)
    };
    stored.eq(assigned.iter().copied().map(group_of)) && assigned.iter().all(has_own_shards)
}

/// Checks that each turn of an instance has a later hybrid time than the worker's message that caused it.
fn causal_times(reader: &dyn StateRead, address: &Address) {
    for (number, step) in query::history(reader, address, 0, 1_000).unwrap() {
        if !matches!(step.input, TurnInput::Message { from: Some(_), .. }) {
            continue;
        }
        let executed = query::executed_at(reader, address, number).unwrap();
        let sent = step.stamp.time;
        assert!(
            executed > Some(sent),
            "step {number} of {address} ran at {executed:?}, not after its cause at {sent:?}"
        );
    }
}

/// Waits until the cluster is idle, then checks that its state matches the outcomes of the `add` requests.
pub(crate) fn check_adds(world: &mut World, adds: &[Add]) {
    let all = settled(world, adds);
    exactly_once(adds, &all);
    totals(adds, &all);
    order(adds, &all);
}

/// Reads all shards until two consecutive results are equal and every message from a `Tally` has reached its `Ledger`.
/// Shards are read one at a time, so a single pass may be inconsistent.
fn settled(world: &mut World, adds: &[Add]) -> ClusterState {
    let mut before = ClusterState::default();
    // An async `Tally` awaits each reply, so its backlog can take long to drain.
    let mut stalled_reads = 0;
    while stalled_reads < STALLED_READS_MAX {
        let now = read_all(world);
        let arrived: usize = now.ledgers.values().map(|kept| kept.ids.len()).sum();
        let sent: usize = now.tallies.values().map(|kept| kept.ids.len()).sum();
        // A `Tally` can look idle while the reply of its `Ledger` is being resent. A lost request stays missing, and the
        // caller reports it.
        let is_complete = has_acknowledged(&now, adds) || stalled_reads == STALLED_READS_MAX - 1;
        if arrived == sent && now == before && is_complete {
            return now;
        }
        stalled_reads += u32::from(now == before);
        before = now;
        world.wait_ms(200);
    }
    panic!("sent messages never arrived: {before:?}");
}

fn has_acknowledged(all: &ClusterState, adds: &[Add]) -> bool {
    let taken = all.tallies.values().flat_map(|kept| &kept.ids);
    let handled: BTreeSet<u64> = taken.chain(&all.dead).copied().collect();
    let mut acknowledged = adds.iter().filter(|it| it.verdict == Verdict::Acknowledged);
    acknowledged.all(|add| handled.contains(&add.id))
}

fn read_all(world: &mut World) -> ClusterState {
    let mut all = ClusterState::default();
    for shard in (0..SHARDS).map(ShardId) {
        let has_hybrid_times = world.shape.semantics >= Semantics::new(3);
        let part = read_shard(world, shard, move |reader, _| {
            workers_of(reader, shard, has_hybrid_times)
        });
        all.tallies.extend(part.tallies);
        all.ledgers.extend(part.ledgers);
        all.dead.extend(part.dead);
    }
    all
}

fn workers_of(reader: &dyn StateRead, shard: ShardId, has_hybrid_times: bool) -> ClusterState {
    let mut part = ClusterState::default();
    let here = |name: String| {
        let address = address(&name);
        let is_here = cluster::shard_of(&address, SHARDS) == shard;
        if is_here && has_hybrid_times {
            causal_times(reader, &address);
        }
        is_here.then(|| program::kept(reader, &address))?
    };
    for number in 0..COUNTERS {
        let found = here(format!("Tally/c{number}"));
        part.tallies.extend(found.map(|(_, kept)| (number, kept)));
    }
    for number in 0..LEDGERS {
        let found = here(format!("Ledger/l{number}"));
        part.ledgers.extend(found.map(|(_, kept)| (number, kept)));
    }
    for (_, letter) in query::dead_letters(reader, 0, 1_000).unwrap() {
        if crate::orders::is_disposable(&letter.message.to)
            || crate::checkouts::is_confirmation(&letter.message)
        {
            continue;
        }
        let body = letter.message.body.data().unwrap().to_json();
        let body: serde_json::Value = serde_json::from_str(&body).unwrap();
        assert_eq!(body["bad"], true, "a dead letter: {letter:?}");
        part.dead.extend(body["id"].as_u64());
    }
    part
}

/// Calls `read` with the current state of a shard and of the system group, on any machine that has the shard.
pub(crate) fn read_shard<T: Send + 'static>(
    world: &mut World,
    shard: ShardId,
    read: impl Fn(&dyn StateRead, &SystemState) -> T + Clone + Send + 'static,
) -> T {
    for attempt in 0..500 {
        let read = read.clone();
        let found = world.run_on(attempt % world.machines.len(), move |groups| async move {
            let reader = groups.read(shard, true).await.ok()?;
            let state = groups.system().borrow().clone();
            Some(read(&*reader, &state))
        });
        if let Some(Some(found)) = found {
            return found;
        }
        world.wait_ms(attempt as u64 / 10);
    }
    panic!("cannot read shard {shard}");
}

fn exactly_once(adds: &[Add], all: &ClusterState) {
    let count = |kept: &BTreeMap<u64, TallyState>, id: u64| {
        let ids = kept.values().flat_map(|kept| &kept.ids);
        ids.filter(|kept| **kept == id).count()
    };
    for add in adds {
        let taken = count(&all.tallies, add.id);
        let noted = count(&all.ledgers, add.id);
        let dead = all.dead.iter().filter(|id| **id == add.id).count();
        let (effect, other) = if add.bad {
            (dead, taken)
        } else {
            (taken, dead)
        };
        let is_right = match add.verdict {
            Verdict::Acknowledged => effect == 1,
            Verdict::Rejected => effect == 0,
            Verdict::Unknown => effect <= 1,
        };
        assert!(
            is_right && other == 0 && noted == taken,
            "{add:?} was applied {taken} times, forwarded {noted} times and dead-lettered {dead} times"
        );
    }
    let known: BTreeSet<u64> = adds.iter().map(|add| add.id).collect();
    let kept = all.tallies.values().chain(all.ledgers.values());
    for id in kept.flat_map(|kept| &kept.ids).chain(&all.dead) {
        assert!(known.contains(id), "no client added {id}");
    }
}

fn totals(adds: &[Add], all: &ClusterState) {
    let amounts: BTreeMap<u64, u64> = adds.iter().map(|add| (add.id, add.amount)).collect();
    for kept in all.tallies.values().chain(all.ledgers.values()) {
        let sum: u64 = kept.ids.iter().map(|id| amounts[id]).sum();
        assert_eq!(kept.total, sum, "a total is the sum of its adds");
    }
}

/// Checks that messages from each `Tally` instance to each `Ledger` instance arrived in the order sent.
fn order(adds: &[Add], all: &ClusterState) {
    let ledger_of: BTreeMap<u64, u64> = adds.iter().map(|add| (add.id, add.ledger)).collect();
    for (counter, tally) in &all.tallies {
        for (ledger, noted) in &all.ledgers {
            let sent = tally.ids.iter().filter(|id| ledger_of[id] == *ledger);
            let arrived = noted.ids.iter().filter(|id| tally.ids.contains(id));
            let (sent, arrived): (Vec<_>, Vec<_>) = (sent.collect(), arrived.collect());
            assert_eq!(sent, arrived, "order of tally {counter} to ledger {ledger}");
        }
    }
}

/// Polls until each shard's replicas have applied the same log index, and asserts that their state hashes are equal.
/// If the run made a replica diverge, waits until it has been replaced instead.
fn equal_replicas(world: &mut World) {
    let repaired = world.machines.iter().position(|one| one.was_repaired());
    assert_eq!(repaired, None, "a machine lost acknowledged entries");
    // Only a quarantine, a recovery or the rebuild after a loss of files sets state aside.
    if !world.has_ended {
        let has_aside = |one: &Machine| one.stores.groups().unwrap().iter().any(|it| it.is_aside());
        let diverged = world
            .machines
            .iter()
            .position(|one| !one.has_lost_files && has_aside(one));
        assert_eq!(diverged, None, "a machine has quarantined a replica");
    }
    let mut found: BTreeMap<ShardId, BTreeSet<(u64, String)>> = BTreeMap::new();
    for _ in 0..400 {
        found.clear();
        let mut held = 0;
        for at in 0..world.machines.len() {
            let status = world.run_on(at, |groups| async move {
                let shards = groups.status().await.shards;
                // A replica that was moved to another node is not deleted immediately, so filter it out.
                let local = groups.local();
                let here =
                    |one: &ShardStatus| groups.holds(one.shard) && one.replicas.contains(&local);
                shards.into_iter().filter(here).collect::<Vec<_>>()
            });
            for one in status.into_iter().flatten() {
                let hash = format!("{:?}", one.state_hash);
                held += 1;
                found
                    .entry(one.shard)
                    .or_default()
                    .insert((one.applied, hash));
            }
        }
        let hashes_agree = found.values().all(|states| {
            let applied: BTreeSet<u64> = states.iter().map(|(applied, _)| *applied).collect();
            applied.len() == states.len()
        });
        assert!(
            hashes_agree || world.has_diverged,
            "replicas at one entry differ: {found:?}"
        );
        if found.values().all(|states| states.len() == 1)
            && held >= world.shape.replicas * SHARDS as usize
        {
            return;
        }
        world.wait_ms(50);
    }
    panic!("the replicas never reached the same entry: {found:?}");
}
