//! The [`Host`] for getters, queries and labels, which read an instance between its turns.

use super::call_isolated;
use crate::program::Program;
use crate::reactive::{copy_value, keeps_values_intact};
use crate::tables::{Access, OPERATION_PREFIX, Rows, Session};
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::error::{ScriptError, Trap};
use js::image::Image;
use js::limits::Limits;
use js::machine::Machine;
use js::machine::freeze::Purpose;
use js::machine::host::{Host, PureHost};
use js::semantics::Semantics;
use js::text::Text;

/// The receiver of a query's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueryReader {
    /// A client that reads once. Only such a query can use the time.
    Client,
    /// A client that watches the value.
    Watcher,
    /// A worker or reactive function that subscribes to the value, and gets it intact.
    Worker,
    /// The index of labels.
    Index,
}

/// The context of a query.
#[derive(Clone, Copy, Debug)]
pub struct QueryContext<'a> {
    /// The receiver of the value.
    pub reader: QueryReader,
    /// The time in milliseconds since 1970.
    pub now_ms: u64,
    /// The resource limits.
    pub limits: &'a Limits,
    /// The semantics version in effect.
    pub semantics: Semantics,
    /// The stored rows of the run's tables.
    pub rows: &'a dyn Rows,
}

pub(crate) struct QueryHost<'a> {
    pub(crate) worker: &'a crate::program::WorkerDefinition,
    pub(crate) address: &'a Address,
    pub(crate) context: &'a QueryContext<'a>,
    pub(crate) tables: std::cell::RefCell<Session>,
}

/// The code that a query runs.
#[derive(Clone, Copy)]
pub(crate) enum QueryCode<'a> {
    /// A getter of an object in a heap.
    Getter(&'a Image, HeapId, &'a str),
    /// A function of an object in a heap and further arguments, so that only what it reads costs time.
    InPlace(&'a Image, HeapId, &'a Data, &'a [Data]),
    /// A function of copied values.
    Function(&'a Data, &'a [Data]),
}

impl QueryHost<'_> {
    /// Runs a query, discards its changes, and adds its cost to `instructions`.
    pub(crate) fn run(
        &self,
        program: &Program,
        query: QueryCode<'_>,
        instructions: &mut u64,
    ) -> Result<Data, ScriptError> {
        let (code, memory) = (program.code(), program.pool.take());
        let (limits, semantics) = (self.context.limits, self.context.semantics);
        let result = {
            let mut machine =
                Machine::with(code.built_ins(), code, self, limits, &memory, semantics);
            super::adapt_to(&mut machine, program, self.worker);
            if self.worker.class().is_some() && self.context.reader != QueryReader::Index {
                machine.state.is_strict = self.worker.is_strict(semantics);
            }
            let result = evaluate(&mut machine, query);
            let result = result.and_then(|value| self.copy(&mut machine, &value));
            *instructions += machine.cost();
            result.map_err(|trap| machine.script_error(trap))
        };
        program.pool.give_back(memory);
        result
    }

    fn copy<'p>(&self, machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Data, Trap> {
        match (self.context.reader, value) {
            (QueryReader::Client, Value::Undefined) => Ok(Data::Null),
            (QueryReader::Watcher | QueryReader::Worker, Value::Undefined) => Ok(Data::Undefined),
            (QueryReader::Worker, value) if machine.is_standard() && !machine.state.is_in_tree => {
                copy_value(machine, value)
            }
            _ => machine.freeze(value, Purpose::Message),
        }
    }
}

fn evaluate<'p>(machine: &mut Machine<'p>, query: QueryCode<'p>) -> Result<Value<'p>, Trap> {
    match query {
        QueryCode::Getter(image, object, name) => {
            machine.load_image(image);
            machine.get(object, name)
        }
        QueryCode::InPlace(image, object, function, arguments) => {
            machine.load_image(image);
            let function = machine.thaw(function)?;
            let mut all = vec![Value::Node(object)];
            for argument in arguments {
                all.push(machine.thaw(argument)?);
            }
            machine.call(&function, &all)
        }
        QueryCode::Function(function, arguments) => {
            let arguments: Vec<Value<'p>> = arguments.iter().map(Value::of).collect();
            call_isolated(machine, &Value::of(function), &arguments)
        }
    }
}

impl<'p> Host<'p> for QueryHost<'_> {
    fn api(
        &self,
        machine: &mut Machine<'p>,
        name: &Text,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        if !self.context.semantics.has_live_values() || !keeps_values_intact(machine) {
            return self.ambient(machine, name);
        }
        if let Some(name) = name
            .as_ascii()
            .and_then(|it| it.strip_prefix(OPERATION_PREFIX))
        {
            return Session::run(
                &self.tables,
                machine,
                self.context.rows,
                Access::Read,
                name,
                arguments,
            );
        }
        let which = arguments.first().and_then(Value::as_text);
        let message = match name.as_ascii() {
            Some("address") if which.is_some_and(|which| *which == *"self") => {
                return Ok(machine.value(Data::from(self.address.clone())));
            }
            // The runtime gives a code to the error for a wrong argument.
            Some("setCode")
                if self.context.semantics.has_tables()
                    && let [Value::Node(error), Value::Text(code)] = arguments =>
            {
                machine.set_error_code(*error, &code.to_string_lossy());
                return Ok(Value::Undefined);
            }
            Some("user") => {
                "`currentUser` is not available in a getter or query, whose value all readers share; use a query with \
                 the user as an argument, and fix that argument in the user's token"
            }
            _ => {
                "a getter, a query or `labels` can only read its own instance; it cannot call, send or wait"
            }
        };
        Err(Trap::fatal(codes::STAGE, message))
    }

    fn now_ms(&self) -> Result<f64, Trap> {
        match self.context.reader {
            QueryReader::Client => Ok(self.context.now_ms as f64),
            QueryReader::Index => PureHost(self.context.semantics).now_ms(),
            QueryReader::Watcher | QueryReader::Worker => Err(Trap::fatal(
                codes::IMPURE,
                "a watched getter or query cannot read the time, because its value would change without a message; \
                 return the deadline, or compare it with `get(clock(\"1s\"))` in a reactive function",
            )),
        }
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        PureHost(self.context.semantics).random_bits()
    }

    fn print(&self, _: String) {}
}
