//! Deploys scripts: compiles them, installs the programs in every group, then activates their worker names.
//!
//! Installing before activating guarantees that a program is present wherever a message refers to it. One command of the
//! system group commits a deploy, and the cluster completes the later steps if they are interrupted.

mod callees;
mod callers;
mod collection;
mod compilations;
mod concurrency;
mod conversions;
mod declared_hosts;
mod follow;
mod install;
mod migrate;
mod omissions;
mod projects;
mod release;
mod removals;
mod renames;
mod replaced;
mod secrets;
mod versions;
mod webhooks;
mod withdrawn_hosts;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::BuiltIn;
use cluster::command::Command;
use cluster::message::ProgramId;
use cluster::system::{SystemCommand, SystemOutcome};
use futures::future::try_join_all;
use transport::Namespace;
use vm::BuildLimits;
use vm::Program;

use crate::administration::Administration;
use crate::gateway::{Gateway, GatewayError};
pub use callers::CallerFindings;
pub use collection::collect_programs;
use compilations::{Reads, RecordingFiles};
pub use conversions::accepted_risks;
pub use declared_hosts::continue_declared_writes;
pub use follow::{Followed, Moves, Reach, Target};
pub use migrate::{Migration, MigrationOptions};
pub use projects::is_same_file;
pub(crate) use release::is_transient;
pub use release::{Deploy, Request, Source, complete_rollouts};
pub use replaced::{OutdatedInstances, Replaced};

/// How long this node's copy of the system state may lag.
const CATCH_UP: Duration = Duration::from_secs(10);

/// Scripts to install, with the files that they import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scripts {
    /// The entry files; each is compiled with its imports into one program.
    pub entries: Vec<String>,
    /// Every file, by its path relative to a common root, and the locations of packages.
    pub files: compiler::modules::FileSet,
    /// Whether `entries` are all entry files of their project.
    pub is_whole_project: bool,
    /// Whether to undeploy the workers that the project no longer defines.
    pub prunes: bool,
    /// Whether to refuse the deploy if its source lacks a decision. Otherwise that is a warning.
    pub requires_decisions: bool,
}

/// A compiled program with its diagnostics.
pub struct Deployed {
    /// The entry file.
    pub file: String,
    /// The program.
    pub program: Program,
    /// The compiler's warnings.
    pub lints: Vec<vm::Diagnostic>,
    /// The files to which the warnings refer, under their paths in the request.
    pub sources: vm::Sources,
    /// The project of the entry file.
    project: Option<compiler::modules::Project>,
    /// The names of the secrets that the scripts pass to `matchesSecret`.
    compared_secrets: BTreeSet<String>,
    /// Whether workers return to this program from a later one, in a rollback or after `git revert`.
    pub is_return: bool,
    /// The exported workers to deploy; `None` for all.
    scope: Option<BTreeSet<String>>,
}

impl Deployed {
    /// Describes an installed program to which the workers in `scope` return.
    fn stored(program: &Program, scope: BTreeSet<String>) -> Deployed {
        Deployed {
            file: program.source().name.clone(),
            program: program.clone(),
            lints: Vec::new(),
            sources: vm::Sources::default(),
            project: None,
            compared_secrets: BTreeSet::new(),
            is_return: true,
            scope: Some(scope),
        }
    }

    fn id(&self) -> ProgramId {
        ProgramId(self.program.hash().0)
    }

    /// Returns whether a worker's name is assigned to this program.
    #[must_use]
    pub fn deploys(&self, name: &str) -> bool {
        self.program.worker(name).is_some_and(|it| it.exported)
            && self.scope.as_ref().is_none_or(|it| it.contains(name))
    }

    /// Returns the names that are assigned to this program.
    fn names(&self) -> Vec<String> {
        let names = self.program.workers().map(|worker| &worker.name);
        names.filter(|name| self.deploys(name)).cloned().collect()
    }
}

/// Deploys scripts, and migrates running instances to them.
pub struct Deployment {
    gateway: Arc<Gateway>,
    administration: Arc<Administration>,
    claims: release::Claims,
    compilations: compilations::Compilations,
}

impl Deployment {
    /// Creates the component on top of a node's gateway.
    #[must_use]
    pub fn new(gateway: Arc<Gateway>, administration: Arc<Administration>) -> Deployment {
        Deployment {
            gateway,
            administration,
            claims: release::Claims::default(),
            compilations: compilations::Compilations::default(),
        }
    }

    /// Compiles scripts as a deploy would, without installing them.
    ///
    /// # Errors
    /// If a script does not compile or two files define a worker with the same name.
    pub async fn compiled(&self, scripts: &Scripts) -> Result<Vec<Deployed>, GatewayError> {
        let limits = BuildLimits {
            program_bytes: self.gateway.limits().program_bytes,
            ..BuildLimits::default()
        };
        let mut scripts = scripts.clone();
        scripts.files.salt = Some(self.record_secrets(&scripts).await?);
        let entries = std::mem::take(&mut scripts.entries);
        let mut programs = Vec::new();
        for file in &entries {
            match self.compiled_before(file, &scripts.files).await {
                Some(known) => programs.push(known),
                None => scripts.entries.push(file.clone()),
            }
        }
        for (compiled, reads) in compile(scripts, limits).await? {
            self.compilations.remember(&compiled, reads);
            programs.push(compiled);
        }
        programs.sort_by_key(|it| entries.iter().position(|file| *file == it.file));
        check_names(&programs)?;
        Ok(programs)
    }

    /// Returns whether a program already serves all the names that a deploy assigns to it, and at least one.
    fn is_deployed(&self, namespace: &Namespace, program: &Deployed) -> bool {
        let (deployed, id) = (self.gateway.names(namespace), program.id());
        let names = program.names();
        !names.is_empty() && names.into_iter().all(|it| deployed.contains(&(it, id)))
    }

    /// Checks that every node can run the programs, and that this one accepts their options.
    fn check_supported(&self, programs: &[Deployed]) -> Result<(), GatewayError> {
        let gateway = &self.gateway;
        for Deployed { file, program, .. } in programs {
            // Until then, a tree would drop messages, and a step would call operations that other nodes lack.
            if !gateway.supports(vm::Semantics::stops_at_requests) {
                return Err(gateway.needs_upgrade(&format!("`{file}`")));
            }
            let budget = program
                .workers()
                .filter_map(vm::WorkerDefinition::budget)
                .max();
            if let Some(budget) = budget.filter(|budget| *budget > gateway.budget_max) {
                return Err(GatewayError::BadRequest(format!(
                    "`{file}` has a worker with `budget: {budget}`, but this node allows at most {}; lower it, or ask \
                     an operator to raise the setting `budget_max`",
                    gateway.budget_max
                )));
            }
        }
        Ok(())
    }

    /// Returns the names that the programs send to and that are neither workers nor built-in services.
    #[must_use]
    pub fn unserved(&self, namespace: &Namespace, deployed: &[Deployed]) -> Vec<String> {
        let system = self.gateway.system();
        let used: BTreeSet<&str> = deployed
            .iter()
            .flat_map(|each| each.program.names_used())
            .collect();
        used.into_iter()
            .filter(|name| BuiltIn::of(name).is_none())
            .map(|name| system.renames.stored_name(namespace, name))
            .filter(|name| {
                !system
                    .names
                    .contains_key(&(namespace.clone(), (*name).to_owned()))
            })
            .map(str::to_owned)
            .collect()
    }

    async fn record(&self, command: SystemCommand) -> Result<u64, GatewayError> {
        match self.gateway.propose_system(command).await? {
            SystemOutcome::Done { version } => Ok(version),
            SystemOutcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
        }
    }

    /// Like `record`, but also waits until this node's copy of the system state has the change.
    async fn record_and_apply(&self, command: SystemCommand) -> Result<(), GatewayError> {
        let version = self.record(command).await?;
        self.await_version(version).await
    }

    async fn await_version(&self, version: u64) -> Result<(), GatewayError> {
        let mut states = self.gateway.groups().system();
        let applied =
            tokio::time::timeout(CATCH_UP, states.wait_for(|state| state.version >= version)).await;
        applied.map(drop).map_err(|_| GatewayError::Unavailable {
            detail: "this node is behind the system group".to_owned(),
            unknown: false,
        })
    }

    pub(crate) async fn propose_everywhere(&self, command: &Command) -> Result<(), GatewayError> {
        let shards = self.gateway.shards().into_iter();
        try_join_all(shards.map(|shard| self.propose(shard, command)))
            .await
            .map(drop)
    }
}

/// Compiles `scripts` and returns the encoded program that defines `worker`.
///
/// # Errors
/// If a script does not compile or none defines the worker.
pub async fn program_with(scripts: &Scripts, worker: &str) -> Result<Bytes, GatewayError> {
    let compiled = compile(scripts.clone(), BuildLimits::default()).await?;
    let mut programs = compiled.iter().map(|(each, _)| &each.program);
    let found = programs.find(|program| program.worker(worker).is_some());
    let missing =
        || GatewayError::BadRequest(format!("none of the scripts defines a worker `{worker}`"));
    found
        .map(|program| Bytes::from(program.encode()))
        .ok_or_else(missing)
}

/// Compiles on a blocking thread, because packages can take seconds, during which raft's tasks must keep running.
async fn compile(
    scripts: Scripts,
    limits: BuildLimits,
) -> Result<Vec<(Deployed, Reads)>, GatewayError> {
    /// Bounds the memory and processor time of concurrent deploys.
    static PERMITS: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(4);
    let permit = PERMITS.acquire().await;
    let compiled = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        compile_entries(&scripts, &limits)
    });
    compiled
        .await
        .map_err(|error| GatewayError::Script(vec![format!("the compiler failed: {error}")]))?
}

fn compile_entries(
    scripts: &Scripts,
    limits: &BuildLimits,
) -> Result<Vec<(Deployed, Reads)>, GatewayError> {
    let mut deployed = Vec::new();
    let mut errors = Vec::new();
    for entry in &scripts.entries {
        let files = RecordingFiles::new(&scripts.files);
        match compiler::compile_files(entry, &files, limits) {
            Ok(compiled) => deployed.push((
                Deployed {
                    file: entry.clone(),
                    program: compiled.program,
                    lints: compiled.lints,
                    sources: compiled.sources,
                    project: compiled.project,
                    compared_secrets: compiled.compared_secrets,
                    is_return: false,
                    scope: None,
                },
                files.into_reads(),
            )),
            Err(rejected) => errors.extend(rejected.rendered(false)),
        }
    }
    if errors.is_empty() {
        Ok(deployed)
    } else {
        Err(GatewayError::Script(errors))
    }
}

fn check_names(deployed: &[Deployed]) -> Result<(), GatewayError> {
    let mut names: Vec<(&str, &Deployed)> = Vec::new();
    for each in deployed {
        for worker in each.program.workers().filter(|worker| worker.exported) {
            if let Some((_, other)) = names.iter().find(|(name, _)| *name == worker.name) {
                return Err(GatewayError::BadRequest(format!(
                    "`{}` and `{}` both define a worker `{}`; rename one, or deploy only one of the files",
                    other.file, each.file, worker.name
                )));
            }
            names.push((&worker.name, each));
        }
    }
    Ok(())
}
