//! Replays the recorded inputs of an instance and compares the results with its history.
//!
//! A replay uses the same engine and inputs as the original turns. It changes no state and performs no effects.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, RunId};
use vm::Semantics;
use vm::limits::Limits;
use vm::tables::Rows;
use vm::time_zones::Release;

use crate::engine::stored;
use crate::engine::{Context, Effect, End, Engine, Program, Run, Target, TurnResult};
use crate::message::{Body, ProgramId};
pub use crate::program::stored::oldest_semantics;
use crate::record::{FrameRecord, HistoryRecord, KeptState, TurnInput, TurnOutcome};
use crate::shard::effects_hash;

/// An error that prevents a replay.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// A program that the history uses is missing.
    #[error("E-unknown-program: step {step} used the program {program}, which is not available")]
    Program {
        /// The step.
        step: u64,
        /// The program.
        program: ProgramId,
    },
    /// This version cannot run a program.
    #[error("E-bad-program: cannot run the program {program}: {reason}")]
    Unreadable {
        /// The program.
        program: ProgramId,
        /// The decoder's error.
        reason: String,
    },
    /// A step has read rows that cannot be read now.
    #[error("E-gone: step {step} cannot be replayed: {reason}")]
    Rows {
        /// The step.
        step: u64,
        /// The error of the read.
        reason: String,
    },
    /// Steps are missing, because history was pruned while it was being read.
    #[error("E-gone: the steps before {oldest} were pruned during the replay")]
    Pruned {
        /// The step that followed the gap.
        oldest: u64,
    },
}

/// A replay of one instance's steps, in order.
pub struct Replay<'a> {
    engine: &'a dyn Engine,
    address: Address,
    limits: Limits,
    /// The limits with the times at which they took effect, oldest first.
    limits_since: Vec<(u64, Limits)>,
    /// The loaded time zone rules with the times at which they took effect, newest first.
    time_zones_since: Vec<(u64, Release)>,
    programs: BTreeMap<ProgramId, Arc<dyn Program>>,
    run: Option<(RunId, Box<dyn Run>)>,
    restarts: bool,
    /// The oldest semantics version that can run the run's program.
    semantics_min: Semantics,
    /// Whether a recorded program was replaced by a different one.
    is_changed: bool,
    /// The timers set since the replay started, with their due times.
    timers: BTreeMap<u64, u64>,
    subscriptions: Subscriptions,
    /// The step that must follow. Without it, the replay can start at any step.
    next_step: Option<u64>,
    turns: u64,
    first_difference: Option<u64>,
    result: Option<Body>,
}

/// Open subscriptions by their number within the run, each with its source and request.
pub type Subscriptions = BTreeMap<u64, (Target, Body)>;

/// The result of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayResult {
    /// The number of replayed turns.
    pub turns: u64,
    /// The first step whose effects or outcome differ from the recorded ones.
    pub first_difference: Option<u64>,
}

impl<'a> Replay<'a> {
    /// Creates a replay of one instance. `limits` apply to steps for which no recorded limits are known.
    #[must_use]
    pub fn new(engine: &'a dyn Engine, address: Address, limits: Limits) -> Replay<'a> {
        Replay {
            engine,
            address,
            limits,
            limits_since: Vec::new(),
            time_zones_since: Vec::new(),
            programs: BTreeMap::new(),
            run: None,
            restarts: false,
            semantics_min: vm::semantics::OLDEST,
            is_changed: false,
            timers: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            next_step: None,
            turns: 0,
            first_difference: None,
            result: None,
        }
    }

    /// Sets the recorded limits, so that each step uses those of its time.
    pub fn set_past_limits(&mut self, since: Vec<(u64, Limits)>) {
        self.limits_since = since;
    }

    /// Sets the recorded time zone rules, so that each step uses those of its time.
    pub fn set_past_time_zones(&mut self, since: Vec<(u64, Release)>) {
        self.time_zones_since = since;
    }

    /// Registers a program. The bytes may be those of a different program, which then replaces it.
    ///
    /// # Errors
    ///
    /// `Unreadable` if this version cannot run the program.
    pub fn add_program(&mut self, program: ProgramId, bytes: &Bytes) -> Result<(), ReplayError> {
        self.is_changed |= program != ProgramId(*blake3::hash(bytes).as_bytes());
        let loaded = self.engine.load(bytes);
        let loaded = loaded.map_err(|reason| ReplayError::Unreadable { program, reason })?;
        self.programs.insert(program, loaded);
        Ok(())
    }

    /// Registers an already decoded program.
    pub fn add_decoded(&mut self, program: ProgramId, decoded: Arc<dyn Program>) {
        self.programs.insert(program, decoded);
    }

    /// Continues the replay from a frame (a snapshot in history) instead of from the start of a run.
    pub fn resume(&mut self, step: u64, frame: &FrameRecord) -> Result<(), ReplayError> {
        let program = frame.program;
        let known = self.programs.get(&program);
        let known = known.ok_or(ReplayError::Program { step, program })?;
        let run = known.resume(&frame.snapshot);
        let run = run.map_err(|reason| ReplayError::Unreadable { program, reason })?;
        let facts = known.worker(&frame.worker);
        self.restarts = facts.is_some_and(|facts| facts.restarts);
        self.semantics_min = oldest_semantics(known.is_standard(), known.rules());
        self.run = Some((frame.run, run));
        self.expect_step(step + 1);
        Ok(())
    }

    /// Requires that the replay continues with this step.
    pub fn expect_step(&mut self, step: u64) {
        self.next_step = Some(step);
    }

    /// Returns the values of the open `withState` blocks, outermost first. Returns `None` before the first retained
    /// start, and after a step that ended the run without a turn.
    #[must_use]
    pub fn states(&self) -> Option<Vec<KeptState>> {
        self.run.as_ref().map(|(_, run)| run.kept_states())
    }

    /// Returns the result with which the last replayed turn completed its run, unless that turn differs from history.
    #[must_use]
    pub fn result(&self) -> Option<&Body> {
        self.result.as_ref()
    }

    /// Returns the encoded run, if one is known.
    #[must_use]
    pub fn snapshot(&self) -> Option<Bytes> {
        self.run.as_ref().map(|(_, run)| run.snapshot())
    }

    /// Returns the pending timers set since the replay started, with their due times in milliseconds.
    #[must_use]
    pub fn timers(&self) -> &BTreeMap<u64, u64> {
        &self.timers
    }

    /// Returns the open subscriptions made since the replay started.
    #[must_use]
    pub fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// Replays one recorded step. Steps before the first retained start are skipped, because the run's state is
    /// unknown.
    ///
    /// # Errors
    ///
    /// `Program` if the step's program is not registered, and `Pruned` if steps before it are missing.
    pub fn step(
        &mut self,
        step: u64,
        record: &HistoryRecord,
        rows: &dyn Rows,
    ) -> Result<(), ReplayError> {
        if self.next_step.is_some_and(|next| next < step) {
            return Err(ReplayError::Pruned { oldest: step });
        }
        self.expect_step(step + 1);
        match &record.input {
            TurnInput::Attempt { .. } => return Ok(()),
            TurnInput::Migrated { program, snapshot } => {
                return self.replay_migration(step, record.run, *program, snapshot.as_ref());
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
        let limits = self.limits_at(record.time_ms);
        let Some((id, run)) = &mut self.run else {
            return Ok(());
        };
        if *id != record.run {
            return Ok(());
        }
        if !record.input.runs_script() {
            self.run = None;
            return Ok(());
        }
        if let TurnOutcome::Trapped(error) | TurnOutcome::Suspended(error) = &record.outcome
            && error.code == crate::codes::QUARANTINED
        {
            // The turn did not run, and would not end.
            return Ok(());
        }
        let before = self.restarts.then(|| run.copy());
        let (ran, same) = replay_turn(run, record, &limits, self.semantics_min, rows);
        if let End::Trapped(thrown) | End::Suspended(thrown) = &ran.end
            && thrown.failure.code == vm::codes::UNREADABLE_ROWS.code
        {
            let reason = thrown.failure.message.clone();
            return Err(ReplayError::Rows { step, reason });
        }
        self.turns += 1;
        note_timers(&mut self.timers, &record.input, &ran.effects);
        note_subscriptions(&mut self.subscriptions, &record.input, &ran.effects);
        if !same && self.first_difference.is_none() {
            self.first_difference = Some(step);
        }
        self.result = match &ran.end {
            End::Completed(result) if same => Some(result.clone()),
            _ => None,
        };
        if let (End::Failed(_), Some(before)) = (&ran.end, before) {
            run.roll_back_to(&*before);
        }
        Ok(())
    }

    /// Returns the limits that were in force at a time.
    fn limits_at(&self, time_ms: u64) -> Limits {
        let since = self.limits_since.iter().rev();
        let held = since.skip_while(|(at_ms, _)| *at_ms > time_ms);
        let limits = held.map(|(_, limits)| limits).next();
        let mut zones = self.time_zones_since.iter();
        let zones = zones.find(|(at_ms, _)| *at_ms <= time_ms);
        Limits {
            time_zones: zones.map(|(_, release)| release.clone()),
            ..limits.unwrap_or(&self.limits).clone()
        }
    }

    /// Replays a migration by loading the recorded snapshot.
    fn replay_migration(
        &mut self,
        step: u64,
        run: RunId,
        program: ProgramId,
        snapshot: Option<&Bytes>,
    ) -> Result<(), ReplayError> {
        // When replaying with a substitute program, skip migrations: the substitute replaces both versions.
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
        self.semantics_min = oldest_semantics(known.is_standard(), known.rules());
        self.run = Some((run, started));
        Ok(())
    }

    /// Returns the result so far.
    #[must_use]
    pub fn replayed(&self) -> ReplayResult {
        ReplayResult {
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

/// Replays a turn and returns whether it matches the record.
fn replay_turn(
    run: &mut Box<dyn Run>,
    record: &HistoryRecord,
    limits: &Limits,
    semantics_min: Semantics,
    rows: &dyn Rows,
) -> (TurnResult, bool) {
    let context = |semantics: Semantics| Context {
        now_ms: record.time_ms,
        seed: record.seed,
        limits,
        input: semantics.has_step_keys().then_some(record.stamp.id.0),
        semantics,
        origin: None,
        rows,
    };
    let versions = &record.details.semantics;
    let [oldest, newest] =
        [versions.start(), versions.end()].map(|version| semantics_min.max(*version));
    let replay = |run: &mut dyn Run, semantics| {
        let ran = run.turn(&record.input, &context(semantics));
        let is_same = is_recorded(&ran, record);
        (ran, is_same)
    };
    if oldest < newest {
        return stored::search_version(run, oldest..=newest, replay);
    }
    replay(&mut **run, newest)
}

fn is_recorded(ran: &TurnResult, record: &HistoryRecord) -> bool {
    stored::marked_hash(effects_hash(&ran.effects), &ran.remarks) == record.effects_hash
        && is_same_end(ran, &record.outcome)
}

fn is_same_end(ran: &TurnResult, recorded: &TurnOutcome) -> bool {
    match (ran.outcome(), recorded) {
        // The shard, and not the engine, decides that an input cannot wait for a fix.
        (
            Some(TurnOutcome::Trapped(now) | TurnOutcome::Suspended(now)),
            TurnOutcome::Trapped(then) | TurnOutcome::Suspended(then),
        ) => now == *then,
        (outcome, _) => outcome.as_ref() == Some(recorded),
    }
}
