//! Carries state over to the next run of an instance, after a daemon failed or on a restart.
//!
//! A failure never loses that state: if the new run fails at its start, the previous run's state is retained.

use transport::{Address, Stamp};

use crate::codes;
use crate::engine::WorkerFacts;
use crate::message::{ProgramId, Spawn};
use crate::record::{Failure, InstanceRecord, InstanceStatus};
use crate::shard::runs::new_records::{Carryover, StartedBy, facts_in, spawn_again};
use crate::shard::state::cache::Instance;
use crate::shard::turns::deliver::is_generated;
use crate::shard::turns::turn::corrupt;
use crate::shard::{Records, Routing, ShardError, Workers};

impl Records {
    /// Returns whether state and queued messages carry over to the next run, as they do since semantics version 2.
    pub(crate) fn carries_over(&self) -> bool {
        self.semantics.continues_in_next_run()
    }
}

impl Routing {
    /// Returns the state that an ended run passes to the next run, if any. In that case, also copies the ended run's
    /// configuration and outbox to `spawn` if it has none.
    pub(in crate::shard) fn carryover_from(
        &mut self,
        instance: &Instance,
        spawn: &mut Spawn,
        facts: &WorkerFacts,
        started_by: StartedBy,
    ) -> Result<Option<Carryover>, ShardError> {
        let record = &instance.record;
        let failed = record.status == InstanceStatus::Failed && facts.outlives_failures();
        // Before version 3 the state of a killed or cancelled run was never restored.
        let is_over = record.status == InstanceStatus::Killed
            && !self.records.semantics.restarts_killed_runs_with_state();
        let restarts = started_by == StartedBy::Restart && !is_over;
        let keeps = failed || restarts && !facts.restarts_from_start;
        let Some(snapshot) = record.snapshot.clone().filter(|_| keeps) else {
            return Ok(None);
        };
        if !self.records.carries_over() {
            return Ok(None);
        }
        let program = self.program_of(instance)?;
        let run = program.resume(&snapshot);
        let run = run.map_err(|reason| corrupt(record, &reason))?;
        if spawn.config.bytes().is_empty() {
            spawn.config = self
                .records
                .last_input(record)?
                .with_span(spawn.config.span());
        }
        spawn.outbox = spawn.outbox.take().or_else(|| record.outbox.clone());
        Ok(Some(Carryover {
            states: if facts.is_async {
                run.carried_states()
            } else {
                run.kept_states()
            },
            snapshot,
            program: record.program,
        }))
    }

    /// Returns whether an ended instance retains state for its next run.
    pub(in crate::shard) fn keeps_state(
        &mut self,
        instance: &Instance,
    ) -> Result<bool, ShardError> {
        let record = &instance.record;
        if record.status != InstanceStatus::Failed || !self.records.carries_over() {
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

    /// Returns whether a daemon that has finished its backoff should restart in a newly deployed program, which may fix
    /// the failure.
    pub(in crate::shard) fn has_newer_program(
        &mut self,
        record: &InstanceRecord,
        facts: &WorkerFacts,
    ) -> Result<bool, ShardError> {
        if !self.records.carries_over() || !facts.outlives_failures() {
            return Ok(false);
        }
        let next = self.next_program(record)?;
        Ok(next.is_ok_and(|next| next != record.program))
    }

    /// Returns the program for the next run. A child keeps its parent's program. Fails if the name is now a reactive
    /// function.
    fn next_program(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<Result<ProgramId, Failure>, ShardError> {
        let active = self.programs.active(&record.address);
        let active = active.filter(|_| !is_generated(&record.address));
        let id = active.unwrap_or(record.program);
        let program = match self.installed(id)? {
            Ok(program) => program,
            Err(cause) => return Ok(Err(cause)),
        };
        Ok(match facts_in(&*program, id, &record.worker) {
            Ok(facts) if facts.reactive => {
                let reason = format!(
                    "{} is a reactive function now, which has no runs: deploy a worker of that name, or kill the instance",
                    record.worker
                );
                Err(Failure::new(codes::REACTIVE, reason))
            }
            found => found.map(|_| id),
        })
    }
}

impl Workers {
    /// Restores the previous run's state if the new run failed at its start.
    pub(in crate::shard) fn restore_carryover(
        &mut self,
        address: &Address,
        carryover: Carryover,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let failed = instance.record.status == InstanceStatus::Failed;
        if failed {
            instance.record.program = carryover.program;
            let program = self.routing.program_of(&instance)?;
            let run = program.resume(&carryover.snapshot);
            let mut run = run.map_err(|reason| corrupt(&instance.record, &reason))?;
            self.routing
                .records
                .replace_labels(&instance.record, &mut *run)?;
            instance.record.snapshot = Some(carryover.snapshot);
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Replaces the run with a new one in the program that now serves the name. Configuration, state and mailbox carry
    /// over; the old run's waits are abandoned. `parent` is the span that has requested it.
    pub(crate) fn restart(
        &mut self,
        address: &Address,
        stamp: Stamp,
        parent: Option<vm::spans::SpanContext>,
    ) -> Result<Result<(), Failure>, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(Ok(()));
        };
        let program = match self.routing.next_program(&instance.record)? {
            Ok(program) => program,
            Err(cause) => {
                self.cache.put(handle, instance);
                return Ok(Err(cause));
            }
        };
        if instance.record.status == InstanceStatus::Running {
            self.routing.load_run(&mut instance)?;
            self.routing
                .fail_held_calls(&mut instance, "it was restarted")?;
            self.routing.note_replaced(&mut instance)?;
            self.cancel_timers(&mut instance);
            self.routing.release_resources(&mut instance)?;
            self.routing
                .records
                .end_spans(&mut instance, vm::spans::Ending::Restarted, None);
            instance.record.snapshot = instance.run.take().map(|run| run.snapshot());
            instance.record.status = InstanceStatus::Failed;
        }
        let replies = std::mem::take(&mut instance.record.retry_replies);
        let mut spawn = spawn_again(&instance.record, program, stamp);
        spawn.config = (self.routing.records.last_input(&instance.record)?).with_span(parent);
        self.cache.put(handle, instance);
        let started = self.start_run(spawn, StartedBy::Restart)?;
        self.redeliver(replies)?;
        Ok(started)
    }

    /// Like [`Outbox::keeps_state`], by address.
    pub(crate) fn keeps_state_of(&mut self, address: &Address) -> Result<bool, ShardError> {
        let Some((handle, instance)) = self.take(address)? else {
            return Ok(false);
        };
        let keeps = self.routing.keeps_state(&instance);
        self.cache.put(handle, instance);
        keeps
    }
}
