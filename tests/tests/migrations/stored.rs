//! Migrates the runs of stored programs: between async workers, and from retried functions to newly compiled code.

use super::script::Form;
use super::world::{Origin, World};
use super::{FORMS, check_moves, form_of, run};

/// The number of seeds whose async workers are stored. Their edits depend on the run, so other seeds repeat these.
const ASYNC_SEEDS: u64 = 40;
/// The number of stored scripts that retry functions, which is a multiple of the number of forms.
const FIRST_SCRIPTS: u64 = 6;

fn of_async_workers(seed: u64) -> World {
    World::run(seed, Form::Act, Origin::Archive)
}

#[test]
fn no_async_worker_moves_wrongly() {
    check_moves(
        |seed| of_async_workers(seed % ASYNC_SEEDS),
        &[Form::Act],
        300,
    );
}

#[test]
fn no_run_moves_wrongly_from_retried_functions() {
    let runner = |seed| {
        let script_seed = seed % FIRST_SCRIPTS;
        World::run(
            seed,
            form_of(seed),
            Origin::FirstFromArchive { script_seed },
        )
    };
    check_moves(runner, FORMS, 40);
}

#[test]
fn the_oracle_finds_the_wrong_moves_that_flags_allow() {
    assert!(run(of_async_workers, 0, 100, false, 0..0).contains_key("wrong"));
}

/// After its first migration, a replay of this run on its own program pairs its open call with an earlier wait.
#[test]
fn a_wrong_replay_of_the_current_program_excuses_no_difference() {
    assert!(!run(of_async_workers, 3473, 1, true, 0..0).contains_key("wrong"));
}

/// The edit moves a payment and makes it smaller, so that a later one would pay for some of its lines again.
#[test]
fn a_request_that_has_moved_and_changed_counts_as_changed() {
    assert!(!run(of_async_workers, 4712, 1, true, 0..0).contains_key("wrong"));
}
