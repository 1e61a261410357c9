//! Replays each recorded instance with its recorded inputs, order, times and random seeds.
//!
//! Unchanged scripts produce the same results. Messages are not delivered between instances; `simulate` does that for
//! changed scripts.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::tables::ForeignRows;
use vm::migration::PastStep;
use vm::options::RestartPolicy;
use vm::{
    Data, Effect, Identity, Intent, Limits, Program, ScriptError, Target, TracedTurn, TurnContext,
    Worker,
};

use super::rows::Recorder;
use super::scripts::{Script, Scripts};
use super::{
    Call, Input, Outcome, RecordedInstance, RecordedValue, Recording, RecordingError, Sent, State,
    Step,
};
use crate::Status;
use crate::event::CLIENT;

/// Looks up the program of a run by its first step and its worker name.
pub type Programs<'a> = dyn Fn(&Step, &str) -> Option<Arc<Program>> + 'a;

/// Replays recorded instances step by step.
pub struct Replay<'a> {
    programs: &'a Programs<'a>,
    /// The recorded scripts, from which a run that was recorded midway is migrated.
    scripts: &'a [Script],
    limits: Limits,
    pub(super) rows: ForeignRows,
    actors: BTreeMap<String, ReplayedInstance>,
}

/// The result of replaying one step.
#[derive(Clone, Debug)]
pub struct StepResult {
    /// How the turn ended.
    pub outcome: Outcome,
    /// The error with its script stack, if the turn failed.
    pub error: Option<ScriptError>,
    /// The messages that the turn sent.
    pub sent: Vec<Sent>,
    /// Hash of the state after the turn.
    pub state_hash: String,
    /// File and line of the last command that changed the state; empty if none did.
    pub changed_at: String,
}

struct ReplayedInstance {
    program: Arc<Program>,
    worker: Worker,
    status: Status,
    /// Due times of the instance's pending timers, by timer number.
    timers: BTreeMap<u64, u64>,
}

impl<'a> Replay<'a> {
    /// Creates a replay in which no instance has started.
    #[must_use]
    pub fn new(programs: &'a Programs<'a>) -> Replay<'a> {
        Replay {
            programs,
            scripts: &[],
            limits: Limits::default(),
            rows: Arc::new(vm::tables::NoRows),
            actors: BTreeMap::new(),
        }
    }

    /// Creates a replay of a recording with programs that may differ from the recorded ones.
    pub(super) fn of(recording: &'a Recording, programs: &'a Programs<'a>) -> Replay<'a> {
        Replay {
            scripts: &recording.scripts,
            rows: Arc::new(recording.rows.clone()),
            ..Replay::new(programs)
        }
    }

    /// Adds an instance that is in the middle of its run.
    pub(super) fn resume(&mut self, instance: &str, program: &Arc<Program>, worker: Worker) {
        let actor = ReplayedInstance {
            program: Arc::clone(program),
            worker,
            status: Status::Waiting,
            timers: BTreeMap::new(),
        };
        self.actors.insert(instance.to_owned(), actor);
    }

    /// Replays a whole recording and stores the result of each step in it.
    ///
    /// # Errors
    /// Fails if the scripts lack a recorded worker or a recorded value is invalid.
    pub fn record(self, recording: &mut Recording) -> Result<(), RecordingError> {
        let rows = Arc::new(recording.rows.clone());
        self.record_with_rows(recording, rows)
    }

    /// Like [`Replay::record`], and also stores the rows that the steps read from a source.
    ///
    /// # Errors
    /// See [`Replay::record`].
    pub fn record_with_rows(
        mut self,
        recording: &mut Recording,
        source: ForeignRows,
    ) -> Result<(), RecordingError> {
        let recorder = Arc::new(Recorder::new(source));
        self.rows = Arc::clone(&recorder) as _;
        let mut scripts = Scripts::default();
        for step in &mut recording.steps {
            let result = self.step(step)?;
            (step.outcome, step.sent, step.left) = (result.outcome, result.sent, result.state_hash);
            if let (true, Some((_, program))) = (step.input.is_start(), self.worker(&step.of)) {
                scripts.add(step.run, program);
            }
        }
        recording.instances = self.summaries();
        recording.scripts = scripts.all();
        recording.rows = recorder.take();
        Ok(())
    }

    /// Replays the next step of an instance.
    ///
    /// # Errors
    /// See [`Replay::record`].
    pub fn step(&mut self, step: &Step) -> Result<StepResult, RecordingError> {
        if let Input::Start { worker, .. } | Input::Restart { worker, .. } = &step.input {
            let actor = self.start(step, worker)?;
            self.actors.insert(step.of.clone(), actor);
        }
        let actor = self.actors.get_mut(&step.of).ok_or_else(|| {
            let message = format!("the first recorded step of {} is not a start", step.of);
            RecordingError::Unreadable(message)
        })?;
        if step.input.in_progress().is_some() {
            return Ok(actor.without_turn(Outcome::Waiting));
        }
        let Some(input) = input(&step.input)? else {
            actor.status = Status::Killed;
            return Ok(actor.without_turn(Outcome::Killed));
        };
        Ok(actor.turn(input, step, &self.limits, &*self.rows))
    }

    fn start(&self, step: &Step, worker: &str) -> Result<ReplayedInstance, RecordingError> {
        let unknown = || RecordingError::Worker {
            worker: worker.to_owned(),
        };
        let program = (self.programs)(step, worker).ok_or_else(unknown)?;
        if let Some(run) = step.input.in_progress() {
            let resumed = run.resume(step, &program, self.scripts, &*self.rows)?;
            return Ok(ReplayedInstance {
                program,
                worker: resumed.worker,
                status: Status::Waiting,
                timers: resumed.timers,
            });
        }
        let identity = Identity {
            address: address(&step.of),
            run: step.run.0,
        };
        let mut started = Worker::new(&program, worker, identity).map_err(|_| unknown())?;
        if let Input::Restart { counts, .. } = &step.input {
            started = started.counting_from(*counts);
        }
        Ok(ReplayedInstance {
            program,
            worker: started,
            status: Status::Waiting,
            timers: BTreeMap::new(),
        })
    }

    /// Adds a step that has just been replayed to the history with which a migration of its run is checked.
    pub(super) fn add_to_history(
        &self,
        step: &Step,
        done: &StepResult,
        history: &mut Vec<PastStep>,
    ) -> Result<(), RecordingError> {
        if let Input::Start { worker, .. } | Input::Restart { worker, .. } = &step.input {
            let started = self.start(step, worker)?;
            *history = vec![PastStep::State(started.program, Box::new(started.worker))];
        }
        if let Some((_, program)) = self
            .worker(&step.of)
            .filter(|_| done.error.is_none() && step.input.in_progress().is_none())
        {
            history.extend(input(&step.input)?.map(|input| PastStep::Turn {
                input,
                now_ms: step.time,
                seed: step.seed.0,
                id: step.id.0,
                cause: None,
                semantics: step.semantics_for(program),
            }));
        }
        Ok(())
    }

    /// Returns the current status and state of each instance.
    #[must_use]
    pub fn summaries(&self) -> Vec<RecordedInstance> {
        let summaries = self
            .actors
            .iter()
            .map(|(instance, actor)| RecordedInstance {
                instance: instance.clone(),
                status: actor.status.as_str().to_owned(),
                state: states(&actor.worker, &actor.program),
            });
        summaries.collect()
    }

    pub(super) fn status(&self, instance: &str) -> Status {
        let actor = self.actors.get(instance);
        actor.map_or(Status::Waiting, |actor| actor.status)
    }

    /// Returns the due times of an instance's pending timers.
    pub(super) fn timers(&self, instance: &str) -> BTreeMap<u64, u64> {
        let actor = self.actors.get(instance);
        actor.map(|actor| actor.timers.clone()).unwrap_or_default()
    }

    /// Returns the current VM state of an instance and the program that it runs.
    #[must_use]
    pub fn worker(&self, instance: &str) -> Option<(&Worker, &Program)> {
        let actor = self.actors.get(instance)?;
        Some((&actor.worker, &actor.program))
    }
}

impl ReplayedInstance {
    fn without_turn(&self, outcome: Outcome) -> StepResult {
        StepResult {
            outcome,
            error: None,
            sent: Vec::new(),
            state_hash: self.state_hash(),
            changed_at: String::new(),
        }
    }

    fn turn(
        &mut self,
        input: vm::Input,
        step: &Step,
        limits: &Limits,
        rows: &dyn vm::tables::Rows,
    ) -> StepResult {
        let context = TurnContext {
            now_ms: step.time,
            seed: step.seed.0,
            limits,
            input: Some(step.id.0),
            cause: None,
            semantics: step.semantics_for(&self.program),
            rows,
        };
        let before = self.worker.clone();
        if let vm::Input::Timer { timer } = &input {
            self.timers.remove(timer);
        }
        let shown = vm::turn_traced(&self.program, &mut self.worker, input, &context);
        track_timers(&mut self.timers, &shown.turn.effects);
        let sent = sent(&self.program, &self.worker, &shown, step.time);
        let changed_at = changed_at(&self.program, &before, &shown);
        let mut thrown = None;
        let (status, outcome) = match shown.turn.outcome {
            vm::Outcome::Waiting | vm::Outcome::Deferred => (Status::Waiting, Outcome::Waiting),
            vm::Outcome::Completed { result } => (
                Status::Completed,
                Outcome::Completed(RecordedValue::of(&result)),
            ),
            vm::Outcome::KilledSelf => (Status::Killed, Outcome::Killed),
            vm::Outcome::Failed { error } | vm::Outcome::Trapped { error } => {
                let status = if shown.turn.notes.contains(&vm::Note::Suspended) {
                    Status::Suspended
                } else if self.continues_after(&error, &context) {
                    Status::Waiting
                } else {
                    Status::Failed
                };
                let ScriptError { code, message, .. } = error.clone();
                thrown = Some(error);
                (status, Outcome::Failed { code, message })
            }
        };
        if status == Status::Waiting && matches!(outcome, Outcome::Failed { .. }) {
            self.worker = self.worker.resumed_at(&before);
        }
        self.status = status;
        StepResult {
            outcome,
            error: thrown,
            sent,
            state_hash: self.state_hash(),
            changed_at,
        }
    }

    fn state_hash(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for state in self.worker.open_states() {
            hasher.update(vm::placeholder::without_tags(&state.to_json()).as_bytes());
            hasher.update(b"\n");
        }
        hasher.finalize().to_hex()[..8].to_owned()
    }

    /// Returns whether the run continues after this failure.
    fn continues_after(&self, error: &ScriptError, context: &TurnContext<'_>) -> bool {
        let name = self.worker.name();
        let worker = self.program.worker(name);
        worker.is_some_and(|worker| worker.options.restart.policy == RestartPolicy::OnFailure)
            && !self
                .program
                .forbids_restart(name, error, context.limits, context.semantics)
    }
}

/// Applies the timer effects of a turn to `timers`.
pub(super) fn track_timers(timers: &mut BTreeMap<u64, u64>, effects: &[Effect]) {
    for effect in effects {
        match effect {
            Effect::SetTimer { timer, at_ms } => drop(timers.insert(*timer, *at_ms)),
            Effect::CancelTimer { timer } => drop(timers.remove(timer)),
            _ => {}
        }
    }
}

/// Returns the values of a run's open `withState` blocks in their recorded form.
pub(super) fn states(worker: &Worker, program: &Program) -> Vec<State> {
    let states = worker.kept_states(program).into_iter();
    let states = states.map(|state| State {
        name: state.name,
        value: RecordedValue::of(&state.value),
    });
    states.collect()
}

/// The value of [`Sent::kind`] for a timer. [`Sent::to`] then holds the timer's duration.
pub(super) const TIMER: &str = "timer";

/// Returns the messages and timers of a turn, each with the line of its command.
pub(super) fn sent(
    program: &Program,
    worker: &Worker,
    shown: &TracedTurn,
    now_ms: u64,
) -> Vec<Sent> {
    // Existing recordings of command trees do not list replies to clients.
    let is_class = program
        .worker(worker.name())
        .is_some_and(|worker| worker.class().is_some());
    let effects = shown.turn.effects.iter().zip(&shown.effect_offsets);
    let sent = effects.filter_map(|(effect, offset)| {
        let (mut call, mut attempts) = (None, None);
        let (kind, to, message) = match effect {
            Effect::Send {
                to,
                message,
                intent,
            } => {
                call = intent.call_id().map(Call);
                if let Intent::Request(_, options) = intent {
                    attempts = options.attempts;
                }
                (kind_of(*intent)?, target(to), message.clone())
            }
            Effect::Spawn {
                child,
                config,
                call: waits,
                ..
            } => {
                call = waits.map(Call);
                ("spawn", child.to_string(), config.clone())
            }
            Effect::Respond { message, .. } if is_class => {
                ("reply", CLIENT.to_owned(), message.clone())
            }
            Effect::Kill { target } => ("kill", target.to_string(), Data::Undefined),
            Effect::Cancel { target, .. } => ("cancel", target.to_string(), Data::Undefined),
            Effect::SetTimer { at_ms, .. } => {
                let after_ms = at_ms.saturating_sub(now_ms);
                (TIMER, format!("{after_ms} ms"), Data::Undefined)
            }
            _ => return None,
        };
        Some(Sent {
            kind: kind.to_owned(),
            to,
            message: RecordedValue::of(&message),
            call,
            attempts,
            line: line(program, *offset),
        })
    });
    sent.collect()
}

/// Returns the location of the last command that changed the state.
fn changed_at(program: &Program, before: &Worker, shown: &TracedTurn) -> String {
    let mut states = &before.open_states();
    let mut changed = None;
    for command in &shown.commands {
        // Opening or closing a `withState` block does not count as a change.
        if command.states.len() == states.len() && command.states != *states {
            changed = Some(command.offset);
        }
        states = &command.states;
    }
    changed.map_or_else(String::new, |offset| line(program, offset))
}

/// Formats the location of a command as `FILE:LINE`.
fn line(program: &Program, offset: u32) -> String {
    let location = program.sources().locate(offset);
    let location = location.map(|(source, position)| format!("{}:{}", source.name, position.line));
    location.unwrap_or_default()
}

/// Returns the displayed kind of a message, or `None` for the runtime's internal messages.
pub(super) fn kind_of(intent: Intent) -> Option<&'static str> {
    match intent {
        Intent::Send
        | Intent::Step(_)
        | Intent::Repeat(_)
        | Intent::OneWay(..)
        | Intent::Existing
        | Intent::StartedRun(_) => Some("send"),
        Intent::Call(_) | Intent::CallExisting | Intent::Request(..) => Some("call"),
        Intent::Reply(_) => Some("reply"),
        Intent::Subscribe(_)
        | Intent::Unsubscribe(_)
        | Intent::Emit(..)
        | Intent::Withdraw(_)
        | Intent::Progress(_)
        | Intent::Reopen(_)
        | Intent::Report => None,
    }
}

fn target(to: &Target) -> String {
    match to {
        Target::Outbox => "outbox".to_owned(),
        Target::Address(address) => address.to_string(),
    }
}

/// Parses `NAME/KEY` or `NAME` as a script address.
pub(super) fn address(text: &str) -> vm::Address {
    match text.split_once('/') {
        Some((name, key)) => vm::Address::keyed(name, key),
        None => vm::Address::bare(text),
    }
}

/// Converts a recorded input to a VM input. Returns `None` if the run was ended externally.
pub(super) fn input(input: &Input) -> Result<Option<vm::Input>, RecordingError> {
    let data = |value: &RecordedValue| value.data().map_err(RecordingError::Unreadable);
    let sender = |from: &Option<String>| from.as_deref().map(address);
    Ok(Some(match input {
        Input::Start { config, outbox, .. } => vm::Input::Start {
            config: data(config)?,
            outbox: sender(outbox),
        },
        Input::Restart {
            config,
            outbox,
            states,
            ..
        } => vm::Input::Restart {
            config: data(config)?,
            outbox: sender(outbox),
            states: kept_states(states)?,
        },
        Input::Message {
            from,
            message,
            call,
        } => vm::Input::Message {
            body: data(message)?,
            sender: sender(from),
            call: call.map(|call| call.0),
        },
        Input::Reply {
            from,
            message,
            call,
        } => vm::Input::Reply {
            call: call.0,
            body: data(message)?,
            sender: sender(from),
        },
        Input::Progress {
            from,
            message,
            call,
        } => vm::Input::Progress {
            call: call.0,
            body: data(message)?,
            sender: sender(from),
        },
        Input::Told {
            from,
            message,
            watch,
            version,
        } => vm::Input::SourceUpdate {
            watch: watch.0,
            body: data(message)?,
            version: *version,
            source: sender(from),
        },
        Input::Timer { timer } => vm::Input::Timer { timer: *timer },
        Input::Cancel => vm::Input::Cancel,
        Input::End => return Ok(None),
    }))
}

fn kept_states(states: &[State]) -> Result<Vec<vm::KeptState>, RecordingError> {
    let states = states.iter().map(|state| {
        let value = state.value.data().map_err(RecordingError::Unreadable)?;
        let name = state.name.clone();
        Ok(vm::KeptState { name, value })
    });
    states.collect()
}
