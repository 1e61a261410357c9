//! The values of `AsyncLocalStorage`, and the tasks of workflows and actors. They belong to scopes, which promises and timers already carry across waits.

use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::layout::scope;
use crate::image::{Class, HeapNode};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.currentContext" / 0 => |machine, _, _| innermost(machine, scope::CONTEXT);
        "#native.currentTask" / 0 => |machine, _, _| innermost(machine, scope::TASK);
        "#native.scheduler" / 1 => call_scheduler;
        "#native.runInContext" / 2 => run_in_context;
    },
    constants: &[],
};

/// Returns a field of the innermost scope that has it.
fn innermost<'p>(machine: &mut Machine<'p>, field: usize) -> Completion<'p> {
    let value = machine
        .scopes_from(machine.state.scope)
        .map(|id| machine.field(id, field))
        .find(|value| !value.is_undefined());
    machine.spend_on_scan(0)?;
    Ok(value.unwrap_or(Value::Undefined))
}

/// Passes the operation that the first argument names to the host.
fn call_scheduler<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let name = machine.to_text(argument(arguments, 0))?;
    let rest = arguments.get(1..).unwrap_or_default();
    machine.host.api(machine, &name, rest)
}

fn run_in_context<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let mut node = HeapNode::new(Class::Scope, None).with_word(scope::PLAIN);
    node.set_slot(scope::CONTEXT, *argument(arguments, 0));
    if let Some(parent) = machine.state.scope {
        node.set_slot(scope::PARENT, parent);
    }
    let inner = machine.allocate(node)?;
    machine.host.enter_context(machine, argument(arguments, 0));
    machine.in_scope(Some(inner), |machine| {
        machine.call(argument(arguments, 1), &[])
    })
}
