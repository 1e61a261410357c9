//! Stores the delayed messages of clients until they are due or cancelled.
//!
//! Each has a timer and a message record, which does not expire while it waits. Messages with the same due time are
//! delivered in the order in which they were accepted.

use transport::Address;

use crate::entries::action::Action;
use crate::entries::outcome::Progress;
use crate::keys::{self, decode, number_of};
use crate::message::{Message, Parcel};
use crate::query;
use crate::record::{MessageFate, MessageRecord, StoredMessage};
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{ShardError, Workers};
use crate::store::prefix_end;

impl Workers {
    pub(in crate::shard) fn delay(&mut self, message: &Message, due_ms: u64) {
        let records = &mut self.routing.records;
        let number = records.tick().packed();
        let id = message.stamp.id;
        let to = &message.to;
        let bytes = keys::encode_record(message);
        records.meta.link(keys::DELAYED, &bytes);
        if let Some(quota) = records.quotas.get_mut(to.namespace()) {
            quota.written_bytes += bytes.len() as u64;
        }
        let record = StoredMessage::Other(Box::new(MessageRecord {
            stamp: message.stamp.clone(),
            from: None,
            to: to.clone(),
            time_ms: records.now_ms,
            fate: MessageFate::Delayed { due_ms, number },
        }));
        records.set_progress(id, || Progress::Delayed { due_ms });
        let store = &mut *records.store;
        store.put(&keys::delayed(to, number), bytes);
        store.put(&keys::message(id), keys::encode_record(&record));
        self.timers
            .set(store, TimerKind::Message, 0, number, due_ms, to);
    }

    /// Delivers a message whose timer has fired.
    pub(super) fn release_delayed(&mut self, to: &Address, number: u64) -> Result<(), ShardError> {
        let Some(mut message) = self.take_delayed(to, number)? else {
            return Ok(());
        };
        self.routing.sign_delayed(&mut message)?;
        // The held schedule of a run ends with that run.
        if message.from.is_some() && self.is_running(to)? != Some(true) {
            self.routing
                .records
                .note_message(&message, MessageFate::Withdrawn);
            return Ok(());
        }
        // A kill of all instances recognises the work that it discards by its time.
        if self.routing.stop_covering(to, &message.stamp).is_none() {
            message.stamp.time = self.routing.records.tick();
        }
        let records = &mut self.routing.records;
        records.note_message(&message, MessageFate::Queued);
        self.routing.push(Job::Parcel(Parcel::Message(message)));
        Ok(())
    }

    /// Removes a delayed message with its timer.
    pub(in crate::shard) fn withdraw_delayed(
        &mut self,
        to: &Address,
        number: u64,
    ) -> Result<(), ShardError> {
        let Some(message) = self.take_delayed(to, number)? else {
            return Ok(());
        };
        let records = &mut self.routing.records;
        let id = message.stamp.id;
        let fate = query::message(&*records.store, id)?.map(|record| record.fate);
        if let Some(MessageFate::Delayed { due_ms, .. }) = fate {
            self.timers
                .cancel(&mut *records.store, TimerKind::Message, 0, number, due_ms);
        }
        records.meta.link(keys::DELAYED, &id.0);
        records.note_message(&message, MessageFate::Withdrawn);
        records.actions.push(Action::Replied(id));
        Ok(())
    }

    /// Withdraws up to `limit` delayed messages to an instance, and returns their number.
    pub(in crate::shard) fn withdraw_delayed_to(
        &mut self,
        to: &Address,
        limit: usize,
    ) -> Result<usize, ShardError> {
        let prefix = keys::delayed_to(to);
        let store = &self.routing.records.store;
        let page = store.scan(&prefix, prefix_end(&prefix).as_deref(), limit)?;
        for (key, _) in &page {
            self.withdraw_delayed(to, number_of(key)?)?;
        }
        Ok(page.len())
    }

    fn take_delayed(&mut self, to: &Address, number: u64) -> Result<Option<Message>, ShardError> {
        let key = keys::delayed(to, number);
        let store = &mut self.routing.records.store;
        let Some(bytes) = store.get(&key)? else {
            return Ok(None);
        };
        store.delete(&key);
        Ok(Some(decode(&key, &bytes)?))
    }
}
