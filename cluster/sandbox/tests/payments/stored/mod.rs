//! The payments of stored async workers: the ledger is right, or the run is visibly suspended or unresolved.
//!
//! The scripts come from a fixed corpus, and their faults from any seed.
//!
//! Each line of `regressions.jsonl` has a situation that once went wrong, the seed of its faults, and its [`Script`]. A
//! seed alone would mean another script whenever the generator changes.

mod bank;
mod generate;
mod keys;
mod verdict;
mod versions;
mod world;

use std::collections::BTreeMap;

use super::{EXAMPLES_MAX, budget, setting};
use generate::Script;
use verdict::Verdict;
use versions::Version;
use vm::Semantics;
use vm::semantics::LATEST;
use world::World;

const PROGRAMS_PER_SEED: u64 = 10;

/// Returns the number of seeds whose scripts are stored.
fn corpus_size(edition: u32) -> u64 {
    if edition == 1 { 15 } else { 30 }
}

/// Returns the number of payments with each verdict.
fn run(edition: u32, semantics: Semantics, programs: u64) -> BTreeMap<Verdict, u64> {
    let programs = setting("TROUPE_TEST_CASES").unwrap_or(programs);
    let (mut counts, mut examples, mut resumed) = (BTreeMap::new(), 0, 0);
    let (mut migrated, mut stayed) = (0, 0);
    for seed in budget::seeds(programs.div_ceil(PROGRAMS_PER_SEED)) {
        let world = World::run(
            Script::generate(seed % corpus_size(edition), edition, PROGRAMS_PER_SEED),
            seed,
            semantics,
            semantics == LATEST && seed % 3 == 1,
        );
        (migrated, stayed) = (migrated + world.migrated[0], stayed + world.migrated[1]);
        resumed += world.resumed;
        for (verdict, description) in verdict::judge(&world, edition) {
            *counts.entry(verdict).or_default() += 1;
            if verdict.is_violation() && examples < EXAMPLES_MAX {
                examples += 1;
                println!(
                    "\nTROUPE_TEST_SEED={seed} TROUPE_TEST_CASES=1: {verdict:?}\n{description}"
                );
            }
        }
    }
    println!(
        "{resumed} fixed and resumed, {migrated} migrated and {stayed} not; payments: {counts:?}"
    );
    assert!(stayed * 19 <= migrated, "a refactoring needs no flags");
    counts
}

fn check(edition: u32, programs: u64) {
    let counts = run(edition, LATEST, programs);
    assert!(
        !counts.keys().any(|verdict| verdict.is_violation()),
        "{counts:?}"
    );
    // Reporting every payment would satisfy the oracle too.
    assert!(
        counts[&Verdict::Right] * 10 >= counts.values().sum::<u64>() * 8,
        "{counts:?}"
    );
}

#[test]
fn edition_2_pays_as_intended() {
    check(2, 300);
}

#[test]
fn rare_programs_pay_as_intended() {
    for line in include_str!("regressions.jsonl").lines() {
        let (situation, seed, script): (String, u64, Script) = serde_json::from_str(line).unwrap();
        let world = World::run(script, seed, LATEST, false);
        for (verdict, description) in verdict::judge(&world, 2) {
            assert!(!verdict.is_violation(), "{situation}\n{description}");
        }
    }
}

#[test]
fn edition_1_pays_as_intended() {
    check(1, 150);
}

#[test]
fn the_oracle_finds_the_double_charges_of_semantics_4() {
    assert!(run(1, Semantics::new(4), 80).contains_key(&Verdict::ChargedTooOften));
}

/// Other seeds need versions of a script that the default seeds do not reach.
#[test]
fn the_corpus_has_every_version_of_its_scripts() {
    for edition in [1, 2] {
        for seed in 0..corpus_size(edition) {
            let script = Script::generate(seed, edition, PROGRAMS_PER_SEED);
            for version in Version::ALL {
                let program = version.program(&script, LATEST);
                assert_eq!(program.rules().number(), edition);
            }
        }
    }
}
