//! Stores background jobs, such as migrations and bulk actions, so that they survive the node that started them.
//!
//! The leader of the system group runs the jobs.

use bytes::Bytes;
use transport::MessageId;

use super::job::{Job, JobRedaction, JobStatus, JobUpdate, NewJob};
use super::state::{SystemState, require_cluster};
use crate::codes;
use crate::entries::outcome::Rejection;
use crate::keys;
use crate::store::StateStore;

/// The maximum number of running jobs in a namespace.
const RUNNING_MAX: usize = 16;
/// The number and total size of the finished jobs that are kept. Every node holds them in memory.
const FINISHED_MAX: usize = 200;
const FINISHED_BYTES_MAX: usize = 16 << 20;

pub(super) fn start(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    new: &NewJob,
) -> Result<(), Rejection> {
    require_cluster(state)?;
    if state.jobs.contains_key(&new.id) {
        return Ok(());
    }
    let is_running =
        |job: &&Job| job.status == JobStatus::Running && job.definition.namespace == new.namespace;
    if state.jobs.values().filter(is_running).count() >= RUNNING_MAX {
        let reason = format!(
            "{RUNNING_MAX} migrations and batches are running in this namespace; wait for one, or cancel it"
        );
        return Err(Rejection::new(codes::BUSY, reason));
    }
    let job = Job {
        definition: new.clone(),
        status: JobStatus::Running,
        started_ms: state.time_ms,
        ended_ms: None,
        revision: 0,
        progress: Bytes::new(),
    };
    put(state, store, job);
    Ok(())
}

pub(super) fn update(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    update: &JobUpdate,
) -> Result<(), Rejection> {
    // A cancelled job still reports the work that was in flight.
    let is_current = |job: &&Job| {
        matches!(job.status, JobStatus::Running | JobStatus::Cancelled)
            && job.revision == update.revision
    };
    let Some(mut job) = state.jobs.get(&update.id).filter(is_current).cloned() else {
        let reason = format!("job {} has ended or was updated by another node", update.id);
        return Err(Rejection::new(codes::ENDED, reason));
    };
    job.revision += 1;
    if job.status == JobStatus::Running {
        job.status = update.status;
    }
    job.progress = update.progress.clone();
    if update.selection.is_some() {
        job.definition.selection.clone_from(&update.selection);
    }
    put(state, store, job);
    Ok(())
}

/// Replaces the request and the checkpoint of a job, unless the job has been removed.
pub(super) fn redact(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    redaction: &JobRedaction,
) -> Result<(), Rejection> {
    let Some(mut job) = state.jobs.get(&redaction.id).cloned() else {
        return Ok(());
    };
    if job.revision != redaction.revision {
        let reason = format!("job {} was updated in the meantime", redaction.id);
        return Err(Rejection::new(codes::BUSY, reason));
    }
    job.revision += 1;
    job.definition.request = redaction.request.clone();
    job.progress = redaction.progress.clone();
    put(state, store, job);
    Ok(())
}

/// Cancels a job, unless it has ended.
pub(super) fn cancel(state: &mut SystemState, store: &mut dyn StateStore, id: MessageId) {
    let running = state
        .jobs
        .get(&id)
        .filter(|job| job.status == JobStatus::Running);
    if let Some(job) = running.cloned() {
        let status = JobStatus::Cancelled;
        put(state, store, Job { status, ..job });
    }
}

fn put(state: &mut SystemState, store: &mut dyn StateStore, mut job: Job) {
    let id = job.definition.id;
    job.ended_ms = job
        .ended_ms
        .or((job.status != JobStatus::Running).then_some(state.time_ms));
    store.put(&keys::system_job(id), keys::encode_record(&(id, &job)));
    state.jobs.insert(id, job);
    remove_oldest(state, store);
}

fn remove_oldest(state: &mut SystemState, store: &mut dyn StateStore) {
    let jobs = state.jobs.iter();
    let finished = jobs.filter_map(|(id, job)| Some((job.ended_ms?, *id, job.bytes())));
    let mut finished: Vec<(u64, MessageId, usize)> = finished.collect();
    finished.sort_unstable();
    let mut total = 0;
    for (kept, (_, id, bytes)) in finished.into_iter().rev().enumerate() {
        total += bytes;
        if kept >= FINISHED_MAX || total > FINISHED_BYTES_MAX {
            state.jobs.remove(&id);
            store.delete(&keys::system_job(id));
        }
    }
}

#[cfg(test)]
mod tests {
    use transport::{ClusterId, Namespace};

    use super::*;
    use crate::store::memory::{FlushMode, MemoryStores};
    use crate::store::{GroupId, StoreProvider};

    fn setup() -> (SystemState, Box<dyn StateStore>) {
        let state = SystemState {
            cluster: Some(ClusterId([1; 16])),
            ..SystemState::default()
        };
        (
            state,
            MemoryStores::new(FlushMode::OnDemand)
                .open(GroupId(0))
                .unwrap(),
        )
    }

    fn job(number: u8) -> NewJob {
        NewJob {
            id: MessageId([number; 16]),
            namespace: Namespace::default(),
            started_by: None,
            request: Bytes::new(),
            selection: None,
        }
    }

    fn checkpoint(revision: u64, progress: &'static [u8]) -> JobUpdate {
        JobUpdate {
            id: job(1).id,
            revision,
            status: JobStatus::Running,
            progress: Bytes::from_static(progress),
            selection: None,
        }
    }

    #[test]
    fn an_update_needs_the_current_revision_and_does_not_undo_a_cancellation() {
        let (mut state, mut store) = setup();
        start(&mut state, &mut *store, &job(1)).unwrap();
        update(&mut state, &mut *store, &checkpoint(0, b"new")).unwrap();
        update(&mut state, &mut *store, &checkpoint(0, b"stale")).unwrap_err();
        start(&mut state, &mut *store, &job(1)).unwrap();
        cancel(&mut state, &mut *store, job(1).id);
        update(&mut state, &mut *store, &checkpoint(1, b"last")).unwrap();
        let stored = &state.jobs[&job(1).id];
        assert_eq!(
            (stored.status, &*stored.progress),
            (JobStatus::Cancelled, &b"last"[..])
        );
    }

    #[test]
    fn a_redaction_fences_out_earlier_checkpoints_and_applies_to_an_ended_job() {
        let (mut state, mut store) = setup();
        let redaction = |revision| JobRedaction {
            id: job(1).id,
            revision,
            request: Bytes::new(),
            progress: Bytes::from_static(b"clean"),
        };
        start(&mut state, &mut *store, &job(1)).unwrap();
        redact(&mut state, &mut *store, &redaction(0)).unwrap();
        update(&mut state, &mut *store, &checkpoint(0, b"secret")).unwrap_err();
        let mut last = checkpoint(1, b"secret");
        last.status = JobStatus::Completed;
        update(&mut state, &mut *store, &last).unwrap();
        redact(&mut state, &mut *store, &redaction(1)).unwrap_err();
        redact(&mut state, &mut *store, &redaction(2)).unwrap();
        let stored = &state.jobs[&job(1).id];
        assert_eq!(
            (stored.status, &*stored.progress),
            (JobStatus::Completed, &b"clean"[..])
        );
    }

    #[test]
    fn running_jobs_are_limited_and_the_oldest_finished_jobs_are_removed() {
        let (mut state, mut store) = setup();
        for number in 0..16 {
            start(&mut state, &mut *store, &job(number)).unwrap();
        }
        start(&mut state, &mut *store, &job(16)).unwrap_err();
        for number in 15..=250 {
            state.time_ms += 1;
            start(&mut state, &mut *store, &job(number)).unwrap();
            cancel(&mut state, &mut *store, job(number).id);
        }
        assert_eq!(state.jobs.len(), 15 + FINISHED_MAX);
        let kept = [0, 50, 51].map(|number| state.jobs.contains_key(&job(number).id));
        assert_eq!(kept, [true, false, true]);
    }
}
