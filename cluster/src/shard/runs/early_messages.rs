//! Holds the messages that reach a workflow before its start. After a day they become dead letters.

use transport::Address;

use crate::codes;
use crate::keys::{self, decode, number_of};
use crate::message::{Message, Parcel};
use crate::record::{Failure, MessageFate};
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{ShardError, Workers};
use crate::store::prefix_end;

const WAIT_MS: u64 = 24 * 60 * 60 * 1000;

/// A message with the time at which it expires.
type Early = (u64, Message);

impl Workers {
    pub(super) fn hold_early(&mut self, message: Message) {
        let records = &mut self.routing.records;
        let (number, due_ms) = (records.tick().packed(), records.now_ms + WAIT_MS);
        records.note_message(&message, MessageFate::Waiting);
        let to = message.to.clone();
        let bytes = keys::encode_record(&(due_ms, message));
        records.index.waits.count_early(&to, 1);
        records.meta.link(keys::EARLY, &bytes);
        if let Some(quota) = records.quotas.get_mut(to.namespace()) {
            quota.written_bytes += bytes.len() as u64;
        }
        let store = &mut *records.store;
        store.put(&keys::early(&to, number), bytes);
        self.timers
            .set(store, TimerKind::Early, 0, number, due_ms, &to);
    }

    fn take_early(&mut self, to: &Address, number: u64) -> Result<Option<Message>, ShardError> {
        let (key, store) = (keys::early(to, number), &mut *self.routing.records.store);
        let Some(bytes) = store.get(&key)? else {
            return Ok(None);
        };
        let (due_ms, message): Early = decode(&key, &bytes)?;
        store.delete(&key);
        self.timers
            .cancel(store, TimerKind::Early, 0, number, due_ms);
        self.routing.records.index.waits.count_early(to, -1);
        Ok(Some(message))
    }

    /// Removes and returns the oldest messages that wait for an instance.
    pub(in crate::shard) fn take_all_early(
        &mut self,
        to: &Address,
        limit: usize,
    ) -> Result<Vec<Message>, ShardError> {
        let prefix = keys::of_instance(keys::EARLY, to);
        let store = &self.routing.records.store;
        let page = store.scan(&prefix, prefix_end(&prefix).as_deref(), limit)?;
        let mut messages = Vec::new();
        for (key, _) in &page {
            messages.extend(self.take_early(to, number_of(key)?)?);
        }
        Ok(messages)
    }

    /// Passes the early messages to a workflow that has just started, ahead of any later ones.
    pub(super) fn release_early(&mut self, to: &Address) -> Result<(), ShardError> {
        let limit = self.routing.records.limits.turn.mailbox_messages as usize;
        for message in self.take_all_early(to, limit)? {
            match self.take(to)? {
                Some((handle, instance)) => self.mailbox_put(handle, instance, message)?,
                None => self.routing.push(Job::Parcel(Parcel::Message(message))),
            }
        }
        Ok(())
    }

    pub(in crate::shard) fn expire_early(
        &mut self,
        to: &Address,
        number: u64,
    ) -> Result<(), ShardError> {
        let Some(message) = self.take_early(to, number)? else {
            return Ok(());
        };
        let reason = match crate::shard::expired_status(&*self.routing.records.store, to)? {
            Some(status) => format!(
                "{to} has ended as {} and expired, and was not started again within a day after the message",
                status.as_str()
            ),
            None => format!("{to} was not started within a day after the message"),
        };
        let cause = Failure::new(codes::NOT_STARTED, reason);
        self.routing.records.dead_letter(message, cause, None)
    }
}
