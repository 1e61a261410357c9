//! Removes replies to clients, which are stored apart from the instance that sent them.
//!
//! Replies have their own limits. They are removed with the run only if its worker has the `retention` option, so other
//! workers pay nothing for the index. Dead letters are unhandled work, and stay until they are retried or discarded.

use transport::MessageId;

use crate::keys::{self, decode, step};
use crate::record::{InstanceRecord, TurnInput};
use crate::shard::{Records, Routing, ShardError};

/// On average, one in this many replies triggers the removal of its instance's expired replies from the index.
const SWEEP_EVERY: u64 = 64;

impl Routing {
    /// Returns whether the replies of an instance are removed with its runs.
    pub(super) fn has_own_retention(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<bool, ShardError> {
        if !self.records.semantics.prunes_replies() {
            return Ok(false);
        }
        let program = self.installed(record.program)?.ok();
        let facts = program.and_then(|program| program.worker(&record.worker));
        Ok(facts.is_some_and(|facts| facts.retention_ms.is_some()))
    }

    /// Indexes a reply under its instance. History cannot serve as the index, because its steps may be pruned early.
    pub(in crate::shard) fn index_reply(
        &mut self,
        record: &InstanceRecord,
        message: MessageId,
    ) -> Result<(), ShardError> {
        if !self.has_own_retention(record)? {
            return Ok(());
        }
        let records = &mut self.records;
        let key = keys::reply_index(record.slot, records.now_ms, message);
        records.store.put(&key, keys::encode_record(&message));
        // Remove expired replies occasionally, or the index of a run that never ends would grow without bound.
        if let Some(expired_ms) = records.now_ms.checked_sub(records.limits.message_ms)
            && u64::from(message.0[15]).is_multiple_of(SWEEP_EVERY)
        {
            records.remove_replies(record, expired_ms, 4 * SWEEP_EVERY)?;
        }
        Ok(())
    }
}

impl Records {
    /// Removes up to `most` indexed replies sent by `until_ms`, and returns their number.
    pub(super) fn remove_replies(
        &mut self,
        record: &InstanceRecord,
        until_ms: u64,
        most: u64,
    ) -> Result<u64, ShardError> {
        let key = |time_ms| keys::reply_index(record.slot, time_ms, MessageId([0; 16]));
        let until = key(until_ms.saturating_add(1));
        let page = self.store.scan(&key(0), Some(&until), most as usize)?;
        for (key, bytes) in &page {
            self.store.delete(&keys::reply(decode(key, bytes)?));
            self.store.delete(key);
        }
        Ok(page.len() as u64)
    }

    /// Removes the reply to the oldest step's message, which is not indexed if it predates the `retention` option.
    pub(super) fn remove_reply_of_oldest_step(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<(), ShardError> {
        let key = keys::history(record.slot, record.history_first);
        let Some(bytes) = self.store.get(&key)? else {
            return Ok(());
        };
        let (oldest, _) = step(&key, &bytes)?;
        if let TurnInput::Message { from: None, .. } = oldest.input {
            self.store.delete(&keys::reply(oldest.stamp.id));
        }
        Ok(())
    }
}
