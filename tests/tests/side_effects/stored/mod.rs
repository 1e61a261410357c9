//! The side effects of stored async workers of editions 1 and 2.

mod bugs;
mod case;
mod keys;
mod restores;
mod steps;
mod streams;

use vm::migration::AcceptedRisks;
use vm::semantics::LATEST;

use super::script::Form;
use super::{check_cases, describe, run, run_script};

/// The number of seeds whose scripts are stored. The faults come from any seed.
const CORPUS_SIZE: u64 = 100;

#[test]
fn no_async_worker_violates_a_guarantee() {
    check_cases(CORPUS_SIZE, |seed| {
        let script_seed = seed % CORPUS_SIZE;
        let form = [Form::UndoAfter, Form::UndoFirst][script_seed as usize % 2];
        run_script(script_seed, seed, form, LATEST, AcceptedRisks::default())
    });
}

/// A call that has lost a `Promise.race` resends its request while a child of its run is undoing a saga.
#[test]
fn a_resend_does_not_overtake_a_child() {
    let seed = 707_631_451_136;
    let world = run(seed, Form::UndoAfter, LATEST, AcceptedRisks::default());
    assert!(world.violations.is_empty(), "{}", describe(seed, &world));
}
