//! Rehearses a deploy on this node: collects the sample and the plans, and runs [`sandbox::rehearsal`] within a time limit.

use std::collections::BTreeSet;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster::command::CheckedRun;
use cluster::tables::ForeignRows;
use cluster::{ProgramId, Rejection, codes};
use futures::future::try_join_all;
use sandbox::rehearsal::{
    Change, Progress, Rehearsal, Report, Sample, SampleRequest, SampledInstance, retired_choices,
};
use sandbox::{SandboxError, Settings};
use tokio::time::{Instant, timeout_at};
use transport::{Address, Namespace};
use vm::Program;

use super::Moves;
use crate::deployment::Deployment;
use crate::deployment::migrate::MigrationOptions;
use crate::gateway::GatewayError;
use crate::gateway::queries::migration_check::{CheckMigration, MigrationTarget};
use crate::gateway::queries::rehearsal::TakeSample;

/// The time after which no further turn begins. The rest of five seconds is for the last one and the report. An unoptimized
/// build needs ten times as long to reach as much.
const TIME_MAX: Duration = Duration::from_millis(if cfg!(debug_assertions) {
    45_000
} else {
    4_500
});
/// The number of findings and of functions that are listed.
const LISTED_MAX: usize = 8;

/// The result of a rehearsal, as lines for the user.
#[derive(Default)]
pub(crate) struct Rehearsed {
    /// The reasons to refuse the deploy.
    pub(crate) findings: Vec<String>,
    /// The code and instances that it has not tried.
    pub(crate) gaps: Vec<String>,
}

impl From<Report> for Rehearsed {
    fn from(report: Report) -> Rehearsed {
        let mut gaps = Vec::new();
        if report.unplayed > 0 {
            gaps.push(format!(
                "the rehearsal has run out of time, with {} of its scenes left",
                report.unplayed
            ));
        }
        if !report.unreached.is_empty() {
            let (listed, others) = report
                .unreached
                .split_at(report.unreached.len().min(LISTED_MAX));
            let others = if others.is_empty() {
                String::new()
            } else {
                format!(" and {} more", others.len())
            };
            gaps.push(format!(
                "the rehearsal has not reached the changes in `{}`{others}",
                listed.join("`, `")
            ));
        }
        let findings = report
            .findings
            .iter()
            .take(LISTED_MAX)
            .map(ToString::to_string);
        Rehearsed {
            findings: findings.collect(),
            gaps,
        }
    }
}

/// Sets a flag when it is dropped, so that the work on another thread also ends if the request does.
struct Abort(Arc<AtomicBool>);

impl Drop for Abort {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

enum Failure {
    Cluster(GatewayError),
    /// The rehearsal itself has failed, which must not prevent every deploy.
    Own(String),
}

impl From<GatewayError> for Failure {
    fn from(error: GatewayError) -> Failure {
        Failure::Cluster(error)
    }
}

/// Returns each program that a change replaces, with its successor.
fn replaced_programs(change: &Change) -> Vec<[Arc<Program>; 2]> {
    let activated = change.activated.iter();
    let ids = activated.filter_map(|(name, new)| Some([*change.deployed.get(name)?, *new]));
    let pairs = BTreeSet::from_iter(ids).into_iter();
    Vec::from_iter(pairs.map(|pair| pair.map(|id| Arc::clone(&change.programs[&id]))))
}

/// Returns the sampled runs that have a plan, each with that plan.
fn migration_checks(change: &Change, sample: &Sample) -> Vec<(Address, MigrationTarget)> {
    let checks = sample.instances.iter().filter_map(|instance| {
        let view = &instance.view;
        let plan = change.plans.get(&(view.worker.clone(), view.program))?;
        let program = change.programs.get(&ProgramId(plan.to().0))?;
        let by = MigrationTarget {
            program: program.cached_encoding(),
            plans: vec![(view.program, plan.encode().into())],
        };
        Some((view.address.clone(), by))
    });
    checks.collect()
}

/// Runs work on a blocking thread, and aborts it at the deadline.
async fn until<T: Send + 'static>(
    deadline: Instant,
    abort: &Abort,
    work: impl FnOnce() -> Result<T, SandboxError> + Send + 'static,
) -> Result<T, Failure> {
    let mut task = tokio::task::spawn_blocking(work);
    let result = match timeout_at(deadline, &mut task).await {
        Ok(result) => result,
        Err(_) => {
            abort.0.store(true, Ordering::Relaxed);
            task.await
        }
    };
    let result = result.map_err(|error| Failure::Own(error.to_string()))?;
    result.map_err(|error| Failure::Own(error.to_string()))
}

async fn sample_request(
    namespace: &Namespace,
    change: &Change,
    deadline: Instant,
    abort: &Abort,
) -> Result<SampleRequest, Failure> {
    let pairs = replaced_programs(change);
    let choices = until(deadline, abort, move || {
        let all = pairs
            .iter()
            .flat_map(|[old, new]| retired_choices(old, new));
        Ok(all.collect())
    });
    Ok(SampleRequest {
        namespace: namespace.clone(),
        changed: change.activated.keys().cloned().collect(),
        choices: choices.await?,
        instances: Vec::new(),
    })
}

impl Deployment {
    /// Runs the moves on copies of the instances. `migration` has the options with which the deploy also moves waiting runs.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub(crate) async fn rehearse(
        &self,
        namespace: &Namespace,
        moves: &Moves,
        migration: Option<&MigrationOptions>,
    ) -> Result<Rehearsed, GatewayError> {
        let rehearse = |rows| Box::pin(self.try_rehearsal(namespace, moves, migration, rows));
        match self.gateway.with_rows(None, rehearse).await {
            Ok(report) => Ok(report.into()),
            Err(Failure::Cluster(error)) => Err(error),
            Err(Failure::Own(reason)) => {
                tracing::warn!(reason, "the rehearsal of a deploy has failed");
                let gaps = vec![format!("the deploy could not be rehearsed: {reason}")];
                Ok(Rehearsed {
                    gaps,
                    ..Rehearsed::default()
                })
            }
        }
    }

    /// Rehearses a migration to the deployed program.
    ///
    /// # Errors
    /// If a moved run would misread its values, or a shard has no leader in time.
    pub(crate) async fn rehearse_migration(
        &self,
        namespace: &Namespace,
        moves: &Moves,
        options: &MigrationOptions,
    ) -> Result<(), GatewayError> {
        let Rehearsed { findings, .. } = self.rehearse(namespace, moves, Some(options)).await?;
        if findings.is_empty() {
            return Ok(());
        }
        let lines = findings.join("\n  ");
        let message =
            format!("no run was moved, because the migration has failed its rehearsal:\n  {lines}");
        Err(GatewayError::Refused(Rejection::new(
            codes::UNDECIDED,
            message,
        )))
    }

    async fn try_rehearsal(
        &self,
        namespace: &Namespace,
        moves: &Moves,
        migration: Option<&MigrationOptions>,
        rows: ForeignRows,
    ) -> Result<Report, Failure> {
        let (deadline, abort) = (Instant::now() + TIME_MAX, Abort(Arc::default()));
        let Some(mut change) = self
            .change_of(namespace, moves, migration.is_some())
            .await?
        else {
            return Ok(Report::default());
        };
        let request = sample_request(namespace, &change, deadline, &abort).await?;
        let shards = self.gateway.shards().into_iter();
        let reads = shards.map(|shard| self.gateway.read(shard, TakeSample(request.clone())));
        let mut sample = Sample::merge(try_join_all(reads).await?);
        let followers = moves.0.iter().map(|it| &it.follower);
        let migrated = followers.filter(|it| migration.is_some() && !it.is_actor());
        let migrated = BTreeSet::from_iter(migrated.map(|it| it.name.name()));
        // With that flag, the operator declares that the new code handles the values of those runs.
        if migration.is_some_and(|it| it.accepted.shape) {
            let instances = &mut sample.instances;
            instances.retain(|it| !migrated.contains(it.view.worker.as_str()));
        }
        if sample.is_empty() {
            return Ok(Report::default());
        }
        let defaults = MigrationOptions::default();
        let options = migration.unwrap_or(&defaults);
        self.complete_change(&mut change, namespace, moves, &sample, options)
            .await?;
        let checks = migration_checks(&change, &sample);
        if migration.is_some() {
            change.verdicts = Some(self.verdicts(&checks, deadline).await?);
        }
        let settings = self.sandbox_settings(rows);
        let is_aborted = Arc::clone(&abort.0);
        let mut rehearsal = until(deadline, &abort, move || {
            Rehearsal::new(change, &sample, settings, is_aborted)
        })
        .await?;
        let mut called = Vec::new();
        loop {
            let added = std::mem::take(&mut called);
            let play = move || {
                for (instance, program) in added {
                    rehearsal.add(&instance, program)?;
                }
                Ok((rehearsal.play()?, rehearsal))
            };
            let progress;
            (progress, rehearsal) = until(deadline, &abort, play).await?;
            match progress {
                Progress::Needs(mut addresses) => {
                    // A run outside the sample has no verdict, so its copy would stay although the deploy moves it.
                    addresses.retain(|it| !migrated.contains(it.name()));
                    called = self.copy_instances(&request, addresses).await?;
                }
                Progress::NeedsVerdicts => {
                    rehearsal.set_verdicts(self.verdicts(&checks, deadline).await?);
                }
                Progress::Done => return until(deadline, &abort, || Ok(rehearsal.finish())).await,
            }
        }
    }

    /// Checks runs against their histories, which their copies lack. It leaves half of the remaining time to the scenes.
    async fn verdicts(
        &self,
        checks: &[(Address, MigrationTarget)],
        deadline: Instant,
    ) -> Result<Vec<CheckedRun>, GatewayError> {
        let end = deadline - deadline.saturating_duration_since(Instant::now()) / 2;
        let mut verdicts = Vec::new();
        for (address, by) in checks.iter().take_while(|_| Instant::now() < end) {
            let query = CheckMigration {
                name: address.without_key(),
                after: None,
                only: Some(address.clone()),
                by: by.clone(),
                is_busy: false,
            };
            let page = self.gateway.read(self.gateway.shard_of(address)?, query);
            let runs = page.await?.instances.into_iter().map(|it| it.run);
            verdicts.extend(runs.filter(|run| !run.verdict.is_empty()));
        }
        Ok(verdicts)
    }

    fn sandbox_settings(&self, rows: ForeignRows) -> Settings {
        Settings {
            foreign_rows: Some(rows),
            now_ms: self.gateway.now_ms(),
            limits: self.gateway.limits().clone(),
            semantics: self.gateway.system().semantics,
            ..Settings::default()
        }
    }

    /// Reads instances that a scene has called, with their programs.
    async fn copy_instances(
        &self,
        request: &SampleRequest,
        addresses: Vec<Address>,
    ) -> Result<Vec<(SampledInstance, Arc<Program>)>, GatewayError> {
        let mut copies = Vec::new();
        for address in addresses {
            let address = Address::new(request.namespace.clone(), address.name(), address.key())?;
            let query = TakeSample(SampleRequest {
                instances: vec![address.clone()],
                ..request.clone()
            });
            let part = self.gateway.read(self.gateway.shard_of(&address)?, query);
            for instance in part.await?.instances {
                let program = self.gateway.program(instance.view.program, &address);
                copies.push((instance, program.await?));
            }
        }
        Ok(copies)
    }

    /// Returns the names that a deploy changes with their programs, or `None` if it replaces none. If it `migrates`, that
    /// includes the workflows whose program is already deployed.
    async fn change_of(
        &self,
        namespace: &Namespace,
        moves: &Moves,
        migrates: bool,
    ) -> Result<Option<Change>, GatewayError> {
        let mut change = Change::default();
        let deployed = std::collections::BTreeMap::from_iter(self.gateway.names(namespace));
        for follower in moves.0.iter().map(|it| &it.follower) {
            let (name, new) = (follower.name.name(), follower.program_id());
            let is_changed = if deployed.get(name) == Some(&new) {
                migrates && !follower.is_actor()
            } else {
                follower.activations.contains_key(name)
            };
            if is_changed {
                change.activated.insert(name.to_owned(), new);
                change.programs.insert(new, Arc::clone(&follower.program));
                if let Some(old) = deployed.get(name) {
                    change.deployed.insert(name.to_owned(), *old);
                    self.add_program(&mut change, *old, &follower.name).await?;
                }
            }
        }
        Ok((!change.deployed.is_empty()).then_some(change))
    }

    async fn add_program(
        &self,
        change: &mut Change,
        id: ProgramId,
        of: &Address,
    ) -> Result<(), GatewayError> {
        if let Entry::Vacant(entry) = change.programs.entry(id) {
            entry.insert(self.gateway.program(id, of).await?);
        }
        Ok(())
    }

    /// Adds the routes and the plans that a sample needs, and the deployed workers that it can call.
    async fn complete_change(
        &self,
        change: &mut Change,
        namespace: &Namespace,
        moves: &Moves,
        sample: &Sample,
        options: &MigrationOptions,
    ) -> Result<(), GatewayError> {
        for instance in &sample.instances {
            self.add_program(change, instance.view.program, &instance.view.address)
                .await?;
        }
        for each in &moves.0 {
            let (follower, name) = (&each.follower, each.follower.name.name());
            change
                .programs
                .insert(follower.program_id(), Arc::clone(&follower.program));
            if let Some(route) = each
                .route
                .as_ref()
                .map(super::PlannedRoute::route)
                .filter(|it| !it.hops.is_empty())
            {
                for hop in &route.hops {
                    self.add_program(change, hop.to, &follower.name).await?;
                    self.add_program(change, hop.from, &follower.name).await?;
                }
                change.routes.insert(name.to_owned(), route.clone());
            } else if !follower.is_actor() {
                let runs = sample.instances.iter().filter(|it| it.view.worker == name);
                for id in BTreeSet::from_iter(runs.map(|it| it.view.program)) {
                    if let Some(old) = self.predecessor(follower, id).await?
                        && let Ok(path) = self.plan_path(follower, &old, options).await
                    {
                        change.plans.insert((name.to_owned(), id), path.plan);
                        if each.is_loop
                            && !compiler::call_sites(&old)
                                .upgrades
                                .is_disjoint(&old.possible_calls(name))
                        {
                            change.loops.insert(name.to_owned());
                        }
                    }
                }
            }
        }
        let mut others = self.gateway.names(namespace);
        let is_used = |change: &Change, name: &str| {
            let mut programs = change.programs.values();
            programs.any(|it| it.worker(name).is_some() || it.names_used().any(|used| used == name))
        };
        while let Some(at) = others.iter().position(|(name, _)| is_used(change, name)) {
            let (name, id) = others.swap_remove(at);
            self.add_program(change, id, &Address::bare(namespace.clone(), &name)?)
                .await?;
            change.deployed.insert(name, id);
        }
        Ok(())
    }
}
