//! Compares a deploy with the origins of the deployed workers, to notice those that were renamed or removed.
//!
//! Only workers of a named project are ever removed. A plain file has no identity except its path, which depends on the
//! directory from which it is deployed, so its obsolete workers are only reported.

use api::ObsoleteView;
use cluster::system::WorkerOrigin;
use transport::Namespace;
use vm::source::Lookup;

use super::{Deployed, Deployment, Scripts};
use crate::gateway::GatewayError;

impl Deployed {
    fn exported(&self) -> impl Iterator<Item = &vm::WorkerDefinition> {
        self.program.workers().filter(|worker| worker.exported)
    }

    pub(super) fn project_name(&self) -> Option<&String> {
        self.project.as_ref()?.name.as_ref()
    }

    fn file_in_project(&self) -> &str {
        self.project
            .as_ref()
            .map_or(&self.file, |project| project.relative(&self.file))
    }

    /// Returns whether this program replaces the source from which a worker was deployed.
    fn supersedes(&self, origin: &WorkerOrigin, scripts: &Scripts) -> bool {
        match (self.project_name(), &origin.project) {
            (Some(new), Some(old)) => {
                new == old && (scripts.is_whole_project || self.file_in_project() == origin.file)
            }
            _ => is_same_file(self.file_in_project(), &origin.file),
        }
    }
}

/// Returns whether one path is a suffix of the other, as when a file is deployed from different directories.
#[must_use]
pub fn is_same_file(one: &str, other: &str) -> bool {
    one.rsplit('/')
        .zip(other.rsplit('/'))
        .all(|(one, other)| one == other)
}

fn defines(programs: &[Deployed], name: &str) -> bool {
    programs
        .iter()
        .flat_map(Deployed::exported)
        .any(|worker| worker.name == name)
}

/// Returns whether the source still has a worker, although perhaps in no entry file.
fn is_in_source(programs: &[Deployed], name: &str) -> bool {
    defines(programs, name) || programs.iter().any(|each| each.calls_copy_of(name))
}

impl Deployment {
    /// Warns of the deployed workers that have left the entry files, but that the programs still import and call.
    pub(super) fn import_warnings(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
    ) -> Vec<String> {
        let system = self.gateway.system();
        let mut warnings = Vec::new();
        for (name, _) in self.gateway.names(namespace) {
            if !defines(programs, &name)
                && let Some(origin) = system.origins.get(&(namespace.clone(), name.clone()))
                && programs.iter().any(|each| each.supersedes(origin, scripts))
                && let Some(caller) = programs.iter().find(|each| each.calls_copy_of(&name))
                && let Some(worker) = caller.program.worker(&name)
                && let Some((source, _)) = caller.program.sources().file_at(worker.span.start)
            {
                let remedy = if source.name == caller.program.source().name {
                    "export it".to_owned()
                } else if scripts.is_whole_project {
                    format!(
                        "add its file {} to `entries`, with its path in the project",
                        source.name
                    )
                } else {
                    format!("deploy its file {} too", source.name)
                };
                warnings.push(format!(
                    "{} calls {}, which no deployed file exports any more, so it stays deployed with its old code, even \
                     with `--prune`; {remedy}",
                    caller.file,
                    worker.present_name()
                ));
            }
        }
        warnings
    }

    /// Returns the workers that a deploy makes obsolete. Changes nothing.
    ///
    /// # Errors
    /// If the deploy would drop a worker's environment by omission, or if a whole project would leave an
    /// obsolete schedule or subscription running.
    pub async fn review(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
    ) -> Result<Vec<ObsoleteView>, GatewayError> {
        for each in programs {
            if (scripts.prunes || scripts.is_whole_project) && each.project_name().is_none() {
                return Err(GatewayError::BadRequest(format!(
                    "`{}` belongs to no project; add a `troupe.project.json` with a `name`, or remove workers with \
                     `troupe undeploy`",
                    each.file
                )));
            }
            self.check_environment(namespace, scripts, each)?;
        }
        self.check_webhooks(namespace, scripts, programs)?;
        let obsolete = self.obsolete(namespace, scripts, programs).await;
        let kept = obsolete.iter().filter(|worker| {
            scripts.is_whole_project && worker.project.is_some() && !worker.pruned
        });
        let running: Vec<String> = kept
            .filter_map(|worker| {
                Some(format!(
                    "the {} of {}",
                    worker.trigger.as_ref()?,
                    worker.name
                ))
            })
            .collect();
        if running.is_empty() {
            return Ok(obsolete);
        }
        Err(GatewayError::BadRequest(format!(
            "{} would keep starting runs, although the project no longer defines the worker; deploy with `--prune` to \
             undeploy it, add its file to `entries`, or, if it was renamed, give it `formerNames`",
            running.join(" and ")
        )))
    }

    fn check_environment(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        new: &Deployed,
    ) -> Result<(), GatewayError> {
        let (Some(project), Some(name), None) =
            (&new.project, new.project_name(), &scripts.files.environment)
        else {
            return Ok(());
        };
        let system = self.gateway.system();
        let deployed = system.origins.iter().filter(|(id, origin)| {
            id.0 == *namespace && origin.project == project.name && system.names.contains_key(id)
        });
        let mut environments = deployed.filter_map(|(_, origin)| origin.environment.as_ref());
        match environments.find(|environment| project.environments.contains(environment)) {
            None => Ok(()),
            Some(environment) => Err(GatewayError::BadRequest(format!(
                "the project {name} is deployed with the environment `{environment}`, but this deploy selects none; \
                 pass `--environment {environment}`"
            ))),
        }
    }

    async fn obsolete(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
    ) -> Vec<ObsoleteView> {
        let system = self.gateway.system();
        let pruned = self.pruned(namespace, scripts, programs);
        let is_superseded =
            |origin: &WorkerOrigin| programs.iter().any(|each| each.supersedes(origin, scripts));
        let mut obsolete = Vec::new();
        for (name, id) in self.gateway.names(namespace) {
            let recorded = system.origins.get(&(namespace.clone(), name.clone()));
            if defines(programs, &name)
                || recorded
                    .is_some_and(|origin| !is_superseded(origin) || is_in_source(programs, &name))
            {
                continue;
            }
            let program = self.program_by(namespace, &name, id).await;
            // Earlier releases recorded no origin, but the program has the end of its path.
            let origin = recorded.cloned().or_else(|| {
                Some(WorkerOrigin {
                    project: None,
                    environment: None,
                    file: program.as_ref()?.source().name.clone(),
                })
            });
            let Some(origin) = origin.filter(is_superseded) else {
                continue;
            };
            let trigger = program.as_ref().and_then(|program| {
                let options = &program.worker(&name)?.options;
                let schedule = options.schedule.as_ref().map(|_| "schedule");
                schedule.or(options.subscribe.as_ref().map(|_| "subscription"))
            });
            obsolete.push(ObsoleteView {
                pruned: pruned.contains(&name),
                name,
                file: origin.file,
                project: origin.project,
                trigger: trigger.map(str::to_owned),
            });
        }
        obsolete
    }

    /// Returns the names to undeploy, including those whose removal may not have reached every shard.
    pub(super) fn pruned(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
    ) -> Vec<String> {
        if !scripts.prunes {
            return Vec::new();
        }
        let system = self.gateway.system();
        let pruned = system.origins.iter().filter(|((within, name), origin)| {
            within == namespace
                && origin.project.is_some()
                && programs.iter().any(|each| each.supersedes(origin, scripts))
                && !is_in_source(programs, name)
        });
        pruned.map(|((_, name), _)| name.clone()).collect()
    }

    /// Returns the origins that a deploy changes. Those of the `pruned` workers are cleared.
    pub(super) fn changed_origins(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
        pruned: &[String],
    ) -> Vec<(String, Option<WorkerOrigin>)> {
        let system = self.gateway.system();
        let mut changes: Vec<_> = pruned.iter().map(|name| (name.clone(), None)).collect();
        for each in programs {
            let origin = WorkerOrigin {
                project: each.project_name().cloned(),
                environment: scripts.files.environment.clone(),
                file: each.file_in_project().to_owned(),
            };
            // An edit in the console has no project name, and must not take the worker out of its project.
            let stays = |old: &WorkerOrigin| {
                *old == origin
                    || (old.project.is_some()
                        && origin.project.is_none()
                        && each.supersedes(old, scripts))
            };
            for worker in each.exported() {
                if !system
                    .origins
                    .get(&(namespace.clone(), worker.name.clone()))
                    .is_some_and(stays)
                {
                    changes.push((worker.name.clone(), Some(origin.clone())));
                }
            }
        }
        changes
    }
}
