//! Types for deploying, migrating and rolling back programs (`/v1/programs`).

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ServiceView, WorkerModel};

/// The scripts to compile and deploy.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeployRequest {
    /// The entry files. Each is compiled with its imports into one program. With `whole_project`, an empty list stands for
    /// the `entries` of the manifest at the root of `modules`.
    pub files: Vec<SourceFile>,
    /// The files that the entry files import, and the project manifest `troupe.project.json`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub modules: Vec<SourceFile>,
    /// If present, running instances are migrated to the new programs. By default they keep their current program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrate: Option<MigrateRequest>,
    /// The locations of the imported packages among `modules`. If empty, packages are looked up in the `node_modules`
    /// directories among `modules`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<PackageLink>,
    /// The environment of the manifest whose variables apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Variables of `process.env` that add to or replace those of the manifest. They become part of the programs.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub variables: std::collections::BTreeMap<String, String>,
    /// Whether `files` are all entry files of their project, so that its other workers are obsolete. Default: false.
    #[serde(default, skip_serializing_if = "is_false")]
    pub whole_project: bool,
    /// Whether to undeploy the obsolete workers of the project. Default: false.
    #[serde(default, skip_serializing_if = "is_false")]
    pub prune: bool,
}

/// The resolution of a package name.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PackageLink {
    /// The directory of the importing files. The root is the empty string.
    pub from: String,
    /// The name that they import, such as `zod` or `@scope/name`.
    pub name: String,
    /// The directory that contains the package's files.
    pub directory: String,
}

/// An actor whose instances move to the deployed code before their next method, or when a job reaches them.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MovingView {
    /// The actor's name.
    pub name: String,
    /// The number of its instances that have not moved yet.
    pub instances: u64,
    /// The id of the migration that moves them.
    pub job: String,
}

/// Options for migrating running instances to a new program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MigrateRequest {
    /// Whether to report what would happen to each instance without deploying or migrating anything. Default: false.
    #[serde(default)]
    pub dry_run: bool,
    /// The safety checks to override.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<Accept>,
    /// Manual `OLD=NEW` mappings from the old script to the new one, if they cannot be inferred: the line at which
    /// instances wait and the line at which they resume (`14=22`), or the names of a renamed state (`page=account`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub place: Vec<String>,
    /// Whether to restart instances that cannot be migrated, keeping states with unchanged names. Default: false.
    #[serde(default, skip_serializing_if = "is_false")]
    pub restart: bool,
    /// Whether to move only what a deploy without `migrate` moves: the actors. It serves to preview such a deploy with
    /// `dry_run`, which for scripts without workflows and actors previews a migration regardless. Default: false.
    #[serde(default, skip_serializing_if = "is_false")]
    pub follow: bool,
}

/// A migration safety check that can be overridden.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Accept {
    /// Migrate even if a step would run twice or be skipped, because it moved across the line where instances wait
    Order,
    /// Migrate even if a state's value would be dropped, because the new script no longer has that state
    Lost,
    /// Migrate even if a state has different properties in the new script; instances keep their current value
    Shape,
    /// Migrate even if a retry may send a service request again under a new idempotency key
    Keys,
    /// Migrate even if a completed step has gained or lost an undo (compensation); runs may not execute a new one
    Undo,
    /// Migrate even if the new code would have sent a past request with other contents
    Requests,
    /// Migrate even if the new code would have given a variable another value; runs keep their own
    Values,
    /// Migrate even if a run's history is pruned or cannot be replayed. Includes `requests` and `values`
    History,
    /// Give variables the values that the new code computes from a run's history
    Recompute,
}

/// A source file.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SourceFile {
    /// The file's `/`-separated path, relative to a root shared by all files in the request. It is used to resolve
    /// imports and in diagnostics. A worker that is the file's default export is named after the file.
    pub name: String,
    /// The source code.
    pub source: String,
}

/// The result of a deploy.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeployResponse {
    /// One program for each entry file, in request order.
    pub programs: Vec<ProgramView>,
    /// The names that the scripts send to but that no known worker or service serves yet.
    pub unserved: Vec<String>,
    /// The services that the scripts use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceView>,
    /// The previously deployed workers that this deploy replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaced: Vec<ReplacedView>,
    /// The running instances of replaced workers that keep an older program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<OutdatedInstancesView>,
    /// The results of the migration, if one was requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrated: Vec<MigratedView>,
    /// The actors that have too many instances to move them during the deploy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moving: Vec<MovingView>,
    /// The deployed workers that their file or project no longer defines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub obsolete: Vec<ObsoleteView>,
    /// The releases, remarks and stranded actors.
    #[serde(flatten)]
    pub outcome: DeployOutcome,
}

/// The results that deploys and rollbacks have in common.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DeployOutcome {
    /// The current release of each project that the request concerns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub releases: Vec<ReleasedView>,
    /// The actors that keep running reverted code, other than to finish a method. If there are any, the return to the
    /// earlier code is incomplete, and the command exits with 1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stranded: Vec<StrandedView>,
    /// Effects that the user should know of, as text for display.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Risks that have not prevented the change, as text for display.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The release of a project after a request.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReleasedView {
    /// The project's name.
    pub project: String,
    /// The release's number. A dry run, or a request that changes nothing, keeps the previous number.
    pub number: u64,
    /// The release to which a rollback of the project returns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<u64>,
}

/// Instances of an actor that cannot return to an earlier program.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StrandedView {
    /// The actor's name.
    pub name: String,
    /// The number of instances.
    pub instances: u64,
    /// The keys of a few of them. Empty if the rollback undeploys the actor, which affects all.
    pub examples: Vec<String>,
    /// The reason why they cannot return.
    pub why: String,
}

/// A deployed worker that its file or project no longer defines.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ObsoleteView {
    /// The worker's name.
    pub name: String,
    /// The entry file that defined it.
    pub file: String,
    /// Its project; absent if it was deployed without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The source that starts its runs without a sender: `schedule` or `subscription`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trigger: Option<String>,
    /// Whether the deploy undeploys it.
    pub pruned: bool,
}

/// The result of a rollback or its dry run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RollbackResponse {
    /// The worker as it is deployed after the rollback.
    pub served: DeployedWorkerView,
    /// The migration results for running instances, including children that the program does not export.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrated: Vec<MigratedView>,
    /// The releases, remarks and stranded actors.
    #[serde(flatten)]
    pub outcome: DeployOutcome,
}

/// The migration result for the running instances of one worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MigratedView {
    /// The worker's name.
    pub name: String,
    /// Its name in the new program, if it has been renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub present_name: Option<String>,
    /// The number of migrated instances.
    pub moved: u64,
    /// The number of instances that were restarted in the new program.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub restarted: u64,
    /// The instances that were not migrated, grouped by the line at which they wait. A dry run lists all instances.
    pub waits: Vec<WaitView>,
    /// The migrated instances whose past differs from what the new code would have done. Empty in a dry run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<WaitView>,
}

/// A group of instances that wait at the same line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WaitView {
    /// The script line at which the instances wait, as `FILE:LINE`.
    pub at: String,
    /// The source text of the line in `at`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The location at which the instances resume in the new program; absent if they cannot be migrated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The reason why the instances cannot be migrated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The `accept` values that would allow the migration, separated by commas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
    /// A suggested change to the script that would allow the migration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The number of instances in the group.
    pub instances: u64,
    /// The keys of a few instances in the group.
    pub examples: Vec<String>,
    /// The states of the first instance in `examples` before and after the migration; absent if they do not change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub states: Option<ChangedStates>,
    /// How the new code differs from the past of these instances. If they can migrate, these are warnings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<DifferenceView>,
}

/// A difference between the past of a run and a replay of it on the new code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DifferenceView {
    /// A description that holds for all instances of the group.
    pub summary: String,
    /// What the first instance in `examples` did. It completes the sentence "The run …".
    pub did: String,
    /// Completes the sentence "The new code …".
    pub would: String,
    /// The `accept` value for this kind of difference; absent if it never needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
}

/// The states of an instance before and after a migration, as JSON strings. Long values are truncated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangedStates {
    /// The states before the migration.
    pub before: String,
    /// The states after the migration.
    pub after: String,
}

/// A worker that a deploy replaced.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReplacedView {
    /// The worker's name.
    pub name: String,
    /// The source file of the replaced program.
    pub file: String,
    /// The content hash of the replaced program, in lower-case hexadecimal.
    pub program: String,
    /// The options that the new worker no longer has: `key`, `daemon`, `schedule`, `subscribe`, `idle` or `retention`.
    pub lost: Vec<String>,
    /// The project of the replaced worker, if the new one belongs to another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
}

/// The running instances of a worker that keep an older program.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct OutdatedInstancesView {
    /// The worker's name.
    pub name: String,
    /// The source file of the older program.
    pub file: String,
    /// The content hash of the older program, in lower-case hexadecimal.
    pub program: String,
    /// The number of instances.
    pub instances: u64,
    /// Whether the count is a lower bound. Counting stops after one second.
    #[serde(default)]
    pub is_more: bool,
}

/// A deployed program.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ProgramView {
    /// The content hash, in lower-case hexadecimal.
    pub hash: String,
    /// The entry file.
    pub file: String,
    /// The imported files, by their names within the program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub modules: Vec<String>,
    /// The workers that the program deployed.
    pub workers: Vec<WorkerView>,
    /// The compiler's warnings.
    #[serde(default)]
    pub lints: Vec<LintView>,
}

/// A worker in a program.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct WorkerView {
    /// The name to which messages are sent.
    pub name: String,
    /// The worker's name in its deployed source, if it was renamed. `name` stays its first name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub present_name: Option<String>,
    /// Whether the worker is a daemon: one that is meant to run indefinitely and restarts after a failure.
    pub daemon: bool,
    /// Whether the worker has the `key` option, a function that selects the instance for each message.
    pub keyed: bool,
    /// Whether this is a reactive function, which clients read instead of sending messages to it.
    #[serde(default)]
    pub reactive: bool,
    /// The time of the next scheduled run, in UTC; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_run: Option<String>,
    /// The worker's programming model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<WorkerModel>,
    /// Whether a cancellation ends only the running methods of an instance, which keeps its fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub survives_cancel: bool,
    /// The fields that only a stored program has.
    #[serde(flatten)]
    #[schema(ignore)]
    pub stored: crate::StoredFields,
    /// Whether the worker is a class.
    #[serde(default, skip_serializing_if = "is_false")]
    pub is_class: bool,
}

impl WorkerView {
    /// Returns the name that the worker has in its source.
    #[must_use]
    pub fn shown_name(&self) -> &str {
        self.present_name.as_ref().unwrap_or(&self.name)
    }

    /// Returns a short label for the kind of worker.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match (self.reactive, self.daemon, self.keyed) {
            (true, ..) => "reactive function",
            _ if self.model == Some(WorkerModel::Actor) => "actor",
            _ if self.model == Some(WorkerModel::Workflow) => "workflow",
            (false, true, true) => "daemon, by key",
            (false, true, false) => "daemon",
            (false, false, true) => "by key",
            (false, false, false) => "ephemeral",
        }
    }
}

/// A currently deployed worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeployedWorkerView {
    /// The worker.
    #[serde(flatten)]
    pub worker: WorkerView,
    /// The source file of the worker's program.
    pub file: String,
    /// The content hash of the worker's program, in lower-case hexadecimal.
    pub program: String,
    /// After an undeploy, what the worker leaves running.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// The deployed workers of a namespace.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DeployedWorkerPage {
    /// The workers, ordered by name.
    pub workers: Vec<DeployedWorkerView>,
}

/// A compiler warning.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct LintView {
    /// The stable lint code.
    pub code: String,
    /// A one-line description.
    pub message: String,
    /// The full diagnostic, including the source line.
    pub rendered: String,
}

fn is_false(value: &bool) -> bool {
    !value
}

fn is_zero(value: &u64) -> bool {
    *value == 0
}
