//! The status of an instance as users see it, and instance counts by status.
//!
//! The discriminants are part of keys and the variant order is part of records, so neither may change.

use serde::{Deserialize, Serialize};

use super::InstanceStatus;

/// The status of an instance as shown to users.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(u8)]
pub enum DisplayStatus {
    /// The run is waiting for input.
    Waiting = 1,
    /// The instance is paused.
    Paused = 2,
    /// The run failed and restarts after a backoff.
    BackingOff = 3,
    /// Its run completed.
    Completed = 4,
    /// The run failed and will not restart.
    Failed = 5,
    /// The run was killed or cancelled.
    Killed = 6,
}

impl DisplayStatus {
    /// All statuses, in display order.
    pub const ALL: [DisplayStatus; 6] = [
        DisplayStatus::Waiting,
        DisplayStatus::Paused,
        DisplayStatus::BackingOff,
        DisplayStatus::Completed,
        DisplayStatus::Failed,
        DisplayStatus::Killed,
    ];

    /// Returns `waiting`, `paused`, `backing-off`, `completed`, `failed` or `killed`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            DisplayStatus::Waiting => "waiting",
            DisplayStatus::Paused => "paused",
            DisplayStatus::BackingOff => "backing-off",
            DisplayStatus::Completed => "completed",
            DisplayStatus::Failed => "failed",
            DisplayStatus::Killed => "killed",
        }
    }

    /// Derives the status from the fields of an instance.
    #[must_use]
    pub const fn new(status: InstanceStatus, is_paused: bool, backs_off: bool) -> DisplayStatus {
        match status {
            InstanceStatus::Running if is_paused => DisplayStatus::Paused,
            InstanceStatus::Running if backs_off => DisplayStatus::BackingOff,
            InstanceStatus::Running => DisplayStatus::Waiting,
            InstanceStatus::Completed => DisplayStatus::Completed,
            InstanceStatus::Failed => DisplayStatus::Failed,
            InstanceStatus::Killed => DisplayStatus::Killed,
        }
    }

    /// Returns whether the shard indexes instances with this status. Such instances are rare and may need an operator's
    /// attention.
    #[must_use]
    pub const fn is_indexed(self) -> bool {
        !matches!(self, DisplayStatus::Waiting | DisplayStatus::Completed)
    }
}

/// Instance counts by status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceCounts([u64; DisplayStatus::ALL.len()]);

impl InstanceCounts {
    /// Returns the count for a status.
    pub fn of(&mut self, status: DisplayStatus) -> &mut u64 {
        &mut self.0[status as usize - 1]
    }

    /// Returns the count for each status.
    pub fn all(&self) -> impl Iterator<Item = (DisplayStatus, u64)> {
        DisplayStatus::ALL.into_iter().zip(self.0)
    }

    /// Returns the number of instances that have not ended.
    #[must_use]
    pub fn running(&self) -> u64 {
        let running = [
            DisplayStatus::Waiting,
            DisplayStatus::Paused,
            DisplayStatus::BackingOff,
        ];
        running.iter().map(|it| self.0[*it as usize - 1]).sum()
    }

    /// Returns whether all counts are zero.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0 == InstanceCounts::default().0
    }

    /// Adds the counts of another shard.
    pub fn add(&mut self, other: &InstanceCounts) {
        for (sum, more) in self.0.iter_mut().zip(other.0) {
            *sum += more;
        }
    }
}

/// The progress of counting or indexing a shard's existing instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CountProgress {
    /// No instances are counted, because the active semantics version predates the feature.
    #[default]
    None,
    /// The instances before this key are counted.
    Before(Vec<u8>),
    /// All are counted.
    All,
}

impl CountProgress {
    /// Returns whether the instance with this store key is counted.
    pub(crate) fn covers(&self, key: &[u8]) -> bool {
        match self {
            CountProgress::None => false,
            CountProgress::Before(until) => key < until.as_slice(),
            CountProgress::All => true,
        }
    }
}
