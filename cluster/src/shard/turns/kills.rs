//! Kills and cancels instances, on request of a client or a worker.

use transport::{Address, Stamp};

use crate::address::DEFAULT_KEY;
use crate::message::{Cancel, Kill, Parcel};
use crate::record::{Failure, InstanceStatus, MessageFate, TurnInput};
use crate::shard::state::cache::Instance;
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Routing, ShardError, Workers};

impl Workers {
    /// Kills a run, or discards the state that a failed run retains for the next one.
    pub(crate) fn kill(&mut self, kill: Kill) -> Result<(), ShardError> {
        let Some(target) = self.routing.resolve_instance(&kill.target)? else {
            return self.routing.nothing_to_kill(kill);
        };
        let kill = Kill { target, ..kill };
        let Some((handle, mut instance)) = self.take(&kill.target)? else {
            return self.routing.nothing_to_kill(kill);
        };
        if instance.record.status != InstanceStatus::Running {
            if !self.routing.keeps_state(&instance)? {
                self.cache.put(handle, instance);
                return self.routing.nothing_to_kill(kill);
            }
            // The watcher was already notified when the run failed.
            instance.record.watcher = None;
            instance.record.snapshot = None;
        }
        instance.record.step += 1;
        instance.record.cause = kill.stamp.clone();
        self.routing
            .fail_held_calls(&mut instance, "it was killed")?;
        let trigger = TurnTrigger::input(kill.stamp, TurnInput::Kill { from: kill.from });
        self.routing.note_kill(&mut instance, &trigger)?;
        self.end_run(&mut instance, InstanceStatus::Killed, None, None)?;
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Cancels an instance, with an optional time limit for its undos.
    pub(crate) fn cancel_within(&mut self, cancel: Cancel) -> Result<(), ShardError> {
        let Cancel { kill, within_ms } = cancel;
        let Some(target) = self.routing.resolve_instance(&kill.target)? else {
            return self.routing.nothing_to_kill(kill);
        };
        if !self.routing.records.is_home_of(&target) {
            let kill = Kill { target, ..kill };
            return self
                .routing
                .send(Parcel::Cancel(Cancel { kill, within_ms }));
        }
        if self.is_running(&target)? != Some(true) || self.is_reactive_at(&target)? {
            return self.routing.nothing_to_kill(Kill { target, ..kill });
        }
        self.cancel(&target, kill.stamp, kill.from)?;
        match within_ms {
            Some(within_ms) => self.limit_undoing(&target, within_ms),
            None => Ok(()),
        }
    }

    /// Sets the time at which a cancelled run ends even if its undos are incomplete.
    fn limit_undoing(&mut self, target: &Address, within_ms: u64) -> Result<(), ShardError> {
        let Some((handle, instance)) = self.take(target)? else {
            return Ok(());
        };
        let record = &instance.record;
        if record.status == InstanceStatus::Running
            && !self.routing.cancels_only_handlers(&instance)?
        {
            self.timers.set(
                &mut *self.routing.records.store,
                TimerKind::Overdue,
                record.slot,
                record.run_number,
                self.routing.records.now_ms.saturating_add(within_ms),
                target,
            );
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Ends a cancelled run whose time limit has expired.
    pub(crate) fn end_overdue(&mut self, target: &Address, run: u64) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(target)? else {
            return Ok(());
        };
        let record = &mut instance.record;
        if record.status != InstanceStatus::Running || record.run_number != run {
            self.cache.put(handle, instance);
            return Ok(());
        }
        let stamp = self.routing.records.own_stamp(Some(&record.cause));
        record.step += 1;
        record.cause = stamp.clone();
        let trigger = TurnTrigger::input(stamp, TurnInput::Kill { from: None });
        self.routing.note_kill(&mut instance, &trigger)?;
        self.routing.records.reject_mailbox(&mut instance)?;
        self.routing
            .fail_held_calls(&mut instance, "it was cancelled")?;
        let reason = self.routing.records.wording().undo_timed_out();
        let thrown = Failure::new(vm::CANCELLED, reason).into();
        self.end_run(&mut instance, InstanceStatus::Killed, None, Some(&thrown))?;
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Delivers a cancellation to a run, which also ends any pause, backoff or suspension.
    pub(crate) fn cancel(
        &mut self,
        target: &Address,
        stamp: Stamp,
        from: Option<Address>,
    ) -> Result<(), ShardError> {
        let Some((handle, instance)) = self.take(target)? else {
            return Ok(());
        };
        self.deliver_cancel(
            handle,
            instance,
            TurnTrigger::input(stamp, TurnInput::Cancel { from }),
        )
    }
}

impl Routing {
    /// Returns whether an instance is a class that outlives a cancellation.
    pub(in crate::shard) fn cancels_only_handlers(
        &mut self,
        instance: &Instance,
    ) -> Result<bool, ShardError> {
        let program = self.program_of(instance)?;
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        Ok(facts.class && !facts.workflow && program.rules().keeps_fields_on_cancel())
    }

    /// Resolves an address to an instance. In the shard that owns the name, an address without a key means the
    /// `default` instance of a worker without a `key` function.
    pub(crate) fn resolve_instance(
        &mut self,
        target: &Address,
    ) -> Result<Option<Address>, ShardError> {
        if target.key().is_some() || !self.records.is_home_of(target) {
            return Ok(Some(target.clone()));
        }
        let serving = self.serving(target)?;
        let is_single = serving.is_some_and(|(_, _, facts)| !facts.keyed);
        Ok(is_single
            .then(|| target.with_key(DEFAULT_KEY).ok())
            .flatten())
    }

    fn nothing_to_kill(&mut self, kill: Kill) -> Result<(), ShardError> {
        if !self.records.is_home_of(&kill.target) {
            return self.send(Parcel::Kill(kill));
        }
        let fate = MessageFate::Killed { found: false };
        self.records
            .note(&kill.stamp, kill.from, &kill.target, fate);
        Ok(())
    }
}
