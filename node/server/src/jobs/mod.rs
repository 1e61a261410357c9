//! Runs migrations and bulk actions in the background.
//!
//! The system group stores each job with its latest checkpoint, and the group's leader runs it. If the leader changes,
//! the new one resumes from the checkpoint, so every step of a job must be safe to repeat.

mod batches;
mod checkpoint;
mod copies;
mod decisions;
mod erasure;
mod migrations;
mod selection;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::JobView;
use bytes::Bytes;
use cluster::system::{Job, JobStatus, NewJob, SystemCommand, SystemOutcome, SystemState};
use serde::{Deserialize, Serialize};
use tokio::task::{AbortHandle, JoinHandle, JoinSet};
use transport::{MessageId, Namespace};

use crate::deployment::{Deployment, is_transient};
use crate::gateway::{Gateway, GatewayError};
use checkpoint::{Checkpoints, Progress};
use vm::Semantics;

/// How often a node checks whether it has become the leader, and so the delay before a job is retried.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// The number of concurrent actions or reads of a batch. More would delay client requests.
const CONCURRENT: usize = 32;

/// The stored request of a job. It is JSON, so that later versions can add fields.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Request {
    Migration(migrations::Request),
    Batch(batches::Request),
}

impl Request {
    /// Returns `None` for a kind of job that this release does not know.
    fn of(job: &Job) -> Option<Request> {
        serde_json::from_slice(&job.definition.request).ok()
    }
}

/// Starts, reports and cancels jobs.
pub struct Jobs {
    gateway: Arc<Gateway>,
    deployment: Arc<Deployment>,
}

impl Jobs {
    /// Creates the component on top of a node's gateway.
    #[must_use]
    pub fn new(gateway: Arc<Gateway>, deployment: Arc<Deployment>) -> Jobs {
        Jobs {
            gateway,
            deployment,
        }
    }

    /// Stores a job, and returns it once this node has applied the command.
    async fn start(
        &self,
        (namespace, client): (&Namespace, Option<&str>),
        request: &Request,
        selection: Option<Bytes>,
    ) -> Result<Job, GatewayError> {
        let id = self.gateway.header(None, None)?.stamp.id;
        let job = NewJob {
            id,
            namespace: namespace.clone(),
            started_by: client.map(str::to_owned),
            request: checkpoint::encode(request),
            selection,
        };
        self.propose(SystemCommand::StartJob(job)).await?;
        self.find(namespace, &id.to_string()).await
    }

    /// Cancels a job, unless it has ended. Work that is in flight may still complete.
    ///
    /// # Errors
    /// If the namespace has no such job, or the system group has no leader in time.
    pub async fn cancel(&self, namespace: &Namespace, id: &str) -> Result<(), GatewayError> {
        let job = self.find(namespace, id).await?;
        self.propose(SystemCommand::CancelJob(job.definition.id))
            .await
    }

    async fn propose(&self, command: SystemCommand) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::runs_jobs) {
            return Err(self.gateway.upgrade_in_progress());
        }
        match self.gateway.propose_system(command).await? {
            SystemOutcome::Rejected(rejection) => Err(GatewayError::Refused(rejection)),
            SystemOutcome::Done { version } if self.gateway.system().version >= version => Ok(()),
            SystemOutcome::Done { .. } => Err(GatewayError::Unavailable {
                detail:
                    "this node lags behind the system group; check the job through another node"
                        .to_owned(),
                unknown: true,
            }),
        }
    }

    /// Returns a job. Waits briefly for an unknown one, which another node may have just started.
    async fn find(&self, namespace: &Namespace, id: &str) -> Result<Job, GatewayError> {
        let unknown = || {
            GatewayError::NotFound(format!(
                "job `{id}` does not exist or is no longer retained"
            ))
        };
        let id: MessageId = id.parse().map_err(|_| unknown())?;
        let mut states = self.gateway.groups().system();
        let known = states.wait_for(|state| state.jobs.contains_key(&id));
        let job = match tokio::time::timeout(POLL_EVERY, known).await {
            Ok(Ok(state)) => state.jobs.get(&id).cloned(),
            _ => None,
        };
        job.filter(|job| job.definition.namespace == *namespace)
            .ok_or_else(unknown)
    }

    /// Like [`Jobs::find`], but also waits briefly for a selection, which another node may have just reported.
    async fn find_selected(&self, namespace: &Namespace, id: &str) -> Result<Job, GatewayError> {
        let job = self.find(namespace, id).await?;
        let mut states = self.gateway.groups().system();
        let has_selection = |job: &Job| job.definition.selection.is_some();
        let selected = states.wait_for(|state| {
            state
                .jobs
                .get(&job.definition.id)
                .is_some_and(has_selection)
        });
        if tokio::time::timeout(POLL_EVERY, selected).await.is_err() {
            return Ok(job);
        }
        self.find(namespace, id).await
    }

    /// Returns the jobs of a namespace, newest first.
    fn list(&self, namespace: &Namespace) -> Vec<Job> {
        let system = self.gateway.system();
        let jobs = system
            .jobs
            .values()
            .filter(|job| job.definition.namespace == *namespace);
        let mut jobs: Vec<Job> = jobs.cloned().collect();
        jobs.sort_by_key(|job| std::cmp::Reverse(job.started_ms));
        jobs
    }

    /// Runs a job until it ends or an error interrupts it. After a transient error the job stays running, and is retried.
    async fn run(self: Arc<Self>, job: Job) {
        let mut checkpoints = Checkpoints::new(&self.gateway, &job);
        let result = match Request::of(&job) {
            Some(Request::Migration(request)) => {
                self.run_migration(&job, &request, &mut checkpoints).await
            }
            Some(Request::Batch(request)) => self.run_batch(&job, &request, &mut checkpoints).await,
            None => Err(GatewayError::BadRequest(
                "this release cannot run the job".to_owned(),
            )),
        };
        let ended = match result {
            Ok(()) => checkpoints.save(JobStatus::Completed, None).await,
            Err(error) if is_transient(&error) => Err(error),
            Err(error) => {
                checkpoints.progress.error = Some(error.problem().detail);
                checkpoints.save(JobStatus::Failed, None).await
            }
        };
        if let Err(error) = ended {
            tracing::warn!(job = %job.definition.id, %error, "a job was interrupted; retrying");
            tokio::time::sleep(POLL_EVERY).await;
        }
    }
}

fn view(job: &Job, progress: &Progress) -> JobView {
    JobView {
        id: job.definition.id.to_string(),
        status: match job.status {
            JobStatus::Running => api::JobStatus::Running,
            JobStatus::Completed => api::JobStatus::Completed,
            JobStatus::Failed => api::JobStatus::Failed,
            JobStatus::Cancelled => api::JobStatus::Cancelled,
        },
        started_by: job.definition.started_by.clone(),
        started_ms: job.started_ms,
        ended_ms: job.ended_ms,
        error: progress.error.clone(),
    }
}

/// Returns whether a migration must wait for an earlier one in its namespace. The workers of one program share their
/// child workers, so concurrent migrations could restart a child twice.
fn is_queued(job: &Job, state: &SystemState) -> bool {
    let migrates = |job: &Job| matches!(Request::of(job), Some(Request::Migration(request)) if !request.is_dry_run());
    let position = |job: &Job| (job.started_ms, job.definition.id);
    let is_ahead = |other: &Job| {
        other.status == JobStatus::Running
            && other.definition.namespace == job.definition.namespace
            && position(other) < position(job)
            && migrates(other)
    };
    migrates(job) && state.jobs.values().any(is_ahead)
}

/// Starts the task that runs all unfinished jobs while this node leads the system group.
pub fn run_jobs(jobs: &Arc<Jobs>) -> JoinHandle<()> {
    let jobs = Arc::clone(jobs);
    tokio::spawn(async move {
        let mut states = jobs.gateway.groups().system();
        let mut tasks = JoinSet::new();
        let mut running = BTreeMap::<MessageId, AbortHandle>::new();
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            let leads = jobs.gateway.groups().leads_system();
            let is_due =
                |job: &&Job| leads && job.status == JobStatus::Running && !is_queued(job, &state);
            // A cancelled job stops by itself, after it has stored its final progress.
            let is_over = |_: &MessageId, task: &mut AbortHandle| task.is_finished() || !leads;
            running
                .extract_if(.., is_over)
                .for_each(|(_, task)| task.abort());
            while tasks.try_join_next().is_some() {}
            for job in state.jobs.values().filter(is_due) {
                let start = || tasks.spawn(Arc::clone(&jobs).run(job.clone()));
                running.entry(job.definition.id).or_insert_with(start);
            }
            if let Ok(Err(_closed)) = tokio::time::timeout(POLL_EVERY, states.changed()).await {
                return;
            }
        }
    })
}
