//! Migrates running instances to a new program: builds a plan for each old program and applies it in each shard.
//!
//! An instance moves only if a plan allows it. Repeating an interrupted migration completes it. `vm::migration` decides
//! where each run resumes.

mod checked;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cluster::codes;
use cluster::command::{Command, Migrate};
use cluster::message::ProgramId;
use cluster::outcome::{Migrated, Outcome};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use transport::{Address, Namespace, ShardId};
use vm::Program;
use vm::Semantics;
use vm::migration::{AcceptedRisks, ManualPair, Plan, PlanError, text_of};

use super::{Deployed, Deployment};
use crate::gateway::queries::PreviewMigration;
use crate::gateway::queries::migration_check::{BEGINNING, CheckedInstance, MigrationTarget};
use crate::gateway::queries::migration_preview::{MigrationPreview, PreviewPage};
use crate::gateway::{Delivery, GatewayError};
use crate::telemetry::{operation, traced};
use checked::CheckedMigration;

/// Options for a migration.
#[derive(Clone, Debug, Default)]
pub struct MigrationOptions {
    /// The overridden safety checks.
    pub accepted: AcceptedRisks,
    /// Manual mappings from wait locations and state names in the old script to those in the new one.
    pub pairs: Vec<ManualPair>,
    /// Whether to restart instances that cannot be migrated.
    pub restart: bool,
    /// Whether a dry run of an async worker checks only the first instances of each shard.
    pub is_sampled: bool,
    /// The counters that the migration advances.
    pub progress: Arc<MigrationProgress>,
}

/// The progress of a running migration.
#[derive(Debug, Default)]
pub struct MigrationProgress {
    /// The number of finished shards, summed over the workers.
    pub shards: AtomicU64,
    /// The number of migrated instances.
    pub moved: AtomicU64,
}

/// The result of migrating one worker's instances, or of a dry run.
#[derive(Clone, Debug, Default)]
pub struct Migration {
    /// The worker's name.
    pub name: String,
    /// The number of migrated instances.
    pub moved: u64,
    /// The number of instances restarted in the new program.
    pub restarted: u64,
    /// The remaining instances (all of them in a dry run), grouped by the line at which they wait.
    pub waits: Vec<WaitGroup>,
    /// The migrated instances whose past differs from the new code.
    pub warnings: Vec<WaitGroup>,
}

/// A group of instances that wait at the same line.
#[derive(Clone, Debug)]
pub struct WaitGroup {
    /// The predicted result of migrating these instances.
    pub preview: MigrationPreview,
    /// The text of the line at which they wait.
    pub text: String,
    /// A suggested script change, if they cannot be migrated.
    pub remedy: Option<String>,
}

/// The number of running instances by program.
type Counts = BTreeMap<ProgramId, u64>;

struct MigrationPath {
    old: Arc<Program>,
    plan: Plan,
}

type MigrationPaths = BTreeMap<ProgramId, MigrationPath>;

/// The number of shards read or migrated concurrently. More would take CPU from client requests.
const SHARDS: usize = 2;
const RESTARTS: usize = 16;

/// The result of scanning the running instances of a worker.
#[derive(Default)]
struct ScanResult {
    programs: Counts,
    previews: Vec<MigrationPreview>,
    warnings: Vec<MigrationPreview>,
    blocked: Vec<Address>,
    unstarted: Vec<Address>,
}

impl ScanResult {
    fn add(&mut self, other: ScanResult) {
        for (program, count) in other.programs {
            *self.programs.entry(program).or_default() += count;
        }
        let previews = other.previews.into_iter();
        previews.for_each(|one| one.add_to(&mut self.previews));
        other
            .warnings
            .into_iter()
            .for_each(|one| one.add_to(&mut self.warnings));
        self.blocked.extend(other.blocked);
        self.unstarted.extend(other.unstarted);
    }

    fn add_page(&mut self, page: PreviewPage) {
        self.add(ScanResult {
            programs: page.programs.into_iter().collect(),
            previews: page.previews,
            warnings: Vec::new(),
            blocked: page.blocked,
            unstarted: page.unstarted,
        });
    }

    /// Adds an instance that stays. Its address is kept only if it is going to be restarted.
    fn add_instance(&mut self, one: CheckedInstance, restarts: bool) {
        let mut page = PreviewPage::default();
        page.add(one);
        page.blocked.retain(|_| restarts);
        self.add_page(page);
    }
}

impl Deployment {
    /// Migrates the running instances of the deployed workers, or predicts the result if `dry_run` is set.
    ///
    /// # Errors
    /// If a shard has no leader in time. Instances that were already migrated stay migrated.
    pub async fn migrate(
        &self,
        namespace: &Namespace,
        deployed: &[Deployed],
        options: &MigrationOptions,
        dry_run: bool,
    ) -> Result<Vec<Migration>, GatewayError> {
        let mut migrations = Vec::new();
        for each in deployed {
            let workers = each.program.workers();
            let workers = workers.filter(|worker| !worker.options.reactive);
            let names = workers.map(|worker| Address::bare(namespace.clone(), &worker.name));
            let names = names.collect::<Result<Vec<Address>, _>>()?;
            let found = self.migrate_workers(&names, &each.program, options, dry_run);
            migrations.extend(found.await?);
        }
        Ok(migrations)
    }

    pub(crate) async fn migrate_workers(
        &self,
        names: &[Address],
        new: &Program,
        options: &MigrationOptions,
        dry_run: bool,
    ) -> Result<Vec<Migration>, GatewayError> {
        if !dry_run && !names.is_empty() {
            // Move queued starts to the new program too, which is safe because they have run no code. Otherwise,
            // children that keep spawning children would keep the old program in use forever.
            self.administration
                .redirect_starts(names, ProgramId(new.hash().0))
                .await?;
        }
        let mut migrations = Vec::new();
        for (earlier, name) in (0..).zip(names) {
            let shards = self.gateway.shards().len() as u64;
            options
                .progress
                .shards
                .store(earlier * shards, Ordering::Relaxed);
            let span = operation!("migration", troupe.worker = %name, troupe.dry_run = dry_run);
            let migrating = self.migrate_worker(name, new, options, dry_run);
            migrations.extend(traced(span, Box::pin(migrating)).await?);
        }
        Ok(migrations)
    }

    /// During an upgrade no async run can migrate, so all would be restarted, and would repeat their side effects.
    fn check_restart(
        &self,
        name: &Address,
        new: &Program,
        options: &MigrationOptions,
    ) -> Result<(), GatewayError> {
        let is_async = new
            .worker(name.name())
            .is_some_and(vm::WorkerDefinition::is_async);
        if options.restart && is_async && !self.gateway.supports(Semantics::checks_migrations) {
            let subject = format!("the migration of the async worker `{}`", name.name());
            return Err(self.gateway.needs_upgrade(&subject));
        }
        Ok(())
    }

    /// Counts the running instances of a worker by their other programs, and returns those that `new` replaces.
    pub(super) async fn older_programs(
        &self,
        name: &Address,
        new: &Program,
    ) -> Result<(Counts, Vec<(ProgramId, Arc<Program>)>), GatewayError> {
        let mut counts: Counts = self.count_instances(name).await?;
        counts.remove(&ProgramId(new.hash().0));
        let mut olds = Vec::new();
        for program in counts.keys() {
            let old = self.gateway.program(*program, name).await?;
            if is_earlier(&old, new) {
                olds.push((*program, old));
            }
        }
        Ok((counts, olds))
    }

    /// Gives each shard the plans with which it moves the runs of a workflow that call `upgrade()`, or the actors that
    /// receive a message.
    pub(super) async fn offer_upgrade(
        &self,
        name: &Address,
        new: &Program,
        is_wanted: fn(&Program) -> bool,
    ) -> Result<(), GatewayError> {
        let (options, mut plans) = (MigrationOptions::default(), Vec::new());
        for (id, old) in self
            .older_programs(name, new)
            .await?
            .1
            .iter()
            .filter(|(_, old)| is_wanted(old))
        {
            plans.push((
                *id,
                Bytes::from(plan(old, new, name.name(), &options)?.encode()),
            ));
        }
        for shard in self
            .gateway
            .shards()
            .into_iter()
            .filter(|_| !plans.is_empty())
        {
            let offer = Command::Migrate(Migrate {
                name: name.clone(),
                to: ProgramId(new.hash().0),
                plans: plans.clone(),
                after: Some(name.clone()),
            });
            if let Outcome::Rejected(refusal) = self.gateway.propose(shard, offer).await? {
                return Err(GatewayError::Refused(refusal));
            }
        }
        Ok(())
    }

    async fn migrate_worker(
        &self,
        name: &Address,
        new: &Program,
        options: &MigrationOptions,
        dry_run: bool,
    ) -> Result<Option<Migration>, GatewayError> {
        let (before, olds) = self.older_programs(name, new).await?;
        if olds.is_empty() {
            return Ok(None);
        }
        check_pairs(&olds, name.name(), &options.pairs)?;
        self.check_restart(name, new, options)?;
        let semantics = self.gateway.system().semantics;
        let paths = olds.into_iter().map(|(program, old)| {
            let plan = plan(&old, new, name.name(), options)?.for_semantics(semantics);
            Ok((program, MigrationPath { old, plan }))
        });
        let paths: MigrationPaths = paths.collect::<Result<_, GatewayError>>()?;
        let moved_before = options.progress.moved.load(Ordering::Relaxed);
        let found = self
            .follow_plans(name, new, &paths, options, dry_run)
            .await?;
        let count = |counts: &Counts| {
            paths
                .keys()
                .filter_map(|program| counts.get(program))
                .sum::<u64>()
        };
        let groups = |previews: Vec<MigrationPreview>| {
            previews
                .into_iter()
                .map(|preview| with_remedy(preview, &paths, new))
                .collect()
        };
        let mut migration = Migration {
            name: name.name().to_owned(),
            moved: if paths.values().any(|path| path.plan.has_checks()) {
                options.progress.moved.load(Ordering::Relaxed) - moved_before
            } else {
                count(&before).saturating_sub(count(&found.programs))
            },
            restarted: 0,
            waits: groups(found.previews),
            warnings: groups(found.warnings),
        };
        if !dry_run && !found.unstarted.is_empty() {
            migration.moved += self.restart_all(found.unstarted).await?;
            let begins = |wait: &WaitGroup| wait.preview.to.as_deref() == Ok(BEGINNING);
            migration.waits.retain(|wait| !begins(wait));
        }
        if options.restart && !dry_run {
            migration.restarted = self.restart_all(found.blocked).await?;
            migration.waits.retain(|wait| wait.preview.to.is_ok());
        }
        Ok(Some(migration))
    }

    /// Migrates the instances that can migrate, unless `dry_run` is set, and reports the others.
    async fn follow_plans(
        &self,
        name: &Address,
        new: &Program,
        paths: &MigrationPaths,
        options: &MigrationOptions,
        dry_run: bool,
    ) -> Result<ScanResult, GatewayError> {
        let plans = paths
            .iter()
            .map(|(program, path)| (*program, Bytes::from(path.plan.encode())));
        let by = &MigrationTarget {
            program: Bytes::from(new.encode()),
            plans: plans.collect(),
        };
        let (to, gateway) = (ProgramId(new.hash().0), &*self.gateway);
        let has_checks = paths.values().any(|path| path.plan.has_checks());
        // Command trees, classes between their handlers, and workflows in `upgrade()` follow the plan however busy they are.
        let is_planned = !has_checks
            || new
                .worker(name.name())
                .is_some_and(|worker| worker.class().is_some() || new.is_workflow(worker));
        let shards = stream::iter(gateway.shards()).map(|shard| {
            let migration = CheckedMigration {
                gateway,
                shard,
                name,
                to,
                by,
                options,
                dry_run,
            };
            self.follow_plans_in(migration, is_planned, has_checks)
                .boxed()
        });
        let parts: Vec<ScanResult> = shards.buffered(SHARDS).try_collect().await?;
        let mut all = ScanResult::default();
        parts.into_iter().for_each(|part| all.add(part));
        Ok(all)
    }

    async fn follow_plans_in(
        &self,
        migration: CheckedMigration<'_>,
        is_planned: bool,
        has_checks: bool,
    ) -> Result<ScanResult, GatewayError> {
        let CheckedMigration {
            shard,
            name,
            to,
            by,
            options,
            dry_run,
            ..
        } = migration;
        if is_planned && !dry_run {
            self.migrate_in(shard, name, to, &by.plans, &options.progress)
                .await?;
        }
        let found = if has_checks {
            migration.run().await
        } else {
            self.scan_migration_in(shard, name, Some(by)).await
        };
        options.progress.shards.fetch_add(1, Ordering::Relaxed);
        found
    }

    /// Restarts instances concurrently and returns how many were restarted.
    async fn restart_all(&self, instances: Vec<Address>) -> Result<u64, GatewayError> {
        let restarts = stream::iter(instances).map(|instance| async move {
            let delivery = Delivery::default();
            self.gateway.restart(&instance, &delivery).await
        });
        let mut restarted = restarts.buffer_unordered(RESTARTS);
        let mut count = 0;
        while let Some(done) = restarted.next().await {
            match done {
                Ok(()) => count += 1,
                // The instance ended in the meantime.
                Err(GatewayError::Refused(refusal)) if refusal.code == codes::ENDED => {}
                Err(error) => return Err(error),
            }
        }
        Ok(count)
    }

    /// Migrates the instances of one shard in batches.
    async fn migrate_in(
        &self,
        shard: ShardId,
        name: &Address,
        to: ProgramId,
        plans: &[(ProgramId, Bytes)],
        progress: &MigrationProgress,
    ) -> Result<(), GatewayError> {
        let mut after = None;
        loop {
            let command = Command::Migrate(Migrate {
                name: name.clone(),
                to,
                plans: plans.to_vec(),
                after,
            });
            // Mark the command as background work, which the shard's leader splits into slices and paces.
            let command = if self.gateway.supports(Semantics::schedules_fairly) {
                command.sliced()
            } else {
                command
            };
            match self.gateway.propose(shard, command).await? {
                Outcome::Migrated(Migrated { moved, next }) => {
                    progress.moved.fetch_add(moved, Ordering::Relaxed);
                    if next.is_none() {
                        return Ok(());
                    }
                    after = next;
                }
                Outcome::Rejected(refusal) => return Err(GatewayError::Refused(refusal)),
                other => panic!("unexpected outcome of a migration: {other:?}"),
            }
        }
    }

    /// Counts a worker's running instances by program.
    async fn count_instances(&self, name: &Address) -> Result<Counts, GatewayError> {
        let parts =
            stream::iter(self.gateway.shards()).map(|shard| self.count_instances_in(shard, name));
        let parts: Vec<ScanResult> = parts.buffered(SHARDS).try_collect().await?;
        let mut all = ScanResult::default();
        parts.into_iter().for_each(|part| all.add(part));
        Ok(all.programs)
    }

    async fn count_instances_in(
        &self,
        shard: ShardId,
        name: &Address,
    ) -> Result<ScanResult, GatewayError> {
        match self.stored_counts(shard, name).await? {
            Some(programs) => Ok(ScanResult {
                programs,
                ..ScanResult::default()
            }),
            None => self.scan_migration_in(shard, name, None).await,
        }
    }

    async fn scan_migration_in(
        &self,
        shard: ShardId,
        name: &Address,
        by: Option<&MigrationTarget>,
    ) -> Result<ScanResult, GatewayError> {
        let mut all = ScanResult::default();
        let mut after = None;
        loop {
            let moving = PreviewMigration {
                name: name.clone(),
                after,
                by: by.cloned(),
            };
            let page: PreviewPage = self.gateway.read(shard, moving).await?;
            let next = page.next.clone();
            all.add_page(page);
            match next {
                Some(last) => after = Some(last),
                None => return Ok(all),
            }
        }
    }
}

/// Returns whether `old` and `new` export a common worker, and so are versions of one script. Child workers do not
/// count, because unrelated scripts may use the same names for them.
fn is_earlier(old: &Program, new: &Program) -> bool {
    let mut served = new.workers().filter(|worker| worker.exported);
    served.any(|worker| old.worker(&worker.name).is_some_and(|old| old.exported))
}

/// Fails if a manual `OLD=NEW` mapping names a wait or state that none of the old programs has.
fn check_pairs(
    olds: &[(ProgramId, Arc<Program>)],
    worker: &str,
    pairs: &[ManualPair],
) -> Result<(), GatewayError> {
    // The same mappings are passed for every worker of the script, so a match in any worker counts.
    let has =
        |old: &Program, pair: &ManualPair| old.workers().any(|any| pair.is_in(old, &any.name));
    let is_unknown = |pair: &&ManualPair| !olds.iter().any(|(_, old)| has(old, pair));
    match pairs.iter().find(is_unknown) {
        None => Ok(()),
        Some(pair) => Err(GatewayError::BadRequest(format!(
            "mapping `{pair}` matches no wait or state in the programs of running {worker} instances; use \
             --dry-run to see where they wait"
        ))),
    }
}

fn plan(
    old: &Program,
    new: &Program,
    name: &str,
    options: &MigrationOptions,
) -> Result<Plan, GatewayError> {
    let plan = Plan::with_pairs(old, new, name, options.accepted, &options.pairs);
    plan.map_err(|error: PlanError| GatewayError::BadRequest(error.to_string()))
}

fn with_remedy(preview: MigrationPreview, paths: &MigrationPaths, new: &Program) -> WaitGroup {
    let path = paths.get(&preview.program);
    let remedy = path
        .zip(preview.to.as_ref().err())
        .and_then(|(path, why)| path.plan.remedy(&path.old, new, &preview.at, why));
    let text = path.map_or("", |path| text_of(&path.old, &preview.at));
    WaitGroup {
        text: text.to_owned(),
        remedy,
        preview,
    }
}
