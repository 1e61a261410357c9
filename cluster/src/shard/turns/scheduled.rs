//! Runs of a schedule whose ends its name's home waits for: with `overlap: "skip"` a time starts none while one works.
//!
//! Before it: `schedules`. After it: a start whose end is the reply to a call, as for children (`runs::answers::called`).
//! Guarantees: whatever ends a run makes room for the next one, and so does a run that could not be started.
//! Leaves to others: which times are due.
//!
//! The runs of different times live in different shards, so they would reach the gate of a `limit` in any order. If the
//! worker has one, its due runs are started one by one: each when the gate has queued the one before, or that has ended.

use serde::{Deserialize, Serialize};
use transport::{Address, ShardId, Stamp};
use vm::schedule::tick_name;
use vm::{CallId, Intent};

use crate::entries::action::Action;
use crate::keys::{self, decode};
use crate::message::{Body, Called, Message, Parcel, ProgramId, Spawn};
use crate::query::scheduled_run;
use crate::shard::{Outbox, Records, ShardError, Workers};

/// Stands for the run that calls, in the calls of schedules. Ids of runs are hashes, so none is equal.
const CLOCK: [u8; 16] = *b"troupe/schedules";

/// Stands for the run that is on its way to the gate, in keys and calls. No schedule has this time.
const IN_TRANSIT: u64 = 0;

/// How long the next due run waits for the one in transit at most, if something else makes it look.
const TRANSIT_MS_MAX: u64 = 60_000;

/// A run that waits to be started, or is in transit.
#[derive(Serialize, Deserialize)]
struct DueRun {
    run: Address,
    program: ProgramId,
    /// When it became due, or was started.
    since_ms: u64,
}

/// Whether a call is that of a schedule.
pub(in crate::shard) fn is_of_clock(call: CallId) -> bool {
    call.run == CLOCK
}

impl Outbox {
    /// Starts the run of a time. Returns false if it is skipped because that of another time works.
    pub(super) fn start_alone(
        &mut self,
        name: &Address,
        program: ProgramId,
        time_ms: u64,
    ) -> Result<bool, ShardError> {
        let Ok(child) = name.with_key(tick_name(time_ms)) else {
            return Ok(true);
        };
        if let Some(works) = scheduled_run(&*self.records.store, name)? {
            if self.records.observed {
                let left_out = Action::LeftOut { run: child, works };
                self.records.actions.push(left_out);
            }
            return Ok(false);
        }
        self.start_scheduled(name, program, time_ms)?;
        Ok(true)
    }

    /// Starts the run of a time, unless there is one.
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
        self.records.keep_due(run, program, time_ms);
        let in_transit = self.records.in_transit(name)?;
        match in_transit.is_some_and(|due| self.records.now_ms < due.since_ms + TRANSIT_MS_MAX) {
            true => Ok(()),
            false => self.start_next_due(name),
        }
    }

    /// Whether the runs of a schedule have to reach the gate of its worker in the order of their times.
    pub(super) fn starts_in_order(
        &mut self,
        name: &Address,
        program: ProgramId,
    ) -> Result<bool, ShardError> {
        Ok(self.records.orders_scheduled_runs()
            && self
                .held(program)?
                .is_ok_and(|program| program.is_limited(name.name())))
    }

    /// Starts the oldest due run, in place of the one that was in transit.
    fn start_next_due(&mut self, name: &Address) -> Result<(), ShardError> {
        let store = &mut *self.records.store;
        let (from, until) = (
            keys::due_run(name, IN_TRANSIT + 1),
            keys::due_run(name, u64::MAX),
        );
        let Some((key, bytes)) = store.scan(&from, Some(&until), 1)?.pop() else {
            store.delete(&keys::due_run(name, IN_TRANSIT));
            return Ok(());
        };
        store.delete(&key);
        let due: DueRun = decode(&key, &bytes)?;
        self.records
            .keep_due(due.run.clone(), due.program, IN_TRANSIT);
        self.start_watched(due.run, due.program, keys::number_of(&key)?)
    }

    /// Waits for no run in transit any more. After the loss of a quorum its notification may never arrive.
    pub(in crate::shard) fn resume_due_runs(&mut self) -> Result<(), ShardError> {
        for (key, bytes) in crate::shard::scan_all(&*self.records.store, keys::DUE_RUN)? {
            if keys::number_of(&key)? == IN_TRANSIT {
                let due: DueRun = decode(&key, &bytes)?;
                self.start_next_due(&due.run.without_key())?;
            }
        }
        Ok(())
    }

    /// A gate has queued a run. If its key is a time, notifies the schedule that may have started it.
    pub(in crate::shard) fn notify_schedule(
        &mut self,
        run: &Address,
        cause: &Stamp,
    ) -> Result<(), ShardError> {
        let is_time = |key: &str| key.len() == "1970-01-01T00:00:00Z".len() && key.ends_with('Z');
        if !(self.records.orders_scheduled_runs() && run.key().is_some_and(is_time)) {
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
            intent: Intent::Answer(CallId {
                run: CLOCK,
                number: IN_TRANSIT,
            }),
        }))
    }

    /// Starts a run whose end the schedule is notified of.
    fn start_watched(
        &mut self,
        child: Address,
        program: ProgramId,
        time_ms: u64,
    ) -> Result<(), ShardError> {
        let name = child.without_key();
        self.records.keep_scheduled(&child, time_ms);
        let spawn = Spawn {
            watcher: Some(name),
            ..self.root(child, program)
        };
        let call = CallId {
            run: CLOCK,
            number: time_ms,
        };
        self.send(Parcel::Call(Called { spawn, call }))
    }
}

impl Workers {
    /// The run of a time has ended, could not be started, or is queued at its gate.
    pub(super) fn scheduled_ended(
        &mut self,
        call: CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let home = self.outbox.records.shard_of(&message.to);
        if home != self.outbox.records.identity.shard {
            return self.outbox.send_to(home, &Parcel::Message(message));
        }
        if call.number != IN_TRANSIT {
            let key = keys::scheduled(&message.to, call.number);
            self.outbox.records.store.delete(&key);
        }
        match self.outbox.records.in_transit(&message.to)? {
            Some(due) if Some(&due.run) == message.from.as_ref() => {
                self.outbox.start_next_due(&message.to)
            }
            _ => Ok(()),
        }
    }
}

impl Records {
    fn orders_scheduled_runs(&self) -> bool {
        vm::semantics::orders_scheduled_runs(self.semantics)
    }

    fn keep_due(&mut self, run: Address, program: ProgramId, time_ms: u64) {
        let (key, since_ms) = (keys::due_run(&run, time_ms), self.now_ms);
        let bytes = keys::encode_record(&DueRun {
            run,
            program,
            since_ms,
        });
        self.meta.link(keys::DUE_RUN, &bytes);
        self.store.put(&key, bytes);
    }

    fn in_transit(&self, name: &Address) -> Result<Option<DueRun>, ShardError> {
        let key = keys::due_run(name, IN_TRANSIT);
        let due = self.store.get(&key)?.map(|bytes| decode(&key, &bytes));
        Ok(due.transpose()?)
    }

    fn keep_scheduled(&mut self, run: &Address, time_ms: u64) {
        let bytes = keys::encode_record(run);
        self.meta.link(keys::SCHEDULED, &bytes);
        self.store.put(&keys::scheduled(run, time_ms), bytes);
    }

    /// The times of a schedule start no runs from now on.
    pub(in crate::shard) fn pause_schedule(&mut self, name: &Address) {
        let bytes = keys::encode_record(name);
        self.meta.link(keys::PAUSED_SCHEDULE, &bytes);
        self.store.put(&keys::paused_schedule(name), bytes);
    }

    /// They do again.
    pub(in crate::shard) fn resume_schedule(&mut self, name: &Address) -> Result<(), ShardError> {
        let key = keys::paused_schedule(name);
        if self.store.get(&key)?.is_some() {
            self.store.delete(&key);
        }
        Ok(())
    }

    /// Waits for no run of a shard that may have forgotten it, or of any shard where this one may have forgotten an end.
    pub(in crate::shard) fn forget_scheduled(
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
