//! Tests of the bytecode verifier.

use super::*;
use crate::data::FunctionIndex;
use crate::source::Source;

fn code(instructions: Vec<Instruction>) -> Code {
    let function = Function {
        slots: 1,
        instructions,
        ..Function::default()
    };
    Code {
        sources: Source::new("a.js", "").into(),
        functions: vec![function],
        ..Code::default()
    }
}

#[test]
fn sound_code_is_accepted_and_measured() {
    let mut code = code(vec![
        Instruction::Integer(1),
        Instruction::Duplicate,
        Instruction::Add,
        Instruction::Return,
    ]);
    verify(&mut code).unwrap();
    assert_eq!(code.functions[0].stack_max, 2);
}

#[test]
fn unsound_code_is_rejected() {
    use Instruction::*;
    for instructions in [
        vec![],
        vec![Add, Return],
        vec![Integer(1)],
        vec![Jump(9)],
        vec![GetSlot(1), Return],
        vec![Constant(0), Return],
        vec![Closure(5), Return],
        vec![GetProperty(0), Return],
        vec![
            GetCapture {
                capture: 0,
                name: 0,
            },
            Return,
        ],
        // A loop that pushes in each iteration.
        vec![Integer(1), Jump(0)],
        vec![PopHandler, Undefined, Return],
        // One path pushes more than the other.
        vec![True, JumpIfFalse(3), True, True, Return],
    ] {
        assert!(
            verify(&mut code(instructions.clone())).is_err(),
            "{instructions:?}"
        );
    }
}

#[test]
fn captured_values_are_checked() {
    let mut code = code(vec![Instruction::Undefined, Instruction::Return]);
    code.cells
        .push(Data::function(FunctionIndex(7), Vec::new()).unwrap());
    assert_eq!(verify(&mut code), Err(VerifyError::Constant));
}
