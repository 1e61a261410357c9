//! Stored records that isolate workers from each other: lanes of deferred jobs, operator controls, and quotas.

use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, MessageId};

use crate::message::ProgramId;

/// A lane: the FIFO queue of one worker's or service's deferred jobs. The jobs are stored under separate keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaneRecord {
    /// The lane's id, which is part of the keys of its jobs and is never reused.
    pub id: u64,
    /// The lane's position in the round-robin order: the lane with the lowest ticket runs next.
    pub ticket: u64,
    /// Number of the oldest job.
    pub first: u64,
    /// Number of the next job.
    pub next: u64,
    /// Jobs below this number were queued before a kill or cancel. They run despite a quota, to free their space.
    pub drain_until: u64,
    /// Encoded size of its jobs.
    pub bytes: u64,
    /// When the lane last became non-empty, in milliseconds of shard time.
    pub since_ms: u64,
    /// Whether the lane's last turn was too long to share a log entry with the turns of other workers.
    pub has_long_turns: bool,
    /// Whether any job in the lane was for a worker. Quotas never block the lanes of services.
    pub is_worker: bool,
    /// The instance that sent the newest message or called the newest child.
    pub sender: Option<Address>,
    /// Length of the chain of messages that caused the newest job.
    pub hops: u32,
    /// A hash chained over all jobs that were added.
    pub chain: [u8; 16],
}

impl LaneRecord {
    /// Returns the number of queued jobs.
    #[must_use]
    pub fn queued(&self) -> u64 {
        self.next - self.first
    }
}

/// The operator controls for all instances of a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlRecord {
    /// Whether the worker is paused, so that its jobs stay queued.
    pub is_paused: bool,
    /// The last kill or cancel, and whether instances undo their sagas first.
    pub stop: Option<Fence<bool>>,
    /// The last migration, and the program to which older starts are redirected.
    pub redirect: Option<Fence<ProgramId>>,
}

/// A rule for all messages and starts created up to a hybrid time, including those still in transit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence<T> {
    /// The id of the operation that set the fence.
    pub operation: MessageId,
    /// The latest creation time that the fence covers. While the fence is open, this is a lease expiry in the future.
    pub until: HybridTime,
    /// Whether the operation has yet to report its end.
    pub is_open: bool,
    /// The effect on the work that it covers.
    pub effect: T,
}

/// Limits of a namespace over all shards. `None` means unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    /// Running instances.
    pub instances: Option<u64>,
    /// Turns per second.
    pub turns_per_second: Option<u64>,
    /// Bytes of instances, history, mailboxes, output and deferred jobs, before compression and replication.
    pub stored_bytes: Option<u64>,
}

/// The usage of the other shards, which a shard needs to enforce a quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Allowance {
    /// Running instances in the other shards.
    pub other_instances: u64,
    /// Turns that this shard may run per second; `None` until the rate has been divided.
    pub turns_per_second: Option<u64>,
    /// Stored bytes in all shards.
    pub stored_bytes: u64,
    /// This shard's [`QuotaRecord::written_bytes`] when `stored_bytes` was computed.
    pub written_bytes: u64,
}

/// A quota and its usage in one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaRecord {
    /// The limits.
    pub quota: Quota,
    /// The last reported usage of the namespace in the other shards.
    pub allowance: Allowance,
    /// Bytes of history and deferred jobs written since the quota was set. It only grows.
    pub written_bytes: u64,
    /// The second of shard time in which the last turn ran.
    second: u64,
    /// Turns in that second.
    turns: u64,
    /// The number of turns in the second before `second`.
    earlier_turns: u64,
}

impl QuotaRecord {
    /// Returns the turns in the second of `now_ms` and in the second before.
    #[must_use]
    pub fn turns_at(&self, now_ms: u64) -> (u64, u64) {
        match (now_ms / 1000).saturating_sub(self.second) {
            0 => (self.turns, self.earlier_turns),
            1 => (0, self.turns),
            _ => (0, 0),
        }
    }

    pub(crate) fn count_turn(&mut self, now_ms: u64) {
        (self.turns, self.earlier_turns) = self.turns_at(now_ms);
        self.second = now_ms / 1000;
        self.turns += 1;
    }

    /// Returns the number of turns that this shard may run per second.
    #[must_use]
    pub fn turns_max(&self) -> Option<u64> {
        let limit = self.quota.turns_per_second?;
        Some(limit.min(self.allowance.turns_per_second.unwrap_or(limit)))
    }

    /// Returns whether this shard has used up its turns for the current second.
    #[must_use]
    pub fn is_throttled(&self, now_ms: u64) -> bool {
        let (turns, _) = self.turns_at(now_ms);
        self.turns_max().is_some_and(|max| turns >= max)
    }

    /// Estimates the namespace's stored bytes: the last total of all shards, plus this shard's writes since then.
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        let reported = self.allowance.written_bytes;
        let since = self.written_bytes.saturating_sub(reported);
        self.allowance.stored_bytes.saturating_add(since)
    }

    /// Returns whether the namespace has reached its storage quota.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let limit = self.quota.stored_bytes;
        limit.is_some_and(|limit| self.stored_bytes() >= limit)
    }
}
