//! The progress of a job, and its checkpoints in the system group.

use std::time::Duration;

use api::{BatchFailure, MigratedView};
use bytes::Bytes;
use cluster::system::{Job, JobStatus, JobUpdate, SystemCommand, SystemOutcome, SystemState};
use serde::{Deserialize, Serialize};
use transport::MessageId;

use crate::gateway::{Gateway, GatewayError};

/// The text that replaces the data of an erased instance.
pub(super) const ERASED: &str = "[erased]";
/// How long a node waits to see the update that made its checkpoint stale.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(1);

/// The stored progress of a job. It is JSON, so that later versions can add fields.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    /// The amount of work: selected instances for a batch, shards for a migration.
    pub(super) total: u64,
    /// The part of `total` that is done.
    pub(super) done: u64,
    /// The number of instances that the job has changed or skipped. Earlier releases count all others as failed.
    pub(super) succeeded: u64,
    /// The part of `succeeded` for which there was nothing to do.
    pub(super) skipped: u64,
    /// The part of `total` that a batch has searched for queued runs.
    pub(super) searched: usize,
    /// The queued runs on which a batch has acted, and which `done` does not include yet.
    pub(super) dequeued: Positions,
    pub(super) examples: Vec<String>,
    pub(super) failures: Vec<BatchFailure>,
    pub(super) repeated_calls: std::collections::BTreeMap<String, u64>,
    pub(super) migrated: Vec<MigratedView>,
    pub(super) error: Option<String>,
    /// The erasures since the last checkpoint, one for each revision. The node that runs the job may still hold their
    /// data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) erased: Vec<Erasure>,
}

/// The instances that one erasure has removed, as `NAME/KEY`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Erasure {
    Instance(String),
    /// Stored since semantics version 7.
    Batch(Vec<String>),
}

impl Erasure {
    pub(super) fn instances(&self) -> &[String] {
        match self {
            Erasure::Instance(instance) => std::slice::from_ref(instance),
            Erasure::Batch(instances) => instances,
        }
    }
}

/// A set of positions in a selection, as a bitmap, which keeps checkpoints small.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Positions(Vec<u32>);

impl Positions {
    pub(super) fn insert(&mut self, position: usize) {
        self.0.resize(self.0.len().max(position / 32 + 1), 0);
        self.0[position / 32] |= 1 << (position % 32);
    }

    pub(super) fn remove(&mut self, position: usize) {
        if let Some(word) = self.0.get_mut(position / 32) {
            *word &= !(1 << (position % 32));
        }
    }

    pub(super) fn contains(&self, position: usize) -> bool {
        self.0
            .get(position / 32)
            .is_some_and(|word| *word & (1 << (position % 32)) != 0)
    }

    pub(super) fn count(&self) -> u64 {
        self.0.iter().map(|word| u64::from(word.count_ones())).sum()
    }
}

impl Progress {
    pub(super) fn of(job: &Job) -> Progress {
        serde_json::from_slice(&job.progress).unwrap_or_default()
    }

    /// Removes everything that derives from the state, history or errors of an instance, given as `NAME/KEY`.
    pub(super) fn redact(&mut self, instance: &str) {
        for failure in &mut self.failures {
            if failure.instance == instance {
                ERASED.clone_into(&mut failure.message);
            }
        }
        let Some((name, key)) = instance.split_once('/') else {
            return;
        };
        let workers = self.migrated.iter_mut().filter(|one| one.name == name);
        for group in workers.flat_map(|one| one.waits.iter_mut().chain(&mut one.warnings)) {
            let Some(position) = group.examples.iter().position(|example| example == key) else {
                continue;
            };
            // The states and differences are those of the first example.
            if position == 0 {
                group.states = None;
                group.differences.clear();
            }
            // The reason may be the message of an error that a script threw.
            if let Some(why) = &mut group.why {
                ERASED.clone_into(why);
            }
        }
    }
}

/// The progress of a job that this node runs.
pub(super) struct Checkpoints<'a> {
    gateway: &'a Gateway,
    id: MessageId,
    revision: u64,
    /// The instances that were erased while this node ran the job. No checkpoint may contain their data.
    erased: Vec<String>,
    /// The length of `Progress::erased` in the stored job at `revision`.
    erased_stored: usize,
    pub(super) progress: Progress,
}

impl<'a> Checkpoints<'a> {
    pub(super) fn new(gateway: &'a Gateway, job: &Job) -> Checkpoints<'a> {
        let mut progress = Progress::of(job);
        Checkpoints {
            gateway,
            id: job.definition.id,
            revision: job.revision,
            erased: Vec::new(),
            erased_stored: std::mem::take(&mut progress.erased).len(),
            progress,
        }
    }

    /// Stores the progress. Fails with a transient error if another node has updated the job, so that this node stops
    /// and looks at the stored job again.
    pub(super) async fn save(
        &mut self,
        status: JobStatus,
        selection: Option<Bytes>,
    ) -> Result<(), GatewayError> {
        loop {
            for instance in &self.erased {
                self.progress.redact(instance);
            }
            let command = SystemCommand::UpdateJob(JobUpdate {
                id: self.id,
                revision: self.revision,
                status,
                progress: encode(&self.progress),
                selection: selection.clone(),
            });
            let SystemOutcome::Rejected(rejection) = self.gateway.propose_system(command).await?
            else {
                self.revision += 1;
                self.erased_stored = 0;
                return Ok(());
            };
            if !self.adopt_erasures().await {
                return Err(GatewayError::Unavailable {
                    detail: rejection.message,
                    unknown: false,
                });
            }
        }
    }

    /// Advances to the stored revision if only erasures have changed the job, and returns whether it did.
    async fn adopt_erasures(&mut self) -> bool {
        let (id, revision) = (self.id, self.revision);
        let mut states = self.gateway.groups().system();
        let is_newer = |job: &Job| job.revision > revision;
        let updated = states.wait_for(|state| state.jobs.get(&id).is_some_and(is_newer));
        let job = match tokio::time::timeout(UPDATE_TIMEOUT, updated).await {
            Ok(Ok(state)) => state.jobs.get(&id).cloned(),
            _ => None,
        };
        let Some(job) = job else {
            return false;
        };
        let erased = Progress::of(&job).erased;
        let added = erased.get(self.erased_stored..).unwrap_or_default();
        if added.len() as u64 != job.revision - revision {
            return false;
        }
        let instances = added.iter().flat_map(Erasure::instances);
        self.erased.extend(instances.cloned());
        (self.revision, self.erased_stored) = (job.revision, erased.len());
        true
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
