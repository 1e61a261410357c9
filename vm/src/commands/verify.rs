//! Verifies control code before it runs.
//!
//! Verified code has no index out of range, never leaves a block that is not open, and uses handles only inside their
//! blocks. `bytecode::verify` checks the functions in its operands.

mod checker;
mod nesting;

use super::instruction::{Block, BlockIndex, BlockKind, Handle, Instruction, Operand};
use crate::commands::code::{ControlCode, Layout};
use checker::Checker;

/// Invalid control code. This indicates a compiler bug or corruption, never an error in a script.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("control code at instruction {instruction}: {problem}")]
pub struct ControlError {
    /// The index of the invalid instruction.
    pub instruction: u32,
    /// The problem.
    pub problem: &'static str,
}

/// The maximum nesting depth of operands. The compiler stays below it.
pub const OPERAND_DEPTH_MAX: u32 = 256;

/// Checks the code of one worker of a program with `worker_count` workers.
pub fn verify(code: &ControlCode, worker_count: usize) -> Result<Layout, ControlError> {
    let count = code.instructions.len();
    if count == 0 || count >= u32::MAX as usize || code.spans.len() != count {
        return Err(error(
            0,
            "there are no instructions, or their number differs from that of the spans",
        ));
    }
    let handles = handles(code)?;
    let recorded = super::rules::recorded(&code.instructions, &code.operands);
    let mut layout = Layout {
        innermost: Vec::with_capacity(count),
        handles,
        rules: super::rules::TreeRules::of(recorded),
        is_strict: !recorded.is_empty(),
        accumulates: false,
    };
    check_blocks(code)?;
    check_operands(&code.operands)?;
    let mut open: Vec<BlockIndex> = Vec::new();
    for at in 0..count as u32 {
        while open.last().is_some_and(|block| end_of(code, *block) <= at) {
            open.pop();
        }
        for opened in opened_at(code, at) {
            if code.blocks[opened.0 as usize].parent != open.last().copied() {
                return Err(error(at, "a block is not nested in its parent"));
            }
            open.push(opened);
        }
        layout.innermost.push(open.last().copied());
    }
    for at in 0..count as u32 {
        Checker {
            code,
            layout: &layout,
            worker_count,
            at,
        }
        .check()?;
    }
    layout.accumulates = layout.rules.is_some() && code.accumulates(&layout);
    Ok(layout)
}

fn error(instruction: u32, problem: &'static str) -> ControlError {
    ControlError {
        instruction,
        problem,
    }
}

fn end_of(code: &ControlCode, block: BlockIndex) -> u32 {
    code.blocks
        .get(block.0 as usize)
        .map_or(0, |block| block.end)
}

/// Iterates over the blocks that start at an instruction, outermost first. Blocks are sorted by their start.
fn opened_at(code: &ControlCode, at: u32) -> impl Iterator<Item = BlockIndex> {
    let first = code.blocks.partition_point(|block| block.start < at);
    let last = code.blocks.partition_point(|block| block.start <= at);
    (first..last).map(|index| BlockIndex(index as u32))
}

fn handles(code: &ControlCode) -> Result<Vec<(Handle, BlockIndex)>, ControlError> {
    let indexed = code.blocks.iter().enumerate();
    let mut handles: Vec<(Handle, BlockIndex)> = indexed
        .filter_map(|(index, block)| {
            block
                .kind
                .handle()
                .map(|handle| (handle, BlockIndex(index as u32)))
        })
        .collect();
    handles.sort_unstable();
    if handles.windows(2).any(|pair| pair[0].0 == pair[1].0) {
        return Err(error(0, "a handle belongs to two blocks"));
    }
    Ok(handles)
}

fn check_blocks(code: &ControlCode) -> Result<(), ControlError> {
    let count = code.instructions.len() as u32;
    let mut start = 0;
    for (index, block) in code.blocks.iter().enumerate() {
        // The instruction that enters a block precedes its start, and the one that leaves it is its last.
        let ordered = 0 < block.start && start <= block.start && block.start < block.end;
        if !ordered || block.end > count || block.exit >= count {
            return Err(error(
                block.start,
                "a block is empty or ends outside the code",
            ));
        }
        start = block.start;
        check_parent(code, index, block)?;
        let last = &code.instructions[block.end as usize - 1];
        let leaves = matches!(
            last,
            Instruction::BlockBreak { .. }
                | Instruction::LoopContinue { .. }
                | Instruction::LoopExit { .. }
                | Instruction::BranchEnd { .. }
                | Instruction::EachNext { .. }
                | Instruction::ItemEnd { .. }
                | Instruction::UndoEnd { .. }
        );
        if !leaves {
            return Err(error(
                block.end - 1,
                "a block does not end with an instruction that leaves it",
            ));
        }
    }
    match code.instructions.last() {
        Some(Instruction::TaskComplete { .. } | Instruction::TaskFail { .. }) => Ok(()),
        _ => Err(error(
            count - 1,
            "the last instruction is not the end of the run",
        )),
    }
}

fn check_parent(code: &ControlCode, index: usize, block: &Block) -> Result<(), ControlError> {
    let Some(parent) = block.parent else {
        return if block.kind.is_branch() {
            Err(error(block.start, "a branch is outside a parallel block"))
        } else if block.base == 0 {
            Ok(())
        } else {
            Err(error(block.start, "an outermost block has a wrong base"))
        };
    };
    let Some(outer) = code
        .blocks
        .get(parent.0 as usize)
        .filter(|_| (parent.0 as usize) < index)
    else {
        return Err(error(block.start, "a block comes before its parent"));
    };
    let base = outer.base + u32::from(outer.kind.handle().is_some());
    if block.start < outer.start || block.end > outer.end || block.base != base {
        return Err(error(
            block.start,
            "a block's range or base does not match its parent",
        ));
    }
    let is_of_its_kind = match outer.kind {
        BlockKind::Parallel { .. } => block.kind == BlockKind::Branch,
        BlockKind::Items { .. } => matches!(block.kind, BlockKind::Item { .. }),
        _ => !block.kind.is_branch(),
    };
    if !is_of_its_kind {
        return Err(error(
            block.start,
            "a branch is outside a parallel block, or a parallel block contains something other than branches",
        ));
    }
    Ok(())
}

/// Checks that operands refer only to earlier ones, which rules out cycles, and that their depth is bounded.
fn check_operands(operands: &[Operand]) -> Result<(), ControlError> {
    let mut depths: Vec<u32> = Vec::with_capacity(operands.len());
    for operand in operands {
        let mut depth = 1;
        for part in operand.parts() {
            let Some(inner) = depths.get(part.0 as usize) else {
                return Err(error(0, "an operand comes before its parts"));
            };
            depth = depth.max(inner + 1);
        }
        if depth > OPERAND_DEPTH_MAX {
            return Err(error(0, "an operand is nested too deeply"));
        }
        depths.push(depth);
    }
    Ok(())
}

#[cfg(test)]
mod tests;
