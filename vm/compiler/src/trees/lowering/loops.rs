//! Lowers `whileLoop`, `forEach`, `loop.break()`, `loop.continue()` and `done()`.

use vm::commands::instruction::{BlockKind, Handle, Instruction};
use vm::source::Span;

use super::assembler::Assembler;
use super::{LowerError, command};
use crate::trees::{Command, ConcurrentEach, Label, Operand};

pub(super) fn while_loop(
    assembler: &mut Assembler<'_>,
    label: Label,
    body: &Command,
    span: Span,
) -> Result<(), LowerError> {
    let block = assembler.open(BlockKind::Loop, Some(label), span, |block| {
        Instruction::LoopEnter { block }
    });
    command(assembler, body)?;
    assembler.close(Instruction::LoopContinue { block }, span);
    Ok(())
}

/// Lowers a sequential `forEach` that collects no results.
pub(super) fn for_each(
    assembler: &mut Assembler<'_>,
    items: &Operand,
    (handle, body): (Handle, &Command),
    span: Span,
) -> Result<(), LowerError> {
    let items = assembler.operand(items, span)?;
    let block = assembler.open(BlockKind::Each { handle }, None, span, |block| {
        Instruction::EachEnter { block, items }
    });
    command(assembler, body)?;
    assembler.close(Instruction::EachNext { block }, span);
    Ok(())
}

/// Lowers a `forEach` with concurrency or results. The `results` handler is placed after the item body.
pub(super) fn concurrent_each(
    assembler: &mut Assembler<'_>,
    each: &ConcurrentEach,
    span: Span,
) -> Result<(), LowerError> {
    let items = assembler.operand(&each.items, span)?;
    let kind = BlockKind::Items {
        handle: each.all,
        at_most: each.at_most,
        results: None,
    };
    let block = assembler.open(kind, None, span, |block| Instruction::ItemsEnter {
        block,
        items,
    });
    let join = assembler.emit(Instruction::Noop, span);
    let handle = each.item.handle;
    let item = assembler.begin(BlockKind::Item { handle }, Some(each.label));
    assembler.code.instructions[join] = Instruction::ItemsJoin { block, item };
    command(assembler, &each.item.command)?;
    let end = Instruction::ItemEnd {
        block: item,
        result: None,
    };
    assembler.close(end, span);
    assembler.exits_to(item, join as u32);
    assembler.end();
    let Some(then) = &each.results else {
        return Ok(());
    };
    let handle = then.handle;
    let results_block = assembler.begin(BlockKind::Message { handle }, None);
    command(assembler, &then.command)?;
    assembler.close(
        Instruction::BlockBreak {
            block: results_block,
        },
        span,
    );
    assembler.exits_here(block);
    if let BlockKind::Items { results, .. } = &mut assembler.code.blocks[block.0 as usize].kind {
        *results = Some(results_block);
    }
    Ok(())
}

/// Lowers `done(value)`, which finishes the current item of a `forEach` with a result.
pub(super) fn item_done(
    assembler: &mut Assembler<'_>,
    label: Label,
    result: &Operand,
    span: Span,
) -> Result<(), LowerError> {
    let block = assembler.labelled(label, span)?;
    let result = Some(assembler.operand(result, span)?);
    assembler.emit(Instruction::ItemEnd { block, result }, span);
    Ok(())
}

/// Lowers `loop.break()` and the `done()` of a sequence.
pub(super) fn break_block(
    assembler: &mut Assembler<'_>,
    label: Label,
    span: Span,
) -> Result<(), LowerError> {
    let block = assembler.labelled(label, span)?;
    let is_loop = assembler.is_loop(block);
    let instruction = if is_loop {
        Instruction::LoopExit { block }
    } else {
        Instruction::BlockBreak { block }
    };
    assembler.emit(instruction, span);
    Ok(())
}

pub(super) fn continue_loop(
    assembler: &mut Assembler<'_>,
    label: Label,
    span: Span,
) -> Result<(), LowerError> {
    let block = assembler.labelled(label, span)?;
    assembler.emit(Instruction::LoopContinue { block }, span);
    Ok(())
}
