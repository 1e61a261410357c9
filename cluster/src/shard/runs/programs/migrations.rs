//! Migrates running instances to another program.
//!
//! An instance is migrated completely or not at all. Afterwards its mailbox is offered again from the first message,
//! and any backoff ends, because the new program may fix the failure. A suspended run stays suspended.
//!
//! Actors follow [`routes`]. For other runs, the shard stores the command, and tries again when a run calls
//! `upgrade()` or a handler of a class finishes. Before semantics version 7, actors also followed that command.

mod routes;

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;

use crate::engine::{Context, MigratedRun, Migration, Run};
use crate::entries::command::{Migrate, MigrateChecked};
use crate::entries::outcome::Migrated;
use crate::keys::{self, decode};
use crate::large;
use crate::message::{Body, ProgramId};
use crate::query;
use crate::record::{
    Failure, InstanceRecord, InstanceStatus, LabelsRecord, TurnInput, TurnOutcome,
};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::tables::{ConvertingRows, Slices};
use crate::shard::turns::facts::FactLog;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, ShardError, Workers};
use crate::store::{prefix_end, successor};
use routes::Occasion;

/// The number of instances that one command scans.
const MIGRATION_PAGE: usize = 256;
/// The number of instructions after which a command migrates no further instance.
const MIGRATION_INSTRUCTIONS: u64 = 5_000_000;

type Migrations = Vec<(ProgramId, Box<dyn Migration>)>;

/// The result of migrating one instance.
enum Attempt {
    /// It has migrated, using this many instructions.
    Moved(u64),
    /// It may be able to migrate once its handler has finished, or its tables are converted.
    InHandler,
    Blocked(String),
}

/// The program to which an instance moves once its handler has ended, and the migration to it.
type Postponed = (ProgramId, Box<dyn Migration>);

impl Workers {
    fn decode_plans(
        &mut self,
        to: ProgramId,
        plans: &[(ProgramId, Bytes)],
    ) -> Result<Result<Migrations, String>, ShardError> {
        let program = self.routing.installed(to)?.map_err(|cause| cause.message);
        Ok(program.and_then(|program| {
            plans
                .iter()
                .map(|(from, plan)| Ok((*from, program.migration(plan)?)))
                .collect()
        }))
    }

    /// Migrates the next page of a worker's instances.
    pub(crate) fn migrate(
        &mut self,
        migrate: &Migrate,
    ) -> Result<Result<Migrated, String>, ShardError> {
        let migrations = match self.decode_plans(migrate.to, &migrate.plans)? {
            Ok(migrations) => migrations,
            Err(reason) => return Ok(Err(reason)),
        };
        // A workflow moves only when it calls `upgrade()`, or with a verdict.
        let facts = self
            .routing
            .installed(migrate.to)?
            .ok()
            .and_then(|it| it.worker(migrate.name.name()));
        let is_offer = migrate.is_offer() && self.routing.records.semantics.runs_workflows();
        if is_offer || facts.is_some_and(|facts| facts.workflow) {
            self.routing.records.postpone_migration(migrate)?;
            return Ok(Ok(Migrated {
                moved: 0,
                next: None,
            }));
        }
        self.migrate_page(migrate, &migrations).map(Ok)
    }

    fn migrate_page(
        &mut self,
        migrate: &Migrate,
        migrations: &Migrations,
    ) -> Result<Migrated, ShardError> {
        let mut route = None;
        if migrations.is_empty() {
            route = self.routing.load_route(&migrate.name)?;
        }
        // Write cached instances first, so that the scan sees the changes of earlier commands in this entry.
        self.write_instances();
        let prefix = keys::instance(&migrate.name.without_key());
        let from = migrate.after.as_ref();
        let from = from.map_or_else(|| prefix.clone(), |after| successor(&keys::instance(after)));
        let until = prefix_end(&prefix);
        let records = &self.routing.records;
        let rows = records.budget.page_rows(MIGRATION_PAGE);
        let instructions_max = records.budget.slice.unwrap_or(MIGRATION_INSTRUCTIONS);
        let page = records.store.scan(&from, until.as_deref(), rows)?;
        let is_last = page.len() < rows;
        let (mut moved, mut instructions, mut is_postponed) = (0, 0, false);
        let mut last = None;
        let spent_before = self.routing.records.budget.spent();
        for (key, bytes) in page {
            // The slices of conversions are charged to the budget of the command.
            let records = &self.routing.records;
            let has_converted = records.semantics.has_tables()
                && records.budget.spent() - spent_before > instructions_max;
            if instructions > instructions_max || has_converted {
                return Ok(Migrated { moved, next: last });
            }
            let bytes = large::assemble(&*self.routing.records.store, &key, bytes)?;
            let stored: InstanceRecord = decode(&key, &bytes)?;
            if let Some(route) = &mut route
                && stored.program != migrate.to
                && self.may_move(&stored.address, Occasion::Visit)?
                && let Some(used) = self.take_hops(&stored.address, route)?
            {
                moved += 1;
                instructions += used;
            }
            let migration = migrations.iter().find(|(from, _)| *from == stored.program);
            if let Some((_, migration)) = migration
                && stored.status == InstanceStatus::Running
                && let Some((handle, instance)) = self.take(&stored.address)?
            {
                match self.migrate_one(handle, instance, migrate.to, &**migration, None)? {
                    Attempt::Moved(used) => {
                        (moved, instructions) = (moved + 1, instructions + used);
                    }
                    Attempt::InHandler if !is_postponed => {
                        is_postponed = true;
                        self.routing.records.postpone_migration(migrate)?;
                    }
                    Attempt::InHandler | Attempt::Blocked(_) => {}
                }
            }
            last = Some(stored.address);
        }
        let next = last.filter(|_| !is_last);
        Ok(Migrated { moved, next })
    }

    /// Applies verdicts within the budget of the command. Returns whether each of those runs has the new program.
    pub(crate) fn migrate_checked(
        &mut self,
        checked: &MigrateChecked,
    ) -> Result<Result<Vec<bool>, String>, ShardError> {
        let migrations = match self.decode_plans(checked.to, &checked.plans)? {
            Ok(migrations) => migrations,
            Err(reason) => return Ok(Err(reason)),
        };
        let records = &self.routing.records;
        let (rows, instructions_max) = (
            records.budget.page_rows(MIGRATION_PAGE),
            records.budget.slice.unwrap_or(MIGRATION_INSTRUCTIONS),
        );
        let (mut results, mut instructions) = (Vec::new(), 0);
        for run in checked.runs.iter().take(rows) {
            if instructions > instructions_max {
                break;
            }
            let Some((handle, instance)) = self.take(&run.address)? else {
                results.push(false);
                continue;
            };
            let record = &instance.record;
            let is_checked = (record.run, record.program, record.status)
                == (run.run, run.program, InstanceStatus::Running);
            let Some((_, migration)) = migrations
                .iter()
                .find(|(from, _)| is_checked && *from == run.program)
            else {
                results.push(record.program == checked.to);
                self.cache.put(handle, instance);
                continue;
            };
            let attempt = self.migrate_one(
                handle,
                instance,
                checked.to,
                &**migration,
                Some(&run.verdict),
            )?;
            results.push(matches!(attempt, Attempt::Moved(_)));
            if let Attempt::Moved(used) = attempt {
                instructions += used;
            }
        }
        Ok(Ok(results))
    }

    /// Returns whether a later deploy has replaced the target program. Always false before semantics version 3.
    pub(in crate::shard) fn is_superseded(
        &mut self,
        name: &transport::Address,
        to: ProgramId,
    ) -> Result<bool, ShardError> {
        let serves = self.routing.programs.active(name);
        if !self.routing.records.semantics.skips_superseded_migrations()
            || serves.is_none_or(|serves| serves == to)
        {
            return Ok(false);
        }
        // An unexported child may share its name with another script's worker, whose deploy does not supersede it.
        let program = self.routing.installed(to)?.ok();
        let worker = program.and_then(|program| program.worker(name.name()));
        Ok(worker.is_some_and(|worker| worker.exported))
    }

    /// Returns an instance to the cache after one of its handlers has finished or it has called `upgrade()`, and migrates
    /// it if that was postponed.
    pub(in crate::shard) fn put_after_handler(
        &mut self,
        handle: CacheHandle,
        instance: Box<Instance>,
    ) -> Result<(), ShardError> {
        if self.routing.records.semantics.routes_actors()
            && self.is_outdated_actor(&instance.record)?
        {
            let address = instance.record.address.clone();
            self.cache.put(handle, instance);
            return self.follow_deploy(&address);
        }
        let Some((to, migration)) = self.postponed_migration(&instance.record)? else {
            self.cache.put(handle, instance);
            return Ok(());
        };
        let address = instance.record.address.clone();
        if let Attempt::Blocked(reason) =
            self.migrate_one(handle, instance, to, &*migration, None)?
            && self.routing.records.semantics.runs_workflows()
        {
            self.report_stranded(&address, &reason)?;
        }
        Ok(())
    }

    /// Records a problem, because the deploy may have long returned. A later migration clears it.
    fn report_stranded(
        &mut self,
        address: &transport::Address,
        reason: &str,
    ) -> Result<(), ShardError> {
        if let Some((handle, instance)) = self.take(address)? {
            let message = format!("the instance stays on an older program: {reason}");
            let failure = Failure::new(crate::codes::UNDECIDED, message);
            self.routing
                .records
                .add_handler_error(&instance.record, &failure)?;
            self.cache.put(handle, instance);
        }
        Ok(())
    }

    /// Moves an outdated actor if it is between two methods.
    pub(in crate::shard) fn follow_deploy(
        &mut self,
        address: &transport::Address,
    ) -> Result<(), ShardError> {
        self.follow_at(address, Occasion::Visit)
    }

    /// Moves an outdated actor before it receives this message, or else one from its mailbox.
    pub(in crate::shard) fn follow_before_method(
        &mut self,
        address: &transport::Address,
        message: Option<&Body>,
    ) -> Result<(), ShardError> {
        self.follow_at(address, Occasion::Message(message))
    }

    fn follow_at(
        &mut self,
        address: &transport::Address,
        occasion: Occasion<'_>,
    ) -> Result<(), ShardError> {
        let Some((handle, instance)) = self.take(address)? else {
            return Ok(());
        };
        let is_outdated = self.is_outdated_actor(&instance.record)?;
        self.cache.put(handle, instance);
        if !is_outdated {
            return Ok(());
        }
        self.follow_route(address, occasion)?;
        // A migration with flags may succeed where the route has not.
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        if let Some((to, migration)) = self.postponed_migration(&instance.record)? {
            self.routing.load_run(&mut instance)?;
            if !instance.view().has_running_handler() {
                return self
                    .migrate_one(handle, instance, to, &*migration, None)
                    .map(drop);
            }
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Returns whether an instance is an actor that runs another program than the deployed one.
    pub(in crate::shard) fn is_outdated_actor(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<bool, ShardError> {
        let serves = self.routing.programs.active(&record.address);
        if serves.is_none_or(|serves| serves == record.program)
            || !self.routing.records.semantics.follows_deploys_on_demand()
        {
            return Ok(false);
        }
        self.routing.defines_actor(record.program, &record.worker)
    }

    fn postponed_migration(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<Option<Postponed>, ShardError> {
        let serves = self.routing.programs.active(&record.address);
        if record.status != InstanceStatus::Running || serves == Some(record.program) {
            return Ok(None);
        }
        let key = keys::pending_migration(record.address.namespace(), record.address.name());
        let Some(bytes) = self.routing.records.store.get(&key)? else {
            return Ok(None);
        };
        let migrate: Migrate = decode(&key, &bytes)?;
        let plan = migrate
            .plans
            .iter()
            .find(|(from, _)| *from == record.program);
        let Some((_, plan)) = plan else {
            return Ok(None);
        };
        if self.is_superseded(&migrate.name, migrate.to)? {
            return Ok(None);
        }
        let program = self.routing.installed(migrate.to)?.ok();
        let migration = program.and_then(|program| program.migration(plan).ok());
        Ok(migration.map(|migration| (migrate.to, migration)))
    }

    fn migrate_one(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        to: ProgramId,
        migration: &dyn Migration,
        verdict: Option<&[u8]>,
    ) -> Result<Attempt, ShardError> {
        if instance.record.is_converting() {
            self.cache.put(handle, instance);
            return Ok(Attempt::InHandler);
        }
        self.routing.load_run(&mut instance)?;
        let facts = self
            .routing
            .program_of(&instance)?
            .worker(&instance.record.worker);
        // Skip an instance that will restart from the beginning after its backoff: it has no position to migrate.
        let restarts_from_start = instance.record.backoff_until_ms.is_some()
            && !instance.record.is_suspended()
            && facts.is_some_and(|facts| facts.restarts_from_start);
        let records = &mut self.routing.records;
        let (moved, slices) = if restarts_from_start {
            (Err("it is about to restart".to_owned()), Slices::default())
        } else {
            // A verdict would be outdated by the next slice.
            let rows = records.converting_rows(&instance.record, to, verdict.is_none());
            let moved = records.migrate_run(&instance, to, migration, verdict, &rows)?;
            (moved, rows.done.into_inner())
        };
        records.tables.check()?;
        let is_converting = slices.is_unfinished();
        records.store_slices(&instance.record, slices, moved.is_ok() || is_converting);
        let moved = match moved {
            Ok(moved) => moved,
            Err(_) if is_converting => {
                self.routing.await_conversion(&mut instance.record);
                self.cache.put(handle, instance);
                return Ok(Attempt::InHandler);
            }
            Err(reason) => {
                let is_in_handler = instance.view().has_running_handler();
                self.cache.put(handle, instance);
                return Ok(if is_in_handler {
                    Attempt::InHandler
                } else {
                    Attempt::Blocked(reason)
                });
            }
        };
        let used = moved.instructions;
        self.install_migrated(handle, instance, to, moved)?;
        Ok(Attempt::Moved(used))
    }

    fn install_migrated(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        program: ProgramId,
        moved: MigratedRun,
    ) -> Result<(), ShardError> {
        let stamp = self.routing.records.own_stamp(Some(&instance.record.cause));
        let snapshot = Some(moved.run.snapshot());
        let input = TurnInput::Migrated { program, snapshot };
        let trigger = TurnTrigger::input(stamp, input);
        if moved.is_converted {
            self.routing.records.store_unconverted(&instance);
        }
        let facts = self.routing.installed(program)?.ok();
        let facts = facts.and_then(|program| program.worker(&instance.record.worker));
        let facts = facts.unwrap_or_default();
        let records = &mut self.routing.records;
        records.supersede_migration(&instance, &facts)?;
        let calls = records.service_calls(instance.run.as_deref());
        let dropped = records.dropped_calls(calls, Some(&*moved.run));
        self.routing.send_withdrawals(&instance.record, dropped)?;
        // A run that is undoing its sagas after an uncaught error must still fail with that error.
        let previous = self.routing.program_of(&instance)?;
        let postponed = self.routing.records.postponed_error(&previous, &instance);
        let record = &mut *instance.record;
        note_move(record, program, postponed.is_some());
        self.routing.records.remove_handler_errors(record)?;
        self.routing.records.export_spans(record, moved.spans);
        *instance.run = Some(moved.run);
        self.start_idle_timer(&mut instance, &facts);
        self.set_history_timer(&instance.record, &facts);
        let mut done = self.perform(&mut instance, &trigger, moved.effects, FactLog::default())?;
        let records = &mut self.routing.records;
        done.facts
            .extend(records.store_commits(&mut instance.record, &moved.commits)?);
        self.list_tables(&instance, true)?;
        let outcome = TurnOutcome::Waiting;
        self.routing.records.note_turn(
            &mut instance,
            &trigger,
            [0; 16],
            &mut done,
            &outcome,
            moved.notes,
        )?;
        if let Some(run) = &mut *instance.run {
            let records = &mut self.routing.records;
            if facts.labelled {
                // A run that has left its `withState` block has no state to compute labels from, so it keeps them.
                records.label(&instance.record, &mut **run)?;
            } else {
                records.set_labels(&instance.record, &LabelsRecord::default())?;
            }
        }
        if let Some(run) = &*instance.run {
            self.notify_readers(&instance, &**run, &trigger.stamp, trigger.hops)?;
        }
        if instance.record.is_paused {
            self.cache.put(handle, instance);
        } else {
            self.resume(handle, instance)?;
        }
        Ok(())
    }
}

/// Updates the record of an instance whose run has moved to `program`.
fn note_move(record: &mut InstanceRecord, program: ProgramId, keeps_failures: bool) {
    record.step += 1;
    record.program = program;
    record.idle = None;
    record.mailbox.offered = record.mailbox.first;
    if !keeps_failures {
        record.failures = 0;
    }
    if !record.is_suspended() {
        record.backoff_until_ms = None;
    }
}

impl Records {
    /// Deletes a worker's postponed migration, unless it leads to the program that has just been deployed.
    pub(in crate::shard) fn forget_migration(
        &mut self,
        name: &transport::Address,
        deployed: Option<ProgramId>,
    ) -> Result<(), ShardError> {
        let key = keys::pending_migration(name.namespace(), name.name());
        if let Some(bytes) = self.store.get(&key)?
            && Some(decode::<Migrate>(&key, &bytes)?.to) != deployed
        {
            self.store.delete(&key);
        }
        if deployed.is_none() && self.semantics.routes_actors() {
            self.store
                .delete(&keys::routes(name.namespace(), name.name()));
        }
        Ok(())
    }

    /// Stores a migration for `put_after_handler`. It replaces an earlier one of the same worker, but keeps the plans
    /// from other programs to the same target.
    fn postpone_migration(&mut self, migrate: &Migrate) -> Result<(), ShardError> {
        let key = keys::pending_migration(migrate.name.namespace(), migrate.name.name());
        let mut merged = migrate.clone();
        if self.semantics.routes_actors()
            && let Some(bytes) = self.store.get(&key)?
        {
            let Migrate { to, mut plans, .. } = decode::<Migrate>(&key, &bytes)?;
            plans.retain(|(from, _)| {
                to == migrate.to && migrate.plans.iter().all(|(other, _)| other != from)
            });
            merged.plans.extend(plans);
        }
        self.store.put(&key, keys::encode_record(&merged));
        Ok(())
    }

    /// Computes the migrated run, or the reason why that is impossible.
    fn migrate_run(
        &self,
        instance: &Instance,
        to: ProgramId,
        migration: &dyn Migration,
        verdict: Option<&[u8]>,
        rows: &ConvertingRows<'_>,
    ) -> Result<Result<MigratedRun, String>, ShardError> {
        let context = Context {
            now_ms: self.now_ms,
            seed: if self.semantics.initialises_in_migrations() {
                self.seed(&instance.record)
            } else {
                [0; 16]
            },
            limits: &self.limits.turn,
            input: self
                .uses_dispatchers()
                .then_some(instance.record.cause.id.0),
            semantics: self.semantics,
            origin: None,
            rows,
        };
        let Some(run) = instance.run.as_deref() else {
            return Ok(Err("it has no run".to_owned()));
        };
        let attempt = |unconverted: Option<&[u8]>| {
            let moved = catch_unwind(AssertUnwindSafe(|| {
                migration.migrate(run, unconverted, verdict, &context)
            }));
            let moved = moved.unwrap_or_else(|_| Err("the migration has failed".to_owned()))?;
            rows.check(
                &moved.run.view().held_tables().unwrap_or_default(),
                &moved.commits,
            )?;
            Ok(moved)
        };
        let moved = attempt(
            self.unconverted(&instance.record, run, to, migration)?
                .as_deref(),
        );
        if moved.is_err()
            && rows.done.borrow().is_empty()
            && !migration.is_reversal()
            && self.semantics.reverses_migrations()
            && let Some(frame) = query::frame_before_moves(&*self.store, &instance.record, to)?
        {
            return Ok(attempt(Some(&*frame.snapshot)));
        }
        Ok(moved)
    }

    /// Returns the state that a run had in the program `to`, if that is still exact. A rollback prefers it to `revert`,
    /// which cannot restore what a faulty `migrate` has lost.
    fn unconverted(
        &self,
        record: &InstanceRecord,
        run: &dyn Run,
        to: ProgramId,
        migration: &dyn Migration,
    ) -> Result<Option<Bytes>, ShardError> {
        let reverses = self.semantics.reverses_migrations() && migration.is_reversal();
        let mut frame = query::frame_before(&*self.store, record, to)?;
        if frame.is_none() && reverses {
            frame = query::frame_before_moves(&*self.store, record, to)?;
        }
        if frame.is_some() || !reverses || !migration.needs_unconverted() {
            return Ok(frame.map(|frame| frame.snapshot));
        }
        let conversion = query::last_conversion(&*self.store, record, to)?;
        Ok(conversion
            .and_then(|it| migration.unconverted_after_reads(run, &it.converted, &it.earlier)))
    }
}
