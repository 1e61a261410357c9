//! The topology of a run, chosen by the seed: the latency between nodes, and the numbers of nodes, groups and replicas.
//! Timeouts allow for the latency, unless an injected bug shortens them.

use std::time::Duration;

use cluster::shard::Mutant;
use cluster::system::SemanticsRange;
use cluster_raft::Config;
use cluster_raft::group::timing::Timing;
use cluster_raft::replication::leases::LeaseMutant;
use tests::random::Random;
use vm::Semantics;

use crate::bug::Bug;
use crate::endings::Ending;
use crate::openings::Opening;
use crate::{NODES, SHARDS, checkouts};

/// The round-trip time configured for nearby nodes. It is half the default, so that more timeouts fire per run.
const NEAR_MS: u64 = 20;
/// The base latency between distant nodes.
const DISTANCE_MS: u64 = 40;
/// The round-trip time configured for distant nodes, including jitter.
const DISTANT_MS: u64 = 2 * DISTANCE_MS + NEAR_MS;

/// The last semantics version that releases without the short lease can run.
const OLD_SEMANTICS: Semantics = Semantics::new(3);
/// The number of nodes from which groups split automatically.
const SPLITTING_NODES: usize = 5;
/// Budgets of a command in instructions: less than one turn, and enough for the turns that it causes.
const SMALL_BUDGET: u64 = 100;
const LARGE_BUDGET: u64 = 100_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    /// Replicas per shard. If this is below the node count, the simulated operator moves replicas between nodes.
    pub(crate) replicas: usize,
    /// The minimum latency between two machines.
    pub(crate) distance_ms: u64,
    /// The number of machines, including those that join during the faults.
    pub(crate) machines: usize,
    /// The number of founding groups.
    pub(crate) groups: u32,
    /// The newest semantics version of the nodes. With [`OLD_SEMANTICS`], the first machine runs an older release.
    pub(crate) semantics: Semantics,
    /// The size of the log that leaders keep for absent members. Without any, snapshots are frequent.
    keep_bytes: u64,
    /// The budget of a command. With a small one, most commands leave runnable instances for a later entry.
    pub(crate) command_instructions: u64,
    /// Whether leaders propose parallel entries, although simulated turns take no time.
    is_parallel: bool,
    /// Whether the run has workflows and actors, instead of trees or stored async workers.
    pub(crate) has_checkouts: bool,
    /// Whether they are in a stored program, which retries the functions of its steps.
    pub(crate) retries_functions: bool,
    pub(crate) opening: Option<Opening>,
    pub(crate) ending: Ending,
    pub(crate) bug: Bug,
}

impl Shape {
    pub(crate) fn new(seed: u64, random: &mut Random, bug: Bug) -> Self {
        let mut shape = Self {
            replicas: [NODES, 1, 2, NODES, NODES][random.below(5)],
            distance_ms: [DISTANCE_MS, 0, 0, 0, 0][random.below(5)],
            machines: NODES + [0, 0, 0, 0, 1, 1, 2][random.below(7)],
            groups: [1, 1, 1, 1, 1, 2, 3, SHARDS][random.below(8)],
            semantics: match random.below(12) {
                0 => OLD_SEMANTICS,
                _ => vm::semantics::LATEST,
            },
            keep_bytes: [0, 0, 100 << 10][random.below(3)],
            opening: match bug {
                Bug::None => Opening::of_seed(seed),
                bug => bug.opening(),
            },
            ending: Ending::ALL[random.below(Ending::ALL.len())],
            command_instructions: [SMALL_BUDGET, SMALL_BUDGET, LARGE_BUDGET][random.below(3)],
            is_parallel: seed % 2 == 1 && bug == Bug::None,
            has_checkouts: false,
            retries_functions: seed % 5 == 1,
            bug,
        };
        shape.fit_opening();
        shape.expose(bug);
        let is_current = shape.semantics == vm::semantics::LATEST;
        shape.has_checkouts = bug == Bug::None && is_current && checkouts::is_workload_of(seed);
        if shape.semantics <= OLD_SEMANTICS {
            shape.groups = SHARDS;
        }
        let can_split = shape.groups < SHARDS && shape.machines < SPLITTING_NODES;
        if shape.ending.splits() && !(can_split && shape.replicas == NODES) {
            shape.ending = Ending::None;
        }
        shape
    }

    /// Adjusts the topology for a bug that shows only in some.
    fn expose(&mut self, bug: Bug) {
        if bug == Bug::None {
            return;
        }
        (self.semantics, self.ending) = (vm::semantics::LATEST, Ending::None);
        self.command_instructions = SMALL_BUDGET;
        match bug {
            Bug::ShortTimes => self.distance_ms = DISTANCE_MS,
            // In this version, a replica's Raft id is its node's id.
            Bug::ReusedIds => self.semantics = Semantics::new(1),
            Bug::NoLeaseGuard | Bug::ProbeEndsLease | Bug::IgnoresOldLeaders => {
                (self.replicas, self.distance_ms, self.groups) = (NODES, 0, SHARDS);
                if bug == Bug::IgnoresOldLeaders {
                    self.semantics = OLD_SEMANTICS;
                }
            }
            Bug::Core(Mutant::SkipChannelDedup | Mutant::AckEarly) => self.groups = SHARDS,
            Bug::Core(Mutant::RecoveredParentKeepsShards) => {
                (self.groups, self.replicas, self.machines) = (1, NODES, NODES);
                self.ending = Ending::RecoveryBeforeSplit { child: false };
            }
            Bug::Core(Mutant::LocalSkipsHybridTime) => {
                (self.groups, self.command_instructions) = (1, LARGE_BUDGET);
            }
            Bug::Core(_) | Bug::ShardsFlushApart => self.groups = 1,
            _ => {}
        }
    }

    /// Adjusts the topology to what the opening needs.
    fn fit_opening(&mut self) {
        let Some(opening) = self.opening else { return };
        (self.groups, self.replicas, self.distance_ms) = (1, NODES, 0);
        self.semantics = vm::semantics::LATEST;
        match opening {
            Opening::Backlog => self.command_instructions = SMALL_BUDGET,
            Opening::Moves => (self.machines, self.keep_bytes) = (NODES + 1, 0),
            Opening::Return => self.replicas = 1,
            _ => {}
        }
    }

    /// Returns the topology of a single node.
    pub(crate) fn alone(groups: u32) -> Self {
        Self {
            replicas: NODES,
            distance_ms: 0,
            machines: 1,
            groups,
            semantics: vm::semantics::LATEST,
            keep_bytes: 0,
            command_instructions: SMALL_BUDGET,
            is_parallel: false,
            has_checkouts: false,
            retries_functions: false,
            opening: None,
            ending: Ending::None,
            bug: Bug::None,
        }
    }

    /// Whether the cluster has the nodes to split into one group per shard by itself.
    pub(crate) fn splits_automatically(self) -> bool {
        self.machines >= SPLITTING_NODES
    }

    /// Whether the first machine runs a release that predates the short lease.
    pub(crate) fn has_old_node(self) -> bool {
        self.semantics == OLD_SEMANTICS
    }

    fn timing(self) -> Timing {
        let mut timing = match self.bug {
            Bug::ShortTimes => Timing::for_round_trip(NEAR_MS),
            // This lease is long enough for a node restart plus an election, which the bug needs.
            Bug::NoLeaseGuard => Timing {
                lease_guard: Duration::ZERO,
                ..Timing::default().without_short_lease()
            },
            // The earlier probe leaves time for an election within the read lease.
            Bug::ProbeEndsLease => Timing {
                probe_after: Duration::from_millis(80),
                ..Timing::default()
            },
            _ if self.distance_ms == 0 => Timing::for_round_trip(NEAR_MS),
            _ => Timing::for_round_trip(DISTANT_MS),
        };
        timing.keep_bytes = self.keep_bytes;
        timing.network.mutant = match self.bug {
            Bug::ProbeEndsLease => Some(LeaseMutant::ProbeEndsLease),
            Bug::IgnoresOldLeaders => Some(LeaseMutant::IgnoresOldLeaders),
            _ => None,
        };
        timing
    }

    /// Returns how long a follower refuses to vote after its last contact with a leader.
    pub(crate) fn lease_ms(self) -> u64 {
        self.timing().election_timeout_max_ms
    }

    /// Applies the topology to a node's settings.
    pub(crate) fn apply(self, machine: usize, config: &mut Config) {
        config.founding.settings.replicas = self.replicas as u32;
        config.founding.groups = Some(self.groups);
        config.founding.semantics = SemanticsRange {
            latest: self.semantics,
            ..SemanticsRange::default()
        };
        config.cluster_limits.split_after_ms = Some(300);
        if self.is_parallel {
            config.proposer_limits.parallel_turn_nanos_min = 0;
        }
        config.timing = self.timing();
        if self.has_old_node() && machine == 0 {
            config.timing = self.timing().without_short_lease();
            config.timing.network.mutant = None;
        }
        small(&mut config.timing);
        if self.has_checkouts {
            // These programs contain the runtime, so a snapshot still has many chunks.
            config.timing.network.chunk_bytes = 128 << 10;
        }
        // Compact the log early, so that lagging replicas receive snapshots and out-of-log payloads in any order.
        // Two openings need a replica that replays the log from its start.
        if !matches!(self.opening, Some(Opening::Moves | Opening::Return)) {
            config.payload_limits.referenced_bytes_max = 4 << 10;
        }
        if self.opening == Some(Opening::Return) {
            config.timing.network.appends_in_flight = 1;
        }
        // Small, so that most requests wait in the leader's queue.
        config.driver_limits.service_calls_max = 2;
        config.driver_limits.sends_withdrawn = self.bug == Bug::SendsWithdrawn;
    }
}

/// Compacts logs early and splits snapshots into many chunks.
fn small(timing: &mut Timing) {
    timing.snapshot_entries = 60;
    timing.keep_entries = 20;
    timing.snapshot_check = Duration::from_millis(500);
    timing.network.chunk_bytes = 4 << 10;
    timing.network.chunk_deadline = Duration::from_secs(2);
}
