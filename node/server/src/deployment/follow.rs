//! Lets running instances follow a deploy or a rollback: actors between two methods, and workflows in `upgrade()`.
//!
//! A change plans its moves, checks them, offers them to the shards, activates its programs, and finishes the moves.
//! The shards move the actors themselves, so the last step only visits the idle ones, and reports those that remain. If
//! there are many, a deploy checks a sample, and leaves the visits to a job.

mod decisions;
mod inputs;
mod rehearsal;
mod routes;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use cluster::ProgramId;
use futures::FutureExt;
use futures::future::try_join_all;
use transport::{Address, Namespace};
use vm::migration::{AFTER_HANDLER, AFTER_OVERLAP, AcceptedRisks};
use vm::{Program, Semantics};

use super::Deployment;
use super::concurrency::{WORKERS, concurrently};
use super::migrate::{Follower, Migration, MigrationOptions, MigrationProgress, WaitGroup};
use crate::gateway::{Activations, GatewayError};
use routes::PlannedRoute;

/// A program that a deploy or a rollback activates.
#[derive(Clone)]
pub struct Target {
    /// The program.
    pub program: Arc<Program>,
    /// The exported workers that get it.
    pub names: Vec<String>,
    /// Whether it returns to an earlier program.
    pub is_back: bool,
}

impl Target {
    /// Returns the target that activates all workers of a program.
    #[must_use]
    pub fn whole(program: Arc<Program>, is_back: bool) -> Target {
        let exported = program.workers().filter(|worker| worker.exported);
        let names = exported.map(|worker| worker.name.clone()).collect();
        Target {
            program,
            names,
            is_back,
        }
    }
}

/// The instances that move before a command returns.
#[derive(Clone, Copy)]
pub enum Reach<'a> {
    /// The idle actors, unless there are many.
    Deploy,
    /// All idle actors.
    Actors,
    /// All idle actors, and the other runs of the programs that are undone. With flags, also running methods.
    Rollback(&'a MigrationOptions),
    /// All instances, with a replay where that is necessary.
    Migrate(&'a MigrationOptions),
}

impl Reach<'_> {
    /// Returns the options with which a worker migrates in the middle of its work, if it does.
    fn migration_of(self, follower: &Follower) -> Option<MigrationOptions> {
        match self {
            Reach::Deploy | Reach::Actors => None,
            Reach::Migrate(options) => Some(options.clone()),
            Reach::Rollback(options) => {
                let accepted = AcceptedRisks {
                    back: false,
                    ..options.accepted
                };
                let has_flags = accepted != AcceptedRisks::default()
                    || options.restart
                    || !options.pairs.is_empty();
                (has_flags || !follower.is_actor()).then(|| MigrationOptions {
                    skips_earlier_programs: !follower.is_actor(),
                    ..options.clone()
                })
            }
        }
    }
}

/// The planned moves of the workers of a deploy or a rollback.
pub struct Moves(Vec<Move>);

impl Moves {
    /// Returns the number of workers.
    pub(crate) fn workers(&self) -> usize {
        self.0.len()
    }

    /// Leaves out all other workers.
    pub(crate) fn retain_worker(&mut self, name: &Address) {
        self.0.retain(|each| each.follower.name == *name);
    }
}

struct Move {
    follower: Follower,
    /// Whether the runs may call `upgrade()`.
    is_loop: bool,
    /// Present for an exported actor, since semantics version 7.
    route: Option<PlannedRoute>,
    /// The fields that the check has seen being set aside or returning. A shard does not report those.
    warnings: OnceLock<Vec<WaitGroup>>,
}

/// The result of moving the instances of a deploy.
#[derive(Default)]
pub struct Followed {
    /// The workers that had outdated instances.
    pub migrations: Vec<Migration>,
    /// The actors that move on demand, with their program and their number. A job must move the idle ones.
    pub postponed: Vec<(Address, ProgramId, u64)>,
}

fn calls_upgrade(program: &Program) -> bool {
    !compiler::upgrade_calls(program).is_empty()
}

/// Returns the workers of the targets and their children, without routes.
fn moves_of(namespace: &Namespace, targets: &[Target]) -> Result<Vec<Move>, GatewayError> {
    let mut activations = Activations::new();
    for Target { program, names, .. } in targets {
        activations.extend(names.iter().map(|name| (name.clone(), Arc::clone(program))));
    }
    let activations = Arc::new(activations);
    let mut moves = Vec::new();
    for target in targets {
        let program = &target.program;
        let has_loops = calls_upgrade(program);
        for worker in program.workers() {
            if worker.options.reactive || worker.exported && !target.names.contains(&worker.name) {
                continue;
            }
            let is_function = worker.is_async() && worker.class().is_none();
            moves.push(Move {
                follower: Follower {
                    name: Address::bare(namespace.clone(), &worker.name)?,
                    program: Arc::clone(program),
                    is_back: target.is_back,
                    activations: Arc::clone(&activations),
                },
                is_loop: has_loops && (program.is_workflow(worker) || is_function),
                route: None,
                warnings: OnceLock::new(),
            });
        }
    }
    Ok(moves)
}

/// Returns whether the check can move idle actors that their shard has not moved: work outside of methods needs a replay.
fn needs_replay(swept: &Migration) -> bool {
    let mut outcomes = swept.waits.iter().map(|group| &group.preview.to);
    outcomes.any(|to| {
        to.as_ref()
            .is_ok_and(|to| to != AFTER_HANDLER && to != AFTER_OVERLAP)
    })
}

impl Deployment {
    /// Plans how instances follow the targets, which need not be installed. Changes nothing.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn plan_moves(
        &self,
        namespace: &Namespace,
        targets: Vec<Target>,
    ) -> Result<Moves, GatewayError> {
        let candidates = moves_of(namespace, &targets)?.into_iter();
        let plans = concurrently(WORKERS, candidates.map(|each| self.plan_move(each).boxed()));
        Ok(Moves(plans.await?.into_iter().flatten().collect()))
    }

    /// Adds the route of an actor. Returns `None` for the imported copy of a worker that another program deploys.
    async fn plan_move(&self, mut each: Move) -> Result<Option<Move>, GatewayError> {
        let follower = &each.follower;
        let worker = follower.program.worker(follower.name.name());
        let is_exported = worker.is_some_and(|it| it.exported);
        if !is_exported
            && self
                .gateway
                .is_copy(&follower.name, &follower.program, &follower.activations)
                .await?
        {
            return Ok(None);
        }
        if is_exported && follower.is_actor() && self.gateway.supports(Semantics::routes_actors) {
            each.route = Some(self.plan_route(follower).await?);
        }
        Ok(Some(each))
    }

    /// Predicts the result of [`Deployment::finish_moves`].
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn preview_moves(
        &self,
        moves: &Moves,
        reach: Reach<'_>,
    ) -> Result<Vec<Migration>, GatewayError> {
        let mut previews = Vec::new();
        for each in &moves.0 {
            if let Some(options) = reach.migration_of(&each.follower) {
                previews.extend(self.migrate_worker(&each.follower, &options, true).await?);
            } else if each.follower.is_actor() {
                previews.extend(Box::pin(self.preview_actor(each, false)).await?);
            }
        }
        Ok(previews)
    }

    /// Fails if `--restart` would repeat the writes of a stored run, before the deploy changes anything.
    pub(super) async fn check_restarts(
        &self,
        moves: &Moves,
        options: &MigrationOptions,
    ) -> Result<(), GatewayError> {
        for Move { follower, .. } in &moves.0 {
            let (_, olds) = self.older_programs(follower).await?;
            if olds
                .iter()
                .any(|(_, old)| follower.needs_consent(old, options))
            {
                self.migrate_worker(follower, options, true).await?;
            }
        }
        Ok(())
    }

    async fn preview_actor(
        &self,
        each: &Move,
        may_sample: bool,
    ) -> Result<Option<Migration>, GatewayError> {
        let Some(route) = each.route.as_ref().filter(|route| !route.is_partial) else {
            return self
                .migrate_worker(&each.follower, &MigrationOptions::default(), true)
                .await;
        };
        let is_sampled = may_sample && route.allows_sample();
        let preview = self.check_route(&each.follower, route, is_sampled).await?;
        each.warnings.get_or_init(|| {
            let movable = preview
                .waits
                .iter()
                .filter(|group| group.preview.to.is_ok());
            let noted = movable.filter(|group| {
                group
                    .preview
                    .differences
                    .iter()
                    .any(|it| it.kind.is_about_fields())
            });
            noted.cloned().collect()
        });
        Ok(Some(preview).filter(|it| !it.waits.is_empty()))
    }

    /// Gives the shards the routes of the actors. They have no effect until their programs are activated.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn offer_moves(&self, moves: &Moves) -> Result<(), GatewayError> {
        let mut offers = Vec::new();
        for each in &moves.0 {
            if let Some(route) = &each.route {
                offers.push(self.offer_route(&each.follower, route, true));
            }
        }
        try_join_all(offers).await.map(drop)
    }

    /// Moves instances to the programs that have been activated. It may be repeated.
    ///
    /// # Errors
    /// If a shard has no leader in time, or a later deploy has replaced a program.
    pub async fn finish_moves(
        &self,
        moves: &Moves,
        reach: Reach<'_>,
    ) -> Result<Followed, GatewayError> {
        self.finish_counting(moves, reach, &MigrationProgress::default())
            .await
    }

    /// Like [`Deployment::finish_moves`], for a job that reports its progress.
    pub(crate) async fn finish_counting(
        &self,
        moves: &Moves,
        reach: Reach<'_>,
        progress: &MigrationProgress,
    ) -> Result<Followed, GatewayError> {
        // The offers come first, so that no instance waits for the visits to those of another worker.
        let routes = Box::pin(self.renew_offers(moves, reach)).await?;
        let mut parts = Vec::new();
        for (index, route) in routes.into_iter().enumerate() {
            let shards_done = (index * self.gateway.shards().len()) as u64;
            let part = self.finish_move(&moves.0[index], route, reach, progress, shards_done);
            parts.push(part.boxed());
        }
        // The others may visit any number of instances, and their counters of progress describe one worker at a time.
        let limit = if matches!(reach, Reach::Deploy) {
            WORKERS
        } else {
            1
        };
        let mut followed = Followed::default();
        for part in concurrently(limit, parts).await? {
            followed.migrations.extend(part.migrations);
            followed.postponed.extend(part.postponed);
        }
        Ok(followed)
    }

    /// Moves the instances of one worker. `shards_done` is the progress that the earlier workers account for.
    async fn finish_move(
        &self,
        each: &Move,
        route: Option<PlannedRoute>,
        reach: Reach<'_>,
        progress: &MigrationProgress,
        shards_done: u64,
    ) -> Result<Followed, GatewayError> {
        let plain = MigrationOptions::default();
        let follower = &each.follower;
        progress.shards.store(shards_done, Ordering::Relaxed);
        let mut followed = Followed::default();
        let mut report = None;
        let mut needs_migration = follower.is_actor();
        if let Some((before, route)) = each.route.as_ref().zip(route) {
            let instances = before.instances().max(route.instances());
            if matches!(reach, Reach::Deploy) && before.is_postponable() {
                let name = follower.name.clone();
                followed
                    .postponed
                    .push((name, follower.program_id(), instances));
                return Ok(followed);
            }
            needs_migration = route.is_partial;
            let mut swept = Box::pin(self.sweep_route(follower, route, progress)).await?;
            needs_migration |= needs_replay(&swept);
            swept.moved = instances.saturating_sub(swept.remaining());
            swept.warnings = each.warnings.get().cloned().unwrap_or_default();
            report = (instances > 0).then_some(swept);
        }
        let options = reach.migration_of(follower);
        if let Some(options) = options.as_ref().or(needs_migration.then_some(&plain)) {
            progress.shards.store(shards_done, Ordering::Relaxed);
            let migrated = self.migrate_worker(follower, options, false).await?;
            report = match report {
                Some(swept) => Some(swept.followed_by(migrated.unwrap_or_default())),
                None => migrated,
            };
        } else if follower.is_back && !follower.is_actor() {
            Box::pin(self.move_queued_runs(follower)).await?;
        }
        followed.migrations.extend(report);
        Ok(followed)
    }

    async fn renew_offer(&self, each: &Move) -> Result<Option<PlannedRoute>, GatewayError> {
        let follower = &each.follower;
        if each.route.is_some() {
            let current = self.plan_route(follower).await?;
            self.offer_route(follower, &current, false).await?;
            return Ok(Some(current));
        }
        if follower.is_actor() {
            self.offer_upgrade(follower, |old| {
                old.rules_of(follower.name.name()).has_workflows()
            })
            .await?;
        } else if each.is_loop {
            self.offer_upgrade(follower, calls_upgrade).await?;
        }
        Ok(None)
    }

    /// Makes the offers that follow the activation, and returns the current route of each move. A route changes only if
    /// a concurrent deploy has given instances another program.
    async fn renew_offers(
        &self,
        moves: &Moves,
        reach: Reach<'_>,
    ) -> Result<Vec<Option<PlannedRoute>>, GatewayError> {
        let offers = concurrently(
            WORKERS,
            moves.0.iter().map(|each| self.renew_offer(each).boxed()),
        );
        let routes = offers.await?;
        let mut redirected = BTreeMap::<ProgramId, Vec<Address>>::new();
        for each in &moves.0 {
            let follower = &each.follower;
            let migrates = match &each.route {
                Some(route) => route.is_partial,
                None => {
                    follower.is_back
                        || follower.is_actor()
                        || reach.migration_of(follower).is_some()
                }
            };
            if migrates {
                redirected
                    .entry(follower.program_id())
                    .or_default()
                    .push(follower.name.clone());
            }
        }
        // Queued starts move too, which is safe because they have run no code. Otherwise, children that keep spawning
        // children would keep the old program in use forever.
        for (program, names) in redirected {
            self.administration.redirect_starts(&names, program).await?;
        }
        Ok(routes)
    }
}
