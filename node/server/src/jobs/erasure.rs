//! Removes the data of an erased instance from jobs: the states and errors in reports, and the labels in filters.
//!
//! A job that still runs may have read the instance before it was erased. Its record therefore gets the instance's
//! address and a new revision, so that its next checkpoint fails and is repeated without the data.

use std::collections::BTreeSet;

use cluster::codes;
use cluster::system::{Job, JobRedaction, JobStatus, SystemCommand};
use transport::{Address, Namespace};
use vm::Semantics;

use super::checkpoint::{ERASED, Erasure, Progress, encode};
use super::selection::{self, plain};
use super::{Jobs, Request};
use crate::gateway::GatewayError;

/// How long after its cancellation a job may still report the work that was in flight.
const LAST_REPORT_MS: u64 = 600_000;
/// The number of attempts to redact a job whose checkpoints keep intervening.
const ATTEMPTS_MAX: usize = 20;

impl Jobs {
    /// Removes the data of an instance that has been erased from its shard. Returns whether a job had stored any.
    ///
    /// # Errors
    /// If the system group has no leader in time, or a job has such data while an upgrade is in progress.
    pub async fn erase(&self, target: &Address) -> Result<bool, GatewayError> {
        if !self.gateway.supports(Semantics::runs_jobs) {
            return Ok(false);
        }
        let instance = plain(target);
        let instances = BTreeSet::from([instance.as_str()]);
        self.erase_all(target.namespace(), &instances, None).await
    }

    /// Like [`Jobs::erase`], for many instances. `eraser` is the batch that has erased them.
    pub(super) async fn erase_all(
        &self,
        namespace: &Namespace,
        instances: &BTreeSet<&str>,
        eraser: Option<&Job>,
    ) -> Result<bool, GatewayError> {
        self.catch_up().await?;
        let mut found = false;
        for job in self.list(namespace) {
            let is_eraser = eraser.is_some_and(|it| it.definition.id == job.definition.id);
            found |= self.erase_from(job, instances, is_eraser).await?;
        }
        if self.gateway.supports(Semantics::erases_everywhere) {
            self.propose(SystemCommand::MarkErasure).await?;
        }
        Ok(found)
    }

    /// Waits until this node knows all jobs and checkpoints, by committing a command that has no effect.
    async fn catch_up(&self) -> Result<(), GatewayError> {
        let unused = self.gateway.header(None, None)?.stamp.id;
        self.propose(SystemCommand::CancelJob(unused)).await
    }

    async fn erase_from(
        &self,
        mut job: Job,
        instances: &BTreeSet<&str>,
        is_eraser: bool,
    ) -> Result<bool, GatewayError> {
        let is_supported = self.gateway.supports(Semantics::redacts_jobs);
        for _ in 0..ATTEMPTS_MAX {
            let (mut progress, request) = (Progress::of(&job), redact_request(&job, instances));
            let before = encode(&progress);
            instances.iter().for_each(|it| progress.redact(it));
            let found = request.is_some() || encode(&progress) != before;
            let is_active = !is_eraser && may_report(&job, self.gateway.system().time_ms);
            match (found, is_supported) {
                (true, false) => return Err(self.gateway.upgrade_in_progress()),
                (false, _) if !(is_active && is_supported) => return Ok(false),
                // The eraser has read none of the data, but must recognize the new revision as that of an erasure.
                _ if is_eraser => progress.erased.push(Erasure::Batch(Vec::new())),
                _ if is_active => progress.erased.push(erasure_of(instances)),
                _ => {}
            }
            let command = SystemCommand::RedactJob(JobRedaction {
                id: job.definition.id,
                revision: job.revision,
                request: request.unwrap_or_else(|| job.definition.request.clone()),
                progress: encode(&progress),
            });
            match self.propose(command).await {
                Err(GatewayError::Refused(refusal)) if refusal.code == codes::BUSY => {}
                result => return result.map(|()| found),
            }
            self.catch_up().await?;
            match self.gateway.system().jobs.get(&job.definition.id) {
                Some(newer) => job = newer.clone(),
                None => return Ok(false),
            }
        }
        Err(GatewayError::Unavailable {
            detail: format!(
                "job {} keeps changing; erase the instance again",
                job.definition.id
            ),
            unknown: true,
        })
    }
}

/// Returns whether a job may store further checkpoints.
fn may_report(job: &Job, now_ms: u64) -> bool {
    let is_recent = |ended_ms: u64| now_ms < ended_ms + LAST_REPORT_MS;
    match job.status {
        JobStatus::Running => true,
        JobStatus::Cancelled => job.ended_ms.is_some_and(is_recent),
        JobStatus::Completed | JobStatus::Failed => false,
    }
}

fn erasure_of(instances: &BTreeSet<&str>) -> Erasure {
    let all: Vec<String> = instances.iter().map(|it| (*it).to_owned()).collect();
    match <[String; 1]>::try_from(all) {
        Ok([instance]) => Erasure::Instance(instance),
        Err(all) => Erasure::Batch(all),
    }
}

/// If a batch has selected one of the instances by its labels, returns the request without their values.
fn redact_request(job: &Job, instances: &BTreeSet<&str>) -> Option<bytes::Bytes> {
    let Request::Batch(mut batch) = Request::of(job)? else {
        return None;
    };
    let labels = batch.filter.as_mut()?.labels.as_mut()?;
    let names = labels.split('&').filter_map(|pair| pair.split('=').next());
    let pairs: Vec<String> = names.map(|name| format!("{name}={ERASED}")).collect();
    let redacted = pairs.join("&");
    let selected = selection::decode(job.definition.selection.as_ref()?).ok()?;
    if *labels == redacted
        || !selected
            .iter()
            .any(|one| instances.contains(one.instance()))
    {
        return None;
    }
    *labels = redacted;
    Some(encode(&Request::Batch(batch)))
}
