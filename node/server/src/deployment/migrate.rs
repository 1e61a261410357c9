//! Migrates running instances to a new program: builds a plan for each old program and applies it in each shard.
//!
//! An instance moves only if a plan allows it. Repeating an interrupted migration completes it. `vm::migration` decides
//! where each run resumes.

mod checked;
mod queued;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cluster::codes;
use cluster::command::{Command, Migrate};
use cluster::message::ProgramId;
use cluster::outcome::{Migrated, Outcome};
use futures::future::try_join_all;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use transport::{Address, ShardId};
use vm::Program;
use vm::Semantics;
use vm::migration::{
    AFTER_HANDLER, AFTER_OVERLAP, AcceptedRisks, ManualPair, source_remedy, text_of,
};

use super::Deployment;
use crate::gateway::queries::PreviewMigration;
use crate::gateway::queries::migration_check::{BEGINNING, CheckedInstance, MigrationTarget};
use crate::gateway::queries::migration_preview::{MigrationPreview, PreviewPage};
use crate::gateway::{Activations, Delivery, GatewayError, MigrationPath};
use crate::inspection::Inspection;
use crate::stored::porting;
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
    /// Whether to leave the runs whose program is older than the one that a rollback restores.
    pub skips_earlier_programs: bool,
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
    /// Its name in the new program, if it has been renamed.
    pub present_name: Option<String>,
    /// Whether it is an actor.
    pub is_actor: bool,
    /// The number of migrated instances.
    pub moved: u64,
    /// The number of instances restarted in the new program.
    pub restarted: u64,
    /// The remaining instances (all of them in a dry run), grouped by the line at which they wait.
    pub waits: Vec<WaitGroup>,
    /// The migrated instances whose past differs from the new code.
    pub warnings: Vec<WaitGroup>,
}

impl Migration {
    /// Returns the groups with one outcome, such as [`AFTER_HANDLER`].
    pub(super) fn waiting_until(
        &self,
        outcome: &'static str,
    ) -> impl Iterator<Item = &MigrationPreview> {
        let previews = self.waits.iter().map(|group| &group.preview);
        previews.filter(move |it| it.to.as_deref() == Ok(outcome))
    }

    pub(super) fn shown_name(&self) -> &str {
        self.present_name.as_deref().unwrap_or(&self.name)
    }

    pub(super) fn remaining(&self) -> u64 {
        self.waits.iter().map(|group| group.preview.instances).sum()
    }

    /// Adds the result of a migration of the remaining instances.
    pub(super) fn followed_by(mut self, mut later: Migration) -> Migration {
        // Only the check of a route distinguishes `concurrent` methods.
        for known in self.waiting_until(AFTER_OVERLAP) {
            for WaitGroup { preview, .. } in &mut later.waits {
                if (preview.program, &preview.at) == (known.program, &known.at)
                    && preview.to.as_deref() == Ok(AFTER_HANDLER)
                {
                    preview.to.clone_from(&known.to);
                }
            }
        }
        self.moved += later.moved;
        self.restarted += later.restarted;
        self.waits = later.waits;
        self.warnings.extend(later.warnings);
        self
    }
}

/// A worker whose instances are to move to a program.
pub(super) struct Follower {
    pub(super) name: Address,
    pub(super) program: Arc<Program>,
    /// Whether that is an earlier program.
    pub(super) is_back: bool,
    /// All names that the same change activates.
    pub(super) activations: Arc<Activations>,
}

impl Follower {
    pub(super) fn program_id(&self) -> ProgramId {
        ProgramId(self.program.hash().0)
    }

    pub(super) fn present_name(&self) -> Option<String> {
        let present = self.program.worker(self.name.name())?.present_name();
        (present != self.name.name()).then(|| present.to_owned())
    }

    /// Returns whether the runs of `old` that cannot migrate may only be restarted if they have written nothing.
    pub(super) fn needs_consent(&self, old: &Program, options: &MigrationOptions) -> bool {
        options.restart
            && !options.accepted.keys
            && porting::restarts_under_new_rules(old, &self.program, self.name.name())
    }

    pub(super) fn is_actor(&self) -> bool {
        defines_actor(&self.program, self.name.name())
    }
}

pub(super) fn defines_actor(program: &Program, worker: &str) -> bool {
    program.rules_of(worker).has_workflows()
        && program
            .worker(worker)
            .is_some_and(|it| !program.is_workflow(it))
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
pub(super) type Counts = BTreeMap<ProgramId, u64>;

pub(super) type MigrationPaths = BTreeMap<ProgramId, MigrationPath>;

/// The number of shards read or migrated concurrently. More would take CPU from client requests.
pub(super) const SHARDS: usize = 2;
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
    /// Migrates the running instances of a worker, or predicts the result if `dry_run` is set.
    pub(super) async fn migrate_worker(
        &self,
        follower: &Follower,
        options: &MigrationOptions,
        dry_run: bool,
    ) -> Result<Option<Migration>, GatewayError> {
        let name = &follower.name;
        let span = operation!("migration", troupe.worker = %name, troupe.dry_run = dry_run);
        traced(
            span,
            Box::pin(self.migrate_instances(follower, options, dry_run)),
        )
        .await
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

    /// Returns a program if its instances of the worker are to move.
    pub(super) async fn predecessor(
        &self,
        follower: &Follower,
        id: ProgramId,
    ) -> Result<Option<Arc<Program>>, GatewayError> {
        if id == follower.program_id() {
            return Ok(None);
        }
        let old = self.gateway.program(id, &follower.name).await?;
        let successor = self
            .gateway
            .successor(&follower.name, &old, &follower.activations)
            .await?;
        Ok(successor
            .is_some_and(|it| it.hash() == follower.program.hash())
            .then_some(old))
    }

    /// Counts the running instances of a worker by program, and returns the programs from which they are to move.
    pub(super) async fn older_programs(
        &self,
        follower: &Follower,
    ) -> Result<(Counts, Vec<(ProgramId, Arc<Program>)>), GatewayError> {
        let counts = self.count_instances(&follower.name).await?;
        let mut olds = Vec::new();
        for id in counts.keys() {
            olds.extend(self.predecessor(follower, *id).await?.map(|old| (*id, old)));
        }
        Ok((counts, olds))
    }

    pub(super) async fn plan_path(
        &self,
        follower: &Follower,
        old: &Arc<Program>,
        options: &MigrationOptions,
    ) -> Result<MigrationPath, GatewayError> {
        let Follower { name, program, .. } = follower;
        let accepted = AcceptedRisks {
            back: follower.is_back,
            ..options.accepted
        };
        self.gateway
            .plan_migration(name, old, program, accepted, &options.pairs)
            .await
    }

    /// Gives each shard the plans with which it moves the runs that call `upgrade()`, or the actors that have no route.
    pub(super) async fn offer_upgrade(
        &self,
        follower: &Follower,
        is_wanted: impl Fn(&Program) -> bool,
    ) -> Result<(), GatewayError> {
        let options = MigrationOptions::default();
        let mut plans = Vec::new();
        let (_, olds) = self.older_programs(follower).await?;
        for (id, old) in olds {
            if is_wanted(&old) {
                plans.push((id, self.plan_path(follower, &old, &options).await?.encoded));
            }
        }
        if plans.is_empty() {
            return Ok(());
        }
        let offer = Command::Migrate(Migrate {
            name: follower.name.clone(),
            to: follower.program_id(),
            plans,
            after: Some(follower.name.clone()),
        });
        self.propose_everywhere(&offer).await
    }

    async fn migrate_instances(
        &self,
        follower: &Follower,
        options: &MigrationOptions,
        dry_run: bool,
    ) -> Result<Option<Migration>, GatewayError> {
        let name = &follower.name;
        let new = &*follower.program;
        let (before, mut olds) = self.older_programs(follower).await?;
        if options.skips_earlier_programs {
            let lineage = self.gateway.lineage(name, new).await?;
            olds.retain(|(id, _)| !lineage.precedes_target(*id));
        }
        if olds.is_empty() {
            return Ok(None);
        }
        check_pairs(&olds, name.name(), &options.pairs)?;
        self.check_restart(name, new, options)?;
        let mut paths = MigrationPaths::new();
        for (id, old) in olds {
            paths.insert(id, self.plan_path(follower, &old, options).await?);
        }
        let moved_before = options.progress.moved.load(Ordering::Relaxed);
        let found = self
            .follow_plans(name, new, &paths, options, dry_run)
            .await?;
        if paths
            .values()
            .any(|path| follower.needs_consent(&path.old, options))
        {
            self.check_repeated_writes(&found.blocked, new).await?;
        }
        let count = |counts: &Counts| {
            paths
                .keys()
                .filter_map(|program| counts.get(program))
                .sum::<u64>()
        };
        let groups = |previews: Vec<MigrationPreview>| {
            previews
                .into_iter()
                .map(|preview| with_remedy(preview, &paths, follower))
                .collect()
        };
        let mut migration = Migration {
            name: name.name().to_owned(),
            present_name: follower.present_name(),
            is_actor: follower.is_actor(),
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
            .map(|(program, path)| (*program, path.encoded.clone()));
        let by = &MigrationTarget {
            program: new.cached_encoding(),
            plans: plans.collect(),
        };
        let to = ProgramId(new.hash().0);
        let gateway = &*self.gateway;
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

    async fn check_repeated_writes(
        &self,
        instances: &[Address],
        new: &Program,
    ) -> Result<(), GatewayError> {
        let inspection = Inspection::new(Arc::clone(&self.gateway));
        for instance in instances {
            inspection
                .check_restart_on(instance, new, "run `troupe migrate NAME --restart --accept keys` after a deploy without `--restart`")
                .await?;
        }
        Ok(())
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

    /// Migrates the instances of one shard in batches. Without plans, its actors follow their route.
    pub(super) async fn migrate_in(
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
    pub(super) async fn count_instances(&self, name: &Address) -> Result<Counts, GatewayError> {
        let parts = self.count_by_shard(name).await?;
        let mut all = Counts::new();
        for (program, count) in parts.into_iter().flat_map(|(_, counts)| counts) {
            *all.entry(program).or_default() += count;
        }
        Ok(all)
    }

    pub(super) async fn count_by_shard(
        &self,
        name: &Address,
    ) -> Result<Vec<(ShardId, Counts)>, GatewayError> {
        let shards = self.gateway.shards();
        let reads = shards
            .clone()
            .into_iter()
            .map(|shard| self.stored_counts(shard, name));
        let stored = try_join_all(reads).await?;
        let mut parts = Vec::new();
        for (shard, stored) in shards.into_iter().zip(stored) {
            let counts = match stored {
                Some(counts) => counts,
                None => self.scan_migration_in(shard, name, None).await?.programs,
            };
            parts.push((shard, counts));
        }
        Ok(parts)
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

pub(super) fn with_remedy(
    preview: MigrationPreview,
    paths: &MigrationPaths,
    follower: &Follower,
) -> WaitGroup {
    let path = paths.get(&preview.program);
    let remedy = match &preview.to {
        Err(why) if follower.is_actor() && !follower.is_back => Some(source_remedy(why).to_owned()),
        Err(why) => path.and_then(|path| {
            path.plan
                .remedy(&path.old, &follower.program, &preview.at, why)
        }),
        Ok(_) => preview.handler_obstacle.clone(),
    };
    let text = path.map_or("", |path| text_of(&path.old, &preview.at));
    WaitGroup {
        text: text.to_owned(),
        remedy,
        preview,
    }
}
