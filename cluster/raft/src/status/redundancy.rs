//! Summarises how many replicas are available, for metrics and the readiness probe.

use std::sync::Arc;

use cluster::SystemState;
use cluster::system::{Member, MemberState};
use transport::ShardId;

use super::overview::{BEHIND_UNITS, Overview};
use crate::types::{NodeId, group_of};

/// The redundancy of the cluster, as known to this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Redundancy {
    /// The number of members.
    pub nodes: u64,
    /// The members whose heartbeats are missing.
    pub nodes_silent: u64,
    /// The shards with fewer working replicas than the cluster's size and settings allow.
    pub shards_under_replicated: u64,
    /// The largest number of entries by which a replica of this node lags behind its leader.
    pub lag_entries: u64,
}

impl Overview {
    pub(crate) fn redundancy(&self) -> Redundancy {
        let state = Arc::clone(&self.router.states.borrow());
        let reachable = state.members.keys().filter_map(|node| {
            let node = Some(node.0).filter(|node| self.router.is_reachable(*node))?;
            Some((node, self.health_of(node)))
        });
        let reachable: Vec<_> = reachable.collect();
        let is_under_replicated = |shard: &&ShardId| {
            let works = |node: NodeId| {
                let found = reachable.iter().find(|(other, _)| *other == node);
                found.is_some_and(|(_, health)| {
                    !health
                        .as_ref()
                        .is_some_and(|it| it.is_damaged(group_of(**shard)))
                })
            };
            let replicas = self.replicas(**shard);
            let working = replicas
                .iter()
                .filter(|one| !one.is_fenced && works(one.node));
            working.count() < replicas_wanted(&state)
        };
        let under_replicated = state.groups.keys().filter(is_under_replicated);
        let lags = self
            .own_shards(&state)
            .filter_map(|shard| self.own_lag(shard));
        Redundancy {
            nodes: state.members.len() as u64,
            nodes_silent: (state.members.len() - reachable.len()) as u64,
            shards_under_replicated: under_replicated
                .map(|first| state.shards_of(*first).len() as u64)
                .sum(),
            lag_entries: lags.max().unwrap_or(0),
        }
    }

    /// Returns why the cluster does not have the redundancy that this node adds yet, or `None` once it has.
    ///
    /// Silent members with other names do not count: this node cannot make up for them, and whoever restarts nodes can
    /// see that they are down.
    pub(crate) fn missing_redundancy(&self) -> Option<String> {
        let router = &self.router;
        let (state, local) = (Arc::clone(&router.states.borrow()), router.endpoint.local);
        let (voters, _) = router.system()?.group.members();
        let own = state.members.get(&transport::NodeId(local))?;
        let has_role = |member: &Member| {
            voters.contains(&member.id.0)
                || state
                    .groups
                    .values()
                    .any(|one| one.replicas.contains(&member.id))
        };
        // A member counts as reachable for a moment after this node starts, so wait for its report instead.
        let is_running = |member: &Member| {
            member.id == own.id
                || router.board.health(member.id.0).is_some() && router.is_reachable(member.id.0)
        };
        let is_replaced =
            |member: &&Member| member.name == own.name && !is_running(member) && has_role(member);
        if let Some(old) = state.members.values().find(is_replaced) {
            return Some(format!(
                "the replicas of the former {} ({}) have not been replaced yet",
                old.name, old.id.0
            ));
        }
        let wanted = replicas_wanted(&state);
        let lacks =
            |replicas: &[transport::NodeId]| replicas.len() < wanted && !replicas.contains(&own.id);
        if let Some((shard, _)) = state.groups.iter().find(|(_, one)| lacks(&one.replicas)) {
            return Some(format!("shard {shard} has fewer than {wanted} replicas"));
        }
        let active = state
            .members
            .values()
            .filter(|member| member.state == MemberState::Active && is_running(member));
        if active.count() >= 3 && voters.len() < 3 {
            return Some("the system group has fewer than 3 voters".to_owned());
        }
        let health = self.health();
        let is_behind = |shard: &ShardId| {
            health.is_damaged(group_of(*shard))
                || self.quarantine.holds(*shard)
                || router
                    .local(*shard)
                    .is_none_or(|local| local.group.receiving().is_some())
                || self.own_lag(*shard).is_none_or(|lag| lag > BEHIND_UNITS)
        };
        // A group without a quorum has no leader to catch up with, and only an operator can change that.
        let behind = self
            .own_shards(&state)
            .find(|shard| is_behind(shard) && !self.has_lost_quorum(*shard))?;
        Some(format!(
            "this node's replica of shard {behind} is catching up"
        ))
    }

    fn has_lost_quorum(&self, shard: ShardId) -> bool {
        let replicas = self.replicas(shard);
        let silent = replicas.iter().filter(|replica| replica.is_silent).count();
        self.router.leader_of(shard).is_none() && 2 * silent >= replicas.len().max(1)
    }

    fn own_shards<'a>(&self, state: &'a SystemState) -> impl Iterator<Item = ShardId> + use<'a> {
        let local = transport::NodeId(self.router.endpoint.local);
        let own = state
            .groups
            .iter()
            .filter(move |(_, one)| one.replicas.contains(&local));
        own.map(|(shard, _)| *shard)
    }

    /// Returns how far this node's replica is behind the leader's last report, if there is a leader.
    fn own_lag(&self, shard: ShardId) -> Option<u64> {
        let leaders = self.applied(self.router.leader_of(shard)?, shard)?;
        let own = self.applied(self.router.endpoint.local, shard);
        Some(leaders.saturating_sub(own.unwrap_or(0)))
    }
}

fn replicas_wanted(state: &SystemState) -> usize {
    let active = state
        .members
        .values()
        .filter(|member| member.state == MemberState::Active);
    active.count().min(state.settings.replicas as usize)
}
