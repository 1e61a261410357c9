//! Reads the heap of a run between its turns: for the getters of a class, which are its queries, and for labels.

use crate::program::Program;
use crate::tasks::Tasks;
use js::data::Data;
use js::data::value::Value;
use js::error::ScriptError;
use js::limits::Limits;
use js::machine::Machine;
use js::machine::freeze::Purpose;
use js::machine::host::PureHost;
use js::semantics::LATEST;
use js::semantics::Semantics;

pub(crate) fn read_getter(
    program: &Program,
    tasks: &Tasks,
    name: &str,
    limits: &Limits,
) -> Result<Data, ScriptError> {
    let (code, memory, host) = (program.code(), program.pool.take(), PureHost(LATEST));
    let result = {
        let mut machine = Machine::with(code.built_ins(), code, &host, limits, &memory, LATEST);
        machine.load_image(&tasks.image);
        let result = machine.get(tasks.root, name).and_then(|value| match value {
            Value::Undefined => Ok(Data::Null),
            value => machine.freeze(&value, Purpose::Message),
        });
        result.map_err(|trap| machine.script_error(trap))
    };
    program.pool.give_back(memory);
    result
}

/// Calls a function with the first state itself, so that only what it reads costs time. Its changes are discarded.
/// Returns `None` if there is no state or the function fails.
pub(crate) fn apply_to_state(
    program: &Program,
    tasks: &Tasks,
    function: &Data,
    (limits, semantics): (&Limits, Semantics),
    instructions: &mut u64,
) -> Option<Data> {
    let (_, state) = tasks.states().next()?;
    let (code, memory, host) = (program.code(), program.pool.take(), PureHost(semantics));
    let result = {
        let mut machine = Machine::with(code.built_ins(), code, &host, limits, &memory, semantics);
        machine.load_image(&tasks.image);
        let result = machine
            .thaw(function)
            .and_then(|function| machine.call(&function, &[Value::Node(state)]))
            .and_then(|value| machine.freeze(&value, Purpose::Message));
        *instructions += machine.cost();
        result.ok()
    };
    program.pool.give_back(memory);
    result
}
