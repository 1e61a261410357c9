//! The status of an instance as users see it, and instance counts by status.
//!
//! The discriminants are part of keys and the variant order is part of records, so neither may change.

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::InstanceStatus;

/// The `backoff_until_ms` of a suspended run. A record cannot gain fields, so a suspension is a backoff without an end.
pub(crate) const UNTIL_RESUMED: u64 = u64::MAX - 1;
/// The `backoff_until_ms` of a resumed run that still has held inputs, which new ones must not overtake.
pub(crate) const UNTIL_CAUGHT_UP: u64 = u64::MAX - 2;
/// The `backoff_until_ms` of an actor that waits for the conversion of a table.
pub(crate) const UNTIL_CONVERTED: u64 = u64::MAX - 3;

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
    /// A bug has stopped the run until an operator resumes it.
    Suspended = 7,
}

impl DisplayStatus {
    /// All statuses, in display order.
    pub const ALL: [DisplayStatus; 7] = [
        DisplayStatus::Waiting,
        DisplayStatus::Paused,
        DisplayStatus::BackingOff,
        DisplayStatus::Suspended,
        DisplayStatus::Completed,
        DisplayStatus::Failed,
        DisplayStatus::Killed,
    ];

    /// Returns `waiting`, `paused`, `backing-off`, `suspended`, `completed`, `failed` or `killed`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            DisplayStatus::Waiting => "waiting",
            DisplayStatus::Paused => "paused",
            DisplayStatus::BackingOff => "backing-off",
            DisplayStatus::Completed => "completed",
            DisplayStatus::Failed => "failed",
            DisplayStatus::Killed => "killed",
            DisplayStatus::Suspended => "suspended",
        }
    }

    /// Derives the status from the fields of an instance.
    #[must_use]
    pub const fn new(
        status: InstanceStatus,
        is_paused: bool,
        backoff_until_ms: Option<u64>,
    ) -> DisplayStatus {
        let backs_off = !matches!(
            backoff_until_ms,
            None | Some(UNTIL_CAUGHT_UP | UNTIL_CONVERTED)
        );
        match status {
            InstanceStatus::Running if matches!(backoff_until_ms, Some(UNTIL_RESUMED)) => {
                DisplayStatus::Suspended
            }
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
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InstanceCounts([u64; DisplayStatus::ALL.len()]);

/// Precedes counts that include suspended runs. Without such runs, counts keep their released encoding of six numbers.
const WITH_SUSPENDED: u64 = u64::MAX;

impl Serialize for InstanceCounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            [released @ .., 0] => released.serialize(serializer),
            all => (WITH_SUSPENDED, all).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for InstanceCounts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(2, CountsVisitor)
    }
}

struct CountsVisitor;

impl<'de> Visitor<'de> for CountsVisitor {
    type Value = InstanceCounts;

    fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("instance counts")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<InstanceCounts, A::Error> {
        let missing = || A::Error::custom("the instance counts are incomplete");
        let first: u64 = parts.next_element()?.ok_or_else(missing)?;
        if first == WITH_SUSPENDED {
            return parts
                .next_element()?
                .map(InstanceCounts)
                .ok_or_else(missing);
        }
        let rest: [u64; 5] = parts.next_element()?.ok_or_else(missing)?;
        let mut counts = InstanceCounts::default();
        counts.0[0] = first;
        counts.0[1..=rest.len()].copy_from_slice(&rest);
        Ok(counts)
    }
}

impl InstanceCounts {
    /// Returns the count for a status.
    pub fn of(&mut self, status: DisplayStatus) -> &mut u64 {
        &mut self.0[status as usize - 1]
    }

    /// Returns the count for each status.
    pub fn all(&self) -> impl Iterator<Item = (DisplayStatus, u64)> {
        DisplayStatus::ALL
            .map(|status| (status, self.0[status as usize - 1]))
            .into_iter()
    }

    /// Returns the number of instances that have not ended.
    #[must_use]
    pub fn running(&self) -> u64 {
        let running = [
            DisplayStatus::Waiting,
            DisplayStatus::Paused,
            DisplayStatus::BackingOff,
            DisplayStatus::Suspended,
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
