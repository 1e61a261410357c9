//! The progress of a job, and its checkpoints in the system group.

use api::{BatchFailure, MigratedView};
use bytes::Bytes;
use cluster::system::{Job, JobStatus, JobUpdate, SystemCommand, SystemOutcome, SystemState};
use serde::{Deserialize, Serialize};
use transport::MessageId;

use crate::gateway::{Gateway, GatewayError};

/// The stored progress of a job. It is JSON, so that later versions can add fields.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    /// The amount of work: selected instances for a batch, shards for a migration.
    pub(super) total: u64,
    /// The part of `total` that is done.
    pub(super) done: u64,
    /// The number of instances that the job has changed.
    pub(super) succeeded: u64,
    pub(super) examples: Vec<String>,
    pub(super) failures: Vec<BatchFailure>,
    pub(super) repeated_calls: std::collections::BTreeMap<String, u64>,
    pub(super) migrated: Vec<MigratedView>,
    pub(super) error: Option<String>,
}

impl Progress {
    pub(super) fn of(job: &Job) -> Progress {
        serde_json::from_slice(&job.progress).unwrap_or_default()
    }
}

/// The progress of a job that this node runs.
pub(super) struct Checkpoints<'a> {
    gateway: &'a Gateway,
    id: MessageId,
    revision: u64,
    pub(super) progress: Progress,
}

impl<'a> Checkpoints<'a> {
    pub(super) fn new(gateway: &'a Gateway, job: &Job) -> Checkpoints<'a> {
        Checkpoints {
            gateway,
            id: job.definition.id,
            revision: job.revision,
            progress: Progress::of(job),
        }
    }

    /// Stores the progress. Fails with a transient error if another node has updated the job, so that this node stops
    /// and looks at the stored job again.
    pub(super) async fn save(
        &mut self,
        status: JobStatus,
        selection: Option<Bytes>,
    ) -> Result<(), GatewayError> {
        let update = JobUpdate {
            id: self.id,
            revision: self.revision,
            status,
            progress: encode(&self.progress),
            selection,
        };
        match self
            .gateway
            .propose_system(SystemCommand::UpdateJob(update))
            .await?
        {
            SystemOutcome::Done { .. } => {
                self.revision += 1;
                Ok(())
            }
            SystemOutcome::Rejected(rejection) => Err(GatewayError::Unavailable {
                detail: rejection.message,
                unknown: false,
            }),
        }
    }
}

pub(super) fn encode<T: Serialize>(value: &T) -> Bytes {
    serde_json::to_vec(value)
        .expect("the records of jobs serialize to JSON")
        .into()
}

/// Returns whether the stored job is still running, and so has not been cancelled.
pub(super) fn is_running(state: &SystemState, job: &Job) -> bool {
    let stored = state.jobs.get(&job.definition.id);
    stored.is_some_and(|job| job.status == JobStatus::Running)
}

/// Runs `work` until it ends or the job is cancelled.
pub(super) async fn unless_cancelled<T>(
    gateway: &Gateway,
    job: &Job,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut states = gateway.groups().system();
    tokio::select! {
        output = work => Some(output),
        _ = states.wait_for(|state| !is_running(state, job)) => None,
    }
}
