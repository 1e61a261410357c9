//! Batches: one action on many instances.
//!
//! A batch first stores the set of instances, so that it acts on exactly the set that a dry run showed. Each action has
//! an idempotency key, so a node that takes over the batch restarts or ends no instance twice.

mod actions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api::{BatchAction, BatchFailure, BatchView, InstanceFilter, StartBatch};
use bytes::Bytes;
use cluster::system::{Job, JobStatus};
use futures::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use tokio::time::{Duration, Instant};
use transport::{Address, Namespace};
use vm::Semantics;

use super::checkpoint::{Checkpoints, Progress, is_running, unless_cancelled};
use super::copies::CopiesRule;
use super::selection::{self, Purpose, Selected};
use super::{CONCURRENT, Jobs, is_transient, view};
use crate::administration::Administration;
use crate::gateway::{GatewayError, GroupDecision, ResumePlans};
use crate::inspection::Inspection;
use actions::Effect;

const FAILURES_MAX: usize = 1000;
const EXAMPLES: usize = 10;
/// The number of instances whose calls a restart lists, and the number of different calls.
const REPEATS_MAX: usize = 100;
const CHECKPOINT_EVERY: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    action: BatchAction,
    pub(super) filter: Option<InstanceFilter>,
    dry_run: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    decision: Option<GroupDecision>,
    #[serde(default)]
    copies: CopiesRule,
}

fn purpose_of(action: BatchAction, decision: Option<&GroupDecision>) -> Purpose {
    match (action, decision) {
        (_, Some(_)) => Purpose::Decision,
        (BatchAction::Erase, None) => Purpose::Erasure,
        (_, None) => Purpose::Other,
    }
}

impl Request {
    fn purpose(&self) -> Purpose {
        purpose_of(self.action, self.decision.as_ref())
    }
}

impl Jobs {
    /// Starts a batch.
    ///
    /// # Errors
    /// If the request is invalid, or the system group has no leader in time.
    pub async fn start_batch(
        &self,
        namespace: &Namespace,
        start: StartBatch,
        client: Option<&str>,
    ) -> Result<BatchView, GatewayError> {
        let feature: Option<fn(Semantics) -> bool> = match start.action {
            BatchAction::Dismiss => Some(Semantics::reports_failures),
            BatchAction::Retry => Some(Semantics::shares_services),
            BatchAction::Erase => Some(Semantics::erases_in_batches),
            _ => None,
        };
        if feature.is_some_and(|feature| !self.gateway.supports(feature)) {
            return Err(self.gateway.upgrade_in_progress());
        }
        if start.copies.is_some() && start.action != BatchAction::Erase {
            let detail = "`copies` applies only to the action `erase`";
            return Err(GatewayError::BadRequest(detail.to_owned()));
        }
        let decision = self.decision_of(&start)?;
        let purpose = purpose_of(start.action, decision.as_ref());
        let (filter, selection) = match (start.filter, start.instances.is_empty(), start.selection)
        {
            (Some(filter), true, None) => {
                filter
                    .require_conditions()
                    .map_err(GatewayError::BadRequest)?;
                // Reject an invalid filter now, rather than in the background.
                self.gateway
                    .find_instances(namespace, &filter, None)
                    .await?;
                (Some(filter), None)
            }
            (None, false, None) => {
                let listed = self.select_listed(namespace, &start.instances, purpose);
                (None, Some(listed.await?))
            }
            (None, true, Some(id)) => self.selection_of(namespace, &id, purpose).await?,
            _ => {
                let detail = "a batch needs exactly one of `filter`, `instances` and `selection`";
                return Err(GatewayError::BadRequest(detail.to_owned()));
            }
        };
        let request = super::Request::Batch(Request {
            action: start.action,
            filter,
            dry_run: start.dry_run,
            decision,
            copies: match start.copies {
                Some(true) => CopiesRule::Erase,
                Some(false) => CopiesRule::Keep,
                None => CopiesRule::Refuse,
            },
        });
        let job = self.start((namespace, client), &request, selection).await?;
        self.batch(namespace, &job.definition.id.to_string()).await
    }

    async fn selection_of(
        &self,
        namespace: &Namespace,
        id: &str,
        purpose: Purpose,
    ) -> Result<(Option<InstanceFilter>, Option<Bytes>), GatewayError> {
        let job = self.find_selected(namespace, id).await?;
        match super::Request::of(&job) {
            Some(super::Request::Batch(request)) if request.purpose() != purpose => {
                let what = if [request.purpose(), purpose].contains(&Purpose::Decision) {
                    "have a decision"
                } else {
                    "be an erasure"
                };
                Err(GatewayError::BadRequest(format!(
                    "either both the batch and its dry run `{id}` must {what}, or neither"
                )))
            }
            Some(super::Request::Batch(request))
                if request.dry_run && job.definition.selection.is_some() =>
            {
                Ok((request.filter, job.definition.selection))
            }
            _ => Err(GatewayError::BadRequest(format!(
                "job `{id}` is not a completed dry run of a batch"
            ))),
        }
    }

    /// Returns a batch.
    ///
    /// # Errors
    /// If the namespace has no such batch.
    pub async fn batch(&self, namespace: &Namespace, id: &str) -> Result<BatchView, GatewayError> {
        let found = batch_view(&self.find(namespace, id).await?);
        found.ok_or_else(|| GatewayError::NotFound(format!("job `{id}` is not a batch")))
    }

    /// Returns the retained batches of a namespace, newest first, without their failures.
    #[must_use]
    pub fn batches(&self, namespace: &Namespace) -> Vec<BatchView> {
        let jobs = self.list(namespace);
        let batches = jobs.iter().filter_map(batch_view);
        batches
            .map(|batch| BatchView {
                failures: Vec::new(),
                ..batch
            })
            .collect()
    }

    pub(super) async fn run_batch(
        &self,
        job: &Job,
        request: &Request,
        checkpoints: &mut Checkpoints<'_>,
    ) -> Result<(), GatewayError> {
        let stored = job.definition.selection.as_ref();
        let selection = match stored {
            Some(selection) => selection.clone(),
            None => {
                let filter = request.filter.clone().unwrap_or_default();
                let selecting = self.select(&job.definition.namespace, &filter, request.purpose());
                match unless_cancelled(&self.gateway, job, selecting).await {
                    Some(selection) => selection?,
                    None => return Ok(()),
                }
            }
        };
        let instances = selection::decode(&selection)?;
        if request.action == BatchAction::Restart && checkpoints.progress.total == 0 {
            checkpoints.progress.repeated_calls = self.repeated_calls(job, &instances).await;
        }
        checkpoints.progress.total = instances.len() as u64;
        let examples = instances.iter().take(EXAMPLES);
        checkpoints.progress.examples = examples.map(|it| it.instance().to_owned()).collect();
        checkpoints
            .save(JobStatus::Running, stored.is_none().then_some(selection))
            .await?;
        if request.dry_run {
            return Ok(());
        }
        if matches!(
            request.action,
            BatchAction::Cancel | BatchAction::Kill | BatchAction::Restart
        ) {
            self.act_on_queued(job, request, &instances, checkpoints)
                .await?;
        }
        self.act_on_rest(job, request, &instances, checkpoints)
            .await?;
        if request.action == BatchAction::Erase {
            self.finish_erasure(job, &instances, &checkpoints.progress)
                .await?;
        }
        Ok(())
    }

    /// Removes the data of the erased instances from other shards and from jobs. Doing this for each instance would take
    /// a commit in every group each time.
    async fn finish_erasure(
        &self,
        job: &Job,
        instances: &[Selected],
        progress: &Progress,
    ) -> Result<(), GatewayError> {
        let namespace = &job.definition.namespace;
        let visited = instances.iter().take(progress.done as usize);
        let mut erased: BTreeSet<&str> = visited.map(Selected::instance).collect();
        for failure in &progress.failures {
            erased.remove(failure.instance.as_str());
        }
        let addresses = erased
            .iter()
            .map(|instance| Address::parse(namespace.clone(), instance));
        let addresses = addresses.collect::<Result<_, _>>()?;
        let administration = Administration::new(Arc::clone(&self.gateway));
        administration.erase_dead_letters(&addresses).await?;
        self.erase_all(namespace, &erased, Some(job)).await?;
        Ok(())
    }

    /// Acts on the runs that wait for a `limit`. They would otherwise start in the slots that the batch frees.
    async fn act_on_queued(
        &self,
        job: &Job,
        request: &Request,
        instances: &[Selected],
        checkpoints: &mut Checkpoints<'_>,
    ) -> Result<(), GatewayError> {
        let first = checkpoints
            .progress
            .searched
            .max(checkpoints.progress.done as usize);
        let remaining =
            (first..instances.len()).take_while(|_| is_running(&self.gateway.system(), job));
        let actions = stream::iter(remaining).map(|position| async move {
            let result = self.act_if_queued(job, request, &instances[position]).await;
            (position, result)
        });
        let mut results = actions.buffered(CONCURRENT);
        let mut due = Instant::now() + CHECKPOINT_EVERY;
        while let Some((position, result)) = results.next().await {
            match result {
                Ok(Effect::Changed) => checkpoints.progress.dequeued.insert(position),
                Err(error) if is_transient(&error) => {
                    checkpoints.save(JobStatus::Running, None).await?;
                    return Err(error);
                }
                // The second pass tries again, and reports a failure.
                Ok(Effect::Skipped) | Err(_) => {}
            }
            checkpoints.progress.searched = position + 1;
            if Instant::now() >= due {
                checkpoints.save(JobStatus::Running, None).await?;
                due = Instant::now() + CHECKPOINT_EVERY;
            }
        }
        Ok(())
    }

    async fn act_on_rest(
        &self,
        job: &Job,
        request: &Request,
        instances: &[Selected],
        checkpoints: &mut Checkpoints<'_>,
    ) -> Result<(), GatewayError> {
        let remaining = checkpoints.progress.done as usize..instances.len();
        // After a cancellation, the actions in flight finish, so that the counts are exact.
        let remaining = remaining.take_while(|_| is_running(&self.gateway.system(), job));
        let plans = &ResumePlans::default();
        let dequeued = &checkpoints.progress.dequeued.clone();
        let actions = stream::iter(remaining).map(|position| async move {
            let selected = &instances[position];
            let result = if dequeued.contains(position) {
                Ok(Effect::Changed)
            } else {
                self.act(job, request, plans, selected).await
            };
            (selected.instance().to_owned(), result)
        });
        let mut results = actions.buffered(CONCURRENT);
        let mut due = Instant::now() + CHECKPOINT_EVERY;
        while let Some((instance, result)) = results.next().await {
            match result {
                Err(error) if is_transient(&error) => {
                    checkpoints.save(JobStatus::Running, None).await?;
                    return Err(error);
                }
                result => count(&mut checkpoints.progress, instance, result),
            }
            if Instant::now() >= due {
                checkpoints.save(JobStatus::Running, None).await?;
                due = Instant::now() + CHECKPOINT_EVERY;
            }
        }
        Ok(())
    }

    /// Counts the calls that a restart of the first instances would repeat. It skips those that cannot be read.
    async fn repeated_calls(&self, job: &Job, instances: &[Selected]) -> BTreeMap<String, u64> {
        let inspection = Inspection::new(Arc::clone(&self.gateway));
        let mut counts = BTreeMap::new();
        for instance in instances.iter().take(REPEATS_MAX).map(Selected::instance) {
            if let Ok(target) = Address::parse(job.definition.namespace.clone(), instance)
                && let Ok(calls) = inspection.call_records(&target, None).await
            {
                for call in calls.repeated() {
                    let mut request = call.request.clone();
                    request
                        .target
                        .truncate(request.target.find('/').unwrap_or(usize::MAX));
                    let name = request.name();
                    if counts.len() < REPEATS_MAX || counts.contains_key(&name) {
                        *counts.entry(name).or_default() += 1;
                    }
                }
            }
        }
        counts
    }
}

fn count(progress: &mut Progress, instance: String, result: Result<Effect, GatewayError>) {
    progress.dequeued.remove(progress.done as usize);
    progress.done += 1;
    match result.map_err(|error| error.problem()) {
        Ok(effect) => {
            progress.succeeded += 1;
            progress.skipped += u64::from(effect == Effect::Skipped);
        }
        Err(problem) if progress.failures.len() < FAILURES_MAX => {
            progress.failures.push(BatchFailure {
                instance,
                code: problem.code,
                message: problem.detail,
            });
        }
        Err(_) => {}
    }
}

fn batch_view(job: &Job) -> Option<BatchView> {
    let super::Request::Batch(request) = super::Request::of(job)? else {
        return None;
    };
    let progress = Progress::of(job);
    Some(BatchView {
        job: view(job, &progress),
        action: request.action,
        dry_run: request.dry_run,
        renew_keys: request.decision.as_ref().is_some_and(|it| it.renew_keys),
        decision: request.decision.map(|it| it.decision),
        filter: request.filter,
        selected: progress.total,
        succeeded: progress.succeeded.saturating_sub(progress.skipped) + progress.dequeued.count(),
        skipped: progress.skipped,
        failed: progress.done.saturating_sub(progress.succeeded),
        examples: progress.examples,
        failures: progress.failures,
        repeated_calls: progress.repeated_calls,
    })
}
