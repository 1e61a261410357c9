//! Holds the schedules of an undeployed actor until it is deployed again.
//!
//! A schedule sends each due time to its own actor, and keeps later times in a backlog until that message or a probe
//! has arrived. Holding these two messages therefore stops it. They are stored as delayed messages without a timer.

use transport::Address;
use vm::Data;

use crate::keys::{self, decode, number_of};
use crate::message::Message;
use crate::record::MessageFate;
use crate::shard::state::timers::TimerKind;
use crate::shard::{ShardError, Workers};
use crate::store::{prefix_end, successor};

const PAGE: usize = 100;

/// Numbers a probe by its contents, so that a resent one replaces the first. It sorts after all due times.
fn probe_number(probe: &Data) -> u64 {
    let mut bytes = [u8::MAX; 8];
    bytes[1..].copy_from_slice(&blake3::hash(probe.to_json().as_bytes()).as_bytes()[..7]);
    u64::from_be_bytes(bytes)
}

impl Workers {
    /// Stores a message if it comes from a held schedule, and returns whether it has.
    pub(in crate::shard) fn hold_due_time(&mut self, message: &Message) -> bool {
        if message.from.as_ref() != Some(&message.to) || !self.routing.programs.is_held(&message.to)
        {
            return false;
        }
        let body = message.body.data().unwrap_or_default().to_plain();
        // An operator's retry of a dead letter has an object here, and is not held.
        let Some(tick) = body
            .property("schedule")
            .filter(|it| it.as_array().is_some())
        else {
            return false;
        };
        let records = &mut self.routing.records;
        let number = match body.property("args") {
            Some(_) => records.tick().packed(),
            None => probe_number(tick),
        };
        let bytes = keys::encode_record(message);
        records.meta.link(keys::DELAYED, &bytes);
        records
            .store
            .put(&keys::delayed(&message.to, number), bytes);
        records.note_message(message, MessageFate::Waiting);
        true
    }

    /// Gives the held messages of an actor their timers, which deliver them in order and in bounded batches.
    pub(in crate::shard) fn release_due_times(&mut self, name: &Address) -> Result<(), ShardError> {
        let now_ms = self.routing.records.now_ms;
        let store = &mut *self.routing.records.store;
        let mut from = keys::of_worker(keys::DELAYED, name);
        let until = prefix_end(&from);
        let mut position = 0;
        loop {
            let page = store.scan(&from, until.as_deref(), PAGE)?;
            let Some((last, _)) = page.last() else {
                return Ok(());
            };
            from = successor(last);
            for (key, bytes) in &page {
                let message: Message = decode(key, bytes)?;
                if message.from.is_some() {
                    position += 1;
                    let number = number_of(key)?;
                    self.timers.set(
                        &mut *store,
                        TimerKind::Message,
                        position,
                        number,
                        now_ms,
                        &message.to,
                    );
                }
            }
        }
    }
}
