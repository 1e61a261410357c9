//! The timers that an instance has set.

use std::ops::{Deref, DerefMut};
use std::sync::OnceLock;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Stamp;

/// A timer that an instance has set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerRecord {
    /// The timer's number within the run.
    pub timer: u64,
    /// When it is due, in milliseconds of shard time.
    pub due_ms: u64,
    /// The stamp of the input whose turn set the timer. It is the cause of the timer's turn.
    pub cause: Stamp,
}

/// A vector that keeps its encoding until it changes. An actor can have thousands of schedules, which most turns do not touch.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TimerRecords {
    all: Vec<TimerRecord>,
    #[serde(skip)]
    encoded: OnceLock<Bytes>,
}

impl TimerRecords {
    /// Returns the result of `encode`, which is called only after a change.
    pub(crate) fn encoded(&self, encode: impl FnOnce(&Vec<TimerRecord>) -> Bytes) -> Bytes {
        self.encoded.get_or_init(|| encode(&self.all)).clone()
    }
}

impl Deref for TimerRecords {
    type Target = Vec<TimerRecord>;

    fn deref(&self) -> &Vec<TimerRecord> {
        &self.all
    }
}

impl DerefMut for TimerRecords {
    fn deref_mut(&mut self) -> &mut Vec<TimerRecord> {
        self.encoded.take();
        &mut self.all
    }
}

impl PartialEq for TimerRecords {
    fn eq(&self, other: &TimerRecords) -> bool {
        self.all == other.all
    }
}

impl Eq for TimerRecords {}
