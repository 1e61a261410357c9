//! Migrates running instances to another program.
//!
//! An instance is migrated completely or not at all. Afterwards its mailbox is offered again from the first message,
//! and any backoff ends, because the new program may fix the failure.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use transport::Address;

use crate::engine::{Context, MigratedRun, Migration};
use crate::entries::command::Migrate;
use crate::entries::outcome::Migrated;
use crate::keys::{self, decode};
use crate::large;
use crate::message::ProgramId;
use crate::query;
use crate::record::{InstanceRecord, InstanceStatus, LabelsRecord, TurnInput, TurnOutcome};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::turns::turn::TurnTrigger;
use crate::shard::{Records, ShardError, Workers};
use crate::store::{prefix_end, successor};

/// The number of instances that one command scans.
const MIGRATION_PAGE: usize = 256;
/// The number of instructions after which a command migrates no further instance.
const MIGRATION_INSTRUCTIONS: u64 = 5_000_000;

type Migrations = Vec<(ProgramId, Box<dyn Migration>)>;

impl Workers {
    /// Migrates the next page of a worker's instances.
    pub(crate) fn migrate(
        &mut self,
        migrate: &Migrate,
    ) -> Result<Result<Migrated, String>, ShardError> {
        let program = match self.outbox.installed(migrate.to)? {
            Ok(program) => program,
            Err(cause) => return Ok(Err(cause.message)),
        };
        let migrations = migrate.plans.iter();
        let migrations = migrations.map(|(from, plan)| Ok((*from, program.migration(plan)?)));
        let migrations: Migrations = match migrations.collect::<Result<_, String>>() {
            Ok(migrations) => migrations,
            Err(reason) => return Ok(Err(reason)),
        };
        // Write cached instances first, so that the scan sees the changes of earlier commands in this entry.
        self.write_instances();
        let prefix = keys::instance(&migrate.name.without_key());
        let from = migrate.after.as_ref();
        let from = from.map_or_else(|| prefix.clone(), |after| successor(&keys::instance(after)));
        let until = prefix_end(&prefix);
        let records = &self.outbox.records;
        let rows = records.page_rows(MIGRATION_PAGE);
        let instructions_max = records.slice.unwrap_or(MIGRATION_INSTRUCTIONS);
        let page = records.store.scan(&from, until.as_deref(), rows)?;
        let is_last = page.len() < rows;
        let (mut moved, mut instructions) = (0, 0);
        let mut last = None;
        for (key, bytes) in page {
            if instructions > instructions_max {
                return Ok(Ok(Migrated { moved, next: last }));
            }
            let (bytes, _) = large::assemble(&*self.outbox.records.store, &key, bytes)?;
            let stored: InstanceRecord = decode(&key, &bytes)?;
            let migration = migrations.iter().find(|(from, _)| *from == stored.program);
            if let Some((_, migration)) = migration
                && stored.status == InstanceStatus::Running
                && let Some(used) = self.migrate_one(&stored.address, migrate.to, &**migration)?
            {
                moved += 1;
                instructions += used;
            }
            last = Some(stored.address);
        }
        let next = last.filter(|_| !is_last);
        Ok(Ok(Migrated { moved, next }))
    }

    /// Migrates one instance. Returns the instructions used, or `None` if it was not migrated.
    fn migrate_one(
        &mut self,
        address: &Address,
        to: ProgramId,
        migration: &dyn Migration,
    ) -> Result<Option<u64>, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(None);
        };
        self.outbox.load_run(&mut instance)?;
        let facts = self
            .outbox
            .program_of(&instance)?
            .worker(&instance.record.worker);
        // Skip an instance that will restart from the beginning after its backoff: it has no position to migrate.
        let restarts_from_start = instance.record.backoff_until_ms.is_some()
            && facts.is_some_and(|facts| facts.restarts_from_start);
        let moved = match restarts_from_start {
            true => None,
            false => self.outbox.records.migrate_run(&instance, to, migration)?,
        };
        let Some(moved) = moved else {
            self.cache.put(handle, instance);
            return Ok(None);
        };
        let used = moved.instructions;
        self.install_migrated(handle, instance, to, moved)?;
        Ok(Some(used))
    }

    fn install_migrated(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        program: ProgramId,
        moved: MigratedRun,
    ) -> Result<(), ShardError> {
        let stamp = self.outbox.records.own_stamp(Some(&instance.record.cause));
        let snapshot: Bytes = moved.run.snapshot();
        let input = TurnInput::Migrated {
            program,
            snapshot: Some(snapshot),
        };
        let trigger = TurnTrigger::input(stamp, input);
        if moved.is_converted {
            self.outbox.records.store_unconverted(&instance);
        }
        let facts = self.outbox.installed(program)?.ok();
        let facts = facts.and_then(|program| program.worker(&instance.record.worker));
        let records = &self.outbox.records;
        let calls = records.service_calls(instance.run.as_deref());
        let dropped = records.dropped_calls(calls, Some(&*moved.run));
        self.outbox.send_withdrawals(&instance.record, dropped)?;
        // A run that is undoing its sagas after an uncaught error must still fail with that error.
        let previous = self.outbox.program_of(&instance)?;
        let postponed = self.outbox.records.postponed_error(&previous, &instance);
        let record = &mut *instance.record;
        record.step += 1;
        record.program = program;
        record.idle = None;
        record.mailbox.offered = record.mailbox.first;
        if postponed.is_none() {
            record.failures = 0;
        }
        record.backoff_until_ms = None;
        *instance.run = Some(moved.run);
        self.start_idle_timer(&mut instance, &facts.unwrap_or_default());
        let done = self.perform(&mut instance, &trigger, moved.effects)?;
        let outcome = TurnOutcome::Waiting;
        self.outbox.records.note_turn(
            &mut instance,
            &trigger,
            [0; 16],
            &done,
            &outcome,
            Vec::new(),
        )?;
        if let Some(run) = &mut *instance.run {
            let records = &mut self.outbox.records;
            match facts.is_some_and(|facts| facts.labelled) {
                // A run that has left its `withState` block has no state to compute labels from, so it keeps its
                // labels.
                true => records.label(&instance.record, &mut **run)?,
                false => records.set_labels(&instance.record, &LabelsRecord::default())?,
            }
        }
        if let Some(run) = &*instance.run {
            self.notify_readers(&instance, &**run, &trigger.stamp, trigger.hops)?;
        }
        match instance.record.is_paused {
            true => self.cache.put(handle, instance),
            false => self.resume(handle, instance)?,
        }
        Ok(())
    }
}

impl Records {
    /// Computes the migrated run. Returns `None` if the migration is impossible or panics.
    fn migrate_run(
        &self,
        instance: &Instance,
        to: ProgramId,
        migration: &dyn Migration,
    ) -> Result<Option<MigratedRun>, ShardError> {
        let context = Context {
            now_ms: self.now_ms,
            seed: [0; 16],
            limits: &self.limits.turn,
            input: self
                .uses_dispatchers()
                .then_some(instance.record.cause.id.0),
            semantics: self.semantics,
        };
        let Some(run) = instance.run.as_deref() else {
            return Ok(None);
        };
        let unconverted = query::frame_before(&*self.store, &instance.record, to)?;
        let unconverted = unconverted.as_ref().map(|frame| &*frame.snapshot);
        let moved = catch_unwind(AssertUnwindSafe(|| {
            migration.migrate(run, unconverted, &context)
        }));
        Ok(moved.ok().and_then(Result::ok))
    }
}
