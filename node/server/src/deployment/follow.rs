//! Deploys without flags: actors of edition 3 follow at once, and workflows of any edition when they call `upgrade()`.
//!
//! Every decision that this needs must be in the source. A check before the deploy refuses it if one is missing.
//!
//! The time of a deploy must not depend on the number of actors. If there are many, it checks a sample, and each moves
//! before its next method, or when a job reaches it.

use std::collections::BTreeSet;

use cluster::{ProgramId, Rejection};
use transport::{Address, Namespace};
use vm::Program;
use vm::migration::{AcceptedRisks, Blocker, Plan};

use super::migrate::Migration;
use super::{Deployed, Deployment, MigrationOptions};
use crate::gateway::GatewayError;

/// The number of an actor's instances that a deploy checks and moves before it returns. That takes about a second.
const IMMEDIATE_MAX: u64 = 2_000;

/// The result of moving the actors of a deploy.
#[derive(Default)]
pub struct Followed {
    /// The actors that have moved.
    pub migrations: Vec<Migration>,
    /// The actors that move on demand, with their program and their number. A job must move the idle ones.
    pub postponed: Vec<(Address, ProgramId, u64)>,
}

fn calls_upgrade(program: &Program) -> bool {
    !compiler::upgrade_calls(program).is_empty()
}

/// Returns what the source must say so that instances can move despite `blocker`.
fn remedy(blocker: &Blocker) -> &'static str {
    match blocker {
        Blocker::Lost(_) => {
            "if it was renamed, add the option `formerly: { NEW: \"OLD\" }`; to drop it, raise `version` and add `migrate`"
        }
        Blocker::Shape(_) | Blocker::Field(_) | Blocker::LaterVersion(_) => {
            "raise the option `version`, and convert the fields with `migrate`"
        }
        Blocker::Failed(_) => "then deploy again",
        Blocker::Form(..) => {
            "deploy it under a new name, or keep only its state with `troupe deploy --restart`"
        }
        _ => {
            "if a field holds a client or a function, list it in the option `transient`; otherwise keep what it refers to"
        }
    }
}

/// Finds the keyed steps that may have been renamed, which would forget their results.
fn renamed_steps(old: &Program, new: &Program) -> Vec<String> {
    let (before, after) = (compiler::keyed_steps(old), compiler::keyed_steps(new));
    let gone: Vec<&String> = before
        .keys()
        .filter(|name| !after.contains_key(*name))
        .collect();
    let added = after
        .iter()
        .filter(|(name, is_new)| !**is_new && !before.contains_key(*name));
    let describe = |name: &String| {
        let former = gone.first()?;
        Some(format!(
            "the keyed step \"{name}\" is new, and \"{former}\" is gone; if it was renamed, give it `formerly: \"{former}\"`, \
             and otherwise `formerly: null`"
        ))
    };
    added.filter_map(|(name, _)| describe(name)).collect()
}

/// Finds the calls of `upgrade()` at which a run could not move.
fn blocked_upgrades(old: &Program, new: &Program, worker: &str) -> Vec<String> {
    let Ok(plan) = Plan::new(old, new, worker, AcceptedRisks::default()) else {
        return Vec::new();
    };
    let places = compiler::upgrade_calls(old);
    let advice = "keep the loop and its variables, and give a new variable a literal value";
    let waits = plan
        .unmatched_waits(old, new)
        .into_iter()
        .filter(|(at, _)| places.contains(at));
    let waits =
        waits.map(|(at, blocker)| format!("{worker} cannot upgrade at {at}: {blocker}; {advice}"));
    let is_class = old.worker(worker).is_some_and(|it| it.class().is_some());
    let fields = plan.waits(old, new).into_iter().filter_map(|(_, to)| {
        let blocker = to
            .err()
            .filter(|it| is_class && matches!(it, Blocker::Lost(_) | Blocker::Field(_)))?;
        Some(format!(
            "{worker} cannot upgrade: {blocker}; {}",
            remedy(&blocker)
        ))
    });
    waits.chain(fields).collect()
}

/// Returns the workers that follow a deploy only in `upgrade()`, and the actors, which follow at once.
fn followers(
    namespace: &Namespace,
    program: &Program,
) -> Result<(Vec<Address>, Vec<Address>), GatewayError> {
    let (mut loops, mut actors, has_loops) = (Vec::new(), Vec::new(), calls_upgrade(program));
    for worker in program.workers() {
        let name = Address::bare(namespace.clone(), &worker.name)?;
        if program.edition().has_workflows() && !program.is_workflow(worker) {
            actors.push(name);
        } else if has_loops
            && (program.is_workflow(worker) || worker.is_async() && worker.class().is_none())
        {
            loops.push(name);
        }
    }
    Ok((loops, actors))
}

impl Deployment {
    /// Checks that the actors and the upgrading workflows can move to the programs. Returns the preview of the actors,
    /// which covers all of them only for a dry run.
    ///
    /// # Errors
    /// `E-deploy-undecided`, which lists each missing decision.
    pub async fn check_followers(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
        is_dry_run: bool,
    ) -> Result<Vec<Migration>, GatewayError> {
        let (mut problems, mut previews) = (BTreeSet::new(), Vec::new());
        for Deployed { program, .. } in programs {
            let (loops, actors) = followers(namespace, program)?;
            problems.extend(self.check_code(program, &loops, &actors).await?);
            for name in actors {
                let options = MigrationOptions {
                    is_sampled: !is_dry_run && self.postponable(&name, program).await?.is_some(),
                    ..MigrationOptions::default()
                };
                previews.extend(
                    self.migrate_workers(&[name], program, &options, true)
                        .await?,
                );
            }
        }
        for Migration { name, waits, .. } in &mut previews {
            for preview in waits.iter_mut().map(|group| &mut group.preview) {
                match &preview.to {
                    Err(Blocker::Handler(_)) => {
                        preview.to = Ok("the end of its handler".to_owned());
                    }
                    Err(blocker) => {
                        let (count, example) = (preview.instances, preview.examples.join(", "));
                        problems.insert(format!(
                            "{name} ({count}, such as {example}): {blocker}; {}",
                            remedy(blocker)
                        ));
                    }
                    Ok(_) => {}
                }
            }
        }
        if problems.is_empty() {
            return Ok(previews);
        }
        let message = format!(
            "nothing was deployed, because the source lacks a decision:\n  {}",
            Vec::from_iter(problems).join("\n  ")
        );
        Err(GatewayError::Refused(Rejection::new(
            cluster::codes::UNDECIDED,
            message,
        )))
    }

    /// Returns the number of an actor's outdated instances if they may move after the deploy has returned. A conversion
    /// of fields may not: it can fail for any instance, and the next deploy may no longer contain it.
    async fn postponable(
        &self,
        name: &Address,
        new: &Program,
    ) -> Result<Option<u64>, GatewayError> {
        let (counts, olds) = self.older_programs(name, new).await?;
        let count = olds.iter().filter_map(|(id, _)| counts.get(id)).sum();
        let is_alike = |(_, old): &(ProgramId, std::sync::Arc<Program>)| {
            let both = old.worker(name.name()).zip(new.worker(name.name()));
            old.edition() == new.edition()
                && both.is_some_and(|(old, new)| new.exported && new.has_field_options_of(old))
        };
        Ok((count > IMMEDIATE_MAX && olds.iter().all(is_alike)).then_some(count))
    }

    /// Compares a program with those that its running instances have.
    async fn check_code(
        &self,
        new: &Program,
        loops: &[Address],
        actors: &[Address],
    ) -> Result<Vec<String>, GatewayError> {
        let mut problems = Vec::new();
        for name in loops.iter().chain(actors) {
            let is_loop = loops.contains(name);
            for (_, old) in self.older_programs(name, new).await?.1 {
                if is_loop && !calls_upgrade(&old) {
                    continue;
                }
                if old.edition().has_workflows() {
                    problems.extend(renamed_steps(&old, new));
                }
                if is_loop {
                    problems.extend(blocked_upgrades(&old, new, name.name()));
                }
            }
        }
        Ok(problems)
    }

    /// Moves the actors of programs that have just been deployed, and lets their workflows move in `upgrade()`.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn follow(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
    ) -> Result<Followed, GatewayError> {
        let (options, mut followed) = (MigrationOptions::default(), Followed::default());
        let mut immediate = Vec::new();
        // The offers come first, so that every next method runs the new code even if the rest is interrupted.
        for Deployed { program, .. } in programs {
            let (loops, actors) = followers(namespace, program)?;
            for name in &loops {
                self.offer_upgrade(name, program, calls_upgrade).await?;
            }
            for name in actors {
                match self.postponable(&name, program).await? {
                    Some(count) => {
                        followed
                            .postponed
                            .push((name.clone(), ProgramId(program.hash().0), count));
                    }
                    None => immediate.push((name.clone(), program)),
                }
                self.offer_upgrade(&name, program, |old| old.edition().has_workflows())
                    .await?;
            }
        }
        for (name, program) in immediate {
            followed.migrations.extend(
                self.migrate_workers(&[name], program, &options, false)
                    .await?,
            );
        }
        Ok(followed)
    }
}
