//! Lowers `parallel` and `race`.
//!
//! The block contains the join instruction followed by one inner block for each branch.

use vm::commands::instruction::{BlockKind, Instruction};
use vm::source::Span;

use super::assembler::Assembler;
use super::{LowerError, command};
use crate::trees::Command;

pub(super) fn parallel(
    assembler: &mut Assembler<'_>,
    race: bool,
    commands: &[Command],
    span: Span,
) -> Result<(), LowerError> {
    if commands.is_empty() {
        return Ok(());
    }
    let at = assembler.here() as usize;
    let block = assembler.open(BlockKind::Parallel { race }, None, span, |block| {
        Instruction::ParallelEnter {
            block,
            branches: Vec::new(),
        }
    });
    assembler.emit(Instruction::ParallelJoin { block }, span);
    let mut opened = Vec::with_capacity(commands.len());
    for element in commands {
        let branch = assembler.begin(BlockKind::Branch, None);
        command(assembler, element)?;
        assembler.close(Instruction::BranchEnd { block: branch }, element.span);
        opened.push(branch);
    }
    assembler.end();
    if let Instruction::ParallelEnter { branches, .. } = &mut assembler.code.instructions[at] {
        *branches = opened;
    }
    Ok(())
}
