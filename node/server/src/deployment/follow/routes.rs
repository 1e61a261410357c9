//! Plans and checks the route of an actor, gives it to the shards, and has them visit the idle instances.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use cluster::ProgramId;
use cluster::command::{Command, Hop, Offer, Route};
use futures::FutureExt;
use futures::future::{try_join, try_join_all};
use transport::ShardId;
use vm::Program;
use vm::migration::AcceptedRisks;

use crate::deployment::Deployment;
use crate::deployment::concurrency::{PLANS, concurrently};
use crate::deployment::migrate::{
    Counts, Follower, Migration, MigrationPaths, MigrationProgress, SHARDS, defines_actor,
    with_remedy,
};
use crate::gateway::queries::migration_check::PAGE;
use crate::gateway::queries::{ActiveRoute, CheckRoute};
use crate::gateway::{GatewayError, MigrationPath, MigrationPreview};

/// The number of an actor's instances that a deploy checks and moves before it returns. That takes about a second.
const IMMEDIATE_MAX: u64 = 2_000;
/// The number of instances that a deploy checks if there are more.
const SAMPLE: usize = 512;

/// The route of an actor, with the facts from which it was planned.
pub(super) struct PlannedRoute {
    route: Route,
    /// The direct plan from each program.
    paths: MigrationPaths,
    /// The number of outdated instances in the shards that have some.
    outdated: BTreeMap<ShardId, u64>,
    /// Whether every shard already follows a route from these programs.
    pub(super) is_active: bool,
    /// Whether some instances are no actors yet, and need a migration instead.
    pub(super) is_partial: bool,
    /// Whether this deploy changes the meaning of fields, which can fail for any instance.
    converts: bool,
    /// Whether this deploy removes a method, which the schedule of any instance may call.
    removes_method: bool,
}

impl PlannedRoute {
    pub(super) fn route(&self) -> &Route {
        &self.route
    }

    pub(super) fn instances(&self) -> u64 {
        self.outdated.values().sum()
    }

    /// Returns whether the deploy may return before the idle instances have moved.
    pub(super) fn is_postponable(&self) -> bool {
        self.instances() > IMMEDIATE_MAX && !self.converts && !self.is_partial
    }

    pub(super) fn allows_sample(&self) -> bool {
        self.is_postponable() && !self.removes_method
    }

    fn count_outdated(&mut self, counts: &[(ShardId, Counts)]) {
        for (shard, counts) in counts {
            let count: u64 = self.paths.keys().filter_map(|id| counts.get(id)).sum();
            self.outdated.extend((count > 0).then_some((*shard, count)));
        }
    }
}

/// How the instances of one program reach the target.
enum SourcePlan {
    /// They already run it, or follow another program.
    Unrelated,
    /// They are no actors, and need a migration.
    NoActor,
    /// They can take this plan.
    Direct(Box<MigrationPath>),
}

fn converts_fields(old: &Program, follower: &Follower) -> bool {
    let name = follower.name.name();
    let both = old.worker(name).zip(follower.program.worker(name));
    both.is_none_or(|(old, new)| !new.has_field_options_of(old))
}

fn removes_method(old: &Program, follower: &Follower) -> bool {
    let [old, new] = [old, &*follower.program].map(|it| it.worker(follower.name.name())?.class());
    old.zip(new)
        .is_some_and(|(old, new)| old.handlers.iter().any(|it| !new.handlers.contains(it)))
}

/// Returns the hop of the `active` route that an instance of `from` must still take on its way to `to`.
///
/// The source of a conversion describes only the step from the previous deploy, so an instance that has missed deploys
/// takes them in order. It skips those that convert nothing, and those that a rollback undoes.
fn pending_hop(
    active: &Route,
    from: ProgramId,
    to: ProgramId,
    is_back: bool,
    converts: bool,
) -> Option<&Hop> {
    let first = active.hop_from(from)?;
    let way = std::iter::successors(Some(first), |hop| active.hop_from(hop.to));
    let way: Vec<&Hop> = way.take(active.hops.len()).collect();
    let is_needed = way.iter().any(|hop| hop.to == to)
        || !is_back && (converts || way.iter().any(|hop| hop.converts));
    is_needed.then_some(first)
}

impl Deployment {
    /// Plans the route from the programs of an actor's instances, and from the deployed one, in which further instances
    /// start until the activation.
    pub(super) async fn plan_route(
        &self,
        follower: &Follower,
    ) -> Result<PlannedRoute, GatewayError> {
        let name = &follower.name;
        let to = follower.program_id();
        let shards = self.gateway.shards().into_iter();
        let reads = shards.map(|shard| self.gateway.read(shard, ActiveRoute(name.clone())));
        let (routes, counts) = try_join(try_join_all(reads), self.count_by_shard(name)).await?;
        let active = routes
            .iter()
            .flatten()
            .max_by_key(|it| (it.to == to, it.hops.len()));
        let mut planned = PlannedRoute {
            route: Route {
                to,
                hops: Vec::new(),
            },
            paths: MigrationPaths::new(),
            outdated: BTreeMap::new(),
            is_active: false,
            is_partial: false,
            converts: follower.is_back,
            removes_method: false,
        };
        let mut sources: BTreeSet<ProgramId> = routes.iter().flatten().map(|it| it.to).collect();
        sources.remove(&to);
        for id in &sources {
            let deployed = self.gateway.program(*id, name).await?;
            planned.converts |= converts_fields(&deployed, follower);
            planned.removes_method |= removes_method(&deployed, follower);
        }
        sources.extend(counts.iter().flat_map(|(_, counts)| counts.keys()));
        self.plan_hops(&mut planned, follower, active, sources)
            .await?;
        planned.count_outdated(&counts);
        planned.is_active = routes.iter().all(|it| covers(it.as_ref(), &planned.route));
        Ok(planned)
    }

    /// Adds the hops from the sources, and from the programs to which their pending hops lead.
    async fn plan_hops(
        &self,
        planned: &mut PlannedRoute,
        follower: &Follower,
        active: Option<&Route>,
        mut sources: BTreeSet<ProgramId>,
    ) -> Result<(), GatewayError> {
        let to = follower.program_id();
        let mut seen = sources.clone();
        while !sources.is_empty() {
            let mut pending_hops = Vec::new();
            let mut parts = Vec::new();
            for from in std::mem::take(&mut sources) {
                let pending = active
                    .and_then(|it| pending_hop(it, from, to, follower.is_back, planned.converts));
                let is_back =
                    follower.is_back || pending.is_some_and(|hop| hop.to == to && hop.is_back);
                pending_hops.push(pending.filter(|hop| hop.to != to));
                parts.push(self.plan_source(follower, from, is_back).boxed());
            }
            let results = concurrently(PLANS, parts).await?;
            for (source, pending) in results.into_iter().zip(pending_hops) {
                planned.is_partial |= matches!(source, SourcePlan::NoActor);
                let SourcePlan::Direct(path) = source else {
                    continue;
                };
                if let Some(hop) = pending {
                    planned.route.hops.push(hop.clone());
                    sources.extend(seen.insert(hop.to).then_some(hop.to));
                }
                // If the pending hop fails for an instance, the direct one lets this deploy correct it.
                let direct = direct_hop(&path, follower);
                planned.paths.insert(direct.from, *path);
                planned.route.hops.push(direct);
            }
        }
        Ok(())
    }

    async fn plan_source(
        &self,
        follower: &Follower,
        from: ProgramId,
        is_back: bool,
    ) -> Result<SourcePlan, GatewayError> {
        let Follower { name, program, .. } = follower;
        let Some(old) = self.predecessor(follower, from).await? else {
            return Ok(SourcePlan::Unrelated);
        };
        if !defines_actor(&old, name.name()) {
            return Ok(SourcePlan::NoActor);
        }
        let accepted = AcceptedRisks {
            back: is_back,
            ..AcceptedRisks::default()
        };
        let path = self
            .gateway
            .plan_migration(name, &old, program, accepted, &[]);
        Ok(SourcePlan::Direct(Box::new(path.await?)))
    }

    pub(super) async fn offer_route(
        &self,
        follower: &Follower,
        planned: &PlannedRoute,
        precedes_activation: bool,
    ) -> Result<(), GatewayError> {
        if planned.is_active || planned.route.hops.is_empty() {
            return Ok(());
        }
        let offer = Command::Offer(Offer {
            name: follower.name.clone(),
            route: planned.route.clone(),
            precedes_activation,
        });
        match self.propose_everywhere(&offer).await {
            // A shard's leader logs the version in the background, which this deploy may overtake.
            Err(GatewayError::Refused(refusal)) if refusal.code == cluster::codes::SEMANTICS => {
                let upgrade = Command::SetSemantics(self.gateway.system().semantics);
                self.propose_everywhere(&upgrade).await?;
                self.propose_everywhere(&offer).await
            }
            done => done,
        }
    }

    /// Predicts where the route takes the outdated instances.
    pub(super) async fn check_route(
        &self,
        follower: &Follower,
        planned: &PlannedRoute,
        is_sampled: bool,
    ) -> Result<Migration, GatewayError> {
        let shards: Vec<ShardId> = planned.outdated.keys().copied().collect();
        let sample = is_sampled.then(|| SAMPLE.div_ceil(shards.len().max(1)));
        // The work for a sample is small, however many shards share it.
        let limit = if is_sampled { shards.len() } else { SHARDS };
        let mut checks = Vec::new();
        for shard in shards {
            checks.push(
                self.check_route_in(shard, follower, &planned.route, sample)
                    .boxed(),
            );
        }
        let parts = concurrently(limit, checks).await?;
        let mut previews = Vec::new();
        for preview in parts.into_iter().flatten() {
            preview.add_to(&mut previews);
        }
        let groups = previews
            .into_iter()
            .map(|it| with_remedy(it, &planned.paths, follower));
        Ok(Migration {
            name: follower.name.name().to_owned(),
            present_name: follower.present_name(),
            is_actor: true,
            waits: groups.collect(),
            ..Migration::default()
        })
    }

    async fn check_route_in(
        &self,
        shard: ShardId,
        follower: &Follower,
        route: &Route,
        sample: Option<usize>,
    ) -> Result<Vec<MigrationPreview>, GatewayError> {
        let mut previews = Vec::new();
        let mut checked = 0;
        let mut after = None;
        loop {
            let query = CheckRoute {
                name: follower.name.clone(),
                after,
                limit: sample.unwrap_or(PAGE).min(PAGE),
                route: route.clone(),
                program: follower.program.cached_encoding(),
            };
            let page = self.gateway.read(shard, query).await?;
            checked += page.instances.len();
            for instance in page.instances {
                MigrationPreview::from(instance).add_to(&mut previews);
            }
            after = page.next;
            if after.is_none() || sample.is_some_and(|sample| checked >= sample) {
                return Ok(previews);
            }
        }
    }

    /// Has the shards move their idle instances, and reports those that remain.
    pub(super) async fn sweep_route(
        &self,
        follower: &Follower,
        mut planned: PlannedRoute,
        progress: &MigrationProgress,
    ) -> Result<Migration, GatewayError> {
        let mut sweeps = Vec::new();
        for shard in std::mem::take(&mut planned.outdated).into_keys() {
            let sweep = async move {
                self.sweep_route_in(shard, follower, progress).await?;
                self.gateway.await_conversions(shard, &follower.name).await
            };
            sweeps.push(sweep.boxed());
        }
        if !sweeps.is_empty() {
            concurrently(SHARDS, sweeps).await?;
            planned.count_outdated(&self.count_by_shard(&follower.name).await?);
        }
        self.check_route(follower, &planned, false).await
    }

    async fn sweep_route_in(
        &self,
        shard: ShardId,
        follower: &Follower,
        progress: &MigrationProgress,
    ) -> Result<(), GatewayError> {
        self.migrate_in(shard, &follower.name, follower.program_id(), &[], progress)
            .await?;
        progress.shards.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}

fn direct_hop(path: &MigrationPath, follower: &Follower) -> Hop {
    Hop {
        from: ProgramId(path.old.hash().0),
        to: follower.program_id(),
        is_back: path.is_back,
        converts: path.is_back || converts_fields(&path.old, follower),
        plan: path.encoded.clone(),
    }
}

/// Returns whether a shard's route has all the hops of `needed`.
fn covers(active: Option<&Route>, needed: &Route) -> bool {
    active
        .is_some_and(|it| it.to == needed.to && needed.hops.iter().all(|hop| it.hops.contains(hop)))
}
