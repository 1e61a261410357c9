//! Checks the names of a deploy, so that a renamed worker neither starts empty nor hides the data of another.
//!
//! A worker with `formerNames` is compiled under its first name. To the rest of a deploy, it is an ordinary new version.

use api::ObsoleteView;
use cluster::SystemState;
use transport::Namespace;
use vm::{Program, WorkerDefinition};

use super::{Deployed, Deployment, Scripts, is_same_file};
use crate::gateway::GatewayError;

/// The names before and after a deploy.
struct Names<'a> {
    system: &'a SystemState,
    namespace: &'a Namespace,
    /// The exported workers of the deploy.
    workers: Vec<(&'a Deployed, &'a WorkerDefinition)>,
    obsolete: &'a [ObsoleteView],
}

impl Names<'_> {
    fn is_deployed(&self, stored: &str) -> bool {
        let id = (self.namespace.clone(), stored.to_owned());
        self.system.names.contains_key(&id)
    }

    /// Returns whether a deployed worker is neither replaced nor removed.
    fn stays(&self, stored: &str) -> bool {
        self.is_deployed(stored)
            && self.workers.iter().all(|(_, it)| it.name != stored)
            && !self
                .obsolete
                .iter()
                .any(|it| it.pruned && it.name == stored)
    }

    /// Returns the option with which `worker` continues the worker that is stored as `stored`.
    fn option_for(&self, worker: &WorkerDefinition, stored: &str) -> String {
        let later = self.system.later_names(self.namespace, stored);
        let mut former = vec![stored];
        former.extend(
            later
                .iter()
                .map(String::as_str)
                .filter(|it| *it != worker.present_name()),
        );
        format!("`formerNames: {former:?}`")
    }

    /// Finds a worker that would replace a renamed one, although it may only have the same first name.
    fn reuse(
        &self,
        each: &Deployed,
        worker: &WorkerDefinition,
        scripts: &Scripts,
    ) -> Option<String> {
        let name = worker.name.as_str();
        let present = self.system.present_name(self.namespace, name);
        if present == name || !later_names(worker).is_empty() || each.is_return {
            return None;
        }
        let origin = self
            .system
            .origins
            .get(&(self.namespace.clone(), name.to_owned()))?;
        let is_reversal = each.project_name() == origin.project.as_ref()
            && (scripts.is_whole_project || is_same_file(&each.file, &origin.file));
        (is_declared_new(worker) || !is_reversal).then(|| {
            format!(
                "{name} is the first name of {present}, and would take over its instances; choose another name, or \
                 reverse the rename with `formerNames: {:?}`",
                [name, present]
            )
        })
    }
}

fn later_names(worker: &WorkerDefinition) -> &[String] {
    worker.later_names().unwrap_or_default()
}

fn is_declared_new(worker: &WorkerDefinition) -> bool {
    worker.later_names().is_some_and(<[String]>::is_empty)
}

fn exported(programs: &[Deployed]) -> Vec<(&Deployed, &WorkerDefinition)> {
    let mut workers = Vec::new();
    for each in programs {
        let own = each
            .program
            .workers()
            .filter(|it| it.exported && each.deploys(&it.name));
        workers.extend(own.map(|worker| (each, worker)));
    }
    workers
}

/// The kinds of worker that a rename keeps.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Workflow,
    Actor,
    Tree,
}

impl Kind {
    /// Returns `None` for a worker without the option `formerNames`: a reactive function, or an async `act`.
    fn of(program: &Program, worker: &WorkerDefinition) -> Option<Kind> {
        if worker.is_tree() {
            Some(Kind::Tree)
        } else if program.is_workflow(worker) {
            Some(Kind::Workflow)
        } else {
            program.is_actor(&worker.name).then_some(Kind::Actor)
        }
    }
}

impl Deployment {
    /// Returns the problems and the warnings. A name that belongs to another worker is a problem. So is a worker that may
    /// have been renamed without `formerNames`, except in `troupe dev` and in the return to an earlier program.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn check_renames(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
        obsolete: &[ObsoleteView],
    ) -> Result<(Vec<String>, Vec<String>), GatewayError> {
        let system = self.gateway.system();
        let names = Names {
            system: &system,
            namespace,
            workers: exported(programs),
            obsolete,
        };
        let mut problems = Vec::new();
        let mut warnings = Vec::new();
        for &(each, worker) in &names.workers {
            let conflict = self.name_conflict(&names, worker).await?;
            if let Some(conflict) = conflict.or_else(|| names.reuse(each, worker, scripts)) {
                problems.push(conflict);
            } else if let Some(question) = self.possible_rename(&names, each, worker).await? {
                if scripts.requires_decisions && !each.is_return {
                    problems.push(question);
                } else {
                    warnings.push(question);
                }
            }
        }
        Ok((problems, warnings))
    }

    /// Describes the names that a deploy or a rollback is about to change, and the schedules that it resumes.
    pub async fn rename_notes(&self, namespace: &Namespace, programs: &[Deployed]) -> Vec<String> {
        let system = self.gateway.system();
        let mut notes = Vec::new();
        for (each, worker) in exported(programs) {
            let before = system.present_name(namespace, &worker.name);
            let after = worker.present_name();
            if system
                .names
                .contains_key(&(namespace.clone(), worker.name.clone()))
            {
                notes.extend((before != after).then(|| {
                    format!(
                        "{before} becomes {after}, and keeps its instances; both names reach them"
                    )
                }));
            } else if each.program.rules_of(&worker.name).has_workflows()
                && !each.program.is_workflow(worker)
                && let Ok(contents) = self.contents_of(namespace, &worker.name).await
                && contents.has_held_times
                && contents.running > 0
            {
                notes.push(format!(
                    "the held schedules of {after} continue, and treat their missed times as after an outage"
                ));
            }
        }
        notes
    }

    /// Finds a name of `worker` that leads to another worker, or to the data of one.
    async fn name_conflict(
        &self,
        names: &Names<'_>,
        worker: &WorkerDefinition,
    ) -> Result<Option<String>, GatewayError> {
        let present = worker.present_name();
        for name in std::iter::once(&worker.name).chain(later_names(worker)) {
            let mut others = names.workers.iter();
            let rival =
                others.find(|(_, it)| it.name != worker.name && later_names(it).contains(name));
            if let Some((each, other)) = rival {
                return Ok(Some(format!(
                    "{name} is also a name of {} in `{}`; choose another name",
                    other.present_name(),
                    each.file
                )));
            }
            let owner = names.system.renames.stored_name(names.namespace, name);
            if owner == worker.name {
                continue;
            }
            let is_alias = owner != name.as_str();
            let is_in_use = names.stays(owner)
                && (!is_alias
                    || names
                        .system
                        .later_names(names.namespace, owner)
                        .contains(name));
            let contents = self.contents_of(names.namespace, owner).await?;
            let hides_data =
                (contents.has_data || contents.delayed > 0) && !is_declared_new(worker);
            if !is_in_use && !hides_data {
                continue;
            }
            return Ok(Some(if is_alias {
                let otherwise = if is_in_use {
                    "another name"
                } else {
                    "`formerNames: []`"
                };
                format!(
                    "the instances of {name} are stored under its first name {owner}; give {present} {} to keep them, \
                     or {otherwise} if it is a different worker",
                    names.option_for(worker, owner)
                )
            } else if hides_data {
                format!(
                    "{name} has data of its own, which cannot be merged with that of {}; choose a third name, or \
                     undeploy {name} and erase its instances",
                    worker.name
                )
            } else {
                format!(
                    "{name} is deployed as a worker of its own; undeploy it, or choose another name"
                )
            }));
        }
        Ok(None)
    }

    /// Asks about a worker that starts empty while one of its kind that has data or starts runs is gone from the source.
    async fn possible_rename(
        &self,
        names: &Names<'_>,
        each: &Deployed,
        worker: &WorkerDefinition,
    ) -> Result<Option<String>, GatewayError> {
        let kind = Kind::of(&each.program, worker);
        if names.is_deployed(&worker.name) || is_declared_new(worker) || kind.is_none() {
            return Ok(None);
        }
        let namespace = names.namespace;
        let mut gone = Vec::new();
        let mut options = Vec::new();
        for (name, id) in self.gateway.names(namespace) {
            let Some(obsolete) = names.obsolete.iter().find(|it| it.name == name) else {
                continue;
            };
            let old = self.program_by(namespace, &name, id).await;
            let old_kind = old.and_then(|old| Kind::of(&old, old.worker(&name)?));
            let is_other_kind = old_kind.is_some_and(|it| Some(it) != kind);
            let trigger = obsolete.trigger.as_ref().filter(|_| !obsolete.pruned);
            if !is_other_kind
                && (trigger.is_some() || self.contents_of(namespace, &name).await?.has_data)
            {
                let present = names.system.present_name(namespace, &name);
                gone.push(match trigger {
                    Some(trigger) => {
                        format!("{present}, whose {trigger} would keep starting runs,")
                    }
                    None => present.to_owned(),
                });
                options.push(names.option_for(worker, &name));
            }
        }
        if gone.is_empty() || self.contents_of(namespace, &worker.name).await?.has_data {
            return Ok(None);
        }
        Ok(Some(format!(
            "{} is new and starts empty, while the instances and keyed results of {} have lost their source; if it was \
             renamed, give it {}, and otherwise `formerNames: []`",
            worker.present_name(),
            gone.join(" and "),
            options.join(" or ")
        )))
    }
}
