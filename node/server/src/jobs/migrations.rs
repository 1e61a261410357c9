//! Migration jobs. Repeating a migration completes it, so a checkpoint serves only to report progress.

use std::sync::atomic::Ordering;
use std::time::Duration;

use api::{Accept, MigrateRequest, MigrationView, StartMigration};
use cluster::system::{Job, JobStatus};
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};
use vm::Semantics;

use super::checkpoint::{Checkpoints, Progress, unless_cancelled};
use super::{Jobs, view};
use crate::deployment::{MigrationOptions, Moves, Reach, Target};
use crate::gateway::GatewayError;

const REPORT_EVERY: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    worker: String,
    program: String,
    options: MigrateRequest,
    /// Whether the program was not the deployed one, which makes the migration a rollback.
    is_rollback: bool,
}

impl Request {
    pub(super) fn is_dry_run(&self) -> bool {
        self.options.dry_run
    }
}

impl Jobs {
    /// Starts a migration to a version of a worker. Unless it is a dry run, that version is deployed first.
    ///
    /// # Errors
    /// If the request is invalid, the version is unknown, or a raft group has no leader in time.
    pub async fn start_migration(
        &self,
        namespace: &Namespace,
        start: StartMigration,
        client: Option<&str>,
    ) -> Result<MigrationView, GatewayError> {
        let name = self
            .gateway
            .address(namespace.as_str(), &start.worker, None)?;
        let mut options = MigrateRequest {
            follow: false,
            dry_run: start.dry_run,
            accept: start.accept,
            place: start.place,
            restart: start.restart,
        };
        if !self.gateway.supports(Semantics::checks_migrations) {
            // These waive checks that are not made yet, and the previous release could not read a job that has them.
            let later = [
                Accept::Requests,
                Accept::Values,
                Accept::History,
                Accept::Recompute,
            ];
            options.accept.retain(|check| !later.contains(check));
        }
        let parsed = MigrationOptions::parse(&options)?;
        let current = self.gateway.require_worker(&name).await?.to_string();
        let program = self
            .deployment
            .version(&name, start.program.as_ref().unwrap_or(&current))
            .await?;
        let request = Request {
            worker: name.name().to_owned(),
            program: program.hash().to_string(),
            is_rollback: program.hash().to_string() != current,
            options,
        };
        if !request.is_rollback && !parsed.restart {
            let moves = self.moves_of(&name, &request).await?;
            Box::pin(
                self.deployment
                    .rehearse_migration(namespace, &moves, &parsed),
            )
            .await?;
        }
        if request.is_rollback && !request.options.dry_run {
            let moves = self.moves_of(&name, &request).await?;
            self.deployment.offer_moves(&moves).await?;
            self.deployment.reactivate(&name, &program, client).await?;
        }
        let job = self
            .start(
                (namespace, client),
                &super::Request::Migration(request),
                None,
            )
            .await?;
        self.migration(namespace, &job.definition.id.to_string())
            .await
    }

    /// Starts the migration of the actors that a deploy has left to move on demand, and returns its id.
    ///
    /// # Errors
    /// If the system group has no leader in time.
    pub async fn finish_deploy(
        &self,
        name: &Address,
        program: cluster::ProgramId,
        client: Option<&str>,
    ) -> Result<String, GatewayError> {
        let request = super::Request::Migration(Request {
            worker: name.name().to_owned(),
            program: program.to_string(),
            options: MigrateRequest {
                follow: true,
                ..MigrateRequest::default()
            },
            is_rollback: false,
        });
        let job = self
            .start((name.namespace(), client), &request, None)
            .await?;
        Ok(job.definition.id.to_string())
    }

    /// Returns a migration.
    ///
    /// # Errors
    /// If the namespace has no such migration.
    pub async fn migration(
        &self,
        namespace: &Namespace,
        id: &str,
    ) -> Result<MigrationView, GatewayError> {
        let found = migration_view(&self.find(namespace, id).await?);
        found.ok_or_else(|| GatewayError::NotFound(format!("job `{id}` is not a migration")))
    }

    /// Returns the retained migrations of a namespace, newest first.
    #[must_use]
    pub fn migrations(&self, namespace: &Namespace) -> Vec<MigrationView> {
        self.list(namespace)
            .iter()
            .filter_map(migration_view)
            .collect()
    }

    async fn moves_of(&self, name: &Address, request: &Request) -> Result<Moves, GatewayError> {
        let target = Target {
            program: self.deployment.version(name, &request.program).await?,
            names: vec![request.worker.clone()],
            is_back: request.is_rollback,
        };
        self.deployment
            .plan_moves(name.namespace(), vec![target])
            .await
    }

    pub(super) async fn run_migration(
        &self,
        job: &Job,
        request: &Request,
        checkpoints: &mut Checkpoints<'_>,
    ) -> Result<(), GatewayError> {
        let name = Address::bare(job.definition.namespace.clone(), &request.worker)?;
        let mut moves = self.moves_of(&name, request).await?;
        let options = MigrationOptions::parse(&request.options)?;
        let reach = if request.options.follow {
            moves.retain_worker(&name);
            Reach::Actors
        } else {
            Reach::Migrate(&options)
        };
        let dry_run = request.options.dry_run;
        let moved_before = checkpoints.progress.succeeded;
        checkpoints.progress.total = (moves.workers() * self.gateway.shards().len()) as u64;
        let migrating = async {
            if dry_run {
                return self.deployment.preview_moves(&moves, reach).await;
            }
            let followed = self
                .deployment
                .finish_counting(&moves, reach, &options.progress)
                .await;
            followed.map(|followed| followed.migrations)
        };
        let mut migrating = Box::pin(unless_cancelled(&self.gateway, job, Box::pin(migrating)));
        let migrated = loop {
            if let Ok(result) = tokio::time::timeout(REPORT_EVERY, &mut migrating).await {
                break result.transpose();
            }
            checkpoints.progress.done = options.progress.shards.load(Ordering::Relaxed);
            checkpoints.progress.succeeded =
                moved_before + options.progress.moved.load(Ordering::Relaxed);
            checkpoints.save(JobStatus::Running, None).await?;
        };
        let progress = &mut checkpoints.progress;
        progress.succeeded = moved_before + options.progress.moved.load(Ordering::Relaxed);
        // A shard stops migrating once a later deploy has replaced the target.
        let current = self.gateway.serving(&name).await?.map(|id| id.to_string());
        let is_replaced = !dry_run && current.as_ref() != Some(&request.program);
        if is_replaced && request.options.follow {
            // That deploy moves the remaining actors.
            return Ok(());
        }
        let Some(migrated) = migrated? else {
            return Ok(());
        };
        progress.migrated = migrated.into_iter().map(Into::into).collect();
        progress.done = progress.total;
        if is_replaced {
            return Err(GatewayError::BadRequest(format!(
                "{name} was deployed again or undeployed during the migration; start a new migration"
            )));
        }
        Ok(())
    }
}

fn migration_view(job: &Job) -> Option<MigrationView> {
    let super::Request::Migration(request) = super::Request::of(job)? else {
        return None;
    };
    let progress = Progress::of(job);
    Some(MigrationView {
        job: view(job, &progress),
        worker: request.worker,
        program: request.program,
        dry_run: request.options.dry_run,
        restart: request.options.restart,
        shards: progress.total,
        shards_done: progress.done,
        moved: progress.succeeded,
        migrated: progress.migrated,
    })
}
