//! Seeded simulation of the deterministic core: real shards on a model log, bus and store.
//!
//! The bus loses, duplicates and reorders packets. Leaders crash, or are deposed and keep sending. Logs and stores lose
//! unflushed data. The checks cover exactly-once processing, ordering, conservation of money, equal replicas after
//! every entry, progress once faults end, and restored backups.
//!
//! Most seeds run the workflows and actors, and the others model workers, trees and stored programs.
//! `TROUPE_SIMULATION_SEEDS=N` runs N seeds, `TROUPE_TEST_SEED=S` runs one, and
//! `TROUPE_SIMULATION_TRACE=1` prints its events.

mod accepted_work;
mod actors;
mod backup;
mod bus;
mod checks;
mod client;
mod driver;
mod failover;
mod group;
mod past;
mod random;
mod scripts;
mod services;
mod small_cluster;
mod stored;
mod world;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use cluster::shard::Mutant;
use tests::budget::simulation_seeds;
use transport::{ClusterId, NodeId};

use crate::checkouts::{self, Counts, ShardReport};
use crate::orders;
use services::PaymentBug;
use world::{Bug, Workload, World};

pub(crate) const NODES: usize = 3;
pub(crate) const SHARDS: u32 = 3;
pub(crate) const CLIENTS: usize = 4;
pub(crate) const TRANSFERS: u64 = 8;
pub(crate) const CLUSTER: ClusterId = ClusterId([9; 16]);

/// The number of events in the phase with faults. The cluster must then become idle within `HEALED_EVENTS`.
const FAULTY_EVENTS: u64 = 4_000;
const HEALED_EVENTS: u64 = 100_000;
/// The faults continue until the checkouts have made this many refunds, for at most `PROLONGED_EVENTS`.
const FAULTY_REFUNDS: usize = 4;
const PROLONGED_EVENTS: u64 = 30_000;
/// The default number of seeds. Fewer may have too many faults to show progress.
const SEEDS: u64 = 5;
/// Each injected bug must be detected within this many seeds.
const MUTANT_SEEDS: u64 = 100;

pub(crate) fn node_id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

#[derive(Debug, PartialEq, Eq)]
struct Report {
    trace: blake3::Hash,
    lines: u64,
    applied: u64,
    done: usize,
    unknown: usize,
    /// The number of instances migrated to another script version.
    moved: u64,
    /// The number of past states that were checked by replaying history.
    past: u64,
    /// The number of orders that were undone.
    undone: usize,
    checkouts: Counts,
    commands: BTreeSet<String>,
}

fn run(seed: u64, workload: Workload, bug: Bug) -> Report {
    let mut world = World::new(seed, workload, bug);
    for _ in 0..FAULTY_EVENTS {
        world.step();
    }
    for _ in 0..PROLONGED_EVENTS {
        if world.customers.is_none() || world.services.provider.totals().refunds >= FAULTY_REFUNDS {
            break;
        }
        world.step();
    }
    world.heal();
    let mut left = HEALED_EVENTS;
    while !world.is_quiet() {
        assert!(left > 0, "the healed world never became idle");
        for _ in 0..200 {
            world.step();
        }
        left = left.saturating_sub(200);
    }
    let past = checks::check(&world);
    let shards = world
        .groups
        .iter()
        .flat_map(|group| &group.replicas[0].shard);
    let mut counts = Counts::default();
    let mut undone = 0;
    if let Some(customers) = &world.customers {
        let reports = Vec::from_iter(shards.map(|shard| ShardReport::read(shard.store())));
        counts = checkouts::check(customers, &reports);
    } else if bug == Bug::None {
        let entries = shards.flat_map(|shard| orders::shelf_entries(shard.store()));
        undone = world.services.bank.check(entries.collect());
    }
    world.backups.iter().for_each(|one| one.check(&world));
    let verdicts = world.clients.iter().flat_map(|client| &client.finished);
    let all: Vec<client::Verdict> = verdicts.map(|(_, verdict)| *verdict).collect();
    let count = |of: client::Verdict| all.iter().filter(|verdict| **verdict == of).count();
    Report {
        trace: world.trace.finalize(),
        lines: world.lines,
        applied: world.applied,
        done: count(client::Verdict::Done),
        unknown: count(client::Verdict::Unknown),
        moved: world.moved,
        past,
        undone,
        checkouts: counts,
        commands: world.commands,
    }
}

/// Runs a seed. If it fails, prints how to reproduce it.
fn run_or_report(seed: u64) -> Report {
    match catch_unwind(AssertUnwindSafe(|| {
        run(seed, Workload::of_seed(seed), Bug::None)
    })) {
        Ok(report) => report,
        Err(panic) => {
            eprintln!(
                "seed {seed} failed; again, with its events:\n  TROUPE_TEST_SEED={seed} \
                 TROUPE_SIMULATION_TRACE=1 cargo test -p troupe-tests --test suites simulation::seeds -- --nocapture"
            );
            std::panic::resume_unwind(panic)
        }
    }
}

#[test]
fn the_same_seed_twice_gives_the_same_trace() {
    for seed in 0..5 {
        assert_eq!(run_or_report(seed), run_or_report(seed), "seed {seed}");
    }
}

#[derive(Debug, Default)]
struct Transfers {
    done: usize,
    unknown: usize,
}

#[test]
fn seeds() {
    let mut counts = Counts::default();
    let mut to_actors = Transfers::default();
    let mut to_others = Transfers::default();
    let mut runs = 0;
    let mut applied = 0;
    let (mut moved, mut past) = (0, 0);
    for seed in simulation_seeds(SEEDS) {
        let report = run_or_report(seed);
        runs += 1;
        applied += report.applied;
        let transfers = if checkouts::is_workload_of(seed) {
            &mut to_actors
        } else {
            &mut to_others
        };
        transfers.done += report.done;
        transfers.unknown += report.unknown;
        moved += report.moved;
        past += report.past;
        counts.add(&report.checkouts);
    }
    println!(
        "{runs} seeds, {applied} entries applied, {to_actors:?} to actors, {to_others:?} to others"
    );
    println!("{moved} instances moved to another script, {past} past states computed");
    println!("checkouts: {counts:?}");
    if runs >= SEEDS {
        assert!(
            to_others.done > to_others.unknown,
            "most transfers are acknowledged"
        );
        // With prolonged faults, no transfer is left for the healed cluster.
        assert!(
            to_actors.done * 4 > to_actors.unknown,
            "a fifth of the transfers to actors are acknowledged"
        );
        counts.assert_coverage();
    }
}

/// The commands that only real nodes propose.
const OF_NODES: [&str; 12] = [
    "OpenStream",
    "StreamBatch",
    "Agreed",
    "Select",
    "Split",
    "Parallel",
    "InstallShared",
    "RemovePrograms",
    "WithholdRequests",
    "Expire",
    "Watch",
    "Unwatch",
];
/// The commands that every restore of a backup applies.
const OF_RESTORES: [&str; 3] = ["BeginIncarnation", "Handshake", "HandshakeAck"];

#[test]
fn runs_apply_every_kind_of_command_and_undo_migrate_and_replay() {
    // Serde's error lists the variants, so a new command fails this test until something proposes it.
    let error = serde_json::from_str::<cluster::Command>("\"\"")
        .unwrap_err()
        .to_string();
    let variants = error.split('`').skip(3).step_by(2);
    let mut missing: BTreeSet<&str> = variants
        .chain(["MigrateChecked", "ResumeWithFix"])
        .collect();
    assert!(missing.contains("Send"), "{error}");
    missing.retain(|kind| !OF_NODES.contains(kind) && !OF_RESTORES.contains(kind));
    // Only the checkouts have actors.
    let has_offer = |seed| {
        run(seed, Workload::Checkouts, Bug::None)
            .commands
            .contains("Offer")
    };
    if (0..10).any(has_offer) {
        missing.remove("Offer");
    }
    let mut is_complete = false;
    for seed in 0..40 {
        println!("seed {seed}, for {missing:?}");
        let report = run(seed, Workload::Orders, Bug::None);
        missing.retain(|kind| !report.commands.contains(*kind));
        is_complete |= report.undone > 0 && report.moved > 0 && report.past > 0;
        if missing.is_empty() && is_complete {
            return;
        }
    }
    panic!("never applied: {missing:?}; a run has undone, migrated and replayed: {is_complete}");
}

/// Returns the first seed that exposes a bug.
fn caught(bug: Bug) -> Option<u64> {
    let quiet = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    let fails =
        |seed: &u64| catch_unwind(AssertUnwindSafe(|| run(*seed, Workload::Orders, bug))).is_err();
    let found = (0..MUTANT_SEEDS).find(fails);
    std::panic::set_hook(quiet);
    found
}

#[test]
fn seeded_bugs_are_caught() {
    let bugs = [
        Bug::Core(Mutant::SkipChannelDedup),
        Bug::Core(Mutant::SkipGatewayDedup),
        Bug::Core(Mutant::DropQueue),
        Bug::Core(Mutant::ForeignEntropy(0)),
        Bug::Core(Mutant::AckEarly),
        Bug::LyingDisk,
        Bug::UnmarkedParcels,
        Bug::UnmarkedAcknowledgements,
    ];
    for bug in bugs {
        let found = caught(bug);
        println!("{bug:?}: {found:?}");
        assert!(
            found.is_some(),
            "{bug:?} is caught within {MUTANT_SEEDS} seeds"
        );
    }
}

#[test]
#[should_panic(expected = "an effect is repeated or unintended")]
fn the_ledger_shows_a_retry_with_a_new_key() {
    run(
        0,
        Workload::Checkouts,
        Bug::Payments(PaymentBug::KeyPerAttempt),
    );
}

#[test]
#[should_panic(expected = "intended effects are missing: {\"refund")]
fn the_ledger_shows_a_dropped_refund() {
    run(
        0,
        Workload::Checkouts,
        Bug::Payments(PaymentBug::DroppedRefunds),
    );
}
