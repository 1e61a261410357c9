//! Removes dead letters: on request, and the oldest ones beyond the shard's limit.
//!
//! A removed letter leaves a gap in the numbers. The shard counts the gaps, so that only stored letters use up the limit.

use crate::keys::{self, decode, number_of};
use crate::shard::{Records, ShardError};

impl Records {
    /// Removes a dead letter that exists.
    pub(in crate::shard) fn remove_dead_letter(&mut self, number: u64) -> Result<(), ShardError> {
        self.meta.link(keys::DEAD_LETTER, &number.to_be_bytes());
        self.store.delete(&keys::dead_letter(number));
        if self.semantics.keeps_unprocessed_work() {
            let gaps = self.dead_letter_gaps()?;
            self.set_dead_letter_gaps(gaps + 1);
        }
        Ok(())
    }

    pub(super) fn evict_dead_letters(&mut self) -> Result<(), ShardError> {
        let limit = self.limits.dead_letters;
        let mut gaps = self.dead_letter_gaps()?;
        while self.meta.dead_letters.len().saturating_sub(gaps) > limit {
            let first = self.meta.dead_letters.first;
            let oldest = if gaps == 0 {
                first
            } else {
                self.oldest_dead_letter()?
            };
            if oldest == first {
                self.store.delete(&keys::dead_letter(first));
                self.meta.dead_letters.first += 1;
            } else {
                // The gaps from earlier semantics versions were not counted.
                gaps = gaps.saturating_sub(oldest - first);
                self.set_dead_letter_gaps(gaps);
                self.meta.dead_letters.first = oldest;
            }
        }
        Ok(())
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

    /// Returns the number of dead letters if further ones may soon evict the oldest. Accepted messages can still fail, so a
    /// quarter of the limit is left for them.
    pub(crate) fn excess_dead_letters(&self) -> Result<Option<u64>, ShardError> {
        let most = self.limits.dead_letters - self.limits.dead_letters / 4;
        let numbers = self.meta.dead_letters.len();
        if numbers < most {
            return Ok(None);
        }
        let count = numbers.saturating_sub(self.dead_letter_gaps()?);
        Ok((count >= most).then_some(count))
    }

    fn dead_letter_gaps(&self) -> Result<u64, ShardError> {
        match self.store.get(&keys::DEAD_LETTER_GAPS)? {
            Some(bytes) => Ok(decode(&keys::DEAD_LETTER_GAPS, &bytes)?),
            None => Ok(0),
        }
    }

    fn set_dead_letter_gaps(&mut self, gaps: u64) {
        self.store
            .put(&keys::DEAD_LETTER_GAPS, keys::encode_record(&gaps));
    }
}
