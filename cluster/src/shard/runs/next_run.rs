//! What a run leaves to the next one of its instance: the state of a daemon that failed, or of an instance that
//! is restarted.
//!
//! Before it: `runs`, the end of a rest, `Restart`. After it: the new run's first turn, which has that state.
//! Guarantees: state is not lost by a failure: where the new run fails at its start, what the old one left stays.
//! Leaves to others: which block takes which state (`engine`), messages that wait (`first_messages`).

use bytes::Bytes;
use transport::{Address, Stamp};

use crate::codes;
use crate::engine::WorkerFacts;
use crate::message::{ProgramId, Spawn};
use crate::record::{Failure, InstanceRecord, InstanceStatus, KeptState};
use crate::shard::runs::new_records::spawn_again;
use crate::shard::runs::starts::{StartedBy, facts_in};
use crate::shard::state::hot::Instance;
use crate::shard::turns::deliver::is_made;
use crate::shard::turns::turn::corrupt;
use crate::shard::{Outbox, Records, ShardError, Workers};

/// What a run left.
pub(in crate::shard) struct Left {
    /// The states that were open at its last wait.
    pub states: Vec<KeptState>,
    /// The same, as its program wrote it.
    snapshot: Bytes,
    program: ProgramId,
}

impl Records {
    /// Whether a run leaves anything to the next: since version 2 of what a log means.
    pub(crate) fn leaves_to_next(&self) -> bool {
        vm::semantics::continues_in_next_run(self.semantics)
    }
}

impl Outbox {
    /// What an ended run leaves to the one that `spawn` begins, with its configuration and outbox where the spawn
    /// has none of its own.
    pub(in crate::shard) fn left_by(
        &mut self,
        instance: &Instance,
        spawn: &mut Spawn,
        facts: &WorkerFacts,
        started_by: StartedBy,
    ) -> Result<Option<Left>, ShardError> {
        let record = &instance.record;
        let failed = record.status == InstanceStatus::Failed && facts.outlives_failures();
        // Before version 3 nothing brought back the state of a run that was killed or cancelled.
        let is_over = record.status == InstanceStatus::Killed
            && !vm::semantics::restarts_killed_runs_with_state(self.records.semantics);
        let goes_on = started_by == StartedBy::Restart && !is_over;
        let keeps = failed || goes_on && !facts.restarts_from_start;
        let Some(snapshot) = record.snapshot.clone().filter(|_| keeps) else {
            return Ok(None);
        };
        if !self.records.leaves_to_next() {
            return Ok(None);
        }
        let program = self.program_of(instance)?;
        let run = program.resume(&snapshot);
        let run = run.map_err(|reason| corrupt(record, &reason))?;
        if spawn.config.bytes().is_empty() {
            spawn.config = record.config.clone();
        }
        spawn.outbox = spawn.outbox.take().or_else(|| record.outbox.clone());
        Ok(Some(Left {
            states: run.kept_states(),
            snapshot,
            program: record.program,
        }))
    }

    /// Whether an ended instance keeps state for its next run.
    pub(in crate::shard) fn keeps_state(
        &mut self,
        instance: &Instance,
    ) -> Result<bool, ShardError> {
        let record = &instance.record;
        if record.status != InstanceStatus::Failed || !self.records.leaves_to_next() {
            return Ok(false);
        }
        let program = self.program_of(instance)?;
        let facts = program.worker(&record.worker).unwrap_or_default();
        let Some(snapshot) = record
            .snapshot
            .as_ref()
            .filter(|_| facts.outlives_failures())
        else {
            return Ok(false);
        };
        let run = program.resume(snapshot);
        Ok(run.is_ok_and(|run| !run.kept_states().is_empty()))
    }

    /// Whether a daemon that has rested after a failure goes on in another program: its name was given to one
    /// that may not have the fault.
    pub(in crate::shard) fn is_mended(
        &mut self,
        record: &InstanceRecord,
        facts: &WorkerFacts,
    ) -> Result<bool, ShardError> {
        if !self.records.leaves_to_next() || !facts.outlives_failures() {
            return Ok(false);
        }
        let next = self.next_program(record)?;
        Ok(next.is_ok_and(|next| next != record.program))
    }

    /// The program of the next run, or why it cannot begin: its name may be that of a reactive function now. A child
    /// has the program of its parent.
    fn next_program(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<Result<ProgramId, Failure>, ShardError> {
        let active = self.programs.active(&record.address);
        let active = active.filter(|_| !is_made(&record.address));
        let id = active.unwrap_or(record.program);
        let program = match self.held(id)? {
            Ok(program) => program,
            Err(cause) => return Ok(Err(cause)),
        };
        Ok(match facts_in(&*program, id, &record.worker) {
            Ok(facts) if facts.reactive => {
                let what = format!(
                    "{} is a reactive function now, which has no runs: deploy a worker of that name, or kill the instance",
                    record.worker
                );
                Err(Failure::new(codes::REACTIVE, what))
            }
            found => found.map(|_| id),
        })
    }
}

impl Workers {
    /// A run that failed at its start had no state yet: its instance goes back to what the last one left.
    pub(in crate::shard) fn leave_again(
        &mut self,
        address: &Address,
        left: Left,
    ) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let failed = instance.record.status == InstanceStatus::Failed;
        if failed {
            instance.record.program = left.program;
            let program = self.outbox.program_of(&instance)?;
            let run = program.resume(&left.snapshot);
            let mut run = run.map_err(|reason| corrupt(&instance.record, &reason))?;
            self.outbox
                .records
                .label_anew(&instance.record, &mut *run)?;
            instance.record.snapshot = Some(left.snapshot);
        }
        self.hot.put(place, instance);
        Ok(())
    }

    /// Begins a new run in place of the last one, in the program that serves the name now, with configuration,
    /// state and mailbox. What the last one waited for is given up.
    pub(crate) fn restart(
        &mut self,
        address: &Address,
        stamp: Stamp,
    ) -> Result<Result<(), Failure>, ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(Ok(()));
        };
        let program = match self.outbox.next_program(&instance.record)? {
            Ok(program) => program,
            Err(cause) => {
                self.hot.put(place, instance);
                return Ok(Err(cause));
            }
        };
        if instance.record.status == InstanceStatus::Running {
            self.outbox.load_run(&mut instance)?;
            self.outbox.refuse_held(&mut instance, "it was restarted")?;
            self.outbox.note_replaced(&mut instance)?;
            self.cancel_timers(&mut instance);
            self.outbox.leave_sources(&mut instance)?;
            instance.record.snapshot = instance.run.take().map(|run| run.snapshot());
            instance.record.status = InstanceStatus::Failed;
        }
        let replies = std::mem::take(&mut instance.record.retry_replies);
        let spawn = spawn_again(&instance.record, program, stamp);
        self.hot.put(place, instance);
        let started = self.start_run(spawn, StartedBy::Restart)?;
        self.answer_again(replies)?;
        Ok(started)
    }

    /// As [`Shard::keeps_state`], by the address of the instance.
    pub(crate) fn keeps_state_of(&mut self, address: &Address) -> Result<bool, ShardError> {
        let Some((place, instance)) = self.take(address)? else {
            return Ok(false);
        };
        let keeps = self.outbox.keeps_state(&instance);
        self.hot.put(place, instance);
        keeps
    }
}
