//! What instances do, as people see it, and how many do what.
//!
//! Before it: records of instances. After it: lists, counts and their keys. Guarantees: the numbers are part of keys,
//! and the order is part of records. Leaves to others: counting.

use serde::{Deserialize, Serialize};

use super::InstanceStatus;

/// What an instance does, as people see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(u8)]
pub enum Standing {
    /// It runs, and waits.
    Waiting = 1,
    /// It was told to hold still.
    Paused = 2,
    /// It failed, and goes on after a while.
    BackingOff = 3,
    /// Its program came to an end.
    Completed = 4,
    /// It failed, and no restart applies.
    Failed = 5,
    /// It was ended from outside or by itself.
    Killed = 6,
}

impl Standing {
    /// All, in the order in which they are shown.
    pub const ALL: [Standing; 6] = [
        Standing::Waiting,
        Standing::Paused,
        Standing::BackingOff,
        Standing::Completed,
        Standing::Failed,
        Standing::Killed,
    ];

    /// `waiting`, `paused`, `backing-off`, `completed`, `failed` or `killed`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Standing::Waiting => "waiting",
            Standing::Paused => "paused",
            Standing::BackingOff => "backing-off",
            Standing::Completed => "completed",
            Standing::Failed => "failed",
            Standing::Killed => "killed",
        }
    }

    /// What a running instance does, or how its run ended.
    #[must_use]
    pub const fn new(status: InstanceStatus, is_paused: bool, backs_off: bool) -> Standing {
        match status {
            InstanceStatus::Running if is_paused => Standing::Paused,
            InstanceStatus::Running if backs_off => Standing::BackingOff,
            InstanceStatus::Running => Standing::Waiting,
            InstanceStatus::Completed => Standing::Completed,
            InstanceStatus::Failed => Standing::Failed,
            InstanceStatus::Killed => Standing::Killed,
        }
    }

    /// Whether a shard lists the instances that do this: few do, and somebody may have to look at them.
    #[must_use]
    pub const fn is_listed(self) -> bool {
        !matches!(self, Standing::Waiting | Standing::Completed)
    }
}

/// How many instances do what.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Census([u64; Standing::ALL.len()]);

impl Census {
    /// How many do this.
    pub fn of(&mut self, standing: Standing) -> &mut u64 {
        &mut self.0[standing as usize - 1]
    }

    /// How many do each thing.
    pub fn all(&self) -> impl Iterator<Item = (Standing, u64)> {
        Standing::ALL.into_iter().zip(self.0)
    }

    /// How many have not ended.
    #[must_use]
    pub fn running(&self) -> u64 {
        let running = [Standing::Waiting, Standing::Paused, Standing::BackingOff];
        running.iter().map(|it| self.0[*it as usize - 1]).sum()
    }

    /// Whether there is no instance.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0 == Census::default().0
    }

    /// Adds those of another shard.
    pub fn add(&mut self, other: &Census) {
        for (sum, more) in self.0.iter_mut().zip(other.0) {
            *sum += more;
        }
    }
}

/// Which instances are counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Counted {
    /// None: the shard follows a version that does not count.
    #[default]
    None,
    /// Those before this key.
    Before(Vec<u8>),
    /// All.
    All,
}
