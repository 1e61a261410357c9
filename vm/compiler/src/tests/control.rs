//! Tests that the verifier rejects malformed control code for `forEach`, branches, attempts, sagas and timeouts.

use vm::commands::code::ControlCode;
use vm::commands::instruction::{
    BlockIndex, BlockKind, Handle, Instruction, Operand, OperandIndex,
};
use vm::commands::verify::verify;
use vm::limits::BuildLimits;
use vm::source::Source;

const B0: BlockIndex = BlockIndex(0);

/// Compiles a worker whose root is `command`.
fn code_of(command: &str) -> ControlCode {
    let script = format!("export const Worker = act((self, {{ outbox, fail }}) => {command})");
    let compiled =
        crate::compile(&Source::new("worker.js", script), &BuildLimits::default()).unwrap();
    compiled.program.workers().next().unwrap().code.clone()
}

fn verify_error(command: &str, change: impl FnOnce(&mut ControlCode)) -> String {
    let mut code = code_of(command);
    verify(&code, 1).unwrap();
    change(&mut code);
    verify(&code, 1).unwrap_err().to_string()
}

#[test]
fn branches_must_be_inside_their_parallel() {
    const PARALLEL: &str = "parallel([send(outbox, 1), send(outbox, 2)])";
    let missing = verify_error(PARALLEL, |code| {
        let Instruction::ParallelEnter { branches, .. } = &mut code.instructions[0] else {
            panic!("expected `ParallelEnter` as the first instruction");
        };
        branches.pop();
    });
    assert!(missing.contains("branches differ"), "{missing}");
    let outside = verify_error(PARALLEL, |code| code.instructions[1] = Instruction::Noop);
    assert!(
        outside.contains("join") || outside.contains("branches"),
        "{outside}"
    );
    let wrong = verify_error(PARALLEL, |code| {
        code.instructions[3] = Instruction::BranchEnd {
            block: BlockIndex(2),
        };
    });
    assert!(wrong.contains("last instruction of its branch"), "{wrong}");
    let left = verify_error(PARALLEL, |code| {
        code.instructions[3] = Instruction::BlockBreak {
            block: BlockIndex(1),
        };
    });
    assert!(left.contains("another kind"), "{left}");
    let plain = verify_error(PARALLEL, |code| code.blocks[1].kind = BlockKind::Plain);
    assert!(plain.contains("branch"), "{plain}");
}

#[test]
fn attempts_must_start_with_attempt_begin() {
    const ATTEMPT: &str = "attempt(fail(1), { otherwise: error => send(outbox, error) })";
    let skipped = verify_error(ATTEMPT, |code| code.instructions[1] = Instruction::Noop);
    assert!(
        skipped.contains("does not start with `AttemptBegin`"),
        "{skipped}"
    );
    let elsewhere = verify_error(ATTEMPT, |code| {
        code.instructions[2] = Instruction::AttemptBegin { block: B0 };
    });
    assert!(
        elsewhere.contains("not the first instruction of an attempt"),
        "{elsewhere}"
    );
    let itself = verify_error(ATTEMPT, |code| {
        if let BlockKind::Attempt { otherwise, .. } = &mut code.blocks[0].kind {
            *otherwise = Some(B0);
        }
    });
    assert!(itself.contains("another kind"), "{itself}");
    let read = verify_error(ATTEMPT, |code| {
        let BlockKind::Attempt { handle, .. } = code.blocks[0].kind else {
            panic!("the first block is the attempt");
        };
        code.operands.push(Operand::Handle(handle));
        let error = OperandIndex(code.operands.len() as u32 - 1);
        code.instructions[2] = Instruction::TaskFail { error };
    });
    assert!(read.contains("wrong kind"), "{read}");
}

#[test]
fn undos_must_be_inside_their_saga_and_not_jump_out() {
    const SAGA: &str =
        "sequence(({ done }) => [saga(compensate(send(outbox, 1), send(outbox, 2))), done()])";
    let undo = BlockIndex(2);
    let other = verify_error(SAGA, |code| {
        code.blocks[2].kind = BlockKind::Undo { saga: B0 }
    });
    assert!(other.contains("saga"), "{other}");
    let endless = verify_error(SAGA, |code| {
        code.instructions[5] = Instruction::BlockBreak { block: B0 };
    });
    assert!(
        endless.contains("not open") || endless.contains("lacks `UndoEnd`"),
        "{endless}"
    );
    let leaves = verify_error(SAGA, |code| {
        code.instructions[4] = Instruction::BlockBreak {
            block: BlockIndex(1),
        };
    });
    assert!(leaves.contains("not open"), "{leaves}");
    let left = verify_error(SAGA, |code| {
        code.instructions[4] = Instruction::BlockBreak { block: undo };
    });
    assert!(left.contains("another kind"), "{left}");
    let early = verify_error(SAGA, |code| {
        code.instructions[4] = Instruction::UndoEnd { undo };
    });
    assert!(early.contains("last instruction of its undo"), "{early}");
}

#[test]
fn for_each_instructions_require_a_for_each_block() {
    const EACH: &str = "forEach([1], item => send(outbox, item))";
    let endless = verify_error(EACH, |code| {
        code.instructions[2] = Instruction::LoopContinue { block: B0 };
    });
    assert!(endless.contains("another kind"), "{endless}");
    let other = verify_error(EACH, |code| {
        code.blocks[0].kind = BlockKind::State {
            handle: Handle(0),
            name: None,
        };
    });
    assert!(other.contains("another kind"), "{other}");
}

#[test]
fn timeout_handlers_must_be_siblings_of_their_wait() {
    const WAIT: &str =
        "sequence(({ done }) => [waitFor(m => m, { timeout: 1, otherwise: done() }), noop()])";
    let find_timeout = |code: &mut ControlCode| {
        let mut instructions = code.instructions.iter_mut();
        let found = instructions.find_map(|instruction| match instruction {
            Instruction::BlockEnterAwait {
                timeout: Some(timeout),
                ..
            } => Some(timeout),
            _ => None,
        });
        *found.unwrap()
    };
    let mut code = code_of(WAIT);
    let timeout = find_timeout(&mut code);
    let elsewhere = verify_error(WAIT, |code| {
        for instruction in &mut code.instructions {
            if let Instruction::BlockEnterAwait { timeout, .. } = instruction {
                *timeout = Some(vm::commands::instruction::Timeout {
                    otherwise: Some(B0),
                    milliseconds: timeout.unwrap().milliseconds,
                });
            }
        }
    });
    assert!(elsewhere.contains("has another parent"), "{elsewhere}");
    assert!(timeout.otherwise.is_some());
    let missing = verify_error(WAIT, |code| {
        for instruction in &mut code.instructions {
            if let Instruction::BlockEnterAwait {
                timeout: Some(timeout),
                ..
            } = instruction
            {
                timeout.milliseconds = OperandIndex(99);
            }
        }
    });
    assert!(missing.contains("operand"), "{missing}");
}
