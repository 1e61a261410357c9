//! Implements the engine traits with `vm`. Programs are verified before they run.

mod migration;

use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, MessageId};
use vm::commands::instruction::Operand;
use vm::data::Address as ScriptAddress;
use vm::limits::Limits;
use vm::options::{RestartFrom, RestartPolicy, Reuse};
use vm::reactive::Part;
use vm::spans::{EndedSpan, Ending, Origin, SpanError, TurnSpans};

use super::{
    Context, Effect, End, Engine, Input, Migration, Program, Remarks, Run, Target, Thrown,
    TurnResult, WorkerFacts, truncate_message,
};
use crate::codes;
use crate::message::Body;
use crate::record::{Failure, HandlerError, KeptState, LabelsRecord, StackLine};

pub(crate) use migration::past_turn;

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
    label_instructions: u64,
}

impl ScriptRun {
    fn new(program: &Arc<vm::Program>, worker: vm::Worker) -> ScriptRun {
        ScriptRun {
            program: Arc::clone(program),
            worker,
            exited_state: None,
            label_instructions: 0,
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
            reactive: options.reactive,
            labelled: worker.has_labels(),
            class: worker.class().is_some(),
            is_async: worker.is_async(),
            preserves_values: self.0.edition().preserves_values() && worker.is_async(),
        })
    }

    fn is_standard(&self) -> bool {
        self.0.is_standard()
    }

    fn edition(&self) -> vm::Edition {
        self.0.edition()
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
        semantics: u32,
    ) -> Result<String, Failure> {
        self.metered_key_of(worker, body, limits, semantics).0
    }

    fn metered_key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &Limits,
        semantics: u32,
    ) -> (Result<String, Failure>, u64) {
        let mut instructions = 0;
        let key = script_data(body).and_then(|message| {
            self.0
                .key_for(worker, &message, limits, semantics, &mut instructions)
                .map_err(|error| failure(&error))
        });
        (key, instructions)
    }

    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64> {
        self.0
            .worker(worker)?
            .options
            .restart
            .backoff_after_ms(failures)
    }

    fn is_fatal(&self, worker: &str, thrown: &Thrown, limits: &Limits, semantics: u32) -> bool {
        let error = vm::ScriptError {
            code: thrown.failure.code.clone(),
            message: thrown.failure.message.clone(),
            stack: Vec::new(),
            value: thrown.value.clone(),
        };
        self.0.forbids_restart(worker, &error, limits, semantics)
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
    fn turn(&mut self, input: Input<'_>, context: &Context<'_>) -> TurnResult {
        if let Input::Start { config, .. } | Input::Restart { config, .. } = input {
            self.worker.inherit_renewals(config.renewals());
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
        };
        let call_error = call_error(&input);
        let (turn, spans) = self.run_turn(input, &context, origin);
        self.exited_state = turn.last_state;
        let mut ran = TurnResult {
            end: end(turn.outcome),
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
        if let End::Failed(thrown) | End::Trapped(thrown) = &mut ran.end
            && vm::semantics::stores_failure_values(context.semantics)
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

    fn awaits(&self, call: vm::CallId) -> bool {
        self.worker.calls().any(|known| known == call)
    }

    fn activity(&self) -> vm::activity::Activity {
        self.worker.activity(&self.program)
    }

    fn holds(&self, call: vm::CallId) -> bool {
        self.worker.holds(call)
    }

    fn unanswered(&self) -> Vec<(vm::CallId, Target)> {
        let calls = self.worker.unanswered();
        calls
            .map(|(call, from)| (call, target(from.clone())))
            .collect()
    }

    fn requests(&self) -> Vec<(vm::CallId, Target)> {
        let requests = self.worker.requests().into_iter();
        requests
            .map(|(call, service)| (call, target(service)))
            .collect()
    }

    fn may_call_services(&self) -> bool {
        self.worker.may_call_services()
    }

    fn abandoned(&self) -> Vec<vm::Unresolved> {
        self.worker.abandoned(&self.program)
    }

    fn unresolved(&self) -> Vec<vm::Unresolved> {
        self.worker.unresolved()
    }

    fn has_work_to_undo(&self) -> bool {
        self.worker.has_work_to_undo(&self.program)
    }

    fn has_running_handler(&self) -> bool {
        self.worker.has_running_handler()
    }

    fn renewals(&self) -> &[vm::Renewal] {
        self.worker.renewals()
    }

    fn has_spans(&self) -> bool {
        self.worker.has_spans()
    }

    fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        self.worker.end_spans(now_ms, ending, error)
    }

    fn mark_pause(&self, now_ms: u64, is_paused: bool) -> Vec<EndedSpan> {
        self.worker.mark_pause(now_ms, is_paused)
    }

    fn snapshot(&self) -> Bytes {
        Bytes::from(self.worker.encode(&self.program))
    }

    fn segments(&self, cache: &mut vm::SegmentCache) -> Vec<Bytes> {
        self.worker.encode_segments(&self.program, cache)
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

    fn carried_states(&self) -> Vec<KeptState> {
        let states = self.worker.carried_states(&self.program).into_iter();
        states.map(stored_state).collect()
    }

    fn read_part(&self, part: &Part, limits: &Limits, semantics: u32) -> Option<Body> {
        Some(Body::from_data(self.worker.update_for(
            &self.program,
            part,
            limits,
            semantics,
        )))
    }

    fn labels(&mut self, limits: &Limits, semantics: u32) -> Option<LabelsRecord> {
        let exited_state = self.exited_state.take();
        self.label_instructions = 0;
        let (left, spent) = (exited_state.as_ref(), &mut self.label_instructions);
        let result = self
            .worker
            .labels(&self.program, left, limits, semantics, spent)?;
        Some(match result {
            Ok(labels) => LabelsRecord {
                labels,
                error: None,
            },
            Err(error) => {
                let mut message = error.to_string();
                truncate_message(&mut message);
                LabelsRecord {
                    labels: vm::Labels::new(),
                    error: Some(message),
                }
            }
        })
    }

    fn label_instructions(&self) -> u64 {
        self.label_instructions
    }

    fn validate(&self) -> Result<(), String> {
        self.worker.validate()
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

fn cause_of(input: Input<'_>) -> Option<vm::Cause> {
    match input {
        Input::Start { config: body, .. }
        | Input::Restart { config: body, .. }
        | Input::Message { body, .. } => body.cause(),
        _ => None,
    }
}

fn add_note(ran: &mut TurnResult, note: vm::Note) {
    let remarks = &mut ran.remarks;
    match note {
        vm::Note::Dropped => ran.dropped = true,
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
        vm::Note::Suspended => remarks.suspends = true,
        vm::Note::Ignored => {}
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

fn script_input(input: Input<'_>) -> Result<vm::Input, Failure> {
    let data = script_data;
    Ok(match input {
        Input::Start { config, outbox } => vm::Input::Start {
            config: data(config)?,
            outbox: outbox.map(script_address),
        },
        Input::Restart {
            config,
            outbox,
            states,
        } => vm::Input::Restart {
            config: data(config)?,
            outbox: outbox.map(script_address),
            states: states.iter().map(script_state).collect::<Result<_, _>>()?,
        },
        Input::Message { body, from, call } => vm::Input::Message {
            body: data(body)?,
            sender: from.map(script_address),
            call,
        },
        Input::Reply { call, body, from } => vm::Input::Reply {
            call,
            body: data(body)?,
            sender: from.map(script_address),
        },
        Input::Timer { timer } => vm::Input::Timer { timer },
        Input::Cancel => vm::Input::Cancel,
        Input::SourceUpdate {
            watch,
            body,
            version,
            from,
        } => vm::Input::SourceUpdate {
            watch,
            body: data(body)?,
            version,
            source: from.map(script_address),
        },
        Input::Progress { call, body, from } => vm::Input::Progress {
            call,
            body: data(body)?,
            sender: from.map(script_address),
        },
    })
}

fn end(outcome: vm::Outcome) -> End {
    match outcome {
        vm::Outcome::Waiting => End::Waiting,
        vm::Outcome::Completed { result } => End::Completed(Body::from_data(result)),
        vm::Outcome::Failed { error } => End::Failed(thrown(error)),
        vm::Outcome::Trapped { error } => End::Trapped(thrown(error)),
        vm::Outcome::KilledSelf => End::KilledSelf,
        vm::Outcome::Deferred => End::Deferred,
    }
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
