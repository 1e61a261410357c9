//! Records what the commands of an operator's operation have done.
//!
//! A gateway repeats a command whose outcome was lost with a leader. The repetition finds nothing left to do, so only
//! the record has the true counts. The records are stored, and expire, among the clients' idempotency keys.

use serde::Serialize;
use transport::{Address, MessageId};

use super::idempotency;
use crate::entries::command::{Control, Idempotency};
use crate::entries::outcome::Outcome;
use crate::keys;
use crate::shard::{Records, ShardError};

/// A part of an operation in one shard. Variants are only ever appended: they are hashed.
#[derive(Clone, Copy, Serialize)]
pub(in crate::shard) enum OperationPart<'a> {
    Control(&'a Control),
    /// A page of a sweep, by its operation, its worker and its cursor.
    Page(MessageId, &'a Address, Option<&'a Address>),
    /// All steps that erase an instance.
    Erasure(MessageId),
    /// All steps that erase its dead letters.
    LetterErasure(MessageId),
}

impl OperationPart<'_> {
    fn scope(self) -> [u8; 32] {
        blake3::derive_key("troupe operations 1", &keys::encode_record(&self))
    }
}

impl Records {
    pub(in crate::shard) fn recorded_outcome(
        &self,
        part: OperationPart<'_>,
    ) -> Result<Option<Outcome>, ShardError> {
        let request = Idempotency {
            key: String::new(),
            digest: [0; 32],
        };
        Ok(idempotency::lookup(
            &*self.store,
            &part.scope(),
            &request,
            self.now_ms,
        )?)
    }

    pub(in crate::shard) fn record_outcome(
        &mut self,
        part: OperationPart<'_>,
        outcome: &Outcome,
    ) -> Result<(), ShardError> {
        if !self.semantics.records_operation_counts() {
            return Ok(());
        }
        self.expiry.sweep(&mut *self.store, self.now_ms)?;
        let expires_ms = self.now_ms.saturating_add(self.limits.idempotency_ms);
        self.expiry.note(expires_ms);
        idempotency::remember(
            &mut *self.store,
            &mut self.meta,
            &part.scope(),
            [0; 32],
            expires_ms,
            outcome,
        )
    }
}
