//! Deterministic simulation of whole nodes: openraft, the segmented log, channels, the driver and real scripts run in
//! one thread on a simulated network, clock, disks and stores.
//!
//! Each seed runs in its own process, so that it also controls the randomness of the standard library and tokio. Most
//! seeds run the workflows and actors, and the others trees and stored programs.
//!
//! `TROUPE_TEST_SEED=N` runs one seed and `TROUPE_SIMULATION_SEEDS=N` runs N seeds. With the test `one_seed`,
//! `TROUPE_SIMULATION_TRACE=FILE` writes all events.
#![allow(clippy::unwrap_used)]

#[path = "../accepted_work/mod.rs"]
mod accepted_work;
mod apply;
mod backup;
mod bug;
mod bus;
#[path = "../checkouts/mod.rs"]
mod checkouts;
mod checks;
mod client;
mod deploys;
mod disk;
mod endings;
mod entropy;
mod faults;
mod heirs;
mod impairments;
mod leases;
mod machine;
mod mail;
mod market;
mod mixtures;
mod network;
mod openings;
mod operator;
#[path = "../orders/mod.rs"]
mod orders;
mod program;
mod scenarios;
mod shape;
mod shop;
mod splits;
mod stored;
mod stores;
mod trace;
mod value_files;
mod votes;
mod world;
mod writers;

use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use bug::Bug;
use checkouts::Counts;
use tests::budget::{setting, simulation_seeds};
use tracing::level_filters::LevelFilter;
use world::World;

/// The number of founding nodes.
pub(crate) const NODES: usize = 3;
pub(crate) const SHARDS: u32 = 4;
pub(crate) const CLIENTS: u64 = 5;

/// The default number of seeds.
const SEEDS: u64 = 4;
const SCENARIO_SEEDS: u64 = 2;
const MIXTURE_SEEDS: u64 = 4;
/// Each injected bug must be detected within this many seeds.
const MUTANT_SEEDS: u64 = 20;
/// The number of seeds that run concurrently, each in its own process.
const PROCESSES: usize = 2;
/// The CPU time after which a seed's process is killed. Only a node in a busy loop needs that much.
const PROCESS_CPU_SECONDS: u64 = 600;

/// The prefixes of the lines that a successful run prints.
const REPORT: &str = "report: ";
const COUNTS: &str = "checkouts: ";

/// The environment variable that marks a child process running one seed. Its value names the bug to inject.
const PROCESS: &str = "TROUPE_SIMULATION_PROCESS";

/// Runs `TROUPE_TEST_SEED` and prints all its output. The default follows those of `seeds`, and has the stored orders.
#[test]
fn one_seed() {
    let seed = setting("TROUPE_TEST_SEED").unwrap_or(SEEDS);
    if let Ok(bug) = std::env::var(PROCESS) {
        return run(seed, Bug::named(&bug));
    }
    let trace = std::env::var_os("TROUPE_SIMULATION_TRACE");
    let run = process(seed, Bug::None, trace.as_ref().map(Path::new));
    println!("{}", run.stderr_text);
    assert!(run.report.is_some(), "{}", failure_message(seed, &run));
    println!("{}", run.report.unwrap_or_default());
}

/// Plays one scenario of accepted work for each seed.
#[test]
fn seeds_of_accepted_work() {
    play_seeds("seeds_of_accepted_work", SCENARIO_SEEDS, scenarios::run);
}

/// Impairs one node for each seed. By default, each kind of impairment occurs once.
#[test]
fn seeds_of_impairments() {
    let kinds = impairments::Impairment::ALL.len() as u64;
    play_seeds("seeds_of_impairments", kinds, impairments::run);
}

#[test]
fn seeds_of_mixed_faults() {
    play_seeds("seeds_of_mixed_faults", MIXTURE_SEEDS, mixtures::run);
}

/// Runs the calling test again in a process for each seed, where it calls `play`.
fn play_seeds(test: &str, default_count: u64, play: fn(u64) -> String) {
    if std::env::var_os(PROCESS).is_some() {
        prepare_process();
        println!("{REPORT}{}", play(tests::budget::first_seed()));
        return;
    }
    let trace = std::env::var_os("TROUPE_SIMULATION_TRACE");
    let trace = trace.as_ref().map(Path::new);
    let failures = parallel_map(simulation_seeds(default_count), |seed| {
        let run = process_of(test, seed, Bug::None, trace);
        println!("{}", run.report.as_ref().unwrap_or(&run.stderr_text));
        run.report.is_none().then_some(seed)
    });
    let failed: Vec<u64> = failures.into_iter().flatten().collect();
    assert!(
        failed.is_empty(),
        "seeds {failed:?} failed; TROUPE_TEST_SEED repeats one"
    );
}

/// Shows the logs of the nodes, and records their panics.
fn prepare_process() {
    let level = std::env::var("RUST_LOG").ok();
    let level = level.and_then(|level| level.parse().ok());
    let _ = tracing_subscriber::fmt()
        .with_max_level(level.unwrap_or(LevelFilter::ERROR))
        .without_time()
        .with_ansi(false)
        .try_init();
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if let Ok(mut panics) = world::PANICS.lock() {
            panics.push(panic.to_string());
        }
        hook(panic);
    }));
}

/// Runs one seed in this process.
fn run(seed: u64, bug: Bug) {
    prepare_process();
    if bug == Bug::HiddenValueLoss {
        return println!("{REPORT}{}", mixtures::run_with(seed, bug));
    }
    let mut world = World::new(seed, bug);
    world.run();
    let backups = checks::check(&mut world);
    if let Some(market) = world.market.take() {
        let counts = market.check(&mut world);
        println!("{COUNTS}{}", serde_json::to_string(&counts).unwrap());
    }
    let adds = world.clients.iter().flat_map(|client| &client.finished);
    let known = adds.filter(|add| add.verdict == client::Verdict::Acknowledged);
    let reads: u64 = world.clients.iter().map(|client| client.reads).sum();
    let incarnations: u64 = world
        .machines
        .iter()
        .map(|machine| machine.incarnations)
        .sum();
    let (founded, groups) = (world.shape.groups, world.state(0).groups.len());
    let (opening, ending) = (world.shape.opening, world.shape.ending);
    let migrated = world.deploys.as_ref().map_or(0, |it| it.migrated);
    let ((lines, hash), undone) = (world.trace.sum(), world.undone);
    println!(
        "{REPORT}seed {seed}: {} acknowledged, {reads} reads, {incarnations} incarnations, {backups} backups, \
         {migrated} migrated, {undone} undone, {founded} to {groups} groups, opening {opening:?}, ending {ending:?}, \
         {lines} events, trace {hash}",
        known.count()
    );
}

struct Run {
    /// The report line, if the run passed.
    report: Option<String>,
    checkouts: Counts,
    stderr_text: String,
}

fn process(seed: u64, bug: Bug, trace: Option<&Path>) -> Run {
    process_of("one_seed", seed, bug, trace)
}

fn process_of(test: &str, seed: u64, bug: Bug, trace: Option<&Path>) -> Run {
    let mut command = Command::new("sh");
    command
        .arg("-c")
        .arg(format!(
            "ulimit -t {PROCESS_CPU_SECONDS}; exec \"$0\" \"$@\""
        ))
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", test, "--nocapture"])
        .args(["--test-threads", "1"])
        .env("RUST_BACKTRACE", "0")
        .env("TROUPE_TEST_SEED", seed.to_string())
        .env(PROCESS, format!("{bug:?}"))
        .env_remove("TROUPE_SIMULATION_TRACE");
    if let Some(trace) = trace {
        command.env("TROUPE_SIMULATION_TRACE", trace);
    }
    let output = command.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    // The test runner may have printed the test's name on the same line.
    let line_after = |prefix: &str| stdout.split_once(prefix)?.1.lines().next();
    let counts = line_after(COUNTS).map(|json| serde_json::from_str(json).unwrap());
    Run {
        report: line_after(REPORT).map(str::to_owned),
        checkouts: counts.unwrap_or_default(),
        stderr_text: format!(
            "{}{}",
            String::from_utf8_lossy(&output.stderr),
            output.status
        ),
    }
}

fn failure_message(seed: u64, run: &Run) -> String {
    let stderr_text = &run.stderr_text;
    format!(
        "seed {seed} failed: {stderr_text}\nagain, with its events in a file:\n  TROUPE_TEST_SEED={seed} \
         TROUPE_SIMULATION_TRACE=/tmp/trace-{seed} cargo test -p troupe-tests --test cluster_simulation one_seed -- \
         --nocapture"
    )
}

#[test]
fn the_same_seed_twice_gives_the_same_trace() {
    let directory = tempfile::tempdir().unwrap();
    for seed in [1, 2, 3] {
        let traces = ["first", "second"].map(|name| {
            let path = directory.path().join(name);
            let run = process(seed, Bug::None, Some(&path));
            assert!(run.report.is_some(), "{}", failure_message(seed, &run));
            std::fs::read_to_string(path).unwrap()
        });
        let [mut first, mut second] = [traces[0].lines(), traces[1].lines()];
        for number in 1.. {
            let (one, other) = (first.next(), second.next());
            assert_eq!(one, other, "line {number} of the trace of seed {seed}");
            if one.is_none() {
                break;
            }
        }
    }
}

/// Maps `work` over the items on `PROCESSES` threads.
fn parallel_map<T: Send, R: Send>(
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let items = Mutex::new(items);
    let next = || items.lock().unwrap().next();
    let each = || std::iter::from_fn(next).map(&work).collect::<Vec<R>>();
    std::thread::scope(|scope| {
        let working: Vec<_> = (0..PROCESSES).map(|_| scope.spawn(each)).collect();
        let done = working.into_iter().map(|one| one.join().unwrap());
        done.flatten().collect()
    })
}

#[test]
fn seeds() {
    let runs = parallel_map(simulation_seeds(SEEDS), |seed| {
        let run = process(seed, Bug::None, None);
        if let Some(report) = &run.report {
            println!("{report}");
        }
        (seed, run)
    });
    let mut counts = Counts::default();
    let mut failures = Vec::new();
    for (seed, run) in &runs {
        counts.add(&run.checkouts);
        if run.report.is_none() {
            failures.push(failure_message(*seed, run));
        }
    }
    println!("{COUNTS}{counts:?}");
    let failed = failures.len();
    assert!(
        failures.is_empty(),
        "{failed} seeds failed:\n{}",
        failures.join("\n")
    );
    if runs.len() as u64 >= SEEDS {
        counts.assert_coverage();
    }
}

/// This takes minutes, so a plain `./test` leaves it out.
#[test]
fn seeded_bugs_in_nodes_are_caught() {
    let missed = parallel_map(Bug::ALL.into_iter(), |(bug, first)| {
        let mut runs = (first..first + MUTANT_SEEDS).map(|seed| (seed, process(seed, bug, None)));
        let found = runs.find(|(_, run)| run.report.is_none());
        if let Some((seed, run)) = &found {
            println!("{bug:?}, seed {seed}: {:.300}", run.stderr_text.trim());
        }
        found.is_none().then_some(bug)
    });
    let missed: Vec<Bug> = missed.into_iter().flatten().collect();
    assert!(
        missed.is_empty(),
        "not caught within {MUTANT_SEEDS} seeds: {missed:?}"
    );
}
