//! Exports the history of instances as a recording, which `troupe test` can replay.
//!
//! Every step is replayed and checked against history. A recording begins at the start of a run, or mid-run if the
//! script is waiting at the same line as a newly started run, so that a restart can reproduce its state. For
//! an async or class worker it can begin anywhere, and then holds the run itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::record::{HistoryRecord, MessageFate, TurnInput, TurnOutcome};
use cluster::replay::Subscriptions;
use sandbox::recording::{
    self, Recording, RecordingError, Replay, RunInProgress, Step, Subscription,
};
use transport::{Address, HybridTime, MessageId, ShardId};
use vm::{Program, Worker, WorkerDefinition};

use super::tokens::{self, IssuedTokens};
use super::{HistoryPoint, Inspection, Story};
use crate::gateway::replaying::program_of;
use crate::gateway::{Consistency, GatewayError};

/// The maximum number of steps per instance.
const STEPS_MAX: u64 = 10_000;
/// The maximum number of instances.
const INSTANCES_MAX: usize = 200;

/// Whether the client of a request may read the worker of an address.
pub(super) type MayRead<'a> = &'a (dyn Fn(&Address) -> bool + Sync);

/// Selects the history to record.
#[derive(Clone, Debug, Default)]
pub struct RecordingOptions {
    /// The instances to record, with their children.
    pub instances: Vec<Address>,
    /// A message id. Records every instance that processed a message caused by the same request.
    pub story: Option<MessageId>,
    /// The start; `None` for the oldest retained step.
    pub from: Option<HistoryPoint>,
    /// The end; `None` for now.
    pub until: Option<HistoryPoint>,
    /// The paths of the properties to anonymize.
    pub hide: Vec<String>,
}

/// A range of an instance's steps.
#[derive(Clone)]
pub(super) struct Part {
    pub(super) of: Address,
    pub(super) first: u64,
    pub(super) last: u64,
    /// Whether the range may be extended back to the start of the run if a recording cannot start at `first`.
    pub(super) may_grow: bool,
}

/// A step, the send time of its input, and the program if the step starts a run.
type GatheredStep = (HybridTime, Step, Option<ProgramId>);

/// The histories and programs collected for a recording.
#[derive(Clone, Default)]
struct Gathered {
    histories: BTreeMap<Address, Vec<GatheredStep>>,
    programs: BTreeMap<ProgramId, Arc<Program>>,
    tokens: IssuedTokens,
    /// The steps that have failed, by instance and number.
    failed: BTreeSet<(String, u64)>,
}

/// The result of replaying a range of steps.
pub(super) struct ReplayedPart {
    part: Part,
    pub(super) steps: Vec<(u64, HistoryRecord)>,
    /// The step before the range, with the snapshot of the run after it.
    pub(super) before: Option<(u64, HistoryRecord, Bytes)>,
    /// The program that the instance ran before the range.
    pub(super) program: Option<ProgramId>,
    /// The due times of the run's timers. Includes only timers set since the replay started.
    pub(super) timers: BTreeMap<u64, u64>,
    /// The run's open subscriptions. Includes only those opened since the replay started.
    pub(super) subscriptions: Subscriptions,
}

impl Inspection {
    /// Builds a recording. Omits children and other related instances that the client may not read.
    ///
    /// # Errors
    /// If an instance or step does not exist, a run's start is no longer retained, or a property cannot be anonymized.
    pub async fn recording(
        &self,
        options: RecordingOptions,
        may_read: MayRead<'_>,
    ) -> Result<Recording, GatewayError> {
        let mut gathered = Gathered::default();
        for part in self.parts(&options, may_read).await? {
            self.gather(&mut gathered, part).await?;
        }
        loop {
            let computed = self
                .gateway
                .with_rows(None, |rows| compute(&gathered, rows));
            let recording = computed.await?;
            let known = gathered.histories.len();
            for child in children(&recording, &gathered) {
                // Skip a child whose history was pruned. The recording treats its messages as external inputs.
                if may_read(&child)
                    && let Some(part) = self.retained_part(&child).await?
                {
                    self.gather(&mut gathered, part).await?;
                }
            }
            if gathered.histories.len() == known {
                return redact(recording, gathered, options.hide).await;
            }
        }
    }

    /// Resolves the selection to step ranges.
    async fn parts(
        &self,
        options: &RecordingOptions,
        may_read: MayRead<'_>,
    ) -> Result<Vec<Part>, GatewayError> {
        let mut parts = Vec::new();
        for address in &options.instances {
            let Some(mut part) = self.retained_part(address).await? else {
                return Err(self.gateway.unknown_instance(address).await);
            };
            if let Some(from) = options.from {
                part.first = self.step_at(address, from).await?.max(1);
                part.may_grow = false;
            }
            if let Some(until) = options.until {
                part.last = self.step_at(address, until).await?;
            }
            parts.push(part);
        }
        if let Some(id) = options.story {
            parts.extend(self.parts_of_story(id, may_read).await?);
        }
        Ok(parts)
    }

    /// Returns the range of an instance's retained steps.
    async fn retained_part(&self, address: &Address) -> Result<Option<Part>, GatewayError> {
        let shown = self
            .gateway
            .instance(address, Consistency::Linearisable)
            .await?;
        Ok(shown.map(|shown| Part {
            of: address.clone(),
            first: shown.view.history_first,
            last: shown.view.step,
            may_grow: true,
        }))
    }

    /// Returns the messages caused by the same request as `id`, limited to receivers that the client may read.
    pub(super) async fn readable_story(
        &self,
        id: MessageId,
        may_read: MayRead<'_>,
    ) -> Result<Option<Story>, GatewayError> {
        let Some(mut story) = self.story(id).await? else {
            return Ok(None);
        };
        story.messages.retain(|known| may_read(&known.record.to));
        Ok(Some(story).filter(|story| !story.messages.is_empty()))
    }

    async fn parts_of_story(
        &self,
        id: MessageId,
        may_read: MayRead<'_>,
    ) -> Result<Vec<Part>, GatewayError> {
        let story = self.readable_story(id, may_read).await?.ok_or_else(|| {
            GatewayError::NotFound(format!(
                "message {id} is unknown or its history is no longer retained"
            ))
        })?;
        let mut parts: BTreeMap<Address, Part> = BTreeMap::new();
        for known in story.messages {
            let (MessageFate::Applied { step, .. } | MessageFate::Started { step: Some(step) }) =
                known.record.fate
            else {
                continue;
            };
            let of = known.record.to;
            let part = parts.entry(of.clone()).or_insert(Part {
                of,
                first: step,
                last: step,
                may_grow: true,
            });
            (part.first, part.last) = (part.first.min(step), part.last.max(step));
        }
        Ok(parts.into_values().collect())
    }

    /// Collects an instance's steps. Extends the range back to the start of the run if it cannot begin mid-run.
    async fn gather(&self, gathered: &mut Gathered, part: Part) -> Result<(), GatewayError> {
        if gathered.histories.len() >= INSTANCES_MAX {
            return Err(too_long(&format!("more than {INSTANCES_MAX} instances")));
        }
        let shard = self.gateway.shard_of(&part.of)?;
        let mut replayed = self.replay_last_program(shard, part).await?;
        let initial = match replayed.steps.first() {
            Some((_, first)) if !starts_run(first) => {
                self.initial_step(gathered, shard, &replayed).await
            }
            _ => Ok(None),
        };
        let initial = match initial {
            // Inputs alone can be anonymized and suit any script, so the run's heap is the last resort.
            Ok(Some(step)) if step.1.input.in_progress().is_some() && replayed.part.may_grow => {
                match self.replay_whole_run(shard, &replayed.part).await {
                    Some(whole) => {
                        replayed = whole;
                        None
                    }
                    None => Some(step),
                }
            }
            Err(GatewayError::Recording(RecordingError::LateStart(_)))
                if replayed.part.may_grow =>
            {
                replayed = self.replay_from_start(shard, replayed.part).await?;
                None
            }
            initial => initial?,
        };
        let mut steps = Vec::from_iter(initial);
        for (number, record) in &replayed.steps {
            // A resumed run receives the input again, in a later step.
            if matches!(record.outcome, TurnOutcome::Suspended(_))
                && replayed
                    .steps
                    .iter()
                    .any(|(later, step)| later > number && step.stamp.id == record.stamp.id)
            {
                continue;
            }
            let program = program_of(record);
            if let Some(program) = program {
                self.load_recorded_program(gathered, shard, program).await?;
            }
            let step = recording::step_of(&replayed.part.of, *number, record)?;
            if let TurnOutcome::Failed(_) | TurnOutcome::Trapped(_) | TurnOutcome::Suspended(_) =
                record.outcome
            {
                gathered
                    .failed
                    .insert((replayed.part.of.to_string(), *number));
            }
            steps.extend(step.map(|step| (record.stamp.time, step, program)));
        }
        gathered
            .tokens
            .extend(self.issued_tokens(&replayed.part.of).await?);
        gathered.histories.insert(replayed.part.of, steps);
        Ok(())
    }

    /// Replays the end of a range, from the last migration that a step follows. One program cannot replay those of another.
    async fn replay_last_program(
        &self,
        shard: ShardId,
        part: Part,
    ) -> Result<ReplayedPart, GatewayError> {
        let replayed = self.replay_part(shard, part).await?;
        if !replayed
            .steps
            .iter()
            .any(|(_, record)| is_migration(record))
        {
            return Ok(replayed);
        }
        let (mut part, mut steps) = (replayed.part, replayed.steps.iter().rev());
        if let Some((last, _)) = steps.clone().find(|(_, record)| !is_migration(record)) {
            part.last = *last;
        }
        if let Some((moved, _)) =
            steps.find(|(step, record)| *step <= part.last && is_migration(record))
        {
            (part.first, part.may_grow) = (moved + 1, false);
        }
        self.replay_part(shard, part).await
    }

    /// Builds the initial step of a recording that starts mid-run, from the state before the range.
    async fn initial_step(
        &self,
        gathered: &mut Gathered,
        shard: ShardId,
        replayed: &ReplayedPart,
    ) -> Result<Option<GatheredStep>, GatewayError> {
        let of = &replayed.part.of;
        let gone = || {
            let problem = format!(
                "the state of {of} before step {} is not retained; use --from to record from a later step",
                replayed.part.first
            );
            RecordingError::LateStart(problem)
        };
        let (step, record, snapshot) = replayed.before.as_ref().ok_or_else(gone)?;
        let id = replayed.program.ok_or_else(gone)?;
        let program = self.load_recorded_program(gathered, shard, id).await?;
        let worker = script::run(&program, snapshot).map_err(|_| gone())?;
        let last = recording::step_without_input(of, *step, record);
        let initial_step = if program
            .worker(worker.name())
            .is_some_and(WorkerDefinition::is_async)
        {
            let run = self
                .run_in_progress(shard, &replayed.part, &worker, &program)
                .await?;
            recording::resumed_start(&worker, &program, &last, run)
        } else {
            recording::late_start(&worker, &program, &last)?
        };
        Ok(Some((record.stamp.time, initial_step, Some(id))))
    }

    /// Stores the run as it is before a range, with the timers and subscriptions that its snapshot does not describe.
    async fn run_in_progress(
        &self,
        shard: ShardId,
        part: &Part,
        worker: &Worker,
        program: &Program,
    ) -> Result<RunInProgress, GatewayError> {
        if worker.timers().next().is_none() && worker.watches().next().is_none() {
            return Ok(RunInProgress::of(worker, program, &BTreeMap::new(), &[]));
        }
        let first = Part {
            last: part.first,
            ..part.clone()
        };
        let replayed = self.replay_with_timers(shard, first).await?;
        let sources = replayed.subscriptions.into_iter().map(Subscription::from);
        Ok(RunInProgress::of(
            worker,
            program,
            &replayed.timers,
            &sources.collect::<Vec<_>>(),
        ))
    }

    /// Extends a range back to the start of its run, if that start is retained, near enough and in the same program.
    async fn replay_whole_run(&self, shard: ShardId, part: &Part) -> Option<ReplayedPart> {
        let whole = self.replay_from_start(shard, part.clone()).await.ok()?;
        let is_whole = whole
            .steps
            .first()
            .is_some_and(|(number, _)| *number <= part.first);
        let mut records = whole.steps.iter().map(|(_, record)| record);
        (is_whole && !records.any(is_migration)).then_some(whole)
    }

    /// Replays the range from the start of its run or, if that start was pruned, from the next start of a run.
    async fn replay_from_start(
        &self,
        shard: ShardId,
        mut part: Part,
    ) -> Result<ReplayedPart, GatewayError> {
        let first = part.first;
        let oldest = self.retained_part(&part.of).await?;
        part.first = oldest.map_or(1, |oldest| oldest.first);
        let mut replayed = self.replay_part(shard, part).await?;
        let starts = replayed
            .steps
            .iter()
            .filter(|(_, record)| starts_run(record));
        let starts: Vec<u64> = starts.map(|(number, _)| *number).collect();
        let before = starts.iter().rev().find(|number| **number <= first);
        let Some(start) = before.or(starts.first()).copied() else {
            let problem = format!(
                "{} is mid-run at step {first} and the start of the run is no longer retained; use --from to \
                 choose a step after which it waits at the same point as after its start",
                replayed.part.of
            );
            return Err(RecordingError::LateStart(problem).into());
        };
        replayed.steps.retain(|(number, _)| *number >= start);
        Ok(replayed)
    }

    /// Loads a program into `gathered` and returns it.
    async fn load_recorded_program(
        &self,
        gathered: &mut Gathered,
        shard: ShardId,
        id: ProgramId,
    ) -> Result<Arc<Program>, GatewayError> {
        if let Some(program) = gathered.programs.get(&id) {
            return Ok(Arc::clone(program));
        }
        let bytes = self.installed(shard, id).await?;
        let decoded = bytes.map(|bytes| script::decode(&bytes));
        let missing = || Err("it is no longer retained".to_owned());
        let program = decoded
            .unwrap_or_else(missing)
            .map_err(|why| GatewayError::NotFound(format!("cannot replay program {id}: {why}")))?;
        let program = Arc::new(program);
        gathered.programs.insert(id, Arc::clone(&program));
        Ok(program)
    }

    /// Like [`Inspection::replay_part`], but starts at the oldest retained step if feasible, so that all timers are known.
    pub(super) async fn replay_with_timers(
        &self,
        shard: ShardId,
        part: Part,
    ) -> Result<ReplayedPart, GatewayError> {
        let oldest = self
            .retained_part(&part.of)
            .await?
            .map_or(1, |oldest| oldest.first);
        if part.first - oldest.min(part.first) <= 2 * STEPS_MAX {
            match self.replay_from(shard, part.clone(), false).await {
                Ok(ReplayedPart { before: None, .. }) | Err(GatewayError::Gone { .. }) => {}
                result => return result,
            }
        }
        self.replay_from(shard, part, true).await
    }

    /// Replays a range of steps from the nearest earlier snapshot.
    pub(super) async fn replay_part(
        &self,
        shard: ShardId,
        part: Part,
    ) -> Result<ReplayedPart, GatewayError> {
        self.replay_from(shard, part, true).await
    }

    async fn replay_from(
        &self,
        shard: ShardId,
        part: Part,
        from_frame: bool,
    ) -> Result<ReplayedPart, GatewayError> {
        if part.last.saturating_sub(part.first) >= STEPS_MAX {
            let steps = part.last - part.first + 1;
            return Err(too_long(&format!("{steps} steps of {}", part.of)));
        }
        let of = part.of.clone();
        let mut replay = self.new_replay(&of);
        let mut begins = 0;
        let mut replayed = ReplayedPart {
            part,
            steps: Vec::new(),
            before: None,
            program: None,
            timers: BTreeMap::new(),
            subscriptions: Subscriptions::new(),
        };
        let before = replayed.part.first.saturating_sub(1);
        if from_frame && let Some((step, frame)) = self.frame(shard, &of, before).await? {
            self.resume(shard, &mut replay, step, &frame).await?;
            begins = step + 1;
            replayed.program = Some(frame.program);
            if step == before {
                let left = self.history(shard, &of, step, 1).await?;
                let left = left.into_iter().find(|(number, _)| *number == step);
                replayed.before = left.map(|(step, record)| (step, record, frame.snapshot));
            }
        }
        let (replay, replayed) = self
            .replay_steps(
                (shard, &of, begins),
                None,
                replay,
                replayed,
                |replayed, number, record, replay| {
                    let Part { first, last, .. } = replayed.part;
                    if number < first {
                        replayed.program = program_of(&record).or(replayed.program);
                    }
                    if number + 1 == first {
                        let run = replay.snapshot();
                        replayed.timers.clone_from(replay.timers());
                        replayed.subscriptions.clone_from(replay.subscriptions());
                        replayed.before = run.map(|run| (number, record, run));
                    } else if (first..=last).contains(&number) {
                        replayed.steps.push((number, record));
                    }
                    number < last
                },
            )
            .await?;
        match replay.replayed().first_difference {
            None => Ok(replayed),
            Some(step) => Err(GatewayError::ReplayDiffers(format!(
                "the replay of step {step} of {of} differs from history"
            ))),
        }
    }
}

fn is_migration(record: &HistoryRecord) -> bool {
    matches!(record.input, TurnInput::Migrated { .. })
}

fn starts_run(record: &HistoryRecord) -> bool {
    matches!(
        record.input,
        TurnInput::Start { .. } | TurnInput::Restart { .. }
    )
}

/// Refuses a recording with a failure that history lacks. A playback has the default limits, and keeps rows in its heap.
fn check_failures(
    recording: &Recording,
    failed: &BTreeSet<(String, u64)>,
) -> Result<(), RecordingError> {
    for step in &recording.steps {
        if let recording::Outcome::Failed { message, .. } = &step.outcome
            && !failed.contains(&(step.of.clone(), step.step))
        {
            return Err(RecordingError::Unreadable(format!(
                "step {} of {} would fail in a test, although it has succeeded: {message}; record fewer steps, with --from or --until",
                step.step, step.of
            )));
        }
    }
    Ok(())
}

/// Replays the collected steps and builds the recording.
async fn compute(
    gathered: &Gathered,
    rows: cluster::tables::ForeignRows,
) -> Result<Recording, GatewayError> {
    let gathered = gathered.clone();
    on_blocking_thread(move || {
        let mut started = BTreeMap::new();
        let histories = gathered.histories.into_values().map(|steps| {
            let steps = steps.into_iter().map(|(sent, step, program)| {
                started.extend(program.map(|program| ((step.of.clone(), step.step), program)));
                (sent, step)
            });
            steps.collect::<Vec<_>>()
        });
        let steps = recording::merge(histories.collect());
        let mut recording = Recording {
            steps,
            ..Recording::default()
        };
        let programs = |step: &Step, _: &str| {
            let id = started.get(&(step.of.clone(), step.step))?;
            gathered.programs.get(id).cloned()
        };
        Replay::new(&programs).record_with_rows(&mut recording, rows)?;
        check_failures(&recording, &gathered.failed)?;
        // A recording is meant for a repository, and an encoded program cannot be redacted.
        let has_secret =
            |source: &vm::Source| crate::known_secrets::redact(&source.text) != source.text;
        if gathered
            .programs
            .values()
            .any(|program| program.sources().iter().any(has_secret))
        {
            if let Some(step) = recording
                .steps
                .iter()
                .find(|it| it.input.in_progress().is_some())
            {
                return Err(RecordingError::LateStart(format!(
                    "a recording of {} from step {} needs its program, which has a readable secret; record from the start of \
                     the run, with --until before its first migration, or test a change with `troupe replay --with`",
                    step.of, step.step
                )));
            }
            recording.scripts.clear();
        }
        Ok(recording)
    })
    .await
}

/// Replaces the OAuth tokens in a recording, and the properties at the paths `hide`.
async fn redact(
    mut recording: Recording,
    gathered: Gathered,
    hide: Vec<String>,
) -> Result<Recording, GatewayError> {
    on_blocking_thread(move || {
        // Anonymizing may change addresses, so identify runs by id.
        let steps = gathered.histories.values().flatten();
        let runs = steps.filter_map(|(_, step, program)| {
            let program = gathered.programs.get(program.as_ref()?)?;
            Some(((step.run, step.step), Arc::clone(program)))
        });
        let runs: BTreeMap<_, _> = runs.collect();
        let programs = |step: &Step, _: &str| runs.get(&(step.run, step.step)).cloned();
        tokens::replace_in(&mut recording, gathered.tokens, &programs)?;
        if !hide.is_empty() {
            recording::redact(&mut recording, &hide, &programs)?;
        }
        Ok(recording)
    })
    .await
}

async fn on_blocking_thread(
    work: impl FnOnce() -> Result<Recording, RecordingError> + Send + 'static,
) -> Result<Recording, GatewayError> {
    let computed =
        tokio::task::spawn_blocking(work)
            .await
            .map_err(|error| GatewayError::Unavailable {
                detail: format!("internal error in the recording: {error}"),
                unknown: false,
            })?;
    Ok(computed?)
}

/// Returns the children of recorded instances that are not recorded yet.
fn children(recording: &Recording, gathered: &Gathered) -> Vec<Address> {
    let Some(parent) = gathered.histories.keys().next() else {
        return Vec::new();
    };
    let sent = recording.steps.iter().flat_map(|step| &step.sent);
    let spawned = sent.filter(|sent| sent.kind == "spawn");
    let spawned =
        spawned.filter_map(|sent| Address::parse(parent.namespace().clone(), &sent.to).ok());
    spawned
        .filter(|child| !gathered.histories.contains_key(child))
        .collect()
}

fn too_long(subject: &str) -> GatewayError {
    GatewayError::BadRequest(format!(
        "{subject} exceed the limit of a recording; narrow the range with --from and --until"
    ))
}
