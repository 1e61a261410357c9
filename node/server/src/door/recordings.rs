//! Exports the history of instances as a recording, which `troupe test` can replay.
//!
//! Every step is replayed and checked against history. A recording starts at the start of a run, or at a step after
//! which the worker waits at the same point as after its start.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::record::{HistoryRecord, MessageFate, TurnInput};
use cluster::replay::Subscriptions;
use sandbox::recording::{self, Again, Recording, RecordingError, Step};
use transport::{Address, HybridTime, MessageId, ShardId};
use vm::Program;

use super::replaying::program_of;
use super::{Consistency, Door, DoorError, Moment, Story};

/// The maximum number of steps per instance.
const STEPS_MAX: u64 = 10_000;
/// The maximum number of instances.
const INSTANCES_MAX: usize = 200;

/// Whether the client of a request may read the worker of an address.
pub(super) type MayRead<'a> = &'a (dyn Fn(&Address) -> bool + Sync);

/// Selects the history to record.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// The instances to record, with their children.
    pub instances: Vec<Address>,
    /// Records every instance that processed a message of this message's story.
    pub story: Option<MessageId>,
    /// The start; `None` for the oldest retained step.
    pub from: Option<Moment>,
    /// The end; `None` for now.
    pub until: Option<Moment>,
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
type Kept = (HybridTime, Step, Option<ProgramId>);

/// The histories and programs collected for a recording.
#[derive(Clone, Default)]
struct Gathered {
    histories: BTreeMap<Address, Vec<Kept>>,
    programs: BTreeMap<ProgramId, Arc<Program>>,
}

/// The result of replaying a range of steps.
pub(super) struct Ran {
    part: Part,
    pub(super) steps: Vec<(u64, HistoryRecord)>,
    /// The step before the range, with the snapshot of the run after it.
    pub(super) before: Option<(u64, HistoryRecord, Bytes)>,
    /// The program of that run.
    pub(super) program: Option<ProgramId>,
    /// The due times of the run's timers. Includes only timers set since the replay started.
    pub(super) timers: BTreeMap<u64, u64>,
    /// The run's open subscriptions. Includes only those opened since the replay started.
    pub(super) subscriptions: Subscriptions,
}

impl Door {
    /// Builds a recording. Children and story members that the client may not read are omitted.
    ///
    /// # Errors
    /// If an instance or step does not exist, the start of a run is no longer retained, or a property cannot be
    /// anonymized.
    pub async fn recording(
        &self,
        wanted: Wanted,
        may_read: MayRead<'_>,
    ) -> Result<Recording, DoorError> {
        let mut gathered = Gathered::default();
        for part in self.parts(&wanted, may_read).await? {
            self.gather(&mut gathered, part).await?;
        }
        loop {
            let recording = compute(&gathered, Vec::new()).await?;
            let known = gathered.histories.len();
            for child in children(&recording, &gathered) {
                // A child that ended long ago has been pruned; its messages become external inputs.
                if may_read(&child)
                    && let Some(part) = self.whole(&child).await?
                {
                    self.gather(&mut gathered, part).await?;
                }
            }
            if gathered.histories.len() == known {
                return match wanted.hide.is_empty() {
                    true => Ok(recording),
                    false => compute(&gathered, wanted.hide).await,
                };
            }
        }
    }

    /// Resolves the selection to step ranges.
    async fn parts(&self, wanted: &Wanted, may_read: MayRead<'_>) -> Result<Vec<Part>, DoorError> {
        let mut parts = Vec::new();
        for address in &wanted.instances {
            let Some(mut part) = self.whole(address).await? else {
                return Err(self.unknown_instance(address).await);
            };
            if let Some(from) = wanted.from {
                part.first = self.step_at(address, from).await?.max(1);
                part.may_grow = false;
            }
            if let Some(until) = wanted.until {
                part.last = self.step_at(address, until).await?;
            }
            parts.push(part);
        }
        if let Some(id) = wanted.story {
            parts.extend(self.parts_of_story(id, may_read).await?);
        }
        Ok(parts)
    }

    /// Returns the range of an instance's retained steps.
    async fn whole(&self, address: &Address) -> Result<Option<Part>, DoorError> {
        let shown = self.instance(address, Consistency::Linearisable).await?;
        Ok(shown.map(|shown| Part {
            of: address.clone(),
            first: shown.view.history_first,
            last: shown.view.step,
            may_grow: true,
        }))
    }

    /// Returns the messages of a story whose receivers the client may read. Knowing an id grants no access to other
    /// namespaces.
    pub(super) async fn readable_story(
        &self,
        id: MessageId,
        may_read: MayRead<'_>,
    ) -> Result<Option<Story>, DoorError> {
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
    ) -> Result<Vec<Part>, DoorError> {
        let story = self.readable_story(id, may_read).await?.ok_or_else(|| {
            DoorError::NotFound(format!(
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

    /// Collects an instance's steps, from the start of a run or from a state in which a run can start.
    async fn gather(&self, gathered: &mut Gathered, part: Part) -> Result<(), DoorError> {
        if gathered.histories.len() >= INSTANCES_MAX {
            return Err(too_long(&format!("more than {INSTANCES_MAX} instances")));
        }
        let shard = self.shard_of(&part.of)?;
        let mut ran = self.run_part(shard, part).await?;
        let is_moved = |record: &HistoryRecord| matches!(record.input, TurnInput::Moved { .. });
        let moved = ran.steps.iter().rev().find(|(_, record)| is_moved(record));
        if let Some((moved, _)) = moved {
            // Steps before a migration ran a different program, so the current one cannot replay them.
            ran.part.first = moved + 1;
            ran.part.may_grow = false;
            ran = self.run_part(shard, ran.part).await?;
        }
        let begun = match ran.steps.first() {
            Some((_, first)) if !begins_run(first) => self.begun(gathered, shard, &ran).await,
            _ => Ok(None),
        };
        let begun = match begun {
            Err(DoorError::Recording(RecordingError::LateStart(_))) if ran.part.may_grow => {
                ran = self.run_from_start(shard, ran.part).await?;
                None
            }
            begun => begun?,
        };
        let mut kept = Vec::from_iter(begun);
        for (number, record) in &ran.steps {
            let program = program_of(record);
            if let Some(program) = program {
                self.know(gathered, shard, program).await?;
            }
            let step = recording::step_of(&ran.part.of, *number, record)?;
            kept.extend(step.map(|step| (record.stamp.time, step, program)));
        }
        gathered.histories.insert(ran.part.of, kept);
        Ok(())
    }

    /// Builds the initial step of a recording that starts mid-run, from the state before the range.
    async fn begun(
        &self,
        gathered: &mut Gathered,
        shard: ShardId,
        ran: &Ran,
    ) -> Result<Option<Kept>, DoorError> {
        let of = &ran.part.of;
        let gone = || {
            let what = format!(
                "the state of {of} before step {} is not retained; use --from to record from a later step",
                ran.part.first
            );
            RecordingError::LateStart(what)
        };
        let (step, record, snapshot) = ran.before.as_ref().ok_or_else(gone)?;
        let id = ran.program.ok_or_else(gone)?;
        let program = self.know(gathered, shard, id).await?;
        let worker = script::run(&program, snapshot).map_err(|_| gone())?;
        let last = recording::place_of(of, *step, record);
        let begun = recording::go_on(&worker, &program, &last)?;
        Ok(Some((record.stamp.time, begun, Some(id))))
    }

    /// Replays the range from the last start before it or, if that was pruned, from the first start within it.
    async fn run_from_start(&self, shard: ShardId, mut part: Part) -> Result<Ran, DoorError> {
        let first = part.first;
        let whole = self.whole(&part.of).await?;
        part.first = whole.map_or(1, |whole| whole.first);
        let mut ran = self.run_part(shard, part).await?;
        let starts = ran.steps.iter().filter(|(_, record)| begins_run(record));
        let starts: Vec<u64> = starts.map(|(number, _)| *number).collect();
        let before = starts.iter().rev().find(|number| **number <= first);
        let Some(start) = before.or(starts.first()).copied() else {
            let what = format!(
                "{} is mid-run at step {first} and the start of the run is no longer retained; use --from to \
                 choose a step after which it waits at the same point as after its start",
                ran.part.of
            );
            return Err(RecordingError::LateStart(what).into());
        };
        ran.steps.retain(|(number, _)| *number >= start);
        Ok(ran)
    }

    /// Loads a program into `gathered` and returns it.
    async fn know(
        &self,
        gathered: &mut Gathered,
        shard: ShardId,
        id: ProgramId,
    ) -> Result<Arc<Program>, DoorError> {
        if let Some(program) = gathered.programs.get(&id) {
            return Ok(Arc::clone(program));
        }
        let bytes = self.installed(shard, id).await?;
        let decoded = bytes.map(|bytes| script::decode(&bytes));
        let missing = || Err("it is no longer retained".to_owned());
        let program = decoded
            .unwrap_or_else(missing)
            .map_err(|why| DoorError::NotFound(format!("cannot replay program {id}: {why}")))?;
        let program = Arc::new(program);
        gathered.programs.insert(id, Arc::clone(&program));
        Ok(program)
    }

    /// Like [`Door::replay_part`], but starts at the oldest retained step if feasible, so that all timers are known.
    pub(super) async fn run_with_timers(
        &self,
        shard: ShardId,
        part: Part,
    ) -> Result<Ran, DoorError> {
        let whole = self.whole(&part.of).await?.map_or(1, |whole| whole.first);
        if part.first - whole.min(part.first) <= 2 * STEPS_MAX {
            let ran = self.run_from(shard, part.clone(), false).await?;
            if ran.before.is_some() {
                return Ok(ran);
            }
        }
        self.run_from(shard, part, true).await
    }

    /// Replays a range of steps from the nearest frame.
    pub(super) async fn run_part(&self, shard: ShardId, part: Part) -> Result<Ran, DoorError> {
        self.run_from(shard, part, true).await
    }

    async fn run_from(
        &self,
        shard: ShardId,
        part: Part,
        from_frame: bool,
    ) -> Result<Ran, DoorError> {
        if part.last.saturating_sub(part.first) >= STEPS_MAX {
            let steps = part.last - part.first + 1;
            return Err(too_long(&format!("{steps} steps of {}", part.of)));
        }
        let of = part.of.clone();
        let mut replay = self.begin(&of);
        let mut begins = 0;
        let mut ran = Ran {
            part,
            steps: Vec::new(),
            before: None,
            program: None,
            timers: BTreeMap::new(),
            subscriptions: Subscriptions::new(),
        };
        let before = ran.part.first.saturating_sub(1);
        if from_frame && let Some((step, frame)) = self.frame(shard, &of, before).await? {
            self.resume(shard, &mut replay, step, &frame).await?;
            begins = step + 1;
            ran.program = Some(frame.program);
            if step == before {
                let left = self.history(shard, &of, step, 1).await?;
                let left = left.into_iter().find(|(number, _)| *number == step);
                ran.before = left.map(|(step, record)| (step, record, frame.snapshot));
            }
        }
        let (replay, ran) = self
            .run_again(
                (shard, &of, begins),
                None,
                replay,
                ran,
                |ran, number, record, replay| {
                    let Part { first, last, .. } = ran.part;
                    if number < first {
                        ran.program = program_of(&record).or(ran.program);
                    }
                    if number + 1 == first {
                        let run = replay.snapshot();
                        ran.timers.clone_from(replay.timers());
                        ran.subscriptions.clone_from(replay.subscriptions());
                        ran.before = run.map(|run| (number, record, run));
                    } else if (first..=last).contains(&number) {
                        ran.steps.push((number, record));
                    }
                    number < last
                },
            )
            .await?;
        match replay.replayed().first_difference {
            None => Ok(ran),
            Some(step) => Err(DoorError::ReplayDiffers(format!(
                "the replay of step {step} of {of} differs from history"
            ))),
        }
    }
}

fn begins_run(record: &HistoryRecord) -> bool {
    matches!(
        record.input,
        TurnInput::Start { .. } | TurnInput::Restart { .. }
    )
}

/// Replays the collected steps and builds the recording.
async fn compute(gathered: &Gathered, hide: Vec<String>) -> Result<Recording, DoorError> {
    let gathered = gathered.clone();
    let computed = tokio::task::spawn_blocking(move || {
        let mut begun = BTreeMap::new();
        let histories = gathered.histories.into_values().map(|steps| {
            let steps = steps.into_iter().map(|(sent, step, program)| {
                begun.extend(program.map(|program| ((step.of.clone(), step.step), program)));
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
            let id = begun.get(&(step.of.clone(), step.step))?;
            gathered.programs.get(id).cloned()
        };
        Again::new(&programs).record(&mut recording)?;
        if !hide.is_empty() {
            // Anonymizing may change addresses, so identify runs by id.
            let runs = recording.steps.iter().filter_map(|step| {
                let id = begun.get(&(step.of.clone(), step.step))?;
                Some(((step.run, step.step), gathered.programs.get(id)?.clone()))
            });
            let runs: BTreeMap<_, _> = runs.collect();
            let programs = |step: &Step, _: &str| runs.get(&(step.run, step.step)).cloned();
            recording::hide(&mut recording, &hide, &programs)?;
        }
        Ok::<_, RecordingError>(recording)
    });
    let computed = computed.await.map_err(|error| DoorError::Unavailable {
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

fn too_long(what: &str) -> DoorError {
    DoorError::BadRequest(format!(
        "{what} exceed the limit of a recording; narrow the range with --from and --until"
    ))
}
