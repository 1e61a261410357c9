//! Limiters, at which the runs of a worker with the `limit` option wait to start.
//!
//! Runs start in the order in which they reached the limiter, and release their slot however they end. After the loss
//! of a quorum the limit may be exceeded for a while, but no slot leaks and no run waits forever.

use transport::{Address, ShardId, Stamp};
use vm::{CallId, Intent};

use crate::codes;
use crate::keys::{self, decode};
use crate::message::{Body, Message, Parcel};
use crate::record::gate::{Gate, Question, RecentStarts, Rule, Waiting};
use crate::record::{Failure, InstanceRecord, InstanceStatus, MessageFate};
use crate::shard::state::timers::TimerKind;
use crate::shard::{Outbox, Records, ShardError, Workers};

impl Workers {
    /// Handles a request for a slot, a change of the limit, or the release of a slot.
    pub(crate) fn at_gate(&mut self, message: Message) -> Result<(), ShardError> {
        let home = self.outbox.records.shard_of(&message.to);
        if home != self.outbox.records.identity.shard {
            return self.outbox.send_to(home, &Parcel::Message(message));
        }
        let rule = Rule::read(&message.body);
        let group = rule.group(message.from.as_ref().unwrap_or(&message.to));
        let at = (message.to.clone(), group);
        let mut gate = self.outbox.records.gate(&at)?;
        match (message.intent, &message.from) {
            (Intent::Ask(call), Some(from)) => {
                self.take_rule(&at, &mut gate, rule);
                let waiting = Waiting {
                    from: from.clone(),
                    call,
                    stamp: message.stamp.clone(),
                };
                self.outbox.records.wait_at(&at, &mut gate, &waiting);
                self.outbox
                    .records
                    .note_message(&message, MessageFate::Waiting);
                self.outbox.notify_schedule(from, &message.stamp)?;
            }
            // The run is already queued, and its worker now has a different limit.
            (Intent::Tell, Some(_)) => self.take_rule(&at, &mut gate, rule),
            (Intent::Withdraw(call), _) => self.outbox.records.leave_gate(&at, &mut gate, call)?,
            _ => {
                let what = format!("{} takes no messages", message.to);
                let cause = Failure::new(codes::UNKNOWN_INSTANCE, what);
                return self.outbox.records.dead_letter(message, cause, None);
            }
        }
        self.open_gate(&at, gate)
    }

    /// Applies the worker's current limit, and moves the end of the rate window to match it.
    fn take_rule(&mut self, (address, group): &(Address, u64), gate: &mut Gate, rule: Rule) {
        let every = |rule: &Rule| rule.starts.map(|(_, every_ms)| every_ms);
        let (before, now) = (every(&gate.rule), every(&rule));
        gate.rule = rule;
        if gate.begun == 0 || before == now {
            return;
        }
        let name = crate::hash::key(address.namespace(), address.name());
        let ends = |every_ms: u64| gate.since_ms.saturating_add(every_ms);
        let store = &mut *self.outbox.records.store;
        if let Some(due_ms) = before.map(ends) {
            self.timers
                .cancel(store, TimerKind::Gate, name, *group, due_ms);
        }
        match now.map(ends) {
            Some(due_ms) => {
                self.timers
                    .set(store, TimerKind::Gate, name, *group, due_ms, address);
            }
            None => (gate.begun, gate.recent) = (0, RecentStarts::default()),
        }
    }

    /// The oldest start has left the window of a rate limit. Before version 4 the window was fixed, and all starts left it.
    pub(crate) fn gate_time(&mut self, address: Address, group: u64) -> Result<(), ShardError> {
        let at = (address, group);
        let mut gate = self.outbox.records.gate(&at)?;
        gate.begun = 0;
        if let Some((_, every_ms)) = gate.rule.starts {
            gate.recent.expire(self.outbox.records.now_ms, every_ms);
            if let Some(oldest_ms) = gate.recent.oldest_ms() {
                gate.begun = gate.recent.count();
                self.count_from(&at, &mut gate, oldest_ms, every_ms);
            }
        }
        self.open_gate(&at, gate)
    }

    /// Sets the timer for when a start leaves the window.
    fn count_from(
        &mut self,
        (address, group): &(Address, u64),
        gate: &mut Gate,
        since_ms: u64,
        every_ms: u64,
    ) {
        gate.since_ms = since_ms;
        self.timers.set(
            &mut *self.outbox.records.store,
            TimerKind::Gate,
            crate::hash::key(address.namespace(), address.name()),
            *group,
            since_ms.saturating_add(every_ms),
            address,
        );
    }

    /// Admits queued runs while there is capacity, then stores the limiter.
    fn open_gate(&mut self, at: &(Address, u64), mut gate: Gate) -> Result<(), ShardError> {
        let mut waits = true;
        while gate.has_room() {
            let Some(waiting) = self.outbox.records.first_at(at)? else {
                waits = false;
                break;
            };
            self.begin_at(at, &mut gate, waiting)?;
        }
        self.outbox.records.keep_starts(at, &gate);
        let is_idle = !waits && gate.inside.is_empty() && gate.begun == 0;
        self.outbox
            .records
            .keep_gate(at, (!is_idle).then_some(&gate));
        Ok(())
    }

    /// Admits a run by replying to its request.
    fn begin_at(
        &mut self,
        at: &(Address, u64),
        gate: &mut Gate,
        waiting: Waiting,
    ) -> Result<(), ShardError> {
        let (address, now_ms) = (&at.0, self.outbox.records.now_ms);
        if gate.rule.runs.is_some() {
            let records = &mut self.outbox.records;
            gate.inside
                .push((records.shard_of(&waiting.from), waiting.call.run));
            if records.names_holders() {
                let holder = keys::encode_record(&waiting.from);
                records
                    .store
                    .put(&keys::slot_holder(&waiting.call.run), holder);
            }
        }
        if let Some((_, every_ms)) = gate.rule.starts {
            if gate.begun == 0 {
                self.count_from(at, gate, now_ms, every_ms);
            }
            gate.begun += 1;
            if self.outbox.records.slides_windows() {
                gate.recent.add(now_ms, every_ms);
            }
        }
        let stamp = self.outbox.records.own_stamp(Some(&waiting.stamp));
        let fate = MessageFate::Acknowledged {
            answer: Some(stamp.id),
        };
        let from = Some(waiting.from.clone());
        self.outbox
            .records
            .note(&waiting.stamp, from, address, fate);
        self.outbox.send(Parcel::Message(Message {
            stamp,
            from: Some(address.clone()),
            to: waiting.from,
            program: None,
            hops: 0,
            body: gate.rule.place(),
            intent: Intent::Answer(waiting.call),
        }))
    }

    /// Frees slots after a recovery: those of runs in the recovered shard, or those of all remote runs if this shard
    /// was recovered.
    pub(in crate::shard) fn forget_places(
        &mut self,
        of: Option<ShardId>,
    ) -> Result<(), ShardError> {
        let here = self.outbox.records.identity.shard;
        for (key, bytes) in crate::shard::scan_all(&*self.outbox.records.store, keys::GATE)? {
            let (at, _): ((Address, u64), Gate) = decode(&key, &bytes)?;
            let mut gate = self.outbox.records.gate(&at)?;
            let is_forgotten = |(shard, _): &mut (ShardId, [u8; 16])| match of {
                Some(forgetful) => *shard == forgetful,
                None => *shard != here,
            };
            for (_, run) in gate.inside.extract_if(.., is_forgotten) {
                self.outbox.records.forget_holder(&run);
            }
            self.open_gate(&at, gate)?;
        }
        // A notification that a schedule waits for may be lost as well.
        self.outbox.resume_due_runs()
    }

    /// Repeats the slot requests to the limiters of one other shard, or of all, because a request or its reply may be
    /// lost.
    pub(in crate::shard) fn ask_gates_again(
        &mut self,
        of: Option<ShardId>,
    ) -> Result<(), ShardError> {
        let here = self.outbox.records.identity.shard;
        for (key, bytes) in crate::shard::scan_all(&*self.outbox.records.store, keys::PLACE)? {
            let question: Question = decode(&key, &bytes)?;
            let (gate, _, asker, call) = &question;
            let home = self.outbox.records.shard_of(gate);
            // A limiter in this shard is consistent with the shard's runs.
            if home == here || of.is_some_and(|shard| shard != home) {
                continue;
            }
            let Some((place, mut instance)) = self.take(asker)? else {
                continue;
            };
            if instance.record.status == InstanceStatus::Running {
                self.outbox.load_run(&mut instance)?;
            }
            let waits = instance.run.as_ref().is_some_and(|run| run.awaits(*call));
            let cause = instance.record.cause.clone();
            self.hot.put(place, instance);
            if waits {
                self.outbox.ask_gate_again(&cause, &question)?;
            }
        }
        Ok(())
    }

    /// Returns whether the run that a limiter admitted is still running.
    pub(super) fn waits_at_gate(
        &mut self,
        instance: &Address,
        call: CallId,
    ) -> Result<bool, ShardError> {
        let Some((place, instance)) = self.take(instance)? else {
            return Ok(false);
        };
        let record = &instance.record;
        let waits = record.status == InstanceStatus::Running && record.run.0 == call.run;
        self.hot.put(place, instance);
        Ok(waits)
    }
}

impl Outbox {
    /// Withdraws a request and sends it again, so that the limiter counts the run once even if it knew the request.
    fn ask_gate_again(
        &mut self,
        cause: &Stamp,
        (gate, body, asker, call): &Question,
    ) -> Result<(), ShardError> {
        for intent in [Intent::Withdraw(*call), Intent::Ask(*call)] {
            let stamp = self.records.own_stamp(Some(cause));
            self.send(Parcel::Message(Message {
                stamp,
                from: Some(asker.clone()),
                to: gate.clone(),
                program: None,
                hops: 0,
                body: body.clone(),
                intent,
            }))?;
        }
        Ok(())
    }

    /// Releases a slot that no run is waiting for.
    pub(super) fn give_place_back(
        &mut self,
        call: CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let Some(gate) = message.from else {
            return Ok(());
        };
        let stamp = self.records.own_stamp(Some(&message.stamp));
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(message.to),
            to: gate,
            program: None,
            hops: 0,
            body: message.body,
            intent: Intent::Withdraw(call),
        }))
    }

    /// Releases the slot of a run that ends or restarts.
    pub(crate) fn leave_place(&mut self, record: &InstanceRecord) -> Result<(), ShardError> {
        let key = keys::place(record.slot);
        let Some(bytes) = self.records.store.get(&key)? else {
            return Ok(());
        };
        let (gate, body, _, _): Question = decode(&key, &bytes)?;
        self.records.store.delete(&key);
        let stamp = self.records.own_stamp(Some(&record.cause));
        let run = record.run.0;
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(record.address.clone()),
            to: gate,
            program: None,
            hops: 0,
            body,
            intent: Intent::Withdraw(CallId { run, number: 0 }),
        }))
    }
}

impl Records {
    /// Stores a run's request for a slot.
    pub(crate) fn keep_place(&mut self, instance: &InstanceRecord, gate: &Address, body: &Body) {
        // It is the run's first call.
        let (run, number) = (instance.run.0, 0);
        let call = CallId { run, number };
        let bytes = keys::encode_record(&(gate, body, &instance.address, call));
        self.meta.link(keys::PLACE, &bytes);
        self.store.put(&keys::place(instance.slot), bytes);
    }

    fn gate(&self, (address, group): &(Address, u64)) -> Result<Gate, ShardError> {
        let key = keys::gate(address, *group);
        let Some(bytes) = self.store.get(&key)? else {
            return Ok(Gate::default());
        };
        let (_, mut gate): ((Address, u64), Gate) = decode(&key, &bytes)?;
        if self.slides_windows() && gate.begun > 0 {
            let key = keys::gate_starts(address, *group);
            let recent = self.store.get(&key)?.map(|bytes| decode(&key, &bytes));
            let mut recent: RecentStarts = recent.transpose()?.unwrap_or_default();
            recent.adopt(&gate);
            gate.recent = recent;
            gate.has_stored_starts = true;
        }
        Ok(gate)
    }

    /// Returns whether rate limits use a sliding window. A fixed one admits twice the rate around its end.
    fn slides_windows(&self) -> bool {
        vm::semantics::slides_rate_windows(self.semantics)
    }

    /// Returns whether the addresses of slot holders are stored, for deadlock detection.
    fn names_holders(&self) -> bool {
        vm::semantics::tracks_slot_holders(self.semantics)
    }

    fn forget_holder(&mut self, run: &[u8; 16]) {
        if self.names_holders() {
            self.store.delete(&keys::slot_holder(run));
        }
    }

    fn keep_starts(&mut self, (address, group): &(Address, u64), gate: &Gate) {
        let key = keys::gate_starts(address, *group);
        if gate.recent.oldest_ms().is_some() {
            let bytes = keys::encode_record(&gate.recent);
            self.meta.link(keys::GATE_STARTS, &bytes);
            self.store.put(&key, bytes);
        } else if gate.has_stored_starts {
            self.store.delete(&key);
        }
    }

    fn keep_gate(&mut self, (address, group): &(Address, u64), gate: Option<&Gate>) {
        let key = keys::gate(address, *group);
        match gate {
            Some(gate) => {
                let bytes = keys::encode_record(&((address, group), gate));
                self.meta.link(keys::GATE, &bytes);
                self.store.put(&key, bytes);
            }
            None => self.store.delete(&key),
        }
    }

    fn wait_at(&mut self, (address, group): &(Address, u64), gate: &mut Gate, waiting: &Waiting) {
        let key = keys::at_gate(address, *group, gate.next);
        self.store.put_new(&key, keys::encode_record(waiting));
        gate.next += 1;
    }

    /// Removes and returns the run that has waited longest.
    fn first_at(&mut self, at: &(Address, u64)) -> Result<Option<Waiting>, ShardError> {
        let (from, until) = range(at);
        let first = self.store.scan(&from, Some(&until), 1)?;
        let Some((key, bytes)) = first.into_iter().next() else {
            return Ok(None);
        };
        self.store.delete(&key);
        Ok(Some(decode(&key, &bytes)?))
    }

    /// Removes an ended run from the slot holders or from the queue.
    fn leave_gate(
        &mut self,
        at: &(Address, u64),
        gate: &mut Gate,
        call: CallId,
    ) -> Result<(), ShardError> {
        const PAGE: usize = 1000;
        if let Some(place) = gate.inside.iter().position(|(_, run)| *run == call.run) {
            gate.inside.remove(place);
            self.forget_holder(&call.run);
            return Ok(());
        }
        let (mut from, until) = range(at);
        loop {
            let page = self.store.scan(&from, Some(&until), PAGE)?;
            for (key, bytes) in &page {
                let waiting: Waiting = decode(key, bytes)?;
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

/// Returns the key range of a limiter's queue.
fn range((address, group): &(Address, u64)) -> (Vec<u8>, Vec<u8>) {
    let key = |number| keys::at_gate(address, *group, number);
    (key(0), key(u64::MAX))
}
