//! Raft's timeouts and size limits on this node.
//!
//! These settings cannot affect the result of applying an entry, and nodes with different values interoperate.

use std::time::Duration;

use cluster::store::GroupId;
use openraft::SnapshotPolicy;

use crate::replication::NetworkTiming;

/// The default and minimum round-trip time between nodes, in milliseconds.
pub const ROUND_TRIP_MS: u64 = 40;

/// The maximum supported round-trip time between nodes, in milliseconds.
pub const ROUND_TRIP_MS_MAX: u64 = 300;

/// The leader lease under the default timing, and therefore the shortest lease that any node honours.
const READ_LEASE_MAX: Duration = Duration::from_millis(350);

/// Raft's timeouts and size limits.
#[derive(Debug, Clone)]
pub struct Timing {
    /// The heartbeat interval while there is no replication traffic. Slower responses are ignored.
    pub heartbeat_ms: u64,
    /// The minimum election timeout, counted from the end of the leader's lease.
    pub election_timeout_min_ms: u64,
    /// The maximum election timeout, and also the leader's lease. A failed leader is replaced after the lease plus an
    /// election timeout.
    pub election_timeout_max_ms: u64,
    /// How long after a quorum's acknowledgement a leader serves reads without confirmation. Must not exceed the lease
    /// of any node.
    pub read_lease: Duration,
    /// How long a restarted replica blocks elections, because it may have granted a lease before the restart. Must be
    /// at least the `read_lease` of every node.
    pub lease_guard: Duration,
    /// The number of applied bytes that triggers a snapshot and log compaction.
    pub snapshot_bytes: u64,
    /// The number of applied entries that triggers a snapshot and log compaction.
    pub snapshot_entries: u64,
    /// The number of entries retained before a snapshot, for slightly lagging followers.
    pub keep_entries: u64,
    /// The interval at which `snapshot_bytes` is checked.
    pub snapshot_check: Duration,
    /// The network's timeouts and limits.
    pub network: NetworkTiming,
}

impl Default for Timing {
    /// Replaces a failed leader after 550 to 700 ms, which is long enough for a process on a busy core to remain the
    /// leader.
    fn default() -> Self {
        Self::for_round_trip(ROUND_TRIP_MS)
    }
}

impl Timing {
    /// Returns the timing for a given round-trip time. Timeouts and failover time grow in proportion.
    #[must_use]
    pub fn for_round_trip(round_trip_ms: u64) -> Self {
        let scaled_ms = |ms: u64| ms * round_trip_ms / ROUND_TRIP_MS;
        let scaled = |ms| Duration::from_millis(scaled_ms(ms));
        let election_timeout_max_ms = scaled_ms(350);
        let read_lease = READ_LEASE_MAX.min(Duration::from_millis(election_timeout_max_ms));
        Self {
            heartbeat_ms: scaled_ms(60),
            election_timeout_min_ms: scaled_ms(200),
            election_timeout_max_ms,
            read_lease,
            lease_guard: read_lease,
            snapshot_bytes: 16 << 20,
            snapshot_entries: 8192,
            keep_entries: 1024,
            snapshot_check: Duration::from_secs(5),
            network: NetworkTiming {
                append_deadline: scaled(500).max(Duration::from_millis(500)),
                heartbeat_deadline: scaled(150),
                heartbeat_linger: Duration::from_millis(4),
                quorum_silence: scaled(150),
                release_after: scaled(400),
                commit_linger: Duration::from_millis(20),
                chunk_deadline: Duration::from_secs(30),
                appends_in_flight: 8,
                messages_in_flight: 8,
                chunk_bytes: 256 << 10,
                snapshots_at_a_time: 2,
                snapshot_bytes_per_second: 64 << 20,
                snapshot_bytes_max: 1 << 40,
                spool_free_bytes_min: 128 << 20,
            },
        }
    }

    /// Returns openraft's configuration for one group.
    ///
    /// # Panics
    /// Panics if the timeouts are inconsistent, which is a bug in the caller.
    #[must_use]
    pub fn raft_config(&self, group: GroupId) -> openraft::Config {
        let config = openraft::Config {
            cluster_name: format!("group {group}"),
            heartbeat_interval: self.heartbeat_ms,
            heartbeat_min_interval: Some(self.heartbeat_ms),
            election_timeout_min: self.election_timeout_min_ms,
            election_timeout_max: self.election_timeout_max_ms,
            install_snapshot_timeout: 10 * 60 * 1000,
            max_payload_entries: 1024,
            max_append_entries: Some(1024),
            replication_lag_threshold: u64::MAX,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_entries),
            max_in_snapshot_log_to_keep: self.keep_entries,
            purge_batch_size: 256,
            // A restarted leader may not know the commit index, so it must win a new election.
            enable_leader_restore: Some(false),
            enable_pre_vote: Some(true),
            // A follower may lose acknowledged entries. `replication::client` accepts that only if the follower reports
            // it.
            allow_log_reversion: Some(true),
            backoff: "50ms 100ms 200ms ...500ms".to_owned(),
            ..openraft::Config::default()
        };
        let lease = Duration::from_millis(self.election_timeout_max_ms);
        assert!(
            self.network.release_after > lease,
            "the lease must expire before a leader is released"
        );
        assert!(
            self.read_lease <= lease,
            "the read lease must not exceed the leader lease"
        );
        config.validate().expect("the raft timeouts are consistent")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_fit_together_at_every_distance() {
        for round_trip_ms in [ROUND_TRIP_MS, 41, 137, ROUND_TRIP_MS_MAX] {
            let timing = Timing::for_round_trip(round_trip_ms);
            let config = timing.raft_config(GroupId(1));
            let response_time =
                Duration::from_millis(round_trip_ms) + timing.network.heartbeat_linger;
            assert!(response_time < Duration::from_millis(config.heartbeat_interval));
            assert!(response_time < timing.network.quorum_silence);
            // The read lease is the same for every round-trip setting.
            assert_eq!(timing.read_lease, Timing::default().read_lease);
        }
    }
}
