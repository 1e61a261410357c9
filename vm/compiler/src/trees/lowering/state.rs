//! Lowers `withState`, `modifyState` and `spawn`.
//!
//! A block holds a state or a child's address, which is dropped when the block exits.

use vm::commands::instruction::{BlockKind, Handle, Instruction};
use vm::source::Span;

use super::assembler::Assembler;
use super::{LowerError, command};
use crate::trees::{ChildEnd, Command, Operand, Spawn, Version};

/// Emits the version number of a state, if the script declares one. Call this before opening the state's block.
pub(super) fn version(
    assembler: &mut Assembler<'_>,
    version: Option<&Version>,
    span: Span,
) -> Result<(), LowerError> {
    let Some(version) = version else {
        return Ok(());
    };
    let migrate = version.migrate.as_ref();
    let migrate = migrate.map(|migrate| assembler.operand(migrate, span));
    let migrate = migrate.transpose()?;
    let number = version.number;
    assembler.emit(Instruction::StateVersion { number, migrate }, span);
    Ok(())
}

pub(super) fn with_state(
    assembler: &mut Assembler<'_>,
    initial: &Operand,
    (handle, name): (Handle, Option<String>),
    body: &Command,
    span: Span,
) -> Result<(), LowerError> {
    let initial = assembler.operand(initial, span)?;
    let block = assembler.open(BlockKind::State { handle, name }, None, span, |block| {
        Instruction::BlockEnterState { block, initial }
    });
    command(assembler, body)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    Ok(())
}

pub(super) fn modify(
    assembler: &mut Assembler<'_>,
    handle: Handle,
    updater: &Operand,
    message: Option<Handle>,
    span: Span,
) -> Result<(), LowerError> {
    assembler.check_handle(handle, span)?;
    if let Some(message) = message {
        assembler.check_handle(message, span)?;
    }
    let updater = assembler.operand(updater, span)?;
    assembler.emit(
        Instruction::StateUpdate {
            handle,
            updater,
            message,
        },
        span,
    );
    Ok(())
}

pub(super) fn spawn(
    assembler: &mut Assembler<'_>,
    spawn: &Spawn,
    span: Span,
) -> Result<(), LowerError> {
    let config = assembler.operand(&spawn.config, span)?;
    let (worker, watch, handle) = (spawn.worker, spawn.watch, spawn.then.handle);
    let opening = |block| match spawn.end {
        Some(_) => Instruction::ActorRun {
            block,
            worker,
            config,
        },
        None => Instruction::ActorSpawn {
            block,
            worker,
            config,
            watch,
        },
    };
    let block = assembler.open(BlockKind::Child { handle }, None, span, opening);
    command(assembler, &spawn.then.command)?;
    if let Some(end) = &spawn.end {
        child_end(assembler, handle, end, span)?;
    }
    assembler.close(Instruction::BlockBreak { block }, span);
    Ok(())
}

/// Lowers the wait for a child's result. The failure handler is placed after the result handler.
fn child_end(
    assembler: &mut Assembler<'_>,
    child: Handle,
    end: &ChildEnd,
    span: Span,
) -> Result<(), LowerError> {
    let timeout = end.timeout.as_ref();
    let timeout = timeout.map(|timeout| assembler.operand(timeout, span));
    let timeout = timeout.transpose()?;
    let at = assembler.here() as usize;
    let handle = end.result.handle;
    let block = assembler.open(BlockKind::Message { handle }, None, span, |block| {
        Instruction::BlockEnterResult {
            block,
            child,
            timeout,
            otherwise: None,
        }
    });
    command(assembler, &end.result.command)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    let Some(failed) = &end.otherwise else {
        return Ok(());
    };
    let handle = failed.handle;
    let failure = assembler.begin(BlockKind::Failure { handle }, None);
    command(assembler, &failed.command)?;
    assembler.close(Instruction::BlockBreak { block: failure }, span);
    assembler.exits_here(block);
    if let Instruction::BlockEnterResult { otherwise, .. } = &mut assembler.code.instructions[at] {
        *otherwise = Some(failure);
    }
    Ok(())
}
