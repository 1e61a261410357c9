//! The stored forms of releases and rollouts.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{MessageId, Namespace, NodeId};

use crate::message::ProgramId;

/// A worker of a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleasedWorker {
    /// Its program, which also has its schedule and subscription.
    pub program: ProgramId,
    /// The selected environment of the project.
    pub environment: Option<String>,
    /// The entry file, relative to the project.
    pub file: String,
}

/// Everything that a project has deployed at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseContent {
    /// The workers by name.
    pub workers: BTreeMap<String, ReleasedWorker>,
    /// The rules of the incoming webhooks by name.
    pub webhooks: BTreeMap<String, String>,
}

impl ReleaseContent {
    /// Returns the program of a worker.
    #[must_use]
    pub fn program_of(&self, name: &str) -> Option<ProgramId> {
        self.workers.get(name).map(|worker| worker.program)
    }

    /// Returns the program of each worker.
    pub fn programs(&self) -> impl Iterator<Item = ProgramId> {
        self.workers.values().map(|worker| worker.program)
    }
}

/// A numbered state of a project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// Its workers and webhooks.
    pub content: ReleaseContent,
    /// The version of the system state that recorded it.
    pub version: u64,
    /// When it was deployed, in milliseconds of the group's time.
    pub deployed_ms: u64,
    /// The client that deployed it.
    pub client: Option<String>,
    /// The release to which a rollback leads from this one.
    pub previous: Option<u64>,
    /// The release that a rollback has copied to make this one.
    pub restores: Option<u64>,
}

/// The purpose of a rollout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RolloutKind {
    /// It deploys or undeploys workers.
    #[default]
    Deploy,
    /// It returns one worker to an earlier program.
    WorkerRollback,
    /// It returns a project to the release with this number.
    ProjectRollback(u64),
}

/// A change of the deployed workers, which the shards and the instances must follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// Identifies the request, so that a repeated one has no effect.
    pub id: MessageId,
    /// The namespace.
    pub namespace: Namespace,
    /// The node that completes it, for as long as that node is reachable.
    pub node: NodeId,
    /// Its purpose.
    pub kind: RolloutKind,
    /// The workers that it deploys, each with its program.
    pub names: Vec<(String, ProgramId)>,
    /// The workers that it undeploys.
    pub removed: Vec<String>,
    /// How instances move. Only gateways interpret this.
    pub moves: Bytes,
}

/// A rollout that the system group has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolloutRecord {
    /// The change.
    pub rollout: Rollout,
    /// The resulting release of each project that it concerns.
    pub releases: BTreeMap<String, u64>,
    /// The version of the system state at which it was complete.
    pub finished: Option<u64>,
}
