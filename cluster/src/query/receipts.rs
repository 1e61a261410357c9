//! Reads the receipts by which a shard deduplicates client requests, calls and replies.
//!
//! A repeated request gets its original outcome, and a different request with the same key is rejected.
//! `shard::requests` writes and expires the receipts.

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};
use vm::StepKey;

use crate::codes;
use crate::entries::command::Idempotency;
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys::{self, QueryError, decode};
use crate::store::StateRead;

/// The digests in the receipt of a step that awaits a webhook. They record which secret its address derives from.
pub(crate) const LEGACY_ADDRESS: [u8; 32] = [0; 32];
pub(crate) const CURRENT_ADDRESS: [u8; 32] = [1; 32];

#[derive(Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) digest: [u8; 32],
    pub(crate) outcome: Outcome,
    pub(crate) expires_ms: u64,
}

/// Returns the hash under which a key is stored.
pub(crate) fn scope(target: &Address, key: &str) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    for part in [
        target.namespace().as_str(),
        target.name(),
        target.key().unwrap_or(""),
        key,
    ] {
        hasher.update(&(part.len() as u32).to_le_bytes());
        hasher.update(part.as_bytes());
    }
    *hasher.finalize().as_bytes()
}

/// Returns whether the shard has stored the outcome of a request to `target` with this idempotency key, and retains it at
/// `now_ms`.
pub fn has_receipt(
    reader: &dyn StateRead,
    target: &Address,
    key: &str,
    now_ms: u64,
) -> Result<bool, QueryError> {
    let idempotency = Idempotency {
        key: key.to_owned(),
        digest: [0; 32],
    };
    Ok(lookup(reader, &scope(target, key), &idempotency, now_ms)?.is_some())
}

/// Returns the outcome of an earlier request with this key, or a rejection if that was a different request.
pub(crate) fn lookup(
    store: &dyn StateRead,
    scope: &[u8; 32],
    idempotency: &Idempotency,
    now_ms: u64,
) -> Result<Option<Outcome>, QueryError> {
    let key = keys::idempotency(scope);
    let Some(bytes) = store.get(&key)? else {
        return Ok(None);
    };
    let record: Record = decode(&key, &bytes)?;
    if record.expires_ms <= now_ms {
        return Ok(None);
    }
    if record.digest != idempotency.digest {
        return Ok(Some(Outcome::Rejected(Rejection::new(
            codes::KEY_REUSED,
            format!(
                "the idempotency key {:?} was used for another request to this target; \
                 use a new key for a new request",
                idempotency.key
            ),
        ))));
    }
    Ok(Some(record.outcome))
}

/// Returns the idempotency key hash under which the request of a step that awaits a webhook is recorded.
pub(crate) fn scope_of_step(step: StepKey) -> [u8; 32] {
    blake3::derive_key("troupe: the request of a step", &step.0)
}

/// Returns the id of the last request sent by a step whose reply arrives through a webhook.
pub fn request_of_step(
    store: &dyn StateRead,
    step: StepKey,
) -> Result<Option<MessageId>, QueryError> {
    let scope = scope_of_step(step);
    Ok(message(store, &scope, CURRENT_ADDRESS)?.or(message(store, &scope, LEGACY_ADDRESS)?))
}

/// Returns the message id in the receipt stored under `scope`, if the receipt's digest matches.
pub(crate) fn message(
    store: &dyn StateRead,
    scope: &[u8; 32],
    digest: [u8; 32],
) -> Result<Option<MessageId>, QueryError> {
    let key = String::new();
    Ok(
        match lookup(store, scope, &Idempotency { key, digest }, 0)? {
            Some(Outcome::Accepted(receipt)) => Some(receipt.message),
            _ => None,
        },
    )
}
