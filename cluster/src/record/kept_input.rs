//! The input with which a suspended or failed run continues.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Stamp;

use super::{InstanceRecord, TimerRecord, TurnInput};
use crate::message::Message;

/// The input on which a run was suspended. Variants are only ever appended: they are stored.
#[derive(Serialize, Deserialize)]
pub(crate) enum KeptInput {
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
pub(crate) struct BeforeFailure {
    /// The step of that turn.
    pub step: u64,
    pub snapshot: Bytes,
    pub timers: Vec<TimerRecord>,
    pub reply: Message,
}

impl BeforeFailure {
    /// Returns whether nothing has happened to the instance since the failure, so that its run can be revived.
    pub(crate) fn is_latest(&self, record: &InstanceRecord) -> bool {
        self.step == record.step
    }
}
