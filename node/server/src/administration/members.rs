//! Drains and removes members, transfers leadership, rebalances groups and raises the semantics version.
//!
//! These operations only record the request in the system group (the raft group for cluster metadata);
//! `cluster_raft::placement` performs the moves. A member that is running or holds a replica is never removed.

use cluster::codes;
use cluster::outcome::Rejection;
use cluster::placement::{Placement, PlacementReason};
use cluster::system::{MemberState, SystemCommand, SystemOutcome};
use transport::{NodeId, ShardId};
use vm::Semantics;

use super::Administration;
use crate::gateway::{GatewayError, group_range};

impl Administration {
    /// Resolves a member by name or id. An id is decimal, as in JSON, or hexadecimal, as in logs.
    ///
    /// # Errors
    /// If no member matches (`E-member-unknown`) or the name is ambiguous.
    pub fn member(&self, text: &str) -> Result<NodeId, GatewayError> {
        let system = self.gateway.system();
        let mut ids = system.members.keys();
        if let Some(id) = ids.find(|id| id.0.to_string() == text || id.to_string() == text) {
            return Ok(*id);
        }
        let named: Vec<NodeId> = system
            .members
            .values()
            .filter(|member| member.name == text)
            .map(|member| member.id)
            .collect();
        match named.as_slice() {
            [one] => Ok(*one),
            [] => Err(GatewayError::Refused(Rejection::new(
                codes::MEMBER_UNKNOWN,
                format!("unknown member `{text}`; `troupe cluster status` lists the members"),
            ))),
            several => Err(GatewayError::BadRequest(format!(
                "{} members are named `{text}`; specify an id from `troupe cluster status`",
                several.len()
            ))),
        }
    }

    /// Starts or stops draining a member.
    ///
    /// # Errors
    /// If the system group has no leader in time.
    pub async fn set_draining(&self, node: NodeId, draining: bool) -> Result<(), GatewayError> {
        let state = if draining {
            MemberState::Draining
        } else {
            MemberState::Active
        };
        self.change(SystemCommand::SetMemberState { node, state })
            .await
    }

    /// Removes a member permanently.
    ///
    /// # Errors
    /// If it is running or holds a replica (`E-member-in-use`), or the system group has no leader in time.
    pub async fn remove_member(&self, node: NodeId) -> Result<(), GatewayError> {
        /// A member looks alive for some seconds after it has stopped, and after this node has started.
        const SILENT_WITHIN: std::time::Duration = std::time::Duration::from_secs(4);
        let started = tokio::time::Instant::now();
        loop {
            let mut nodes = self.gateway.groups().status().await.nodes.into_iter();
            let Some(running) = nodes.find(|it| it.member.id == node && !it.is_silent) else {
                break;
            };
            if started.elapsed() > SILENT_WITHIN {
                let name = running.member.name;
                let message = format!(
                    "node {name} ({node}) is still running; drain and stop it before removing it"
                );
                return Err(GatewayError::Refused(Rejection::new(
                    codes::MEMBER_IN_USE,
                    message,
                )));
            }
            tokio::time::sleep(SILENT_WITHIN / 16).await;
        }
        self.change(SystemCommand::Remove { node }).await
    }

    /// Requests a transfer of the leadership of a shard's group.
    ///
    /// # Errors
    /// If the node holds no replica of the shard (`E-move-impossible`), or the system group has no leader in time.
    pub async fn transfer(&self, shard: ShardId, to: NodeId) -> Result<(), GatewayError> {
        let group = group_range(&self.gateway.system(), shard)?;
        let placement = Placement {
            leader: Some(to),
            replicas: Vec::new(),
            reason: PlacementReason::Transfer,
        };
        let placements = vec![(ShardId(group.first), Some(placement))];
        let mut result = self.change(SystemCommand::SetPlacements(placements)).await;
        // The system group names only the first shard, which need not be the requested one.
        if let Err(GatewayError::Refused(refusal)) = &mut result
            && refusal.code == codes::MOVE_IMPOSSIBLE
        {
            let shards = group.label();
            refusal.message =
                format!("node {to} holds no replica of {shards}, so it cannot be the leader");
        }
        result
    }

    /// Raises the cluster's semantics version, which finalizes a held upgrade.
    ///
    /// # Errors
    /// If a member does not support it, or is silent during a hold (`E-semantics`), or the system group has no leader in
    /// time.
    pub async fn raise_semantics(&self, to: Semantics) -> Result<(), GatewayError> {
        let system = self.gateway.system();
        if system.is_upgrade_held() && to > system.semantics {
            return self.gateway.finalize_upgrade(to.number()).await;
        }
        self.change(SystemCommand::RaiseSemantics { to }).await
    }

    /// Returns the placements that would balance replicas and leaders by count and load.
    #[must_use]
    pub fn rebalance_plan(&self) -> Vec<(ShardId, Placement)> {
        self.gateway.groups().even_by_load()
    }

    /// Requests these placements and cancels all earlier requests.
    ///
    /// # Errors
    /// If the system group has no leader in time.
    pub async fn rebalance(
        &self,
        placements: Vec<(ShardId, Placement)>,
    ) -> Result<(), GatewayError> {
        let system = self.gateway.system();
        let requested = system
            .groups
            .iter()
            .filter(|(_, one)| one.placement.is_some());
        let cancelled = requested.map(|(shard, _)| (*shard, None));
        let wanted = placements
            .into_iter()
            .map(|(shard, placement)| (shard, Some(placement)));
        let all: Vec<_> = cancelled.chain(wanted).collect();
        if all.is_empty() {
            return Ok(());
        }
        self.change(SystemCommand::SetPlacements(all)).await
    }

    pub(super) async fn change(&self, command: SystemCommand) -> Result<(), GatewayError> {
        match self.gateway.propose_system(command).await? {
            SystemOutcome::Done { .. } => Ok(()),
            SystemOutcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
        }
    }
}
