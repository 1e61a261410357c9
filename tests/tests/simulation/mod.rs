//! Seeded simulation of the deterministic core: real shards on a model log, bus and store.
//!
//! The bus loses, duplicates and reorders packets. Leaders crash, or are deposed and keep sending. Logs and stores lose
//! unflushed data. The checks cover exactly-once processing, ordering, conservation of money, equal replicas after
//! every entry, progress once faults end, and restored backups.
//!
//! Seeds are tried for a time budget. `TROUPE_SIMULATION_SEEDS=N` runs N seeds, `TROUPE_TEST_SEED=S` runs one, and
//! `TROUPE_SIMULATION_TRACE=1` prints its events.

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
mod world;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use cluster::shard::Mutant;
use tests::budget::{Budget, first_seed};
use transport::{ClusterId, NodeId};

use crate::orders;
use world::{Bug, World};

pub(crate) const NODES: usize = 3;
pub(crate) const SHARDS: u32 = 3;
pub(crate) const CLIENTS: usize = 4;
pub(crate) const TRANSFERS: u64 = 8;
pub(crate) const CLUSTER: ClusterId = ClusterId([9; 16]);

/// The number of events in the phase with faults. The cluster must then become idle within `HEALED_EVENTS`.
const FAULTY_EVENTS: u64 = 4_000;
const HEALED_EVENTS: u64 = 100_000;
/// The default time budget for trying seeds.
const SECONDS: u64 = 20;
/// The number of seeds that run even on a slow machine. A single seed may have too many faults to show progress.
const SEEDS_MIN: u64 = 4;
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
    commands: BTreeSet<String>,
}

fn run(seed: u64, bug: Bug) -> Report {
    let mut world = World::new(seed, bug);
    for _ in 0..FAULTY_EVENTS {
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
    let entries = shards.flat_map(|shard| orders::shelf_entries(shard.store()));
    let undone = if bug == Bug::None {
        world.bank.check(entries.collect())
    } else {
        0
    };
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
        commands: world.commands,
    }
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Runs a seed. If it fails, prints how to reproduce it.
fn run_or_report(seed: u64) -> Report {
    match catch_unwind(AssertUnwindSafe(|| run(seed, Bug::None))) {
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

#[test]
fn seeds() {
    let one = number("TROUPE_TEST_SEED").map(|seed| seed..seed + 1);
    let given = one.or_else(|| number("TROUPE_SIMULATION_SEEDS").map(|count| 0..count));
    let seeds: Box<dyn Iterator<Item = u64>> = match given {
        Some(seeds) => Box::new(seeds),
        None => {
            let rest = first_seed() + SEEDS_MIN;
            Box::new((first_seed()..rest).chain(Budget::seconds(SECONDS).numbers(rest)))
        }
    };
    let (mut runs, mut applied, mut done, mut unknown) = (0, 0, 0, 0);
    let (mut moved, mut past) = (0, 0);
    for seed in seeds {
        let report = run_or_report(seed);
        runs += 1;
        applied += report.applied;
        done += report.done;
        unknown += report.unknown;
        moved += report.moved;
        past += report.past;
    }
    println!("{runs} seeds, {applied} entries applied, {done} done, {unknown} unknown");
    println!("{moved} instances moved to another script, {past} past states computed");
    assert!(
        runs < SEEDS_MIN || done > unknown,
        "most transfers are acknowledged"
    );
}

/// The commands that only real nodes propose, which the cluster simulation therefore covers.
const OF_NODES: [&str; 6] = [
    "Agreed",
    "Select",
    "Split",
    "Parallel",
    "InstallShared",
    "RemovePrograms",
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
    let mut is_complete = false;
    for seed in 0..40 {
        let report = run_or_report(seed);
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
    let fails = |seed: &u64| catch_unwind(AssertUnwindSafe(|| run(*seed, bug))).is_err();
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
