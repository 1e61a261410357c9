//! The records of background jobs. Their requests and progress are opaque to the state machine.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{MessageId, Namespace};

/// The status of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobStatus {
    /// The job has not finished.
    Running,
    /// The job did all its work.
    Completed,
    /// An error stopped the job.
    Failed,
    /// An operator or a restore stopped the job.
    Cancelled,
}

/// A request to start a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewJob {
    /// The job's id. A repeated command with the same id has no effect.
    pub id: MessageId,
    /// The namespace in which the job acts.
    pub namespace: Namespace,
    /// The name of the client that started the job.
    pub started_by: Option<String>,
    /// The encoded request.
    pub request: Bytes,
    /// The instances on which the job acts, if they are already selected.
    pub selection: Option<Bytes>,
}

/// A stored job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// The request that started the job, with its current selection.
    pub definition: NewJob,
    /// The job's status.
    pub status: JobStatus,
    /// The start time, in milliseconds of the group's time.
    pub started_ms: u64,
    /// The end time, in milliseconds of the group's time.
    pub ended_ms: Option<u64>,
    /// The number of updates so far.
    pub revision: u64,
    /// The latest checkpoint; empty before the first.
    pub progress: Bytes,
}

/// A checkpoint of a running job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobUpdate {
    /// The job.
    pub id: MessageId,
    /// The revision that the update replaces. It fences out a former leader that still runs the job.
    pub revision: u64,
    /// The new status.
    pub status: JobStatus,
    /// The new checkpoint.
    pub progress: Bytes,
    /// The selected instances; `None` keeps the current selection.
    pub selection: Option<Bytes>,
}

/// A replacement of a job's request and checkpoint, from which the data of an erased instance has been removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRedaction {
    /// The job, which may have ended.
    pub id: MessageId,
    /// The revision that the redaction replaces.
    pub revision: u64,
    /// The new request.
    pub request: Bytes,
    /// The new checkpoint.
    pub progress: Bytes,
}

impl Job {
    pub(super) fn bytes(&self) -> usize {
        let selection = self.definition.selection.as_ref().map_or(0, Bytes::len);
        self.definition.request.len() + self.progress.len() + selection
    }
}
