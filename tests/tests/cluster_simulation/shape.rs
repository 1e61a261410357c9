//! The topology of a run, chosen by the seed: the latency between nodes and the number of replicas. Timeouts allow for
//! the latency, unless an injected bug shortens them.

use std::time::Duration;

use cluster::system::Semantics;
use cluster_raft::Config;
use cluster_raft::group::timing::Timing;
use tests::random::Random;

use crate::NODES;
use crate::bug::Bug;

/// The round-trip time configured for nearby nodes. It is half the default, so that more timeouts fire per run.
const NEAR_MS: u64 = 20;
/// The base latency between distant nodes.
const DISTANCE_MS: u64 = 40;
/// The round-trip time configured for distant nodes, including jitter.
const DISTANT_MS: u64 = 2 * DISTANCE_MS + NEAR_MS;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    /// Replicas per shard. If this is below the node count, the simulated operator moves replicas between nodes.
    pub(crate) replicas: usize,
    /// The minimum latency between two machines.
    pub(crate) distance_ms: u64,
    bug: Bug,
}

impl Shape {
    pub(crate) fn new(random: &mut Random, bug: Bug) -> Self {
        let (are_distant, replicas) = (random.below(5) == 0, random.below(5));
        // Each of these bugs shows only in some topologies.
        let are_distant = match bug {
            Bug::ShortTimes => true,
            Bug::NoLeaseGuard => false,
            _ => are_distant,
        };
        let replicas = match replicas {
            _ if bug == Bug::ReusedIds => 1,
            _ if bug == Bug::NoLeaseGuard => NODES,
            few @ 1..NODES => few,
            _ => NODES,
        };
        Self {
            replicas,
            distance_ms: if are_distant { DISTANCE_MS } else { 0 },
            bug,
        }
    }

    /// Returns the topology of a single node.
    pub(crate) fn alone() -> Self {
        Self {
            replicas: NODES,
            distance_ms: 0,
            bug: Bug::None,
        }
    }

    fn timing(self) -> Timing {
        match self.bug {
            Bug::ShortTimes => Timing::for_round_trip(NEAR_MS),
            // The default timing makes a lease long enough for a node restart plus an election, which this bug needs.
            Bug::NoLeaseGuard => Timing {
                lease_guard: Duration::ZERO,
                ..Timing::default()
            },
            _ if self.distance_ms == 0 => Timing::for_round_trip(NEAR_MS),
            _ => Timing::for_round_trip(DISTANT_MS),
        }
    }

    /// Returns how long a follower refuses to vote after its last contact with a leader.
    pub(crate) fn lease_ms(self) -> u64 {
        self.timing().election_timeout_max_ms
    }

    /// Applies the topology to a node's settings.
    pub(crate) fn apply(self, config: &mut Config) {
        config.founding.settings.replicas = self.replicas as u32;
        config.timing = self.timing();
        // Small, so that most requests wait in the leader's queue.
        config.driver_limits.service_calls_max = 2;
        config.driver_limits.sends_withdrawn = self.bug == Bug::SendsWithdrawn;
        if self.bug == Bug::ReusedIds {
            // Pin the cluster to semantics version 1, in which a replica's Raft id is its node's id.
            config.founding.semantics = Semantics {
                oldest: 1,
                latest: 1,
            };
        }
    }
}
