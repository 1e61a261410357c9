//! Lowers `waitFor`, `call`, `waitForValue` and `when`, whose blocks hold a received message.
//!
//! The second branch of `when` is placed after the first, and a timeout handler after the success handler. Whichever of
//! the two blocks runs, execution then continues after the second.

use vm::commands::instruction::{BlockIndex, BlockKind, Instruction, Timeout as Flat};
use vm::source::Span;

use super::assembler::Assembler;
use super::{LowerError, command};
use crate::trees::{Call, Timeout, UnmatchedPolicy, WaitFor, WaitForValue, When};

pub(super) fn wait_for(
    assembler: &mut Assembler<'_>,
    wait: &WaitFor,
    span: Span,
) -> Result<(), LowerError> {
    let predicate = assembler.operand(&wait.predicate, span)?;
    let handle = wait.then.handle;
    let timeout = wait.timeout.as_ref();
    if wait.others == UnmatchedPolicy::Keep {
        assembler.emit(Instruction::AwaitKeeps, span);
    }
    let at = assembler.here() as usize;
    if wait.others == UnmatchedPolicy::Drop {
        assembler.discarding_waits.push(at as u32);
    }
    let flat = timeout_operand(assembler, timeout, span)?;
    let block = assembler.open(BlockKind::Message { handle }, None, span, |block| {
        Instruction::BlockEnterAwait {
            block,
            predicate,
            otherwise: None,
            timeout: flat,
        }
    });
    if let Some(settle) = &wait.debounce {
        command(assembler, settle)?;
    }
    command(assembler, &wait.then.command)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    timeout_handler(assembler, at, block, timeout, span)
}

pub(super) fn call(
    assembler: &mut Assembler<'_>,
    call: &Call,
    span: Span,
) -> Result<(), LowerError> {
    let target = assembler.operand(&call.target, span)?;
    let message = assembler.operand(&call.message, span)?;
    let timeout = timeout_operand(assembler, call.timeout.as_ref(), span)?;
    super::attempts::unless(assembler, call.retry, span)?;
    let progress = call.progress.as_ref();
    let progress = progress.map(|progress| (progress, assembler.emit(Instruction::Noop, span)));
    let at = assembler.here() as usize;
    let retry = call.retry.map(|policy| policy.retry);
    let handle = call.then.handle;
    let block = assembler.open(BlockKind::Message { handle }, None, span, |block| {
        Instruction::ActorCall {
            block,
            target,
            message,
            timeout,
            retry,
        }
    });
    command(assembler, &call.then.command)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    if let Some((progress, before)) = progress {
        let handle = progress.handle;
        let inner = assembler.begin(BlockKind::Message { handle }, None);
        command(assembler, &progress.command)?;
        assembler.close(Instruction::BlockBreak { block: inner }, span);
        assembler.exits_to(inner, before as u32);
        assembler.exits_here(block);
        assembler.code.instructions[before] = Instruction::CallProgress { block: inner };
    }
    timeout_handler(assembler, at, block, call.timeout.as_ref(), span)
}

pub(super) fn wait_for_value(
    assembler: &mut Assembler<'_>,
    wait: &WaitForValue,
    span: Span,
) -> Result<(), LowerError> {
    let source = assembler.operand(&wait.source, span)?;
    let predicate = assembler.operand(&wait.predicate, span)?;
    let timeout = timeout_operand(assembler, wait.timeout.as_ref(), span)?;
    let at = assembler.here() as usize;
    let handle = wait.then.handle;
    let block = assembler.open(BlockKind::Message { handle }, None, span, |block| {
        Instruction::BlockEnterValue {
            block,
            source,
            predicate,
            timeout,
        }
    });
    command(assembler, &wait.then.command)?;
    assembler.close(Instruction::BlockBreak { block }, span);
    timeout_handler(assembler, at, block, wait.timeout.as_ref(), span)
}

/// Lowers the duration of a timeout. `timeout_handler` adds its block later.
fn timeout_operand(
    assembler: &mut Assembler<'_>,
    timeout: Option<&Timeout>,
    span: Span,
) -> Result<Option<Flat>, LowerError> {
    let Some(timeout) = timeout else {
        return Ok(None);
    };
    let milliseconds = assembler.operand(&timeout.milliseconds, span)?;
    Ok(Some(Flat {
        milliseconds,
        otherwise: None,
    }))
}

/// Lowers a timeout handler and records it in the wait instruction at index `at`.
fn timeout_handler(
    assembler: &mut Assembler<'_>,
    at: usize,
    block: BlockIndex,
    timeout: Option<&Timeout>,
    span: Span,
) -> Result<(), LowerError> {
    let Some(otherwise) = timeout.and_then(|timeout| timeout.otherwise.as_ref()) else {
        return Ok(());
    };
    let error = timeout.and_then(|timeout| timeout.error);
    let kind = error.map_or(BlockKind::Plain, |handle| BlockKind::Failure { handle });
    let timeout_handler = assembler.begin(kind, None);
    command(assembler, otherwise)?;
    assembler.close(
        Instruction::BlockBreak {
            block: timeout_handler,
        },
        span,
    );
    assembler.exits_here(block);
    if let Instruction::BlockEnterAwait {
        timeout: Some(timeout),
        ..
    }
    | Instruction::ActorCall {
        timeout: Some(timeout),
        ..
    }
    | Instruction::BlockEnterValue {
        timeout: Some(timeout),
        ..
    } = &mut assembler.code.instructions[at]
    {
        timeout.otherwise = Some(timeout_handler);
    }
    Ok(())
}

pub(super) fn when(
    assembler: &mut Assembler<'_>,
    when: &When,
    span: Span,
) -> Result<(), LowerError> {
    let (matched, otherwise) = (&when.matched, &when.otherwise);
    let predicate = assembler.operand(&when.predicate, span)?;
    let at = assembler.here() as usize;
    if when.discards_others {
        assembler.discarding_waits.push(at as u32);
    }
    let first = assembler.open(
        BlockKind::Message {
            handle: matched.handle,
        },
        None,
        span,
        |block| Instruction::BlockEnterAwait {
            block,
            predicate,
            otherwise: None,
            timeout: None,
        },
    );
    command(assembler, &matched.command)?;
    assembler.close(Instruction::BlockBreak { block: first }, span);
    let second = assembler.begin(
        BlockKind::Message {
            handle: otherwise.handle,
        },
        None,
    );
    command(assembler, &otherwise.command)?;
    assembler.close(Instruction::BlockBreak { block: second }, span);
    assembler.exits_here(first);
    set_otherwise(&mut assembler.code.instructions[at], second);
    Ok(())
}

fn set_otherwise(instruction: &mut Instruction, second: BlockIndex) {
    if let Instruction::BlockEnterAwait { otherwise, .. } = instruction {
        *otherwise = Some(second);
    }
}
