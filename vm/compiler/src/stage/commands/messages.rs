//! Implements `send`, `waitFor` and `when`.
//!
//! A message may be a ref, or a literal with refs at any depth.

use vm::data::Data;
use vm::data::value::Value;
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::super::tables::{Action, Kind, Recipe, WaitSpec};
use super::timing::{self, Timing};
use super::{continuation_and_options, refuse_as_worker};

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

pub(super) fn send<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let target = target(arguments)?;
    let Some(message) = arguments.optional(1) else {
        return Err(arguments.refuse_with(
            "`send` requires a message",
            "for example `send(Ledger, { type: 'ADD' })`",
        ));
    };
    let message = arguments.operand(&message)?;
    if super::has_function(&message) {
        return Err(arguments.refuse_with(
            "a message cannot contain a function",
            "to compute the message at run time, use `send(X, readState(handle, value => …))`",
        ));
    }
    let timing = match arguments.optional(2) {
        Some(options) => timing::read(arguments, &options, &["key", "as"])?,
        None => Timing::default(),
    };
    let message = message.in_step(timing.key, timing.name);
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Send { target, message }, arguments.span))
}

/// Reads the first argument as a target: an address, a worker or a ref.
pub(super) fn target<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Recipe, Trap> {
    let value = arguments.required(0, "a target")?;
    refuse_as_worker(arguments, &value)?;
    match &value {
        Value::Host(host)
            if matches!(
                Kind::of(*host),
                Some(Kind::Ref | Kind::Place | Kind::Worker)
            ) =>
        {
            Ok(Recipe::Host(*host))
        }
        Value::Frozen(data @ Data::Address(_)) => Ok(Recipe::Constant((*data).clone())),
        Value::Text(text) => Err(arguments.refuse_with(
            format!(
                "`{}` expects an address, got the string '{text}'",
                arguments.name
            ),
            format!("write the name without quotes, or use `worker('{text}')`"),
        )),
        other => {
            let got = arguments.describe(other);
            Err(arguments.refuse_with(
                format!("`{}` expects an address, got {got}", arguments.name),
                "a target is a capitalized name, `outbox`, `self`, a child, `worker(\"Name\", key)`, \
                 `sender(handle)`, or a ref to one of these",
            ))
        }
    }
}

pub(super) fn wait_for<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let predicate = arguments.function(0, "a predicate function that tests a message")?;
    let mut timing = Timing::default();
    let (then, options) = continuation_and_options(arguments, 1)?;
    if let Some(options) = options {
        timing = timing::read(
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
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(action, arguments.span))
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
