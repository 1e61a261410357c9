//! Compiles and evaluates expressions over instance state, such as `s => s.balance`.
//!
//! An expression runs in the VM with an instruction limit and can have no side effects.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use cluster::query::InstanceView;
use cluster::record::{HistoryRecord, KeptState, TurnInput, TurnOutcome, shown_status};
use parking_lot::Mutex;
use vm::data::PropertyTable;
use vm::{BuildLimits, Data, Identity, Limits, Outcome, Program, Source, TurnContext, Worker};

use crate::gateway::GatewayError;

/// The name of the wrapper worker that evaluates the expression.
const WORKER: &str = "Lens";
/// The instruction limit per evaluation. One request may evaluate thousands of states.
const INSTRUCTIONS: u64 = 1_000_000;
const CACHED_MAX: usize = 16;

/// A compiled expression.
pub struct StateExpression(Program);

impl StateExpression {
    /// Compiles a function `(s, w) => …`, in which `s` is the outermost state and `w` describes the instance or step.
    ///
    /// # Errors
    /// If the expression does not compile.
    pub fn new(expression: &str) -> Result<StateExpression, GatewayError> {
        StateExpression::compile(expression, &format!("(\n{expression}\n)"))
    }

    /// Like [`StateExpression::new`], with these variables in scope. They are also the properties of `w.variables`.
    ///
    /// # Errors
    /// If the expression does not compile.
    pub fn with_variables(
        expression: &str,
        variables: &[(String, Data)],
    ) -> Result<StateExpression, GatewayError> {
        if variables.is_empty() {
            return StateExpression::new(expression);
        }
        let is_part = |letter: char| letter.is_alphanumeric() || letter == '_' || letter == '$';
        let words: BTreeSet<&str> = expression.split(|letter| !is_part(letter)).collect();
        let names = variables.iter().map(|(name, _)| name.as_str());
        let names: Vec<&str> = names
            .filter(|name| *name != "this" && words.contains(name))
            .collect();
        let names = names.join(", ");
        let function = if words.contains("this") {
            format!(
                "(function ({{ {names} }}) {{ return (\n{expression}\n); }}).call(c.w.variables.this, c.w.variables)"
            )
        } else {
            format!("(({{ {names} }}) => (\n{expression}\n))(c.w.variables)")
        };
        StateExpression::compile(expression, &function)
    }

    /// Compiles `function`, the code that yields the function of `expression`.
    fn compile(expression: &str, function: &str) -> Result<StateExpression, GatewayError> {
        let script = format!(
            "export const {WORKER} = act((self, {{ config, complete }}) => complete(readState(config, c => {function}(c.s, c.w))));"
        );
        let source = Source::new("expression", script);
        match compiler::compile(&source, &BuildLimits::default()) {
            Ok(compiled) => Ok(StateExpression(compiled.program)),
            Err(errors) => {
                let why = errors.first().map(|error| error.message.clone());
                let why = why.unwrap_or_default();
                Err(GatewayError::BadRequest(format!(
                    "invalid expression `{expression}`; expected a function such as `s => s.balance`: {why}"
                )))
            }
        }
    }

    /// Evaluates the expression on the states after a history step.
    ///
    /// # Errors
    /// The message of the error that the expression threw.
    pub fn eval_step(
        &self,
        states: &[KeptState],
        step: u64,
        record: &HistoryRecord,
    ) -> Result<Data, String> {
        let states = states
            .iter()
            .map(|state| state.value.data().unwrap_or_default());
        self.eval_with_variables(&states.collect::<Vec<_>>(), &[], step, record)
    }

    /// Evaluates the expression on the states and variables at some point of a history step.
    ///
    /// # Errors
    /// The message of the error that the expression threw.
    pub fn eval_with_variables(
        &self,
        states: &[Data],
        variables: &[(String, Data)],
        step: u64,
        record: &HistoryRecord,
    ) -> Result<Data, String> {
        self.value(
            step_arguments(states, variables, step, record),
            record.time_ms,
        )
    }

    /// Evaluates the expression on an instance or one of its rows. `more` are further properties of `w`.
    ///
    /// # Errors
    /// The message of the error that the expression threw.
    pub fn eval_instance(
        &self,
        view: &InstanceView,
        subject: Data,
        more: Vec<(&str, Data)>,
    ) -> Result<Data, String> {
        self.value(instance_arguments(view, subject, more), view.started_ms)
    }

    fn value(&self, config: Result<Data, vm::data::TooDeep>, now_ms: u64) -> Result<Data, String> {
        let config = config.map_err(|error| error.to_string())?;
        let identity = Identity {
            address: vm::Address {
                name: WORKER.to_owned(),
                key: Some(WORKER.to_owned()),
            },
            run: [0; 16],
        };
        let worker = Worker::new(&self.0, WORKER, identity);
        let mut worker = worker.map_err(|error| error.to_string())?;
        let limits = Limits {
            turn_instructions: INSTRUCTIONS,
            ..Limits::default()
        };
        let context = TurnContext {
            now_ms,
            seed: [0; 16],
            limits: &limits,
            input: None,
            cause: None,
            semantics: vm::semantics::LATEST,
            rows: &vm::tables::NoRows,
        };
        let input = vm::Input::Start {
            config,
            outbox: None,
        };
        match vm::turn(&self.0, &mut worker, input, &context).outcome {
            Outcome::Completed { result } => Ok(result),
            Outcome::Failed { error } | Outcome::Trapped { error } => Err(error.message),
            _ => Err("the expression must not wait".to_owned()),
        }
    }
}

/// A cache of compiled expressions, because compiling takes longer than evaluating.
#[derive(Default)]
pub(in crate::gateway) struct ExpressionCache(Mutex<VecDeque<(String, Arc<StateExpression>)>>);

impl ExpressionCache {
    /// Returns the compiled expression, compiling it on a cache miss.
    pub(super) fn get(&self, expression: &str) -> Result<Arc<StateExpression>, GatewayError> {
        let mut known = self.0.lock();
        if let Some((_, compiled)) = known.iter().find(|(text, _)| text == expression) {
            return Ok(Arc::clone(compiled));
        }
        let compiled = Arc::new(StateExpression::new(expression)?);
        known.push_front((expression.to_owned(), Arc::clone(&compiled)));
        known.truncate(CACHED_MAX);
        Ok(compiled)
    }
}

/// Builds the expression's arguments for an instance.
fn instance_arguments(
    view: &InstanceView,
    subject: Data,
    more: Vec<(&str, Data)>,
) -> Result<Data, vm::data::TooDeep> {
    let context = [
        ("key", Data::text(view.address.key().unwrap_or_default())),
        (
            "status",
            Data::text(shown_status(
                view.display_status().as_str(),
                view.error.as_ref(),
            )),
        ),
        ("step", Data::Number(view.step as f64)),
        ("failures", Data::Number(f64::from(view.failures))),
        ("waiting", Data::Number(view.mailbox as f64)),
        ("started", Data::Number(view.started_ms as f64)),
    ];
    let context = context
        .into_iter()
        .chain(more)
        .map(|(name, value)| (name.into(), value));
    Data::object_from([("s", subject), ("w", Data::object(context.collect())?)])
}

/// Builds the expression's arguments for a history step.
fn step_arguments(
    states: &[Data],
    variables: &[(String, Data)],
    step: u64,
    record: &HistoryRecord,
) -> Result<Data, vm::data::TooDeep> {
    let (input, from) = match &record.input {
        TurnInput::Message { body, from, .. }
        | TurnInput::Reply { body, from, .. }
        | TurnInput::Progress { body, from, .. }
        | TurnInput::SourceUpdate { body, from, .. } => {
            (body.data().unwrap_or_default(), from.as_ref())
        }
        _ => (Data::Undefined, None),
    };
    let from = from.map(|from| Data::text(from.to_string()));
    let failed = matches!(
        record.outcome,
        TurnOutcome::Failed(_) | TurnOutcome::Trapped(_) | TurnOutcome::Suspended(_)
    );
    let fields = [
        ("states", Data::array(states.to_vec())?),
        ("step", Data::Number(step as f64)),
        ("time", Data::Number(record.time_ms as f64)),
        ("input", input),
        ("from", from.unwrap_or_default()),
        ("failed", Data::Boolean(failed)),
    ];
    let mut context: PropertyTable<Data> = fields
        .into_iter()
        .map(|(name, value)| (name.into(), value))
        .collect();
    if !variables.is_empty() {
        let variables = variables
            .iter()
            .map(|(name, value)| (name.as_str().into(), value.clone()));
        context.insert("variables".into(), Data::object(variables.collect())?);
    }
    let (outermost, context) = (
        states.first().cloned().unwrap_or_default(),
        Data::object(context)?,
    );
    Data::object_from([("s", outermost), ("w", context)])
}

#[cfg(test)]
mod tests {
    use cluster::message::Body;
    use transport::{HybridTime, MessageId, RunId, Stamp};

    use super::*;

    fn record() -> HistoryRecord {
        HistoryRecord {
            details: Default::default(),
            run: RunId([0; 16]),
            stamp: Stamp::root(MessageId([0; 16]), HybridTime::new(17, 0), None),
            input: TurnInput::Message {
                from: None,
                body: state("7").value,
                call: None,
            },
            time_ms: 17,
            seed: [0; 16],
            outcome: TurnOutcome::Waiting,
            effects: 0,
            effects_hash: [0; 16],
            console: Vec::new(),
        }
    }

    fn state(json: &str) -> KeptState {
        let value = Data::from_json(json, &Limits::default()).unwrap();
        KeptState {
            name: None,
            value: Body::from_data(value),
        }
    }

    #[test]
    fn an_expression_receives_the_state_and_step() {
        let states = [state(r#"{ "balance": 80 }"#), state("[1, 2]")];
        let eval = |expression: &str| {
            let compiled = StateExpression::new(expression).unwrap();
            compiled
                .eval_step(&states, 3, &record())
                .map(|data| data.to_json())
        };
        assert_eq!(eval("s => s.balance / 2").unwrap(), "40");
        assert_eq!(
            eval("(s, w) => [w.states.length, w.step, w.time, w.input, w.failed]").unwrap(),
            "[2,3,17,7,false]"
        );
        assert!(eval("s => s.owner.name").unwrap_err().contains("undefined"));
        assert!(
            eval("s => { while (true) {} }").is_err(),
            "the instruction limit applies"
        );
    }

    #[test]
    fn invalid_expressions_are_rejected() {
        let refused = StateExpression::new("s => {").err().unwrap();
        assert_eq!(refused.code(), "E-bad-request");
    }
}
