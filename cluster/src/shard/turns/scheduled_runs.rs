//! Tracks the active runs of a schedule in the shard that owns its name, for `overlap: "skip"` and ordered starts.
//!
//! A run is started like a called child, so the schedule is notified however it ends, even if it cannot start.
//!
//! Runs for different times live in different shards, so they could reach the limiter of a worker with `limit` in any
//! order. Such runs are therefore started one by one, each after the previous run has been queued or has ended. The runs
//! of missed times are started in the same way.

use serde::{Deserialize, Serialize};
use transport::{Address, ShardId, Stamp};
use vm::schedule::tick_name;
use vm::{CallId, Intent};

use crate::entries::action::Action;
use crate::keys::{self, decode};
use crate::message::{Body, ChildCall, Message, Parcel, ProgramId, Spawn};
use crate::query::{schedule_is_paused, scheduled_run};
use crate::record::MissReason;
use crate::shard::{Records, Routing, ShardError, Workers};

/// The run id in the calls of schedules. Real run ids are hashes, so none equals it.
const SCHEDULE_RUN: [u8; 16] = *b"troupe/schedules";

/// A reserved time, in keys and call ids, for the run that was started but has not yet reached its limiter.
const IN_TRANSIT: u64 = 0;

/// The longest wait for a started run to reach its limiter before the next run starts. Checked when a run becomes due.
const TRANSIT_MS_MAX: u64 = 60_000;

/// The longest wait for the run of a missed time before the next starts. It is shorter than any interval of a schedule, so
/// that one with long runs catches up too.
const CATCH_UP_MS_MAX: u64 = 10_000;

/// A scheduled run that waits to be started, or was started and has not yet reached its limiter.
#[derive(Serialize, Deserialize)]
struct DueRun {
    run: Address,
    program: ProgramId,
    /// When the run became due or was started, in milliseconds of shard time.
    since_ms: u64,
}

pub(in crate::shard) fn is_schedule_call(call: CallId) -> bool {
    call.run == SCHEDULE_RUN
}

impl Routing {
    /// Returns whether a time is skipped because another run is active.
    pub(super) fn skips_for_overlap(
        &mut self,
        name: &Address,
        time_ms: u64,
    ) -> Result<bool, ShardError> {
        let active = scheduled_run(&*self.records.store, name)?;
        let (Ok(run), Some(active)) = (name.with_key(tick_name(time_ms)), active) else {
            return Ok(false);
        };
        if self.records.observed {
            self.records.actions.push(Action::Skipped { run, active });
        }
        Ok(true)
    }

    /// Queues the run of a missed time behind those of earlier times.
    pub(super) fn catch_up(
        &mut self,
        name: &Address,
        program: ProgramId,
        time_ms: u64,
    ) -> Result<(), ShardError> {
        if let Ok(run) = name.with_key(tick_name(time_ms)) {
            self.records.store_due(run, program, time_ms);
        }
        if self.records.is_catching_up(name)? {
            return Ok(());
        }
        self.start_next_due(name)
    }

    /// Starts the next missed run if the previous one takes too long. Returns when to check again.
    pub(super) fn continue_catching_up(
        &mut self,
        name: &Address,
    ) -> Result<Option<u64>, ShardError> {
        if !self.records.semantics.remembers_scheduled_times() {
            return Ok(None);
        }
        while let Some(due) = self.records.in_transit(name)?
            && !self.starts_in_order(name, due.program)?
        {
            let until_ms = due.since_ms + CATCH_UP_MS_MAX;
            if self.records.now_ms < until_ms {
                return Ok(Some(until_ms));
            }
            self.start_next_due(name)?;
        }
        Ok(None)
    }

    /// Starts the run for a scheduled time, unless that run already exists.
    pub(in crate::shard) fn start_scheduled(
        &mut self,
        name: &Address,
        program: ProgramId,
        time_ms: u64,
    ) -> Result<(), ShardError> {
        let Ok(run) = name.with_key(tick_name(time_ms)) else {
            return Ok(());
        };
        let key = keys::scheduled(name, time_ms);
        if self.records.store.get(&key)?.is_some() {
            return Ok(());
        }
        if !self.starts_in_order(name, program)? {
            return self.start_watched(run, program, time_ms);
        }
        self.records.store_due(run, program, time_ms);
        let in_transit = self.records.in_transit(name)?;
        if in_transit.is_some_and(|due| self.records.now_ms < due.since_ms + TRANSIT_MS_MAX) {
            Ok(())
        } else {
            self.start_next_due(name)
        }
    }

    /// Returns whether the runs of a schedule must reach their limiter in time order.
    pub(super) fn starts_in_order(
        &mut self,
        name: &Address,
        program: ProgramId,
    ) -> Result<bool, ShardError> {
        Ok(self.records.semantics.orders_scheduled_runs()
            && self
                .installed(program)?
                .is_ok_and(|program| program.is_limited(name.name())))
    }

    /// Starts the oldest due run, and records it as the run that is on its way to the limiter.
    fn start_next_due(&mut self, name: &Address) -> Result<(), ShardError> {
        let from = keys::due_run(name, IN_TRANSIT + 1);
        let until = keys::due_run(name, u64::MAX);
        while let Some((key, bytes)) = self.records.store.scan(&from, Some(&until), 1)?.pop() {
            self.records.store.delete(&key);
            let (due, time_ms): (DueRun, _) = (decode(&key, &bytes)?, keys::number_of(&key)?);
            let is_missed = self.records.semantics.remembers_scheduled_times()
                && !self.starts_in_order(name, due.program)?;
            let program = if is_missed {
                self.claim_missed(name, time_ms)?
            } else {
                Some(due.program)
            };
            if let Some(program) = program {
                self.records.store_due(due.run.clone(), program, IN_TRANSIT);
                return self.start_watched(due.run, program, time_ms);
            }
        }
        self.records.store.delete(&keys::due_run(name, IN_TRANSIT));
        Ok(())
    }

    /// Returns the program for the run of a missed time, unless a pause, a deploy or a backfill has come in between.
    fn claim_missed(
        &mut self,
        name: &Address,
        time_ms: u64,
    ) -> Result<Option<ProgramId>, ShardError> {
        let Some((program, schedule)) = self.schedule_of(name)? else {
            return Ok(None);
        };
        let records = &mut self.records;
        if schedule_is_paused(&*records.store, name)? {
            records.note_missed(name, &schedule, time_ms..=time_ms, MissReason::Paused)?;
            return Ok(None);
        }
        Ok(records
            .claim_time(name, &schedule, time_ms)?
            .then_some(program))
    }

    /// Starts the next due runs without waiting for limiters, whose notifications may have been lost in a recovery.
    pub(in crate::shard) fn resume_due_runs(&mut self) -> Result<(), ShardError> {
        for (key, bytes) in crate::shard::scan_all(&*self.records.store, keys::DUE_RUN)? {
            if keys::number_of(&key)? == IN_TRANSIT {
                let due: DueRun = decode(&key, &bytes)?;
                self.start_next_due(&due.run.without_key())?;
            }
        }
        Ok(())
    }

    /// Notifies a worker's schedule that the limiter has queued `run`, so that the next due run can start. Does nothing
    /// unless the run's key is a timestamp, as the keys of scheduled runs are.
    pub(in crate::shard) fn notify_schedule(
        &mut self,
        run: &Address,
        cause: &Stamp,
    ) -> Result<(), ShardError> {
        let is_time = |key: &str| key.len() == "1970-01-01T00:00:00Z".len() && key.ends_with('Z');
        if !(self.records.semantics.orders_scheduled_runs() && run.key().is_some_and(is_time)) {
            return Ok(());
        }
        let stamp = self.records.own_stamp(Some(cause));
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(run.clone()),
            to: run.without_key(),
            program: None,
            hops: 0,
            body: Body::default(),
            intent: Intent::Reply(CallId {
                run: SCHEDULE_RUN,
                number: IN_TRANSIT,
            }),
        }))
    }

    /// Starts a scheduled run as a call, so that the schedule is notified when the run ends.
    fn start_watched(
        &mut self,
        child: Address,
        program: ProgramId,
        time_ms: u64,
    ) -> Result<(), ShardError> {
        let name = child.without_key();
        self.records.store_scheduled(&child, time_ms);
        let spawn = Spawn {
            watcher: Some(name),
            config: self.records.scheduled_config(&child),
            ..self.root(child, program)
        };
        let call = CallId {
            run: SCHEDULE_RUN,
            number: time_ms,
        };
        self.send(Parcel::Call(ChildCall { spawn, call }))
    }
}

impl Workers {
    /// Handles the notice that a scheduled run has ended, could not start, or is queued at its limiter.
    pub(super) fn scheduled_ended(
        &mut self,
        call: CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let home = self.routing.records.shard_of(&message.to);
        if home != self.routing.records.identity.shard {
            return self.routing.send_to(home, Parcel::Message(message));
        }
        if call.number != IN_TRANSIT {
            let key = keys::scheduled(&message.to, call.number);
            self.routing.records.store.delete(&key);
        }
        match self.routing.records.in_transit(&message.to)? {
            Some(due) if Some(&due.run) == message.from.as_ref() => {
                self.routing.start_next_due(&message.to)
            }
            _ => Ok(()),
        }
    }
}

impl Records {
    fn store_due(&mut self, run: Address, program: ProgramId, time_ms: u64) {
        let key = keys::due_run(&run, time_ms);
        let since_ms = self.now_ms;
        let bytes = keys::encode_record(&DueRun {
            run,
            program,
            since_ms,
        });
        self.meta.link(keys::DUE_RUN, &bytes);
        self.store.put(&key, bytes);
    }

    pub(super) fn is_catching_up(&self, name: &Address) -> Result<bool, ShardError> {
        Ok(self.in_transit(name)?.is_some())
    }

    fn in_transit(&self, name: &Address) -> Result<Option<DueRun>, ShardError> {
        let key = keys::due_run(name, IN_TRANSIT);
        let due = self.store.get(&key)?.map(|bytes| decode(&key, &bytes));
        Ok(due.transpose()?)
    }

    fn store_scheduled(&mut self, run: &Address, time_ms: u64) {
        let bytes = keys::encode_record(run);
        self.meta.link(keys::SCHEDULED, &bytes);
        self.store.put(&keys::scheduled(run, time_ms), bytes);
    }

    pub(in crate::shard) fn pause_schedule(&mut self, name: &Address) {
        let bytes = keys::encode_record(name);
        self.meta.link(keys::PAUSED_SCHEDULE, &bytes);
        self.store.put(&keys::paused_schedule(name), bytes);
    }

    pub(in crate::shard) fn resume_schedule(&mut self, name: &Address) -> Result<(), ShardError> {
        let key = keys::paused_schedule(name);
        if self.store.get(&key)?.is_some() {
            self.store.delete(&key);
        }
        Ok(())
    }

    /// Stops tracking scheduled runs after a recovery: those in shard `of`, or all if this shard was recovered.
    pub(in crate::shard) fn untrack_scheduled(
        &mut self,
        of: Option<ShardId>,
    ) -> Result<(), ShardError> {
        for (key, bytes) in crate::shard::scan_all(&*self.store, keys::SCHEDULED)? {
            let run: Address = decode(&key, &bytes)?;
            if of.is_none_or(|shard| shard == self.shard_of(&run)) {
                self.store.delete(&key);
            }
        }
        Ok(())
    }
}
