//! Records a deploy, rollback or undeploy in one step, and numbers the resulting releases.
//!
//! A release is copied from the state, so it describes the whole project even if a command changes one worker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use transport::{MessageId, Namespace};

use super::command::{ActivateNames, DeployedBy, NewRollout};
use super::release::{
    Release, ReleaseContent, ReleasedWorker, Rollout, RolloutKind, RolloutRecord,
};
use super::state::{SystemState, WorkerOrigin};
use super::{programs, webhooks};
use crate::entries::outcome::Rejection;
use crate::store::StateStore;
use crate::{codes, keys};

/// The number of releases that a project keeps.
pub(super) const RELEASES_MAX: u64 = 50;
/// The number of finished rollouts that are kept to recognise repeated requests.
const FINISHED_MAX: usize = 256;

impl SystemState {
    /// Returns the retained releases of a project with their numbers, newest first.
    pub fn releases_of<'a>(
        &'a self,
        namespace: &Namespace,
        project: &str,
    ) -> impl Iterator<Item = (u64, &'a Release)> + use<'a> {
        let id = |number: u64| (namespace.clone(), project.to_owned(), number);
        let releases = self.releases.range(id(0)..=id(u64::MAX));
        releases.rev().map(|(id, release)| (id.2, &**release))
    }

    /// Returns a release, if it is retained.
    #[must_use]
    pub fn release(&self, namespace: &Namespace, project: &str, number: u64) -> Option<&Release> {
        let id = (namespace.clone(), project.to_owned(), number);
        self.releases.get(&id).map(|release| &**release)
    }

    /// Returns the projects of a namespace that have releases.
    #[must_use]
    pub fn projects(&self, namespace: &Namespace) -> BTreeSet<&str> {
        let own = self.releases.keys().filter(|id| id.0 == *namespace);
        own.map(|id| id.1.as_str()).collect()
    }

    /// Returns the project to which a deployed worker belongs.
    #[must_use]
    pub fn project_of(&self, namespace: &Namespace, worker: &str) -> Option<&String> {
        let id = (namespace.clone(), worker.to_owned());
        self.names.get(&id)?;
        self.origins.get(&id)?.project.as_ref()
    }

    /// Returns the rollout of a request, with the version that recorded it.
    #[must_use]
    pub fn rollout(&self, id: MessageId) -> Option<(u64, &RolloutRecord)> {
        let found = self.rollouts.iter().find(|(_, it)| it.rollout.id == id);
        found.map(|(version, record)| (*version, &**record))
    }

    /// Returns the unfinished rollouts with the versions that recorded them, oldest first.
    pub fn unfinished_rollouts(&self) -> impl Iterator<Item = (u64, &Rollout)> {
        let open = self.rollouts.iter().filter(|(_, it)| it.finished.is_none());
        open.map(|(version, record)| (*version, &record.rollout))
    }
}

fn require_semantics(state: &SystemState) -> Result<(), Rejection> {
    if state.semantics.numbers_releases() {
        return Ok(());
    }
    let message = "releases need semantics version 7";
    Err(Rejection::new(codes::SEMANTICS, message))
}

/// Applies all parts of a change, or none.
pub(super) fn start(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    new: &NewRollout,
) -> Result<(), Rejection> {
    require_semantics(state)?;
    if state.rollout(new.rollout.id).is_some() {
        return Ok(());
    }
    let namespace = &new.rollout.namespace;
    let projects = affected_projects(state, new);
    if is_outdated(state, new, &projects) {
        let message =
            "nothing was changed, because another deploy or rollback of these workers came first";
        return Err(Rejection::new(codes::SUPERSEDED, message));
    }
    let baselines = Vec::from_iter(projects.iter().map(|it| baseline(state, new, it)));
    change(state, store, new)?;
    let mut releases = BTreeMap::new();
    for (project, baseline) in projects.into_iter().zip(baselines) {
        append(state, store, namespace, &project, baseline);
        let release = Release {
            content: content(state, namespace, &project),
            version: state.version + 1,
            deployed_ms: state.time_ms,
            client: new.client.clone(),
            previous: previous(state, &new.rollout, &project),
            restores: match new.rollout.kind {
                RolloutKind::ProjectRollback(number) => Some(number),
                RolloutKind::Deploy | RolloutKind::WorkerRollback => None,
            },
        };
        append(state, store, namespace, &project, release);
        if let Some((number, _)) = state.releases_of(namespace, &project).next() {
            releases.insert(project, number);
        }
    }
    let record = RolloutRecord {
        rollout: new.rollout.clone(),
        releases,
        finished: None,
    };
    let version = state.version + 1;
    put_rollout(state, store, version, record);
    Ok(())
}

fn change(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    new: &NewRollout,
) -> Result<(), Rejection> {
    let rollout = &new.rollout;
    let names = ActivateNames {
        namespace: rollout.namespace.clone(),
        names: rollout.names.clone(),
        removed: rollout.removed.clone(),
    };
    // This comes first, because the other parts cannot be rejected at this semantics version.
    programs::activate(state, store, &names)?;
    programs::set_origins(state, store, &rollout.namespace, &new.origins)?;
    for rules in &new.webhooks {
        webhooks::set(state, store, rules)?;
    }
    if let Some(client) = new.client.clone() {
        let deployer = DeployedBy {
            namespace: names.namespace,
            workers: names.names,
            client,
        };
        programs::record_deployer(state, store, &deployer);
    }
    Ok(())
}

/// Returns the projects that gain, lose or change a worker or a webhook.
fn affected_projects(state: &SystemState, new: &NewRollout) -> BTreeSet<String> {
    let rollout = &new.rollout;
    let mut projects = BTreeSet::new();
    let names = rollout.names.iter().map(|(name, _)| name);
    for name in names.chain(&rollout.removed) {
        let origin = state
            .origins
            .get(&(rollout.namespace.clone(), name.clone()));
        projects.extend(origin.and_then(|it| it.project.clone()));
    }
    for (_, origin) in &new.origins {
        projects.extend(origin.as_ref().and_then(|it| it.project.clone()));
    }
    for webhooks in &new.webhooks {
        projects.insert(webhooks.project.clone());
        for name in webhooks.rules.keys() {
            let old = state
                .webhooks
                .get(&(rollout.namespace.clone(), name.clone()));
            projects.extend(old.map(|it| it.project.clone()));
        }
    }
    projects
}

/// Returns whether the workers or their projects have changed since the gateway began its checks.
fn is_outdated(state: &SystemState, new: &NewRollout, projects: &BTreeSet<String>) -> bool {
    let namespace = &new.rollout.namespace;
    let has_new_release = projects.iter().any(|project| {
        let latest = state.releases_of(namespace, project).next();
        latest.is_some_and(|(_, release)| release.version > new.checked_at)
    });
    has_new_release
        || new.rollout.names.iter().any(|(name, program)| {
            let active = state.names.get(&(namespace.clone(), name.clone()));
            active.is_some_and(|it| it.version > new.checked_at && it.program != *program)
        })
}

/// Returns a deployed worker, if `origin` places it in the project.
fn released(
    state: &SystemState,
    id: &(Namespace, String),
    origin: &WorkerOrigin,
    project: &str,
) -> Option<ReleasedWorker> {
    let active = state.names.get(id)?;
    (origin.project.as_deref() == Some(project)).then(|| ReleasedWorker {
        program: active.program,
        environment: origin.environment.clone(),
        file: origin.file.clone(),
    })
}

fn content(state: &SystemState, namespace: &Namespace, project: &str) -> ReleaseContent {
    let mut content = ReleaseContent::default();
    for (id, origin) in &state.origins {
        if id.0 == *namespace
            && let Some(worker) = released(state, id, origin, project)
        {
            content.workers.insert(id.1.clone(), worker);
        }
    }
    for (id, webhook) in &state.webhooks {
        if id.0 == *namespace && webhook.project == project {
            content.webhooks.insert(id.1.clone(), webhook.rule.clone());
        }
    }
    content
}

/// Describes a project before a change. That differs from its latest release if it was deployed before semantics
/// version 7, or takes over deployed workers, which a rollback must not undeploy.
fn baseline(state: &SystemState, new: &NewRollout, project: &str) -> Release {
    let namespace = &new.rollout.namespace;
    let mut content = content(state, namespace, project);
    for (name, origin) in &new.origins {
        let id = (namespace.clone(), name.clone());
        if let Some(origin) = origin
            && let Some(worker) = released(state, &id, origin, project)
        {
            content.workers.entry(id.1).or_insert(worker);
        }
    }
    let programs = content.programs().filter_map(|id| state.programs.get(&id));
    let installed_ms = programs.map(|program| program.installed_ms).max();
    let latest = state.releases_of(namespace, project).next();
    Release {
        content,
        version: state.version + 1,
        deployed_ms: installed_ms.unwrap_or(state.time_ms),
        client: None,
        previous: latest.map(|(number, _)| number),
        restores: None,
    }
}

/// Returns the release to which a rollback leads after this rollout. It never undoes another rollback.
fn previous(state: &SystemState, rollout: &Rollout, project: &str) -> Option<u64> {
    let namespace = &rollout.namespace;
    let (number, latest) = state.releases_of(namespace, project).next()?;
    match rollout.kind {
        RolloutKind::Deploy => Some(number),
        RolloutKind::ProjectRollback(to) => state.release(namespace, project, to)?.previous,
        RolloutKind::WorkerRollback => {
            let before = state.release(namespace, project, latest.previous?)?;
            if before.content == content(state, namespace, project) {
                return before.previous;
            }
            // With any other program, that release could bring back the code that the worker has just left.
            let mut names = rollout.names.iter();
            let agrees = names.all(|(name, id)| before.content.program_of(name) == Some(*id));
            latest.previous.filter(|_| agrees)
        }
    }
}

/// Stores a release under the next number, unless it changes nothing.
fn append(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    namespace: &Namespace,
    project: &str,
    release: Release,
) {
    let latest = state.releases_of(namespace, project).next();
    let number = match latest {
        Some((_, latest)) if latest.content == release.content => return,
        None if release.content == ReleaseContent::default() => return,
        Some((number, _)) => number + 1,
        None => 1,
    };
    let id = |number: u64| (namespace.clone(), project.to_owned(), number);
    let key = |number: u64| keys::system_release(namespace, project, number);
    store.put(&key(number), keys::encode_record(&(id(number), &release)));
    state.releases.insert(id(number), Arc::new(release));
    let expired = number.saturating_sub(RELEASES_MAX);
    if state.releases.remove(&id(expired)).is_some() {
        store.delete(&key(expired));
    }
}

/// Marks a rollout as complete, unless it is unknown or already complete.
pub(super) fn finish(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    id: MessageId,
) -> Result<(), Rejection> {
    require_semantics(state)?;
    let Some((version, record)) = state.rollout(id).filter(|(_, it)| it.finished.is_none()) else {
        return Ok(());
    };
    let record = RolloutRecord {
        finished: Some(state.version + 1),
        ..record.clone()
    };
    put_rollout(state, store, version, record);
    let finished = state
        .rollouts
        .iter()
        .filter(|(_, it)| it.finished.is_some());
    let expired = finished.map(|(version, _)| *version).nth_back(FINISHED_MAX);
    if let Some(version) = expired {
        state.rollouts.remove(&version);
        store.delete(&keys::system_rollout(version));
    }
    Ok(())
}

/// Reopens the rollouts that finished after a backup's cut, because the shards in the backup may lack their moves.
pub(super) fn reopen_after(state: &mut SystemState, store: &mut dyn StateStore, cut: u64) {
    let rollouts = state.rollouts.clone();
    for (version, record) in rollouts {
        if record.finished > Some(cut) {
            let mut record = Arc::unwrap_or_clone(record);
            record.finished = None;
            put_rollout(state, store, version, record);
        }
    }
}

fn put_rollout(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    version: u64,
    record: RolloutRecord,
) {
    let bytes = keys::encode_record(&(version, &record));
    store.put(&keys::system_rollout(version), bytes);
    state.rollouts.insert(version, Arc::new(record));
}
