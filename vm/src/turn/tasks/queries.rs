//! Runs queries, which read a run without changing it. The getters of a class are its queries.

use crate::program::Program;
use crate::worker::Worker;
use crate::worker::tasks::Tasks;
use js::data::Data;
use js::data::value::Value;
use js::error::ScriptError;
use js::image::Nodes;
use js::limits::Limits;
use js::machine::Machine;
use js::machine::freeze::Purpose;
use js::machine::host::PureHost;
use js::semantics::LATEST;

impl Worker {
    /// Runs a getter of the worker's class, or a function of its `query` option on the outermost state. Returns `None`
    /// if the worker has no such query.
    pub fn query(
        &self,
        program: &Program,
        name: &str,
        arguments: &[Data],
        limits: &Limits,
    ) -> Option<Result<Data, ScriptError>> {
        let class = program.definition(self.definition)?.class();
        let is_getter =
            class.is_some_and(|class| class.getters.iter().any(|getter| getter == name));
        if let Some(tasks) = self.tasks.as_deref().filter(|_| is_getter) {
            return Some(read_getter(program, tasks, name, limits));
        }
        let state = self.open_states().into_iter().next().unwrap_or_default();
        program.query((self.name(), name), state, arguments, limits)
    }
}

fn read_getter(
    program: &Program,
    tasks: &Tasks,
    name: &str,
    limits: &Limits,
) -> Result<Data, ScriptError> {
    let (code, memory, host) = (program.code(), program.pool.take(), PureHost(LATEST));
    let result = {
        let mut machine = Machine::with(code.built_ins(), code, &host, limits, &memory, LATEST);
        machine.heap.nodes = Nodes::new(code.shared_base(), &tasks.image);
        let result = machine.get(tasks.root, name).and_then(|value| match value {
            Value::Undefined => Ok(Data::Null),
            value => machine.freeze(&value, Purpose::Message),
        });
        result.map_err(|trap| machine.script_error(trap))
    };
    program.pool.give_back(memory);
    result
}
