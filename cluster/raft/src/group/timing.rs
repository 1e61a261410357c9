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

/// The read lease. It is 15% below the short lease under the default timing, which is the shortest that any node
/// honours.
const READ_LEASE_MS: u64 = 170;

/// The read lease of binaries that predate the short lease.
const OLD_READ_LEASE_MS: u64 = 350;

/// Raft's timeouts and size limits.
#[derive(Debug, Clone)]
pub struct Timing {
    /// The heartbeat interval while there is no replication traffic. Slower responses are ignored.
    pub heartbeat_ms: u64,
    /// The minimum election timeout, counted from the end of the leader's lease.
    pub election_timeout_min_ms: u64,
    /// The maximum election timeout, and also the long lease: how long after a leader's last message its followers
    /// refuse to vote. A silent leader is replaced after this lease plus an election timeout.
    pub election_timeout_max_ms: u64,
    /// The lease that remains if the leader's node is not on the bus. A leader also accepts writes only for this long
    /// after a quorum's acknowledgement.
    pub short_lease_ms: u64,
    /// The silence after which a follower probes its leader. It exceeds the longest gap between heartbeats.
    pub probe_after: Duration,
    /// The interval between those probes, and between the voters' attempts to succeed an absent leader.
    pub election_stagger: Duration,
    /// How long after a quorum's acknowledgement a leader serves reads without confirmation. Must not exceed the short
    /// lease of any node.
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
    /// The total size of the further entries that this node's leaders retain for lagging or absent members. A member
    /// that lacks more gets a snapshot.
    pub keep_bytes: u64,
    /// The interval at which `snapshot_bytes` and `keep_bytes` are checked.
    pub snapshot_check: Duration,
    /// The network's timeouts and limits.
    pub network: NetworkTiming,
}

impl Default for Timing {
    /// Replaces a killed leader after about 200 ms. Replaces a silent one after 550 to 700 ms, which is long enough for
    /// a process on a busy core to remain the leader.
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
        let at_most = |ms| scaled(ms).min(Duration::from_millis(ms));
        Self {
            heartbeat_ms: scaled_ms(60),
            election_timeout_min_ms: scaled_ms(200),
            election_timeout_max_ms: scaled_ms(350),
            short_lease_ms: scaled_ms(200),
            probe_after: scaled(140),
            election_stagger: scaled(15),
            read_lease: at_most(READ_LEASE_MS),
            lease_guard: at_most(OLD_READ_LEASE_MS),
            snapshot_bytes: 16 << 20,
            snapshot_entries: 8192,
            keep_entries: 1024,
            keep_bytes: 256 << 20,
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
                spool_free_bytes_min: 0,
                #[cfg(debug_assertions)]
                mutant: None,
            },
        }
    }

    /// Returns the timing of a binary that predates the short lease, for tests of mixed clusters.
    #[must_use]
    pub fn without_short_lease(self) -> Self {
        Self {
            short_lease_ms: self.election_timeout_max_ms,
            read_lease: self
                .long_lease()
                .min(Duration::from_millis(OLD_READ_LEASE_MS)),
            ..self
        }
    }

    pub(super) fn long_lease(&self) -> Duration {
        Duration::from_millis(self.election_timeout_max_ms)
    }

    /// Returns the shortest silence after which a leader that is still on the bus is replaced.
    pub(super) fn silence_min(&self) -> Duration {
        self.long_lease() + Duration::from_millis(self.election_timeout_min_ms)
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
            // Without openraft's election timer, its minimum is only the timeout of a vote request, and its maximum is
            // only its lease.
            enable_elect: false,
            election_timeout_min: self.short_lease_ms - 1,
            election_timeout_max: self.short_lease_ms,
            install_snapshot_timeout: 10 * 60 * 1000,
            max_payload_entries: 1024,
            max_append_entries: Some(1024),
            replication_lag_threshold: u64::MAX,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_entries),
            // `retention` purges the log.
            max_in_snapshot_log_to_keep: u64::MAX,
            // A restarted leader may not know the commit index, so it must win a new election.
            enable_leader_restore: Some(false),
            // A follower may lose acknowledged entries. `replication::client` accepts that only if the follower reports
            // it.
            allow_log_reversion: Some(true),
            backoff: "50ms 100ms 200ms ...500ms".to_owned(),
            ..openraft::Config::default()
        };
        assert!(
            self.election_timeout_min_ms < self.election_timeout_max_ms,
            "the election timeouts must span a range"
        );
        assert!(
            self.network.release_after > self.long_lease(),
            "the lease must expire before a leader is released"
        );
        assert!(
            self.read_lease <= Duration::from_millis(self.short_lease_ms),
            "the read lease must not exceed the short lease"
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
            // An idle leader must keep the lease that its writes need, and must not be probed.
            let gap = Duration::from_millis(timing.heartbeat_ms * (2 * 64 + 13) / 64);
            assert!(gap + response_time < Duration::from_millis(timing.short_lease_ms));
            assert!(gap + timing.network.heartbeat_linger < timing.probe_after);
            assert_eq!(
                timing.lease_guard,
                Timing::default().without_short_lease().read_lease
            );
            // The read lease is the same for every round-trip setting.
            assert_eq!(timing.read_lease, Timing::default().read_lease);
        }
    }
}
