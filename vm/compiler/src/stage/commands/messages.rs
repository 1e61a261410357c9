//! Implements `send`, `waitFor` and `when`.
//!
//! A message may be a ref, or a literal with refs at any depth.

use vm::data::Data;
use vm::data::value::Value;
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::super::tables::{Action, Kind, OperandSpec, WaitSpec};
use super::command_options::{self, CommandOptions};
use super::{continuation_and_options, reject_reactive_function};

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

pub(super) fn send<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let target = target(arguments)?;
    let Some(message) = arguments.optional(1) else {
        return Err(arguments.error_with_hint(
            "`send` requires a message",
            "for example `send(Ledger, { type: 'ADD' })`",
        ));
    };
    let message = arguments.operand(&message)?;
    if super::has_function(&message) {
        return Err(arguments.error_with_hint(
            "a message cannot contain a function",
            "to compute the message at run time, use `send(X, readState(handle, value => …))`",
        ));
    }
    let timing = match arguments.optional(2) {
        Some(options) => command_options::read(arguments, &options, &["key", "as"])?,
        None => CommandOptions::default(),
    };
    reject_key_for_worker(arguments, &target, &timing)?;
    let message = message.in_step(timing.key, timing.name);
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Send { target, message }, arguments.span))
}

/// The turn checks a target that is computed at run time.
pub(super) fn reject_key_for_worker<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    target: &OperandSpec,
    options: &CommandOptions<'p>,
) -> Result<(), Trap> {
    let is_worker = match target {
        OperandSpec::Host(host) => matches!(Kind::of(*host), Some(Kind::Worker)),
        OperandSpec::Constant(Data::Address(address)) => address.key.is_some(),
        _ => false,
    };
    if !is_worker || options.key.is_none() {
        return Ok(());
    }
    Err(arguments.error_with_hint(
        "only a service honours the option `key`, but the target is a worker",
        "put the key into the message, and let the worker skip one that it has seen",
    ))
}

/// Reads the first argument as a target: an address, a worker or a ref.
pub(super) fn target<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<OperandSpec, Trap> {
    let value = arguments.required(0, "a target")?;
    reject_reactive_function(arguments, &value)?;
    match &value {
        Value::Host(host)
            if matches!(
                Kind::of(*host),
                Some(Kind::Ref | Kind::Address | Kind::Worker)
            ) =>
        {
            Ok(OperandSpec::Host(*host))
        }
        Value::Frozen(data @ Data::Address(_)) => Ok(OperandSpec::Constant((*data).clone())),
        Value::Text(text) => Err(arguments.error_with_hint(
            format!(
                "`{}` expects an address, got the string '{text}'",
                arguments.name
            ),
            format!("write the name without quotes, or use `worker('{text}')`"),
        )),
        other => {
            let got = arguments.describe(other);
            Err(arguments.error_with_hint(
                format!("`{}` expects an address, got {got}", arguments.name),
                "a target is a capitalized name, `outbox`, `self`, a child, `worker(\"Name\", key)`, \
                 `sender(handle)`, or a ref to one of these",
            ))
        }
    }
}

pub(super) fn wait_for<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let predicate = arguments.function(0, "a predicate function that tests a message")?;
    let mut timing = CommandOptions::default();
    let (then, options) = continuation_and_options(arguments, 1)?;
    if let Some(options) = options {
        timing = command_options::read(
            arguments,
            &options,
            &["timeout", "otherwise", "others", "debounce"],
        )?;
    }
    let action = Action::WaitFor(WaitSpec {
        predicate,
        then,
        timeout: timing.timeout,
        others: timing.others,
        debounce: timing.debounce,
    });
    Ok(arguments.command(action))
}

pub(super) fn when<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let predicate = arguments.function(0, "a predicate function that tests a message")?;
    let matched = arguments.required(1, "a command to run if the message matches")?;
    let otherwise = arguments.optional(2);
    Ok(arguments.stage.tables.borrow_mut().command(
        Action::When {
            predicate,
            matched,
            otherwise,
        },
        arguments.span,
    ))
}
