//! Counts and removes dead letters. A worker that has too many accepts nothing from clients.
//!
//! A removed letter leaves a gap in the numbers, and the shard counts the gaps.

use transport::Address;

use crate::codes;
use crate::entries::outcome::Rejection;
use crate::keys::{self, decode, number_of};
use crate::shard::{Records, ShardError};

impl Records {
    /// Accounts for a dead letter to `worker` that has just been stored.
    pub(super) fn count_dead_letter(&mut self, worker: &Address) -> Result<(), ShardError> {
        if !self.semantics.keeps_open_decisions() {
            return self.evict_dead_letters();
        }
        self.change_dead_letter_count(worker, 1)
    }

    /// Removes a dead letter to `worker` that exists.
    pub(in crate::shard) fn remove_dead_letter(
        &mut self,
        number: u64,
        worker: &Address,
    ) -> Result<(), ShardError> {
        self.meta.link(keys::DEAD_LETTER, &number.to_be_bytes());
        self.store.delete(&keys::dead_letter(number));
        if self.semantics.keeps_unprocessed_work() {
            let gaps = self.read_count(&keys::DEAD_LETTER_GAPS)?;
            self.set_dead_letter_gaps(gaps + 1);
        }
        if self.semantics.keeps_open_decisions() {
            self.change_dead_letter_count(worker, -1)?;
            if number == self.meta.dead_letters.first {
                self.skip_first_gaps()?;
            }
        }
        Ok(())
    }

    /// Rejects a client while the worker has too many dead letters.
    pub(crate) fn dead_letters_full(&self, to: &Address) -> Result<Option<Rejection>, ShardError> {
        let limit = self.limits.dead_letters.max(1);
        if self.meta.dead_letters.len() < limit {
            return Ok(None);
        }
        let count = self.read_count(&keys::dead_letter_count(to))?;
        Ok((count >= limit).then(|| {
            let (name, shard) = (to.name(), self.identity.shard);
            let message = format!(
                "{name} has {count} dead letters in shard {shard} (limit `dead_letters`); retry or discard them with \
                 `troupe dead-letters`"
            );
            Rejection {
                retry_after_ms: Some(1000),
                ..Rejection::new(codes::BUSY, message)
            }
        }))
    }

    fn change_dead_letter_count(&mut self, worker: &Address, by: i64) -> Result<(), ShardError> {
        let key = keys::dead_letter_count(worker);
        // The letters of earlier semantics versions were not counted.
        match self.read_count(&key)?.saturating_add_signed(by) {
            0 => self.store.delete(&key),
            count => self.store.put(&key, keys::encode_record(&count)),
        }
        Ok(())
    }

    /// Removes the oldest letters beyond the limit, as earlier semantics versions do.
    fn evict_dead_letters(&mut self) -> Result<(), ShardError> {
        let limit = self.limits.dead_letters;
        let mut gaps = self.read_count(&keys::DEAD_LETTER_GAPS)?;
        while self.meta.dead_letters.len().saturating_sub(gaps) > limit {
            let first = self.meta.dead_letters.first;
            if gaps == 0 || self.oldest_dead_letter()? == first {
                self.store.delete(&keys::dead_letter(first));
                self.meta.dead_letters.first += 1;
            } else {
                gaps = self.skip_first_gaps()?;
            }
        }
        Ok(())
    }

    /// Lets the numbers begin at the oldest letter. Returns the remaining gaps.
    fn skip_first_gaps(&mut self) -> Result<u64, ShardError> {
        let oldest = self.oldest_dead_letter()?;
        // The gaps from earlier semantics versions were not counted.
        let gaps = self.read_count(&keys::DEAD_LETTER_GAPS)?;
        let gaps = gaps.saturating_sub(oldest - self.meta.dead_letters.first);
        self.set_dead_letter_gaps(gaps);
        self.meta.dead_letters.first = oldest;
        Ok(gaps)
    }

    fn oldest_dead_letter(&self) -> Result<u64, ShardError> {
        let numbers = self.meta.dead_letters;
        let from = keys::dead_letter(numbers.first);
        let until = keys::dead_letter(numbers.next);
        match self.store.scan(&from, Some(&until), 1)?.pop() {
            Some((key, _)) => Ok(number_of(&key)?),
            None => Ok(numbers.next),
        }
    }

    fn read_count(&self, key: &[u8]) -> Result<u64, ShardError> {
        match self.store.get(key)? {
            Some(bytes) => Ok(decode(key, &bytes)?),
            None => Ok(0),
        }
    }

    fn set_dead_letter_gaps(&mut self, gaps: u64) {
        self.store
            .put(&keys::DEAD_LETTER_GAPS, keys::encode_record(&gaps));
    }
}
