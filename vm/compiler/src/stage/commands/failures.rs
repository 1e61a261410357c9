//! Implements `attempt`, `saga` and `compensate`.

use vm::data::value::Value;
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::super::tables::{Action, AttemptSpec};
use super::command_options;

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

pub(super) fn attempt<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let body = arguments.required(0, "a command that may fail")?;
    let mut retry = None;
    let mut otherwise = None;
    if let Some(options) = arguments.optional(1) {
        for (option, value) in arguments.options(&options, &["otherwise", "retry"])? {
            let read = match option.as_str() {
                _ if value.is_undefined() => Ok(()),
                "retry" => command_options::retry_policy(arguments, &value)
                    .map(|tries| retry = Some(tries)),
                _ => {
                    otherwise = Some(value);
                    Ok(())
                }
            };
            arguments.recover(read)?;
        }
    }
    if retry.is_none() && otherwise.is_none() {
        return Err(arguments.error_with_hint(
            "`attempt` requires the option `otherwise` or `retry`",
            "add `{ otherwise: error => … }` (use `noop()` to ignore the error) or `{ retry: { attempts: 3 } }`",
        ));
    }
    let action = Action::Attempt(AttemptSpec {
        body,
        retry,
        otherwise,
    });
    Ok(arguments.command(action))
}

pub(super) fn saga<'p>(arguments: &Arguments<'_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let body = arguments.required(0, "a command, or a function that returns one")?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Saga { body }, arguments.span))
}

pub(super) fn compensate<'p>(arguments: &Arguments<'_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let body = arguments.required(0, "a command to run")?;
    let undo = arguments.required(1, "a second command that undoes the first")?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Compensate { body, undo }, arguments.span))
}
