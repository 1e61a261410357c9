//! Applies the settings `zone` and `replace_member` to the cluster's list of members, after this node has started.

use std::sync::Arc;
use std::time::Duration;

use cluster::system::{MemberState, SystemCommand};
use tokio::task::JoinHandle;
use transport::NodeId;
use vm::Semantics;

use super::Administration;
use crate::config::Config;
use crate::gateway::GatewayError;

const RETRY_EVERY: Duration = Duration::from_millis(250);

/// Starts the task that records this node's zone and removes the member that it replaces.
pub fn maintain_member(administration: &Arc<Administration>, config: &Config) -> JoinHandle<()> {
    let administration = Arc::clone(administration);
    let (zone, replaced) = (
        config.zone.clone(),
        config.replace_member.then(|| config.name.clone()),
    );
    tokio::spawn(async move {
        loop {
            let recorded = administration.record_zone(zone.as_ref()).await;
            let removed = match &replaced {
                Some(name) => administration.remove_predecessors(name).await,
                None => Ok(true),
            };
            match (recorded, removed) {
                (Ok(true), Ok(true)) => return,
                (Err(error), _) | (_, Err(error)) => {
                    tracing::debug!(%error, "cannot update the members yet; retrying");
                }
                _ => {}
            }
            tokio::time::sleep(RETRY_EVERY).await;
        }
    })
}

impl Administration {
    /// Returns whether the zone is recorded. It cannot be until all nodes are upgraded.
    async fn record_zone(&self, zone: Option<&String>) -> Result<bool, GatewayError> {
        let node = NodeId(self.gateway.groups().local());
        if self.gateway.system().zones.0.get(&node) == zone {
            return Ok(true);
        }
        if !self.gateway.supports(Semantics::spreads_over_zones) {
            return Ok(false);
        }
        let zone = zone.cloned();
        self.change(SystemCommand::SetZone { node, zone })
            .await
            .map(|()| true)
    }

    /// Drains and then removes the silent members that have this node's name. Returns whether no other member has it.
    async fn remove_predecessors(&self, name: &str) -> Result<bool, GatewayError> {
        let (system, own) = (self.gateway.system(), NodeId(self.gateway.groups().local()));
        // A node that is being replaced itself must not drain its successor.
        let is_active = system
            .members
            .get(&own)
            .is_some_and(|member| member.state == MemberState::Active);
        if !is_active
            || system
                .members
                .values()
                .all(|member| member.id == own || member.name != name)
        {
            return Ok(true);
        }
        let status = self.gateway.groups().status().await;
        let nodes = status.nodes.iter().filter(|_| !status.is_off_bus);
        for old in nodes.filter(|node| node.is_silent && node.member.name == name) {
            if old.member.state == MemberState::Active {
                tracing::info!(node = %old.member.id, "replacing the silent member with this node's name");
                self.set_draining(old.member.id, true).await?;
            } else if old.replicas == 0 {
                self.remove_member(old.member.id).await?;
            }
        }
        Ok(false)
    }
}
