//! Reads the values of a run without changing it: getters, queries, and the parts to which workers subscribe.

use crate::functions::{QueryCode, QueryContext, QueryHost, QueryReader};
use crate::program::Program;
use crate::protocol::{Input, Outcome, Phase, TurnContext};
use crate::reactive::{Part, SourceUpdate, SourceValue, error_data, error_update};
use crate::trees::Wait;
use crate::worker::Worker;
use js::codes;
use js::data::Data;
use js::error::ScriptError;
use js::limits::Limit;

impl Worker {
    /// Runs a getter of the worker's class, or a function of its `query` option on the outermost state, and adds its cost
    /// to `instructions`. Returns `None` if the worker has no such query.
    ///
    /// An actor that has not started, or has deleted itself, has its initial fields.
    pub fn query(
        &self,
        program: &Program,
        (name, arguments): (&str, &[Data]),
        context: &QueryContext<'_>,
        instructions: &mut u64,
    ) -> Option<Result<Data, ScriptError>> {
        let definition = program.definition(self.core.definition)?;
        let getters = definition.class().map(|class| &class.getters);
        let is_getter = getters.is_some_and(|all| all.iter().any(|getter| getter == name));
        let function = definition.query(name).filter(|_| !is_getter);
        if !is_getter && function.is_none() {
            return None;
        }
        let read = |run: &Worker, instructions: &mut u64| {
            let address = &run.core.identity.address;
            let host = QueryHost {
                worker: definition,
                address,
                context,
                tables: Default::default(),
            };
            // A workflow has no state before its start, or while it waits for a slot.
            let has_state =
                run.tasks.is_some() || run.phase() != Phase::New && !definition.is_async();
            match (function, run.tasks.as_deref()) {
                (None, Some(tasks)) => {
                    let query = QueryCode::Getter(&tasks.image, tasks.root, name);
                    host.run(program, query, instructions)
                }
                (Some(function), _) if has_state || context.reader == QueryReader::Client => {
                    run.call_query(program, &host, (function, arguments), instructions)
                }
                _ => Ok(Data::Undefined),
            }
        };
        let is_new = self.core.phase == Phase::New || self.is_deleted();
        if !is_new || !program.is_actor(&definition.name) {
            return Some(read(self, instructions));
        }
        let mut initial = |seed| {
            let actor = self.constructed(program, seed, context, instructions)?;
            read(&actor, instructions)
        };
        Some(initial(1).and_then(|value| {
            if initial(2)? == value {
                return Ok(value);
            }
            let message = format!(
                "`{name}` depends on a random initial field, which the first message would draw again; call a method \
                 of the actor first"
            );
            Err(ScriptError::new(codes::IMPURE, message))
        }))
    }

    /// Runs a function of the `query` option. In a workflow or an actor it gets the object itself, with its getters and methods.
    fn call_query(
        &self,
        program: &Program,
        host: &QueryHost<'_>,
        (function, arguments): (&Data, &[Data]),
        instructions: &mut u64,
    ) -> Result<Data, ScriptError> {
        if let Some(tasks) = self.tasks.as_deref()
            && host.context.semantics.has_live_values()
            && program.rules().has_workflows()
            && let Some((_, state)) = tasks.states().next()
        {
            let query = QueryCode::InPlace(&tasks.image, state, function, arguments);
            let result = host.run(program, query, instructions);
            // Existing scripts return fields that can only be sent from a copy, such as a BigInt or a client. The copy
            // ignores `toJSON`, so watchers, which include users, do not get it.
            let is_unsendable = |error: &ScriptError| error.code == codes::NOT_A_MESSAGE.code;
            let is_single_read = host.context.reader == QueryReader::Client;
            if !(is_single_read && result.as_ref().is_err_and(is_unsendable)) {
                return result;
            }
        }
        let state = self.open_states().into_iter().next().unwrap_or_default();
        *instructions += u64::from(state.shape().byte_count);
        let all = [&[state], arguments].concat();
        host.run(program, QueryCode::Function(function, &all), instructions)
    }

    /// Returns a new object of this actor. The effects of its constructor are discarded.
    fn constructed(
        &self,
        program: &Program,
        seed: u8,
        context: &QueryContext<'_>,
        instructions: &mut u64,
    ) -> Result<Worker, ScriptError> {
        let mut actor = self.unstarted();
        let context = TurnContext {
            now_ms: context.now_ms,
            seed: [seed; 16],
            limits: context.limits,
            input: Some([0; 16]),
            cause: None,
            semantics: context.semantics,
            rows: &crate::tables::NoRows,
        };
        let input = Input::Start {
            config: Data::Undefined,
            outbox: None,
        };
        let turn = crate::turn::turn(program, &mut actor, input, &context);
        *instructions += turn.used.instructions;
        match turn.outcome {
            Outcome::Failed { error } | Outcome::Trapped { error } => Err(error),
            _ => Ok(actor),
        }
    }

    /// Returns the encoded update for the subscribers to a part, and adds its cost to `instructions`. A state that is not
    /// open is `undefined`.
    pub fn update_for(
        &self,
        program: &Program,
        part: &Part,
        context: &QueryContext<'_>,
        instructions: &mut u64,
    ) -> Data {
        let (limits, semantics) = (context.limits, context.semantics);
        let value = match part {
            Part::Result => return self.result_update(program, context),
            Part::State(name) => {
                let named = self.named_states(program);
                let found = named.into_iter().find(|(known, _)| known == name);
                found.map(|(_, value)| value).unwrap_or_default()
            }
            Part::Query { name, arguments } => {
                let arguments = Data::from_plain_json(arguments, limits).unwrap_or_default();
                let query = (name.as_str(), arguments.as_array().unwrap_or_default());
                match self.query(program, query, context, instructions) {
                    Some(Ok(value)) => value,
                    Some(Err(error)) => {
                        let update = SourceUpdate {
                            current: Some(SourceValue::Error(error_data(&error))),
                            chain: Vec::new(),
                        };
                        return update.to_data_for(semantics);
                    }
                    None => {
                        let message = format!("`{}` has no getter or query `{name}`", self.name());
                        return error_update(codes::UNREADABLE.code, &message);
                    }
                }
            }
        };
        if u64::from(value.shape().byte_count) > limits.message_bytes {
            let message = Limit::MessageBytes.message_for(limits, semantics);
            return error_update(codes::LIMIT_MESSAGE.code, &message);
        }
        SourceUpdate::value(value).to_data_for(semantics)
    }

    fn result_update(&self, program: &Program, context: &QueryContext<'_>) -> Data {
        let address = &self.core.identity.address;
        if let Some(Wait::Sources(state)) = self.tree.branches.first().map(|branch| &branch.wait) {
            return state.update(address).to_data_for(context.semantics);
        }
        let definition = program.definition(self.core.definition);
        if definition.is_some_and(|definition| definition.options.reactive) {
            let message = format!("the reactive function {address} has ended");
            return error_update(codes::ENDED.code, &message);
        }
        let name = self.name();
        let message = format!(
            "`{name}` is a worker, not a reactive function: read one of its states, `stateOf(worker(\"{name}\", key), \"state\")`"
        );
        error_update(codes::UNREADABLE.code, &message)
    }
}
