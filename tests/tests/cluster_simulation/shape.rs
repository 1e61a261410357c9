//! What the cluster of a run is like: how far its nodes are from each other, and how many replicas a shard has. The seed
//! decides it before the run; machines and network are made by it. Guarantees: the nodes' times allow for their distance,
//! unless a seeded bug has it otherwise. Left to others: what goes wrong (`faults`).

use std::time::Duration;

use cluster::system::Semantics;
use cluster_raft::Config;
use cluster_raft::group::timing::Timing;
use tests::random::Random;

use crate::NODES;
use crate::bug::Bug;

/// What the times of near nodes allow for, in milliseconds: half of what they do by default, so that more happens.
const NEAR_MS: u64 = 20;
/// How long a packet between distant nodes takes, beyond the weather.
const DISTANCE_MS: u64 = 40;
/// What their times allow for: there and back, with the weather.
const DISTANT_MS: u64 = 2 * DISTANCE_MS + NEAR_MS;

/// A cluster to be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    /// Of each shard. Fewer than nodes, so that replicas go and come back.
    pub(crate) replicas: usize,
    /// How long every packet between two machines takes at least.
    pub(crate) distance_ms: u64,
    bug: Bug,
}

impl Shape {
    pub(crate) fn new(random: &mut Random, bug: Bug) -> Self {
        let (are_distant, replicas) = (random.below(5) == 0, random.below(5));
        // Each of these bugs shows in some clusters only.
        let are_distant = match bug {
            Bug::ShortTimes => true,
            Bug::ForgottenPledge => false,
            _ => are_distant,
        };
        let replicas = match replicas {
            _ if bug == Bug::ReusedIds => 1,
            _ if bug == Bug::ForgottenPledge => NODES,
            few @ 1..NODES => few,
            _ => NODES,
        };
        Self {
            replicas,
            distance_ms: if are_distant { DISTANCE_MS } else { 0 },
            bug,
        }
    }

    /// One node, for itself.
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
            // By default a lease is long enough for a start and an election.
            Bug::ForgottenPledge => Timing {
                lease_guard: Duration::ZERO,
                ..Timing::default()
            },
            _ if self.distance_ms == 0 => Timing::for_round_trip(NEAR_MS),
            _ => Timing::for_round_trip(DISTANT_MS),
        }
    }

    /// For so long a follower lets nobody replace the leader that it heard.
    pub(crate) fn lease_ms(self) -> u64 {
        self.timing().election_timeout_max_ms
    }

    /// Settings of a node of it.
    pub(crate) fn apply(self, config: &mut Config) {
        config.founding.settings.replicas = self.replicas as u32;
        config.timing = self.timing();
        // So few that most requests wait in the leader's queue.
        config.driver_limits.service_calls_max = 2;
        config.driver_limits.sends_withdrawn = self.bug == Bug::SendsWithdrawn;
        if self.bug == Bug::ReusedIds {
            // From before replicas had numbers.
            config.founding.semantics = Semantics {
                oldest: 1,
                latest: 1,
            };
        }
    }
}
