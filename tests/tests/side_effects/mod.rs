//! A seeded property test of side effects. Each case generates a command tree or takes a stored async worker, runs it in the sandbox
//! against a mock service under faults and migrations, and checks the requests performed. [`trace::Violation`] lists the
//! guarantees.
//!
//! `TROUPE_TEST_SEED=N` sets the first seed, and `TROUPE_TEST_CASES=N` the number of cases.

mod bank;
mod case;
mod checks;
mod generate;
mod sagas;
mod script;
mod stored;
mod streams;
mod trace;
mod world;

use std::collections::BTreeMap;

use tests::budget;
use vm::Semantics;
use vm::migration::AcceptedRisks;
use vm::semantics::LATEST;

use script::Form;
use trace::Violation;
use world::{Rules, World};

fn run(seed: u64, form: Form, semantics: Semantics, accepted: AcceptedRisks) -> World {
    run_script(seed, seed, form, semantics, accepted)
}

/// Runs the script of one seed under the faults of another.
fn run_script(
    script_seed: u64,
    seed: u64,
    form: Form,
    semantics: Semantics,
    accepted: AcceptedRisks,
) -> World {
    let mut world = World::run(
        script_seed,
        seed,
        Rules {
            semantics,
            accepted,
            form,
        },
    );
    checks::check(&world.trace, form, &mut world.violations);
    world
}

fn describe(seed: u64, world: &World) -> String {
    let trace = &world.trace;
    let mut lines = vec![format!("TROUPE_TEST_SEED={seed} TROUPE_TEST_CASES=1")];
    for (version, text) in trace.versions.iter().enumerate() {
        let source = text.source.lines().zip(1..);
        lines.extend(source.map(|(line, number)| format!("v{version}.js:{number:<3} {line}")));
    }
    for (at, entry) in trace.entries.iter().enumerate() {
        let ((instance, _), items) = (&entry.run, &entry.items);
        lines.push(format!(
            "{at:3} {instance} v{} {items:?} {:?}",
            entry.version, entry.action
        ));
    }
    for (instance, notes) in &trace.notes {
        lines.extend(notes.iter().map(|note| format!("{instance}: {note}")));
    }
    lines.extend(
        world
            .violations
            .iter()
            .map(|(kind, what)| format!("{kind:?}: {what}")),
    );
    lines.join("\n")
}

#[test]
fn no_case_violates_a_guarantee() {
    check_cases(150, |seed| {
        run(seed, Form::Tree, LATEST, AcceptedRisks::default())
    });
}

fn check_cases(count: u64, run: fn(u64) -> World) {
    let first = budget::first_seed();
    let seeds: Box<dyn Iterator<Item = u64>> = match budget::setting("TROUPE_TEST_CASES") {
        Some(cases) => Box::new(first..first + cases),
        None => Box::new(budget::seeds(count)),
    };
    let (mut cases, mut requests, mut moved) = (0, 0, 0);
    let mut failed: BTreeMap<Violation, Vec<u64>> = BTreeMap::new();
    let mut example = None;
    for seed in seeds {
        let world = run(seed);
        cases += 1;
        requests += world.trace.performed.len();
        moved += world.moved;
        if let Some((violation, _)) = world.violations.first() {
            failed.entry(*violation).or_default().push(seed);
            example.get_or_insert_with(|| describe(seed, &world));
        }
    }
    println!("{cases} cases, {requests} requests performed, {moved} instances migrated");
    for (violation, seeds) in &failed {
        println!(
            "{violation:?}: {} cases, first {:?}",
            seeds.len(),
            &seeds[..seeds.len().min(8)]
        );
    }
    assert!(failed.is_empty(), "{}", example.unwrap_or_default());
}

/// Replays seeds of rare situations that a short run would miss. If the generator changes, find new seeds for them.
#[test]
fn rare_cases_violate_no_guarantee() {
    for (seed, situation) in [
        (6_666, "the rejection of one attempt overtakes the next"),
        (86_365, "a migration removes the timeout of an open call"),
        (43_936, "a request is edited, and later put into a retry"),
        (28_566, "two migrations add a step at the same position"),
        (
            60_267,
            "a message moves to the former position of a request",
        ),
        (68_823, "a repetition of a performed step times out"),
    ] {
        let world = run(seed, Form::Tree, LATEST, AcceptedRisks::default());
        assert!(
            world.violations.is_empty(),
            "{situation}\n{}",
            describe(seed, &world)
        );
    }
}

/// Runs cases until each violation in `missing` has been detected. Panics if one never is.
fn assert_found(semantics: Semantics, accepted: AcceptedRisks, mut missing: Vec<Violation>) {
    for seed in 0..3_000 {
        let found = run(seed, Form::Tree, semantics, accepted).violations;
        missing.retain(|wanted| found.iter().all(|(violation, _)| violation != wanted));
        if missing.is_empty() {
            return;
        }
    }
    panic!("the checks did not find {missing:?}");
}

#[test]
fn the_checks_find_the_faults_of_semantics_3() {
    let faults = vec![
        Violation::TwoKeys,
        Violation::SentAfterEnd,
        Violation::NotUndone,
        Violation::ParentOvertook,
        Violation::CompletedWhileBusy,
    ];
    assert_found(Semantics::new(3), AcceptedRisks::default(), faults);
}

#[test]
fn the_checks_find_unsafe_migrations_that_were_accepted() {
    let accepted = AcceptedRisks {
        order: true,
        keys: true,
        undo: true,
        ..AcceptedRisks::default()
    };
    assert_found(
        LATEST,
        accepted,
        vec![Violation::TwoKeys, Violation::Skipped],
    );
}
