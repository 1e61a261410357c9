//! Tests stored programs in a shard.

use stored_programs::Sources;
use vm::Semantics;

use super::scripts::bench;
use super::*;

/// Returns the program that a cluster at this semantics version has stored for a script.
pub(super) fn program(text: &str, semantics: Semantics) -> vm::Program {
    Sources::script("a.js", text)
        .for_semantics(semantics)
        .program("shard")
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
