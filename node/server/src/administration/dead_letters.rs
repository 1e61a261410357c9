//! Lists, retries and discards dead letters in bulk, filtered by recipient, error code and time.
//!
//! Each instance receives retried messages in their original order. A message that fails again becomes a new dead
//! letter, which the same request does not retry.

use std::collections::BTreeMap;

use api::DeadLetterFilter;
use cluster::codes;
use cluster::query::LetterFilter;
use cluster::record::DeadLetter;
use futures::future::try_join_all;
use transport::{Namespace, ShardId};

use super::Administration;
use crate::gateway::queries::DeadLetters;
use crate::gateway::{Delivery, GatewayError};

/// The number of dead letters read from a shard per query.
const PAGE: usize = 1_000;

/// A dead letter's shard and its number within the shard.
pub type DeadLetterId = (ShardId, u64);

/// A bulk action on dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterAction {
    /// Resends the selected dead letters.
    Retry,
    /// Deletes the selected dead letters.
    Discard,
}

impl Administration {
    /// Returns up to `limit` matching dead letters that follow `after`, ordered by shard and number. Shards after the
    /// one in `after` are read from number `from`.
    pub async fn dead_letters(
        &self,
        namespace: &Namespace,
        filter: &DeadLetterFilter,
        (after, from): (Option<DeadLetterId>, u64),
        limit: usize,
    ) -> Result<Vec<(DeadLetterId, DeadLetter)>, GatewayError> {
        let filter = LetterFilter {
            namespace: namespace.clone(),
            to: filter
                .to
                .as_ref()
                .map(|to| self.gateway.stored_text(namespace, to)),
            code: filter.code.clone(),
            since_ms: filter.since_ms,
            before_ms: filter.before_ms,
        };
        let mut found = Vec::new();
        for shard in self.gateway.shards() {
            let mut next = match after {
                Some((last, _)) if shard < last => continue,
                Some((last, number)) if shard == last => number + 1,
                _ => from,
            };
            while found.len() < limit {
                let query = DeadLetters {
                    from: next,
                    limit: PAGE,
                };
                let page = self.gateway.read(shard, query).await?;
                // A page also ends at a size limit, so only an empty page proves that nothing follows.
                let Some((last, _)) = page.last() else { break };
                next = last + 1;
                let matching = page
                    .into_iter()
                    .filter(|(_, letter)| filter.matches(letter));
                found.extend(matching.map(|(number, letter)| ((shard, number), letter)));
            }
        }
        found.truncate(limit);
        Ok(found)
    }

    /// Retries or discards all dead letters that match `filter`, and returns their number.
    ///
    /// # Errors
    /// If the filter is empty, or a shard has no leader in time. Earlier changes are not rolled back.
    pub async fn settle_dead_letters(
        &self,
        namespace: &Namespace,
        filter: &DeadLetterFilter,
        action: DeadLetterAction,
    ) -> Result<u64, GatewayError> {
        filter
            .require_conditions()
            .map_err(GatewayError::BadRequest)?;
        // Collect all ids first. A retry that fails becomes a new dead letter, which a later page would include.
        let mut names: Vec<DeadLetterId> = Vec::new();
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
            .map(|(shard, numbers)| self.settle_in(shard, numbers, action));
        Ok(try_join_all(settled).await?.into_iter().sum())
    }

    /// Processes the dead letters sequentially, so that each instance receives them in their original order.
    async fn settle_in(
        &self,
        shard: ShardId,
        numbers: Vec<u64>,
        action: DeadLetterAction,
    ) -> Result<u64, GatewayError> {
        let delivery = Delivery::default();
        let mut count = 0;
        for number in numbers {
            let settled = match action {
                DeadLetterAction::Retry => {
                    self.gateway
                        .retry_dead_letter(shard, number, &delivery)
                        .await
                }
                DeadLetterAction::Discard => {
                    self.gateway
                        .discard_dead_letter(shard, number, &delivery)
                        .await
                }
            };
            match settled {
                Ok(()) => count += 1,
                // A concurrent request already retried or discarded this dead letter.
                Err(GatewayError::Refused(refusal))
                    if refusal.code == codes::UNKNOWN_DEAD_LETTER => {}
                Err(error) => return Err(error),
            }
        }
        Ok(count)
    }
}
