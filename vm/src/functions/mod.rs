//! The run stage: calls to script functions from commands and worker options.
//!
//! This module connects the function interpreter to the turn's time, randomness and addresses, and converts traps to
//! errors with a script stack.

mod get;
mod host;
mod labels;
mod options;
mod query_host;
mod reading;

use crate::commands::instruction::{Operand, OperandIndex};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{TurnContext, Used};
use crate::reactive::{copy_value, keeps_values_intact};
use js::data::value::Value;
use js::data::{Data, PropertyTable};
use js::error::ScriptError;
use js::limits::Limits;
use js::machine::Machine;
use js::machine::freeze::Purpose;
use js::machine::host::PureHost;
use js::machine::memory::Memory;
use js::semantics;
use js::semantics::Semantics;

pub use host::RUN_STAGE_NAMES;
pub(crate) use host::RunHost;
pub(crate) use labels::labels_of;
pub use labels::{ComputedLabels, Labels};
pub(crate) use query_host::{QueryCode, QueryHost};
pub use query_host::{QueryContext, QueryReader};
pub(crate) use reading::Reading;

/// The function interpreter of one turn. All calls share its limits.
pub(crate) struct Functions<'a> {
    machine: Machine<'a>,
    host: &'a RunHost<'a>,
}

impl<'a> Functions<'a> {
    #[inline(always)]
    pub(crate) fn new(
        program: &'a Program,
        worker: &WorkerDefinition,
        host: &'a RunHost<'a>,
        context: &TurnContext<'a>,
        memory: &'a Memory,
    ) -> Functions<'a> {
        let (limits, semantics) = (context.limits, context.semantics);
        let code = program.code();
        let mut functions = Functions {
            machine: Machine::with(code.built_ins(), code, host, limits, memory, semantics),
            host,
        };
        adapt_to(&mut functions.machine, program, worker);
        functions
    }

    pub(crate) fn host(&self) -> &'a RunHost<'a> {
        self.host
    }

    /// Returns whether a function has created a property `secret` from data, and not from its source.
    pub(crate) fn has_computed_secret_key(&self) -> bool {
        self.machine.state.has_computed_watched_key
    }

    pub(crate) fn limits(&self) -> &'a Limits {
        self.machine.limits
    }

    /// Charges one control instruction.
    pub(crate) fn charge_instruction(&mut self) -> Result<(), ScriptError> {
        self.machine
            .spend(1)
            .map_err(|trap| self.machine.script_error(trap))
    }

    pub(crate) fn call(
        &mut self,
        function: &Value<'a>,
        arguments: &[Value<'a>],
    ) -> Result<Value<'a>, ScriptError> {
        call_isolated(&mut self.machine, function, arguments)
            .map_err(|trap| self.machine.script_error(trap))
    }

    pub(crate) fn value(&self, data: Data) -> Value<'a> {
        self.machine.value(data)
    }

    /// Returns the `get` function for a reactive function.
    pub(crate) fn get(&self) -> Value<'a> {
        Value::Host(host::GET)
    }

    pub(crate) fn freeze(
        &mut self,
        value: &Value<'a>,
        purpose: Purpose,
    ) -> Result<Data, ScriptError> {
        self.machine
            .freeze(value, purpose)
            .map_err(|trap| self.machine.script_error(trap))
    }

    /// Copies the result of a reactive function.
    pub(crate) fn copy_result(&mut self, value: &Value<'a>) -> Result<Data, ScriptError> {
        if !keeps_values_intact(&self.machine) {
            // A source that has no value yet often makes the result NaN, and its readers must keep waiting.
            self.machine.state.keeps_all_numbers = self.machine.state.is_strict;
            let result = self.freeze(value, Purpose::Message);
            self.machine.state.keeps_all_numbers = false;
            return result;
        }
        copy_value(&mut self.machine, value).map_err(|trap| self.machine.script_error(trap))
    }

    /// Counts an outgoing message against the turn's memory limit. A value that is sent repeatedly counts each time.
    pub(crate) fn charge_bytes(&mut self, bytes: u32) -> Result<(), ScriptError> {
        self.machine
            .charge(bytes as usize)
            .map_err(|trap| self.machine.script_error(trap))
    }

    pub(crate) fn new_array(&mut self, items: Vec<Value<'a>>) -> Result<Value<'a>, ScriptError> {
        self.machine
            .new_array(items)
            .map_err(|trap| self.machine.script_error(trap))
    }

    pub(crate) fn new_object(
        &mut self,
        properties: PropertyTable<Value<'a>>,
    ) -> Result<Value<'a>, ScriptError> {
        self.machine
            .new_object(properties)
            .map_err(|trap| self.machine.script_error(trap))
    }

    pub(crate) fn is_array(&mut self, value: &Value<'a>) -> Result<bool, ScriptError> {
        if matches!(value, Value::Array(_) | Value::Frozen(Data::Array(_))) {
            return Ok(true);
        }
        self.machine
            .is_array(value)
            .map_err(|trap| self.machine.script_error(trap))
    }

    pub(crate) fn describe(&self, value: &Value<'a>) -> String {
        self.machine.describe(value)
    }

    /// Returns the resources used and the console output.
    pub(crate) fn finish(&mut self) -> (Used, Vec<String>) {
        let used = self.machine.used();
        let used = Used {
            instructions: self.machine.cost(),
            allocated_bytes: used.allocated_bytes,
        };
        (used, self.host.take_lines())
    }
}

/// Makes the functions of a command tree behave alike in standard and restricted programs.
#[inline]
fn adapt_to(machine: &mut Machine<'_>, program: &Program, worker: &WorkerDefinition) {
    if let Some(rules) = worker.tree_rules(machine.semantics) {
        machine.state.is_strict = worker.is_strict(machine.semantics);
        machine.state.parses_all_dates = true;
        machine.state.watched_key = Some("secret");
        machine.state.is_in_tree = program.is_standard() && !rules.preserves_values;
        machine.state.compares_contents = machine.state.is_in_tree;
    }
}

#[inline]
fn call_isolated<'p>(
    machine: &mut Machine<'p>,
    function: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, js::error::Trap> {
    machine.begin_isolated_call();
    let result = machine.call(function, arguments);
    machine.check_modules_unchanged().and(result)
}

/// Calls a script function outside a turn, without time or randomness.
pub(crate) fn compute(
    program: &Program,
    worker: &WorkerDefinition,
    function: &Data,
    arguments: &[Data],
    purpose: Purpose,
    limits: &Limits,
    semantics: Semantics,
) -> Result<Data, ScriptError> {
    compute_metered(
        program,
        worker,
        function,
        arguments,
        purpose,
        (limits, semantics),
        &mut 0,
    )
}

/// Like [`compute`], and adds the cost of the call to `instructions`.
pub(crate) fn compute_metered(
    program: &Program,
    worker: &WorkerDefinition,
    function: &Data,
    arguments: &[Data],
    purpose: Purpose,
    (limits, semantics): (&Limits, Semantics),
    instructions: &mut u64,
) -> Result<Data, ScriptError> {
    let memory = program.pool.take();
    let value = {
        let host = PureHost(semantics);
        let mut machine = Machine::with(
            program.code().built_ins(),
            program.code(),
            &host,
            limits,
            &memory,
            semantics,
        );
        adapt_to(&mut machine, program, worker);
        let arguments: Vec<Value<'_>> = arguments.iter().map(Value::of).collect();
        let called = call_isolated(&mut machine, &Value::of(function), &arguments);
        let value = called.and_then(|value| machine.freeze(&value, purpose));
        *instructions += machine.cost();
        value.map_err(|trap| machine.script_error(trap))
    };
    program.pool.give_back(memory);
    value
}

/// Returns the initial value of a state, or `None` if its initialiser fails or needs a running instance.
pub(crate) fn initial_state(
    program: &Program,
    worker: &WorkerDefinition,
    initial: OperandIndex,
    limits: &Limits,
) -> Option<Data> {
    let Some(Operand::Value(function)) = worker.code.operands.get(initial.0 as usize) else {
        return None;
    };
    compute(
        program,
        worker,
        function,
        &[],
        Purpose::State,
        limits,
        semantics::LATEST,
    )
    .ok()
}
