//! Implements `reactive`, `stateOf`, `effect`, `clock` and `waitForValue`.
//!
//! A reactive function is recorded as a worker that is read rather than sent messages. A source (a changing value that
//! can be read or awaited) is described by an object whose fields are evaluated when the command runs.

use vm::codes;
use vm::commands::options::WorkerOptions;
use vm::data::value::{HostRef, Value};
use vm::data::{Address, Data};
use vm::error::Trap;
use vm::machine::Machine;
use vm::reactive::{KIND, clock_source, effect_source, is_period, result_source, state_source};
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;

use super::super::arguments::Arguments;
use super::super::tables::{Action, Kind, OperandSpec, ValueSpec, WorkerSpec, host};
use super::command_options::{self, CommandOptions};
use super::{continuation_and_options, reject_reactive_function};
use crate::stage::Stage;
use crate::trees::{Prologue, UnmatchedPolicy};

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

const SOURCES: &str = "a source is `Name(…)` for a reactive function, or `stateOf(worker(\"Account\", id), \"balance\")`";

pub(super) fn reactive<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let function = arguments.required(0, "a function: `reactive((get, user) => …)`")?;
    if !function.is_function() {
        let got = arguments.describe(&function);
        return Err(arguments.error_with_hint(
            format!("`reactive` expects a function, got {got}"),
            "for example `reactive((get, user) => get(stateOf(worker(\"Account\", user), \"balance\")))`",
        ));
    }
    if arguments.optional(1).is_some() {
        return Err(arguments.error_with_hint(
            "`reactive` takes one function and no options",
            "remove the options; the function is recomputed whenever a source that it reads changes",
        ));
    }
    if arguments.stage.sealed.get() {
        return Err(arguments.error_with_hint(
            "`reactive` cannot be called while a worker is being built",
            "declare the reactive function at the top level of the module",
        ));
    }
    let mut tables = arguments.stage.tables.borrow_mut();
    let span = arguments.span;
    let computes = tables.function(function, span);
    let mut options = WorkerOptions::defaults(false, false);
    options.reactive = true;
    tables.workers.push(WorkerSpec {
        factory: function,
        tasks: None,
        computes: Some(computes),
        options,
        key: None,
        prologue: Prologue::default(),
        span,
        name: String::new(),
        exported: false,
        others: UnmatchedPolicy::Unspecified,
        has_explicit_reuse: false,
    });
    Ok(host(Kind::Worker, tables.workers.len() - 1))
}

/// Evaluates a call such as `Exposure(user)` to a reactive function of this module. Returns a source to wait for.
pub(in super::super) fn apply<'p>(
    stage: &Stage<'_, 'p>,
    machine: &mut Machine<'p>,
    worker: HostRef,
    values: &[Value<'p>],
    span: Span,
) -> Result<Value<'p>, Trap> {
    let is_reactive = {
        let tables = stage.tables.borrow();
        let worker = tables.workers.get(worker.index() as usize);
        worker.is_some_and(|worker| worker.computes.is_some())
    };
    if is_reactive {
        return result_source(machine, Value::Host(worker), values);
    }
    let message = "cannot call a worker as a function; only reactive functions are callable";
    let diagnostic = Diagnostic::error(codes::REACTIVE_MISUSED, span, message);
    Err(Trap::rejected(diagnostic.with_hint(
        "send it a request with `call(Worker, message, reply => …)`, or read its state with \
         `stateOf(worker(\"Name\", key), \"state\")`",
    )))
}

/// Evaluates a call such as `RiskOf(user)` to a reactive function of another program. Returns a source to wait for.
pub(in super::super) fn apply_name<'p>(
    machine: &mut Machine<'p>,
    name: &Address,
    values: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let name = machine.value(Data::from(name.clone()));
    result_source(machine, name, values)
}

pub(super) fn state_of<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let of = address(arguments, "stateOf(worker(\"Account\", id), \"balance\")")?;
    let name = arguments.required(1, "a state name (set with the `as` option)")?;
    let is_name = name.as_text().is_some_and(|name| !name.is_empty());
    if !is_name && !super::is_ref(&name) {
        let got = arguments.describe(&name);
        return Err(arguments.error(format!(
            "`stateOf` expects a state name (set with the `as` option), got {got}"
        )));
    }
    state_source(arguments.machine, of, name)
}

pub(super) fn effect<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let of = address(arguments, "effect(Rates, { pair: \"EURUSD\" })")?;
    let request = arguments.optional(1);
    let request = request.unwrap_or(Value::Null);
    effect_source(arguments.machine, of, request)
}

pub(super) fn clock<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let period = arguments.required(0, "a number of milliseconds")?;
    match period.as_number() {
        Some(number) if is_period(number) => clock_source(arguments.machine, period),
        _ => {
            let got = arguments.describe(&period);
            Err(arguments.error(format!(
                "`clock` expects an integer number of milliseconds, at least 100, got {got}"
            )))
        }
    }
}

/// Reads the first argument as an address or a ref to one.
fn address<'p>(arguments: Arg<'_, '_, '_, '_, 'p>, example: &str) -> Result<Value<'p>, Trap> {
    let value = arguments.required(0, "an address")?;
    reject_reactive_function(arguments, &value)?;
    match &value {
        Value::Frozen(Data::Address(_)) => Ok(value),
        Value::Host(found)
            if matches!(
                Kind::of(*found),
                Some(Kind::Ref | Kind::Address | Kind::Worker)
            ) =>
        {
            Ok(value)
        }
        other => {
            let got = arguments.describe(other);
            let name = arguments.name;
            Err(arguments.error_with_hint(
                format!("`{name}` expects an address, got {got}"),
                format!("for example `{example}`"),
            ))
        }
    }
}

pub(super) fn wait_for_value<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let source = source(arguments)?;
    let predicate = arguments.function(1, "a predicate function that tests a value")?;
    let (then, options) = continuation_and_options(arguments, 2)?;
    let timing = match options {
        Some(options) => command_options::read(arguments, &options, &["timeout", "otherwise"])?,
        None => CommandOptions::default(),
    };
    let action = Action::WaitForValue(ValueSpec {
        source,
        predicate,
        then,
        timeout: timing.timeout,
    });
    Ok(arguments.command(action))
}

/// Reads the first argument as a source that a worker can wait for.
fn source<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<OperandSpec, Trap> {
    let value = arguments.required(0, "a source")?;
    let kind = match &value {
        Value::Object(id) => {
            let properties = &arguments.machine.heap.object(*id).properties;
            properties.get(&Text::from(KIND)).cloned()
        }
        Value::Frozen(data) => data.property(KIND).map(Value::of),
        _ => None,
    };
    let kind = kind
        .as_ref()
        .and_then(Value::as_text)
        .map(ToString::to_string);
    match (kind.as_deref(), &value) {
        (Some("result" | "state"), _) => arguments.operand(&value),
        (Some("effect"), _) => Err(arguments.error_with_hint(
            "`waitForValue` cannot wait for an effect",
            "call the service with `call(Service, request, reply => …)`, or read the effect in a reactive function",
        )),
        (Some("clock"), _) => Err(arguments.error_with_hint(
            "`waitForValue` cannot wait for a clock",
            "use `delay(ms)`, or read the clock in a reactive function",
        )),
        (None, value) if super::is_ref(value) => arguments.operand(value),
        (_, Value::Host(found)) if Kind::of(*found) == Some(Kind::Worker) => {
            Err(arguments.error_with_hint(
                "`waitForValue` expects a source, got the function itself",
                "call the reactive function with its arguments: `Exposure(\"ann\")`, `Total()`",
            ))
        }
        (_, other) => {
            let got = arguments.describe(other);
            Err(arguments.error_with_hint(
                format!("`waitForValue` expects a source, got {got}"),
                SOURCES,
            ))
        }
    }
}
