//! Implements `sequence`, `whenState`, `whileLoop`, `forEach`, `delay`, `complete` and `fail`.
//!
//! Callbacks that return commands are only stored here. They are called later, when `expand` builds the command tree.

use std::ops::RangeInclusive;

use vm::data::Data;
use vm::data::value::Value;
use vm::error::Trap;
use vm::machine::Machine;
use vm::source::Span;

use super::super::arguments::Arguments;
use super::super::misuse::INDEX_HINT;
use super::super::tables::{Action, ConcurrentEachSpec, OperandSpec};
use super::command_options;
use crate::stage::Stage;
use crate::trees::Label;

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

/// The allowed range of `concurrency`. It is bounded because each incoming message is checked against every item in
/// progress, and all of those items are stored in the worker's snapshot.
const CONCURRENCY: RangeInclusive<f64> = 1.0..=1000.0;

pub(super) fn sequence<'p>(arguments: &Arguments<'_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let body = arguments.required(0, "an array of commands, or a function that returns one")?;
    if arguments.values.len() > 1 {
        return Err(arguments.error_with_hint(
            format!(
                "`sequence` takes one array, got {} arguments",
                arguments.values.len()
            ),
            "put the commands into an array: `sequence([send(…), delay(…)])`",
        ));
    }
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Sequence { body }, arguments.span))
}

pub(super) fn while_loop<'p>(arguments: &Arguments<'_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let body = arguments.required(0, "a command, or a function that returns one")?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::While { body }, arguments.span))
}

pub(super) fn for_each<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let argument = arguments.required(0, "an array, or a ref to one")?;
    let items = arguments.operand(&argument)?;
    let fits = match &items {
        OperandSpec::Constant(Data::Array(_)) | OperandSpec::Array(_) => {
            !super::has_function(&items)
        }
        _ => super::is_ref(&argument),
    };
    if !fits {
        let got = arguments.describe(&argument);
        return Err(arguments.error_with_hint(
            format!("`forEach` expects an array of values or a ref to one, got {got}"),
            "use `forEach(readState(handle, value => value.items), item => …)`",
        ));
    }
    let body = arguments.required(
        1,
        "a command, or a function that takes the item and returns one",
    )?;
    let function = arguments.machine.function_index(&body);
    let length = function.map_or(0, |function| {
        arguments.machine.code.function(function).length
    });
    if length > 2 {
        return Err(arguments.error_with_hint(
            "the `forEach` callback receives only two arguments: the item and `{ done }`",
            INDEX_HINT,
        ));
    }
    let at_once = concurrent_each(arguments, length == 2)?;
    let action = Action::ForEach {
        items,
        body,
        concurrent_each: at_once,
    };
    Ok(arguments.command(action))
}

/// Reads the options of `forEach`. Returns `None` for a plain loop, which has neither options nor a `done` parameter.
fn concurrent_each<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    has_done: bool,
) -> Result<Option<ConcurrentEachSpec<'p>>, Trap> {
    let mut read = ConcurrentEachSpec {
        at_most: 1,
        results: None,
    };
    let Some(options) = arguments.optional(2) else {
        return Ok(has_done.then_some(read));
    };
    for (option, value) in arguments.options(&options, &["concurrency", "results"])? {
        match (option.as_str(), value.as_number()) {
            _ if value.is_undefined() => {}
            ("results", _) => read.results = Some(value),
            (_, Some(number)) if number.fract() == 0.0 && CONCURRENCY.contains(&number) => {
                read.at_most = number as u32;
            }
            _ => {
                let error = arguments.bad_option(&option, "an integer from 1 to 1000", &value);
                arguments.recover(Err(error))?;
            }
        }
    }
    Ok(Some(read))
}

/// Implements `done(value)` in a `forEach`.
pub(super) fn item_done<'p>(
    stage: &Stage<'_, 'p>,
    machine: &mut Machine<'p>,
    label: Label,
    (values, span): (&[Value<'p>], Span),
) -> Result<Value<'p>, Trap> {
    let mut arguments = Arguments {
        stage,
        machine,
        name: "done",
        values,
        span,
    };
    arguments.reject_extra_arguments(1)?;
    let result = end_value(&mut arguments)?;
    let action = Action::ItemDone { label, result };
    Ok(stage.tables.borrow_mut().command(action, span))
}

pub(super) fn when_state<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let condition = arguments.required(0, "a ref as its condition")?;
    let condition = arguments.operand(&condition)?;
    if matches!(condition, OperandSpec::Function(_)) {
        return Err(arguments.error_with_hint(
            "the condition of `whenState` is a function, which is always truthy",
            "pass a ref: `whenState(readState(handle, value => …), …)`",
        ));
    }
    let then = arguments.required(1, "a command to run if the condition is true")?;
    let otherwise = arguments.optional(2);
    let action = Action::WhenState {
        condition,
        then,
        otherwise,
    };
    Ok(arguments.command(action))
}

pub(super) fn delay<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let value = arguments.required(0, "a duration in milliseconds, or a ref to one")?;
    let Some(milliseconds) = command_options::time(arguments, &value)? else {
        let got = arguments.describe(&value);
        return Err(arguments.error(format!(
            "`delay` expects a number of milliseconds or a duration such as \"30s\", got {got}"
        )));
    };
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Delay { milliseconds }, arguments.span))
}

pub(super) fn complete<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let result = end_value(arguments)?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Complete { result }, arguments.span))
}

pub(super) fn fail<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let error = end_value(arguments)?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .command(Action::Fail { error }, arguments.span))
}

fn end_value<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<OperandSpec, Trap> {
    let value = arguments
        .values
        .first()
        .cloned()
        .unwrap_or(Value::Undefined);
    let recipe = arguments.operand(&value)?;
    if super::has_function(&recipe) {
        let name = arguments.name;
        return Err(arguments.error_with_hint(
            format!("`{name}` expects a value, got a function"),
            format!(
                "to compute the value at run time, use `{name}(readState(handle, value => …))`"
            ),
        ));
    }
    Ok(recipe)
}
