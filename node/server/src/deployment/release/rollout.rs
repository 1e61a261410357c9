//! Records a change in the system group, and activates it in the shards.

use std::sync::Arc;
use std::time::Duration;

use api::MigrateRequest;
use cluster::command::{Activate, Command};
use cluster::message::ProgramId;
use cluster::system::{ActivateNames, NewRollout, Rollout, SystemCommand, SystemState};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use transport::{MessageId, NodeId};
use vm::Semantics;

use super::{Deploy, is_transient};
use crate::deployment::Deployment;
use crate::gateway::GatewayError;

/// How long a deploy waits for an earlier one of the same workers. A long migration must not hold up a fix.
const EARLIER_WAIT: Duration = Duration::from_secs(30);

/// How the instances of a rollout move. It is stored as JSON, so that later versions can add fields.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct StoredMoves {
    pub(super) migrate: Option<MigrateRequest>,
    /// The hashes of the programs to which workers return.
    pub(super) returns: Vec<String>,
}

/// The rollouts on which a task of this node is working.
#[derive(Clone, Default)]
pub(in crate::deployment) struct Claims(Arc<Mutex<Vec<MessageId>>>);

/// Keeps the node's background task from completing a rollout, until it is dropped.
pub(super) struct Claim {
    claims: Claims,
    id: MessageId,
}

impl Claims {
    pub(super) fn add(&self, id: MessageId) -> Claim {
        self.0.lock().push(id);
        let claims = self.clone();
        Claim { claims, id }
    }

    pub(super) fn contains(&self, id: MessageId) -> bool {
        self.0.lock().contains(&id)
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let mut ids = self.claims.0.lock();
        if let Some(index) = ids.iter().position(|id| *id == self.id) {
            ids.swap_remove(index);
        }
    }
}

impl Deploy {
    /// Adds to a transient error that the change has been recorded, so that the user does not take it for a refusal.
    pub(super) fn interrupted(&self, error: GatewayError) -> GatewayError {
        let problem = error.problem();
        if self.claim.is_none() || !is_transient(&error) {
            return error;
        }
        GatewayError::Unavailable {
            detail: format!(
                "the change is recorded, and the cluster will complete it: {}",
                problem.detail
            ),
            unknown: true,
        }
    }
}

/// Returns the workers of a rollout that no later one has replaced or removed.
pub(super) fn current_names(
    system: &SystemState,
    version: u64,
    rollout: &Rollout,
) -> Vec<(String, ProgramId)> {
    let mut names = rollout.names.clone();
    names.retain(|(name, _)| {
        let active = system.names.get(&(rollout.namespace.clone(), name.clone()));
        active.is_some_and(|active| active.version == version)
    });
    names
}

impl Deployment {
    /// Records a change, which cannot be lost from then on, and activates it.
    pub(super) async fn commit(
        &self,
        deploy: &mut Deploy,
        id: MessageId,
        client: Option<&str>,
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::numbers_releases) {
            return Box::pin(self.commit_in_steps(deploy, client)).await;
        }
        let new = self.new_rollout(deploy, id, client)?;
        deploy.claim = Some(self.claims.add(id));
        let recorded = self
            .record(SystemCommand::StartRollout(Box::new(new)))
            .await?;
        self.await_version(recorded)
            .await
            .map_err(|error| deploy.interrupted(error))?;
        // If the command was a duplicate, the rollout has an earlier version. If it is unknown, it has finished.
        let system = self.gateway.system();
        if let Some((version, record)) = system.rollout(id) {
            deploy.releases.clone_from(&record.releases);
            let activated = self.activate(version, &record.rollout).await;
            activated.map_err(|error| deploy.interrupted(error))?;
        }
        Ok(())
    }

    fn new_rollout(
        &self,
        deploy: &Deploy,
        id: MessageId,
        client: Option<&str>,
    ) -> Result<NewRollout, GatewayError> {
        let returns = deploy.programs.iter().filter(|it| it.is_return);
        let moves = StoredMoves {
            migrate: deploy.migrate.clone(),
            returns: returns.map(|it| it.id().to_string()).collect(),
        };
        let moves = serde_json::to_vec(&moves)
            .map_err(|error| GatewayError::BadRequest(error.to_string()))?;
        Ok(NewRollout {
            rollout: Rollout {
                id,
                namespace: deploy.namespace.clone(),
                node: NodeId(self.gateway.groups().local()),
                kind: deploy.kind,
                names: deploy.names(),
                removed: deploy.removed.clone(),
                moves: moves.into(),
            },
            checked_at: deploy.checked_at,
            origins: deploy.origins.clone(),
            webhooks: deploy.webhooks.clone(),
            client: client.map(str::to_owned),
        })
    }

    /// Commits and finishes a change that depends on no check, and moves no instance.
    pub(super) async fn commit_unchecked(
        &self,
        mut deploy: Deploy,
        client: Option<&str>,
    ) -> Result<(), GatewayError> {
        deploy.checked_at = u64::MAX;
        let id = self.gateway.header(None, None)?.stamp.id;
        Box::pin(self.commit(&mut deploy, id, client)).await?;
        self.finish(&deploy).await;
        Ok(())
    }

    /// Uses only commands that the previous release can read. After a crash, the user must repeat the request.
    async fn commit_in_steps(
        &self,
        deploy: &Deploy,
        client: Option<&str>,
    ) -> Result<(), GatewayError> {
        let namespace = &deploy.namespace;
        let change = ActivateNames {
            namespace: namespace.clone(),
            names: deploy.names(),
            removed: deploy.removed.clone(),
        };
        let version = self
            .record(SystemCommand::ActivateNames(change.clone()))
            .await?;
        let command = Command::Activate(Activate {
            namespace: change.namespace,
            version,
            names: change.names,
            removed: change.removed,
        });
        self.propose_everywhere(&command).await?;
        if !deploy.origins.is_empty() && self.gateway.supports(Semantics::tracks_projects) {
            let origins = deploy.origins.clone();
            self.record(SystemCommand::SetOrigins(namespace.clone(), origins))
                .await?;
        }
        for webhooks in &deploy.webhooks {
            self.record_and_apply(SystemCommand::SetWebhooks(webhooks.clone()))
                .await?;
        }
        if !deploy.programs.is_empty() {
            self.record_deployer(namespace, deploy.names(), client)
                .await;
        }
        Ok(())
    }

    /// Activates a rollout in every shard. A shard skips the names of which it has a later version.
    pub(super) async fn activate(
        &self,
        version: u64,
        rollout: &Rollout,
    ) -> Result<(), GatewayError> {
        let system = self.gateway.system();
        let mut names = rollout.names.clone();
        // A program that later deploys have replaced may have been collected.
        names.retain(|(_, program)| system.programs.contains_key(program));
        let command = Command::Activate(Activate {
            namespace: rollout.namespace.clone(),
            version,
            names,
            removed: rollout.removed.clone(),
        });
        self.propose_everywhere(&command).await
    }

    /// Records that a change is complete. If that fails, the node tries again in the background.
    pub async fn finish(&self, deploy: &Deploy) {
        if let Some(claim) = &deploy.claim
            && let Err(error) = self.record(SystemCommand::FinishRollout(claim.id)).await
        {
            tracing::debug!(%error, "cannot record the end of a deploy");
        }
    }

    /// Waits until this node has every change that the system group has committed.
    pub(super) async fn catch_up(&self) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::numbers_releases) {
            return Ok(());
        }
        // No rollout has this id, so the command only marks a position in the log.
        self.record_and_apply(SystemCommand::FinishRollout(MessageId([0; 16])))
            .await
    }

    /// Waits for the rollouts that still move the same workers, because they would change the instances during the
    /// check. Returns the version of the system state at the end of the wait.
    pub(super) async fn await_earlier_rollouts(&self, deploy: &Deploy) -> u64 {
        let overlaps = |rollout: &Rollout| {
            let mut names = rollout.names.iter();
            rollout.namespace == deploy.namespace
                && names.any(|(name, _)| deploy.programs.iter().any(|it| it.deploys(name)))
        };
        let mut states = self.gateway.groups().system();
        let settled =
            states.wait_for(|state| !state.unfinished_rollouts().any(|(_, it)| overlaps(it)));
        match tokio::time::timeout(EARLIER_WAIT, settled).await {
            Ok(Ok(state)) => state.version,
            _ => self.gateway.system().version,
        }
    }
}
