//! The values of `AsyncLocalStorage`. They belong to scopes, which promises and timers already carry across waits.

use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::layout::scope;
use crate::image::{Class, HeapNode};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.currentContext" / 0 => current_context;
        "#native.runInContext" / 2 => run_in_context;
    },
    constants: &[],
};

fn current_context<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let context = machine
        .scopes_from(machine.state.scope)
        .map(|id| machine.field(id, scope::CONTEXT))
        .find(|context| !context.is_undefined());
    machine.spend_on_scan(0)?;
    Ok(context.unwrap_or(Value::Undefined))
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
