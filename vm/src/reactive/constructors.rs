//! Creates the source objects that `stateOf`, `effect`, `clock` and calls to reactive functions return.

use super::source::{ARGUMENTS, KIND, OF};
use js::data::PropertyTable;
use js::data::value::Value;
use js::error::Trap;
use js::machine::Machine;
use js::text::Text;

/// Creates a source for a named state of an instance.
pub fn state_source<'p>(
    machine: &mut Machine<'p>,
    of: Value<'p>,
    name: Value<'p>,
) -> Result<Value<'p>, Trap> {
    source(machine, "state", [(OF, of), ("name", name)])
}

/// Creates a source for a service's reply to a request.
pub fn effect_source<'p>(
    machine: &mut Machine<'p>,
    of: Value<'p>,
    request: Value<'p>,
) -> Result<Value<'p>, Trap> {
    source(machine, "effect", [(OF, of), ("request", request)])
}

/// Creates a source for the time.
pub fn clock_source<'p>(machine: &mut Machine<'p>, period: Value<'p>) -> Result<Value<'p>, Trap> {
    source(machine, "clock", [("ms", period)])
}

/// Creates a source for the result of a reactive function.
pub fn result_source<'p>(
    machine: &mut Machine<'p>,
    of: Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let arguments = machine.new_array(arguments.to_vec())?;
    source(machine, "result", [(OF, of), (ARGUMENTS, arguments)])
}

fn source<'p, const N: usize>(
    machine: &mut Machine<'p>,
    kind: &str,
    properties: [(&str, Value<'p>); N],
) -> Result<Value<'p>, Trap> {
    let mut table: PropertyTable<Value<'p>> = PropertyTable::with_capacity(N + 1);
    table.insert(Text::from(KIND), machine.text(kind));
    for (name, value) in properties {
        table.insert(Text::from(name), value);
    }
    machine.new_object(table)
}
