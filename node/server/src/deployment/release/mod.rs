//! The one path of deploys and rollbacks: select the programs, check them, record the change, and move the instances.

mod checks;
mod list;
mod recovery;
mod report;
mod rollback;
mod rollout;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::MigrateRequest;
use cluster::message::ProgramId;
use cluster::system::{ProjectWebhooks, RolloutKind, WorkerOrigin};
use futures::future::try_join_all;
use transport::{Address, MessageId, Namespace};

use super::{
    Deployed, Deployment, Migration, MigrationOptions, Moves, Reach, Replaced, Scripts, Target,
};
use crate::gateway::GatewayError;
use crate::telemetry::{operation, traced};
pub use recovery::complete_rollouts;
pub(super) use rollout::Claims;

/// How often a deploy is checked while concurrent ones keep outdating the result.
const ATTEMPTS_MAX: u32 = 8;

/// The origin of the programs to deploy.
pub enum Source {
    /// Scripts to compile.
    Scripts(Box<Scripts>),
    /// An earlier release of a project.
    Release {
        /// The project; by default the only one of the namespace.
        project: Option<String>,
        /// The release; by default the previous one.
        to: Option<u64>,
    },
    /// The previous program of one worker.
    Previous(Address),
}

/// A deploy or a rollback.
pub struct Request {
    /// The namespace.
    pub namespace: Namespace,
    /// The origin of the programs.
    pub source: Source,
    /// The options for running instances.
    pub migrate: Option<MigrateRequest>,
    /// The name of the client.
    pub client: Option<String>,
    /// The idempotency key of a rollback.
    pub key: Option<String>,
}

/// A change of the deployed workers, and its results.
#[derive(Default)]
pub struct Deploy {
    /// The programs, in the order of their files.
    pub programs: Vec<Deployed>,
    /// The workers that it replaces.
    pub replaced: Vec<Replaced>,
    /// The workers that their file or project has ceased to define.
    pub obsolete: Vec<api::ObsoleteView>,
    /// The moves of running instances, or their preview.
    pub migrations: Vec<Migration>,
    /// The actors that move on demand, with their program and their number. A job must move the idle ones.
    pub postponed: Vec<(Address, ProgramId, u64)>,
    /// Effects that the user should know of.
    pub notes: Vec<String>,
    /// Risks that do not prevent the change.
    pub warnings: Vec<String>,
    namespace: Namespace,
    kind: RolloutKind,
    migrate: Option<MigrateRequest>,
    removed: Vec<String>,
    /// The instances that stay on reverted code without an attempt to move them: undeployed workers, and loops whose input
    /// the earlier code cannot read.
    left_behind: Vec<api::StrandedView>,
    origins: Vec<(String, Option<WorkerOrigin>)>,
    webhooks: Vec<ProjectWebhooks>,
    /// The version of the system state before anything was read for this change.
    checked_at: u64,
    /// The resulting release of each project. A dry run of a rollback has the current one.
    releases: BTreeMap<String, u64>,
    claim: Option<rollout::Claim>,
}

impl Deploy {
    /// Returns whether nothing is changed.
    #[must_use]
    pub fn is_dry_run(&self) -> bool {
        self.migrate.as_ref().is_some_and(|it| it.dry_run)
    }

    /// Returns the workers to activate, each with its program.
    fn names(&self) -> Vec<(String, ProgramId)> {
        let mut names = Vec::new();
        for each in &self.programs {
            names.extend(each.names().into_iter().map(|name| (name, each.id())));
        }
        names
    }

    fn targets(&self) -> Vec<Target> {
        let targets = self.programs.iter().map(|each| Target {
            program: Arc::new(each.program.clone()),
            names: each.names(),
            is_back: each.is_return,
        });
        targets.collect()
    }

    fn options(&self) -> Result<MigrationOptions, GatewayError> {
        MigrationOptions::parse(&self.migrate.clone().unwrap_or_default())
    }

    /// Returns whether the request asks to move running workflows.
    fn migrates(&self) -> bool {
        self.migrate.as_ref().is_some_and(|it| !it.follow)
    }

    /// A plain deploy moves no command tree, so the dry run of scripts that have nothing else previews a migration.
    fn preview_trees(&mut self) {
        let mut workers = self.programs.iter().flat_map(|it| it.program.workers());
        let has_async = workers.any(vm::WorkerDefinition::is_async);
        if let Some(migrate) = &mut self.migrate {
            migrate.follow &= has_async || !migrate.dry_run;
        }
    }

    fn reach<'a>(&self, options: &'a MigrationOptions) -> Reach<'a> {
        match self.kind {
            RolloutKind::Deploy if self.migrates() => Reach::Migrate(options),
            RolloutKind::Deploy => Reach::Deploy,
            RolloutKind::WorkerRollback | RolloutKind::ProjectRollback(_) => {
                Reach::Rollback(options)
            }
        }
    }
}

/// Returns whether a retry may succeed.
pub(crate) fn is_transient(error: &GatewayError) -> bool {
    matches!(error.problem().status, 429 | 503 | 504 | 507)
}

fn is_superseded(error: &GatewayError) -> bool {
    matches!(error, GatewayError::Refused(refusal) if refusal.code == cluster::codes::SUPERSEDED)
}

impl Deployment {
    /// Deploys scripts for `troupe dev`, and migrates the running instances if `migrates` is set.
    ///
    /// # Errors
    /// As for [`Deployment::apply`].
    pub async fn deploy(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        migrates: bool,
    ) -> Result<Deploy, GatewayError> {
        let request = Request {
            namespace: namespace.clone(),
            source: Source::Scripts(Box::new(scripts.clone())),
            migrate: migrates.then(MigrateRequest::default),
            client: None,
            key: None,
        };
        let deploy = self.apply(&request).await?;
        // Otherwise the node moves the remaining actors in the background, as after a crash.
        if deploy.postponed.is_empty() {
            self.finish(&deploy).await;
        }
        Ok(deploy)
    }

    /// Carries out or previews a deploy or rollback. The caller starts the jobs for [`Deploy::postponed`], and then calls
    /// [`Deployment::finish`].
    ///
    /// # Errors
    /// If a script does not compile or a check fails, in which case nothing changes, or if a group has no leader in time.
    pub async fn apply(&self, request: &Request) -> Result<Deploy, GatewayError> {
        let span = operation!("deploy", troupe.namespace = request.namespace.as_str());
        traced(span, Box::pin(self.apply_request(request))).await
    }

    async fn apply_request(&self, request: &Request) -> Result<Deploy, GatewayError> {
        let id = self.request_id(request)?;
        if let Some(repeated) = Box::pin(self.repeat_rollback(request, id)).await? {
            return Ok(repeated);
        }
        // A rollback must not be repeated: it would undo the change that came first, which the user has not seen.
        let mut retries = match request.source {
            Source::Scripts(_) => ATTEMPTS_MAX - 1,
            Source::Release { .. } | Source::Previous(_) => 0,
        };
        let (mut deploy, moves) = loop {
            match Box::pin(self.check_and_commit(request, id)).await {
                Err(error) if is_superseded(&error) && retries > 0 => retries -= 1,
                result => break result?,
            }
            self.catch_up().await?;
        };
        if !deploy.is_dry_run() {
            let options = deploy.options()?;
            let moving = Box::pin(self.finish_moves(&moves, deploy.reach(&options)));
            let followed = moving.await.map_err(|error| deploy.interrupted(error))?;
            deploy.migrations = followed.migrations;
            deploy.postponed = followed.postponed;
        }
        Box::pin(self.report(&mut deploy)).await;
        // `troupe dev` deploys whenever a file is saved, and nobody rolls that back.
        if matches!(&request.source, Source::Scripts(scripts) if scripts.requires_decisions)
            && !deploy.options()?.restart
        {
            deploy.report_unchanged(&self.gateway.system());
        }
        Ok(deploy)
    }

    async fn check_and_commit(
        &self,
        request: &Request,
        id: MessageId,
    ) -> Result<(Deploy, Moves), GatewayError> {
        let namespace = &request.namespace;
        let mut deploy = self.empty_change(namespace);
        deploy.migrate.clone_from(&request.migrate);
        let mut source: Option<&Scripts> = None;
        match &request.source {
            Source::Scripts(scripts) => {
                source = Some(&**scripts);
                Box::pin(self.select_scripts(&mut deploy, scripts)).await?;
            }
            Source::Release { project, to } => {
                self.select_release(&mut deploy, project.as_deref(), *to)
                    .await?;
            }
            Source::Previous(name) => self.select_previous(&mut deploy, name).await?,
        }
        let renames = Box::pin(self.rename_notes(namespace, &deploy.programs)).await;
        deploy.notes.extend(renames);
        let moves = Box::pin(self.plan_moves(namespace, deploy.targets())).await?;
        Box::pin(self.check_change(&mut deploy, &moves, source)).await?;
        if deploy.is_dry_run() {
            return Ok((deploy, moves));
        }
        self.gateway.await_upgrade().await?;
        let names = deploy.names();
        deploy.replaced = self.replaced(namespace, &names, &deploy.programs).await;
        if deploy.kind == RolloutKind::Deploy {
            let programs = deploy.programs.iter();
            try_join_all(programs.map(|each| self.install_unless_deployed(namespace, each)))
                .await?;
        }
        Box::pin(self.offer_moves(&moves)).await?;
        self.commit(&mut deploy, id, request.client.as_deref())
            .await?;
        tracing::info!(%namespace, workers = names.len(), "scripts deployed");
        Ok((deploy, moves))
    }

    fn empty_change(&self, namespace: &Namespace) -> Deploy {
        Deploy {
            namespace: namespace.clone(),
            checked_at: self.gateway.system().version,
            ..Deploy::default()
        }
    }

    async fn select_scripts(
        &self,
        deploy: &mut Deploy,
        scripts: &Scripts,
    ) -> Result<(), GatewayError> {
        if deploy.is_dry_run() {
            self.gateway.require_compiler_target()?;
        } else {
            self.gateway.await_deployable().await?;
        }
        deploy.programs = self.compiled(scripts).await?;
        self.check_supported(&deploy.programs)?;
        if !deploy.is_dry_run() {
            self.record_compared_secrets(&deploy.namespace, &deploy.programs)
                .await?;
        }
        deploy.preview_trees();
        Box::pin(self.check_replaced_keys(deploy, scripts)).await?;
        deploy.checked_at = self.await_earlier_rollouts(deploy).await;
        let namespace = &deploy.namespace;
        let reads = deploy
            .programs
            .iter()
            .map(|each| self.is_return(namespace, each));
        let returns = try_join_all(reads).await?;
        for (each, is_return) in deploy.programs.iter_mut().zip(returns) {
            each.is_return = is_return;
        }
        let programs = &deploy.programs;
        deploy.obsolete = self.review(namespace, scripts, programs).await?;
        deploy.removed = self.pruned(namespace, scripts, programs);
        let imported = self.import_warnings(namespace, scripts, programs);
        deploy.warnings.extend(imported);
        deploy.origins = self.changed_origins(namespace, scripts, programs, &deploy.removed);
        deploy.webhooks = self.declared_webhooks(namespace, programs);
        Ok(())
    }

    /// Deactivates a worker name. Running instances keep their program. Messages to the name are queued like requests
    /// to an absent service, until it is redeployed or they expire.
    ///
    /// # Errors
    /// If the worker is not deployed or a shard has no leader in time.
    pub async fn undeploy(
        &self,
        name: &Address,
        client: Option<&str>,
    ) -> Result<ProgramId, GatewayError> {
        let program = self.gateway.require_worker(name).await?;
        let mut deploy = self.empty_change(name.namespace());
        deploy.removed = vec![name.name().to_owned()];
        self.commit_unchecked(deploy, client).await?;
        Ok(program)
    }
}
