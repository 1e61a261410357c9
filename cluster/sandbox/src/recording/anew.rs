//! Runs changed scripts against a recording's external inputs.
//!
//! Clients, services and the clock repeat their recorded inputs at the recorded times. Messages between recorded
//! instances are produced by the new scripts. The caller handles calls that have no recorded reply.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use cluster::query;
use cluster::record::{InstanceStatus, KeptState};
use cluster::{Body, ShardError};
use transport::{Address, Namespace};
use vm::{CallId, Data, Intent, Program};

use super::again::{Again, Programs};
use super::answers::{Answers, Asking, Question};
use super::engine::{Begun, RecordedEngine, Runs};
use super::standing::{Standing, states};
use super::{Input, Recording, RecordingError, Said, State, Step};
use crate::{Event, Given, Sandbox, SandboxError, Settings};

/// Limits on the rounds and events of one simulation.
const ROUNDS_MAX: u64 = 20_000;
const EVENTS_MAX: usize = 200_000;
/// Limit on the turns at one virtual time.
const TURNS_MAX: u64 = 100_000;

/// A simulation of a recording in a sandbox.
pub struct Anew {
    pub(super) sandbox: Sandbox<Asking>,
    /// Remaining external inputs, in reverse order.
    pub(super) inputs: Vec<Step>,
    pub(super) began_ms: u64,
    /// The time of the last recorded step, in virtual milliseconds.
    pub(super) ends_ms: u64,
    /// The deployed worker names.
    pub(super) names: BTreeSet<String>,
    pub(super) runs: Arc<Runs>,
    pub(super) programs: BTreeMap<String, Arc<Program>>,
    pub(super) answers: Answers,
    pub(super) due: Vec<Due>,
    pub(super) open: Vec<Question>,
    /// Repeated calls that had no reply in the recording.
    pub(super) unanswered: Vec<Question>,
    pub(super) events: Vec<Event>,
    /// Iterations of the main loop so far.
    pub(super) rounds: u64,
    /// Set to abort the simulation.
    pub(super) is_given_up: Arc<AtomicBool>,
}

/// A scheduled reply or progress report.
pub(super) struct Due {
    /// Delivery time in virtual milliseconds.
    at_ms: u64,
    question: Question,
    body: Data,
    is_answer: bool,
}

impl Anew {
    /// Creates a simulation that has not processed any input.
    ///
    /// # Errors
    /// Fails if the scripts lack a recorded worker or a recorded value is invalid.
    pub fn new(recording: &Recording, programs: &Programs<'_>) -> Result<Anew, RecordingError> {
        let (runs, found) = runs(recording, programs)?;
        let began_ms = recording.steps.first().map_or(0, |step| step.time);
        let (mut sandbox, runs) = sandbox(runs, began_ms)?;
        let mut names = BTreeSet::new();
        for (instance, program) in &found {
            let name = instance.split('/').next().unwrap_or_default();
            let is_exported = program.worker(name).is_some_and(|worker| worker.exported);
            if is_exported && names.insert(name.to_owned()) {
                sandbox.deploy(program, &[name])?;
            }
        }
        let is_played = |text: &str| {
            let address = Address::parse(Namespace::default(), text);
            names.contains(text) || address.is_ok_and(|address| runs.has(&address))
        };
        let answers = Answers::of(recording, &is_played)?;
        let outside = recording.steps.iter().rev();
        let outside = outside.filter(|step| match &step.input {
            Input::Start { .. } | Input::Restart { .. } | Input::End | Input::Cancel => true,
            Input::Message { from, .. } | Input::Told { from, .. } => {
                from.as_deref().is_none_or(|from| !is_played(from))
            }
            _ => false,
        });
        Ok(Anew {
            inputs: outside.cloned().collect(),
            sandbox,
            began_ms,
            ends_ms: recording
                .steps
                .last()
                .map_or(0, |step| step.time.saturating_sub(began_ms)),
            names,
            programs: found,
            answers,
            due: Vec::new(),
            open: Vec::new(),
            unanswered: Vec::new(),
            events: Vec::new(),
            rounds: 0,
            is_given_up: Arc::default(),
            runs,
        })
    }

    /// Runs until a worker makes a call that was not recorded, and returns that call. Returns `None` at the end: the
    /// last recorded step or the last reply.
    ///
    /// # Errors
    /// Fails if the simulation exceeds its limits or is aborted.
    pub fn go_on(&mut self) -> Result<Option<Question>, RecordingError> {
        loop {
            self.rounds += 1;
            let is_full = self.rounds > ROUNDS_MAX || self.events.len() > EVENTS_MAX;
            if is_full || self.is_given_up.load(Ordering::Relaxed) {
                return Err(RecordingError::Full);
            }
            self.look();
            if !self.open.is_empty() {
                return Ok(Some(self.open.remove(0)));
            }
            let input = self
                .inputs
                .last()
                .map(|step| step.time.saturating_sub(self.began_ms));
            let answer = self.due.iter().map(|due| due.at_ms).min();
            let next = input.into_iter().chain(answer).min();
            let until = next.unwrap_or(self.ends_ms);
            let timer = self.sandbox.next_due_ms();
            // Recorded timers fired slightly after they were due, so a timer precedes an input with the same time.
            if let Some(due_ms) = timer.filter(|due_ms| *due_ms <= until) {
                self.sandbox.advance(due_ms)?;
                continue;
            }
            self.sandbox.advance(until)?;
            match next {
                None => return Ok(None),
                Some(_) if answer == next => self.answer_next(until)?,
                Some(_) => self.give_next()?,
            }
        }
    }

    /// Replies to a call that was not recorded.
    pub fn answer(&mut self, question: Question, answer: Data) {
        let at_ms = self.sandbox.clock_ms;
        self.due.push(Due {
            at_ms,
            question,
            body: answer,
            is_answer: true,
        });
    }

    /// Collects new events and schedules the recorded replies to new calls.
    fn look(&mut self) {
        let mut asked = std::mem::take(&mut self.sandbox.outside_mut().questions);
        let events = self.sandbox.take_events();
        asked.extend(events.iter().filter_map(|event| self.question(event)));
        self.events.extend(events);
        let now_ms = self.sandbox.clock_ms;
        for question in asked {
            let Some(responses) = self.answers.take(&question) else {
                self.open.push(question);
                continue;
            };
            if !responses.iter().any(|response| response.is_answer) {
                self.unanswered.push(question.clone());
            }
            self.due.extend(responses.into_iter().map(|response| Due {
                at_ms: now_ms + response.after_ms,
                question: question.clone(),
                body: response.body,
                is_answer: response.is_answer,
            }));
        }
    }

    /// Returns the call in `event` if it targets an unrecorded instance of a recorded worker, or awaits the result of
    /// an unrecorded child.
    fn question(&self, event: &Event) -> Option<Question> {
        let (from, to, message, call) = match event {
            Event::Sent {
                from,
                to,
                message,
                intent,
                ..
            } => {
                let to = Address::parse(Namespace::default(), to).ok()?;
                let is_known = to.key().is_some() && self.names.contains(to.name());
                (from, to, message, intent.asks().filter(|_| is_known)?)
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
        let is_silent = !self.runs.has(&to);
        is_silent.then(|| Question {
            from: from.clone(),
            to,
            message: message.clone(),
            call,
        })
    }

    fn answer_next(&mut self, now_ms: u64) -> Result<(), RecordingError> {
        let Some(at) = self.due.iter().position(|due| due.at_ms <= now_ms) else {
            return Ok(());
        };
        let Due {
            question,
            body,
            is_answer,
            ..
        } = self.due.remove(at);
        Ok(self.sandbox.give(Given {
            intent: question.intent(is_answer),
            to: question.from,
            from: Some(question.to),
            body,
        })?)
    }

    fn give_next(&mut self) -> Result<(), RecordingError> {
        let Some(step) = self.inputs.pop() else {
            return Ok(());
        };
        let to = address(&step.of)?;
        let data = |said: &Said| said.data().map_err(RecordingError::Unreadable);
        let (from, message, intent) = match &step.input {
            Input::Start { config, .. } | Input::Restart { config, .. } => {
                return self.start(&to, data(config)?);
            }
            Input::Message {
                from,
                message,
                call,
            } => {
                let call = call
                    .map(|call| call.0)
                    .filter(|call| *call != CallId::CLIENT);
                (from, message, call.map_or(Intent::Tell, Intent::Ask))
            }
            Input::Reply {
                from,
                message,
                call,
            } => (from, message, Intent::Answer(call.0)),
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
        Ok(self.sandbox.give(Given {
            to,
            from,
            body: data(message)?,
            intent,
        })?)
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
    ///
    /// # Errors
    /// Fails if the sandbox's state cannot be read.
    pub fn standing(&self) -> Result<Vec<Standing>, RecordingError> {
        let standing = self.programs.iter().map(|(instance, program)| {
            let address = address(instance)?;
            let end = self.sandbox.end_of(program, &address)?.unwrap_or_default();
            let view = self.view(&address)?;
            let run = view.map(|view| query::run(program, &view)).transpose();
            let run = run.map_err(ShardError::from).map_err(SandboxError::from)?;
            let states = run.flatten().map(|run| states(&run, program));
            Ok(Standing {
                instance: instance.clone(),
                status: end.status,
                result: end.result,
                error: end.error,
                states: states.unwrap_or_default(),
            })
        });
        standing.collect()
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
) -> Result<(Sandbox<Asking>, Arc<Runs>), RecordingError> {
    let runs = Arc::new(runs);
    let settings = Settings {
        now_ms,
        turns_max: TURNS_MAX,
        ..Settings::default()
    };
    let engine = Arc::new(RecordedEngine(Arc::clone(&runs)));
    let sandbox = Sandbox::with_engine(settings, Asking::default(), engine)?;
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
    let mut begun: BTreeMap<String, Vec<Begun>> = BTreeMap::new();
    let mut found = BTreeMap::new();
    let mut again = Again::new(programs);
    for step in &recording.steps {
        let left = match &step.input {
            Input::Restart { states, counts, .. } => Some((kept(states)?, *counts)),
            _ => None,
        };
        if let Input::Start { worker, .. } | Input::Restart { worker, .. } = &step.input {
            let unknown = || RecordingError::Worker {
                worker: worker.clone(),
            };
            let program = programs(step, worker).ok_or_else(unknown)?;
            found.insert(step.of.clone(), program);
            let run = step.run.0;
            begun.entry(step.of.clone()).or_default().push(Begun {
                run,
                left,
                stood: None,
            });
        }
        again.step(step)?;
        let turns = again
            .worker(&step.of)
            .map_or(0, |(worker, _)| worker.counts().turns);
        runs.note(step, turns.saturating_sub(1));
    }
    runs.instances = found.keys().cloned().collect();
    runs.begun = Mutex::new(begun);
    Ok((runs, found))
}

fn kept(states: &[State]) -> Result<Vec<KeptState>, RecordingError> {
    let states = states.iter().map(|state| {
        let value = state.value.data().map_err(RecordingError::Unreadable)?;
        Ok(KeptState {
            name: state.name.clone(),
            value: Body::from_data(value),
        })
    });
    states.collect()
}
