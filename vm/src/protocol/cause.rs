//! The facts from outside a run from which an async worker derives its idempotency keys.

use serde::{Deserialize, Serialize};

use super::StepKey;

/// Identifies a message or a start by its meaning. Unlike a message id, it stays the same if a client or a worker
/// sends the message again, even to a cluster that was restored from a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The same for every repetition of the message.
    pub id: [u8; 16],
    /// 0 if the sender never repeats the message after a failure. Otherwise it starts at 1 and counts those
    /// repetitions, which renew the keys of the steps that the failure has undone. Its highest bit is a flag.
    pub generation: u32,
}

impl Cause {
    /// Set if the sender waits for the outcome inside a saga, which a failure would undo.
    const HAS_UNDOS: u32 = 1 << 31;

    /// Returns the cause of a call or a child whose failure may undo a saga.
    pub(crate) const fn with_undos(id: [u8; 16]) -> Cause {
        Cause {
            id,
            generation: Cause::HAS_UNDOS,
        }
    }

    pub(crate) const fn has_undos(self) -> bool {
        self.generation & Cause::HAS_UNDOS != 0
    }

    /// Returns `generation` without its flag.
    pub(crate) const fn repetitions(self) -> u32 {
        self.generation & !Cause::HAS_UNDOS
    }

    /// Returns the cause of a message that is not repeated after a failure.
    #[must_use]
    pub const fn new(id: [u8; 16]) -> Cause {
        Cause { id, generation: 0 }
    }
}

/// Distinguishes the idempotency keys of one namespace of one cluster from those of all others. It is no secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySalt(pub [u8; 16]);

/// A key that a script has chosen and an undo has covered. Such keys span runs, so the next run inherits the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renewal {
    pub(crate) key: StepKey,
    /// The number of times that its own undo has succeeded.
    pub(crate) count: u64,
    /// Whether a bare `undo` may have reversed it since.
    pub(crate) is_ambiguous: bool,
}
