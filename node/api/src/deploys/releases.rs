//! Types for the releases of projects (`/v1/releases`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::MigrateRequest;

/// The releases of the projects in a namespace.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ReleasePage {
    /// The last 50 releases of each project, ordered by project, and then newest first.
    pub releases: Vec<ReleaseView>,
    /// The running instances of their workers whose program is in none of these releases, by worker.
    pub running_earlier: BTreeMap<String, u64>,
    /// The present names of the renamed workers, by their first names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub present_names: BTreeMap<String, String>,
    /// Whether the numbers of instances are lower bounds, because a shard has not responded in time.
    pub is_more: bool,
}

/// Everything that a project had deployed at one time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReleaseView {
    /// The project's name.
    pub project: String,
    /// The release's number, which counts from 1.
    pub number: u64,
    /// The time of its deploy, in Unix milliseconds.
    pub deployed_ms: u64,
    /// The client that deployed it, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployed_by: Option<String>,
    /// The earlier release that it equals, if it results from a rollback of the project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<u64>,
    /// Whether new runs use this release.
    pub current: bool,
    /// Whether the cluster is still activating it, or moving instances to it.
    pub in_progress: bool,
    /// The content hash of each worker's program.
    pub workers: BTreeMap<String, String>,
    /// The names of its incoming webhooks.
    pub webhooks: Vec<String>,
    /// The running instances by worker. Each counts for the newest release that has its program.
    pub running: BTreeMap<String, u64>,
}

/// A rollback of a project.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RollbackRequest {
    /// The project's name. Default: the only project of the namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The number of the release to restore. Default: the one before the last deploy that has not been rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// The options for running instances, including `dry_run`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrate: Option<MigrateRequest>,
}
