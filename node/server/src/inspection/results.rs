//! Returns the result of a run, and waits for it.
//!
//! An instance stores only the result of its latest run. The result of an earlier one is recomputed from history.

use std::time::Duration;

use api::RunResult;
use cluster::message::Body;
use cluster::outcome::Rejection;
use cluster::query::InstanceView;
use cluster::record::{InstanceStatus, TurnInput, shown_status};
use cluster_raft::state_machine::events::Topic;
use tokio::time::Instant;
use transport::{Address, RunId, Stamp};

use super::runs::Step;
use super::{Inspection, ending};
use crate::gateway::{Consistency, GatewayError, RUN_GONE, outcomes};

/// The number of earlier runs that are searched for a run id. Each takes several reads.
const RUNS_SEARCHED: usize = 1_000;

impl Inspection {
    /// Returns the result of a run (by default the latest), or its status if it has not ended within `wait`.
    ///
    /// # Errors
    /// If the instance or the run is unknown or no longer retained, or its shard cannot be read.
    pub async fn run_result(
        &self,
        address: &Address,
        run: Option<RunId>,
        wait: Duration,
    ) -> Result<RunResult, GatewayError> {
        let gateway = &self.gateway;
        let (deadline, shard) = (Instant::now() + wait, gateway.shard_of(address)?);
        let ends = (!wait.is_zero()).then(|| gateway.listen(shard, Topic::Ends(address.clone())));
        let mut view = self.latest_run(address).await?;
        let run = run.unwrap_or(view.run);
        if ends.is_some() && view.run == run && view.status == InstanceStatus::Running {
            match gateway
                .wait_for_end(address, Some(run), ends, deadline)
                .await?
            {
                Some(outcome) if outcome.status != "ended" => {
                    let (instance, run) = (address.to_string(), run.to_string());
                    let (status, result, error) = (outcome.status, outcome.result, outcome.error);
                    return Ok(RunResult {
                        instance,
                        run,
                        status,
                        result,
                        error,
                    });
                }
                _ => view = self.latest_run(address).await?,
            }
        }
        if view.run == run {
            result_of(&view)
        } else {
            self.earlier_result(&view, run).await
        }
    }

    /// Reads an instance, allowing for a start that is still on its way from another shard.
    pub(crate) async fn latest_run(&self, address: &Address) -> Result<InstanceView, GatewayError> {
        let read = || self.gateway.latest_run(address, Consistency::Linearisable);
        let mut found = read().await?;
        if found.is_none() && self.gateway.await_arrivals(address).await? {
            found = read().await?;
        }
        match found {
            Some(found) => Ok(found),
            None => Err(self.gateway.unknown_instance(address).await),
        }
    }

    /// Returns the stamp of the input that started an instance's latest run, if history still has it.
    pub(crate) async fn start_stamp(
        &self,
        view: &InstanceView,
    ) -> Result<Option<Stamp>, GatewayError> {
        let first = self
            .runs(view, view.step, 1)
            .await?
            .pop()
            .map(|((_, first), _)| first);
        let start = first.filter(|first| {
            matches!(
                first.input,
                TurnInput::Start { .. } | TurnInput::Restart { .. }
            )
        });
        Ok(start
            .filter(|start| start.run == view.run)
            .map(|start| start.stamp))
    }

    async fn earlier_result(
        &self,
        view: &InstanceView,
        run: RunId,
    ) -> Result<RunResult, GatewayError> {
        let address = &view.address;
        let gone = |reason: &str| {
            GatewayError::Refused(Rejection::new(
                RUN_GONE,
                format!("run {run} of {address} {reason}"),
            ))
        };
        let found = self.last_step_of(view, run).await?;
        let (number, last) = found.ok_or_else(|| gone("is unknown or no longer retained"))?;
        let (status, error) = ending(&last);
        let mut result = None;
        if status == "completed" {
            let replayed = self.replay_result(address, number).await?;
            let replayed = replayed
                .ok_or_else(|| gone("has completed, but its result is no longer retained"))?;
            result = Some(outcomes::value(&replayed)?);
        }
        let (instance, run, status) = (address.to_string(), run.to_string(), status.to_owned());
        Ok(RunResult {
            instance,
            run,
            status,
            result,
            error: error.map(outcomes::failure),
        })
    }

    pub(super) async fn last_step_of(
        &self,
        view: &InstanceView,
        run: RunId,
    ) -> Result<Option<Step>, GatewayError> {
        let mut number = view.step;
        for _ in 0..RUNS_SEARCHED {
            match self.step(&view.address, number).await? {
                Some(last) if last.1.run == run => return Ok(Some(last)),
                Some(last) => number = self.start_of_run(view, &last).await?.0.saturating_sub(1),
                None => break,
            }
        }
        Ok(None)
    }

    /// Replays history up to the step that completed a run, and returns that run's result.
    async fn replay_result(
        &self,
        address: &Address,
        last: u64,
    ) -> Result<Option<Body>, GatewayError> {
        let (shard, mut replay, mut first) =
            (self.gateway.shard_of(address)?, self.new_replay(address), 0);
        if let Some((step, frame)) = self.frame(shard, address, last.saturating_sub(1)).await? {
            self.resume(shard, &mut replay, step, &frame).await?;
            first = step + 1;
        }
        let replayed = self.replay_steps(
            (shard, address, first),
            None,
            replay,
            (last, None),
            |(last, result), number, _, replay| {
                if number == *last {
                    *result = replay.result().cloned();
                }
                number < *last
            },
        );
        Ok(replayed.await?.1.1)
    }
}

fn result_of(view: &InstanceView) -> Result<RunResult, GatewayError> {
    let error = view
        .error
        .as_ref()
        .filter(|_| view.status != InstanceStatus::Running);
    Ok(RunResult {
        instance: view.address.to_string(),
        run: view.run.to_string(),
        status: shown_status(view.display_status().as_str(), error).to_owned(),
        result: view.result.as_ref().map(outcomes::value).transpose()?,
        error: error.map(outcomes::failure),
    })
}
