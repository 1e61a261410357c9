//! A seeded property test of payments in async workers. Its oracle is the intent of each program's author and the ledger
//! of a bank, not Troupe's rules for keys: the ledger is right, or the run is visibly suspended or unresolved.
//!
//! `TROUPE_TEST_SEED=N` sets the first seed, and `TROUPE_TEST_CASES=N` the number of programs.
//!
//! Each line of `regressions.jsonl` has a situation that once went wrong, the seed of its faults, and its [`Script`]. A
//! seed alone would mean another script whenever the generator changes.

mod bank;
#[allow(
    dead_code,
    unreachable_pub,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it is shared with other crates' tests"
)]
#[path = "../../../../tests/src/budget.rs"]
mod budget;
mod driver;
mod generate;
mod keys;
mod random;
mod recorded;
mod verdict;
mod world;

use std::collections::BTreeMap;

use generate::Script;
use verdict::Verdict;
use vm::Semantics;
use vm::semantics::LATEST;
use world::World;

const PROGRAMS_PER_SEED: u64 = 10;

/// The number of violations that are printed.
const EXAMPLES_MAX: usize = 12;

#[allow(
    clippy::disallowed_methods,
    reason = "the settings only select the seeds"
)]
pub(crate) fn setting(name: &str) -> Option<u64> {
    Some(std::env::var(name).ok()?.parse().expect(name))
}

/// Returns the number of payments with each verdict.
fn run(edition: u32, semantics: Semantics, programs: u64) -> BTreeMap<Verdict, u64> {
    let programs = setting("TROUPE_TEST_CASES").unwrap_or(programs);
    let (mut counts, mut examples, mut resumed) = (BTreeMap::new(), 0, 0);
    let (mut migrated, mut stayed) = (0, 0);
    for seed in budget::seeds(programs.div_ceil(PROGRAMS_PER_SEED)) {
        let world = World::run(
            Script::generate(seed, edition, PROGRAMS_PER_SEED),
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
