//! Lowers `saga` and `compensate`.
//!
//! An undo is placed after its step and skipped during normal execution. It cannot jump to an enclosing block.

use vm::commands::instruction::{BlockKind, Handle, Instruction};
use vm::source::Span;

use super::assembler::Assembler;
use super::{LowerError, command};
use crate::trees::Command;

pub(super) fn saga(
    assembler: &mut Assembler<'_>,
    (handle, body): (Handle, &Command),
    span: Span,
) -> Result<(), LowerError> {
    let block = assembler.open(BlockKind::Saga { handle }, None, span, |block| {
        Instruction::SagaEnter { block }
    });
    command(assembler, body)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    Ok(())
}

pub(super) fn compensate(
    assembler: &mut Assembler<'_>,
    body: &Command,
    undo: &Command,
    span: Span,
) -> Result<(), LowerError> {
    let saga = assembler.saga(span)?;
    command(assembler, body)?;
    let block = assembler.open(BlockKind::Undo { saga }, None, span, |undo| {
        Instruction::UndoRecord { undo }
    });
    command(assembler, undo)?;
    assembler.close(Instruction::UndoEnd { undo: block }, span);
    Ok(())
}
