//! Selects the stored programs of a rollback, and recognises a repeated request. Nothing is recompiled.

use std::collections::{BTreeMap, BTreeSet};

use cluster::message::ProgramId;
use cluster::system::{
    ProjectWebhooks, ReleaseContent, RolloutKind, RolloutRecord, SystemState, WorkerOrigin,
};
use cluster::{Rejection, codes};
use transport::{Address, MessageId, Namespace};
use vm::{Program, Semantics};

use super::rollout::current_names;
use super::{Deploy, Request, Source};
use crate::deployment::{Deployed, Deployment};
use crate::gateway::GatewayError;

impl Deployment {
    /// Makes `deploy` restore a release: its workers and webhooks, and no others of its project.
    pub(super) async fn select_release(
        &self,
        deploy: &mut Deploy,
        project: Option<&str>,
        to: Option<u64>,
    ) -> Result<(), GatewayError> {
        self.gateway.await_upgrade().await?;
        if !self.gateway.supports(Semantics::numbers_releases) {
            return Err(self.gateway.needs_upgrade("the rollback of a project"));
        }
        let system = self.gateway.system();
        let namespace = &deploy.namespace;
        let project = project.map_or_else(|| only_project(&system, namespace), Ok)?;
        let latest = system.releases_of(namespace, project).next();
        let (current, latest) =
            latest.ok_or_else(|| no_releases(&format!("the project {project}")))?;
        let number = to.or(latest.previous).ok_or_else(|| {
            GatewayError::BadRequest(format!(
                "release {current} of {project} has no previous release to return to; choose one from \
                 `troupe releases` with `--to`, or deploy the desired code"
            ))
        })?;
        let release = system.release(namespace, project, number).ok_or_else(|| {
            GatewayError::NotFound(format!(
                "the project {project} has no release {number}; `troupe releases` lists the retained ones"
            ))
        })?;
        let content = &release.content;
        check_owners(&system, namespace, project, content)?;
        let mut names = Vec::new();
        for (name, worker) in &content.workers {
            let origin = WorkerOrigin {
                project: Some(project.to_owned()),
                environment: worker.environment.clone(),
                file: worker.file.clone(),
            };
            deploy.origins.push((name.clone(), Some(origin)));
            names.push((name.clone(), worker.program));
        }
        for name in latest.content.workers.keys() {
            if !content.workers.contains_key(name) {
                deploy.origins.push((name.clone(), None));
                deploy.removed.push(name.clone());
            }
        }
        deploy.webhooks = vec![ProjectWebhooks {
            namespace: namespace.clone(),
            project: project.to_owned(),
            rules: content.webhooks.clone(),
        }];
        deploy.programs = self.stored_programs(namespace, names).await?;
        deploy.kind = RolloutKind::ProjectRollback(number);
        deploy.releases.insert(project.to_owned(), current);
        Ok(())
    }

    /// Makes `deploy` revert the last deploy of one worker.
    pub(super) async fn select_previous(
        &self,
        deploy: &mut Deploy,
        name: &Address,
    ) -> Result<(), GatewayError> {
        self.gateway.require_worker(name).await?;
        // A shard that lacked an interrupted deploy would skip a program.
        let system = self.gateway.system();
        let unfinished = Vec::from_iter(system.unfinished_rollouts());
        for (version, rollout) in unfinished {
            if rollout.namespace == deploy.namespace
                && rollout.names.iter().any(|it| it.0 == name.name())
            {
                self.activate(version, rollout).await?;
            }
        }
        let before = self.previous_program(name).await?;
        let before = before.filter(|id| self.gateway.system().programs.contains_key(id));
        let before = before.ok_or_else(|| {
            GatewayError::BadRequest(format!(
                "no previous program of {name} is known; deploy the desired script instead"
            ))
        })?;
        let names = vec![(name.name().to_owned(), before)];
        deploy.programs = self.stored_programs(name.namespace(), names).await?;
        deploy.kind = RolloutKind::WorkerRollback;
        Ok(())
    }

    /// Deploys an installed program again, for one of its workers. The caller moves the instances.
    pub(crate) async fn reactivate(
        &self,
        name: &Address,
        program: &Program,
        client: Option<&str>,
    ) -> Result<(), GatewayError> {
        self.gateway.await_upgrade().await?;
        let mut deploy = self.empty_change(name.namespace());
        let scope = BTreeSet::from([name.name().to_owned()]);
        deploy.programs = vec![Deployed::stored(program, scope)];
        deploy.kind = RolloutKind::WorkerRollback;
        self.commit_unchecked(deploy, client).await
    }

    /// Loads the programs of workers.
    pub(super) async fn stored_programs(
        &self,
        namespace: &Namespace,
        names: Vec<(String, ProgramId)>,
    ) -> Result<Vec<Deployed>, GatewayError> {
        let mut scopes = BTreeMap::<ProgramId, BTreeSet<String>>::new();
        for (name, id) in names {
            scopes.entry(id).or_default().insert(name);
        }
        let mut programs = Vec::new();
        for (id, scope) in scopes {
            let Some(name) = scope.first() else { continue };
            let name = Address::bare(namespace.clone(), name.as_str())?;
            let program = self.gateway.program(id, &name).await?;
            programs.push(Deployed::stored(&program, scope));
        }
        programs.sort_by(|one, other| one.file.cmp(&other.file));
        Ok(programs)
    }

    /// Returns an id that only a rollback with the same key and target shares.
    pub(super) fn request_id(&self, request: &Request) -> Result<MessageId, GatewayError> {
        let namespace = request.namespace.as_str();
        let identity = match (&request.source, &request.key) {
            (Source::Release { project, to }, Some(key)) => {
                serde_json::json!([namespace, key, project, to])
            }
            (Source::Previous(name), Some(key)) => serde_json::json!([namespace, key, name.name()]),
            _ => return Ok(self.gateway.header(None, None)?.stamp.id),
        };
        let hash = blake3::hash(identity.to_string().as_bytes());
        Ok(MessageId(std::array::from_fn(|at| hash.as_bytes()[at])))
    }

    /// If a request repeats a recorded rollback, completes that one instead of going back further.
    pub(super) async fn repeat_rollback(
        &self,
        request: &Request,
        id: MessageId,
    ) -> Result<Option<Deploy>, GatewayError> {
        let is_dry_run = request.migrate.as_ref().is_some_and(|it| it.dry_run);
        if is_dry_run || matches!(request.source, Source::Scripts(_)) {
            return Ok(None);
        }
        self.catch_up().await?;
        let system = self.gateway.system();
        let repeated = system
            .rollout(id)
            .or_else(|| unfinished_rollback(&system, request));
        let Some((version, record)) = repeated else {
            return Ok(None);
        };
        let rollout = &record.rollout;
        let mut deploy = self.recorded_change(version, rollout).await?;
        if deploy.names().len() < rollout.names.len() {
            let message = "this rollback has been applied, and a later deploy has replaced it";
            return Err(GatewayError::Refused(Rejection::new(
                codes::SUPERSEDED,
                message,
            )));
        }
        self.await_earlier_rollouts(&deploy).await;
        deploy.claim = Some(self.claims.add(rollout.id));
        if record.finished.is_none() {
            self.activate(version, rollout).await?;
        }
        Box::pin(self.move_remaining(&mut deploy)).await?;
        deploy.releases.clone_from(&record.releases);
        let note = "this request repeats a recorded rollback, and goes no further back";
        deploy.notes.push(note.to_owned());
        Box::pin(self.report(&mut deploy)).await;
        Ok(Some(deploy))
    }
}

/// Finds a rollback in progress of the same project or worker, whose result the sender cannot have seen.
fn unfinished_rollback<'a>(
    system: &'a SystemState,
    request: &Request,
) -> Option<(u64, &'a RolloutRecord)> {
    system.unfinished_rollouts().find_map(|(version, rollout)| {
        let (_, record) = system.rollout(rollout.id)?;
        let is_same = match (&request.source, rollout.kind) {
            (Source::Release { project, to: None }, RolloutKind::ProjectRollback(_)) => {
                let only = only_project(system, &request.namespace).ok();
                record.releases.contains_key(project.as_deref().or(only)?)
            }
            (Source::Previous(name), RolloutKind::WorkerRollback) => {
                rollout.names.iter().any(|it| it.0 == name.name())
            }
            _ => false,
        };
        let is_current = current_names(system, version, rollout) == rollout.names;
        (is_same && is_current && rollout.namespace == request.namespace)
            .then_some((version, record))
    })
}

fn only_project<'a>(
    system: &'a SystemState,
    namespace: &Namespace,
) -> Result<&'a str, GatewayError> {
    let projects = Vec::from_iter(system.projects(namespace));
    match projects[..] {
        [] => Err(no_releases("this namespace")),
        [project] => Ok(project),
        _ => Err(GatewayError::BadRequest(format!(
            "this namespace has the projects {}; select one with `--project`",
            projects.join(", ")
        ))),
    }
}

fn no_releases(subject: &str) -> GatewayError {
    GatewayError::NotFound(format!(
        "{subject} has no releases; the next deploy of a project records one, and `troupe rollback NAME` reverts a \
         single worker"
    ))
}

/// Fails if a worker or webhook of a release has since been taken over by another project.
fn check_owners(
    system: &SystemState,
    namespace: &Namespace,
    project: &str,
    content: &ReleaseContent,
) -> Result<(), GatewayError> {
    let workers = content.workers.keys();
    let workers = workers.filter_map(|name| Some((name, system.project_of(namespace, name)?)));
    let webhooks = content.webhooks.keys().filter_map(|name| {
        let webhook = system.webhooks.get(&(namespace.clone(), name.clone()))?;
        Some((name, &webhook.project))
    });
    match workers
        .chain(webhooks)
        .find(|(_, owner)| owner.as_str() != project)
    {
        None => Ok(()),
        Some((name, owner)) => Err(GatewayError::BadRequest(format!(
            "that release has `{name}`, which belongs to the project {owner}; remove it there, or revert single workers \
             with `troupe rollback NAME`"
        ))),
    }
}
