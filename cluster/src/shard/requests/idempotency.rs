//! Stores the outcomes of requests under their clients' idempotency keys.
//!
//! A key is scoped to a namespace and a target, and is retained for `idempotency_ms` of shard time. Reusing it for a
//! different request is rejected.

use crate::entries::outcome::{Outcome, Receipt};
use crate::keys::{self, decode};
use crate::query::receipts::Record;
pub(crate) use crate::query::receipts::{lookup, scope};
use crate::record::Meta;
use crate::shard::{Records, ShardError};
use crate::store::StateStore;

/// The number of expired keys that one request removes. It is more than a request adds, so they cannot accumulate.
const SWEPT_PER_REQUEST: usize = 4;

/// Stores a request's outcome under the hash of its idempotency key until `expires_ms`.
pub(crate) fn remember(
    store: &mut dyn StateStore,
    meta: &mut Meta,
    scope: &[u8; 32],
    digest: [u8; 32],
    expires_ms: u64,
    outcome: &Outcome,
) -> Result<(), ShardError> {
    let key = keys::idempotency(scope);
    if let Some(bytes) = store.get(&key)? {
        let old: Record = decode(&key, &bytes)?;
        store.delete(&keys::idempotency_expiry(old.expires_ms, scope));
    }
    let record = Record {
        digest,
        outcome: outcome.clone(),
        expires_ms,
    };
    let bytes = keys::encode_record(&record);
    meta.link(keys::IDEMPOTENCY, &bytes);
    store.put(&key, bytes);
    store.put(
        &keys::idempotency_expiry(expires_ms, scope),
        bytes::Bytes::new(),
    );
    Ok(())
}

impl Records {
    /// Stores a receipt that deduplicates an internal call or reply. It expires `idempotency_ms` after `from_ms`.
    pub(in crate::shard) fn store_receipt(
        &mut self,
        scope: &[u8; 32],
        digest: [u8; 32],
        from_ms: u64,
        receipt: Receipt,
    ) -> Result<(), ShardError> {
        self.expiry.sweep(&mut *self.store, self.now_ms)?;
        let expires_ms = from_ms.saturating_add(self.limits.idempotency_ms);
        let outcome = Outcome::Accepted(receipt);
        let (store, meta) = (&mut *self.store, &mut self.meta);
        remember(store, meta, scope, digest, expires_ms, &outcome)?;
        self.expiry.note(expires_ms);
        Ok(())
    }
}

/// A lower bound for when the next idempotency key expires, which lets most requests skip the scan for expired keys.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NextExpiry {
    at_ms: u64,
}

impl NextExpiry {
    /// Records the expiry time of a new key.
    pub(crate) fn note(&mut self, expires_ms: u64) {
        self.at_ms = self.at_ms.min(expires_ms);
    }

    /// Removes a few expired keys.
    pub(crate) fn sweep(
        &mut self,
        store: &mut dyn StateStore,
        now_ms: u64,
    ) -> Result<(), ShardError> {
        if now_ms < self.at_ms {
            return Ok(());
        }
        let family = keys::IDEMPOTENCY_EXPIRY;
        let page = store.scan(&[family], Some(&[family + 1]), SWEPT_PER_REQUEST + 1)?;
        self.at_ms = u64::MAX;
        for (at, (key, _)) in page.iter().enumerate() {
            let (Some(expires), Some(scope)) = (key.get(1..9), key.get(9..41)) else {
                continue;
            };
            let expires_ms = expires
                .iter()
                .fold(0, |sum, byte| sum << 8 | u64::from(*byte));
            if expires_ms > now_ms || at == SWEPT_PER_REQUEST {
                self.at_ms = expires_ms;
                break;
            }
            store.delete(key);
            if let Ok(scope) = scope.try_into() {
                store.delete(&keys::idempotency(scope));
            }
        }
        Ok(())
    }
}
