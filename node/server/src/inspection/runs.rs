//! Lists the runs of an instance, and finds when it made the calls in its history.
//!
//! The steps of a run are consecutive, so a binary search over history finds each run without an index.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::BuiltIn;
use cluster::query::InstanceView;
use cluster::record::{Failure, HistoryRecord, TurnInput, TurnOutcome};
use futures::future::join_all;
use transport::{Address, MessageId, ShardId};
use vm::Semantics;

use super::Inspection;
use crate::gateway::queries::{History, SendTimes};
use crate::gateway::{Consistency, GatewayError};

/// How long a page of history waits for the start times of its calls, which other shards store.
const CALL_TIMES_DEADLINE: Duration = Duration::from_millis(500);

/// A history step with its number.
pub(super) type Step = (u64, HistoryRecord);

/// Returns the status and error of a run that a later one has replaced, from its last step.
#[must_use]
pub fn ending(last: &HistoryRecord) -> (&'static str, Option<&Failure>) {
    match (&last.outcome, &last.input) {
        (TurnOutcome::Failed(error), _) if error.code == vm::CANCELLED => {
            ("cancelled", Some(error))
        }
        (TurnOutcome::Failed(error) | TurnOutcome::Trapped(error), _) => ("failed", Some(error)),
        (TurnOutcome::Completed, _) => ("completed", None),
        (TurnOutcome::Killed, TurnInput::Cancel { .. }) => ("cancelled", None),
        (TurnOutcome::Killed, _) => ("killed", None),
        _ => ("restarted", None),
    }
}

impl Inspection {
    /// Returns the first and last retained step of up to `limit` runs, backwards from step `last`.
    ///
    /// # Errors
    /// If the instance's shard cannot be read.
    pub async fn runs(
        &self,
        view: &InstanceView,
        mut last: u64,
        limit: usize,
    ) -> Result<Vec<(Step, Step)>, GatewayError> {
        let mut runs = Vec::new();
        while runs.len() < limit && last >= view.history_first.max(1) {
            let Some(end) = self.step(&view.address, last).await? else {
                break;
            };
            let start = self.start_of_run(view, &end).await?;
            last = start.0 - 1;
            runs.push((start, end));
        }
        Ok(runs)
    }

    /// Searches backwards with doubling strides, because most runs are short, and then bisects.
    pub(super) async fn start_of_run(
        &self,
        view: &InstanceView,
        end: &Step,
    ) -> Result<Step, GatewayError> {
        let (mut start, mut lowest, mut stride) = (end.clone(), view.history_first.max(1), 1);
        while lowest < start.0 {
            let probe = start.0 - stride.min((start.0 - lowest).div_ceil(2));
            match self.step(&view.address, probe).await? {
                Some(step) if step.1.run == end.1.run => start = step,
                _ => lowest = probe + 1,
            }
            stride = stride.saturating_mul(2);
        }
        Ok(start)
    }

    pub(super) async fn step(
        &self,
        address: &Address,
        number: u64,
    ) -> Result<Option<Step>, GatewayError> {
        let query = History {
            address: address.clone(),
            from: number,
            limit: 1,
        };
        let shard = self.gateway.shard_of(address)?;
        let mut steps = self
            .gateway
            .history(shard, query, Consistency::Local)
            .await?;
        Ok(steps.pop().filter(|(found, _)| *found == number))
    }

    /// Returns when `caller` made the calls that these steps answer, by step number. Unknown times are omitted.
    pub async fn call_times(&self, caller: &Address, steps: &[Step]) -> BTreeMap<u64, u64> {
        if !self.gateway.supports(Semantics::exposes_details) {
            return BTreeMap::new();
        }
        let mut requests: BTreeMap<ShardId, (Vec<u64>, Vec<MessageId>)> = BTreeMap::new();
        for (number, step) in steps {
            if let Some((shard, request)) = self.request_of(caller, step) {
                let (numbers, messages) = requests.entry(shard).or_default();
                numbers.push(*number);
                messages.push(request);
            }
        }
        let reads = requests
            .into_iter()
            .map(|(shard, (numbers, messages))| async move {
                let from = caller.clone();
                let read = self.gateway.query_shard(
                    shard,
                    SendTimes { from, messages },
                    Consistency::Local,
                );
                let times = tokio::time::timeout(CALL_TIMES_DEADLINE, read).await;
                numbers
                    .into_iter()
                    .zip(times.ok().and_then(Result::ok).unwrap_or_default())
            });
        let times = join_all(reads).await.into_iter().flatten();
        times
            .filter_map(|(number, time)| Some((number, time?)))
            .collect()
    }

    /// Returns the message that caused a reply or progress report, and the shard that stores its record.
    fn request_of(&self, caller: &Address, step: &HistoryRecord) -> Option<(ShardId, MessageId)> {
        let (TurnInput::Reply { from, .. } | TurnInput::Progress { from, .. }) = &step.input else {
            return None;
        };
        let callee = from.as_ref()?;
        let holder = BuiltIn::of(callee.name()).map_or(callee, |_| caller);
        Some((self.gateway.shard_of(holder).ok()?, step.stamp.cause?))
    }
}
