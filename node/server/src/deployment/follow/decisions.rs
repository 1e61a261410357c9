//! Finds the decisions that a source lacks for its actors, its keyed steps, or its workflows that call `upgrade()`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::ProgramId;
use compiler::KeyedSteps;
use futures::FutureExt;
use futures::future::{try_join, try_join_all};
use parking_lot::Mutex;
use vm::migration::{Blocker, source_remedy, upgrade_remedy};
use vm::{Program, Semantics};

use super::{Move, Moves, calls_upgrade};
use crate::deployment::Deployment;
use crate::deployment::concurrency::{WORKERS, concurrently};
use crate::deployment::migrate::{Follower, Migration, MigrationOptions};
use crate::gateway::queries::SetAsideNames;
use crate::gateway::{GatewayError, MigrationPath};

/// The keyed steps of each program by worker, because finding them parses its sources.
#[derive(Default)]
struct StepCache(Mutex<BTreeMap<ProgramId, BTreeMap<String, KeyedSteps>>>);

impl StepCache {
    fn of(&self, program: &Program, worker: &str) -> KeyedSteps {
        if !program.rules_of(worker).has_workflows() {
            return KeyedSteps::new();
        }
        let mut programs = self.0.lock();
        let entry = programs.entry(ProgramId(program.hash().0));
        let workers = entry.or_insert_with(|| compiler::keyed_steps(program));
        workers.get(worker).cloned().unwrap_or_default()
    }
}

/// Finds the keyed steps that may have been renamed or given other keys, which would forget their results.
fn renamed_steps(follower: &Follower, before: &KeyedSteps, after: &KeyedSteps) -> Vec<String> {
    let present = follower.present_name();
    let worker = present.as_deref().unwrap_or(follower.name.name());
    let gone: Vec<&String> = before
        .keys()
        .filter(|name| !after.contains_key(*name))
        .collect();
    let added = after
        .iter()
        .filter(|(name, step)| !step.is_new && !before.contains_key(*name));
    let describe = |name: &String| {
        let former = gone.first()?;
        Some(format!(
            "in {worker}, the keyed step \"{name}\" is new, and \"{former}\" is gone; if it was renamed, give it \
             `formerly: \"{former}\"`, and otherwise `formerly: null`"
        ))
    };
    let rekeyed = after.iter().filter_map(|(name, step)| {
        let [old, new] = [&before.get(name)?.key_texts, &step.key_texts];
        (!old.is_subset(new) && !new.is_subset(old)).then(|| {
            format!(
                "in {worker}, the key of the step \"{name}\" has another form, so it would run again for what it has done; keep \
                 the key, or if that is intended, give the step another name and `formerly: null`"
            )
        })
    });
    let renamed = added.filter_map(|(name, _)| describe(name));
    renamed.chain(rekeyed).collect()
}

/// Finds the calls of `upgrade()` at which a run could not move.
fn blocked_upgrades(path: &MigrationPath, new: &Program, worker: &str) -> Vec<String> {
    let MigrationPath { old, plan, .. } = path;
    let places = compiler::upgrade_calls(old);
    let mut problems = Vec::new();
    for (at, blocker) in plan.unmatched_waits(old, new) {
        if places.contains(&at) {
            let remedy = upgrade_remedy(&blocker);
            problems.push(format!(
                "{worker} cannot upgrade at {at}: {blocker}; {remedy}"
            ));
        }
    }
    if let Some(call) = compiler::call_across_upgrade(old, new, worker) {
        problems.push(format!(
            "{worker} cannot upgrade: `{call}` has moved across `upgrade()`, so a run would repeat or skip it once; keep it on \
             its side, or if that is intended, put it into a step with a new name"
        ));
    }
    if old.worker(worker).is_some_and(|it| it.class().is_some()) {
        for (_, to) in plan.waits(old, new) {
            if let Err(blocker @ (Blocker::Lost(_) | Blocker::Field(_))) = to {
                let remedy = source_remedy(&blocker);
                problems.push(format!("{worker} cannot upgrade: {blocker}; {remedy}"));
            }
        }
    }
    problems
}

fn blocked_actors(migration: &Migration) -> Vec<String> {
    let problems = migration.waits.iter().filter_map(|group| {
        let blocker = group.preview.to.as_ref().err()?;
        Some(format!(
            "{} ({}, such as {}): {blocker}; {}",
            migration.shown_name(),
            group.preview.instances,
            group.preview.examples.join(", "),
            source_remedy(blocker)
        ))
    });
    problems.collect()
}

fn mentions(program: &Program, name: &str) -> bool {
    let is_separator = |it: char| !it.is_alphanumeric() && it != '_' && it != '$';
    program
        .sources()
        .iter()
        .any(|source| source.is_own() && source.text.split(is_separator).any(|word| word == name))
}

impl Deployment {
    /// Warns of the values that may return in a loop. It moves after the deploy, so no preview shows those.
    pub(crate) async fn returning_variables(
        &self,
        moves: &Moves,
    ) -> Result<Vec<String>, GatewayError> {
        let mut warnings = Vec::new();
        if !self.gateway.supports(Semantics::routes_actors) {
            return Ok(warnings);
        }
        for each in &moves.0 {
            let Follower { name, program, .. } = &each.follower;
            if !each.is_loop || !self.gateway.lineage(name, program).await?.has_return() {
                continue;
            }
            let shards = self.gateway.shards().into_iter();
            let reads = shards.map(|shard| self.gateway.read(shard, SetAsideNames(name.clone())));
            let variables: BTreeSet<String> =
                try_join_all(reads).await?.into_iter().flatten().collect();
            let present = each.follower.present_name();
            for variable in variables.iter().filter(|it| mentions(program, it)) {
                warnings.push(format!(
                    "runs of {} have a value of `{variable}` that a rollback has set aside; if this code declares it, \
                     that value replaces the initial one at their next `upgrade()`, unless it is an unchanged literal",
                    present.as_deref().unwrap_or(name.name())
                ));
            }
        }
        Ok(warnings)
    }

    /// Warns of the constants of loops that keep their values, although their definitions change.
    pub(crate) async fn outdated_constants(
        &self,
        moves: &Moves,
    ) -> Result<BTreeSet<String>, GatewayError> {
        let mut warnings = BTreeSet::new();
        for each in &moves.0 {
            if !each.is_loop {
                continue;
            }
            let follower = &each.follower;
            let (_, olds) = self.older_programs(follower).await?;
            for (_, old) in olds {
                if !calls_upgrade(&old) {
                    continue;
                }
                let path = self
                    .plan_path(follower, &old, &MigrationOptions::default())
                    .await?;
                let new = Arc::clone(&follower.program);
                let inspect =
                    move |path: &MigrationPath| path.plan.outdated_constants(&path.old, &new);
                let constants = self
                    .gateway
                    .inspect_plan("constants", path, inspect)
                    .await?;
                let present = follower.present_name();
                for constant in constants {
                    warnings.insert(format!(
                        "runs of {} keep their value of `{constant}` at `upgrade()`, although the code that computes it has \
                         changed; to give them the new value, declare it after `upgrade()`",
                        present.as_deref().unwrap_or(follower.name.name())
                    ));
                }
            }
        }
        Ok(warnings)
    }

    /// Checks that the actors and the upgrading workflows can move. Returns the preview of the actors, which covers all
    /// of them only for a dry run, and the missing decisions. A program that returns cannot be edited, so it needs none.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn check_moves(
        &self,
        moves: &Moves,
        is_dry_run: bool,
    ) -> Result<(Vec<Migration>, Vec<String>), GatewayError> {
        let mut problems = BTreeSet::new();
        let mut previews = Vec::new();
        let steps = StepCache::default();
        let mut checks = Vec::new();
        for each in &moves.0 {
            let preview = async move {
                if !each.follower.is_actor() {
                    return Ok(None);
                }
                self.preview_actor(each, !is_dry_run).await
            };
            checks.push(try_join(self.check_source(each, &steps), preview).boxed());
        }
        let results = concurrently(WORKERS, checks).await?;
        for (each, (undecided, preview)) in moves.0.iter().zip(results) {
            problems.extend(undecided);
            if !each.follower.is_back {
                problems.extend(preview.iter().flat_map(blocked_actors));
            }
            previews.extend(preview);
        }
        Ok((previews, Vec::from_iter(problems)))
    }

    /// Finds the decisions that a worker lacks for its keyed steps and its loops.
    async fn check_source(
        &self,
        each: &Move,
        steps: &StepCache,
    ) -> Result<Vec<String>, GatewayError> {
        if each.follower.is_back {
            return Ok(Vec::new());
        }
        let mut problems = self.check_steps(each, steps).await?;
        if each.is_loop {
            problems.extend(self.check_loops(&each.follower).await?);
        }
        Ok(problems)
    }

    /// Finds the renamed keyed steps of a worker. Their results outlive its runs, which a restart can repeat.
    async fn check_steps(
        &self,
        each: &Move,
        steps: &StepCache,
    ) -> Result<Vec<String>, GatewayError> {
        let follower = &each.follower;
        let Follower { name, program, .. } = follower;
        let mut problems = Vec::new();
        let after = steps.of(program, name.name());
        if after.is_empty() {
            return Ok(problems);
        }
        let deployed = self.gateway.serving(name).await?;
        if let Some(deployed) = deployed
            && let Some(old) = self.predecessor(follower, deployed).await?
            && self
                .contents_of(name.namespace(), name.name())
                .await?
                .has_data
        {
            problems.extend(renamed_steps(
                follower,
                &steps.of(&old, name.name()),
                &after,
            ));
        }
        // The runs of other workflows keep their code, and the deploy that replaced it has been checked.
        if !each.is_loop && !follower.is_actor() && deployed.is_some() {
            return Ok(problems);
        }
        let (_, olds) = self.older_programs(follower).await?;
        for (id, old) in olds {
            let renamed = renamed_steps(follower, &steps.of(&old, name.name()), &after);
            if !renamed.is_empty()
                && (!each.is_loop || calls_upgrade(&old))
                && self
                    .gateway
                    .lineage(name, program)
                    .await?
                    .way_back(id)
                    .is_none()
            {
                problems.extend(renamed);
            }
        }
        Ok(problems)
    }

    /// Compares the loops of a program with those that a worker's running instances have.
    async fn check_loops(&self, follower: &Follower) -> Result<Vec<String>, GatewayError> {
        let mut problems = Vec::new();
        let (_, olds) = self.older_programs(follower).await?;
        for (_, old) in olds {
            if !calls_upgrade(&old) {
                continue;
            }
            let path = self
                .plan_path(follower, &old, &MigrationOptions::default())
                .await?;
            let new = Arc::clone(&follower.program);
            let worker = follower.name.name().to_owned();
            let inspect = move |path: &MigrationPath| blocked_upgrades(path, &new, &worker);
            problems.extend(self.gateway.inspect_plan("upgrades", path, inspect).await?);
        }
        Ok(problems)
    }
}
