//! Bodies of the routes that isolate workers: commands for all instances, quotas, and backlogs.

use serde::{Deserialize, Serialize};

/// The result of pausing, resuming, cancelling or killing all instances of a worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerActionView {
    /// The worker.
    pub name: String,
    /// Instances that were changed.
    pub instances: u64,
    /// Messages, starts and timers that were queued for it.
    pub queued: u64,
}

/// The limits of a namespace. A missing field means unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuotaLimits {
    /// Running instances.
    pub instances: Option<u64>,
    /// Turns per second.
    pub turns_per_second: Option<u64>,
    /// Stored bytes, before compression and replication.
    pub stored_bytes: Option<u64>,
}

/// The quota of a namespace, and its usage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaView {
    /// The namespace.
    pub namespace: String,
    /// Its limits.
    pub limits: QuotaLimits,
    /// Its running instances.
    pub instances: u64,
    /// Its turns in the last second; counted only if it has a quota.
    pub turns_per_second: Option<u64>,
    /// An estimate of its stored bytes; measured only if they are limited.
    pub stored_bytes: Option<u64>,
}

/// The workers and services that have a backlog or are paused, longest backlog first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogPage {
    /// One row for each name.
    pub backlogs: Vec<BacklogView>,
}

/// The work that waits for one name, over all shards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogView {
    /// Its namespace.
    pub namespace: String,
    /// The worker or service.
    pub name: String,
    /// Messages, starts and timers that wait for their turn.
    pub queued: u64,
    /// Those of them that were queued before a kill or cancel of all instances, and are being discarded.
    pub discarding: u64,
    /// Messages in the mailboxes of its instances.
    pub mailbox: u64,
    /// For how long its oldest queue has not been empty, in milliseconds.
    pub age_ms: u64,
    /// The longest chain of messages, each caused by the one before, that led to a newest queued job.
    pub chain_hops: u32,
    /// The worker that sent the newest queued message.
    pub sender: Option<String>,
    /// Whether all its instances are paused.
    pub paused: bool,
    /// The quota that holds its work: `turns_per_second` or `stored_bytes`.
    pub quota: Option<String>,
}
