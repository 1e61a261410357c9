//! Types for the overview of a namespace: its failures and its activity.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The instances that need attention, grouped by cause.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ProblemPage {
    /// The groups, largest first; at most 100.
    pub problems: Vec<ProblemGroup>,
    /// Whether groups were omitted. The sizes of the listed groups are then lower bounds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_more: bool,
    /// Whether instances may be missing, because the cluster is still indexing them after an upgrade.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub indexing: bool,
    /// The deployed workers that were compiled with unsafe rules, by name. Each is listed until its next deploy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsafe_workers: Vec<UnsafeWorker>,
    /// The hosts that workers have written to, and that `hosts` in their manifests does not declare.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undeclared_hosts: Vec<UndeclaredHost>,
}

/// A host at which a write without a definite answer suspends its run, because it may not be safe to send it again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct UndeclaredHost {
    /// The name of the host, without a port.
    pub host: String,
    /// The worker that has written to it.
    pub worker: String,
}

/// A deployed worker whose stored program has rules under which a retry can repeat a write.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UnsafeWorker {
    /// The worker's name.
    pub worker: String,
    /// The source file of its program.
    pub file: String,
    /// The content hash of its program, in lower-case hexadecimal.
    pub program: String,
    /// The risk and its remedy, as text for display.
    pub message: String,
}

/// The instances of a worker that have the same status, error code and line.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ProblemGroup {
    /// The group's id. The filter `problem` selects exactly its instances.
    #[serde(default)]
    #[schema(required = true)]
    pub id: String,
    /// The worker's name.
    pub worker: String,
    /// The status `failed`, `backing-off` or `suspended`; or, for any status, `retrying`, `deadlocked`,
    /// `bad-label`, `near-limit`, `handler-failed` or `unresolved`.
    pub status: String,
    /// The error code. For `unresolved`, the kind of side effect, such as `undo-failed`.
    pub code: String,
    /// The start of the latest error message.
    pub message: String,
    /// The source file of the error, if a script raised it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The 1-based line number of the error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The number of instances.
    pub instances: u64,
    /// The keys of the three instances that failed last, newest first.
    pub examples: Vec<String>,
    /// The time of the latest failure, in Unix milliseconds. For `backing-off`, the time of the input that failed.
    pub last_ms: u64,
}

/// The body of `POST /v1/unblock`: an instance that is part of a deadlock, or waits for one.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UnblockRequest {
    /// The worker's name.
    pub name: String,
    /// The instance's key.
    pub key: String,
}

/// The result of ending a deadlock.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UnblockView {
    /// The waits that were ended.
    pub ended: Vec<EndedWait>,
}

/// A wait of a deadlock that an operator has ended.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EndedWait {
    /// The instance that waited.
    pub instance: String,
    /// `refused` (its call was removed before `target` ran it), `failed` (`target` has received the call, and may still
    /// complete it) or `cancelled` (its run was waiting for a slot).
    pub action: String,
    /// The called instance, or the cancelled one.
    pub target: String,
}

/// The activity of a namespace or worker during the last day.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ActivityPage {
    /// The minutes, oldest first. Minutes without turns are omitted.
    pub minutes: Vec<ActivityMinute>,
}

/// The activity of one minute.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct ActivityMinute {
    /// The start of the minute, in Unix milliseconds.
    pub at_ms: u64,
    /// The number of inputs that scripts processed.
    pub turns: u64,
    /// The number of runs that started or restarted.
    pub starts: u64,
    /// The number of turns that threw an error or called `fail`.
    pub failures: u64,
}
