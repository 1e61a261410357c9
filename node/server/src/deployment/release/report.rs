//! Reports what a change has left running on other code.

use std::collections::BTreeMap;

use api::{ReleasedView, StrandedView};
use cluster::message::ProgramId;
use cluster::system::{RolloutKind, SystemState};
use tokio::time::Instant;
use transport::Address;
use vm::migration::{AFTER_HANDLER, AFTER_OVERLAP};

use super::Deploy;
use crate::deployment::Deployment;
use crate::deployment::migrate::defines_actor;
use crate::deployment::replaced::COUNT_WITHIN;
use crate::terminal::shell_word;

fn overlap_reason(name: &str, at: &str) -> String {
    format!(
        "further methods begin in that code until the `concurrent` method at {at} has finished; `troupe migrate \
         {quoted_name}` tries to move it, and `troupe cancel {quoted_name}/KEY` ends it",
        quoted_name = shell_word(name)
    )
}

impl Deploy {
    /// Returns the resulting release of each project.
    #[must_use]
    pub fn releases(&self) -> Vec<ReleasedView> {
        let views = self.releases.iter().map(|(project, number)| ReleasedView {
            project: project.clone(),
            number: *number,
            restores: match self.kind {
                RolloutKind::ProjectRollback(number) => Some(number),
                RolloutKind::Deploy | RolloutKind::WorkerRollback => None,
            },
        });
        views.collect()
    }

    /// Returns the actors and loops that stay on the code that this change reverts, other than to finish a method.
    #[must_use]
    pub fn stranded(&self) -> Vec<StrandedView> {
        let mut stranded = self.left_behind.clone();
        if self.is_dry_run() && self.migrate.as_ref().is_some_and(|it| it.restart) {
            return stranded;
        }
        let actors = self.migrations.iter().filter(|it| it.is_actor);
        for migration in actors.filter(|it| self.reverts(&it.name)) {
            for preview in migration.waits.iter().map(|wait| &wait.preview) {
                let why = match &preview.to {
                    Err(blocker) => blocker.to_string(),
                    Ok(to) if to == AFTER_OVERLAP => {
                        overlap_reason(migration.shown_name(), &preview.at)
                    }
                    Ok(_) => continue,
                };
                stranded.push(StrandedView {
                    name: migration.name.clone(),
                    instances: preview.instances,
                    examples: preview.examples.clone(),
                    why,
                });
            }
        }
        stranded
    }

    /// Describes the busy actors that are not stranded, but may keep their code beyond the running method.
    fn busy_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for migration in self.migrations.iter().filter(|it| it.is_actor) {
            let name = migration.shown_name();
            if !self.reverts(&migration.name) {
                for preview in migration.waiting_until(AFTER_OVERLAP) {
                    warnings.push(format!(
                        "{name} ({}, such as {}) keeps its old code: {}",
                        preview.instances,
                        preview.examples.join(", "),
                        overlap_reason(name, &preview.at)
                    ));
                }
            } else if migration.waiting_until(AFTER_HANDLER).next().is_some() {
                warnings.push(format!(
                    "a busy instance of {name} keeps the reverted code if its method stores a value that the earlier \
                     code cannot hold; check `troupe releases` when it has finished"
                ));
            }
        }
        warnings
    }

    /// Returns whether a worker returns to an earlier program. A child does so with a program that contains it.
    fn reverts(&self, name: &str) -> bool {
        let mut returning = self.programs.iter().filter(|it| it.is_return);
        match self.programs.iter().find(|it| it.deploys(name)) {
            Some(own) => own.is_return,
            None => returning.any(|it| it.program.worker(name).is_some()),
        }
    }

    /// Returns the reverted workers other than actors, each with its program.
    fn reverted_workflows(&self, system: &SystemState) -> BTreeMap<String, ProgramId> {
        let mut workflows = BTreeMap::new();
        for each in self.programs.iter().filter(|it| it.is_return) {
            for worker in each.program.workers() {
                let is_actor = each.program.rules_of(&worker.name).has_workflows()
                    && !each.program.is_workflow(worker);
                let is_child = !system
                    .names
                    .contains_key(&(self.namespace.clone(), worker.name.clone()));
                if !is_actor && !worker.options.reactive && (is_child || each.deploys(&worker.name))
                {
                    workflows.insert(worker.name.clone(), each.id());
                }
            }
        }
        workflows
    }

    /// Reports the projects for which a deploy has recorded no release, because a rollback then undoes an earlier change.
    pub(super) fn report_unchanged(&mut self, system: &SystemState) {
        for (project, number) in &self.releases {
            let release = system.release(&self.namespace, project, *number);
            let Some(release) = release.filter(|it| it.version <= self.checked_at) else {
                continue;
            };
            let rollback = match release.previous {
                Some(previous) => {
                    format!(
                        "would undo the earlier release {number}, and restore release {previous}"
                    )
                }
                None => "has no release to return to".to_owned(),
            };
            let line = format!(
                "nothing that is deployed of {project} has changed, so this deploy records no release; `troupe \
                 rollback` {rollback}"
            );
            // If the source has lost a worker, the user expects a change.
            if self.obsolete.is_empty() {
                self.notes.push(line);
            } else {
                self.warnings.push(line);
            }
        }
    }

    /// Returns the newest release of the changed projects that has a program.
    fn release_with(&self, system: &SystemState, program: ProgramId) -> Option<u64> {
        let projects = self.releases.keys();
        let mut releases = projects.flat_map(|it| system.releases_of(&self.namespace, it));
        let found = releases.find(|(_, it)| it.content.programs().any(|id| id == program));
        found.map(|(number, _)| number)
    }
}

impl Deployment {
    /// Finds the removed workers that have instances, which keep their code.
    async fn undeployed_instances(&self, deploy: &Deploy) -> Vec<StrandedView> {
        let mut stranded = Vec::new();
        for name in &deploy.removed {
            let Ok(address) = Address::bare(deploy.namespace.clone(), name.as_str()) else {
                continue;
            };
            let counted = self.count(&address, Instant::now() + COUNT_WITHIN).await;
            let Some(id) = counted.by_program.keys().next() else {
                continue;
            };
            let program = self.program_by(&deploy.namespace, name, *id).await;
            let quoted_name = shell_word(name);
            let why = if program.is_none_or(|it| defines_actor(&it, name)) {
                format!(
                    "the restored release lacks this actor, whose instances still accept messages; they keep their \
                     data, and continue with it if you deploy the actor again; `troupe kill --all {quoted_name}` \
                     ends them, and discards their state"
                )
            } else {
                format!(
                    "the restored release lacks this worker, whose runs continue; `troupe cancel --all {quoted_name}` \
                     ends them"
                )
            };
            stranded.push(StrandedView {
                name: name.clone(),
                instances: counted.by_program.values().sum(),
                examples: Vec::new(),
                why,
            });
        }
        stranded.retain(|it| it.instances > 0);
        stranded
    }

    /// Adds the notes about removed workers, and the warnings about instances that keep other code.
    pub(super) async fn report(&self, deploy: &mut Deploy) {
        if let RolloutKind::ProjectRollback(number) = deploy.kind
            && !deploy.removed.is_empty()
        {
            let names = deploy.removed.join(", ");
            deploy.notes.push(format!(
                "the rollback undeploys {names}, which release {number} does not have"
            ));
            let stranded = self.undeployed_instances(deploy).await;
            deploy.left_behind.extend(stranded);
        }
        let removals = self.removal_notes(&deploy.namespace, &deploy.removed).await;
        deploy.notes.extend(removals);
        let schedules = self
            .schedule_warnings(&deploy.namespace, &deploy.obsolete)
            .await;
        deploy.warnings.extend(schedules);
        let busy = deploy.busy_warnings();
        deploy.warnings.extend(busy);
        if deploy.is_dry_run() {
            return;
        }
        let system = self.gateway.system();
        for (name, target) in deploy.reverted_workflows(&system) {
            let Ok(address) = Address::bare(deploy.namespace.clone(), name.as_str()) else {
                continue;
            };
            let counted = self.count(&address, Instant::now() + COUNT_WITHIN).await;
            let is_exported = deploy.programs.iter().any(|it| it.deploys(&name));
            if counted.is_more {
                deploy.warnings.push(format!(
                    "not all instances of {name} could be counted; see `troupe releases`"
                ));
            }
            for (program, count) in counted.by_program {
                if program == target
                    || !is_exported && deploy.programs.iter().any(|it| it.id() == program)
                {
                    continue;
                }
                let hash = format!("{:.12}", program.to_string());
                let code = match deploy.release_with(&system, program) {
                    Some(number) => format!("release {number}"),
                    None if is_exported => format!("the program {hash}"),
                    // Another script can have a child with the same name.
                    None => continue,
                };
                let old = self.program_by(&deploy.namespace, &name, program).await;
                let has_loops = old.is_some_and(|it| !compiler::upgrade_calls(&it).is_empty());
                let until = if has_loops {
                    " until the next `upgrade()`, if any"
                } else {
                    ""
                };
                let name = system.present_name(&deploy.namespace, &name);
                let subject = match count {
                    1 => format!("1 instance of {name} still runs"),
                    _ => format!("{count} instances of {name} still run"),
                };
                deploy.warnings.push(format!(
                    "{subject} {code}{until}; see `troupe list {quoted_name} --program {hash}`",
                    quoted_name = shell_word(name)
                ));
            }
        }
    }
}
