//! The charges of a released semantics version never change, because they decide where past turns were divided.
//!
//! The program is stored, so that only the VM affects the results. A new cost needs a predicate of the newest version.

use vm::{
    Address, Data, Identity, Input, Limits, Outcome, Program, Semantics, TurnContext, Worker,
};

use crate::test_support::turn_context;

#[test]
fn version_6_keeps_its_charges() {
    let limits = Limits::default();
    let stored = include_bytes!("../../../../tests/formats/costs-semantics-6/program.bin");
    let program = Program::decode(stored, &limits).unwrap();
    let context = TurnContext {
        semantics: Semantics::new(6),
        ..turn_context(0, &limits)
    };
    let expected = include_str!("../../../../tests/formats/costs-semantics-6/expected.txt");
    let mut actual = String::new();
    for line in expected.lines() {
        let (probe, _) = line.split_once(':').unwrap();
        let identity = Identity {
            address: Address::keyed("Probe", probe),
            run: [1; 16],
        };
        let mut worker = Worker::new(&program, "Probe", identity).unwrap();
        let input = Input::Start {
            config: Data::text(probe),
            outbox: None,
        };
        let turn = vm::turn(&program, &mut worker, input, &context);
        assert!(
            matches!(turn.outcome, Outcome::Completed { .. }),
            "{probe}: {:?}",
            turn.outcome
        );
        actual += &format!(
            "{probe}: {} instructions, {} bytes\n",
            turn.used.instructions, turn.used.allocated_bytes
        );
    }
    assert_eq!(actual, expected);
}
