//! Tests stored programs in a shard.

mod metering;
mod restored_states;

use stored_programs::Sources;
use vm::Semantics;

use super::scripts::{activate, bench};
use super::*;

/// Returns the program that a cluster at this semantics version has stored for a script.
pub(super) fn program(text: &str, semantics: Semantics) -> vm::Program {
    Sources::script("a.js", text)
        .for_semantics(semantics)
        .program("shard")
}

pub(super) fn deploy(bench: &mut Bench, text: &str, semantics: Semantics) {
    activate(bench, &program(text, semantics));
}

/// Returns a shard at a semantics version that runs the stored program of a script.
pub(super) fn under(semantics: Semantics, text: &str) -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(semantics));
    deploy(&mut bench, text, semantics);
    bench
}

#[test]
fn a_standard_program_needs_semantics_4() {
    let text = "export const Counter = act(class { add() {} });";
    let program = bytes::Bytes::from(program(text, Semantics::new(4)).encode());
    let inspected = crate::program::inspect(&program, Semantics::new(3));
    assert_eq!(inspected.err().unwrap().code, "E-semantics");
    assert!(crate::program::inspect(&program, Semantics::new(4)).is_ok());

    let mut bench = bench(&[]);
    let install = Command::Install(Install { program });
    bench.one(Command::SetSemantics(Semantics::new(3)));
    assert_eq!(rejection(bench.one(install.clone())).code, "E-semantics");
    bench.one(Command::SetSemantics(Semantics::new(4)));
    assert_eq!(bench.one(install), Outcome::Done);
}
