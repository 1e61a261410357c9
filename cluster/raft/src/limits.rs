//! The limits of this crate, each with its unit, default and rationale.
//!
//! None of them affects what a script computes, because limits that do must be replicated through the log. Tests shrink
//! them to reach edge cases quickly.

/// The default of the longest downtime after which a cluster believes its clocks, in days. It allows for any month, and
/// catches a wrong year.
pub const DOWNTIME_MAX_DAYS: u32 = 45;

/// Limits of the segmented log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogLimits {
    /// The size of a segment file. Default 32 MiB: starting a segment costs two flushes, which is negligible at 10
    /// MB/s, and zero-filling a file takes under 50 ms.
    pub segment_bytes: u32,
    /// The maximum size of one write, and thus of an entry. Default 4 MiB. It also bounds the torn write that recovery
    /// must erase.
    pub write_bytes_max: u32,
    /// The size of the entry cache shared by all groups. Default 16 MiB: replication and apply read roughly the last
    /// second of entries.
    pub cache_bytes_max: u64,
    /// The free disk space below which appends are rejected. Default 64 MiB: two more segments, so that votes and
    /// purges still succeed.
    pub free_bytes_reserve: u64,
    /// The segment count above which old live entries are rewritten, so that their segments can be reused. Default 16
    /// (512 MiB).
    pub segments_pinned_max: u32,
    /// The number of retired segment files kept for reuse. Default 2: a reused file needs no zero-filling and flushes
    /// quickly.
    pub segments_spare_max: u32,
    /// The maximum size of one read for replication, except that the first entry is always returned. Default 512 KiB:
    /// half of the bus's message limit.
    pub read_bytes_max: u64,
}

impl Default for LogLimits {
    fn default() -> Self {
        Self {
            segment_bytes: 32 << 20,
            write_bytes_max: 4 << 20,
            cache_bytes_max: 16 << 20,
            free_bytes_reserve: 64 << 20,
            segments_pinned_max: 16,
            segments_spare_max: 2,
            read_bytes_max: 512 << 10,
        }
    }
}

impl LogLimits {
    /// Describes the first inconsistency among the limits, if any.
    #[must_use]
    pub fn contradiction(&self) -> Option<String> {
        if self.write_bytes_max < 512 {
            return Some(format!(
                "write_bytes_max is {}, but must be at least 512",
                self.write_bytes_max
            ));
        }
        // A segment must hold a whole write with its checkpoint, which is at most twice the limit.
        if u64::from(self.segment_bytes) < 4 * u64::from(self.write_bytes_max) {
            return Some(format!(
                "segment_bytes ({}) must be at least four times write_bytes_max ({})",
                self.segment_bytes, self.write_bytes_max
            ));
        }
        if self.segments_pinned_max < 2 {
            return Some("segments_pinned_max must be at least 2".to_owned());
        }
        None
    }
}

/// The memory limits of a node's shards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryLimits {
    /// The total size of large bodies and of the decoded workers that all shards cache. Default 256 MiB, about 200,000
    /// small workers. Others are loaded from disk on demand.
    pub worker_bytes_max: usize,
    /// The amount of unflushed state above which client requests are rejected; at twice this amount, applying entries
    /// blocks. Default 64 MiB, several times the normal level. The memory in use is about twice the amount.
    pub unflushed_bytes_max: u64,
}

impl Default for MemoryLimits {
    fn default() -> Self {
        Self {
            worker_bytes_max: 256 << 20,
            unflushed_bytes_max: 64 << 20,
        }
    }
}

/// How often a node looks for new erasures, and how long it then waits before it wipes its files.
pub const WIPE_CHECK: std::time::Duration = std::time::Duration::from_secs(2);

/// The pause after a wipe, as a multiple of the time that it took to rewrite the state. Wipes thus take 2% of the time.
pub const WIPE_PAUSE_FACTOR: u32 = 50;

/// The shortest pause after a wipe, which also writes new log files.
pub const WIPE_PAUSE_MIN: std::time::Duration = std::time::Duration::from_mins(1);

/// The longest pause after a wipe, which bounds the time for which erased data stays on a large node.
pub const WIPE_PAUSE_MAX: std::time::Duration = std::time::Duration::from_hours(12);

/// How long a wipe waits for a backup, a snapshot or a lagging member before it reports a problem and starts again.
pub const WIPE_WAIT_MAX: std::time::Duration = std::time::Duration::from_mins(5);

/// The number of files retained per shard that describe a diverged replica. Each has a few hundred bytes.
pub const EVIDENCE_MAX: usize = 8;

/// The size of each spool file of an incoming snapshot. Files are preallocated, so that a full disk is detected early.
pub const SPOOL_FILE_BYTES: u64 = 16 << 20;

/// The piece size for large requests and responses between nodes: a quarter of the bus's message limit, so that small
/// messages can pass between pieces.
pub const PIECE_BYTES: usize = 256 << 10;

/// The total size of piecewise transfers that a node buffers. Further ones are rejected and retried.
pub const PIECES_BYTES_MAX: usize = 128 << 20;

/// The time without a new piece after which a transfer is abandoned.
pub const PIECES_IDLE_MS: u64 = 10_000;

/// The minimum transfer rate (1 MB/s), used to compute timeouts.
pub const SLOWEST_BYTES_PER_MS: u64 = 1_000;

/// Returns the time allowed for installing a snapshot of `bytes` bytes, at 16 MB/s, on a node that may be too old to
/// report its progress.
#[must_use]
pub const fn install_time(bytes: u64) -> std::time::Duration {
    std::time::Duration::from_micros(bytes / 16)
}

/// The number of large proposals that a node replicates concurrently. Each holds its payload in memory, and more would
/// only compete for the network.
pub const PAYLOADS_REPLICATING_MAX: usize = 8;

/// The number of entries by which the target of a leadership transfer may lag, to allow for entries in flight.
pub const TRANSFER_LAG_MAX: u64 = 16;

/// How long a replica waits for an entry's missing payload file before it stops.
pub const PAYLOAD_MISSING_MS: u64 = 600_000;

/// Retention limits of payloads, the files that store commands too large for the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PayloadLimits {
    /// How long an unreferenced payload is retained. Default 120,000 ms, far longer than it takes to commit the entry
    /// that refers to it.
    pub grace_ms: u64,
    /// The payload bytes that a group's log may refer to before it is purged up to its snapshot. Default 64 MiB.
    pub referenced_bytes_max: u64,
    /// The interval of payload garbage collection. Default 5,000 ms.
    pub collect_interval_ms: u64,
}

impl Default for PayloadLimits {
    fn default() -> Self {
        Self {
            grace_ms: 120_000,
            referenced_bytes_max: 64 << 20,
            collect_interval_ms: 5_000,
        }
    }
}

/// Limits on the proposals to a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposerLimits {
    /// The length of a group's proposal queue. Default 16,384, about one second of work.
    pub queue_proposals_max: usize,
    /// The maximum size of the commands batched into an entry. Default 256 KiB, so that several entries fit in a bus
    /// message.
    pub entry_bytes: usize,
    /// The maximum number of commands batched into an entry. Default 1,024; larger batches gain little.
    pub entry_commands_max: usize,
    /// The size from which a proposal is stored as an external payload. Default 128 KiB: below that, a log flush is
    /// cheaper than a separate file.
    pub payload_bytes_min: usize,
    /// The maximum size of one proposal. Defaults to the maximum entry size.
    pub command_bytes_max: usize,
    /// The timeout after which a proposal's outcome is reported as unknown. Default 10,000 ms, longer than any
    /// election.
    pub append_deadline_ms: u64,
    /// The retry delay that an overloaded group suggests. Default 100 ms.
    pub retry_after_ms: u64,
    /// The average time of a turn from which entries use several threads. Default 200,000 ns: waking a thread and
    /// sharing the store would cost shorter turns more than they gain.
    pub parallel_turn_nanos_min: u64,
}

impl Default for ProposerLimits {
    fn default() -> Self {
        Self {
            queue_proposals_max: 16_384,
            entry_bytes: 256 << 10,
            entry_commands_max: 1_024,
            payload_bytes_min: 128 << 10,
            command_bytes_max: cluster::limits::ENTRY_BYTES_MAX,
            append_deadline_ms: 10_000,
            retry_after_ms: 100,
            parallel_turn_nanos_min: 200_000,
        }
    }
}

/// Limits and intervals of the driver, which performs a shard's side effects on its leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriverLimits {
    /// The number of events by which a subscriber may lag before it loses the oldest and must read the state. Default
    /// 2,048, preallocated per group.
    pub event_capacity: usize,
    /// The buffer size for messages to each other shard; further ones are read from the store. Default 4 MiB.
    pub channel_memory_bytes: usize,
    /// The timeout for delivering one batch of messages to another shard. Default 2,000 ms.
    pub channel_deadline_ms: u64,
    /// The delay before a failed batch is resent. Default 50 ms, so that the target's new leader is found quickly.
    pub channel_retry_ms: u64,
    /// How often a shard logs which of its messages another shard has received. Default 250 ms: nothing waits for these
    /// entries, and every pair of shards writes them.
    pub channel_acknowledge_ms: u64,
    /// The timeout of an external service call under semantics version 1. Default 5,000 ms.
    pub service_deadline_ms: u64,
    /// The time without a report after which an external service is retried. Default 30,000 ms. A slower service must
    /// send `Troupe-Working`.
    pub service_silence_ms: u64,
    /// The retry interval while a service or the bus is unavailable. Default 1,000 ms.
    pub service_retry_ms: u64,
    /// The minimum timeout of an `Http` request that specifies no `timeout`. Default 10,000 ms.
    pub http_deadline_ms: u64,
    /// The maximum `timeout` of an `Http` request, which holds a connection slot meanwhile. Default 120,000 ms.
    pub http_deadline_ms_max: u64,
    /// The maximum size of an `Http` response body. Default 512 KiB, because the decoded value may be larger and must
    /// fit in a message.
    pub http_response_bytes: usize,
    /// The number of a shard's long `Http` requests in flight to one host. Default 512.
    pub http_long_requests_per_host: usize,
    /// The maximum number of redirects. Default 5.
    pub http_redirects_max: u32,
    /// The maximum number of concurrent service calls per shard. Default 256.
    pub service_calls_max: usize,
    /// A seeded bug for the simulation: the leader sends queued requests whose calls have ended.
    #[cfg(debug_assertions)]
    pub sends_withdrawn: bool,
    /// The interval between checkpoints (state hashes) of an active shard. Default 30,000 ms.
    pub checkpoint_ms: u64,
    /// How long a checkpoint waits for the replicas' hashes. Default 60,000 ms. Silent replicas then count as lost, and
    /// the shard halts if the others differ.
    pub agreement_ms: u64,
    /// The interval at which reported hashes are checked. Default 250 ms, half the report interval.
    pub agreement_poll_ms: u64,
    /// The total history size of a node's shards, divided evenly; 0 means unlimited. Default 0; the node's settings
    /// provide a value.
    pub history_bytes_max: u64,
    /// The number of recent steps of a running instance that size-based pruning retains. Default 100.
    pub history_floor_steps: u64,
    /// The interval at which the history size is checked. Default 1,000 ms.
    pub history_check_ms: u64,
    /// The delay before the driver retries a failed proposal. Default 50 ms.
    pub propose_retry_ms: u64,
    /// The cores of this node, which bound how far its groups split under load. Default 0: they never do.
    pub split_cores: usize,
    /// The length of a sample of a group's load. Default 10,000 ms; six busy samples in a row split the group.
    pub split_sample_ms: u64,
    /// The share of a sample in which the apply thread must be busy. Default 70%.
    pub split_busy_percent: u64,
    /// The script execution limits that the leader proposes to its shard. By default they are left unchanged.
    pub turn: Option<vm::Limits>,
}

impl Default for DriverLimits {
    fn default() -> Self {
        Self {
            event_capacity: 2_048,
            channel_memory_bytes: 4 << 20,
            channel_deadline_ms: 2_000,
            channel_retry_ms: 50,
            channel_acknowledge_ms: 250,
            service_deadline_ms: 5_000,
            service_silence_ms: 30_000,
            service_retry_ms: 1_000,
            http_deadline_ms: 10_000,
            http_deadline_ms_max: 120_000,
            http_response_bytes: 512 << 10,
            http_long_requests_per_host: 512,
            http_redirects_max: 5,
            service_calls_max: 256,
            #[cfg(debug_assertions)]
            sends_withdrawn: false,
            checkpoint_ms: 30_000,
            agreement_ms: 60_000,
            agreement_poll_ms: 250,
            history_bytes_max: 0,
            history_floor_steps: 100,
            history_check_ms: 1_000,
            propose_retry_ms: 50,
            split_cores: 0,
            split_sample_ms: 10_000,
            split_busy_percent: 70,
            turn: None,
        }
    }
}

/// Intervals and timeouts of communication between nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterLimits {
    /// The interval between a node's status reports. Default 500 ms; a report has a few hundred bytes.
    pub report_ms: u64,
    /// The time without a report after which a node counts as silent. Default 2,500 ms.
    pub silent_ms: u64,
    /// The heartbeat interval of a node that is looking for its cluster. Default 50 ms.
    pub hello_ms: u64,
    /// How long a node on a shared bus listens for an existing cluster before it may form one. Default 300 ms.
    pub discovery_ms: u64,
    /// The timeout of a request between nodes. Default 2,000 ms.
    pub request_ms: u64,
    /// The timeout of the first attempt of a retryable request. It doubles with each attempt, up to `request_ms`.
    /// Default 400 ms.
    pub first_try_ms: u64,
    /// The interval of the placement controller. Default 200 ms.
    pub placement_ms: u64,
    /// How long the cluster must have had the nodes for more groups before they split; `None` for never. Default
    /// 600,000 ms, because a split cannot be undone and replacing nodes raises their number for a while.
    pub split_after_ms: Option<u64>,
    /// The maximum number of concurrent shard moves. Default 2, because a move copies a whole shard.
    pub moves_max: usize,
    /// The time without progress after which a move is abandoned. Default 120,000 ms.
    pub move_deadline_ms: u64,
    /// The lag in entries at which a learner may become a voter. Default 64.
    pub caught_up_entries: u64,
    /// The delay before retrying a proposal that found no leader. Default 20 ms.
    pub submit_retry_ms: u64,
}

impl Default for ClusterLimits {
    fn default() -> Self {
        Self {
            report_ms: 500,
            silent_ms: 2_500,
            hello_ms: 50,
            discovery_ms: 300,
            request_ms: 2_000,
            first_try_ms: 400,
            placement_ms: 200,
            split_after_ms: Some(600_000),
            moves_max: 2,
            move_deadline_ms: 120_000,
            caught_up_entries: 64,
            submit_retry_ms: 20,
        }
    }
}
