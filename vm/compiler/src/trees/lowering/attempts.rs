//! Generates the instructions for `attempt`.
//!
//! The error handler is placed after the body. After either one finishes, execution continues behind the handler.

use vm::commands::instruction::{BlockKind, Instruction};
use vm::source::Span;

use super::assembler::Assembler;
use super::{LowerError, command};
use crate::trees::{Attempt, Operand, RetryPolicy};

/// Emits the `unless` predicate, which identifies non-retryable errors. Call this before emitting the command.
pub(super) fn unless(
    assembler: &mut Assembler<'_>,
    policy: Option<RetryPolicy>,
    span: Span,
) -> Result<(), LowerError> {
    if let Some(unless) = policy.and_then(|policy| policy.unless) {
        let predicate = assembler.operand(&Operand::Function(unless), span)?;
        assembler.emit(Instruction::RetryUnless { predicate }, span);
    }
    Ok(())
}

pub(super) fn attempt(
    assembler: &mut Assembler<'_>,
    attempt: &Attempt,
    span: Span,
) -> Result<(), LowerError> {
    unless(assembler, attempt.retry, span)?;
    let kind = BlockKind::Attempt {
        handle: attempt.handle,
        retry: attempt.retry.map(|policy| policy.retry),
        otherwise: None,
    };
    let block = assembler.open(kind, None, span, |block| Instruction::AttemptEnter {
        block,
    });
    assembler.emit(Instruction::AttemptBegin { block }, span);
    command(assembler, &attempt.body)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    let Some(then) = &attempt.otherwise else {
        return Ok(());
    };
    let handle = then.handle;
    let failure = assembler.begin(BlockKind::Failure { handle }, None);
    command(assembler, &then.command)?;
    assembler.close(Instruction::BlockBreak { block: failure }, span);
    assembler.exits_here(block);
    if let BlockKind::Attempt { otherwise, .. } = &mut assembler.code.blocks[block.0 as usize].kind
    {
        *otherwise = Some(failure);
    }
    Ok(())
}
