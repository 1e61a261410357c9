//! Counts how often the same work has been done and forgotten, so that its next round gets new idempotency keys.
//!
//! The counts are stored among the clients' idempotency keys, whose sweep also removes them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Address;

use crate::keys::{self, QueryError, decode};
use crate::record::InstanceStatus;
use crate::shard::{Records, ShardError};
use crate::store::StateRead;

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
    /// No work, but the end of an instance's run that has expired. The number is that of its status.
    Ending(&'a Address),
    /// No work, but the erasure of an instance whose messages may still wait here. The number is its time.
    Erasure(&'a Address),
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

fn stored_round(store: &dyn StateRead, scope: &[u8; 32]) -> Result<Option<Round>, QueryError> {
    let key = keys::idempotency(scope);
    store
        .get(&key)?
        .map(|bytes| decode(&key, &bytes))
        .transpose()
}

/// Returns how the last expired run of an instance has ended, for 100 days after its removal.
pub fn expired_status(
    store: &dyn StateRead,
    address: &Address,
) -> Result<Option<InstanceStatus>, QueryError> {
    let number = stored_round(store, &Work::Ending(address).scope())?.map(|it| it.number);
    let ended = [
        InstanceStatus::Completed,
        InstanceStatus::Failed,
        InstanceStatus::Killed,
    ];
    Ok(ended
        .into_iter()
        .find(|status| Some(*status as u64) == number))
}

impl Records {
    /// Returns the round in which the work would be done now, from 0.
    pub(in crate::shard) fn round(&self, work: Work<'_>) -> Result<u64, ShardError> {
        if !self.semantics.separates_keys() {
            return Ok(0);
        }
        let stored = stored_round(&*self.store, &work.scope())?;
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
        if let Some(old) = stored_round(&*self.store, &scope)? {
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
