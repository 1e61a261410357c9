//! Implements `spawn`, `kill`, `cancel`, `worker` and `sender`.
//!
//! A worker value used as a target addresses the worker by name. Only worker values can be spawned.

use vm::codes;
use vm::data::value::{HostRef, Value};
use vm::data::{Address, Data};
use vm::error::Trap;
use vm::source::diagnostic::Diagnostic;

use super::super::arguments::Arguments;
use super::super::tables::{Action, AddressSpec, EndSpec, Kind, OperandSpec, RefSpec, SpawnSpec};
use super::command_options;
use crate::stage::Stage;

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

pub(super) fn spawn<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let argument = arguments.required(0, "a worker of this module")?;
    super::reject_reactive_function(arguments, &argument)?;
    let worker = match &argument {
        Value::Host(host) if Kind::of(*host) == Some(Kind::Worker) => host.index(),
        other => {
            let got = arguments.describe(other);
            return Err(arguments.error_with_hint(
                format!("`spawn` expects a worker, got {got}"),
                "pass a value returned by `act` in this module",
            ));
        }
    };
    let config = arguments.values.get(1).cloned().unwrap_or(Value::Undefined);
    let config = arguments.operand(&config)?;
    if super::has_function(&config) {
        return Err(arguments.error_with_hint(
            "the config of a child cannot contain a function",
            "pass plain data or a ref: `spawn(X, readState(handle, value => …))`",
        ));
    }
    let (then, options) = super::continuation_and_options(arguments, 2)?;
    let (watch, end) = match options {
        Some(options) => spawn_options(arguments, &options)?,
        None => (false, None),
    };
    let action = Action::Spawn(SpawnSpec {
        worker,
        config,
        then,
        watch,
        end,
    });
    Ok(arguments.command(action))
}

/// Reads the options of `spawn`: the `watch` flag, and the result handlers if the parent waits for the child.
fn spawn_options<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    options: &Value<'p>,
) -> Result<(bool, Option<EndSpec<'p>>), Trap> {
    let (mut watch, mut result, mut timeout, mut otherwise) = (false, None, None, None);
    let known = ["watch", "result", "timeout", "otherwise"];
    for (option, value) in arguments.options(options, &known)? {
        match (option.as_str(), &value) {
            ("watch", Value::Boolean(argument)) => watch = argument.get(),
            ("watch", other) => return Err(arguments.bad_option(&option, "true or false", other)),
            _ if value.is_undefined() => {}
            ("result", _) => result = Some(value),
            ("timeout", _) => timeout = Some(command_options::timeout(arguments, &value)?),
            _ => otherwise = Some(value),
        }
    }
    let conflict = match (&result, watch) {
        (Some(_), true) => Some((
            "the options `watch` and `result` cannot be combined",
            "remove `watch`; `result` receives the child's result and `otherwise` its error",
        )),
        (None, _) if timeout.is_some() || otherwise.is_some() => Some((
            "the options `timeout` and `otherwise` of `spawn` require `result`",
            "add a result handler: `{ result: value => …, otherwise: error => … }`",
        )),
        _ => None,
    };
    if let Some((message, hint)) = conflict {
        return Err(arguments.error_with_hint(message, hint));
    }
    let end = result.map(|result| EndSpec {
        result,
        timeout,
        otherwise,
    });
    Ok((watch, end))
}

pub(super) fn kill<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let target = super::messages::target(arguments)?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Kill { target }, arguments.span))
}

pub(super) fn cancel<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let target = super::messages::target(arguments)?;
    let mut within = None;
    if let Some(options) = arguments.optional(1) {
        for (option, value) in arguments.options(&options, &["within"])? {
            if !value.is_undefined() {
                let expected = command_options::expected(", or a ref to one");
                let time = command_options::time(arguments, &value)?;
                within =
                    Some(time.ok_or_else(|| arguments.bad_option(&option, &expected, &value))?);
            }
        }
    }
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Cancel { target, within }, arguments.span))
}

pub(super) fn worker<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let name = arguments.required(0, "a name")?;
    let Some(name) = name
        .as_text()
        .filter(|name| !name.is_empty())
        .map(ToString::to_string)
    else {
        let got = arguments.describe(&name);
        return Err(arguments.error(format!(
            "`worker` expects a non-empty string as the name, got {got}"
        )));
    };
    let key = match arguments.optional(1) {
        None => return Ok(arguments.machine.value(Data::from(Address::bare(name)))),
        Some(key) => arguments.operand(&key)?,
    };
    match key {
        OperandSpec::Constant(data) => {
            let key = vm::worker::key_text(&data).map_err(|error| {
                Trap::rejected(Diagnostic::error(
                    codes::BAD_KEY,
                    arguments.span,
                    error.message,
                ))
            })?;
            Ok(arguments
                .machine
                .value(Data::from(Address::keyed(name, key))))
        }
        OperandSpec::Host(host) if Kind::of(host) == Some(Kind::Ref) => Ok(arguments
            .stage
            .tables
            .borrow_mut()
            .address(AddressSpec::Keyed { name, key })),
        _ => {
            Err(arguments.error("the key of `worker` must be a string, an integer or a ref to one"))
        }
    }
}

pub(super) fn sender<'p>(arguments: &Arguments<'_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let handle = message_handle(arguments)?;
    let mut tables = arguments.stage.tables.borrow_mut();
    Ok(tables.address(AddressSpec::Sender(handle)))
}

/// Reads the first argument as a message handle.
pub(super) fn message_handle<'p>(arguments: &Arguments<'_, '_, '_, 'p>) -> Result<HostRef, Trap> {
    let handle = arguments.required(0, "a message handle")?;
    let tables = arguments.stage.tables.borrow();
    if let Value::Host(host) = &handle
        && Kind::of(*host) == Some(Kind::Ref)
        && matches!(
            tables.refs.get(host.index() as usize),
            Some(RefSpec::Message(_) | RefSpec::Closest { .. })
        )
    {
        return Ok(*host);
    }
    drop(tables);
    let got = arguments.describe(&handle);
    Err(arguments.error_with_hint(
        format!("`{}` expects a message handle, got {got}", arguments.name),
        "use the handle from `waitFor(predicate, message => …)`",
    ))
}

/// Implements the `self()` helper, which returns the worker's own address.
pub(super) fn myself<'p>(stage: &Stage<'_, 'p>) -> Value<'p> {
    stage.tables.borrow_mut().address(AddressSpec::Myself)
}
