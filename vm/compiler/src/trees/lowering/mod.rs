//! Lowers (converts) a worker's command tree to the control instructions that the VM runs.
//!
//! Block nesting determines the position of each handle on the value stack. Handles and labels used outside their
//! blocks are rejected here.

mod assembler;
mod attempts;
mod branches;
mod loops;
mod operands;
mod parallel;
mod sagas;
mod simple;
mod state;
mod waits;

use vm::commands::instruction::{Handle, Instruction};
use vm::data::Data;
use vm::source::Span;

use crate::trees::{Call, Command, CommandKind, Continuation, Label, Operand, Prologue};
use assembler::{Assembler, Lowered};

/// An error in a command tree.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LowerError {
    /// A handle is used outside its block.
    #[error("the handle is used outside its block")]
    HandleOutside { span: Span, handle: Handle },
    /// `done()`, `loop.break()` or `loop.continue()` outside its sequence or loop.
    #[error("the command refers to a sequence or loop that does not enclose it")]
    LabelOutside { span: Span, label: Label },
    /// `compensate` outside a saga.
    #[error("`compensate` is used outside a saga")]
    SagaOutside { span: Span },
    /// The undo command of a saga step jumps to a sequence or loop outside that undo command.
    #[error("an undo cannot jump to an enclosing sequence or loop")]
    LeavesUndo { span: Span },
}

/// Lowers a worker's root command. `functions` are those of its module, and `span` is the worker's declaration.
pub(crate) fn lower(
    (root, prologue): (&Command, &Prologue),
    functions: &[Data],
    span: Span,
) -> Result<Lowered, LowerError> {
    let mut assembler = Assembler::new(functions);
    if let Some(unless) = prologue.unless {
        let predicate = assembler.operand(&Operand::Function(unless), span)?;
        assembler.emit(Instruction::RestartUnless { predicate }, span);
    }
    for (name, function) in &prologue.queries {
        let name = assembler.operand(&Operand::Value(Data::text(name.as_str())), span)?;
        let function = assembler.operand(&Operand::Function(*function), span)?;
        assembler.emit(Instruction::Query { name, function }, span);
    }
    if let Some(labels) = prologue.labels {
        let function = assembler.operand(&Operand::Function(labels), span)?;
        assembler.emit(Instruction::Labels { function }, span);
    }
    if let Some(config) = &prologue.config {
        let config = assembler.operand(&Operand::Value(config.clone()), span)?;
        assembler.emit(Instruction::UsualConfig { config }, span);
    }
    if let Some(names) = &prologue.later_names {
        assembler.emit(Instruction::Names(names.clone()), span);
    }
    if let Some(version) = prologue.version {
        assembler.emit(Instruction::Version(version), span);
    }
    if let Some(factor) = prologue.budget {
        assembler.emit(Instruction::Budget(factor), span);
    }
    if let Some(fields) = &prologue.fields {
        assembler.emit(Instruction::Fields(Box::new(fields.clone())), span);
    }
    if let Some(options) = prologue.timeouts {
        assembler.emit(Instruction::Timeouts(options), span);
    }
    if let Some((handle, rule)) = &prologue.limit {
        waits::call(&mut assembler, &limiter_call(*handle, rule, span), span)?;
    }
    command(&mut assembler, root)?;
    let result = assembler.operand(&Operand::Value(Data::Undefined), span)?;
    assembler.emit(Instruction::TaskComplete { result }, span);
    Ok(assembler.finish())
}

/// Builds the call with which each run of a worker that has a `limit` option waits for the limiter to admit it.
fn limiter_call(handle: Handle, rule: &Data, span: Span) -> Call {
    let kind = CommandKind::Noop;
    let command = Box::new(Command { kind, span });
    Call {
        target: Operand::Limiter,
        message: Operand::Value(rule.clone()),
        then: Continuation { handle, command },
        timeout: None,
        retry: None,
        progress: None,
    }
}

fn command(assembler: &mut Assembler<'_>, command: &Command) -> Result<(), LowerError> {
    let span = command.span;
    match &command.kind {
        CommandKind::WaitForValue(wait) => waits::wait_for_value(assembler, wait, span),
        CommandKind::React { function } => simple::react(assembler, *function, span),
        CommandKind::Noop => Ok(()),
        CommandKind::Tasks(tasks) => simple::run_tasks(assembler, tasks, span),
        CommandKind::Sequence { exit, body } => branches::sequence(assembler, *exit, body, span),
        CommandKind::Break { label } => loops::break_block(assembler, *label, span),
        CommandKind::Continue { label } => loops::continue_loop(assembler, *label, span),
        CommandKind::While { label, body } => loops::while_loop(assembler, *label, body, span),
        CommandKind::Send { target, message } => simple::send(assembler, target, message, span),
        CommandKind::Kill { target } => simple::kill(assembler, target, span),
        CommandKind::Cancel { target, within } => {
            simple::cancel(assembler, target, within.as_ref(), span)
        }
        CommandKind::Delay { milliseconds } => simple::delay(assembler, milliseconds, span),
        CommandKind::Complete { result } => simple::complete(assembler, result, span),
        CommandKind::Fail { error } => simple::fail(assembler, error, span),
        CommandKind::WaitFor(wait) => waits::wait_for(assembler, wait, span),
        CommandKind::Call(call) => waits::call(assembler, call, span),
        CommandKind::Reply { handle, message } => simple::reply(assembler, *handle, message, span),
        CommandKind::When(when) => waits::when(assembler, when, span),
        CommandKind::WhenState {
            condition,
            then,
            otherwise,
        } => branches::when_state(assembler, condition, then, otherwise, span),
        CommandKind::WithState {
            initial,
            handle,
            name,
            version,
            body,
        } => {
            state::version(assembler, version.as_ref(), span)?;
            state::with_state(assembler, initial, (*handle, name.clone()), body, span)
        }
        CommandKind::ModifyState {
            handle,
            updater,
            message,
        } => state::modify(assembler, *handle, updater, *message, span),
        CommandKind::Replace { handle, by } => {
            let (handle, by) = (*handle, *by);
            assembler.emit(Instruction::MessageReplace { handle, by }, span);
            Ok(())
        }
        CommandKind::Attempt(attempt) => attempts::attempt(assembler, attempt, span),
        CommandKind::Parallel { race, branches } => {
            parallel::parallel(assembler, *race, branches, span)
        }
        CommandKind::Saga { handle, body } => sagas::saga(assembler, (*handle, body), span),
        CommandKind::Compensate { body, undo } => sagas::compensate(assembler, body, undo, span),
        CommandKind::ForEach {
            items,
            handle,
            body,
        } => loops::for_each(assembler, items, (*handle, body), span),
        CommandKind::ConcurrentEach(each) => loops::concurrent_each(assembler, each, span),
        CommandKind::ItemDone { label, result } => {
            loops::item_done(assembler, *label, result, span)
        }
        CommandKind::Spawn(spawn) => state::spawn(assembler, spawn, span),
    }
}
