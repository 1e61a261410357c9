//! Checks the migration of a stored run, and reads its history if the check must replay it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use vm::migration::{Blocker, Checked, Checker, NoHistory, PastStep, Plan, Verdict};
use vm::{Program, TurnContext, Worker};

use super::InstanceView;
use super::instances::{frame_before, summary};
use crate::engine::script;
use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::{FRAME_EVERY, VALUE_BYTES_MAX};
use crate::message::ProgramId;
use crate::record::{FrameRecord, HistoryRecord, InstanceRecord, TurnInput, TurnOutcome};
use crate::store::StateRead;

/// The number of steps, and their size, up to which a run is replayed.
const STEPS_MAX: u64 = 10_000;
const BYTES_MAX: usize = 64 << 20;
/// The number of steps that are read at a time.
const PAGE_ROWS: usize = 16;
/// The number of consecutive migrations that a rollback can undo without `revert`.
const MOVES_MAX: usize = 50;
/// The number of steps since a conversion among which a rollback searches for it.
const READS_MAX: usize = 256;

/// Returns a run as it left `program`, if a conversion has stored that and the run has only migrated since.
pub(crate) fn frame_before_moves(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    program: ProgramId,
) -> Result<Option<FrameRecord>, QueryError> {
    frame_before_moves_until(reader, record, record.step, program)
}

/// Like [`frame_before_moves`], for the migrations that end with the step `last`.
fn frame_before_moves_until(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    last: u64,
    program: ProgramId,
) -> Result<Option<FrameRecord>, QueryError> {
    for step in (1..=last).rev().take(MOVES_MAX) {
        let key = keys::history(record.slot, step);
        let Some(bytes) = reader.get(&key)? else {
            break;
        };
        if !matches!(
            keys::step(&key, &bytes)?.0.input,
            TurnInput::Migrated { .. }
        ) {
            break;
        }
        let key = keys::frame(record.slot, step - 1);
        if let Some(bytes) = reader.get(&key)? {
            let frame: FrameRecord = decode(&key, &bytes)?;
            if frame.run == record.run && frame.program == program {
                return Ok(Some(frame));
            }
        }
    }
    Ok(None)
}

/// The snapshots of a run around its last consecutive migrations.
pub(crate) struct Conversion {
    pub(crate) earlier: Bytes,
    pub(crate) converted: Bytes,
}

/// Returns the last migrations of a run, if they are recent, began in `program`, and have converted its state.
pub(crate) fn last_conversion(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    program: ProgramId,
) -> Result<Option<Conversion>, QueryError> {
    for step in (1..=record.step).rev().take(READS_MAX) {
        let key = keys::history(record.slot, step);
        let Some(bytes) = reader.get(&key)? else {
            break;
        };
        let (entry, _) = keys::step(&key, &bytes)?;
        if entry.run != record.run {
            break;
        }
        if !entry.is_checkpoint()
            && let TurnInput::Migrated { snapshot, .. } = entry.input
        {
            let frame = frame_before_moves_until(reader, record, step, program)?;
            return Ok(frame.zip(snapshot).map(|(frame, converted)| Conversion {
                earlier: frame.snapshot,
                converted,
            }));
        }
    }
    Ok(None)
}

/// Looks up a decoded program.
pub(super) type Programs<'a> = dyn Fn(ProgramId) -> Result<Option<Arc<Program>>, QueryError> + 'a;

fn blocked(blocker: Blocker) -> Checked {
    Checked {
        outcome: Err(blocker),
        differences: Vec::new(),
        instructions: 0,
    }
}

/// Checks runs against the stored state of their shard.
pub struct MigrationCheck<'a> {
    /// The state of the shard.
    pub reader: &'a dyn StateRead,
    /// The programs that runs have had.
    pub programs: &'a Programs<'a>,
    /// The new program.
    pub new: &'a Program,
    /// The time of the migration, in milliseconds since 1970.
    pub now_ms: u64,
    /// The limits of the shard's turns.
    pub limits: &'a vm::Limits,
    /// Whether earlier verdicts were outdated before they arrived, so that another replay would be in vain.
    pub is_busy: bool,
}

impl MigrationCheck<'_> {
    /// Checks `worker`, which is the decoded run of `view`.
    pub fn check(
        &self,
        checker: &mut Checker<'_>,
        view: &InstanceView,
        worker: &Worker,
    ) -> Result<Checked, QueryError> {
        let record = summary(self.reader, &view.address)?;
        let rows = crate::tables::TrialRows::new(self.reader, record.as_ref().map(|it| it.slot));
        let context = TurnContext {
            now_ms: self.now_ms,
            seed: [0; 16],
            limits: self.limits,
            input: Some([0; 16]),
            cause: None,
            semantics: super::settings::semantics(self.reader)?,
            rows: &rows,
        };
        let old = (self.programs)(view.program)?;
        let unpacked = old
            .as_ref()
            .map(|old| worker.with_maps_of(self.new, old, &context));
        let unpacked = match unpacked.transpose() {
            Ok(unpacked) => unpacked.flatten(),
            Err(reason) => return Ok(blocked(Blocker::Table(reason))),
        };
        let worker = unpacked.as_ref().unwrap_or(worker);
        let unconverted = match &record {
            Some(record) => self.unconverted(checker.plan(), record, worker)?,
            None => None,
        };
        let mut failure = None;
        let mut history = || {
            let record = record
                .as_ref()
                .filter(|_| !self.is_busy)
                .ok_or(NoHistory::Busy)?;
            self.history(record, view, worker).unwrap_or_else(|error| {
                failure = Some(error);
                Err(NoHistory::Pruned)
            })
        };
        let checked = catch_unwind(AssertUnwindSafe(|| {
            let checked = checker.check(worker, unconverted.as_ref(), &mut history, &context);
            match &checked.outcome {
                Ok((_, Verdict::Replaced { snapshot, .. })) if snapshot.len() > VALUE_BYTES_MAX => {
                    checker.check(worker, None, &mut || Err(NoHistory::TooLarge), &context)
                }
                _ => checked,
            }
        }));
        let bug = "a bug in the check; please report it with the history of this instance";
        let mut checked = checked.unwrap_or_else(|_| blocked(Blocker::Failed(bug.to_owned())));
        if let Ok((moved, _)) = &checked.outcome
            && let Some(old) = old
            && let Err(reason) = moved
                .worker
                .clone()
                .redeclare_tables(self.new, worker, &old, &context)
        {
            checked.outcome = Err(Blocker::Table(reason));
        }
        failure.map_or(Ok(checked), Err)
    }

    /// Returns the run with the state that it had in the new program, if that is still exact. The shard chooses alike.
    fn unconverted(
        &self,
        plan: &Plan,
        record: &InstanceRecord,
        worker: &Worker,
    ) -> Result<Option<Worker>, QueryError> {
        let to = ProgramId(self.new.hash().0);
        let mut frame = frame_before(self.reader, record, to)?;
        if frame.is_none() && plan.is_reversal() {
            frame = frame_before_moves(self.reader, record, to)?;
        }
        if frame.is_some() || !plan.needs_unconverted() {
            return Ok(frame.and_then(|frame| script::run(self.new, &frame.snapshot).ok()));
        }
        let conversion = last_conversion(self.reader, record, to)?;
        Ok(conversion
            .zip((self.programs)(record.program)?)
            .and_then(|(conversion, old)| {
                let converted = script::run(&old, &conversion.converted).ok()?;
                let earlier = script::run(self.new, &conversion.earlier).ok()?;
                worker.with_heap_before(&converted, &earlier)
            }))
    }

    /// Returns the steps of a run from its start, or else from the oldest snapshot within the budget.
    fn history(
        &self,
        record: &InstanceRecord,
        view: &InstanceView,
        worker: &Worker,
    ) -> Result<Result<Vec<PastStep>, NoHistory>, QueryError> {
        // The start is out of reach, but a recent frame is enough for the running handlers of a class.
        let is_long = worker.step() > STEPS_MAX;
        if is_long && !worker.has_running_handler() {
            return Ok(Err(NoHistory::TooLarge));
        }
        let records = self.latest_steps(
            record,
            view,
            if is_long { 4 * FRAME_EVERY } else { STEPS_MAX },
        )?;
        let is_cut = records
            .last()
            .is_some_and(|(first, _)| *first > record.history_first);
        let mut steps = Vec::with_capacity(records.len() + 1);
        let is_workflow =
            (self.programs)(record.program)?.is_some_and(|it| worker.is_workflow(&it));
        for (number, step) in without_revivals(records.iter().rev(), is_workflow) {
            match &step.input {
                TurnInput::Start {
                    program, config, ..
                }
                | TurnInput::Restart {
                    program, config, ..
                } => {
                    steps.extend((self.programs)(*program)?.and_then(|program| {
                        let mut started =
                            Worker::new(&program, &view.worker, worker.identity().clone()).ok()?;
                        started.inherit_renewals(config.renewals());
                        started.set_key_salt(config.key_salt());
                        Some(PastStep::State(program, Box::new(started)))
                    }));
                }
                TurnInput::Migrated { program, snapshot } => {
                    match self.state(*program, snapshot.as_deref())? {
                        Some(state) => steps.push(state),
                        None => steps.clear(),
                    }
                }
                _ => {}
            }
            if !steps.is_empty() {
                steps.extend(script::past_turn(step));
            } else if number.is_multiple_of(FRAME_EVERY) {
                let key = keys::frame(record.slot, *number);
                if let Some(bytes) = self.reader.get(&key)? {
                    let frame: FrameRecord = decode(&key, &bytes)?;
                    steps.extend(self.state(frame.program, Some(&frame.snapshot))?);
                }
            }
        }
        if !steps.is_empty() {
            let records = records.iter().map(|(_, step)| step);
            steps.extend(records.filter_map(script::rolled_back_turn));
        }
        Ok(Some(steps)
            .filter(|steps| !steps.is_empty())
            .ok_or(if is_cut {
                NoHistory::TooLarge
            } else {
                NoHistory::Pruned
            }))
    }

    fn state(
        &self,
        program: ProgramId,
        snapshot: Option<&[u8]>,
    ) -> Result<Option<PastStep>, QueryError> {
        Ok((self.programs)(program)?.and_then(|program| {
            let worker = script::run(&program, snapshot?).ok()?;
            Some(PastStep::State(program, Box::new(worker)))
        }))
    }

    /// Returns the steps up to that of `view`, newest first. The run may have advanced since.
    fn latest_steps(
        &self,
        record: &InstanceRecord,
        view: &InstanceView,
        count: u64,
    ) -> Result<Vec<(u64, HistoryRecord)>, QueryError> {
        let from = keys::history(record.slot, view.step.saturating_sub(count));
        let (mut steps, mut bytes, mut until) = (Vec::new(), 0, view.step + 1);
        while bytes <= BYTES_MAX {
            let page = self.reader.scan_back(
                &from,
                Some(&keys::history(record.slot, until)),
                PAGE_ROWS,
            )?;
            for (key, value) in &page {
                let (step, _) = keys::step(key, value)?;
                let is_start = matches!(
                    step.input,
                    TurnInput::Start { .. } | TurnInput::Restart { .. }
                );
                (until, bytes) = (number_of(key)?, bytes + value.len());
                steps.extend((step.run == view.run).then_some((until, step)));
                if is_start {
                    return Ok(steps);
                }
            }
            if page.len() < PAGE_ROWS {
                break;
            }
        }
        Ok(steps)
    }
}

/// Leaves out each turn in which a workflow has failed, and the revival that has taken it back.
fn without_revivals<'a>(
    steps: impl Iterator<Item = &'a (u64, HistoryRecord)>,
    is_workflow: bool,
) -> impl Iterator<Item = &'a (u64, HistoryRecord)> {
    let mut has_failed = false;
    steps.filter(move |(_, step)| {
        let is_revival = has_failed && matches!(step.input, TurnInput::Migrated { .. });
        has_failed = is_workflow && matches!(step.outcome, TurnOutcome::Failed(_));
        !has_failed && !is_revival
    })
}
