//! Mailboxes hold the messages that an instance cannot accept yet: during a delay, pause or backoff, or until a branch
//! matches them.
//!
//! Messages are offered in order, and again from the first whenever the instance's waits change. They live in the
//! store, so a full mailbox costs no memory. Messages beyond the limit become dead letters.

use transport::Address;

use crate::codes;
use crate::keys::{self, decode, number_of};
use crate::message::Message;
use crate::record::{Failure, InstanceStatus, MessageFate};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::state::queue::Job;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError, Workers};

impl Workers {
    pub(crate) fn mailbox_put(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        message: Message,
    ) -> Result<(), ShardError> {
        let record = &mut *instance.record;
        if record.mailbox.waiting >= self.routing.records.limits.turn.mailbox_messages {
            let wording = self.routing.records.wording();
            let reason = wording.mailbox_full(record.mailbox.waiting, &record.address);
            let cause = Failure::new(codes::MAILBOX_FULL, reason);
            record.mailbox.offered = record.mailbox.offered.min(record.mailbox.next);
            self.cache.put(handle, instance);
            return self.routing.records.dead_letter(message, cause, None);
        }
        let bytes = keys::encode_record(&message);
        record.chain = crate::hash::linked(&record.chain, keys::MAILBOX, &bytes);
        self.routing
            .records
            .store
            .put_new(&keys::mailbox(record.slot, record.mailbox.next), bytes);
        record.mailbox.next += 1;
        record.mailbox.waiting += 1;
        self.routing
            .records
            .note_message(&message, MessageFate::Waiting);
        self.routing.queue_wake(&mut instance);
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Keeps a deferred message in the mailbox, at its original position.
    pub(crate) fn mailbox_defer(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        let record = &mut *instance.record;
        let Some(message) = trigger.as_message(&record.address) else {
            self.cache.put(handle, instance);
            return Ok(());
        };
        let Some(number) = trigger.number else {
            // The message was delivered directly because the mailbox was empty, so store it as already offered.
            record.mailbox.offered = record.mailbox.next + 1;
            return self.mailbox_put(handle, instance, message);
        };
        self.routing
            .records
            .mailbox_return(&mut instance, number, &message);
        instance.record.mailbox.offered = number + 1;
        self.routing.queue_wake(&mut instance);
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Delivers the oldest mailbox message that has not been offered yet.
    pub(crate) fn wake(&mut self, address: &Address) -> Result<(), ShardError> {
        self.follow_before_method(address, None)?;
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        instance.record.wake_queued = false;
        if instance.record.status != InstanceStatus::Running {
            return self.wake_ended(handle, instance);
        }
        self.routing.load_run(&mut instance)?;
        if !instance.is_open() {
            self.cache.put(handle, instance);
            return Ok(());
        }
        match self.routing.records.mailbox_take(&mut instance)? {
            Some((number, message)) => {
                let trigger = TurnTrigger {
                    number: Some(number),
                    ..self.routing.records.trigger(message)
                };
                self.turn(handle, instance, &trigger)
            }
            None => {
                self.cache.put(handle, instance);
                Ok(())
            }
        }
    }
}

impl Records {
    /// Returns a message to its position in the mailbox, to be offered again.
    pub(in crate::shard) fn mailbox_return(
        &mut self,
        instance: &mut Instance,
        number: u64,
        message: &Message,
    ) {
        let record = &mut *instance.record;
        let bytes = keys::encode_record(message);
        self.store.put(&keys::mailbox(record.slot, number), bytes);
        record.mailbox.first = record.mailbox.first.min(number);
        record.mailbox.offered = record.mailbox.offered.min(number);
        record.mailbox.waiting += 1;
    }

    /// Removes and returns the oldest message that has not been offered yet, with its number.
    pub(crate) fn mailbox_take(
        &mut self,
        instance: &mut Instance,
    ) -> Result<Option<(u64, Message)>, ShardError> {
        let record = &mut *instance.record;
        let mailbox = &mut record.mailbox;
        if !mailbox.has_more() {
            return Ok(None);
        }
        let from = keys::mailbox(record.slot, mailbox.offered.max(mailbox.first));
        let found = match self.store.get(&from)? {
            Some(bytes) => Some((from, bytes)),
            None => {
                let until = keys::mailbox(record.slot, mailbox.next);
                let found = self.store.scan(&from, Some(&until), 1)?;
                let first = found.into_iter().next();
                first.map(|(key, bytes)| (key.to_vec(), bytes))
            }
        };
        let Some((key, bytes)) = found else {
            mailbox.offered = mailbox.next;
            return Ok(None);
        };
        let number = number_of(&key)?;
        mailbox.waiting -= 1;
        if number == mailbox.first {
            mailbox.first += 1;
        }
        self.store.delete(&key);
        Ok(Some((number, decode(&key, &bytes)?)))
    }
}

impl Routing {
    /// Queues a job to process the mailbox if it has messages that the instance or its next run can accept.
    pub(crate) fn queue_wake(&mut self, instance: &mut Instance) {
        let waiting = instance.record.mailbox.has_more();
        let has_ended = instance.record.status != InstanceStatus::Running;
        if waiting && !instance.record.wake_queued && (has_ended || instance.is_open()) {
            instance.record.wake_queued = true;
            self.push(Job::Wake(instance.record.address.clone()));
        }
    }
}
