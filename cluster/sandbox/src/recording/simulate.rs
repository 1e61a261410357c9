//! Runs changed scripts against a recording's external inputs.
//!
//! Clients, services and the clock repeat their recorded inputs at the recorded times. Messages between recorded
//! instances are produced by the new scripts. The caller handles calls that have no recorded reply.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster::dispatch::RequestEvent;
use cluster::engine::{TurnResult, script};
use cluster::query;
use cluster::record::{DisplayStatus, InstanceStatus, KeptState};
use cluster::{Body, ShardError};
use parking_lot::Mutex;
use transport::{Address, Namespace};
use vm::{CallId, Data, Intent, Program};

use super::engine::{RecordedEngine, RunStart, Runs};
use super::replay::{Programs, Replay};
use super::replies::{CallCollector, ExternalCall, RecordedReplies};
use super::results::{FinalState, states};
use super::{Input, RecordedValue, Recording, RecordingError, State, Step};
use crate::{Event, InjectedMessage, Sandbox, SandboxError, Settings};

/// Limits on the main loop iterations and the events of one simulation.
const ROUNDS_MAX: u64 = 20_000;
const EVENTS_MAX: usize = 200_000;
/// Limit on the turns at one virtual time.
const TURNS_MAX: u64 = 100_000;

/// A simulation of a recording in a sandbox.
pub struct Simulation {
    pub(super) sandbox: Sandbox<CallCollector>,
    /// Remaining external inputs, in reverse order.
    pub(super) inputs: Vec<Step>,
    pub(super) started_ms: u64,
    /// The time of the last recorded step, in virtual milliseconds.
    pub(super) ends_ms: u64,
    /// The deployed worker names.
    pub(super) names: BTreeSet<String>,
    pub(super) runs: Arc<Runs>,
    pub(super) programs: BTreeMap<String, Arc<Program>>,
    pub(super) replies: RecordedReplies,
    pub(super) due: Vec<ScheduledReply>,
    pub(super) open: Vec<ExternalCall>,
    /// Calls that match a recorded call which never got a reply.
    pub(super) unanswered: Vec<ExternalCall>,
    pub(super) events: Vec<Event>,
    /// Iterations of the main loop so far.
    pub(super) rounds: u64,
    pub(super) is_aborted: Arc<AtomicBool>,
}

/// A scheduled reply or progress report.
pub(super) struct ScheduledReply {
    /// Delivery time in virtual milliseconds.
    at_ms: u64,
    external_call: ExternalCall,
    body: Data,
    is_final: bool,
}

impl Simulation {
    /// Creates a simulation that has not processed any input.
    ///
    /// # Errors
    /// Fails if the scripts lack a recorded worker or a recorded value is invalid.
    pub fn new(
        recording: &Recording,
        programs: &Programs<'_>,
    ) -> Result<Simulation, RecordingError> {
        let (runs, instance_programs) = runs(recording, programs)?;
        let started_ms = recording.steps.first().map_or(0, |step| step.time);
        let rows = Arc::new(recording.rows.clone());
        let (mut sandbox, runs) = sandbox(runs, started_ms, Some(rows))?;
        let mut names = BTreeSet::new();
        for (instance, program) in &instance_programs {
            let name = instance.split('/').next().unwrap_or_default();
            let is_exported = program.worker(name).is_some_and(|worker| worker.exported);
            if is_exported && names.insert(name.to_owned()) {
                sandbox.deploy(program, &[name])?;
            }
        }
        let is_simulated = |text: &str| {
            let address = Address::parse(Namespace::default(), text);
            names.contains(text) || address.is_ok_and(|address| runs.has(&address))
        };
        let replies = RecordedReplies::of(recording, &is_simulated)?;
        let external = recording.steps.iter().rev();
        let external = external.filter(|step| match &step.input {
            Input::Start { .. } | Input::Restart { .. } | Input::End | Input::Cancel => true,
            Input::Message { from, .. } | Input::Told { from, .. } => {
                from.as_deref().is_none_or(|from| !is_simulated(from))
            }
            // The simulation does not make these calls again, so nothing else would answer them.
            Input::Reply { call, from, .. } | Input::Progress { call, from, .. } => {
                runs.pending_calls.contains(&call.0)
                    && from.as_deref().is_none_or(|from| !is_simulated(from))
            }
            Input::Timer { .. } => false,
        });
        Ok(Simulation {
            inputs: external.cloned().collect(),
            sandbox,
            started_ms,
            ends_ms: recording
                .steps
                .last()
                .map_or(0, |step| step.time.saturating_sub(started_ms)),
            names,
            programs: instance_programs,
            replies,
            due: Vec::new(),
            open: Vec::new(),
            unanswered: Vec::new(),
            events: Vec::new(),
            rounds: 0,
            is_aborted: Arc::default(),
            runs,
        })
    }

    /// Runs until a worker makes a call that was not recorded, and returns that call. Returns `None` once all recorded
    /// inputs and scheduled replies have been delivered.
    ///
    /// # Errors
    /// Fails if the simulation exceeds its limits or is aborted.
    pub fn advance(&mut self) -> Result<Option<ExternalCall>, RecordingError> {
        loop {
            self.rounds += 1;
            let is_full = self.rounds > ROUNDS_MAX || self.events.len() > EVENTS_MAX;
            if is_full || self.is_aborted.load(Ordering::Relaxed) {
                return Err(RecordingError::Full);
            }
            self.collect_events();
            if !self.open.is_empty() {
                return Ok(Some(self.open.remove(0)));
            }
            let input = self
                .inputs
                .last()
                .map(|step| step.time.saturating_sub(self.started_ms));
            let reply = self.due.iter().map(|due| due.at_ms).min();
            let next = input.into_iter().chain(reply).min();
            let until = next.unwrap_or(self.ends_ms);
            let timer = self.sandbox.next_due_ms();
            // On a tie, fire the timer before the input: a recorded timer was due slightly before its recorded time.
            if let Some(due_ms) = timer.filter(|due_ms| *due_ms <= until) {
                self.sandbox.advance(due_ms)?;
                continue;
            }
            self.sandbox.advance(until)?;
            match next {
                None => return Ok(None),
                Some(_) if reply == next => self.deliver_next_reply(until)?,
                Some(_) => self.inject_next_input()?,
            }
        }
    }

    /// Replies to a call that was not recorded.
    pub fn reply(&mut self, external_call: ExternalCall, reply: Data) {
        let at_ms = self.sandbox.clock_ms;
        self.due.push(ScheduledReply {
            at_ms,
            external_call,
            body: reply,
            is_final: true,
        });
    }

    /// Collects new events and schedules the recorded replies to new calls.
    fn collect_events(&mut self) {
        let mut calls = std::mem::take(&mut self.sandbox.services_mut().calls);
        let events = self.sandbox.take_events();
        calls.extend(events.iter().filter_map(|event| self.external_call(event)));
        self.events.extend(events);
        let now_ms = self.sandbox.clock_ms;
        for external_call in calls {
            let Some(responses) = self.replies.take(&external_call) else {
                // No result is stored for a step that history does not have.
                if external_call.to.name() == vm::reserved::STORED_RESULTS {
                    self.reply(external_call, Data::Null);
                } else {
                    self.open.push(external_call);
                }
                continue;
            };
            if !responses.iter().any(|response| response.is_final) {
                self.unanswered.push(external_call.clone());
            }
            self.due
                .extend(responses.into_iter().map(|response| ScheduledReply {
                    at_ms: now_ms + response.after_ms,
                    external_call: external_call.clone(),
                    body: response.body,
                    is_final: response.is_final,
                }));
        }
    }

    /// Returns the call in `event` if it targets an unrecorded instance of a recorded worker, or awaits the result of
    /// an unrecorded child.
    fn external_call(&self, event: &Event) -> Option<ExternalCall> {
        let (from, to, message, call) = match event {
            Event::Sent {
                from,
                to,
                message,
                intent,
                ..
            } => {
                let to = Address::parse(Namespace::default(), to).ok()?;
                let is_known = (to.key().is_some() && self.names.contains(to.name()))
                    || self.runs.external.contains(&to.to_string());
                (from, to, message, intent.call_id().filter(|_| is_known)?)
            }
            Event::Spawned {
                parent,
                child,
                config,
                call,
                ..
            } => (parent, child.clone(), config, (*call)?),
            _ => return None,
        };
        let is_unrecorded = !self.runs.has(&to);
        is_unrecorded.then(|| ExternalCall {
            from: from.clone(),
            to,
            message: message.clone(),
            call,
            request: None,
            attempts: None,
        })
    }

    fn deliver_next_reply(&mut self, now_ms: u64) -> Result<(), RecordingError> {
        let Some(at) = self.due.iter().position(|due| due.at_ms <= now_ms) else {
            return Ok(());
        };
        let ScheduledReply {
            external_call,
            body,
            is_final,
            ..
        } = self.due.remove(at);
        if let Some(request) = external_call.request.filter(|_| is_final) {
            let answer = RequestEvent::Answer(Some(Body::from_data(body.clone())));
            if self.sandbox.report(request, answer)? {
                return Ok(());
            }
        }
        Ok(self.sandbox.inject(InjectedMessage {
            intent: external_call.intent(is_final),
            to: external_call.from,
            from: Some(external_call.to),
            body,
        })?)
    }

    fn inject_next_input(&mut self) -> Result<(), RecordingError> {
        let Some(step) = self.inputs.pop() else {
            return Ok(());
        };
        let to = address(&step.of)?;
        let data = |value: &RecordedValue| value.data().map_err(RecordingError::Unreadable);
        let (from, message, intent) = match &step.input {
            Input::Start { config, .. } | Input::Restart { config, .. } => {
                return self.start(&to, data(config)?);
            }
            Input::Message { message, .. } if self.is_resumption(&to, &step.input)? => {
                return Ok(self.sandbox.decide(&to, None, Some(data(message)?))?);
            }
            Input::Message {
                from,
                message,
                call,
            } => {
                let call = call
                    .map(|call| call.0)
                    .filter(|call| *call != CallId::CLIENT);
                (from, message, call.map_or(Intent::Send, Intent::Call))
            }
            Input::Reply {
                from,
                message,
                call,
            } => (from, message, Intent::Reply(call.0)),
            Input::Progress {
                from,
                message,
                call,
            } => (from, message, Intent::Progress(call.0)),
            Input::Told {
                from,
                message,
                watch,
                version,
            } => {
                let view = self.view(&to)?;
                let run = view.map(|view| view.run.0).unwrap_or_default();
                let number = watch.0.number;
                (
                    from,
                    message,
                    Intent::Emit(CallId { run, number }, *version),
                )
            }
            Input::End | Input::Cancel => {
                let view = self.view(&to)?;
                if view.is_some_and(|view| view.status == InstanceStatus::Running) {
                    self.sandbox.stop(&to, step.input == Input::Cancel)?;
                }
                return Ok(());
            }
            Input::Timer { .. } => return Ok(()),
        };
        let from = from.as_deref().map(address).transpose()?;
        Ok(self.sandbox.inject(InjectedMessage {
            to,
            from,
            body: data(message)?,
            intent,
        })?)
    }

    /// Returns whether an input resumes a suspended run. As a message, it would only wait in the mailbox.
    fn is_resumption(&self, instance: &Address, input: &Input) -> Result<bool, RecordingError> {
        if !input.is_from_operator() {
            return Ok(false);
        }
        let view = self.view(instance)?;
        Ok(view.is_some_and(|view| view.display_status() == DisplayStatus::Suspended))
    }

    /// Starts an instance, unless a spawn or a message has already started it.
    fn start(&mut self, instance: &Address, config: Data) -> Result<(), RecordingError> {
        let view = self.view(instance)?;
        if view.is_some_and(|view| view.status == InstanceStatus::Running) {
            return Ok(());
        }
        if let Some(program) = self.programs.get(&instance.to_string()) {
            self.sandbox.start(program, instance, config)?;
            self.sandbox.settle()?;
        }
        Ok(())
    }

    fn view(&self, instance: &Address) -> Result<Option<query::InstanceView>, RecordingError> {
        let view = query::instance(self.sandbox.state(), instance);
        Ok(view.map_err(|error| SandboxError::from(ShardError::from(error)))?)
    }

    /// Returns the current status and state of the recorded instances.
    pub fn final_states(&self) -> Result<Vec<FinalState>, RecordingError> {
        let final_states = self.programs.iter().map(|(instance, program)| {
            let address = address(instance)?;
            let end = self
                .sandbox
                .summary_of(program, &address)?
                .unwrap_or_default();
            let view = self.view(&address)?;
            let other = view
                .as_ref()
                .map(|view| self.sandbox.other_program(program, view));
            let other = other.transpose()?.flatten();
            let program = other.as_ref().unwrap_or(program);
            let run = view.map(|view| query::run(program, &view)).transpose();
            let run = run.map_err(ShardError::from).map_err(SandboxError::from)?;
            let expired = || script::run(program, self.runs.snapshots.lock().get(instance)?).ok();
            let states = run.unwrap_or_else(expired).map(|run| states(&run, program));
            Ok(FinalState {
                instance: instance.clone(),
                status: end.status,
                result: end.result,
                error: end.error,
                states: states.unwrap_or_default(),
            })
        });
        final_states.collect()
    }

    /// Returns the events so far.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.events
    }
}

/// Creates a sandbox whose runs use the recorded run ids and seeds.
pub(super) fn sandbox(
    runs: Runs,
    now_ms: u64,
    foreign_rows: Option<cluster::tables::ForeignRows>,
) -> Result<(Sandbox<CallCollector>, Arc<Runs>), RecordingError> {
    let runs = Arc::new(runs);
    let settings = Settings {
        now_ms,
        turns_max: TURNS_MAX,
        foreign_rows,
        ..Settings::default()
    };
    let engine = Arc::new(RecordedEngine(Arc::clone(&runs)));
    let mut sandbox = Sandbox::with_engine(settings, CallCollector::default(), engine)?;
    // Any name may belong to a worker that is not loaded. If a service refused a value, that reply is recorded.
    sandbox.shard.mock_workers(|_| true);
    sandbox.shard.mock_step_results();
    Ok((sandbox, runs))
}

pub(super) fn address(text: &str) -> Result<Address, RecordingError> {
    let address = Address::parse(Namespace::default(), text);
    address.map_err(|error| RecordingError::Unreadable(format!("`{text}`: {error}")))
}

/// Collects the recorded runs with their seeds, and the program of each instance.
fn runs(
    recording: &Recording,
    programs: &Programs<'_>,
) -> Result<(Runs, BTreeMap<String, Arc<Program>>), RecordingError> {
    let mut runs = Runs::default();
    let mut starts: BTreeMap<String, Vec<RunStart>> = BTreeMap::new();
    let mut instance_programs = BTreeMap::new();
    let mut replay = Replay::of(recording, programs);
    for step in &recording.steps {
        let carried_over = match &step.input {
            Input::Restart { states, counts, .. } => Some((kept_states(states)?, *counts)),
            _ => None,
        };
        replay.step(step)?;
        let replayed = replay.worker(&step.of);
        let mut in_progress = None;
        if let (Some(run), Some((worker, program))) = (step.input.in_progress(), replayed) {
            let effects = run.pending_effects(replay.timers(&step.of))?;
            let turn = TurnResult {
                effects,
                ..TurnResult::waiting()
            };
            in_progress = Some((worker.encode(program).into(), turn));
            runs.pending_calls.extend(worker.calls());
        }
        if let Input::Start { worker, .. } | Input::Restart { worker, .. } = &step.input {
            let unknown = || RecordingError::Worker {
                worker: worker.clone(),
            };
            let program = programs(step, worker).ok_or_else(unknown)?;
            instance_programs.insert(step.of.clone(), program);
            let run = step.run.0;
            starts.entry(step.of.clone()).or_default().push(RunStart {
                run,
                carried_over,
                in_progress,
            });
        }
        let turns = replayed.map_or(0, |(worker, _)| worker.counts().turns);
        runs.add_step(step, turns.saturating_sub(1));
    }
    runs.instances = instance_programs.keys().cloned().collect();
    runs.starts = Mutex::new(starts);
    Ok((runs, instance_programs))
}

fn kept_states(states: &[State]) -> Result<Vec<KeptState>, RecordingError> {
    let states = states.iter().map(|state| {
        let value = state.value.data().map_err(RecordingError::Unreadable)?;
        Ok(KeptState {
            name: state.name.clone(),
            value: Body::from_data(value),
        })
    });
    states.collect()
}
