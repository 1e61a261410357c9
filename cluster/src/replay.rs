//! Runs the recorded inputs of an instance again and compares what they give with what was recorded.
//!
//! Before it: the history of an instance, step by step. After it: a verdict, for `replay` and checks.
//! Guarantees: nothing is changed and nothing leaves; the same engine and the same inputs as in
//! `shard/turn`. Leaves to others: reading the history and the programs.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, RunId};
use vm::limits::Limits;

use crate::engine::{Context, Effect, End, Engine, Input, Program, Ran, Run, Target};
use crate::message::{Body, ProgramId};
use crate::record::{FrameRecord, HistoryRecord, KeptState, TurnInput, TurnOutcome};
use crate::shard::effects_hash;

/// Why a history cannot be run again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// A program of the history is not there.
    #[error("E-unknown-program: step {step} ran the program {program}, which is not kept here")]
    Program {
        /// The step.
        step: u64,
        /// The program.
        program: ProgramId,
    },
    /// A program that this version does not run.
    #[error("E-bad-program: the program {program} cannot be run: {reason}")]
    Unreadable {
        /// The program.
        program: ProgramId,
        /// What went wrong.
        reason: String,
    },
}

/// Runs steps again, in order.
pub struct Replay<'a> {
    engine: &'a dyn Engine,
    address: Address,
    limits: Limits,
    /// The limits that held from a time on, oldest first.
    limits_since: Vec<(u64, Limits)>,
    programs: BTreeMap<ProgramId, Arc<dyn Program>>,
    run: Option<(RunId, Box<dyn Run>)>,
    restarts: bool,
    /// Whether other programs run in place of the recorded ones.
    is_changed: bool,
    /// The timers that the run has set since the replay began, with when they are due.
    timers: BTreeMap<u64, u64>,
    subscriptions: Subscriptions,
    turns: u64,
    first_difference: Option<u64>,
}

/// Open subscriptions by their number within the run, each with its source and what of it is read.
pub type Subscriptions = BTreeMap<u64, (Target, Body)>;

/// What came of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replayed {
    /// Turns that were run again.
    pub turns: u64,
    /// The first step whose effects or outcome were not the recorded ones.
    pub first_difference: Option<u64>,
}

impl<'a> Replay<'a> {
    /// A replay of one instance with the limits that its turns ran under.
    #[must_use]
    pub fn new(engine: &'a dyn Engine, address: Address, limits: Limits) -> Replay<'a> {
        Replay {
            engine,
            address,
            limits,
            limits_since: Vec::new(),
            programs: BTreeMap::new(),
            run: None,
            restarts: false,
            is_changed: false,
            timers: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            turns: 0,
            first_difference: None,
        }
    }

    /// Gives each step the limits that held when it was taken, as far as that is known.
    pub fn follow_limits(&mut self, since: Vec<(u64, Limits)>) {
        self.limits_since = since;
    }

    /// Makes a program known, or another one in its place.
    ///
    /// # Errors
    ///
    /// `Unreadable` where this version does not run it.
    pub fn add_program(&mut self, program: ProgramId, bytes: &Bytes) -> Result<(), ReplayError> {
        self.is_changed |= program != ProgramId(*blake3::hash(bytes).as_bytes());
        let loaded = self.engine.load(bytes);
        let loaded = loaded.map_err(|reason| ReplayError::Unreadable { program, reason })?;
        self.programs.insert(program, loaded);
        Ok(())
    }

    /// The same of one that is decoded already.
    pub fn add_decoded(&mut self, program: ProgramId, decoded: Arc<dyn Program>) {
        self.programs.insert(program, decoded);
    }

    /// Goes on from a frame, in place of a start.
    ///
    /// # Errors
    ///
    /// Its program was not made known, or the frame is none of it.
    pub fn resume(&mut self, step: u64, frame: &FrameRecord) -> Result<(), ReplayError> {
        let program = frame.program;
        let known = self.programs.get(&program);
        let known = known.ok_or(ReplayError::Program { step, program })?;
        let run = known.resume(&frame.snapshot);
        let run = run.map_err(|reason| ReplayError::Unreadable { program, reason })?;
        let facts = known.worker(&frame.worker);
        self.restarts = facts.is_some_and(|facts| facts.restarts);
        self.run = Some((frame.run, run));
        Ok(())
    }

    /// The values of the open `withState` blocks now, outermost first; none where no run is known: before the first start
    /// that is kept, and after an end from outside.
    #[must_use]
    pub fn states(&self) -> Option<Vec<KeptState>> {
        self.run.as_ref().map(|(_, run)| run.kept_states())
    }

    /// The run between two turns, where one is known.
    #[must_use]
    pub fn snapshot(&self) -> Option<Bytes> {
        self.run.as_ref().map(|(_, run)| run.snapshot())
    }

    /// The timers that the run has set since the replay began, each with when it is due, in milliseconds.
    #[must_use]
    pub fn timers(&self) -> &BTreeMap<u64, u64> {
        &self.timers
    }

    /// The subscriptions that the run has opened since the replay began, and not closed.
    #[must_use]
    pub fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// Runs one recorded step. Steps before the first start that is still kept are passed over:
    /// what the run held then is not known.
    ///
    /// # Errors
    ///
    /// `Program` where its program was not made known.
    pub fn step(&mut self, step: u64, record: &HistoryRecord) -> Result<(), ReplayError> {
        match &record.input {
            TurnInput::Attempt { .. } => return Ok(()),
            TurnInput::Moved { program, snapshot } => {
                return self.moved(step, record.run, *program, snapshot.as_ref());
            }
            _ => {}
        }
        if let TurnInput::Start {
            program, worker, ..
        }
        | TurnInput::Restart {
            program, worker, ..
        } = &record.input
        {
            self.begin(step, record.run, *program, worker)?;
        }
        let Some((id, run)) = &mut self.run else {
            return Ok(());
        };
        if *id != record.run {
            return Ok(());
        }
        let Some(input) = Input::of(&record.input) else {
            self.run = None;
            return Ok(());
        };
        let before = self.restarts.then(|| run.copy());
        let since = self.limits_since.iter().rev();
        let held = since.skip_while(|(at_ms, _)| *at_ms > record.time_ms);
        let limits = held.map(|(_, limits)| limits).next();
        let (ran, same) = repeat(run, input, record, limits.unwrap_or(&self.limits));
        self.turns += 1;
        note_timers(&mut self.timers, &record.input, &ran.effects);
        note_subscriptions(&mut self.subscriptions, &record.input, &ran.effects);
        if !same && self.first_difference.is_none() {
            self.first_difference = Some(step);
        }
        if let (End::Failed(_), Some(before)) = (&ran.end, before) {
            run.go_back_to(&*before);
        }
        Ok(())
    }

    /// The run goes on in another program, as history has it.
    fn moved(
        &mut self,
        step: u64,
        run: RunId,
        program: ProgramId,
        snapshot: Option<&Bytes>,
    ) -> Result<(), ReplayError> {
        // Another program in place of both goes on as it is.
        if self.is_changed {
            return Ok(());
        }
        self.run = None;
        let Some(snapshot) = snapshot else {
            return Ok(());
        };
        let frame = FrameRecord {
            run,
            program,
            worker: self.address.name().to_owned(),
            snapshot: snapshot.clone(),
        };
        self.resume(step, &frame)
    }

    fn begin(
        &mut self,
        step: u64,
        run: RunId,
        program: ProgramId,
        worker: &str,
    ) -> Result<(), ReplayError> {
        let missing = ReplayError::Program { step, program };
        let known = self.programs.get(&program).ok_or_else(|| missing.clone())?;
        let started = known.start(worker, &self.address, run.0).ok_or(missing)?;
        self.restarts = known.worker(worker).is_some_and(|facts| facts.restarts);
        self.run = Some((run, started));
        Ok(())
    }

    /// What came of it so far.
    #[must_use]
    pub fn replayed(&self) -> Replayed {
        Replayed {
            turns: self.turns,
            first_difference: self.first_difference,
        }
    }
}

fn note_timers(timers: &mut BTreeMap<u64, u64>, input: &TurnInput, effects: &[Effect]) {
    match input {
        TurnInput::Start { .. } | TurnInput::Restart { .. } => timers.clear(),
        TurnInput::Timer { timer } => drop(timers.remove(timer)),
        _ => {}
    }
    for effect in effects {
        match effect {
            Effect::SetTimer { timer, at_ms } => drop(timers.insert(*timer, *at_ms)),
            Effect::CancelTimer { timer } => drop(timers.remove(timer)),
            _ => {}
        }
    }
}

fn note_subscriptions(open: &mut Subscriptions, input: &TurnInput, effects: &[Effect]) {
    if matches!(input, TurnInput::Start { .. } | TurnInput::Restart { .. }) {
        open.clear();
    }
    for effect in effects {
        match effect {
            Effect::Subscribe { watch, to, request } => {
                open.insert(*watch, (to.clone(), request.clone()));
            }
            Effect::Unsubscribe { watch } => drop(open.remove(watch)),
            _ => {}
        }
    }
}

/// Runs a turn again, and says whether it gave what was recorded. History does not say which version of
/// `vm::semantics` the shard followed then: where the latest gives something else, those before it are tried.
fn repeat(
    run: &mut Box<dyn Run>,
    input: Input<'_>,
    record: &HistoryRecord,
    limits: &Limits,
) -> (Ran, bool) {
    let context = Context {
        now_ms: record.time_ms,
        seed: record.seed,
        limits,
        input: Some(record.stamp.id.0),
        semantics: vm::semantics::LATEST,
    };
    let before = run.copy();
    let ran = run.turn(input, &context);
    if is_recorded(&ran, record) {
        return (ran, true);
    }
    for semantics in (vm::semantics::OLDEST..vm::semantics::LATEST).rev() {
        let context = Context {
            // The first version gave a turn no `input`.
            input: context
                .input
                .filter(|_| vm::semantics::has_step_keys(semantics)),
            semantics,
            ..context
        };
        let mut earlier = before.copy();
        let ran = earlier.turn(input, &context);
        if is_recorded(&ran, record) {
            *run = earlier;
            return (ran, true);
        }
    }
    (ran, false)
}

fn is_recorded(ran: &Ran, record: &HistoryRecord) -> bool {
    ran.remarks.mark(effects_hash(&ran.effects)) == record.effects_hash
        && is_same_end(ran, &record.outcome)
}

fn is_same_end(ran: &Ran, recorded: &TurnOutcome) -> bool {
    match (&ran.end, recorded) {
        (End::Waiting, TurnOutcome::Waiting) => !ran.dropped && !ran.late,
        (End::Waiting, TurnOutcome::Late) => ran.late,
        (End::Waiting, TurnOutcome::Dropped) => ran.dropped,
        (End::Completed(_), TurnOutcome::Completed) | (End::KilledSelf, TurnOutcome::Killed) => {
            true
        }
        (End::Failed(now), TurnOutcome::Failed(then))
        | (End::Trapped(now), TurnOutcome::Trapped(then)) => now.failure == *then,
        _ => false,
    }
}
