//! Implements the script API. Each function only records a command, ref, address or worker in a table; `expand` later
//! assembles those records into a command tree for each worker.

mod act;
mod calls;
mod command_options;
mod concurrent;
mod failures;
mod flow;
mod lifecycle;
mod limit;
mod messages;
pub(super) mod reactive;
mod state;
pub(super) mod tasks;
mod workers;

use vm::codes;
use vm::data::Data;
use vm::data::value::Value;
use vm::error::Trap;
use vm::machine::Machine;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;

use super::arguments::Arguments;
use super::tables::{Action, Jump, Kind};
use crate::stage::Stage;
use crate::trees::Label;

/// The helper functions in `act((self, helpers) => …)`, indexed by `HostRef::index`.
pub(super) const HELPERS: [&str; 3] = ["complete", "fail", "self"];

/// Calls a script API function.
pub(super) fn call<'p>(
    stage: &Stage<'_, 'p>,
    machine: &mut Machine<'p>,
    name: Option<&'static str>,
    values: &[Value<'p>],
    span: Span,
) -> Result<Value<'p>, Trap> {
    let name = name.unwrap_or_default();
    let mut arguments = Arguments {
        stage,
        machine,
        name,
        values,
        span,
    };
    arguments.reject_extra_arguments(max_arguments(name))?;
    match name {
        "act" => act::act(&mut arguments),
        "sequence" => flow::sequence(&arguments),
        "when" => messages::when(&mut arguments),
        "waitFor" => messages::wait_for(&mut arguments),
        "saga" => failures::saga(&arguments),
        "compensate" => failures::compensate(&arguments),
        "forEach" => flow::for_each(&mut arguments),
        "parallel" => concurrent::branches(&arguments, false),
        "race" => concurrent::branches(&arguments, true),
        "attempt" => failures::attempt(&mut arguments),
        "call" => calls::call(&mut arguments),
        "reply" => calls::reply(&mut arguments),
        "send" => messages::send(&mut arguments),
        "whenState" => flow::when_state(&mut arguments),
        "whileLoop" => flow::while_loop(&arguments),
        "noop" => Ok(stage.tables.borrow_mut().command(Action::Noop, span)),
        "delay" => flow::delay(&mut arguments),
        "withState" => state::with_state(&mut arguments),
        "modifyState" => state::modify_state(&mut arguments),
        "readState" => state::read_state(&mut arguments),
        "computeState" => state::compute_state(&mut arguments),
        "spawn" => workers::spawn(&mut arguments),
        "kill" => workers::kill(&mut arguments),
        "cancel" => workers::cancel(&mut arguments),
        "worker" => workers::worker(&mut arguments),
        "sender" => workers::sender(&arguments),
        "reactive" => reactive::reactive(&mut arguments),
        "stateOf" => reactive::state_of(&mut arguments),
        "effect" => reactive::effect(&mut arguments),
        "clock" => reactive::clock(&mut arguments),
        "waitForValue" => reactive::wait_for_value(&mut arguments),
        _ => Err(Trap::fatal(
            codes::UNKNOWN_NAME,
            format!("`{name}` is not part of the script API"),
        )),
    }
}

/// Records a workflow or an actor, on behalf of the runtime's `workflow` and `actor`.
pub(super) fn define_worker<'p>(
    stage: &Stage<'_, 'p>,
    machine: &mut Machine<'p>,
    values: &[Value<'p>],
    span: Span,
) -> Result<Value<'p>, Trap> {
    let mut arguments = Arguments {
        stage,
        machine,
        name: "act",
        values,
        span,
    };
    let body = arguments.required(0, "a function or a class")?;
    let tasks = tasks::tasks(&mut arguments, &body)?;
    act::record(&mut arguments, body, Some(tasks))
}

/// Calls one of `HELPERS`, such as `complete`.
pub(super) fn call_helper<'p>(
    stage: &Stage<'_, 'p>,
    machine: &mut Machine<'p>,
    index: u32,
    values: &[Value<'p>],
    span: Span,
) -> Result<Value<'p>, Trap> {
    let name = HELPERS.get(index as usize).copied().unwrap_or_default();
    let mut arguments = Arguments {
        stage,
        machine,
        name,
        values,
        span,
    };
    arguments.reject_extra_arguments(max_arguments(name))?;
    match name {
        "complete" => flow::complete(&mut arguments),
        "fail" => flow::fail(&mut arguments),
        _ => Ok(workers::myself(stage)),
    }
}

/// Returns the maximum number of arguments of a script API function.
fn max_arguments(name: &str) -> usize {
    match name {
        "noop" | "self" => 0,
        "clock" | "complete" | "delay" | "fail" | "kill" | "parallel" | "race" | "saga"
        | "sender" | "whileLoop" => 1,
        "forEach" | "send" | "waitFor" | "when" | "whenState" | "withState" => 3,
        "call" | "spawn" | "waitForValue" => 4,
        // These report extra arguments with their own messages.
        "reactive" | "sequence" => usize::MAX,
        _ => 2,
    }
}

/// Calls `done`, `loop.break` or `loop.continue`.
pub(super) fn jump<'p>(
    stage: &Stage<'_, 'p>,
    machine: &mut Machine<'p>,
    index: usize,
    values: &[Value<'p>],
    span: Span,
) -> Result<Value<'p>, Trap> {
    let known = stage.tables.borrow().jumps.get(index).copied();
    if let Some(Jump::ItemDone(label)) = known {
        return flow::item_done(stage, machine, label, (values, span));
    }
    for name in ["done", "break", "continue"] {
        let arguments = Arguments {
            stage,
            machine: &mut *machine,
            name,
            values,
            span,
        };
        arguments.reject_extra_arguments(0)?;
    }
    match known {
        Some(jump) => Ok(stage.tables.borrow_mut().command(Action::Jump(jump), span)),
        None => Err(Trap::fatal(codes::HOST_MISUSE, "invalid jump reference")),
    }
}

/// Evaluates the property access `loop.break` or `loop.continue`. The index in the loop value is the jump's label.
pub(super) fn loop_property<'p>(
    stage: &Stage<'_, 'p>,
    label: u32,
    key: &Text,
) -> Option<Value<'p>> {
    let jump = match key.as_ascii()? {
        "break" => Jump::Break(Label(label)),
        "continue" => Jump::Continue(Label(label)),
        _ => return None,
    };
    Some(stage.tables.borrow_mut().jump(jump))
}

/// Evaluates `.done` on the second parameter of a `forEach` callback. The index in that value is the jump's label.
pub(super) fn item_property<'p>(
    stage: &Stage<'_, 'p>,
    label: u32,
    key: &Text,
) -> Option<Value<'p>> {
    let is_done = key.as_ascii() == Some("done");
    let jump = Jump::ItemDone(Label(label));
    is_done.then(|| stage.tables.borrow_mut().jump(jump))
}

/// Returns whether a value is a ref, such as a state or message handle.
fn is_ref<'p>(value: &Value<'p>) -> bool {
    matches!(value, Value::Host(host) if Kind::of(*host) == Some(Kind::Ref))
}

/// Returns whether a message or config contains a function.
fn has_function(recipe: &super::tables::OperandSpec) -> bool {
    use super::tables::OperandSpec;
    match recipe {
        OperandSpec::Function(_) => true,
        OperandSpec::Constant(data) => data.shape().has_function,
        OperandSpec::Host(_) => false,
        OperandSpec::Array(items) => items.iter().any(has_function),
        OperandSpec::Named(message, _) => has_function(message),
        OperandSpec::Step(step) => has_function(&step.0),
        OperandSpec::Object(pairs) => pairs.iter().any(|(_, value)| has_function(value)),
    }
}

/// Reads the optional callback that receives a command's result, and the optional options object after it.
fn continuation_and_options<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    at: usize,
) -> Result<(Option<Value<'p>>, Option<Value<'p>>), Trap> {
    let then = arguments.optional(at);
    let options = arguments.optional(at + 1);
    let is_object =
        |value: &Value<'p>| matches!(value, Value::Object(_) | Value::Frozen(Data::Object(_)));
    match (then, options) {
        (Some(given), None) if is_object(&given) => Ok((None, Some(given))),
        other => Ok(other),
    }
}

/// Fails if `value` is a reactive function rather than a worker.
fn reject_reactive_function<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<(), Trap> {
    let Value::Host(found) = value else {
        return Ok(());
    };
    let tables = arguments.stage.tables.borrow();
    let spec = tables.workers.get(found.index() as usize);
    let is_reactive =
        Kind::of(*found) == Some(Kind::Worker) && spec.is_some_and(|spec| spec.computes.is_some());
    if !is_reactive {
        return Ok(());
    }
    let message = format!(
        "`{}` expects a worker, got a reactive function",
        arguments.name
    );
    let diagnostic = Diagnostic::error(codes::REACTIVE_MISUSED, arguments.span, message);
    Err(Trap::rejected(diagnostic.with_hint(
        "read its result with `waitForValue(Name(…), value => true, value => …)`, or with `get(Name(…))` in \
         another reactive function",
    )))
}
