//! A seeded property test of the migration of workflows and actors, and of stored programs.
//!
//! Each seed generates an order, starts one run for each of its waits, and migrates them all twice: with one to four
//! edits each time, or back to the first script. The oracle knows nothing of the checker. It compares the bank's ledger
//! with those of the scripts when QuickJS runs them from the start. An actor then takes another order, which must follow
//! the last script.
//!
//! `TROUPE_TEST_SEED=N` sets the first seed, and `TROUPE_TEST_CASES=N` the number of runs.

mod directed;
mod edits;
#[path = "../../../cluster/sandbox/tests/payments/random.rs"]
mod random;
mod reference;
mod script;
mod stored;
mod world;

use std::collections::BTreeMap;

use reference::{Ledger, Reference};
use script::Form;
use tests::budget::{first_seed, setting};
use world::{Move, Order, Origin, World};

/// The number of failures of each kind that are printed.
const EXAMPLES_MAX: u64 = 3;

/// The forms that the seeds of a test take in turn.
const FORMS: &[Form] = &[Form::Workflow, Form::Actor, Form::WorkflowClass];

/// Returns the amounts of each operation, such as `charge 3`.
fn by_operation(ledger: &Ledger) -> BTreeMap<&str, Vec<&str>> {
    let mut operations = BTreeMap::<_, Vec<_>>::new();
    for (operation, amount) in ledger.iter().filter_map(|entry| entry.split_once(':')) {
        operations.entry(operation).or_default().push(amount);
    }
    operations
}

/// After a warning, a run may have followed one script and then another. It must still pay everything once, or at
/// most once if it has stopped for an operator's decision.
fn is_a_mixture(order: &Order, references: &[Ledger]) -> bool {
    let actual = by_operation(&order.ledger);
    let references: Vec<_> = references.iter().map(by_operation).collect();
    let is_required = |operation: &&&str| {
        references
            .iter()
            .all(|ledger| ledger.contains_key(*operation))
    };
    references[0]
        .keys()
        .filter(is_required)
        .all(|operation| order.has_stopped || actual.contains_key(operation))
        && actual.iter().all(|(operation, amounts)| {
            let is_meant = *operation == "result"
                || references
                    .iter()
                    .any(|ledger| ledger.get(operation) == Some(amounts));
            let charge = operation
                .strip_prefix("refund")
                .map(|id| actual.get(&*format!("charge{id}")));
            is_meant && charge.is_none_or(|charged| charged == Some(amounts))
        })
}

fn is_right(world: &World, order: &Order, reference: &Reference, trusts_flags: bool) -> bool {
    if let Some(next) = &order.next_ledger
        && *next != reference.run(world.scripts.last().unwrap(), &order.config)
    {
        return false;
    }
    let scripts = order
        .versions
        .iter()
        .map(|version| &world.scripts[*version]);
    let references: Vec<Ledger> = scripts
        .map(|script| reference.run(script, &order.config))
        .collect();
    match order.moves.iter().map(|(moved, _)| *moved).max() {
        Some(Move::Accepted) if trusts_flags => true,
        Some(Move::Accepted | Move::Warned) => is_a_mixture(order, &references),
        _ => references.last() == Some(&order.ledger),
    }
}

/// Runs the orders of a seed.
type Runner = fn(u64) -> World;

fn form_of(seed: u64) -> Form {
    FORMS[seed as usize % FORMS.len()]
}

fn current(seed: u64) -> World {
    World::run(seed, form_of(seed), Origin::Compiler)
}

/// Checks at least `cases` runs, and continues while `extra` has items.
fn run(
    runner: Runner,
    first_seed: u64,
    cases: u64,
    trusts_flags: bool,
    mut extra: impl Iterator,
) -> BTreeMap<String, u64> {
    let (reference, mut counts) = (Reference::new(), BTreeMap::<String, u64>::new());
    for seed in first_seed.. {
        let world = runner(seed);
        for order in &world.orders {
            let mut labels = vec!["runs".to_owned()];
            if order.versions.len() > 1 {
                labels.push(format!("moved: {:?}", world.form));
            }
            if order.has_stopped {
                labels.push("stopped before a changed retry".to_owned());
            }
            labels.extend(
                order
                    .moves
                    .iter()
                    .map(|(moved, edit)| format!("{edit}: {moved:?}")),
            );
            labels.extend(
                (!is_right(&world, order, &reference, trusts_flags)).then(|| "wrong".to_owned()),
            );
            for label in labels {
                let is_failure = matches!(
                    label.as_str(),
                    "wrong" | "refactoring: Refused" | "refactoring: Accepted"
                );
                let count = counts.entry(label.clone()).or_default();
                *count += 1;
                if is_failure && trusts_flags && *count <= EXAMPLES_MAX {
                    println!("\nTROUPE_TEST_SEED={seed} TROUPE_TEST_CASES=1: {label}\n{order:?}");
                    for script in &world.scripts {
                        println!(
                            "{}{:?}",
                            script.files().concat(),
                            reference.run(script, &order.config)
                        );
                    }
                }
            }
        }
        if counts.get("runs") >= Some(&cases) && extra.next().is_none() {
            break;
        }
    }
    println!("{counts:#?}");
    counts
}

#[test]
fn no_run_moves_wrongly_and_refactorings_need_no_flags() {
    check_moves(current, FORMS, 50);
}

fn check_moves(runner: Runner, forms: &[Form], default_cases: u64) {
    let cases = setting("TROUPE_TEST_CASES").unwrap_or(default_cases);
    let counts = run(runner, first_seed(), cases, true, tests::budget::seeds(0));
    let count = |label: &str| counts.get(label).copied().unwrap_or(0);
    assert_eq!(count("wrong"), 0);
    let with_flags = count("refactoring: Refused") + count("refactoring: Accepted");
    // The runs of a seed share their edits, so the few new seeds of a short time give no rate.
    let is_small_sample = setting("TROUPE_TEST_SECONDS").is_some() && count("runs") < 1000;
    if is_small_sample {
        return;
    }
    assert!(
        with_flags * 19 <= count("refactoring: Silent"),
        "{counts:?}"
    );
    if cases >= default_cases {
        for form in forms {
            let moved = count(&format!("moved: {form:?}"));
            assert!(moved >= cases / 25, "too few moves of {form:?}: {counts:?}");
        }
    }
}

/// The edit moves some lines from a deposit that the run has paid to the final payment.
#[test]
fn a_workflow_does_not_follow_a_new_split_of_its_payment() {
    assert!(!run(current, 485_257_937_925, 1, true, 0..0).contains_key("wrong"));
}
