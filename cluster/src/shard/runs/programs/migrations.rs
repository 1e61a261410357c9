//! Migrates running instances to another program.
//!
//! An instance is migrated completely or not at all. Afterwards its mailbox is offered again from the first message,
//! and any backoff ends, because the new program may fix the failure.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use transport::Address;

use crate::engine::{Context, Migration, Moved};
use crate::entries::command::Migrate;
use crate::entries::outcome::Migrated;
use crate::keys::{self, decode};
use crate::large;
use crate::message::ProgramId;
use crate::query;
use crate::record::{InstanceRecord, InstanceStatus, LabelsRecord, TurnInput, TurnOutcome};
use crate::shard::state::hot::{Instance, Place};
use crate::shard::turns::turn::Given;
use crate::shard::{Records, ShardError, Workers};
use crate::store::{prefix_end, successor};

/// The number of instances that one command scans.
const MOVED_PAGE: usize = 256;
/// The number of instructions after which a command migrates no further instance.
const MOVED_INSTRUCTIONS: u64 = 5_000_000;

type Ways = Vec<(ProgramId, Box<dyn Migration>)>;

impl Workers {
    /// Migrates the next page of a name's instances.
    pub(crate) fn migrate(
        &mut self,
        migrate: &Migrate,
    ) -> Result<Result<Migrated, String>, ShardError> {
        let program = match self.outbox.held(migrate.to)? {
            Ok(program) => program,
            Err(cause) => return Ok(Err(cause.message)),
        };
        let ways = migrate.plans.iter();
        let ways = ways.map(|(from, plan)| Ok((*from, program.migration(plan)?)));
        let ways: Ways = match ways.collect::<Result<_, String>>() {
            Ok(ways) => ways,
            Err(reason) => return Ok(Err(reason)),
        };
        // Include the changes of earlier commands in this entry.
        self.fold();
        let prefix = keys::instance(&migrate.name.without_key());
        let from = migrate.after.as_ref();
        let from = from.map_or_else(|| prefix.clone(), |after| successor(&keys::instance(after)));
        let until = prefix_end(&prefix);
        let records = &self.outbox.records;
        let rows = records.page_rows(MOVED_PAGE);
        let instructions_max = records.slice.unwrap_or(MOVED_INSTRUCTIONS);
        let page = records.store.scan(&from, until.as_deref(), rows)?;
        let is_last = page.len() < rows;
        let (mut moved, mut instructions) = (0, 0);
        let mut last = None;
        for (key, bytes) in page {
            if instructions > instructions_max {
                return Ok(Ok(Migrated { moved, next: last }));
            }
            let (bytes, _) = large::whole(&*self.outbox.records.store, &key, bytes)?;
            let stored: InstanceRecord = decode(&key, &bytes)?;
            let way = ways.iter().find(|(from, _)| *from == stored.program);
            if let Some((_, way)) = way
                && stored.status == InstanceStatus::Running
                && let Some(used) = self.migrate_one(&stored.address, migrate.to, &**way)?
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
        way: &dyn Migration,
    ) -> Result<Option<u64>, ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(None);
        };
        self.outbox.load_run(&mut instance)?;
        let facts = self
            .outbox
            .program_of(&instance)?
            .worker(&instance.record.worker);
        // An instance that restarts from the beginning after its backoff has no position to migrate.
        let begins_anew = instance.record.rests_until_ms.is_some()
            && facts.is_some_and(|facts| facts.restarts_from_start);
        let moved = match begins_anew {
            true => None,
            false => self.outbox.records.move_run(&instance, to, way)?,
        };
        let Some(moved) = moved else {
            self.hot.put(place, instance);
            return Ok(None);
        };
        let used = moved.instructions;
        self.arrive(place, instance, to, moved)?;
        Ok(Some(used))
    }

    fn arrive(
        &mut self,
        place: Place,
        mut instance: Box<Instance>,
        program: ProgramId,
        moved: Moved,
    ) -> Result<(), ShardError> {
        let stamp = self.outbox.records.own_stamp(Some(&instance.record.cause));
        let snapshot: Bytes = moved.run.snapshot();
        let input = TurnInput::Moved {
            program,
            snapshot: Some(snapshot),
        };
        let given = Given::input(stamp, input);
        if moved.is_converted {
            self.outbox.records.keep_unconverted(&instance);
        }
        let facts = self.outbox.held(program)?.ok();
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
        record.rests_until_ms = None;
        *instance.run = Some(moved.run);
        self.watch_idle(&mut instance, &facts.unwrap_or_default());
        let done = self.perform(&mut instance, &given, moved.effects)?;
        let outcome = TurnOutcome::Waiting;
        self.outbox.records.note_turn(
            &mut instance,
            &given,
            [0; 16],
            &done,
            &outcome,
            Vec::new(),
        )?;
        if let Some(run) = &mut *instance.run {
            let records = &mut self.outbox.records;
            match facts.is_some_and(|facts| facts.labelled) {
                // A run that has exited its state block has nothing to compute labels from, so it keeps its current
                // ones.
                true => records.label(&instance.record, &mut **run)?,
                false => records.set_labels(&instance.record, &LabelsRecord::default())?,
            }
        }
        if let Some(run) = &*instance.run {
            self.tell_readers(&instance, &**run, &given.stamp, given.hops)?;
        }
        match instance.record.is_paused {
            true => self.hot.put(place, instance),
            false => self.go_on(place, instance)?,
        }
        Ok(())
    }
}

impl Records {
    /// Computes the migrated run. Returns `None` if the migration is impossible or panics.
    fn move_run(
        &self,
        instance: &Instance,
        to: ProgramId,
        way: &dyn Migration,
    ) -> Result<Option<Moved>, ShardError> {
        let context = Context {
            now_ms: self.now_ms,
            seed: [0; 16],
            limits: &self.limits.turn,
            input: self.keeps_requests().then_some(instance.record.cause.id.0),
            semantics: self.semantics,
        };
        let Some(run) = instance.run.as_deref() else {
            return Ok(None);
        };
        let unconverted = query::frame_before(&*self.store, &instance.record, to)?;
        let unconverted = unconverted.as_ref().map(|frame| &*frame.snapshot);
        let moved = catch_unwind(AssertUnwindSafe(|| way.migrate(run, unconverted, &context)));
        Ok(moved.ok().and_then(Result::ok))
    }
}
