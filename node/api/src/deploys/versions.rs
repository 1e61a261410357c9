//! Types for the deployed versions of a worker (`/v1/programs/{name}/versions`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{SourceFile, WorkerModel};

/// The versions of a worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct VersionPage {
    /// The 50 most recently deployed versions, and any older one that still has running instances; newest first.
    pub versions: Vec<VersionView>,
}

/// A program that was deployed for a worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct VersionView {
    /// The content hash of the program.
    pub program: String,
    /// The program's entry file.
    pub file: String,
    /// The time of its latest deploy, in Unix milliseconds.
    pub deployed_ms: u64,
    /// The client that made that deploy; absent on an unsecured node, and for deploys of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployed_by: Option<String>,
    /// Whether new runs use this version.
    pub current: bool,
    /// The number of running instances of this version.
    pub running: u64,
    /// Whether `running` is a lower bound. Counting stops after one second.
    pub is_more: bool,
}

/// The source and interface of a worker in one program.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct VersionDetails {
    /// The content hash of the program.
    pub program: String,
    /// The program's entry file.
    pub file: String,
    /// How the worker is written.
    pub kind: WorkerKind,
    /// The worker's programming model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<WorkerModel>,
    /// The entry file and the project files that it imports. Packages are omitted.
    pub files: Vec<SourceFile>,
    /// A manifest with the program's variables, to deploy with `files`; absent if they need none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<SourceFile>,
    /// The variables that its deploy has given. The manifest requires them again.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub variables: BTreeMap<String, String>,
    /// The worker's options, as text for display.
    pub options: BTreeMap<String, String>,
    /// The names of the worker's queries.
    pub queries: Vec<String>,
    /// The names of the handlers of a class.
    pub handlers: Vec<String>,
}

/// How a worker is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum WorkerKind {
    /// A command tree.
    Tree,
    /// An async function.
    Async,
    /// A class.
    Class,
    /// A reactive function.
    Reactive,
}
