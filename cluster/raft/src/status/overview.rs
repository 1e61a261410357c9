//! Builds the cluster status from the shard map, the local replicas and the heartbeats, without sending any request.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster::StateHash;
use cluster::placement::Move;
use cluster::system::{Member, ShardAssignment};
use tokio::time::{Instant, timeout_at};
use transport::{BusState, ShardId};

use super::turns::TurnStatus;
use super::{LaggingReplica, MoveStatus, NodeStatus, ReplicaStatus, ShardStatus, Status};
use crate::clock::NodeTime;
use crate::heartbeat::{Health, agreed};
use crate::log::Log;
use crate::records::quarantine::Quarantine;
use crate::replication::repairs::Repairs;
use crate::routing::Router;
use crate::types::{NodeId, Problem, group_of};

/// The lag in entries above which a replica is shown as catching up. It is large because the reports of two nodes can
/// be half a second apart, which under load looks like lag.
pub(super) const BEHIND_UNITS: u64 = 2_000;

/// How long a status waits for the apply threads to hash the state, before it shows the last checkpoint's hash.
const HASH_TIMEOUT: Duration = Duration::from_secs(3);

/// A callback that lists health problems found outside this crate, such as by the server.
pub type ProblemSource = Box<dyn Fn() -> Vec<Problem> + Send + Sync>;

/// The sources of this node's view of the cluster.
pub(crate) struct Overview {
    pub(crate) router: Arc<Router>,
    /// The local replicas that have diverged.
    pub(crate) quarantine: Arc<Quarantine>,
    pub(crate) log: Log,
    pub(crate) time: Arc<NodeTime>,
    pub(crate) repairs: Arc<Repairs>,
    pub(crate) network: Arc<crate::replication::Network>,
    pub(crate) turns: TurnStatus,
    pub(crate) other_problems: OnceLock<ProblemSource>,
    /// The reason why the last wipe has left erased data in this node's files.
    pub(crate) wipe_failure: parking_lot::Mutex<Option<String>>,
}

impl Overview {
    /// Returns the cluster status, with the current state hashes of the local replicas.
    pub(crate) async fn status(&self) -> Status {
        let state = Arc::clone(&self.router.states.borrow());
        let mut shards = Vec::with_capacity(state.shard_count as usize);
        let members = state.members.keys();
        let health: BTreeMap<NodeId, Health> = members
            .filter_map(|node| Some((node.0, self.health_of(node.0)?)))
            .collect();
        let deadline = (!self.turns.has_stall()).then(|| Instant::now() + HASH_TIMEOUT);
        for (shard, assignment) in &state.groups {
            let first = self
                .shard_status(*shard, assignment, &health, deadline)
                .await;
            let of_group = state.shards_of(*shard).map(ShardId);
            shards.extend(of_group.map(|shard| ShardStatus {
                shard,
                load: self.router.load_of(shard),
                ..first.clone()
            }));
        }
        let nodes = state.members.values();
        let nodes = nodes.map(|member| self.node_status(member, &shards, health.get(&member.id.0)));
        Status {
            local: self.router.endpoint.local,
            cluster: state.cluster,
            is_removed: self.router.is_removed(),
            is_off_bus: self.router.endpoint.buses.control.state() != BusState::Connected,
            nodes: nodes.collect(),
            shards,
        }
    }

    async fn shard_status(
        &self,
        shard: ShardId,
        assignment: &ShardAssignment,
        health: &BTreeMap<NodeId, Health>,
        hash_deadline: Option<Instant>,
    ) -> ShardStatus {
        let router = &self.router;
        let leader = router.leader_of(shard);
        let known = match router.local(shard).zip(hash_deadline) {
            Some((local, deadline)) => timeout_at(deadline, local.state_hash()).await.ok(),
            None => None,
        };
        let reported = || {
            let reports = router.board.reports();
            let of_leader = reports.iter().find(|report| Some(report.node) == leader)?;
            let one = of_leader.shards.iter().find(|one| one.shard == shard)?;
            Some((one.applied, one.checkpoint.map(|(_, hash)| hash)))
        };
        let (applied, state_hash) = match known {
            Some(Ok((applied, hash))) => (applied, Some(hash)),
            _ => reported().unwrap_or_else(|| {
                (
                    self.applied(router.endpoint.local, shard).unwrap_or(0),
                    None,
                )
            }),
        };
        ShardStatus {
            shard,
            group: shard,
            incarnation: assignment.incarnation,
            leader,
            replicas: assignment.replicas.iter().map(|node| node.0).collect(),
            applied,
            state_hash,
            agreed: self.agreed(shard),
            fenced: self.quarantined(shard),
            damaged: health
                .iter()
                .filter(|(_, health)| health.is_damaged(group_of(shard)))
                .map(|(node, _)| *node)
                .collect(),
            load: router.load_of(shard),
            moving: assignment.step.map(|step| MoveStatus {
                step,
                reason: assignment.reason,
                percent: self.percent(step),
            }),
            place: assignment.placement.clone(),
            behind: self.behind(shard, assignment),
        }
    }

    /// Returns the newest result of comparing the state hashes of `shard` that any node has reported.
    fn agreed(&self, shard: ShardId) -> Option<(u64, Option<StateHash>)> {
        let own = self.router.local(shard);
        let own = own.map(|local| agreed(&local.agreement_status.agreement()));
        let reports = self.router.board.reports();
        let verdicts = reports.iter().flat_map(|report| &report.shards);
        let verdicts = verdicts.filter(|one| one.shard == shard);
        let last = |one: &(u64, Option<StateHash>)| (one.0, one.1.is_some());
        let all = verdicts.map(|one| one.agreed).chain(own);
        all.flatten().max_by_key(last)
    }

    /// Returns the nodes whose replica of `shard` is quarantined.
    pub(crate) fn quarantined(&self, shard: ShardId) -> Vec<NodeId> {
        let own = self.quarantine.holds(shard);
        let own = own.then_some(self.router.endpoint.local);
        let reports = self.router.board.reports();
        let others = reports.iter().filter(|one| one.fenced.contains(&shard));
        own.into_iter()
            .chain(others.map(|report| report.node))
            .collect()
    }

    /// Returns the replicas that are catching up, according to the latest reports.
    fn behind(&self, shard: ShardId, assignment: &ShardAssignment) -> Vec<LaggingReplica> {
        let router = &self.router;
        let Some(most) = router
            .leader_of(shard)
            .and_then(|leader| self.applied(leader, shard))
        else {
            return Vec::new();
        };
        let of = |node: &transport::NodeId| {
            let node = node.0;
            if !router.is_reachable(node) {
                return None;
            }
            let units = most.saturating_sub(self.applied(node, shard).unwrap_or(0));
            let snapshot_bytes = self.receiving(node, shard);
            let is_behind = units > BEHIND_UNITS || snapshot_bytes.is_some();
            is_behind.then_some(LaggingReplica {
                node,
                units,
                snapshot_bytes,
            })
        };
        let added = match &assignment.step {
            Some(cluster::placement::Move::AddReplica { node, .. })
                if !assignment.replicas.contains(node) =>
            {
                Some(node)
            }
            _ => None,
        };
        assignment
            .replicas
            .iter()
            .chain(added)
            .filter_map(of)
            .collect()
    }

    /// Returns the bytes that `node` has received of a snapshot of `shard`, if it is receiving one.
    pub(crate) fn receiving(&self, node: NodeId, shard: ShardId) -> Option<u64> {
        let router = &self.router;
        match (node == router.endpoint.local, router.local(shard)) {
            (true, Some(local)) => local.group.receiving(),
            _ => router.board.receiving(node, shard),
        }
    }

    /// Returns the number of entries of `shard` that `node` has applied, if known.
    pub(crate) fn applied(&self, node: NodeId, shard: ShardId) -> Option<u64> {
        let router = &self.router;
        if node == router.endpoint.local {
            router.local(shard).map(|local| local.group.applied())
        } else {
            router.board.extent(node, shard).map(|(applied, _)| applied)
        }
    }

    fn node_status(
        &self,
        member: &Member,
        shards: &[ShardStatus],
        health: Option<&Health>,
    ) -> NodeStatus {
        let node = member.id.0;
        let board = &self.router.board;
        let is_local = node == self.router.endpoint.local;
        let silence = if is_local {
            Duration::ZERO
        } else {
            board.silence(node)
        };
        let limit = Duration::from_millis(self.router.limits.silent_ms);
        let led = || shards.iter().filter(|shard| shard.leader == Some(node));
        let replicas = shards.iter().filter(|shard| shard.replicas.contains(&node));
        let (ahead, has_wrong_clock) = if is_local {
            (
                self.time.ahead().map(|(ahead, _)| ahead),
                self.time.is_wrong(),
            )
        } else {
            (
                self.time.ahead_of(node),
                board.wrong_clocks().contains(&node),
            )
        };
        NodeStatus {
            member: member.clone(),
            silence,
            is_silent: silence > limit,
            has_wrong_clock,
            clock_ahead_ms: ahead.map(|ahead| (ahead / 1_000_000) as i64),
            leads: led().count() as u32,
            replicas: replicas.count() as u32,
            load: led().map(|shard| shard.load).sum(),
            problems: match health {
                Some(health) => health.problems.clone(),
                // Nodes on older releases send no health report, only a flag for a full disk.
                None if silence <= limit && !board.has_free_space(node) => {
                    vec![Problem::error(
                        "disk",
                        "E-disk-full: its disk is full".to_owned(),
                    )]
                }
                None => Vec::new(),
            },
        }
    }

    /// Returns the status of each replica of `shard`.
    pub(crate) fn replicas(&self, shard: ShardId) -> Vec<ReplicaStatus> {
        let router = &self.router;
        let state = router.states.borrow();
        let shard = state.group_of(shard);
        let quarantined = self.quarantined(shard);
        let local = router.endpoint.local;
        let of = |node: &transport::NodeId| {
            let node = node.0;
            let known = if node == local {
                router
                    .local(shard)
                    .map(|local| (local.group.applied(), local.group.log_length()))
            } else {
                router.board.extent(node, shard)
            };
            ReplicaStatus {
                node,
                silence: if node == local {
                    Duration::ZERO
                } else {
                    router.board.silence(node)
                },
                is_silent: !router.is_reachable(node),
                is_fenced: quarantined.contains(&node),
                applied: known.map(|(applied, _)| applied),
                held: known.map(|(_, held)| held),
            }
        };
        let assignment = state.groups.get(&shard);
        assignment.map_or_else(Vec::new, |one| one.replicas.iter().map(of).collect())
    }

    /// Returns a new replica's applied entries as a percentage of its leader's.
    fn percent(&self, step: Move) -> Option<u64> {
        let Move::AddReplica { shard, node } = step else {
            return None;
        };
        let leader = self.router.leader_of(shard)?;
        let own = self.applied(node.0, shard)?;
        let leaders = self.applied(leader, shard)?;
        Some((own * 100).checked_div(leaders)?.min(100))
    }
}
