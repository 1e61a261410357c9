//! Many dead letters at a time: found by worker, reason and time; sent again, or forgotten.
//!
//! Before it: `/v1/dead-letters`. After it: one command for each letter, in its shard. Guarantees: an instance gets its
//! letters in their order; one that fails again is a new one, which the same request does not meet. Leaves to others: one letter (`calls`).

use std::collections::BTreeMap;

use api::DeadLetterFilter;
use cluster::codes;
use cluster::record::DeadLetter;
use futures::future::try_join_all;
use transport::{Namespace, ShardId};

use super::questions::DeadLetters;
use super::{Consistency, Delivery, Door, DoorError};

/// Letters that a shard is asked for at a time.
const PAGE: usize = 1_000;

/// A dead letter's shard, and its number there.
pub type LetterName = (ShardId, u64);

/// What is done with dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settling {
    /// They are sent again.
    Retry,
    /// They are forgotten.
    Discard,
}

impl Door {
    /// The next dead letters of a namespace, in the order of shard and number. In each shard they begin with `from`.
    ///
    /// # Errors
    /// A shard cannot be asked.
    pub async fn dead_letters(
        &self,
        namespace: &Namespace,
        filter: &DeadLetterFilter,
        (after, from): (Option<LetterName>, u64),
        limit: usize,
    ) -> Result<Vec<(LetterName, DeadLetter)>, DoorError> {
        let mut found = Vec::new();
        for shard in self.shards() {
            let mut next = match after {
                Some((last, _)) if shard < last => continue,
                Some((last, number)) if shard == last => number + 1,
                _ => from,
            };
            while found.len() < limit {
                let asked = DeadLetters {
                    from: next,
                    limit: PAGE,
                };
                let page = self.ask(shard, asked, Consistency::Linearisable).await?;
                // A page also ends at a size limit, so only an empty page proves that nothing follows.
                let Some((last, _)) = page.last() else { break };
                next = last + 1;
                let meant = page
                    .into_iter()
                    .filter(|(_, letter)| is_meant(letter, namespace, filter));
                found.extend(meant.map(|(number, letter)| ((shard, number), letter)));
            }
        }
        found.truncate(limit);
        Ok(found)
    }

    /// Sends all dead letters again that a filter names, or forgets them; counts them.
    ///
    /// # Errors
    /// A shard has no leader in time. What was done until then stays done.
    pub async fn settle_dead_letters(
        &self,
        namespace: &Namespace,
        filter: &DeadLetterFilter,
        settling: Settling,
    ) -> Result<u64, DoorError> {
        // All names before the first is sent again: one that fails once more gets a higher number.
        let mut names: Vec<LetterName> = Vec::new();
        loop {
            let after = names.last().copied();
            let page = self
                .dead_letters(namespace, filter, (after, 0), PAGE)
                .await?;
            if page.is_empty() {
                break;
            }
            names.extend(page.into_iter().map(|(name, _)| name));
        }
        let mut of_shards: BTreeMap<ShardId, Vec<u64>> = BTreeMap::new();
        for (shard, number) in names {
            of_shards.entry(shard).or_default().push(number);
        }
        let settled = of_shards
            .into_iter()
            .map(|(shard, numbers)| self.settle_in(shard, numbers, settling));
        Ok(try_join_all(settled).await?.into_iter().sum())
    }

    /// One after the other, so that an instance gets its messages in the order in which it missed them.
    async fn settle_in(
        &self,
        shard: ShardId,
        numbers: Vec<u64>,
        settling: Settling,
    ) -> Result<u64, DoorError> {
        let delivery = Delivery::default();
        let mut count = 0;
        for number in numbers {
            let settled = match settling {
                Settling::Retry => self.retry_dead_letter(shard, number, &delivery).await,
                Settling::Discard => self.discard_dead_letter(shard, number, &delivery).await,
            };
            match settled {
                Ok(()) => count += 1,
                // Somebody else was first.
                Err(DoorError::Refused(refusal)) if refusal.code == codes::UNKNOWN_DEAD_LETTER => {}
                Err(error) => return Err(error),
            }
        }
        Ok(count)
    }
}

fn is_meant(letter: &DeadLetter, namespace: &Namespace, filter: &DeadLetterFilter) -> bool {
    let to = &letter.message.to;
    let is_to = |wanted: &String| to.name() == wanted || to.to_string() == *wanted;
    to.namespace() == namespace
        && filter.to.as_ref().is_none_or(is_to)
        && filter
            .code
            .as_ref()
            .is_none_or(|code| *code == letter.cause.code)
        && filter.since_ms.is_none_or(|since| letter.time_ms >= since)
        && filter
            .before_ms
            .is_none_or(|before| letter.time_ms < before)
}
