//! Checks that functions which a running worker calls use no features that exist only at deploy time.
//!
//! Predicates and updaters cannot create commands or use the `…Handle` shorthand, and reactive functions cannot use
//! time or randomness. Only functions passed to commands and those nested in them are checked. Violations in captured
//! functions are detected at run time.

use vm::bytecode::Instruction;
use vm::bytecode::standard::FileOrigin;
use vm::codes;
use vm::data::FunctionIndex;
use vm::data::value::Value;
use vm::machine::Machine;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Lookup, Span};
use vm::turn::RUN_STAGE_NAMES;

use super::misuse::captured_ref_hint;

/// Built-ins that reactive functions cannot use, with alternatives.
const IMPURE: &[(&str, &str)] = &[
    ("Date.now", "use `get(clock(1000))`"),
    ("now", "use `get(clock(1000))`"),
    ("new Date", "use `new Date(get(clock(1000)))`"),
    (
        "Math.random",
        "store a random number in a worker's state and read it from there",
    ),
    (
        "uuid",
        "store an id in a worker's state and read it from there",
    ),
];

/// Fails if a run-time function creates commands or uses the shorthand, or if a reactive function uses time or
/// randomness.
pub(super) fn check<'p>(
    machine: &Machine<'p>,
    function: &Value<'p>,
    reactive: bool,
) -> Result<(), Box<Diagnostic>> {
    let Some(index) = machine.function_index(function) else {
        return Ok(());
    };
    match machine.code.details(index) {
        Some(details) if details.kind.is_async() => return Err(async_in_tree(machine, function)),
        Some(details) if details.origin != FileOrigin::Script => return Ok(()),
        _ => {}
    }
    let mut open = vec![index];
    while let Some(index) = open.pop() {
        let function = machine.code.function(index);
        for (at, instruction) in function.instructions.iter().enumerate() {
            let error = match instruction {
                Instruction::Closure(inner) => {
                    open.push(FunctionIndex(*inner));
                    None
                }
                Instruction::Ambient(name) => command(machine, *name),
                Instruction::Shorthand(key) => Some(shorthand(machine, *key)),
                Instruction::SetModule(variable) => Some(assignment(machine, *variable)),
                Instruction::CallNative { arguments, native } if reactive => {
                    let native = machine.code.natives.get(*native as usize);
                    // A date constructed from arguments is deterministic.
                    let native = native.filter(|name| *name != "new Date" || *arguments == 0);
                    native.and_then(|name| impure(name))
                }
                Instruction::GetGlobal(_) if reactive => {
                    called_global(machine, function.span_of(at as u32)).and_then(impure)
                }
                _ => None,
            };
            if let Some(mut diagnostic) = error {
                diagnostic.span = function.span_of(at as u32);
                return Err(Box::new(diagnostic));
            }
        }
    }
    Ok(())
}

/// Returns an error if a script API name is available only in the build stage.
fn command<'p>(machine: &Machine<'p>, name: u32) -> Option<Diagnostic> {
    let name = machine.code.ambients.get(name as usize);
    let name = name.map(ToString::to_string).unwrap_or_default();
    if RUN_STAGE_NAMES.contains(&name.as_str()) {
        return None;
    }
    let message = format!("`{name}` cannot be used in a run-time function");
    let diagnostic = Diagnostic::error(codes::STAGE, Span::default(), message);
    Some(
        diagnostic
            .with_note("commands and refs are created at deploy time, not by a running worker")
            .with_hint("branch with `whenState` or `when`, and put the command in a branch"),
    )
}

fn shorthand<'p>(machine: &Machine<'p>, key: u32) -> Diagnostic {
    let name = machine.code.keys.get(key as usize);
    let name = name.map(ToString::to_string).unwrap_or_default();
    let short = name.strip_suffix("Handle").unwrap_or(&name);
    let message = format!("the handle `{name}` cannot be captured by a run-time function");
    Diagnostic::error(codes::REF_CAPTURED, Span::default(), message)
        .with_note("its value exists only in a running worker")
        .with_hint(captured_ref_hint(&name, short))
}

/// Returns the entry of [`IMPURE`] that a standard program calls without arguments where it reads a global.
fn called_global(machine: &Machine<'_>, global: Span) -> Option<&'static str> {
    let (source, base) = machine.code.sources.file_at(global.start)?;
    let (before, text) = source
        .text
        .split_at_checked((global.start - base) as usize)?;
    IMPURE.iter().map(|(name, _)| *name).find(|name| {
        let callee = name
            .strip_prefix("new ")
            .filter(|_| before.ends_with("new "));
        let rest = text.strip_prefix(callee.unwrap_or(name));
        rest.is_some_and(|rest| rest.starts_with("()"))
    })
}

fn impure(built_in: &str) -> Option<Diagnostic> {
    let (name, hint) = IMPURE.iter().find(|(impure, _)| *impure == built_in)?;
    let resource = if matches!(*name, "Math.random" | "uuid") {
        "randomness"
    } else {
        "time"
    };
    let message = format!(
        "cannot use `{name}` in a reactive function, which has no direct access to {resource}"
    );
    Some(Diagnostic::error(codes::IMPURE, Span::default(), message).with_hint(*hint))
}

fn assignment(machine: &Machine<'_>, variable: u32) -> Diagnostic {
    let message = format!(
        "a run-time function assigns to the module variable `{}`",
        machine.code.variable_name(variable)
    );
    Diagnostic::error(codes::CAPTURE_ASSIGNED, Span::default(), message)
        .with_note("this function has no copy of the module's variables")
        .with_hint("compute the result from the function's arguments, or keep the value in the worker's state")
}

/// Returns the error for an async function where a command tree or an option needs a synchronous one.
pub(super) fn async_in_tree<'p>(machine: &Machine<'p>, function: &Value<'p>) -> Box<Diagnostic> {
    let span = machine
        .function_index(function)
        .map(|index| machine.code.function(index).span);
    let diagnostic = Diagnostic::error(
        codes::BAD_ARGUMENT,
        span.unwrap_or_default(),
        "this function cannot be async",
    );
    Box::new(
        diagnostic.with_hint("remove `async`; only workflows and the methods of actors can await"),
    )
}

/// Applies the rules for captured variables to a closure of a standard program: it must not assign to them, and they
/// must not be refs or commands.
pub(super) fn check_captures<'p>(
    machine: &mut Machine<'p>,
    function: &Value<'p>,
) -> Result<(), vm::error::Trap> {
    let (Some(closure), Some(index)) = (function.as_node(), machine.function_index(function))
    else {
        return Ok(());
    };
    if machine
        .code
        .details(index)
        .is_some_and(|details| details.origin == FileOrigin::Script)
    {
        machine.check_assignments(index)?;
    }
    for (at, captured) in (0..).zip(machine.fields(closure, 0)?) {
        let captured = if let Value::Variable(id) = captured {
            machine.field(id, 0)
        } else {
            captured
        };
        if let Value::Host(_) = captured {
            machine.focus = machine.first_read(index, at);
            let kept = machine.freeze(&captured, vm::machine::freeze::Purpose::Capture);
            machine.focus = None;
            kept?;
        }
    }
    Ok(())
}
