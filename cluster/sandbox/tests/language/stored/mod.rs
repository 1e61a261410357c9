//! Tests the stored programs of async `act`: their language cases, and their released formats.

mod formats;

use std::path::{Path, PathBuf};

use stored_programs::Sources;
use vm::Program;

use crate::language::cases::Case;
use crate::language::pages::{check_pages, pages_in, run_text};
use crate::language::stored_runs::assert_constant_rounds;

const ARCHIVE: &str = "language";

/// Returns the pages in `tests/stored/lang`, whose cases have only `output` blocks.
pub(super) fn pages() -> Vec<PathBuf> {
    pages_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/stored/lang"))
}

pub(super) fn program(case: &Case) -> Program {
    let (entry, files) = case.sources();
    Sources::files(&entry, files).program(ARCHIVE)
}

#[test]
fn every_case_of_a_stored_program_passes() {
    check_pages(&pages(), |case| {
        let expectations = case.expectations.iter();
        Vec::from_iter(expectations.map(|(at, _)| (*at, run_text(case, &program(case)))))
    });
}

#[test]
fn lost_receives_leave_the_size_and_the_turn_cost_constant() {
    let text = "export const Test = act(async () => { for (;;) await Promise.race([receive(), sleep(10)]) });";
    assert_constant_rounds(&Sources::script("sample.js", text).program(ARCHIVE), 1024);
}
