//! Types for background jobs: migrations (`/v1/migrations`) and bulk actions (`/v1/batches`).

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Accept, InstanceFilter, MigratedView, ResumeDecision};

/// The fields that all jobs have.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct JobView {
    /// The job's id.
    pub id: String,
    /// The job's status.
    pub status: JobStatus,
    /// The client that started the job; absent on an unsecured node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_by: Option<String>,
    /// The start time, in Unix milliseconds.
    pub started_ms: u64,
    /// The end time, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The error that failed the job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The status of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum JobStatus {
    /// The job has not finished.
    Running,
    /// The job did all its work. A batch also completes if its action failed for some instances.
    Completed,
    /// An error stopped the job. Its earlier work remains.
    Failed,
    /// The job was cancelled. Its earlier work remains.
    Cancelled,
}

/// The body of `POST /v1/migrations`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartMigration {
    /// The worker whose running instances, and those of its child workers, are migrated.
    pub worker: String,
    /// The hash of one of the worker's versions, which is deployed first if necessary. Default: the deployed version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// Whether to only report what would happen. Default: false.
    #[serde(default)]
    #[schema(required = false)]
    pub dry_run: bool,
    /// The safety checks to override.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<Accept>,
    /// Manual `OLD=NEW` mappings of lines or state names, as in `MigrateRequest`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub place: Vec<String>,
    /// Whether to restart instances that cannot be migrated. Default: false.
    #[serde(default)]
    #[schema(required = false)]
    pub restart: bool,
}

/// A migration job.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MigrationView {
    /// The job.
    #[serde(flatten)]
    pub job: JobView,
    /// The worker.
    pub worker: String,
    /// The hash of the target program.
    pub program: String,
    /// Whether this is a dry run.
    pub dry_run: bool,
    /// Whether instances that cannot be migrated are restarted.
    pub restart: bool,
    /// The number of shards to visit. Each counts once for the worker and once for each of its child workers.
    pub shards: u64,
    /// The number of shards visited. It restarts at 0 if another node takes over the job.
    pub shards_done: u64,
    /// The number of instances migrated so far. It can miss the last second before another node took over.
    pub moved: u64,
    /// The results, once the job has completed.
    pub migrated: Vec<MigratedView>,
}

/// The recent migrations of a namespace.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MigrationPage {
    /// The migrations, newest first.
    pub migrations: Vec<MigrationView>,
}

/// The action of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum BatchAction {
    /// Pause each instance; its messages queue
    Pause,
    /// Resume each paused instance, and each suspended one on the deployed script
    Resume,
    /// Restart each instance on the deployed script, keeping its state
    Restart,
    /// End each instance after undoing the completed steps of its sagas
    Cancel,
    /// End each instance at once
    Kill,
    /// Remove each instance's handler errors and unresolved side effects from the problems
    Dismiss,
    /// Resend the calls of each instance that wait for a retry, with the same idempotency keys
    Retry,
    /// Permanently remove each ended instance with its history, output, replies and dead letters
    Erase,
}

/// The body of `POST /v1/batches`. It must have exactly one of `filter`, `instances` and `selection`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartBatch {
    /// The action to apply to each instance.
    pub action: BatchAction,
    /// Selects the instances that match the filter when the batch starts; at most 50,000. It needs a condition, and none
    /// may be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<InstanceFilter>,
    /// Selects these instances, each as `NAME/KEY`; at most 1,000.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<String>,
    /// Selects exactly the instances that the completed dry run with this id selected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selection: Option<String>,
    /// Whether to only select and count the instances. Default: false.
    #[serde(default)]
    #[schema(required = false)]
    pub dry_run: bool,
    /// For `resume`: the decision about the requests. It needs `dry_run`, which then selects only the runs that wait for
    /// a decision, or the `selection` of such a dry run. Runs that have changed since the dry run get no decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<ResumeDecision>,
    /// With the decision `resend`: whether a request may get a new idempotency key. Default: false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renew_keys: bool,
    /// With a decision: whether the runs keep their programs, instead of migrating to the deployed one. Default: false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_program: bool,
    /// For `erase`: whether to also erase the descendants, and the history of the recipients. Without it, an instance that has any
    /// counts as a failure, and remains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<bool>,
}

impl StartBatch {
    /// Creates a request that has no options, and selects nothing yet.
    #[must_use]
    pub fn new(action: BatchAction) -> StartBatch {
        StartBatch {
            action,
            filter: None,
            instances: Vec::new(),
            selection: None,
            dry_run: false,
            decision: None,
            renew_keys: false,
            copies: None,
            keep_program: false,
        }
    }
}

/// A bulk action.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct BatchView {
    /// The job.
    #[serde(flatten)]
    pub job: JobView,
    /// The action.
    pub action: BatchAction,
    /// Whether this is a dry run.
    pub dry_run: bool,
    /// The decision with which the runs are resumed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<ResumeDecision>,
    /// Whether the decision may give a request a new idempotency key. Default: false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renew_keys: bool,
    /// The filter that selected the instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<InstanceFilter>,
    /// The number of selected instances; 0 until the selection is complete.
    pub selected: u64,
    /// The number of instances that the action has changed.
    pub succeeded: u64,
    /// The number of instances for which there was nothing to do, such as those without a backoff in a `retry`.
    #[serde(default)]
    #[schema(required = true)]
    pub skipped: u64,
    /// The number of instances for which the action failed.
    pub failed: u64,
    /// The first 10 selected instances, as `NAME/KEY`.
    pub examples: Vec<String>,
    /// The first 1,000 failures. Lists of batches omit them.
    pub failures: Vec<BatchFailure>,
    /// For a restart: the calls that the first 100 instances would repeat, with their numbers.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub repeated_calls: std::collections::BTreeMap<String, u64>,
}

/// An instance for which the action of a batch failed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct BatchFailure {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// The stable error code.
    pub code: String,
    /// The error message.
    pub message: String,
}

/// The recent batches of a namespace.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct BatchPage {
    /// The batches, newest first.
    pub batches: Vec<BatchView>,
}

/// A page of the runs that a batch with a decision has selected.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SelectedRunPage {
    /// The runs, ordered by instance.
    pub runs: Vec<SelectedRun>,
    /// The cursor of the next page; absent on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A run that waited for a decision when a batch selected it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SelectedRun {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// The run's id.
    pub run: String,
    /// The request that waits; absent if the run has changed since it was selected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<UndecidedRequest>,
}

/// A request because of which a step has suspended its run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UndecidedRequest {
    /// The code of the run's error.
    pub code: String,
    /// The message of that error, which names the step and the request.
    pub message: String,
    /// Whether a resend may be unable to keep the idempotency key, so that a batch resends it only with `renew_keys`.
    pub needs_new_key: bool,
}
