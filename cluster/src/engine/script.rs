//! Implements the engine traits with `vm`. Programs are verified before they run.

mod migration;
mod view;

use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, MessageId};
use vm::Semantics;
use vm::commands::instruction::Operand;
use vm::data::Address as ScriptAddress;
use vm::limits::Limits;
use vm::options::{RestartFrom, RestartPolicy, Reuse};
use vm::reactive::Part;
use vm::spans::{EndedSpan, Ending, Origin, SpanError, TurnSpans};

use super::{
    Context, Effect, End, Engine, Migration, Program, Remarks, Run, Target, Thrown, TurnResult,
    WorkerFacts, truncate_message,
};
use crate::codes;
use crate::message::Body;
use crate::record::{Failure, HandlerError, KeptState, LabelsRecord, StackLine, TurnInput};

pub(crate) use migration::{past_turn, rolled_back_turn};
pub use view::RunView;

/// The engine for compiled scripts.
#[derive(Clone, Copy, Debug, Default)]
pub struct ScriptEngine;

/// A verified program.
struct Script(Arc<vm::Program>);

struct ScriptRun {
    program: Arc<vm::Program>,
    worker: vm::Worker,
    /// The last value of the outermost `withState` block if the last turn left it, kept to compute labels.
    exited_state: Option<vm::Data>,
}

impl ScriptRun {
    fn new(program: &Arc<vm::Program>, worker: vm::Worker) -> ScriptRun {
        ScriptRun {
            program: Arc::clone(program),
            worker,
            exited_state: None,
        }
    }

    fn run_turn(
        &mut self,
        input: vm::Input,
        context: &vm::TurnContext<'_>,
        origin: Option<Origin>,
    ) -> (vm::Turn, TurnSpans) {
        let (program, worker) = (&*self.program, &mut self.worker);
        if let Some(origin) = origin {
            return vm::turn_with_spans(program, worker, input, context, origin);
        }
        if !worker.has_spans() {
            return (
                vm::turn(program, worker, input, context),
                TurnSpans::default(),
            );
        }
        // Tracing has been turned off, or this is a replay. Nothing would end these spans.
        let traced = worker.clone();
        worker.end_spans(context.now_ms, Ending::Abandoned, None);
        let turn = vm::turn(program, worker, input, context);
        if matches!(
            turn.outcome,
            vm::Outcome::Trapped { .. } | vm::Outcome::Deferred
        ) {
            *worker = traced;
        }
        (turn, TurnSpans::default())
    }
}

/// Returns limits that reject nothing. Logged data was checked when written, and must load even if limits were lowered.
fn no_limits() -> Limits {
    Limits {
        value_bytes: u32::MAX,
        value_depth: u16::MAX,
        state_bytes: u64::MAX,
        message_bytes: u64::MAX,
        program_bytes: u64::MAX,
        ..Limits::default()
    }
}

/// Decodes an installed program.
pub fn decode(program: &[u8]) -> Result<vm::Program, String> {
    vm::Program::decode(program, &no_limits()).map_err(|error| error.to_string())
}

/// Wraps an already decoded program for use by a shard.
#[must_use]
pub fn decoded(program: Arc<vm::Program>) -> Arc<dyn Program> {
    Arc::new(Script(program))
}

/// Decodes the snapshot of a run.
///
/// # Errors
///
/// Fails if the bytes are not a run of this program.
pub fn run(program: &vm::Program, snapshot: &[u8]) -> Result<vm::Worker, String> {
    vm::Worker::decode(snapshot, program, &no_limits()).map_err(|error| error.to_string())
}

impl Engine for ScriptEngine {
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        Ok(Arc::new(Script(Arc::new(decode(bytes)?))))
    }

    fn loaded(&self, _: crate::ProgramId) -> Option<Arc<dyn Program>> {
        None
    }
}

impl Program for Script {
    fn worker(&self, name: &str) -> Option<WorkerFacts> {
        let worker = self.0.worker(name)?;
        let options = &worker.options;
        Some(WorkerFacts {
            exported: worker.exported,
            daemon: options.daemon,
            keyed: options.keyed(),
            reused: options.reuse == Reuse::Restart,
            restarts: options.restart.policy == RestartPolicy::OnFailure,
            restarts_from_start: options.restart.from == RestartFrom::Start,
            idle_ms: options.idle_ms,
            retention_ms: options.retention_ms,
            expires_history: options.retention_ms.is_some() && worker.expires_history(),
            reactive: options.reactive,
            labelled: worker.has_labels(),
            class: worker.class().is_some(),
            is_async: worker.is_async(),
            is_tree: worker.is_tree(),
            accumulates: worker.accumulates(),
            workflow: self.0.is_workflow(worker),
            preserves_values: self.0.rules().preserves_values() && worker.is_async(),
        })
    }

    fn interface(&self, worker: &str) -> Option<&vm::methods::Interface> {
        self.0.interface(worker)
    }

    fn is_standard(&self) -> bool {
        self.0.is_standard()
    }

    fn rules(&self) -> vm::stored::Rules {
        self.0.rules()
    }

    fn is_mixed(&self) -> bool {
        self.0.is_mixed()
    }

    fn exported(&self) -> Vec<String> {
        let exported = self.0.workers().filter(|worker| worker.exported);
        exported.map(|worker| worker.name.clone()).collect()
    }

    fn key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Result<String, Failure> {
        let key = self
            .0
            .key_for(worker, &script_data(body)?, limits, semantics, spent);
        key.map_err(|error| failure(&error))
    }

    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64> {
        self.0
            .worker(worker)?
            .options
            .restart
            .backoff_after_ms(failures)
    }

    fn is_fatal(
        &self,
        worker: &str,
        thrown: &Thrown,
        limits: &Limits,
        semantics: Semantics,
    ) -> bool {
        let error = vm::ScriptError {
            code: thrown.failure.code.clone(),
            message: thrown.failure.message.clone(),
            stack: Vec::new(),
            value: thrown.value.clone(),
        };
        self.0.forbids_restart(worker, &error, limits, semantics)
    }

    fn later_names(&self, worker: &str) -> &[String] {
        let worker = self.0.worker(worker);
        worker
            .and_then(vm::WorkerDefinition::later_names)
            .unwrap_or_default()
    }

    fn schedule(&self, worker: &str) -> Option<&vm::schedule::Schedule> {
        self.0.worker(worker)?.options.schedule.as_ref()
    }

    fn is_limited(&self, worker: &str) -> bool {
        let worker = self.0.worker(worker);
        worker.is_some_and(|worker| worker.code.operands.contains(&Operand::Limiter))
    }

    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>> {
        let identity = vm::Identity {
            address: script_address(address),
            run,
        };
        let worker = vm::Worker::new(&self.0, worker, identity).ok()?;
        Some(Box::new(ScriptRun::new(&self.0, worker)))
    }

    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String> {
        let worker = vm::Worker::decode(snapshot, &self.0, &no_limits())
            .map_err(|error| error.to_string())?;
        Ok(Box::new(ScriptRun::new(&self.0, worker)))
    }

    fn migration(&self, plan: &[u8]) -> Result<Box<dyn Migration>, String> {
        migration::to(&self.0, plan)
    }
}

impl Run for ScriptRun {
    fn turn(&mut self, input: &TurnInput, context: &Context<'_>) -> TurnResult {
        if let TurnInput::Start { config, .. } | TurnInput::Restart { config, .. } = input {
            self.worker.inherit_renewals(config.renewals());
            self.worker.set_key_salt(config.key_salt());
        }
        let (cause, origin) = (cause_of(input), context.origin);
        let input = match script_input(input) {
            Ok(input) => input,
            Err(failure) => return TurnResult::trapped(failure),
        };
        let context = vm::TurnContext {
            now_ms: context.now_ms,
            seed: context.seed,
            limits: context.limits,
            input: context.input,
            cause,
            semantics: context.semantics,
            rows: context.rows,
        };
        let call_error = call_error(&input);
        let (turn, spans) = self.run_turn(input, &context, origin);
        self.exited_state = turn.last_state;
        let mut ran = TurnResult {
            end: end(turn.outcome, turn.notes.contains(&vm::Note::Suspended)),
            effects: turn.effects.into_iter().map(effect).collect(),
            dropped: false,
            late: false,
            offers_again: turn.retries_deferred,
            console: Vec::new(),
            instructions: turn.used.instructions,
            remarks: Remarks {
                needs_version_4: turn.needs_saga_tracking,
                call_error,
                spans,
                ..Remarks::default()
            },
        };
        if let Some(thrown) = ran.end.thrown_mut()
            && context.semantics.stores_failure_values()
        {
            super::exit::store_value(thrown);
        }
        for (at, cause) in turn.causes {
            update_body(&mut ran.effects, at, |body| body.with_cause(Some(cause)));
        }
        for (at, span) in turn.senders {
            update_body(&mut ran.effects, at, |body| body.with_span(Some(span)));
        }
        for note in turn.notes {
            add_note(&mut ran, note);
        }
        ran
    }

    fn accepts_messages(&self) -> bool {
        self.worker.accepts_messages()
    }

    fn view(&self) -> RunView<'_> {
        RunView::of(&self.program, &self.worker)
    }

    fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        self.worker.end_spans(now_ms, ending, error)
    }

    fn snapshot(&self) -> Bytes {
        Bytes::from(self.worker.encode(&self.program))
    }

    fn copy(&self) -> Box<dyn Run> {
        Box::new(ScriptRun::new(&self.program, self.worker.clone()))
    }

    fn roll_back_to(&mut self, before: &dyn Run) {
        if let Some(before) = before.as_any().downcast_ref::<ScriptRun>() {
            self.worker = self.worker.resumed_at(&before.worker);
            self.exited_state = None;
        }
    }

    fn kept_states(&self) -> Vec<KeptState> {
        let states = self.worker.kept_states(&self.program).into_iter();
        states.map(stored_state).collect()
    }

    fn read_part(
        &self,
        part: &Part,
        context: &vm::QueryContext<'_>,
        spent: &mut u64,
    ) -> Option<Body> {
        Some(Body::from_data(self.worker.update_for(
            &self.program,
            part,
            context,
            spent,
        )))
    }

    fn labels(
        &mut self,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Option<LabelsRecord> {
        let exited = self.exited_state.take();
        let computed =
            (self.worker).labels(&self.program, exited.as_ref(), limits, semantics, spent)?;
        let mut error = computed.error.map(|error| error.to_string());
        if let Some(message) = &mut error {
            truncate_message(message);
        }
        Some(LabelsRecord {
            labels: computed.labels,
            error,
            numeric_strings: computed.numeric_strings,
            numbers: computed.numbers,
        })
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

fn update_body(effects: &mut [Effect], at: u32, update: impl FnOnce(Body) -> Body) {
    if let Some(Effect::Send { body, .. } | Effect::Spawn { config: body, .. }) =
        effects.get_mut(at as usize)
    {
        *body = update(std::mem::take(body));
    }
}

fn cause_of(input: &TurnInput) -> Option<vm::Cause> {
    match input {
        TurnInput::Start { config: body, .. }
        | TurnInput::Restart { config: body, .. }
        | TurnInput::Message { body, .. } => body.cause(),
        _ => None,
    }
}

fn add_note(ran: &mut TurnResult, note: vm::Note) {
    let remarks = &mut ran.remarks;
    match note {
        vm::Note::Dropped => ran.dropped = true,
        vm::Note::Unaccepted => {
            ran.dropped = true;
            remarks.is_unaccepted = true;
        }
        vm::Note::Late => ran.late = true,
        vm::Note::Console(line) => ran.console.push(line),
        vm::Note::Unresolved(line) => remarks.unresolved.push(line),
        vm::Note::Unhandled(line) => {
            remarks.unhandled_rejections += 1;
            remarks.notes.push(format!("unhandled rejection: {line}"));
        }
        vm::Note::KeyReused(line) => remarks.notes.push(line),
        vm::Note::Call { effect, context } => remarks.contexts.push((effect, *context)),
        vm::Note::HandlerFailed(failed) => {
            let mut error = failure(&failed.error);
            truncate_message(&mut error.message);
            let error = HandlerError {
                handler: failed.handler,
                error,
                is_dead_letter: failed.message.is_some(),
            };
            remarks.failed_handlers.push((error, failed.message));
        }
        vm::Note::NeedsOperator(error) => {
            let stop = remarks.needs_operator.insert(failure(&error));
            truncate_message(&mut stop.message);
            stop.value = undeclared_host(&error);
        }
        vm::Note::Retrying(errors) => remarks.retrying = Some(errors.iter().map(failure).collect()),
        vm::Note::UndeclaredHost(host) => remarks.undeclared_hosts.push(host),
        vm::Note::Rows(commit) => remarks.commits.push(*commit),
        vm::Note::NearLimit(warning) => remarks.near_limit = Some(warning),
        vm::Note::ComputesLong(is_long) => remarks.computes_long = Some(is_long),
        vm::Note::AtUpgrade => remarks.is_at_upgrade = true,
        vm::Note::Suspended | vm::Note::Ignored => {}
    }
}

fn call_error(input: &vm::Input) -> Option<String> {
    let vm::Input::Reply {
        body: vm::Data::Error(error),
        ..
    } = input
    else {
        return None;
    };
    let message = error
        .properties()
        .get(&"message".into())
        .and_then(vm::Data::as_text);
    Some(
        message
            .map(vm::text::Text::to_string_lossy)
            .unwrap_or_default(),
    )
}

fn script_address(address: &Address) -> ScriptAddress {
    ScriptAddress {
        name: address.name().to_owned(),
        key: address.key().map(str::to_owned),
    }
}

fn stored_state(state: vm::KeptState) -> KeptState {
    KeptState {
        name: state.name,
        value: Body::from_data(state.value),
    }
}

fn script_state(state: &KeptState) -> Result<vm::KeptState, Failure> {
    Ok(vm::KeptState {
        name: state.name.clone(),
        value: script_data(&state.value)?,
    })
}

fn script_data(body: &Body) -> Result<vm::Data, Failure> {
    body.data()
        .map_err(|error| Failure::new(codes::BAD_BODY, error.to_string()))
}

fn script_input(input: &TurnInput) -> Result<vm::Input, Failure> {
    let data = script_data;
    let address = |address: &Option<Address>| address.as_ref().map(script_address);
    Ok(match input {
        TurnInput::Start { config, outbox, .. } => vm::Input::Start {
            config: data(config)?,
            outbox: address(outbox),
        },
        TurnInput::Restart {
            config,
            outbox,
            states: Some(states),
            ..
        } => vm::Input::Restart {
            config: data(config)?,
            outbox: address(outbox),
            states: states.iter().map(script_state).collect::<Result<_, _>>()?,
        },
        TurnInput::Message { body, from, call } => vm::Input::Message {
            body: data(body)?,
            sender: address(from),
            call: *call,
        },
        TurnInput::Reply { call, body, from } => vm::Input::Reply {
            call: *call,
            body: data(body)?,
            sender: address(from),
        },
        TurnInput::Timer { timer } => vm::Input::Timer { timer: *timer },
        TurnInput::Cancel { .. } => vm::Input::Cancel,
        TurnInput::SourceUpdate {
            watch,
            body,
            version,
            from,
        } => vm::Input::SourceUpdate {
            watch: *watch,
            body: data(body)?,
            version: *version,
            source: address(from),
        },
        TurnInput::Progress { call, body, from } => vm::Input::Progress {
            call: *call,
            body: data(body)?,
            sender: address(from),
        },
        TurnInput::Restart { states: None, .. }
        | TurnInput::Idle
        | TurnInput::Kill { .. }
        | TurnInput::Attempt { .. }
        | TurnInput::Migrated { .. } => {
            return Err(Failure::new(codes::INTERNAL, "the input runs no script"));
        }
    })
}

fn end(outcome: vm::Outcome, is_bug: bool) -> End {
    match outcome {
        vm::Outcome::Waiting => End::Waiting,
        vm::Outcome::Completed { result } => End::Completed(Body::from_data(result)),
        vm::Outcome::Failed { error } => End::Failed(thrown(error)),
        vm::Outcome::Trapped { error } if is_bug => End::Suspended(thrown(error)),
        vm::Outcome::Trapped { error } => End::Trapped(thrown(error)),
        vm::Outcome::KilledSelf => End::KilledSelf,
        vm::Outcome::Deferred => End::Deferred,
    }
}

/// Returns the value by which a deploy that declares a host finds the runs that have stopped for it.
fn undeclared_host(error: &vm::ScriptError) -> Option<Box<str>> {
    const NAME: &str = "undeclaredHost";
    let host = match error.value.as_ref()? {
        vm::Data::Error(error) => error.properties().get(&NAME.into()),
        value => value.property(NAME),
    };
    Some(format!("{{\"{NAME}\":{}}}", host?.to_json()).into())
}

fn thrown(error: vm::ScriptError) -> Thrown {
    Thrown {
        failure: failure(&error),
        value: error.value,
    }
}

fn failure(error: &vm::ScriptError) -> Failure {
    let lines = error.stack.iter().map(|frame| StackLine {
        function: frame.function.clone(),
        file: frame.file.clone(),
        line: frame.line,
        column: frame.column,
    });
    Failure {
        code: error.code.clone(),
        message: error.message.clone(),
        stack: lines.collect(),
        value: None,
    }
}

fn effect(effect: vm::Effect) -> Effect {
    match effect {
        vm::Effect::Send {
            to,
            message,
            intent,
        } => Effect::Send {
            to: match to {
                vm::Target::Outbox => None,
                vm::Target::Address(address) => Some(target(address)),
            },
            body: Body::of_script(message),
            intent,
        },
        vm::Effect::Spawn {
            child,
            worker,
            config,
            outbox,
            watch,
            call,
        } => Effect::Spawn {
            child: target(child),
            worker,
            config: Body::from_data(config),
            outbox: outbox.map(target),
            watch,
            call,
        },
        vm::Effect::Kill { target: victim } => Effect::Kill {
            target: target(victim),
        },
        vm::Effect::Cancel {
            target: ended,
            within_ms,
        } => Effect::Cancel {
            target: target(ended),
            within_ms,
        },
        vm::Effect::SetTimer { timer, at_ms } => Effect::SetTimer { timer, at_ms },
        vm::Effect::CancelTimer { timer } => Effect::CancelTimer { timer },
        vm::Effect::Subscribe { watch, to, request } => Effect::Subscribe {
            watch,
            to: target(to),
            request: Body::from_data(request),
        },
        vm::Effect::Unsubscribe { watch } => Effect::Unsubscribe { watch },
        vm::Effect::Respond { to, message } => Effect::Respond {
            to: MessageId(to),
            body: Body::from_data(message),
        },
    }
}

fn target(address: ScriptAddress) -> Target {
    Target {
        name: address.name,
        key: address.key,
    }
}
