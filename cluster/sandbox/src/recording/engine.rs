//! The script engine for simulating a recording.
//!
//! Runs use their recorded run ids and seeds, so generated ids match the recorded ones. Instances that are not in the
//! recording do nothing; `simulate` supplies their recorded messages.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cluster::engine::{
    Context, Effect, Engine, MigratedRun, Migration, Program, Run, RunView, Thrown, TurnResult,
    WorkerFacts, script,
};
use cluster::message::{Body, ProgramId};
use cluster::record::{Failure, KeptState, LabelsRecord, TurnInput};
use cluster::shard::is_generated;
use parking_lot::Mutex;
use transport::Address;
use vm::Semantics;
use vm::reactive::Part;
use vm::schedule::Schedule;
use vm::spans::{EndedSpan, Ending, SpanError};
use vm::worker::LIMITER_PREFIX;
use vm::{CallId, Counts, Intent, Limits, Worker};

use super::replay::TIMER;
use super::{Input as RecordedInput, Step};

/// The placeholder snapshot of an instance that is not in the recording.
const UNRECORDED: &[u8] = b"not recorded";

type Bytes16 = [u8; 16];

/// Supplies the programs of an engine, and controls its turns.
pub(crate) trait Supervisor: Send + Sync {
    fn program(&self, id: ProgramId) -> Option<Arc<vm::Program>>;

    /// Runs a turn of an instance with `run`, or leaves it out.
    fn turn(
        &self,
        of: (&str, ProgramId),
        input: &TurnInput,
        context: &Context<'_>,
        run: &mut dyn FnMut(&Context<'_>) -> TurnResult,
    ) -> TurnResult;
}

/// The recorded run ids, seeds and timer times.
#[derive(Default)]
pub(crate) struct Runs {
    /// If there is one, all instances run.
    pub(super) supervisor: Option<Arc<dyn Supervisor>>,
    pub(super) instances: BTreeSet<String>,
    /// The instances with generated keys that are not simulated.
    pub(super) external: BTreeSet<String>,
    /// The recorded runs of each instance that have yet to start in the simulation, in order.
    pub(super) starts: Mutex<BTreeMap<String, Vec<RunStart>>>,
    /// The instances that have started without a recorded run.
    pub(super) started: Mutex<BTreeSet<String>>,
    /// The instances that a run has killed or cancelled. The shard reports that only if they exist.
    pub(super) stopped: Mutex<BTreeSet<String>>,
    /// The workers of which a run has requested a `limit` slot.
    pub(super) limited: Mutex<BTreeSet<String>>,
    /// The time of each instance's latest turn.
    pub(super) last_turns_ms: Mutex<BTreeMap<String, u64>>,
    /// The latest snapshot of each instance, which outlives the instance's retention in the shard.
    pub(super) snapshots: Mutex<BTreeMap<String, Bytes>>,
    /// The id that the sandbox's shard has given to each recorded run.
    pub(super) shard_ids: Mutex<BTreeMap<Bytes16, Bytes16>>,
    /// Seed, input id and semantics version of each turn, by run and number of preceding turns.
    pub(super) seeds: BTreeMap<(Bytes16, u64), (Bytes16, Bytes16, Semantics)>,
    /// Actual firing time of each timer, by run and timer number. Timers fire slightly after they are due.
    pub(super) fired: BTreeMap<(Bytes16, u64), u64>,
    /// In a fork, the timers that history has set. A timer that the fork has changed is not late like the recorded one.
    pub(super) set_timers: Option<BTreeSet<SetTimer>>,
    /// The updates that recorded runs received from their subscriptions, as (run, subscription number, version).
    pub(super) source_updates: BTreeSet<(Bytes16, u64, u64)>,
    /// The calls that were accepted before a fork. The sandbox's shard does not know that their retries are duplicates.
    pub(super) accepted_calls: BTreeSet<CallId>,
    /// The calls that were open when the recording began.
    pub(super) pending_calls: BTreeSet<CallId>,
    /// The errors that confirmed recalls, by call and code. The sandbox lacks the queues from which their facts follow.
    pub(super) recalls: BTreeMap<(CallId, &'static str), Body>,
}

/// A recorded timer that fired within this time after a simulated timer is due counts as the same timer.
const LATE_MS_MAX: u64 = 1000;

/// How much earlier than in history a fork may set the same timer, because its messages take no time.
const DRIFT_MS_MAX: u64 = 100;

/// A timer that a run has set: the run, the due time and the duration.
pub(super) type SetTimer = (Bytes16, u64, u64);

/// Iterates over the timers that a step has set.
pub(super) fn timers_of(step: &Step) -> impl Iterator<Item = SetTimer> {
    let timers = step.sent.iter().filter(|sent| sent.kind == TIMER);
    let durations = timers.filter_map(|timer| timer.to.strip_suffix(" ms")?.parse().ok());
    durations.map(|after_ms| (step.run.0, step.time.saturating_add(after_ms), after_ms))
}

#[derive(Clone, Default)]
pub(super) struct RunStart {
    pub(super) run: [u8; 16],
    /// For a restart: the states and counters carried over from the previous run.
    pub(super) carried_over: Option<(Vec<KeptState>, Counts)>,
    /// For a run in progress: its snapshot, and the turn that restores its timers, subscriptions and status.
    pub(super) in_progress: Option<(Bytes, TurnResult)>,
}

impl Runs {
    pub(crate) fn supervised_by(supervisor: Arc<dyn Supervisor>) -> Runs {
        Runs {
            supervisor: Some(supervisor),
            ..Runs::default()
        }
    }

    /// Makes the next start of an instance continue a snapshot, with these effects as its first turn.
    pub(crate) fn restore_at_start(&self, worker: &Worker, snapshot: Bytes, effects: Vec<Effect>) {
        let turn = TurnResult {
            effects,
            ..TurnResult::waiting()
        };
        let start = RunStart {
            run: worker.identity().run,
            carried_over: None,
            in_progress: Some((snapshot, turn)),
        };
        let instance = worker.identity().address.to_string();
        self.starts.lock().insert(instance, vec![start]);
    }

    /// Stores a step's random seed and, if its input is a timer or subscription update, that input. `turns` is the
    /// number of earlier turns of the run.
    pub(super) fn add_step(&mut self, step: &Step, turns: u64) {
        let run = step.run.0;
        self.seeds.entry((run, turns)).or_insert((
            step.seed.0,
            step.id.0,
            step.recorded_semantics(),
        ));
        match step.input {
            RecordedInput::Timer { timer } => drop(self.fired.insert((run, timer), step.time)),
            RecordedInput::Reply {
                call, ref message, ..
            } if call.0.records_release() => {
                if let Ok(error) = message.data()
                    && let Some(code) = call.0.recall_code(&error)
                {
                    self.recalls
                        .entry((call.0, code))
                        .or_insert_with(|| Body::from_data(error));
                }
            }
            RecordedInput::Told { watch, version, .. } => {
                self.source_updates.insert((run, watch.0.number, version));
            }
            _ => {}
        }
    }

    /// Returns whether history has set this timer too, for the same time or the same duration.
    fn has_set(&self, (run, due_ms, after_ms): SetTimer) -> bool {
        self.set_timers.as_ref().is_none_or(|timers| {
            let mut near =
                timers.range((run, due_ms, 0)..(run, due_ms.saturating_add(DRIFT_MS_MAX), 0));
            near.any(|it| it.1 == due_ms || it.2 == after_ms)
        })
    }

    /// Returns `false` for a duplicate call, and for a subscription update that is neither recorded nor sent by a
    /// simulated instance.
    fn is_genuine(&self, run: Bytes16, input: &TurnInput) -> bool {
        if let TurnInput::Message {
            call: Some(call), ..
        } = input
        {
            return !self.accepted_calls.contains(call);
        }
        let TurnInput::SourceUpdate {
            watch,
            version,
            from,
            ..
        } = input
        else {
            return true;
        };
        let is_simulated = from.as_ref().is_some_and(|from| self.has(from));
        is_simulated || self.source_updates.contains(&(run, watch.number, *version))
    }

    /// Returns whether an instance was recorded or has a generated key, as spawned children do.
    pub(super) fn has(&self, address: &Address) -> bool {
        let text = address.to_string();
        self.supervisor.is_some()
            || self.instances.contains(&text)
            || (is_generated(address) && !self.external.contains(&text))
    }

    fn next(&self, address: &Address) -> Option<RunStart> {
        let mut starts = self.starts.lock();
        let runs = starts.get_mut(&address.to_string())?;
        (!runs.is_empty()).then(|| runs.remove(0))
    }
}

/// Loads programs whose runs use the recorded ids and seeds.
pub(crate) struct RecordedEngine(pub(crate) Arc<Runs>);

impl RecordedEngine {
    fn wrap(&self, program: Arc<vm::Program>) -> Arc<dyn Program> {
        Arc::new(Recorded {
            script: script::decoded(Arc::clone(&program)),
            program,
            runs: Arc::clone(&self.0),
        })
    }
}

impl Engine for RecordedEngine {
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        match self.loaded(ProgramId(*blake3::hash(bytes).as_bytes())) {
            Some(program) => Ok(program),
            None => Ok(self.wrap(Arc::new(script::decode(bytes)?))),
        }
    }

    fn loaded(&self, id: ProgramId) -> Option<Arc<dyn Program>> {
        Some(self.wrap(self.0.supervisor.as_ref()?.program(id)?))
    }
}

#[derive(Clone)]
struct Recorded {
    program: Arc<vm::Program>,
    script: Arc<dyn Program>,
    runs: Arc<Runs>,
}

impl Recorded {
    fn run(
        &self,
        instance: String,
        inner: Option<Box<dyn Run>>,
        run: [u8; 16],
        turns: u64,
    ) -> RecordedRun {
        RecordedRun {
            inner,
            instance,
            program: ProgramId(self.program.hash().0),
            run,
            turns,
            carried_over: None,
            semantics_min: cluster::replay::oldest_semantics(self.is_standard(), self.rules()),
            restoring_turn: None,
            runs: Arc::clone(&self.runs),
        }
    }
}

impl Program for Recorded {
    fn worker(&self, name: &str) -> Option<WorkerFacts> {
        self.script.worker(name)
    }

    fn interface(&self, worker: &str) -> Option<&vm::methods::Interface> {
        self.script.interface(worker)
    }

    fn is_standard(&self) -> bool {
        self.script.is_standard()
    }

    fn rules(&self) -> vm::stored::Rules {
        self.script.rules()
    }

    fn is_limited(&self, worker: &str) -> bool {
        self.script.is_limited(worker)
    }

    fn is_mixed(&self) -> bool {
        self.script.is_mixed()
    }

    fn migration(&self, plan: &[u8]) -> Result<Box<dyn Migration>, String> {
        Ok(Box::new(RecordedMigration {
            inner: self.script.migration(plan)?,
            to: self.clone(),
        }))
    }

    fn exported(&self) -> Vec<String> {
        self.script.exported()
    }

    fn key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Result<String, Failure> {
        self.script.key_of(worker, body, limits, semantics, spent)
    }

    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64> {
        self.script.backoff_after_ms(worker, failures)
    }

    fn is_fatal(
        &self,
        worker: &str,
        thrown: &Thrown,
        limits: &Limits,
        semantics: Semantics,
    ) -> bool {
        self.script.is_fatal(worker, thrown, limits, semantics)
    }

    fn later_names(&self, worker: &str) -> &[String] {
        self.script.later_names(worker)
    }

    /// Disables schedules, because the runs that they started are already in the recording.
    fn schedule(&self, _: &str) -> Option<&Schedule> {
        None
    }

    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>> {
        if !self.runs.has(address) {
            return Some(Box::new(self.run(address.to_string(), None, run, 0)));
        }
        let Some(start) = self.runs.next(address) else {
            self.runs.started.lock().insert(address.to_string());
            let inner = self.script.start(worker, address, run)?;
            return Some(Box::new(self.run(address.to_string(), Some(inner), run, 0)));
        };
        self.runs.shard_ids.lock().insert(start.run, run);
        if let Some((snapshot, restoring_turn)) = start.in_progress {
            let worker = script::run(&self.program, &snapshot).ok()?;
            let inner = self.script.resume(&snapshot).ok()?;
            let mut run = self.run(
                address.to_string(),
                Some(inner),
                start.run,
                worker.counts().turns,
            );
            run.restoring_turn = Some(restoring_turn);
            return Some(Box::new(run));
        }
        let Some((states, counts)) = start.carried_over else {
            let inner = self.script.start(worker, address, start.run)?;
            return Some(Box::new(self.run(
                address.to_string(),
                Some(inner),
                start.run,
                0,
            )));
        };
        let identity = vm::Identity {
            address: super::replay::address(&address.to_string()),
            run: start.run,
        };
        let fresh = Worker::new(&self.program, worker, identity).ok()?;
        let snapshot = fresh.counting_from(counts).encode(&self.program);
        let inner = self.script.resume(&snapshot).ok()?;
        let mut run = self.run(address.to_string(), Some(inner), start.run, counts.turns);
        run.carried_over = Some(states);
        Some(Box::new(run))
    }

    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String> {
        if snapshot == UNRECORDED {
            return Ok(Box::new(self.run(String::new(), None, [0; 16], 0)));
        }
        let worker = script::run(&self.program, snapshot)?;
        let inner = self.script.resume(snapshot)?;
        let turns = worker.counts().turns;
        Ok(Box::new(self.run(
            worker.identity().address.to_string(),
            Some(inner),
            worker.identity().run,
            turns,
        )))
    }
}

struct RecordedMigration {
    inner: Box<dyn Migration>,
    to: Recorded,
}

impl Migration for RecordedMigration {
    fn migrate(
        &self,
        run: &dyn Run,
        unconverted: Option<&[u8]>,
        verdict: Option<&[u8]>,
        context: &Context<'_>,
    ) -> Result<MigratedRun, String> {
        let run = run.as_any().downcast_ref::<RecordedRun>();
        let (run, inner) = run
            .and_then(|run| Some((run, run.inner.as_deref()?)))
            .ok_or("the run is not recorded")?;
        let moved = self.inner.migrate(inner, unconverted, verdict, context)?;
        let wrapped = self
            .to
            .run(run.instance.clone(), Some(moved.run), run.run, run.turns);
        Ok(MigratedRun {
            run: Box::new(wrapped),
            ..moved
        })
    }

    fn is_reversal(&self) -> bool {
        self.inner.is_reversal()
    }

    fn needs_unconverted(&self) -> bool {
        self.inner.needs_unconverted()
    }

    fn unconverted_after_reads(&self, _: &dyn Run, _: &[u8], _: &[u8]) -> Option<Bytes> {
        None
    }
}

/// A run of the recording. `inner` is `None` for an unrecorded instance.
struct RecordedRun {
    inner: Option<Box<dyn Run>>,
    /// `NAME/KEY`.
    instance: String,
    program: ProgramId,
    run: [u8; 16],
    turns: u64,
    /// The oldest semantics version that can run its program.
    semantics_min: Semantics,
    /// For a restarted run: the `withState` values carried over from the previous run.
    carried_over: Option<Vec<KeptState>>,
    /// For a run resumed midway: the result that replaces its first turn.
    restoring_turn: Option<TurnResult>,
    runs: Arc<Runs>,
}

impl RecordedRun {
    /// Adapts an effect of the script to the sandbox's shard.
    fn adapt(&self, effect: &mut Effect, now_ms: u64) {
        match effect {
            // A limiter grants its slots only to runs that the shard knows.
            Effect::Send {
                to: Some(to),
                intent: Intent::Call(call),
                ..
            } if (to.key.as_ref()).is_some_and(|key| key.starts_with(LIMITER_PREFIX)) => {
                self.runs.limited.lock().insert(to.name.clone());
                let shard_ids = self.runs.shard_ids.lock();
                call.run = *shard_ids.get(&self.run).unwrap_or(&self.run);
            }
            Effect::Kill { target }
            | Effect::Cancel { target, .. }
            | Effect::Send {
                to: Some(target),
                intent: Intent::Withdraw(_),
                ..
            } => {
                let instance = target
                    .key
                    .as_ref()
                    .map(|key| format!("{}/{key}", target.name));
                self.runs.stopped.lock().extend(instance);
            }
            // A timer fires as late as it did in history.
            Effect::SetTimer { timer, at_ms } => {
                let fired = self.runs.fired.get(&(self.run, *timer)).copied();
                let fired = fired.filter(|fired| (*at_ms..*at_ms + LATE_MS_MAX).contains(fired));
                let is_unchanged =
                    self.runs
                        .has_set((self.run, *at_ms, at_ms.saturating_sub(now_ms)));
                *at_ms = fired.filter(|_| is_unchanged).unwrap_or(*at_ms);
            }
            _ => {}
        }
    }
}

/// Turns a start into a restart if the recorded run had states from its predecessor.
fn with_states(input: TurnInput, states: Option<Vec<KeptState>>) -> TurnInput {
    match input {
        TurnInput::Start {
            program,
            worker,
            config,
            outbox,
        } if states.is_some() => TurnInput::Restart {
            program,
            worker,
            config,
            outbox,
            states,
        },
        input => input,
    }
}

impl Run for RecordedRun {
    fn turn(&mut self, input: &TurnInput, context: &Context<'_>) -> TurnResult {
        if let Some(turn) = self.restoring_turn.take() {
            return turn;
        }
        let Some(inner) = &mut self.inner else {
            return TurnResult::waiting();
        };
        if !self.runs.is_genuine(self.run, input) {
            return TurnResult::waiting();
        }
        let context = match self.runs.seeds.get(&(self.run, self.turns)) {
            Some(&(seed, id, semantics)) => Context {
                seed,
                input: Some(id),
                semantics: semantics.max(self.semantics_min),
                ..*context
            },
            None => *context,
        };
        let mut input = with_states(input.clone(), self.carried_over.take());
        // The sandbox's shard assigned its own id to this run, but the script expects the recorded run id.
        match &mut input {
            TurnInput::SourceUpdate { watch, .. } => watch.run = self.run,
            TurnInput::Reply {
                from: Some(from),
                call,
                ..
            } if cluster::is_limiter(from) => call.run = self.run,
            TurnInput::Reply { call, body, .. } if !self.runs.recalls.is_empty() => {
                let code = body.data().ok().and_then(|error| call.recall_code(&error));
                if let Some(recorded) = code.and_then(|code| self.runs.recalls.get(&(*call, code)))
                {
                    *body = recorded.clone();
                }
            }
            _ => {}
        }
        let mut run = |context: &Context<'_>| inner.turn(&input, context);
        let mut ran = match &self.runs.supervisor {
            Some(it) => it.turn((&self.instance, self.program), &input, &context, &mut run),
            None => run(&context),
        };
        self.runs
            .last_turns_ms
            .lock()
            .insert(self.instance.clone(), context.now_ms);
        for effect in &mut ran.effects {
            self.adapt(effect, context.now_ms);
        }
        if !ran.end.is_rolled_back() {
            self.turns += 1;
        }
        ran
    }

    fn accepts_messages(&self) -> bool {
        self.inner.as_ref().is_none_or(|run| run.accepts_messages())
    }

    fn view(&self) -> RunView<'_> {
        self.inner
            .as_ref()
            .map(|run| run.view())
            .unwrap_or_default()
    }

    fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        let inner = self.inner.as_mut();
        inner.map_or_else(Vec::new, |run| run.end_spans(now_ms, ending, error))
    }

    fn snapshot(&self) -> Bytes {
        let inner = self.inner.as_ref();
        let snapshot = inner.map_or(Bytes::from_static(UNRECORDED), |run| run.snapshot());
        self.runs
            .snapshots
            .lock()
            .insert(self.instance.clone(), snapshot.clone());
        snapshot
    }

    fn copy(&self) -> Box<dyn Run> {
        Box::new(RecordedRun {
            inner: self.inner.as_ref().map(|run| run.copy()),
            instance: self.instance.clone(),
            program: self.program,
            run: self.run,
            turns: self.turns,
            semantics_min: self.semantics_min,
            carried_over: self.carried_over.clone(),
            restoring_turn: self.restoring_turn.clone(),
            runs: Arc::clone(&self.runs),
        })
    }

    fn roll_back_to(&mut self, before: &dyn Run) {
        let before = before.as_any().downcast_ref::<RecordedRun>();
        let before = before.and_then(|before| before.inner.as_ref());
        if let (Some(run), Some(before)) = (&mut self.inner, before) {
            run.roll_back_to(&**before);
        }
    }

    fn kept_states(&self) -> Vec<KeptState> {
        let inner = self.inner.as_ref();
        inner.map_or_else(Vec::new, |run| run.kept_states())
    }

    fn read_part(
        &self,
        part: &Part,
        context: &vm::QueryContext<'_>,
        spent: &mut u64,
    ) -> Option<Body> {
        self.inner.as_ref()?.read_part(part, context, spent)
    }

    fn labels(
        &mut self,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Option<LabelsRecord> {
        self.inner.as_mut()?.labels(limits, semantics, spent)
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}
