//! Deploys of edition 3 without flags: actors follow at once, and workflows when they call `upgrade()`.
//!
//! Every decision that this needs must be in the source. A check before the deploy refuses it if one is missing.

use std::collections::BTreeSet;

use cluster::Rejection;
use transport::{Address, Namespace};
use vm::Program;
use vm::migration::{AcceptedRisks, Blocker, Plan, text_of};

use super::migrate::Migration;
use super::{Deployed, Deployment, MigrationOptions};
use crate::gateway::GatewayError;

fn calls_upgrade(program: &Program) -> bool {
    let mut own = program.sources().iter().filter(|source| source.is_own());
    program.edition().has_workflows() && own.any(|source| source.text.contains("upgrade("))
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
    let blocked = plan.waits(old, new).into_iter().filter_map(|(at, to)| {
        // The past of a run does not matter there.
        let blocker = to
            .err()
            .filter(|it| !matches!(it, Blocker::Unchecked | Blocker::MovedStep(_)))?;
        let is_class = old.worker(worker)?.class().is_some()
            && matches!(blocker, Blocker::Lost(_) | Blocker::Field(_));
        let remedy = if is_class {
            remedy(&blocker)
        } else {
            "keep the loop and its variables, and give a new variable a literal value"
        };
        (is_class || text_of(old, &at).contains("upgrade("))
            .then(|| format!("{worker} cannot upgrade at {at}: {blocker}; {remedy}"))
    });
    blocked.collect()
}

fn names(
    namespace: &Namespace,
    program: &Program,
    workflows: bool,
) -> Result<Vec<Address>, GatewayError> {
    let workers = program
        .workers()
        .filter(|it| program.edition().has_workflows() && program.is_workflow(it) == workflows);
    Ok(workers
        .map(|it| Address::bare(namespace.clone(), &it.name))
        .collect::<Result<_, _>>()?)
}

impl Deployment {
    /// Checks that the actors and the upgrading workflows can move to the programs. Returns the preview of the actors.
    ///
    /// # Errors
    /// `E-deploy-undecided`, which lists each missing decision.
    pub async fn check_followers(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
    ) -> Result<Vec<Migration>, GatewayError> {
        let (mut problems, mut previews) = (BTreeSet::new(), Vec::new());
        for Deployed { program, .. } in programs
            .iter()
            .filter(|it| it.program.edition().has_workflows())
        {
            problems.extend(self.check_code(namespace, program).await?);
            let actors = names(namespace, program, false)?;
            previews.extend(
                self.migrate_workers(&actors, program, &MigrationOptions::default(), true)
                    .await?,
            );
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

    /// Compares a program with those that its running instances have.
    async fn check_code(
        &self,
        namespace: &Namespace,
        new: &Program,
    ) -> Result<Vec<String>, GatewayError> {
        let mut problems = Vec::new();
        for worker in new.workers() {
            let name = Address::bare(namespace.clone(), &worker.name)?;
            if new.is_workflow(worker) && !calls_upgrade(new) {
                continue;
            }
            for (_, old) in self.older_programs(&name, new).await?.1 {
                if old.edition().has_workflows()
                    && (!new.is_workflow(worker) || calls_upgrade(&old))
                {
                    problems.extend(renamed_steps(&old, new));
                }
                if new.is_workflow(worker) && calls_upgrade(&old) {
                    problems.extend(blocked_upgrades(&old, new, &worker.name));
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
    ) -> Result<Vec<Migration>, GatewayError> {
        let (options, mut migrations) = (MigrationOptions::default(), Vec::new());
        for Deployed { program, .. } in programs
            .iter()
            .filter(|it| it.program.edition().has_workflows())
        {
            let actors = names(namespace, program, false)?;
            migrations.extend(
                self.migrate_workers(&actors, program, &options, false)
                    .await?,
            );
            for name in names(namespace, program, true)?
                .iter()
                .filter(|_| calls_upgrade(program))
            {
                self.offer_upgrade(name, program, calls_upgrade).await?;
            }
        }
        Ok(migrations)
    }
}
