//! Runs the test262 conformance suite against standard programs.
//!
//! Usage: `TROUPE_TEST262=CHECKOUT test262 [--in=function|worker] [--threads=N] [--all] [--skip=PREFIX]… [PREFIX]…`
//!
//! A prefix such as `built-ins/Array/` selects tests by their path below `test`. Each failure that `intended.rs` does
//! not explain is printed and fails the run. `--all` also prints the explained failures. `--in` moves each test into
//! a function, or into an async worker that is reloaded at every wait.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

#[path = "../tests/test262/harness.rs"]
mod harness;
#[path = "../tests/test262/intended.rs"]
mod intended;
#[path = "../tests/test262/rewriting.rs"]
mod rewriting;
#[path = "../tests/test262/runner.rs"]
mod runner;
#[path = "../tests/test262/suite.rs"]
mod suite;
#[path = "../tests/test262/worker.rs"]
mod worker;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use harness::Harness;
use runner::{Place, Verdict};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Unoptimized frames are several times larger than those for which the limits on recursion are chosen.
const STACK_BYTES: usize = 64 << 20;

#[derive(Default)]
struct Options {
    prefixes: Vec<String>,
    skipped: Vec<String>,
    place: Place,
    threads: usize,
    prints_all: bool,
}

fn options() -> Option<Options> {
    let mut options = Options {
        threads: 1,
        ..Options::default()
    };
    for argument in std::env::args().skip(1) {
        match argument.split_once('=') {
            Some(("--threads", count)) => {
                options.threads = count.parse().ok().filter(|count| *count > 0)?;
            }
            Some(("--in", "function")) => options.place = Place::Function,
            Some(("--in", "worker")) => options.place = Place::Worker,
            Some(("--skip", prefix)) => options.skipped.push(prefix.to_owned()),
            None if argument == "--all" => options.prints_all = true,
            None if !argument.starts_with('-') => options.prefixes.push(argument),
            _ => return None,
        }
    }
    if options.prefixes.is_empty() {
        options.prefixes.push(String::new());
    }
    Some(options)
}

fn main() -> ExitCode {
    let (Some(checkout), Some(options)) = (std::env::var_os("TROUPE_TEST262"), options()) else {
        eprintln!(
            "usage: TROUPE_TEST262=CHECKOUT test262 [--in=function|worker] [--threads=N] [--all] [--skip=PREFIX]... [PREFIX]..."
        );
        return ExitCode::from(2);
    };
    let checkout = Path::new(&checkout);
    let mut names = suite::names(&checkout.join("test"), &options.prefixes);
    names.retain(|name| {
        !options
            .skipped
            .iter()
            .any(|prefix| name.starts_with(prefix))
    });
    if names.is_empty() {
        eprintln!("test262: no tests found in {}", checkout.display());
        return ExitCode::FAILURE;
    }
    let verdicts: Vec<(&str, Verdict)> = std::thread::scope(|scope| {
        let start = |first: usize| {
            let (share, options) = (names.iter().skip(first).step_by(options.threads), &options);
            let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
            thread
                .spawn_scoped(scope, move || run(checkout, share, options))
                .unwrap()
        };
        let threads: Vec<_> = (0..options.threads).map(start).collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    });
    summarize(&verdicts)
}

/// Runs tests and prints their failures.
fn run<'n>(
    checkout: &Path,
    names: impl Iterator<Item = &'n String>,
    options: &Options,
) -> Vec<(&'n str, Verdict)> {
    let mut harness = Harness::new(checkout);
    let verdicts = names.map(|name| {
        let verdict = runner::run(checkout, name, options.place, &mut harness);
        if let Verdict::Failed(why) = &verdict
            && (options.prints_all || intended::reason(name, why).is_none())
        {
            println!("{name}: {why:.200}");
        }
        (name.as_str(), verdict)
    });
    verdicts.collect()
}

/// Prints the number of exclusions and failures for each reason, and the totals.
fn summarize(verdicts: &[(&str, Verdict)]) -> ExitCode {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    let (mut passed, mut relevant, mut unexplained) = (0u32, 0u32, 0u32);
    for (name, verdict) in verdicts {
        relevant += u32::from(!matches!(verdict, Verdict::Excluded(_)));
        match verdict {
            Verdict::Passed => passed += 1,
            Verdict::Excluded(reason) => {
                *counts
                    .entry(format!("are excluded: they {reason}"))
                    .or_default() += 1;
            }
            Verdict::Failed(why) => match intended::reason(name, why) {
                Some(reason) => *counts.entry(format!("fail because {reason}")).or_default() += 1,
                None => unexplained += 1,
            },
        }
    }
    for (reason, count) in counts {
        println!("{count:6} {reason}");
    }
    let percent = 100.0 * f64::from(passed) / f64::from(relevant.max(1));
    println!(
        "test262: {passed} of {relevant} relevant tests pass ({percent:.2}%), {unexplained} fail for no known reason"
    );
    if unexplained == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
