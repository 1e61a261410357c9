//! The stored records of the index of waits.

use serde::{Deserialize, Serialize};
use vm::waiting::{WaitState, Waiting};

use super::ProblemMember;

/// The waits of a run. An idle, suspended or ended run has no such record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitRecord {
    pub(crate) waiting: Waiting,
    /// Whether the run is paused or backing off, so that it is not counted.
    pub(crate) is_held: bool,
    /// Set if the run is a suspect: it waits for other runs, and others may wait for it. The first number grows with each
    /// turn and queued message, and the second is the time at which it last did, in milliseconds.
    pub(crate) change: Option<(u64, u64)>,
    /// The deadlock in which a leader has found it.
    pub(crate) deadlock: Option<ProblemMember>,
}

impl WaitRecord {
    /// Returns the state that users see.
    #[must_use]
    pub fn state(&self) -> WaitState {
        match self.deadlock {
            Some(_) => WaitState::Deadlocked,
            None => self.waiting.state,
        }
    }
}

/// The numbers of a worker's waiting instances, and of the messages that wait for a start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitCounts {
    /// By state. Idle instances are not counted.
    pub(crate) states: [i64; WaitState::ALL.len()],
    pub(crate) early_messages: i64,
}

impl WaitCounts {
    /// Adds the counts of another shard, or the changes of an entry.
    pub fn add(&mut self, other: &WaitCounts) {
        for (sum, more) in self.states.iter_mut().zip(other.states) {
            *sum += more;
        }
        self.early_messages += other.early_messages;
    }

    /// Divides the `waiting` instances of the worker by state, without the states that none has.
    #[must_use]
    pub fn by_state(&self, waiting: u64) -> Vec<(WaitState, u64)> {
        let mut counts = self.states.map(|count| u64::try_from(count).unwrap_or(0));
        counts[WaitState::Idle as usize] = waiting.saturating_sub(counts.iter().sum());
        WaitState::ALL
            .into_iter()
            .zip(counts)
            .filter(|(_, count)| *count > 0)
            .collect()
    }

    /// Returns the number of messages that wait for a start.
    #[must_use]
    pub fn early_messages(&self) -> u64 {
        u64::try_from(self.early_messages).unwrap_or(0)
    }
}
