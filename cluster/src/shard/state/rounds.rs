//! Counts how often the same work has been done and forgotten, so that its next round gets new idempotency keys.
//!
//! The counts are stored among the clients' idempotency keys, whose sweep also removes them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Address;

use crate::keys::{self, decode};
use crate::shard::{Records, ShardError};

/// How long a count is kept. Work that is done just before the expiry, and repeated after it in a restored cluster,
/// gets other keys. So this is no common period, such as a quarter.
const KEPT_MS: u64 = 100 * 24 * 60 * 60 * 1000;

/// Work whose keys derive from its identity. Variants are only ever appended: they are hashed.
#[derive(Clone, Copy, Serialize)]
pub(in crate::shard) enum Work<'a> {
    /// The run of a workflow, or that of an actor up to its deletion.
    Run(&'a Address),
    /// A client's request, by the cause of its first round.
    Request([u8; 16]),
    /// A keyed step, by its instance and the id of its result.
    Step(&'a Address, [u64; 2]),
}

impl Work<'_> {
    fn scope(self) -> [u8; 32] {
        blake3::derive_key("troupe rounds 1", &keys::encode_record(&self))
    }
}

#[derive(Serialize, Deserialize)]
struct Round {
    number: u64,
    expires_ms: u64,
}

impl Records {
    /// Returns the round in which the work would be done now, from 0.
    pub(in crate::shard) fn round(&self, work: Work<'_>) -> Result<u64, ShardError> {
        if !self.semantics.separates_keys() {
            return Ok(0);
        }
        let stored = self.stored_round(&work.scope())?;
        let valid = stored.filter(|round| round.expires_ms > self.now_ms);
        Ok(valid.map_or(0, |round| round.number))
    }

    /// Like [`Records::round`], but keeps the number until it is set again, however long the work takes.
    pub(in crate::shard) fn hold_round(&mut self, work: Work<'_>) -> Result<u64, ShardError> {
        let number = self.round(work)?;
        self.store_round(work, number, u64::MAX)?;
        Ok(number)
    }

    pub(in crate::shard) fn set_round(
        &mut self,
        work: Work<'_>,
        number: u64,
    ) -> Result<(), ShardError> {
        self.store_round(work, number, self.now_ms.saturating_add(KEPT_MS))
    }

    fn stored_round(&self, scope: &[u8; 32]) -> Result<Option<Round>, ShardError> {
        let key = keys::idempotency(scope);
        let bytes = self.store.get(&key)?;
        Ok(bytes.map(|bytes| decode(&key, &bytes)).transpose()?)
    }

    fn store_round(
        &mut self,
        work: Work<'_>,
        number: u64,
        expires_ms: u64,
    ) -> Result<(), ShardError> {
        if number == 0 || !self.semantics.separates_keys() {
            return Ok(());
        }
        self.expiry.sweep(&mut *self.store, self.now_ms)?;
        let scope = work.scope();
        if let Some(old) = self.stored_round(&scope)? {
            self.store
                .delete(&keys::idempotency_expiry(old.expires_ms, &scope));
        }
        let bytes = keys::encode_record(&Round { number, expires_ms });
        self.meta.link(keys::IDEMPOTENCY, &bytes);
        self.store.put(&keys::idempotency(&scope), bytes);
        self.store
            .put(&keys::idempotency_expiry(expires_ms, &scope), Bytes::new());
        self.expiry.note(expires_ms);
        Ok(())
    }
}
