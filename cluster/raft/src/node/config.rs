//! The configuration of a node's groups, with its defaults.

use transport::ClusterName;

use super::startup::Startup;
use crate::group::timing::Timing;
use crate::latencies::Latencies;
use crate::limits::{
    ClusterLimits, DriverLimits, LogLimits, MemoryLimits, PayloadLimits, ProposerLimits,
};
use crate::membership::discovery::Discovery;
use crate::placement::Founding;
use crate::state_machine::body_pools::BodyPools;
use crate::types::NodeInfo;

/// Settings of a node's groups.
#[derive(Debug, Clone)]
pub struct Config {
    /// The cluster's name. Nodes with the same name on the same bus form one cluster.
    pub cluster: ClusterName,
    /// This node's name and HTTP address, as advertised to other nodes.
    pub info: NodeInfo,
    /// The condition for forming a new cluster.
    pub discovery: Discovery,
    /// Whether to recover the system group with this node as its only member, after it lost its quorum.
    pub recover_system: bool,
    /// Whether a later semantics version stays inactive until an operator finalizes the upgrade.
    pub hold_upgrade: bool,
    /// The longest downtime, by the node's clock, after which it starts without the time of a running node.
    pub downtime_max_days: u32,
    /// The turns that an operator has ordered this node to omit.
    pub quarantine: Vec<crate::types::TurnQuarantine>,
    /// The parameters of a cluster that this node forms.
    pub founding: Founding,
    /// Receives the startup progress.
    pub startup: Startup,
    /// The latency histograms.
    pub latencies: Latencies,
    /// Raft's timeouts.
    pub timing: Timing,
    /// The limits of the log.
    pub log_limits: LogLimits,
    /// The limits on proposals.
    pub proposer_limits: ProposerLimits,
    /// The retention of payload files, which store commands too large for the log.
    pub payload_limits: PayloadLimits,
    /// The memory limits.
    pub memory_limits: MemoryLimits,
    /// The memory that large bodies take from the cached workers.
    pub bodies: BodyPools,
    /// The limits on the side effects that shard leaders perform, such as service calls.
    pub driver_limits: DriverLimits,
    /// The intervals and timeouts between nodes.
    pub cluster_limits: ClusterLimits,
    /// The clock that replaces shard time. Only a node that is alone in its cluster may have one.
    pub test_clock: Option<std::sync::Arc<crate::clock::test_clock::TestClock>>,
    /// The sink for the spans of programs.
    pub program_spans: Option<std::sync::Arc<dyn crate::leadership::ProgramSpanSink>>,
    /// The sink for the console output of workers.
    pub console: Option<std::sync::Arc<dyn crate::leadership::ConsoleSink>>,
    /// Whether to check the invariants of the state after every entry, and panic on a violation. For tests: it is slow.
    pub validate_state: bool,
}

impl Config {
    /// Returns the default configuration, with 16 shards.
    #[must_use]
    pub fn new(cluster: ClusterName, info: NodeInfo, discovery: Discovery) -> Self {
        let founding = Founding {
            name: cluster.as_str().to_owned(),
            shard_count: 16,
            groups: None,
            settings: cluster::system::SystemSettings::default(),
            semantics: cluster::system::SemanticsRange::default(),
        };
        Self {
            cluster,
            info,
            discovery,
            recover_system: false,
            quarantine: Vec::new(),
            hold_upgrade: false,
            downtime_max_days: crate::limits::DOWNTIME_MAX_DAYS,
            founding,
            startup: Startup::default(),
            latencies: Latencies::default(),
            timing: Timing::default(),
            log_limits: LogLimits::default(),
            proposer_limits: ProposerLimits::default(),
            payload_limits: PayloadLimits::default(),
            memory_limits: MemoryLimits::default(),
            bodies: BodyPools::within(MemoryLimits::default().worker_bytes_max),
            driver_limits: DriverLimits::default(),
            cluster_limits: ClusterLimits::default(),
            test_clock: None,
            program_spans: None,
            console: None,
            validate_state: false,
        }
    }

    /// Adjusts the timeouts to the given round-trip time between nodes.
    pub fn set_round_trip(&mut self, round_trip_ms: u64) {
        self.timing = Timing::for_round_trip(round_trip_ms);
        // A request to a leader also waits for the leader's own round trip.
        let first_try_ms = &mut self.cluster_limits.first_try_ms;
        *first_try_ms = (*first_try_ms).max(4 * round_trip_ms);
    }
}
