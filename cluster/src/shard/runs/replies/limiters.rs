//! Limiters, at which the runs of a worker with the `limit` option wait to start.
//!
//! Runs start in the order in which they reached the limiter, and release their slot however they end. After the loss
//! of a quorum the limit may be exceeded for a while, but no slot leaks and no run waits forever.

use transport::{Address, ShardId, Stamp};
use vm::{CallId, Intent};

use crate::codes;
use crate::keys::{self, decode};
use crate::message::{Body, Message, Parcel};
use crate::record::limiter::{LimitRule, Limiter, QueuedRun, RecentStarts, SlotRequest};
use crate::record::{Failure, InstanceRecord, InstanceStatus, MessageFate};
use crate::shard::state::timers::TimerKind;
use crate::shard::{Records, Routing, ShardError, Workers};

impl Workers {
    /// Handles a request for a slot, a change of the limit, or the release of a slot.
    pub(crate) fn deliver_to_limiter(&mut self, message: Message) -> Result<(), ShardError> {
        let home = self.routing.records.shard_of(&message.to);
        if home != self.routing.records.identity.shard {
            return self.routing.send_to(home, Parcel::Message(message));
        }
        let rule = LimitRule::read(&message.body);
        let group = rule.group(message.from.as_ref().unwrap_or(&message.to), &message.body);
        let at = (message.to.clone(), group);
        let mut limiter = self.routing.records.limiter(&at)?;
        match (message.intent, &message.from) {
            (Intent::Call(call), Some(from)) => {
                self.apply_rule(&at, &mut limiter, rule);
                let waiting = QueuedRun {
                    from: from.clone(),
                    call,
                    stamp: message.stamp.clone(),
                };
                self.routing
                    .records
                    .enqueue_run(&at, &mut limiter, &waiting);
                self.routing
                    .records
                    .note_message(&message, MessageFate::Waiting);
                self.routing.notify_schedule(from, &message.stamp)?;
            }
            // The run is already queued, and its worker now has a different limit.
            (Intent::Send, Some(_)) => self.apply_rule(&at, &mut limiter, rule),
            (Intent::Withdraw(call), _) => {
                self.routing.records.remove_run(&at, &mut limiter, call)?;
            }
            _ => {
                let reason = format!("{} takes no messages", message.to);
                let cause = Failure::new(codes::UNKNOWN_INSTANCE, reason);
                return self.routing.records.dead_letter(message, cause, None);
            }
        }
        self.admit_runs(&at, limiter)
    }

    /// Applies the worker's current limit, and moves the end of the rate window to match it.
    fn apply_rule(
        &mut self,
        (address, group): &(Address, u64),
        limiter: &mut Limiter,
        rule: LimitRule,
    ) {
        let every = |rule: &LimitRule| rule.starts.map(|(_, every_ms)| every_ms);
        let (before, now) = (every(&limiter.rule), every(&rule));
        limiter.rule = rule;
        if limiter.started == 0 || before == now {
            return;
        }
        let name = crate::hash::key(address.namespace(), address.name());
        let ends = |every_ms: u64| limiter.since_ms.saturating_add(every_ms);
        let store = &mut *self.routing.records.store;
        if let Some(due_ms) = before.map(ends) {
            self.timers
                .cancel(store, TimerKind::Limiter, name, *group, due_ms);
        }
        match now.map(ends) {
            Some(due_ms) => {
                self.timers
                    .set(store, TimerKind::Limiter, name, *group, due_ms, address);
            }
            None => (limiter.started, limiter.recent) = (0, RecentStarts::default()),
        }
    }

    /// Handles a rate limit's timer: drops the expired starts from the window (all, before version 4), and admits runs.
    pub(crate) fn advance_rate_window(
        &mut self,
        address: Address,
        group: u64,
    ) -> Result<(), ShardError> {
        let at = (address, group);
        let mut limiter = self.routing.records.limiter(&at)?;
        limiter.started = 0;
        if let Some((_, every_ms)) = limiter.rule.starts {
            limiter.recent.expire(self.routing.records.now_ms, every_ms);
            if let Some(oldest_ms) = limiter.recent.oldest_ms() {
                limiter.started = limiter.recent.count();
                self.count_from(&at, &mut limiter, oldest_ms, every_ms);
            }
        }
        self.admit_runs(&at, limiter)
    }

    /// Sets the timer for when the start at `since_ms` leaves the rate limit's window.
    fn count_from(
        &mut self,
        (address, group): &(Address, u64),
        limiter: &mut Limiter,
        since_ms: u64,
        every_ms: u64,
    ) {
        limiter.since_ms = since_ms;
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::Limiter,
            crate::hash::key(address.namespace(), address.name()),
            *group,
            since_ms.saturating_add(every_ms),
            address,
        );
    }

    /// Admits queued runs while there is capacity, then stores the limiter.
    fn admit_runs(&mut self, at: &(Address, u64), mut limiter: Limiter) -> Result<(), ShardError> {
        let mut is_waiting = true;
        while limiter.has_capacity() {
            let Some(waiting) = self.routing.records.dequeue_run(at)? else {
                is_waiting = false;
                break;
            };
            self.admit(at, &mut limiter, waiting)?;
        }
        self.routing.records.store_starts(at, &limiter);
        let is_idle = !is_waiting && limiter.holders.is_empty() && limiter.started == 0;
        self.routing
            .records
            .store_limiter(at, (!is_idle).then_some(&limiter));
        Ok(())
    }

    /// Admits a run by replying to its request.
    fn admit(
        &mut self,
        at: &(Address, u64),
        limiter: &mut Limiter,
        waiting: QueuedRun,
    ) -> Result<(), ShardError> {
        let (address, now_ms) = (&at.0, self.routing.records.now_ms);
        if limiter.rule.runs.is_some() {
            let records = &mut self.routing.records;
            limiter
                .holders
                .push((records.shard_of(&waiting.from), waiting.call.run));
            if records.semantics.tracks_slot_holders() {
                let holder = keys::encode_record(&waiting.from);
                records
                    .store
                    .put(&keys::slot_holder(&waiting.call.run), holder);
            }
        }
        if let Some((_, every_ms)) = limiter.rule.starts {
            if limiter.started == 0 {
                self.count_from(at, limiter, now_ms, every_ms);
            }
            limiter.started += 1;
            if self.routing.records.semantics.slides_rate_windows() {
                limiter.recent.add(now_ms, every_ms);
            }
        }
        let has_tenant = limiter.rule.by_group && self.routing.records.semantics.inherits_tenants();
        let stamp = self.routing.records.own_stamp(Some(&waiting.stamp));
        let fate = MessageFate::Acknowledged {
            answer: Some(stamp.id),
        };
        let from = Some(waiting.from.clone());
        self.routing
            .records
            .note(&waiting.stamp, from, address, fate);
        self.routing.send(Parcel::Message(Message::new(
            stamp,
            Some(address.clone()),
            waiting.from,
            limiter
                .rule
                .release_body()
                .with_tenant(has_tenant.then_some(at.1)),
            Intent::Reply(waiting.call),
        )))
    }

    /// Frees concurrency slots after a shard recovery: the slots of runs in shard `of`, or, if `of` is `None` because
    /// this shard was recovered, the slots of all runs in other shards.
    pub(in crate::shard) fn free_lost_slots(
        &mut self,
        of: Option<ShardId>,
    ) -> Result<(), ShardError> {
        let here = self.routing.records.identity.shard;
        for (key, bytes) in crate::shard::scan_all(&*self.routing.records.store, keys::LIMITER)? {
            let (at, _): ((Address, u64), Limiter) = decode(&key, &bytes)?;
            let mut limiter = self.routing.records.limiter(&at)?;
            let is_lost = |(shard, _): &mut (ShardId, [u8; 16])| match of {
                Some(recovered) => *shard == recovered,
                None => *shard != here,
            };
            for (_, run) in limiter.holders.extract_if(.., is_lost) {
                self.routing.records.remove_holder(&run);
            }
            self.admit_runs(&at, limiter)?;
        }
        // The recovery may also have lost a limiter's notification that a schedule is waiting for.
        self.routing.resume_due_runs()
    }

    /// Resends slot requests to the limiters in shard `of`, or in all other shards, because a recovery may have lost a
    /// request or its reply.
    pub(in crate::shard) fn repeat_slot_requests(
        &mut self,
        of: Option<ShardId>,
    ) -> Result<(), ShardError> {
        let here = self.routing.records.identity.shard;
        for (key, bytes) in
            crate::shard::scan_all(&*self.routing.records.store, keys::SLOT_REQUEST)?
        {
            let request: SlotRequest = decode(&key, &bytes)?;
            let (limiter, _, requester, call) = &request;
            let home = self.routing.records.shard_of(limiter);
            // A limiter in this shard was recovered together with the run, so nothing was lost between them.
            if home == here || of.is_some_and(|shard| shard != home) {
                continue;
            }
            let Some((handle, mut instance)) = self.take(requester)? else {
                continue;
            };
            if instance.record.status == InstanceStatus::Running {
                self.routing.load_run(&mut instance)?;
            }
            let is_waiting = instance.view().awaits(*call);
            let cause = instance.record.cause.clone();
            self.cache.put(handle, instance);
            if is_waiting {
                self.routing.repeat_slot_request(&cause, &request)?;
            }
        }
        Ok(())
    }

    /// Returns whether the run that a limiter admitted is still running.
    pub(super) fn awaits_slot(
        &mut self,
        instance: &Address,
        call: CallId,
    ) -> Result<bool, ShardError> {
        let Some((handle, instance)) = self.take(instance)? else {
            return Ok(false);
        };
        let record = &instance.record;
        let is_waiting = record.status == InstanceStatus::Running && record.run.0 == call.run;
        self.cache.put(handle, instance);
        Ok(is_waiting)
    }
}

impl Routing {
    /// Withdraws a slot request and resends it, so that the run counts once even if the limiter had the request.
    fn repeat_slot_request(
        &mut self,
        cause: &Stamp,
        (limiter, body, requester, call): &SlotRequest,
    ) -> Result<(), ShardError> {
        for intent in [Intent::Withdraw(*call), Intent::Call(*call)] {
            let stamp = self.records.own_stamp(Some(cause));
            self.send(Parcel::Message(Message::new(
                stamp,
                Some(requester.clone()),
                limiter.clone(),
                body.clone(),
                intent,
            )))?;
        }
        Ok(())
    }

    /// Releases a slot that no run is waiting for.
    pub(super) fn release_unused_slot(
        &mut self,
        call: CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let Some(limiter) = message.from else {
            return Ok(());
        };
        let stamp = self.records.own_stamp(Some(&message.stamp));
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(message.to),
            limiter,
            message.body,
            Intent::Withdraw(call),
        )))
    }

    /// Releases the slot of a run that ends or restarts.
    pub(crate) fn release_slot(&mut self, record: &InstanceRecord) -> Result<(), ShardError> {
        let key = keys::slot_request(record.slot);
        let Some(bytes) = self.records.store.get(&key)? else {
            return Ok(());
        };
        let (limiter, body, _, _): SlotRequest = decode(&key, &bytes)?;
        self.records.store.delete(&key);
        let stamp = self.records.own_stamp(Some(&record.cause));
        let run = record.run.0;
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(record.address.clone()),
            limiter,
            body,
            Intent::Withdraw(CallId { run, number: 0 }),
        )))
    }
}

impl Records {
    /// Stores a run's request for a slot.
    pub(crate) fn store_slot_request(
        &mut self,
        instance: &InstanceRecord,
        limiter: &Address,
        body: &Body,
    ) {
        // The slot request is always the run's first call, which has number 0.
        let (run, number) = (instance.run.0, 0);
        let call = CallId { run, number };
        let bytes = keys::encode_record(&(limiter, body, &instance.address, call));
        self.meta.link(keys::SLOT_REQUEST, &bytes);
        self.store.put(&keys::slot_request(instance.slot), bytes);
    }

    fn limiter(&self, (address, group): &(Address, u64)) -> Result<Limiter, ShardError> {
        let key = keys::limiter(address, *group);
        let Some(bytes) = self.store.get(&key)? else {
            return Ok(Limiter::default());
        };
        let (_, mut limiter): ((Address, u64), Limiter) = decode(&key, &bytes)?;
        if self.semantics.slides_rate_windows() && limiter.started > 0 {
            let key = keys::limiter_starts(address, *group);
            let recent = self.store.get(&key)?.map(|bytes| decode(&key, &bytes));
            let mut recent: RecentStarts = recent.transpose()?.unwrap_or_default();
            recent.adopt(&limiter);
            limiter.recent = recent;
            limiter.has_stored_starts = true;
        }
        Ok(limiter)
    }

    fn remove_holder(&mut self, run: &[u8; 16]) {
        if self.semantics.tracks_slot_holders() {
            self.store.delete(&keys::slot_holder(run));
        }
    }

    fn store_starts(&mut self, (address, group): &(Address, u64), limiter: &Limiter) {
        let key = keys::limiter_starts(address, *group);
        if limiter.recent.oldest_ms().is_some() {
            let bytes = keys::encode_record(&limiter.recent);
            self.meta.link(keys::LIMITER_STARTS, &bytes);
            self.store.put(&key, bytes);
        } else if limiter.has_stored_starts {
            self.store.delete(&key);
        }
    }

    fn store_limiter(&mut self, (address, group): &(Address, u64), limiter: Option<&Limiter>) {
        let key = keys::limiter(address, *group);
        match limiter {
            Some(limiter) => {
                let bytes = keys::encode_record(&((address, group), limiter));
                self.meta.link(keys::LIMITER, &bytes);
                self.store.put(&key, bytes);
            }
            None => self.store.delete(&key),
        }
    }

    fn enqueue_run(
        &mut self,
        (address, group): &(Address, u64),
        limiter: &mut Limiter,
        waiting: &QueuedRun,
    ) {
        let key = keys::limiter_queue(address, *group, limiter.next);
        self.store.put_new(&key, keys::encode_record(waiting));
        limiter.next += 1;
    }

    /// Removes and returns the run that has waited longest.
    fn dequeue_run(&mut self, at: &(Address, u64)) -> Result<Option<QueuedRun>, ShardError> {
        let (from, until) = range(at);
        let first = self.store.scan(&from, Some(&until), 1)?;
        let Some((key, bytes)) = first.into_iter().next() else {
            return Ok(None);
        };
        self.store.delete(&key);
        Ok(Some(decode(&key, &bytes)?))
    }

    /// Removes an ended run from the slot holders or from the queue.
    fn remove_run(
        &mut self,
        at: &(Address, u64),
        limiter: &mut Limiter,
        call: CallId,
    ) -> Result<(), ShardError> {
        const PAGE: usize = 1000;
        if let Some(index) = limiter.holders.iter().position(|(_, run)| *run == call.run) {
            limiter.holders.remove(index);
            self.remove_holder(&call.run);
            return Ok(());
        }
        let (mut from, until) = range(at);
        loop {
            let page = self.store.scan(&from, Some(&until), PAGE)?;
            for (key, bytes) in &page {
                let waiting: QueuedRun = decode(key, bytes)?;
                if waiting.call.run == call.run {
                    self.store.delete(key);
                    return Ok(());
                }
            }
            match page.last() {
                Some((key, _)) if page.len() == PAGE => from = crate::store::successor(key),
                _ => return Ok(()),
            }
        }
    }
}

fn range((address, group): &(Address, u64)) -> (Vec<u8>, Vec<u8>) {
    let key = |number| keys::limiter_queue(address, *group, number);
    (key(0), key(u64::MAX))
}
