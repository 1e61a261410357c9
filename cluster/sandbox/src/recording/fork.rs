//! Runs instances from a past point in time with changed messages or replies, and compares the result with history.
//!
//! Messages that were in flight arrive at their recorded times, and equal calls to services get the recorded replies.
//! The result lists the instances and programs that the caller still has to supply.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use cluster::Body;
use cluster::engine::{Effect, Target};
use transport::{Address, MessageId, RunId};
use vm::{CallId, Data, Program, Worker};

use super::again::Again;
use super::anew::{address, sandbox};
use super::answers::{Answers, Question};
use super::comparison::diverging;
use super::engine::{Begun, Runs};
use super::standing::{Emitted, Played, Standing, emitted, states};
use super::{Anew, Call, Input, Outcome, Recording, RecordingError, Said, Step};
use crate::event::data;
use crate::{Event, Status};

/// An instance at the fork point, and its later history.
#[derive(Clone)]
pub struct Stood {
    /// `NAME/KEY`.
    pub instance: String,
    /// Its program.
    pub program: Arc<Program>,
    /// Its run between two turns; `None` if it started later.
    pub worker: Option<Worker>,
    /// Its pending timers and their due times.
    pub timers: Vec<(u64, u64)>,
    /// Its open subscriptions.
    pub sources: Vec<Subscription>,
    /// Its recorded inputs after the fork point.
    pub later: Vec<Later>,
}

/// A subscription of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Subscription {
    /// Its number within the run.
    pub watch: u64,
    /// The source.
    pub to: vm::Address,
    /// The part of the source that is read.
    pub request: Data,
}

impl From<(u64, (Target, Body))> for Subscription {
    fn from((watch, (to, request)): (u64, (Target, Body))) -> Subscription {
        let Target { name, key } = to;
        Subscription {
            watch,
            to: vm::Address { name, key },
            request: data(&request),
        }
    }
}

/// A recorded input after the fork point.
#[derive(Clone)]
pub struct Later {
    /// The step.
    pub step: Step,
    /// Whether it was sent before the fork point.
    pub was_sent: bool,
    /// Its replacement in the fork.
    pub instead: Instead,
    /// Whether it is an idle timeout. A recording does not distinguish that from a kill.
    pub is_idle_end: bool,
}

/// The replacement of a recorded input in a fork.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Instead {
    /// The input is unchanged.
    #[default]
    Same,
    /// The input is dropped.
    Nothing,
    /// The input has a different body.
    Message(Said),
}

impl Later {
    /// Returns the step with its replacement applied, or `None` if it is dropped.
    fn comes(&self) -> Option<Step> {
        let mut step = self.step.clone();
        match (&self.instead, &mut step.input) {
            (Instead::Same, _) => {}
            (
                Instead::Message(other),
                Input::Message { message, .. } | Input::Reply { message, .. },
            ) => {
                message.clone_from(other);
            }
            (Instead::Nothing | Instead::Message(_), _) => return None,
        }
        Some(step)
    }
}

/// The starting point and options of a fork.
#[derive(Clone, Default)]
pub struct Forking {
    /// The fork point, in milliseconds since 1970.
    pub at_ms: u64,
    /// The simulated duration in milliseconds.
    pub for_ms: u64,
    /// The instances loaded from history.
    pub stood: Vec<Stood>,
    /// Instances known not to have existed at the fork point.
    pub fresh: BTreeSet<String>,
    /// Instances that only a later request started. Their messages count as external inputs.
    pub outside: BTreeSet<String>,
    /// The program of each worker name.
    pub names: BTreeMap<String, Arc<Program>>,
    /// Messages to inject at the fork point.
    pub given: Vec<(String, Data)>,
    /// Replies that override all calls to a service, by service name.
    pub answers: BTreeMap<String, Data>,
    /// Whether later external inputs are delivered too.
    pub is_live: bool,
    /// Whether it stops at the last recorded step, so that its end can be compared with history.
    pub stops_with_history: bool,
    /// Set by the caller to abort the fork.
    pub is_given_up: Arc<AtomicBool>,
}

/// The result of a fork.
#[derive(Clone, Debug, Default)]
pub struct Forked {
    /// The actual history.
    pub then: Played,
    /// The result in the fork.
    pub now: Played,
    /// Instances that received a message but were not loaded.
    pub instances: BTreeSet<Address>,
    /// Names that received a message but have no known program.
    pub names: BTreeSet<String>,
    /// Calls without a reply.
    pub questions: Vec<Question>,
    /// Reasons why the result may be incomplete or wrong, and requested changes that had no effect.
    pub warnings: Vec<String>,
}

impl Forked {
    /// Returns the recorded instances whose messages, state or status differ from history.
    #[must_use]
    pub fn diverging(&self) -> BTreeSet<String> {
        diverging(&self.then, &self.now)
    }
}

impl Forking {
    /// Runs the fork.
    ///
    /// # Errors
    /// Fails if the simulation exceeds its limits or a recorded value is invalid.
    pub fn run(&self) -> Result<Forked, RecordingError> {
        let mut forked = Forked::default();
        let recording = self.then(&mut forked)?;
        let mut anew = self.begin(&recording)?;
        let mut asked = BTreeSet::new();
        while let Some(question) = anew.go_on()? {
            asked.insert(question.to.name().to_owned());
            match self.answers.get(question.to.name()) {
                Some(answer) => anew.answer(question, answer.clone()),
                None => forked.questions.push(question),
            }
        }
        forked.questions.append(&mut anew.unanswered);
        forked.warnings = self.ineffective(asked, &|text| {
            anew.names.contains(text) || anew.runs.instances.contains(text)
        });
        forked.now = Played {
            instances: anew.standing()?,
            emitted: anew.events().iter().filter_map(emitted).collect(),
        };
        for stood in &self.stood {
            let has_history = stood.worker.is_some() || !stood.later.is_empty();
            let end = anew
                .sandbox
                .end_of(&stood.program, &address(&stood.instance)?)?;
            // The instance ended before the fork point and ran on neither side.
            if !has_history && end.is_none() {
                for side in [&mut forked.then, &mut forked.now] {
                    side.instances.retain(|one| one.instance != stood.instance);
                }
            }
        }
        let mut known = anew.runs.instances.clone();
        known.extend(self.outside.iter().cloned());
        for event in anew.events() {
            match event {
                Event::Spawned { child, .. } => drop(known.insert(child.to_string())),
                Event::Sent { to, .. } if to.contains('/') && !known.contains(to) => {
                    forked.instances.insert(address(to)?);
                }
                _ => {}
            }
        }
        forked.names.clone_from(&anew.sandbox.outside().names);
        Ok(forked)
    }

    /// Describes the requested changes that had no effect. `called` has the names that were called in the fork.
    fn ineffective(
        &self,
        mut asked: BTreeSet<String>,
        is_played: &dyn Fn(&str) -> bool,
    ) -> Vec<String> {
        let mut warnings = Vec::new();
        for stood in &self.stood {
            let pending = stood.worker.iter().flat_map(Worker::requests);
            asked.extend(pending.map(|(_, service)| service.name));
            for later in &stood.later {
                let sender = later.step.input.from().filter(|from| is_played(from));
                if let Some(sender) =
                    sender.filter(|_| later.instead != Instead::Same && !later.was_sent)
                {
                    warnings.push(format!(
                        "step {} of {} was not changed: its sender {sender} runs in the fork and produces its own \
                         messages",
                        later.step.step, stood.instance
                    ));
                }
            }
        }
        let unused = self.answers.keys().filter(|name| !asked.contains(*name));
        warnings.extend(unused.map(|name| {
            format!("the answer for `{name}` was not used: no service of that name was called")
        }));
        warnings
    }

    /// Replays the actual history after the fork point, and returns its steps with their sent messages.
    fn then(&self, forked: &mut Forked) -> Result<Recording, RecordingError> {
        let mut steps = Vec::new();
        for stood in &self.stood {
            let programs = |_: &Step, _: &str| Some(Arc::clone(&stood.program));
            let mut again = Again::new(&programs);
            if let Some(worker) = &stood.worker {
                again.stand(&stood.instance, &stood.program, worker.clone());
            }
            let (mut status, mut result) = (Status::Waiting, Data::Undefined);
            for later in &stood.later {
                let mut step = later.step.clone();
                let done = again.step(&step)?;
                (status, result) = match &done.outcome {
                    Outcome::Completed(said) => (
                        Status::Completed,
                        said.data().map_err(RecordingError::Unreadable)?,
                    ),
                    Outcome::Failed { code, .. } if code == vm::CANCELLED => {
                        (Status::Cancelled, Data::Undefined)
                    }
                    _ if later.is_idle_end => (Status::Completed, Data::Undefined),
                    _ => (again.status(&stood.instance), Data::Undefined),
                };
                (step.outcome, step.sent) = (done.outcome, done.sent);
                steps.push(step);
            }
            let found = again.worker(&stood.instance);
            forked.then.instances.push(Standing {
                instance: stood.instance.clone(),
                status,
                result,
                error: None,
                // A shard keeps no state of a cancelled run.
                states: found
                    .filter(|_| status != Status::Cancelled)
                    .map(|(worker, program)| states(worker, program))
                    .unwrap_or_default(),
            });
        }
        steps.sort_by_key(|step| step.time);
        for step in &steps {
            for sent in &step.sent {
                let mut kinds = ["send", "call", "reply"].into_iter();
                let kind = kinds.find(|kind| *kind == sent.kind);
                forked.then.emitted.extend(kind.map(|kind| Emitted {
                    at_ms: step.time.saturating_sub(self.at_ms),
                    from: step.of.clone(),
                    to: sent.to.clone(),
                    kind,
                    message: sent.message.data().unwrap_or_default(),
                }));
            }
        }
        Ok(Recording {
            steps,
            ..Recording::default()
        })
    }

    /// Creates a simulation with all instances in their state at the fork point.
    pub(super) fn begin(&self, recording: &Recording) -> Result<Anew, RecordingError> {
        let (mut sandbox, runs) = sandbox(self.runs(recording), self.at_ms)?;
        let names: BTreeSet<String> = self.names.keys().cloned().collect();
        for stood in &self.stood {
            // The instance may run a different program than its name is routed to.
            sandbox.deploy(&stood.program, &[])?;
            let Some(worker) = &stood.worker else {
                continue;
            };
            let outbox = worker.outbox().map(ToString::to_string);
            let outbox = outbox.as_deref().map(address).transpose()?;
            sandbox.start_for(&stood.program, &address(&stood.instance)?, outbox)?;
        }
        for (name, program) in &self.names {
            sandbox.deploy(program, &[name])?;
        }
        let is_played = |text: &str| names.contains(text) || runs.instances.contains(text);
        let mut replies = Answers::of(&self.with_changes(recording), &is_played)?;
        replies.leave(&self.answers);
        let mut inputs: Vec<Step> = self
            .stood
            .iter()
            .flat_map(|stood| self.inputs(stood, &is_played))
            .collect();
        // Inputs are popped from the end, and inputs of the same millisecond must keep their order.
        inputs.sort_by_key(|step| step.time);
        inputs.reverse();
        inputs.extend(
            self.given
                .iter()
                .rev()
                .map(|(to, message)| self.message(to, message)),
        );
        let programs = self.stood.iter();
        let programs = programs.map(|stood| (stood.instance.clone(), Arc::clone(&stood.program)));
        let recorded_ms = recording
            .steps
            .last()
            .map_or(0, |last| last.time.saturating_sub(self.at_ms));
        Ok(Anew {
            sandbox,
            inputs,
            began_ms: self.at_ms,
            ends_ms: match self.stops_with_history {
                true => self.for_ms.min(recorded_ms),
                false => self.for_ms,
            },
            names,
            runs,
            programs: programs.collect(),
            answers: replies,
            due: Vec::new(),
            open: Vec::new(),
            unanswered: Vec::new(),
            events: Vec::new(),
            rounds: 0,
            is_given_up: Arc::clone(&self.is_given_up),
        })
    }

    /// Returns the recording with replies replaced or dropped. The messages that their turns sent remain, because they
    /// have recorded replies.
    fn with_changes(&self, recording: &Recording) -> Recording {
        let mut changed = recording.clone();
        let later = self.stood.iter().flat_map(|stood| &stood.later);
        for later in later.filter(|later| later.instead != Instead::Same) {
            let is_it =
                |step: &&mut Step| (&step.of, step.step) == (&later.step.of, later.step.step);
            if let Some(step) = changed.steps.iter_mut().find(is_it) {
                step.input = later.comes().map_or(Input::End, |step| step.input);
            }
        }
        changed
    }

    /// Returns the inputs to inject for an instance: messages in flight, replies to its open calls and, if `is_live`,
    /// all other external inputs.
    fn inputs<'a>(
        &'a self,
        stood: &'a Stood,
        is_played: &'a dyn Fn(&str) -> bool,
    ) -> impl Iterator<Item = Step> + 'a {
        let awaited: BTreeSet<CallId> = stood.worker.iter().flat_map(Worker::calls).collect();
        let asked = stood.worker.as_ref();
        let asked = asked.map(|worker| (worker.identity().run, worker.counts().calls));
        // The number of a call that can time out or be refused carries flags, so it cannot be compared with the count.
        let had_asked = move |call: CallId| {
            awaited.contains(&call)
                || asked.is_some_and(|(run, calls)| call.run == run && call.number < calls)
        };
        // Calls in flight at the fork point get the overriding reply too.
        let pending = stood.worker.iter().flat_map(Worker::requests);
        let overridden: Vec<(CallId, Step)> = pending
            .filter_map(|(call, service)| {
                let answer = self.answers.get(&service.name)?;
                let mut step = self.message(&stood.instance, answer);
                step.input = Input::Reply {
                    from: Some(service.to_string()),
                    message: Said::of(answer),
                    call: Call(call),
                };
                Some((call, step))
            })
            .collect();
        let (calls, replies): (Vec<CallId>, Vec<Step>) = overridden.into_iter().unzip();
        let is_overridden = move |call: CallId| calls.contains(&call);
        let comes = move |later: &&Later| {
            let is_outside = !later.step.input.from().is_some_and(is_played);
            match &later.step.input {
                Input::Reply { call, .. } | Input::Progress { call, .. } => {
                    !is_overridden(call.0) && (later.was_sent || is_outside && had_asked(call.0))
                }
                Input::Message { .. } | Input::Told { .. } => {
                    later.was_sent || is_outside && self.is_live
                }
                // The sandbox runs its own idle timer.
                Input::End | Input::Cancel => self.is_live && !later.is_idle_end,
                Input::Start { .. } | Input::Restart { .. } | Input::Timer { .. } => false,
            }
        };
        let recorded = stood.later.iter().filter(comes).filter_map(Later::comes);
        replies
            .into_iter()
            .chain(recorded.map(|step| without_limiter(stood, step)))
    }

    fn runs(&self, recording: &Recording) -> Runs {
        let mut runs = Runs::default();
        let stood = self.stood.iter().map(|stood| &stood.instance);
        runs.instances = stood.chain(&self.fresh).cloned().collect();
        let begun = self
            .stood
            .iter()
            .map(|stood| (stood.instance.clone(), begun(stood)));
        runs.begun = Mutex::new(begun.collect());
        let workers = self.stood.iter().filter_map(|stood| stood.worker.as_ref());
        let turns = workers.map(|worker| (worker.identity().run, worker.counts().turns));
        let mut turns: BTreeMap<[u8; 16], u64> = turns.collect();
        for step in &recording.steps {
            let turn = turns.entry(step.run.0).or_default();
            runs.note(step, *turn);
            *turn += 1;
        }
        runs
    }

    fn message(&self, to: &str, message: &Data) -> Step {
        Step {
            of: to.to_owned(),
            step: 0,
            time: self.at_ms,
            input: Input::Message {
                from: None,
                message: Said::of(message),
                call: None,
            },
            outcome: Outcome::Waiting,
            sent: Vec::new(),
            left: String::new(),
            run: RunId([0; 16]),
            seed: RunId([0; 16]),
            id: MessageId([0; 16]),
        }
    }
}

/// Removes the sender from the permit that a run under a `limit` waits for. The sandbox's shard knows the run by a
/// different id and would return the permit to its limiter.
fn without_limiter(stood: &Stood, mut step: Step) -> Step {
    let worker = stood.worker.as_ref();
    if let Some(worker) = worker.filter(|worker| worker.waits_for_place(&stood.program))
        && let Input::Reply { from, call, .. } = &mut step.input
        && worker.calls().any(|awaited| awaited == call.0)
    {
        *from = None;
    }
    step
}

/// Returns the effects that restore an instance's timers and subscriptions.
fn waits_with(stood: &Stood) -> Vec<Effect> {
    let timers = stood.timers.iter();
    let timers = timers.map(|(timer, at_ms)| Effect::SetTimer {
        timer: *timer,
        at_ms: *at_ms,
    });
    let sources = stood.sources.iter().map(|source| Effect::Subscribe {
        watch: source.watch,
        to: Target {
            name: source.to.name.clone(),
            key: source.to.key.clone(),
        },
        request: Body::from_data(source.request.clone()),
    });
    timers.chain(sources).collect()
}

/// Returns the runs of an instance: the one in progress, then those that started later.
fn begun(stood: &Stood) -> Vec<Begun> {
    let first = stood.worker.as_ref().map(|worker| Begun {
        run: worker.identity().run,
        left: None,
        stood: Some((worker.encode(&stood.program).into(), waits_with(stood))),
    });
    let later = stood.later.iter().map(|later| &later.step);
    let later = later.filter(|step| matches!(step.input, Input::Start { .. }));
    let later = later.map(|step| Begun {
        run: step.run.0,
        ..Begun::default()
    });
    first.into_iter().chain(later).collect()
}
