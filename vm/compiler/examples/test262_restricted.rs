//! Runs the test262 conformance tests that apply to restricted programs.
//!
//! `TROUPE_TEST262` is the path of a checkout. Every test in `tests/test262/restricted/passed.txt` that the checkout
//! contains must pass, and every failure must match a reason in `intended.rs`. `TROUPE_UPDATE_CASES=1` rewrites the
//! list, `TROUPE_TEST262_ONLY=built-ins/Array` runs a subset, and `TROUPE_TEST262_SHOW=1` prints each failed or
//! rejected test with its reason.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

#[path = "../tests/test262/restricted/intended.rs"]
mod intended;
#[path = "../tests/test262/restricted/list.rs"]
mod list;
#[path = "../tests/test262/restricted/runner.rs"]
mod runner;
#[path = "../tests/test262/restricted/suite.rs"]
mod suite;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::ExitCode;

use runner::Verdict;

fn main() -> ExitCode {
    let Some(checkout) = std::env::var_os("TROUPE_TEST262") else {
        eprintln!("test262: set TROUPE_TEST262 to the path of a checkout of the suite");
        return ExitCode::from(2);
    };
    let only = std::env::var("TROUPE_TEST262_ONLY").unwrap_or_default();
    let verdicts = list::run(Path::new(&checkout), &only);
    if verdicts.is_empty() {
        eprintln!("test262: no tests found in {}", checkout.display());
        return ExitCode::FAILURE;
    }
    let count =
        |wanted: fn(&Verdict) -> bool| verdicts.values().filter(|verdict| wanted(verdict)).count();
    let passed = count(|verdict| matches!(verdict, Verdict::Passed));
    let refused = count(|verdict| matches!(verdict, Verdict::Unsupported(_)));
    println!(
        "test262: {} tests, {passed} pass, {refused} use unsupported features, {} fail",
        verdicts.len(),
        verdicts.len() - passed - refused
    );
    if std::env::var_os("TROUPE_TEST262_SHOW").is_some() {
        for (name, verdict) in &verdicts {
            match verdict {
                Verdict::Failed(why) => println!("{name}: {why}"),
                Verdict::Unsupported(feature) => println!("rejected {name}: {feature}"),
                Verdict::Passed => {}
            }
        }
    }
    let unexplained = count_reasons(&verdicts);
    let path = list::list_directory().join("passed.txt");
    let listed = list::parse_list(&std::fs::read_to_string(&path).unwrap_or_default());
    if std::env::var_os("TROUPE_UPDATE_CASES").is_some() {
        let others = listed.into_iter().filter(|name| !name.starts_with(&only));
        let mut now: BTreeSet<String> = others.collect();
        let passing = verdicts
            .iter()
            .filter(|(_, verdict)| **verdict == Verdict::Passed);
        now.extend(passing.map(|(name, _)| name.clone()));
        std::fs::write(path, list::format_list(&now)).unwrap();
        return ExitCode::SUCCESS;
    }
    let regressions = verdicts
        .iter()
        .filter(|(name, verdict)| **verdict != Verdict::Passed && listed.contains(*name));
    let regressions: Vec<String> = regressions
        .map(|(name, verdict)| format!("{name}: {verdict:?}"))
        .collect();
    if !regressions.is_empty() {
        eprintln!(
            "{} tests no longer pass:\n{}",
            regressions.len(),
            regressions.join("\n")
        );
    }
    if !unexplained.is_empty() {
        eprintln!(
            "{} tests fail for no known reason:\n{}",
            unexplained.len(),
            unexplained.join("\n")
        );
    }
    if regressions.is_empty() && unexplained.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Prints the number of failures for each known reason and returns the unexplained failures.
fn count_reasons(verdicts: &BTreeMap<String, Verdict>) -> Vec<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut unexplained = Vec::new();
    for (name, verdict) in verdicts {
        let Verdict::Failed(why) = verdict else {
            continue;
        };
        match intended::reason(name, why) {
            Some(reason) => *counts.entry(reason).or_default() += 1,
            None => unexplained.push(format!("{name}: {why}")),
        }
    }
    for (reason, count) in counts {
        println!("{count:5} fail because {reason}");
    }
    unexplained
}
