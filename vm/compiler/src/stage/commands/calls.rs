//! Implements `call` and `reply`.
//!
//! A reply is an ordinary message: its handle can be read, and `sender` returns the address that replied.

use vm::data::value::Value;
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::super::tables::{Action, CallSpec, OperandSpec};
use super::command_options::{self, CommandOptions};
use super::continuation_and_options;
use super::messages::{reject_key_for_worker, target};

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

pub(super) fn call<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let target = target(arguments)?;
    let message = message(arguments, "`call(Ledger, { type: 'BALANCE' }, reply => …)`")?;
    let (then, options) = continuation_and_options(arguments, 2)?;
    let timing = match options {
        Some(options) => command_options::read(
            arguments,
            &options,
            &["timeout", "otherwise", "retry", "key", "progress", "as"],
        )?,
        None => CommandOptions::default(),
    };
    reject_key_for_worker(arguments, &target, &timing)?;
    let action = Action::Call(CallSpec {
        target,
        message: message.in_step(timing.key, timing.name),
        then,
        timeout: timing.timeout,
        retry: timing.retry,
        progress: timing.progress,
    });
    Ok(arguments.command(action))
}

pub(super) fn reply<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let handle = super::workers::message_handle(arguments)?;
    let message = message(arguments, "`reply(message, { ok: true })`")?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Reply { handle, message }, arguments.span))
}

/// Reads the second argument as a message.
fn message<'p>(arguments: Arg<'_, '_, '_, '_, 'p>, example: &str) -> Result<OperandSpec, Trap> {
    let name = arguments.name;
    let Some(message) = arguments.optional(1) else {
        return Err(arguments.error_with_hint(
            format!("`{name}` requires a message"),
            format!("for example {example}"),
        ));
    };
    let message = arguments.operand(&message)?;
    if super::has_function(&message) {
        return Err(arguments.error_with_hint(
            "a message cannot contain a function",
            "to compute a value at run time, use `readState(handle, value => …)`",
        ));
    }
    Ok(message)
}
