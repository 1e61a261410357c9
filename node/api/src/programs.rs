//! Bodies of `POST /v1/programs`: sources in, what was installed out. The handler compiles; the
//! command line only reads files and prints.

use serde::{Deserialize, Serialize};

use super::ServiceView;

/// Scripts to install.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeployRequest {
    /// Each becomes a program, with what it imports.
    pub files: Vec<SourceFile>,
    /// Files that those import, and that are no programs of their own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub modules: Vec<SourceFile>,
    /// Whether running instances take the new programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrate: Option<MigrateRequest>,
}

/// How running instances take new programs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MigrateRequest {
    /// Nothing is installed and nothing moves: the answer says what would become of each instance.
    #[serde(default)]
    pub dry_run: bool,
    /// What is right although it looks like a mistake.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<Accept>,
    /// What stands for what, where the scripts do not say it: lines of waits (`14=22`), or names of states (`page=account`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub place: Vec<String>,
    /// Instances that cannot move begin anew in the new program, with the last values of their states of the same names.
    #[serde(default, skip_serializing_if = "is_false")]
    pub restart: bool,
}

/// What is right although it looks like a mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Accept {
    /// Something was moved across a wait: it is sent again, or never
    Order,
    /// A state is gone from the script: its value is dropped
    Lost,
    /// A state begins with other properties: it keeps the value that it has
    Shape,
    /// A retry may repeat a request under a new idempotency key
    Keys,
    /// A new undo does not apply to runs that have passed its step
    Undo,
}

/// One script.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceFile {
    /// The file's path from a root that all files of the request share, with `/` between folders: imports lead
    /// from it, its last part names the default export, and it stands in diagnostics.
    pub name: String,
    /// The source text.
    pub source: String,
}

/// What a deploy did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeployResponse {
    /// One program for each file, in the order given.
    pub programs: Vec<ProgramView>,
    /// Names that the scripts send to and that nothing is known to serve yet.
    pub unserved: Vec<String>,
    /// The services that the scripts name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceView>,
    /// Workers of other programs whose names the new ones took.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaced: Vec<ReplacedView>,
    /// Running instances of those names that go on with an older program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<OlderView>,
    /// What became of running instances, where they were to take the new programs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrated: Vec<MigratedView>,
}

/// What a rollback did, or would do.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RollbackResponse {
    /// The worker, in the program that serves the name now.
    pub served: ServedView,
    /// What became of running instances, also of children that only the program itself starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrated: Vec<MigratedView>,
}

/// What became of the running instances of a worker that had another program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigratedView {
    /// The worker's name.
    pub name: String,
    /// Instances that took the new program.
    pub moved: u64,
    /// Instances that began anew in it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub restarted: u64,
    /// Those that did not, by the place at which they wait; in a dry run all of them.
    pub waits: Vec<WaitView>,
}

/// Instances that wait at one place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitView {
    /// The place, as `FILE:LINE`.
    pub at: String,
    /// The text of that line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// Where they go on in the new program; none where they keep the old one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Why they keep the old one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// What to accept so that they move all the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
    /// What the author of the script can do so that they move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// How many there are.
    pub instances: u64,
    /// Some of their keys.
    pub examples: Vec<String>,
    /// The states of the first example, before and after, where the new program changes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub states: Option<ChangedStates>,
}

/// States as JSON texts, cut where they are long.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedStates {
    /// As the instance has them.
    pub before: String,
    /// As it would have them.
    pub after: String,
}

/// A worker whose name another one took.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplacedView {
    /// The name.
    pub name: String,
    /// The file that its program was compiled from.
    pub file: String,
    /// The content hash of its program, lower-case hexadecimal.
    pub program: String,
    /// Its options that the new worker does not have.
    pub lost: Vec<String>,
}

/// Running instances that go on with the program that they began with.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OlderView {
    /// The worker's name.
    pub name: String,
    /// The file that their program was compiled from.
    pub file: String,
    /// The content hash of their program, lower-case hexadecimal.
    pub program: String,
    /// How many there are.
    pub instances: u64,
    /// Whether there may be more: they are counted for a second.
    #[serde(default)]
    pub is_more: bool,
}

/// One installed program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProgramView {
    /// The content hash, lower-case hexadecimal.
    pub hash: String,
    /// The file that it was compiled from.
    pub file: String,
    /// The other files in it, by their names in the program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub modules: Vec<String>,
    /// The workers that it made active.
    pub workers: Vec<WorkerView>,
    /// What the compiler advises.
    #[serde(default)]
    pub lints: Vec<LintView>,
}

/// One worker of a program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WorkerView {
    /// The name that messages go to.
    pub name: String,
    /// Whether it is a daemon.
    pub daemon: bool,
    /// Whether messages are routed by a key function.
    pub keyed: bool,
    /// Whether it is a reactive function, which is read and takes no messages.
    #[serde(default)]
    pub reactive: bool,
    /// When the clock starts its next run, in UTC; none without a schedule that comes again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_run: Option<String>,
}

impl WorkerView {
    /// What kind of worker it is, in a word or two.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match (self.reactive, self.daemon, self.keyed) {
            (true, ..) => "reactive function",
            (false, true, true) => "daemon, by key",
            (false, true, false) => "daemon",
            (false, false, true) => "by key",
            (false, false, false) => "ephemeral",
        }
    }
}

/// A worker that serves its name now.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServedView {
    /// The worker.
    #[serde(flatten)]
    pub worker: WorkerView,
    /// The file that its program was compiled from.
    pub file: String,
    /// The content hash of its program, lower-case hexadecimal.
    pub program: String,
}

/// The body of `GET /v1/programs`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServedPage {
    /// All workers that serve a name of the namespace, by name.
    pub workers: Vec<ServedView>,
}

/// One lint of the compiler.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LintView {
    /// Its stable code.
    pub code: String,
    /// What it says, in one line.
    pub message: String,
    /// The whole diagnostic, with the source line.
    pub rendered: String,
}

fn is_false(value: &bool) -> bool {
    !value
}

fn is_zero(value: &u64) -> bool {
    *value == 0
}
