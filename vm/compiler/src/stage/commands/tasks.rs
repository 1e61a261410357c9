//! Reads the function or the class of a workflow or an actor.

use std::collections::BTreeSet;

use vm::bytecode::standard::FunctionKind;
use vm::commands::instruction::{ClassOptions, FieldOptions};
use vm::data::value::Value;
use vm::error::Trap;
use vm::image::{Intrinsic, Key};
use vm::machine::Machine;
use vm::text::closest;

use super::super::arguments::Arguments;
use crate::trees::{FunctionId, Tasks};

/// The options that only a class has.
pub(super) const CLASS_OPTIONS: [&str; 3] = ["concurrent", "version", "migrate"];

/// Returns the kind of a script function of a standard program.
pub(in super::super) fn kind_of(
    machine: &Machine<'_>,
    function: &Value<'_>,
) -> Option<FunctionKind> {
    machine.function_kind(machine.node(function.as_node()?))
}

/// Returns the description of a workflow or an actor.
pub(super) fn tasks<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    body: &Value<'p>,
) -> Result<Tasks, Trap> {
    let class = match kind_of(arguments.machine, body) {
        Some(kind) if kind.is_class() => Some(members(arguments.machine, body)?),
        Some(kind) if kind.is_generator() => {
            return Err(arguments
                .error_with_hint("a worker cannot be a generator", "use an async function"));
        }
        _ => None,
    };
    Ok(Tasks {
        body: register(arguments, body),
        class,
        migrate: None,
    })
}

pub(super) fn register<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    function: &Value<'p>,
) -> FunctionId {
    arguments
        .stage
        .tables
        .borrow_mut()
        .async_function(*function, arguments.span)
}

/// Lists the public methods and getters of a class and its parents.
fn members<'p>(machine: &mut Machine<'p>, class: &Value<'p>) -> Result<ClassOptions, Trap> {
    let mut options = ClassOptions {
        version: 1,
        ..ClassOptions::default()
    };
    let mut seen = BTreeSet::new();
    let mut holder = machine.get_of(class, "prototype")?.as_node();
    while let Some(object) = holder.filter(|object| *object != Intrinsic::ObjectPrototype.id()) {
        for key in machine.own_keys(object)? {
            let Some(name) = key.to_text().map(|name| name.to_string()) else {
                continue;
            };
            let Some(own) = machine
                .own_descriptor(object, &key)?
                .filter(|_| seen.insert(name.clone()))
            else {
                continue;
            };
            let function = own
                .get
                .or(own.value)
                .and_then(|function| machine.function_index(&function));
            let is_public = function
                .and_then(|index| machine.code.details(index))
                .is_some_and(|details| !details.is_private);
            if is_public
                && !machine.has(Intrinsic::ObjectPrototype.id(), Key::from(name.as_str()))?
            {
                if own.is_accessor() {
                    &mut options.getters
                } else {
                    &mut options.handlers
                }
                .push(name);
            }
        }
        holder = machine.prototype(object)?;
    }
    Ok(options)
}

pub(super) fn version<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<u32, Trap> {
    let version = value.as_index().filter(|version| *version > 0);
    let version =
        version.ok_or_else(|| arguments.bad_option("version", "a positive integer", value));
    version.map(|version| version as u32)
}

/// Reads one of [`CLASS_OPTIONS`].
pub(super) fn class_option<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    (name, value): (&str, &Value<'p>),
    tasks: &mut Tasks,
) -> Result<(), Trap> {
    let Some(class) = &mut tasks.class else {
        return Ok(());
    };
    match (name, value) {
        ("migrate", _) if value.is_function() => {
            tasks.migrate = Some(
                arguments
                    .stage
                    .tables
                    .borrow_mut()
                    .function(*value, arguments.span),
            );
        }
        ("migrate", _) => {
            return Err(arguments.bad_option(
                name,
                "a function that converts the fields of another version",
                value,
            ));
        }
        ("version", _) => class.version = version(arguments, value)?,
        (_, Value::Array(id)) => {
            for item in arguments.machine.heap.array(*id) {
                let wanted = item.as_text().map(ToString::to_string).unwrap_or_default();
                if !class.handlers.contains(&wanted) {
                    let message = format!(
                        "the option `concurrent` names {}, which is not a public method of the class",
                        arguments.describe(item)
                    );
                    let guess = closest(&wanted, class.handlers.iter().map(String::as_str));
                    return Err(arguments.option_error(
                        name,
                        message,
                        guess.map(|guess| format!("did you mean `{guess}`?")),
                    ));
                }
                class.concurrent.push(wanted);
            }
        }
        _ => return Err(arguments.bad_option(name, "an array of method names", value)),
    }
    Ok(())
}

/// Makes a class a workflow: `run` is its body, and its other methods run whenever that waits.
pub(super) fn make_workflow(class: &mut ClassOptions) {
    class.handlers.retain(|name| name != "run");
    class.concurrent.clone_from(&class.handlers);
}

/// Reads the option `fields`, into which the runtime has put `transient` and `formerly` as JSON.
pub(super) fn field_options(value: &Value<'_>) -> Option<FieldOptions> {
    serde_json::from_str(&value.as_text()?.to_string_lossy()).ok()
}
