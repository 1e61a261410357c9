//! The same payments, beginning on stored programs that retry the functions of their steps.

use std::collections::BTreeMap;

use stored_programs::Sources;
use vm::Program;

use super::world::{self, Programs};
use super::{PROGRAMS_PER_SEED, check};
use crate::payments::driver::ENTRY;

/// The number of stored scripts.
const SCRIPTS: u64 = 2;

fn stored(files: &BTreeMap<String, String>) -> Program {
    Sources::files(ENTRY, files.clone()).program("retried-functions")
}

#[test]
fn retried_functions_pay_as_intended() {
    let source = Programs {
        scripts: SCRIPTS,
        first: stored,
        fixed: stored,
    };
    check(source, SCRIPTS * PROGRAMS_PER_SEED);
}

#[test]
fn orders_pay_as_intended_when_a_deploy_changes_the_rules() {
    let source = Programs {
        scripts: SCRIPTS,
        first: stored,
        fixed: world::compile,
    };
    check(source, SCRIPTS * PROGRAMS_PER_SEED);
}
