//! Forks: what-if simulations that rerun instances from a past time (the fork point) with changed messages or replies.
//!
//! Messages that were in flight arrive at their recorded times. A service call that equals a recorded call gets the
//! recorded reply. The result lists any instances and programs that the fork needed but the caller did not load.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::tables::ForeignRows;
use std::sync::atomic::AtomicBool;

use cluster::shard::GENERATED_KEY_PREFIX;
use parking_lot::Mutex;
use transport::{Address, MessageId, RunId};
use vm::{CallId, Data, Program, Worker};

use super::comparison::diverging;
use super::engine::{Runs, timers_of};
use super::forked_instance::{
    ForkedInstance, LaterInput, Replacement, accepted_calls, run_starts, waits_for_operator,
};
use super::replay::Replay;
use super::replies::{ExternalCall, RecordedReplies};
use super::results::{Emitted, FinalState, PlaybackResult, emitted, states};
use super::simulate::{address, sandbox};
use super::{Call, Input, Outcome, RecordedValue, Recording, RecordingError, Simulation, Step};
use crate::{Event, Status};

/// The starting point and options of a fork.
#[derive(Clone, Default)]
pub struct ForkSetup {
    /// The fork point, in milliseconds since 1970.
    pub at_ms: u64,
    /// The simulated duration in milliseconds.
    pub for_ms: u64,
    /// The instances loaded from history.
    pub loaded: Vec<ForkedInstance>,
    /// Instances known not to have existed at the fork point.
    pub fresh: BTreeSet<String>,
    /// Instances that a request started after the fork point. They are not simulated; their messages count as external.
    pub external: BTreeSet<String>,
    /// The program of each worker name.
    pub names: BTreeMap<String, Arc<Program>>,
    /// Messages to inject at the fork point, as (recipient, body).
    pub injected: Vec<(String, Data)>,
    /// Fixed replies by service name. Every call to such a service gets this reply instead of the recorded one.
    pub reply_overrides: BTreeMap<String, Data>,
    /// Whether to also deliver the recorded inputs that clients and unsimulated instances sent after the fork point.
    pub is_live: bool,
    /// The time until which history is known. If it is set, the fork stops there, so that the two can be compared.
    pub history_until_ms: Option<u64>,
    /// The rows of the loaded instances.
    pub rows: Option<ForeignRows>,
    /// Set by the caller to abort the fork.
    pub is_aborted: Arc<AtomicBool>,
}

/// The result of a fork.
#[derive(Clone, Debug, Default)]
pub struct ForkResult {
    /// The actual history.
    pub then: PlaybackResult,
    /// The result in the fork.
    pub now: PlaybackResult,
    /// The instances of the history that never start in the fork.
    pub absent: BTreeSet<String>,
    /// Instances that received a message but were not loaded.
    pub instances: BTreeSet<Address>,
    /// The children that were spawned in the fork.
    pub children: Vec<Address>,
    /// Names that received a message but have no known program.
    pub names: BTreeSet<String>,
    /// Calls made in the fork that have neither a recorded reply nor an override.
    pub unanswered_calls: Vec<ExternalCall>,
    /// Reasons why the result may be incomplete or wrong, and requested changes that had no effect.
    pub warnings: Vec<String>,
}

impl ForkResult {
    /// Returns the recorded instances whose messages, state or status differ from history.
    #[must_use]
    pub fn diverging(&self) -> BTreeSet<String> {
        diverging(&self.then, &self.now)
    }
}

impl ForkSetup {
    /// Runs the fork.
    ///
    /// # Errors
    /// Fails if the simulation exceeds its limits or a recorded value is invalid.
    pub fn run(&self) -> Result<ForkResult, RecordingError> {
        let mut forked = ForkResult::default();
        let recording = self.then(&mut forked)?;
        let mut simulation = self.simulation(&recording)?;
        let mut called = BTreeSet::new();
        while let Some(call) = simulation.advance()? {
            called.insert(call.to.name().to_owned());
            match self.reply_overrides.get(call.to.name()) {
                Some(answer) => simulation.reply(call, answer.clone()),
                None => forked.unanswered_calls.push(call),
            }
        }
        forked.unanswered_calls.append(&mut simulation.unanswered);
        called.extend(simulation.sandbox.services().names.get("Http").cloned());
        if self.has_changes() {
            self.list_new_instances(&mut simulation)?;
        }
        forked.warnings = self.ineffective(called, &|text| {
            simulation.names.contains(text) || simulation.runs.instances.contains(text)
        });
        forked.now = PlaybackResult {
            instances: simulation.final_states()?,
            emitted: simulation.events().iter().filter_map(emitted).collect(),
        };
        for loaded in &self.loaded {
            let has_history = loaded.worker.is_some() || !loaded.later.is_empty();
            let end = simulation
                .sandbox
                .summary_of(&loaded.program, &address(&loaded.instance)?)?;
            let is_other = |one: &FinalState| one.instance != loaded.instance;
            // Without history, the instance ended before the fork point. It is listed only if it runs in the fork.
            if !has_history {
                forked.then.instances.retain(is_other);
            }
            let stays_ended = loaded.ended_workflow.is_some()
                && !simulation.runs.started.lock().contains(&loaded.instance);
            match end.filter(|_| !stays_ended) {
                None if has_history => drop(forked.absent.insert(loaded.instance.clone())),
                None => forked.now.instances.retain(is_other),
                Some(_) => {}
            }
        }
        if self.has_changes() {
            self.warn_of_gaps(&mut forked, &simulation);
        }
        self.add_reached(&simulation, &mut forked)?;
        Ok(forked)
    }

    /// Makes the simulation report the instances that have run only in the fork.
    fn list_new_instances(&self, simulation: &mut Simulation) -> Result<(), RecordingError> {
        for instance in &self.fresh {
            let address = address(instance)?;
            let mut programs = self
                .names
                .get(address.name())
                .into_iter()
                .chain(self.loaded.iter().map(|it| &it.program));
            if let Some(program) = programs.find(|it| it.worker(address.name()).is_some())
                && simulation.sandbox.summary_of(program, &address)?.is_some()
            {
                simulation
                    .programs
                    .insert(instance.clone(), Arc::clone(program));
            }
        }
        Ok(())
    }

    fn has_changes(&self) -> bool {
        let mut later = self.loaded.iter().flat_map(|loaded| &loaded.later);
        !self.injected.is_empty()
            || !self.reply_overrides.is_empty()
            || later.any(|it| it.replacement != Replacement::Same)
    }

    /// Lists the children, instances and names that the fork has reached, which the caller may load for another run.
    fn add_reached(
        &self,
        simulation: &Simulation,
        forked: &mut ForkResult,
    ) -> Result<(), RecordingError> {
        let mut known = simulation.runs.instances.clone();
        known.extend(self.external.iter().cloned());
        // The key of a run that a message to a bare name has started is new, and has no history to load.
        known.extend(simulation.runs.started.lock().iter().cloned());
        for event in simulation.events() {
            match event {
                Event::Spawned { child, .. } => {
                    known.insert(child.to_string());
                    forked.children.push(child.clone());
                }
                Event::Sent { to, .. } if to.contains('/') && !known.contains(to) => {
                    forked.instances.insert(address(to)?);
                }
                _ => {}
            }
        }
        // An instance is also affected by a message that the change has prevented.
        let is_compared = self.is_live && self.has_changes();
        let original = forked.then.emitted.iter().filter(|_| is_compared);
        for sent in original.filter(|sent| sent.to.contains('/') && !known.contains(&sent.to)) {
            forked.instances.insert(address(&sent.to)?);
        }
        for stopped in simulation.runs.stopped.lock().difference(&known) {
            forked.instances.insert(address(stopped)?);
        }
        forked
            .names
            .clone_from(&simulation.sandbox.services().names);
        Ok(())
    }

    /// Replays the actual history after the fork point, and returns its steps with their sent messages.
    fn then(&self, forked: &mut ForkResult) -> Result<Recording, RecordingError> {
        let mut steps = Vec::new();
        for loaded in &self.loaded {
            forked
                .then
                .instances
                .push(replay_history(loaded, &mut steps, self.rows.as_ref())?);
        }
        steps.sort_by_key(|step| step.time);
        for step in &steps {
            // The shard does not report a request to a limiter as a message.
            let sent = step.sent.iter();
            for sent in sent.filter(|sent| !sent.to.contains(vm::worker::LIMITER_PREFIX)) {
                let mut kinds = ["send", "call", "reply"].into_iter();
                let kind = kinds.find(|kind| *kind == sent.kind);
                // The sandbox has one name for the output of any instance.
                let is_output = sent.to.starts_with(vm::worker::OUTBOX_PREFIX);
                let to = if is_output { "outbox" } else { &sent.to };
                forked.then.emitted.extend(kind.map(|kind| Emitted {
                    at_ms: step.time.saturating_sub(self.at_ms),
                    from: step.of.clone(),
                    to: to.to_owned(),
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
    pub(super) fn simulation(&self, recording: &Recording) -> Result<Simulation, RecordingError> {
        let (mut sandbox, runs) = sandbox(self.runs(recording), self.at_ms, self.rows.clone())?;
        let names: BTreeSet<String> = self.names.keys().cloned().collect();
        sandbox.services_mut().http_response = self.reply_overrides.get("Http").cloned();
        self.restore(&mut sandbox)?;
        // A child that is not simulated must still exist, or a call to it would fail instead of getting its recorded reply.
        for instance in &runs.external {
            let instance = address(instance)?;
            let mut programs = self.loaded.iter().map(|loaded| &loaded.program);
            if let Some(program) = programs.find(|it| it.worker(instance.name()).is_some()) {
                sandbox.start(program, &instance, Data::Undefined)?;
            }
        }
        for (name, program) in &self.names {
            sandbox.deploy(program, &[name])?;
        }
        self.start_children(&mut sandbox)?;
        let is_simulated = |text: &str| names.contains(text) || runs.instances.contains(text);
        let mut replies = RecordedReplies::of(&self.with_changes(recording), &is_simulated)?;
        replies.remove_overridden(&self.reply_overrides);
        // Within one millisecond, a workflow must start before its starter gets the recorded confirmation.
        let mut recipients = Vec::from_iter(&self.loaded);
        recipients.sort_by_key(|loaded| !loaded.has_start_in_flight());
        let mut inputs = self.repeated_result_requests();
        for loaded in recipients {
            inputs.extend(self.inputs(loaded, &is_simulated));
        }
        // Inputs are popped from the end, and inputs of the same millisecond must keep their order.
        inputs.sort_by_key(|step| step.time);
        inputs.reverse();
        inputs.extend(
            self.injected
                .iter()
                .rev()
                .map(|(to, message)| self.message(to, message)),
        );
        let programs = self.loaded.iter();
        let programs =
            programs.map(|loaded| (loaded.instance.clone(), Arc::clone(&loaded.program)));
        let recorded_ms = recording
            .steps
            .last()
            .map_or(0, |last| last.time.saturating_sub(self.at_ms));
        Ok(Simulation {
            sandbox,
            inputs,
            started_ms: self.at_ms,
            ends_ms: self.history_until_ms.map_or(self.for_ms, |until_ms| {
                self.for_ms
                    .min(recorded_ms.max(until_ms.saturating_sub(self.at_ms)))
            }),
            names,
            runs,
            programs: programs.collect(),
            replies,
            due: Vec::new(),
            open: Vec::new(),
            unanswered: Vec::new(),
            events: Vec::new(),
            rounds: 0,
            is_aborted: Arc::clone(&self.is_aborted),
        })
    }

    /// Returns a copy of the recording in which the fork's replacements are applied to the inputs. Each step keeps its
    /// outgoing calls, so that the recorded replies to those calls can still be found.
    fn with_changes(&self, recording: &Recording) -> Recording {
        let mut changed = recording.clone();
        let later = self.loaded.iter().flat_map(|loaded| &loaded.later);
        for later in later.filter(|later| later.replacement != Replacement::Same) {
            let is_same_step =
                |step: &&mut Step| (&step.of, step.step) == (&later.step.of, later.step.step);
            if let Some(step) = changed.steps.iter_mut().find(is_same_step) {
                step.input = later.replaced_step().map_or(Input::End, |step| step.input);
            }
        }
        changed
    }

    /// Returns the recorded inputs to inject for an instance: messages in flight at the fork point, replies to calls
    /// made before it and, if `is_live` is set, all later inputs from outside the simulation.
    fn inputs<'a>(
        &'a self,
        loaded: &'a ForkedInstance,
        is_simulated: &'a dyn Fn(&str) -> bool,
    ) -> impl Iterator<Item = Step> + 'a {
        let awaited: BTreeSet<CallId> = loaded.worker.iter().flat_map(Worker::calls).collect();
        let call_counter = loaded.worker.as_ref();
        let call_counter =
            call_counter.map(|worker| (worker.identity().run, worker.counts().calls));
        // Some call numbers include flag bits and so exceed the call counter. Check the awaited calls first.
        let was_called_before = move |call: CallId| {
            awaited.contains(&call)
                || call_counter.is_some_and(|(run, calls)| call.run == run && call.number < calls)
        };
        // Calls in flight at the fork point get the overriding reply too.
        let pending = loaded.worker.iter().flat_map(Worker::requests);
        let overridden: Vec<(CallId, Step)> = pending
            .filter_map(|(call, service)| {
                let answer = self.reply_overrides.get(&service.name)?;
                let mut step = self.message(&loaded.instance, answer);
                step.input = Input::Reply {
                    from: Some(service.to_string()),
                    message: RecordedValue::of(answer),
                    call: Call(call),
                };
                Some((call, step))
            })
            .collect();
        let (calls, replies): (Vec<CallId>, Vec<Step>) = overridden.into_iter().unzip();
        let is_overridden = move |call: CallId| calls.contains(&call);
        let is_injected = move |later: &&LaterInput| {
            match &later.step.input {
                Input::Reply { call, .. } | Input::Progress { call, .. } => {
                    !is_overridden(call.0)
                        && (later.was_sent || was_called_before(call.0) && !self.can_answer(call.0))
                }
                Input::Message { .. } | Input::Told { .. } => {
                    later.was_sent
                        || self.is_live && !later.step.input.from().is_some_and(is_simulated)
                }
                // Skip recorded idle timeouts, because the sandbox runs its own idle timer.
                Input::End | Input::Cancel if later.is_idle_end => false,
                Input::Start { .. } if !later.is_external_start => false,
                // A simulated instance sends its own start, kill or cancellation, so skip the recorded one.
                Input::Start { .. } | Input::End | Input::Cancel => match &later.requested_by {
                    Some(by) if is_simulated(by) => later.was_sent,
                    _ => self.is_live || later.was_sent,
                },
                Input::Restart { .. } | Input::Timer { .. } => false,
            }
        };
        let recorded = (loaded.later.iter().chain(&loaded.mailbox))
            .filter(is_injected)
            .filter_map(LaterInput::replaced_step);
        replies
            .into_iter()
            .chain(recorded.map(|step| without_limiter(loaded, step)))
    }

    fn runs(&self, recording: &Recording) -> Runs {
        let mut runs = Runs::default();
        let loaded = self.loaded.iter().map(|loaded| &loaded.instance);
        runs.instances = loaded.chain(&self.fresh).cloned().collect();
        let is_generated = |text: &&String| text.contains(&format!("/{GENERATED_KEY_PREFIX}"));
        runs.external = self.external.iter().filter(is_generated).cloned().collect();
        let begun = self
            .loaded
            .iter()
            .map(|loaded| (loaded.instance.clone(), run_starts(loaded)));
        runs.starts = Mutex::new(begun.collect());
        runs.accepted_calls = self.loaded.iter().flat_map(accepted_calls).collect();
        let workers = self
            .loaded
            .iter()
            .filter_map(|loaded| loaded.worker.as_ref());
        let turns = workers.map(|worker| (worker.identity().run, worker.counts().turns));
        let mut turns: BTreeMap<[u8; 16], u64> = turns.collect();
        runs.set_timers = Some(recording.steps.iter().flat_map(timers_of).collect());
        for step in &recording.steps {
            let turn = turns.entry(step.run.0).or_default();
            runs.add_step(step, *turn);
            *turn += 1;
        }
        runs
    }

    pub(super) fn message(&self, to: &str, message: &Data) -> Step {
        // The result of the fork should show the reply of a class, which replies only to a client that waits.
        let name = to.split('/').next().unwrap_or_default();
        let loaded = self.loaded.iter().find(|loaded| loaded.instance == to);
        let program = loaded
            .map(|loaded| &loaded.program)
            .or(self.names.get(name));
        let class = program.and_then(|program| program.worker(name)?.class());
        Step {
            of: to.to_owned(),
            step: 0,
            time: self.at_ms,
            input: Input::Message {
                from: None,
                message: RecordedValue::of(message),
                call: class.map(|_| Call(CallId::WAITING_CLIENT)),
            },
            outcome: Outcome::Waiting,
            sent: Vec::new(),
            left: String::new(),
            semantics: Some(vm::semantics::LATEST),
            run: RunId([0; 16]),
            seed: RunId([0; 16]),
            id: MessageId([0; 16]),
        }
    }
}

/// Replays the history of an instance after the fork point, adds it to `steps`, and returns the final state.
fn replay_history(
    loaded: &ForkedInstance,
    steps: &mut Vec<Step>,
    rows: Option<&ForeignRows>,
) -> Result<FinalState, RecordingError> {
    let programs = |_: &Step, _: &str| Some(Arc::clone(&loaded.program));
    let mut replay = Replay::new(&programs);
    if let Some(rows) = rows {
        replay.rows = Arc::clone(rows);
    }
    if let Some(worker) = &loaded.worker {
        replay.resume(&loaded.instance, &loaded.program, worker.clone());
    }
    let (mut status, mut result) = (Status::Waiting, Data::Undefined);
    for later in &loaded.later {
        let mut step = later.step.clone();
        let done = replay.step(&step)?;
        let is_method =
            matches!(step.input, Input::Message { .. }) && !step.input.is_from_operator();
        (status, result) = match &done.outcome {
            Outcome::Completed(value) => (
                Status::Completed,
                value.data().map_err(RecordingError::Unreadable)?,
            ),
            Outcome::Failed { code, .. } if code == vm::CANCELLED => {
                (Status::Cancelled, Data::Undefined)
            }
            _ if later.is_idle_end => (Status::Completed, Data::Undefined),
            // A concurrent method of a suspended actor runs without ending the suspension.
            _ if status == Status::Suspended && is_method => (status, Data::Undefined),
            _ => (replay.status(&loaded.instance), Data::Undefined),
        };
        (step.outcome, step.sent) = (done.outcome, done.sent);
        steps.push(step);
    }
    let found = replay.worker(&loaded.instance);
    if status == Status::Waiting
        && found.is_some_and(|(worker, program)| waits_for_operator(worker, program))
    {
        status = Status::Suspended;
    }
    let status = loaded.ended_as.unwrap_or(status);
    Ok(FinalState {
        instance: loaded.instance.clone(),
        status,
        result,
        error: None,
        // Match the fork, in which a cancelled command tree has no state.
        states: found
            .filter(|(run, program)| {
                status != Status::Cancelled
                    || program
                        .worker(run.name())
                        .is_some_and(vm::WorkerDefinition::is_async)
            })
            .map(|(worker, program)| states(worker, program))
            .unwrap_or_default(),
    })
}

/// If `step` grants a concurrency permit (`limit` option) to the waiting run, clears its sender. Otherwise the
/// sandbox's shard, which has a different id for the run, would return the permit to the limiter as unwanted.
fn without_limiter(loaded: &ForkedInstance, mut step: Step) -> Step {
    let worker = loaded.worker.as_ref();
    if let Some(worker) = worker.filter(|worker| worker.waits_for_slot(&loaded.program))
        && let Input::Reply { from, call, .. } = &mut step.input
        && worker.calls().any(|awaited| awaited == call.0)
    {
        *from = None;
    }
    step
}
