//! Implements `withState`, `modifyState`, `readState` and `computeState`.
//!
//! `readState` and `computeState` return refs (placeholders for run-time values), and also accept refs as input.

use vm::data::value::{HostRef, Value};
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::super::tables::{Action, Kind, OperandSpec, RefSpec};
use crate::syntax::parsed::contains;
use crate::trees::FunctionId;

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

pub(super) fn with_state<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let argument = arguments.required(0, "an initializer")?;
    if !argument.is_function() && !super::is_ref(&argument) {
        let got = arguments.describe(&argument);
        return Err(arguments.error_with_hint(
            format!("`withState` expects a function that returns the initial state, got {got}"),
            "use `withState(() => …, handle => …)`",
        ));
    }
    let initial = arguments.function(0, "an initializer")?;
    let body = arguments.required(
        1,
        "a command, or a function that takes the state handle and returns one",
    )?;
    let options = options(arguments)?;
    let version = match (options.version, options.migrate) {
        (Some(number), migrate) => Some((number, migrate)),
        (None, None) => None,
        (None, Some(_)) => {
            return Err(arguments.error_with_hint(
                "the option `migrate` requires a `version`",
                "for example `{ version: 2, migrate: old => ({ ...old, limit: 5 }) }`",
            ));
        }
    };
    Ok(arguments.stage.tables.borrow_mut().command(
        Action::WithState {
            initial,
            body,
            name: options.name,
            version,
        },
        arguments.span,
    ))
}

#[derive(Default)]
struct StateOptions {
    name: Option<String>,
    version: Option<u32>,
    migrate: Option<OperandSpec>,
}

fn options<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<StateOptions, Trap> {
    let mut read = StateOptions::default();
    let Some(options) = arguments.optional(2) else {
        return Ok(read);
    };
    for (option, value) in arguments.options(&options, &["as", "version", "migrate"])? {
        let expected = match (option.as_str(), &value) {
            ("as", Value::Text(text)) if !text.is_empty() => {
                read.name = Some(text.to_string());
                continue;
            }
            ("version", value) => match value.as_number() {
                Some(number) if number.fract() == 0.0 && (1.0..=1e9).contains(&number) => {
                    read.version = Some(number as u32);
                    continue;
                }
                _ => "a positive integer",
            },
            ("migrate", value) if value.is_function() => {
                let function = arguments.stage.tables.borrow_mut();
                let function = { function }.function(*value, arguments.span);
                read.migrate = Some(OperandSpec::Function(function));
                continue;
            }
            ("migrate", _) => "a function that converts the old value to the new one",
            _ => "a non-empty string",
        };
        return Err(arguments.bad_option(&option, expected, &value));
    }
    Ok(read)
}

pub(super) fn modify_state<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let handle = arguments.required(0, "a state handle")?;
    let Some(handle) = state_handle(arguments, &handle) else {
        let got = arguments.describe(&handle);
        return Err(arguments.error_with_hint(
            format!("`modifyState` expects a state handle, got {got}"),
            "use the handle from `withState(() => …, handle => …)`",
        ));
    };
    let argument = arguments.required(1, "an updater function that returns the next state")?;
    let two_steps = is_two_step_literal(arguments, &argument);
    let updater = arguments.function(1, "an updater function that returns the next state")?;
    let action = Action::ModifyState {
        handle,
        updater,
        two_steps,
    };
    Ok(arguments.command(action))
}

fn state_handle<'p>(arguments: &Arguments<'_, '_, '_, 'p>, value: &Value<'p>) -> Option<HostRef> {
    let Value::Host(host) = value else {
        return None;
    };
    let is_ref = Kind::of(*host) == Some(Kind::Ref);
    let tables = arguments.stage.tables.borrow();
    let is_state = matches!(
        tables.refs.get(host.index() as usize),
        Some(RefSpec::State(_))
    );
    (is_ref && is_state).then_some(*host)
}

/// Returns whether the updater has the form `message => state => next` and is written inline in this call.
fn is_two_step_literal<'p>(arguments: &Arguments<'_, '_, '_, 'p>, updater: &Value<'p>) -> bool {
    let Some(index) = arguments.machine.function_index(updater) else {
        return false;
    };
    let function = arguments.machine.code.function(index);
    function.returns_function && contains(arguments.span, function.span)
}

pub(super) fn read_state<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let source = arguments.required(0, "a handle or another ref")?;
    if !super::is_ref(&source) {
        return Err(not_a_ref(arguments, &source));
    }
    let source = arguments.operand(&source)?;
    let selector = run_function(arguments, 1, "a selector function")?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .reference(RefSpec::Read { source, selector }))
}

pub(super) fn compute_state<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let argument = arguments.required(0, "a ref, or an array of refs")?;
    let sources = match &argument {
        Value::Array(id) => arguments.machine.heap.array(*id).to_vec(),
        single => vec![*single],
    };
    // Constants are allowed among the sources, but at least one source must be a ref.
    if let Some(other) = sources
        .first()
        .filter(|_| !sources.iter().any(super::is_ref))
    {
        return Err(not_a_ref(arguments, other));
    }
    let sources = sources
        .iter()
        .map(|source| arguments.operand(source))
        .collect::<Result<Vec<OperandSpec>, Trap>>()?;
    if sources.iter().any(super::has_function) {
        return Err(arguments.error_with_hint(
            "the sources of `computeState` cannot contain a function",
            "call the function directly from the combiner",
        ));
    }
    let combiner = run_function(arguments, 1, "a combiner function")?;
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .reference(RefSpec::Compute { sources, combiner }))
}

fn run_function<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    index: usize,
    expected: &str,
) -> Result<FunctionId, Trap> {
    let value = arguments.required(index, expected)?;
    if !value.is_function() {
        let got = arguments.describe(&value);
        return Err(arguments.error(format!(
            "`{}` expects {expected}, got {got}",
            arguments.name
        )));
    }
    Ok(arguments
        .stage
        .tables
        .borrow_mut()
        .function(value, arguments.span))
}

fn not_a_ref<'p>(arguments: &Arguments<'_, '_, '_, 'p>, value: &Value<'p>) -> Trap {
    let got = arguments.describe(value);
    arguments.error_with_hint(
        format!("`{}` expects a ref, got {got}", arguments.name),
        "a ref is a state or message handle, `config`, or the result of `readState` or `computeState`",
    )
}
