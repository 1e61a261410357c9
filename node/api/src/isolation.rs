//! Types for containing a runaway worker: bulk actions, quotas and backlogs.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The result of pausing, resuming, cancelling or killing all instances of a worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WorkerActionView {
    /// The worker's name.
    pub name: String,
    /// The number of affected instances.
    pub instances: u64,
    /// The number of messages, starts and timers that were queued for the worker.
    pub queued: u64,
}

/// The limits of a namespace. A missing field means unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuotaLimits {
    /// The maximum number of running instances.
    pub instances: Option<u64>,
    /// The maximum number of turns per second.
    pub turns_per_second: Option<u64>,
    /// The maximum number of stored bytes, before compression and replication.
    pub stored_bytes: Option<u64>,
}

/// The quota and current usage of a namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QuotaView {
    /// The namespace.
    pub namespace: String,
    /// The configured limits.
    pub limits: QuotaLimits,
    /// The number of running instances.
    pub instances: u64,
    /// The number of turns in the last second; null if the namespace has no quota.
    pub turns_per_second: Option<u64>,
    /// An estimate of the stored bytes; null unless `stored_bytes` is limited.
    pub stored_bytes: Option<u64>,
}

/// The workers and services that have a backlog or are paused, longest backlog first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BacklogPage {
    /// One entry for each worker or service.
    pub backlogs: Vec<BacklogView>,
}

/// The pending work of one worker or service, summed over all shards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BacklogView {
    /// The namespace.
    pub namespace: String,
    /// The name of the worker or service.
    pub name: String,
    /// The number of queued messages, starts and timers.
    pub queued: u64,
    /// The number of queued jobs that are being discarded after all instances were killed or cancelled.
    pub discarding: u64,
    /// The number of messages in the mailboxes of the worker's instances.
    pub mailbox: u64,
    /// The longest time for which the queue in any one shard has been non-empty, in milliseconds.
    pub age_ms: u64,
    /// The number of messages, each caused by the previous one, that led to the newest queued job; the maximum over all
    /// shards. A growing value suggests a message loop.
    pub chain_hops: u32,
    /// The worker that sent the newest queued message.
    pub sender: Option<String>,
    /// Whether all instances of the worker are paused.
    pub paused: bool,
    /// The quota that is throttling the work: `turns_per_second` or `stored_bytes`.
    pub quota: Option<String>,
}

/// The limits on the requests to a service or HTTP host from the whole cluster. A missing field means unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ServiceLimits {
    /// The maximum number of requests in progress.
    pub concurrency: Option<u64>,
    /// The maximum number of requests that start in each period.
    pub rate: Option<u64>,
    /// The period of `rate` in milliseconds, at most a day. The default is 1000.
    pub per_ms: Option<u64>,
}

/// The limits of a service or HTTP host, and their use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServiceLimitView {
    /// The service; `Http` for a host.
    pub service: String,
    /// The host, if the service is `Http`.
    pub host: Option<String>,
    /// The configured limits.
    pub limits: ServiceLimits,
    /// The number of requests in progress.
    pub active: u64,
    /// The number of requests that only the limits hold back. More can be queued behind them.
    pub waiting: u64,
}

/// The services and HTTP hosts of a namespace that have limits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServiceLimitPage {
    /// One entry for each service or host.
    pub limits: Vec<ServiceLimitView>,
}
