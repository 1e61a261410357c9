//! Completes the rollouts that a crash or an error has interrupted.
//!
//! The node that has recorded a rollout completes it, also after a restart. While that node is unreachable, the leader of
//! the system group does.

use std::sync::Arc;
use std::time::Duration;

use cluster::system::{Rollout, SystemCommand};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

use super::rollout::{Claim, StoredMoves, current_names};
use super::{Deploy, is_transient};
use crate::deployment::{Deployment, Reach};
use crate::gateway::GatewayError;

const POLL_EVERY: Duration = Duration::from_secs(1);

/// Starts the task that completes interrupted deploys, rollbacks and undeploys.
pub fn complete_rollouts(deployment: &Arc<Deployment>) -> JoinHandle<()> {
    let deployment = Arc::clone(deployment);
    tokio::spawn(async move {
        let mut tasks = JoinSet::new();
        loop {
            sleep(POLL_EVERY).await;
            while tasks.try_join_next().is_some() {}
            let system = deployment.gateway.system();
            for (version, rollout) in system.unfinished_rollouts() {
                if deployment.must_complete(rollout) {
                    let claim = deployment.claims.add(rollout.id);
                    tasks.spawn(Arc::clone(&deployment).recover(version, rollout.clone(), claim));
                }
            }
        }
    })
}

impl Deployment {
    fn must_complete(&self, rollout: &Rollout) -> bool {
        let groups = self.gateway.groups();
        let is_member = self.gateway.system().members.contains_key(&rollout.node);
        let is_orphan = !is_member || !groups.is_reachable(rollout.node.0);
        let is_own = rollout.node.0 == groups.local();
        (is_own || is_orphan && groups.leads_system()) && !self.claims.contains(rollout.id)
    }

    async fn recover(self: Arc<Self>, version: u64, rollout: Rollout, _claim: Claim) {
        if let Err(error) = Box::pin(self.complete(version, &rollout)).await {
            tracing::warn!(%error, namespace = %rollout.namespace, "cannot complete a deploy; retrying");
        }
    }

    async fn complete(&self, version: u64, rollout: &Rollout) -> Result<(), GatewayError> {
        // A node that has just started may not know that another has finished the work.
        self.catch_up().await?;
        let system = self.gateway.system();
        if !system.unfinished_rollouts().any(|(it, _)| it == version) {
            return Ok(());
        }
        self.activate(version, rollout).await?;
        let mut deploy = self.recorded_change(version, rollout).await?;
        if let Err(error) = Box::pin(self.move_remaining(&mut deploy)).await {
            // If a later deploy has taken some of the workers, the next attempt moves the others.
            let remaining = current_names(&self.gateway.system(), version, rollout);
            if is_transient(&error) || remaining.len() < deploy.names().len() {
                return Err(error);
            }
            tracing::warn!(%error, namespace = %rollout.namespace, "cannot move the instances of a deploy");
        }
        self.record(SystemCommand::FinishRollout(rollout.id))
            .await?;
        tracing::info!(namespace = %rollout.namespace, "completed an interrupted deploy");
        Ok(())
    }

    /// Returns the part of a rollout that is still deployed.
    pub(super) async fn recorded_change(
        &self,
        version: u64,
        rollout: &Rollout,
    ) -> Result<Deploy, GatewayError> {
        let stored: StoredMoves = serde_json::from_slice(&rollout.moves).unwrap_or_default();
        let names = current_names(&self.gateway.system(), version, rollout);
        let mut deploy = self.empty_change(&rollout.namespace);
        deploy.programs = self.stored_programs(&rollout.namespace, names).await?;
        for each in &mut deploy.programs {
            each.is_return = stored.returns.contains(&each.id().to_string());
        }
        deploy.kind = rollout.kind;
        deploy.migrate = stored.migrate;
        deploy.removed.clone_from(&rollout.removed);
        Ok(deploy)
    }

    /// Moves the instances that have not followed an activated change.
    pub(super) async fn move_remaining(&self, deploy: &mut Deploy) -> Result<(), GatewayError> {
        let moves = Box::pin(self.plan_moves(&deploy.namespace, deploy.targets())).await?;
        // The shards of a restored cluster may lack the offers.
        Box::pin(self.offer_moves(&moves)).await?;
        let options = deploy.options()?;
        let reach = match deploy.reach(&options) {
            // No client waits, so nothing needs to be left to a job.
            Reach::Deploy => Reach::Actors,
            other => other,
        };
        deploy.migrations = Box::pin(self.finish_moves(&moves, reach)).await?.migrations;
        Ok(())
    }
}
