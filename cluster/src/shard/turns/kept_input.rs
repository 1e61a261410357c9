//! Stores the input with which a suspended or failed run continues.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Stamp;

use crate::keys::{self, decode};
use crate::message::Message;
use crate::record::{InstanceRecord, TimerRecord, TurnInput};
use crate::shard::{Records, ShardError};

/// The input on which a run was suspended. Variants are only ever appended: they are stored.
#[derive(Serialize, Deserialize)]
pub(super) enum KeptInput {
    /// The next message in the mailbox.
    Message,
    /// The first held reply, progress report or update.
    Reply,
    /// A start or a timer.
    Other {
        stamp: Stamp,
        input: Box<TurnInput>,
        hops: u32,
    },
    /// The run has failed, and can be revived.
    BeforeFailure(Box<BeforeFailure>),
    /// The first held reply, on which a revived run has failed before.
    Refusal,
}

/// A run before the turn in which it has failed.
#[derive(Serialize, Deserialize)]
pub(super) struct BeforeFailure {
    /// The step of that turn.
    pub step: u64,
    pub snapshot: Bytes,
    pub timers: Vec<TimerRecord>,
    pub reply: Message,
}

impl Records {
    pub(super) fn put_kept_input(&mut self, record: &InstanceRecord, kept: &KeptInput) {
        let bytes = keys::encode_record(kept);
        self.store.put(&keys::kept_input(record.slot), bytes);
    }

    pub(super) fn kept_input(
        &self,
        record: &InstanceRecord,
    ) -> Result<Option<KeptInput>, ShardError> {
        let key = keys::kept_input(record.slot);
        Ok(self
            .store
            .get(&key)?
            .map(|bytes| decode(&key, &bytes))
            .transpose()?)
    }
}
