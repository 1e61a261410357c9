//! Backs `troupe debug`: traces the turn of one step, and searches a history by an expression over its states.
//!
//! A search request stops after a few seconds and returns the step at which to resume.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::record::HistoryRecord;
use sandbox::recording::{self, StepTrace};
use transport::Address;
use vm::Data;

use super::recordings::Part;
use super::{Inspection, PastStep, StepRange};
use crate::gateway::replaying::program_of;
use crate::gateway::{GatewayError, StateExpression};

/// The number of steps replayed per batch; roughly the distance between stored snapshots of a run.
const BLOCK: u64 = 256;
/// The time limit for one search request.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// The step to search for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SearchMode {
    /// The first step after which the expression is truthy.
    First,
    /// The last step after which the expression is truthy.
    Last,
    /// The step at which the expression changed to its final value.
    Changed,
}

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchResult {
    /// The matching step.
    Step(u64),
    /// No step matches.
    NotFound,
    /// The time limit was reached; resume at this step.
    ResumeAt(u64),
}

impl Inspection {
    /// Returns a history step and the trace of its turn, with the variables at the given statement of the turn.
    ///
    /// # Errors
    /// If the step or the state before it is no longer retained.
    pub async fn trace_step(
        &self,
        address: &Address,
        step: u64,
        statement: Option<usize>,
    ) -> Result<(HistoryRecord, Option<(ProgramId, StepTrace)>), GatewayError> {
        let shard = self.gateway.shard_of(address)?;
        let part = Part {
            of: address.clone(),
            first: step,
            last: step,
            may_grow: false,
        };
        let mut ran = self.replay_part(shard, part).await?;
        let Some((_, record)) = ran.steps.pop() else {
            let detail =
                format!("step {step} of {address} is not retained or has not happened yet");
            return Err(GatewayError::NotFound(detail));
        };
        let id = program_of(&record).or(ran.program);
        let seen = recording::step_of(address, step, &record)?;
        let (Some(id), Some(seen)) = (id, seen) else {
            return Ok((record, None));
        };
        let Some(bytes) = self.installed(shard, id).await? else {
            return Ok((record, None));
        };
        let program = script::decode(&bytes).map_err(GatewayError::NotFound)?;
        let before = ran
            .before
            .map(|(.., snapshot)| script::run(&program, &snapshot));
        let before = before.transpose().map_err(GatewayError::NotFound)?;
        let traced = self.gateway.with_rows(Some(shard), |rows| {
            tokio::task::spawn_blocking(move || {
                recording::trace_step(&Arc::new(program), before, &seen, statement, &*rows)
            })
        });
        let trace_step = traced.await.map_err(|error| GatewayError::Unavailable {
            detail: format!("internal error in the replay: {error}"),
            unknown: false,
        })??;
        Ok((record, Some((id, trace_step))))
    }

    /// Searches the steps `first..=last` by the value of an expression after each step.
    ///
    /// # Errors
    /// If the expression throws at every step.
    pub async fn find(
        &self,
        address: &Address,
        expression: &StateExpression,
        find: SearchMode,
        (first, last): (u64, u64),
    ) -> Result<SearchResult, GatewayError> {
        let mut search = Search {
            expression,
            find,
            target: None,
            threw: None,
            seen: 0,
        };
        let started = Instant::now();
        let (mut low, mut high) = (first, last);
        while low <= high {
            let (from, to) = match find {
                SearchMode::First => (low, high.min(low + BLOCK - 1)),
                _ => (low.max((high + 1).saturating_sub(BLOCK)), high),
            };
            let steps = self.block(address, from, to).await?;
            if let Some(step) = search.block(&steps) {
                return Ok(SearchResult::Step(step));
            }
            match find {
                SearchMode::First => low = to + 1,
                _ if from == 0 => break,
                _ => high = from - 1,
            }
            if started.elapsed() > SEARCH_TIMEOUT && low <= high {
                // Resume at a step that still has the final value, so that the next request can see it change.
                let resume_at = search.target.as_ref().map(|(_, since)| *since);
                return Ok(SearchResult::ResumeAt(resume_at.unwrap_or(match find {
                    SearchMode::First => low,
                    _ => high,
                })));
            }
        }
        search.end(first)
    }

    async fn block(
        &self,
        address: &Address,
        from: u64,
        to: u64,
    ) -> Result<Vec<PastStep>, GatewayError> {
        let mut steps = Vec::new();
        let mut next = Some(from);
        while let Some(from) = next {
            let limit = BLOCK as usize;
            let with = None;
            let stretch = StepRange {
                from,
                to,
                limit,
                with,
            };
            let past = self.past_states(address, stretch).await?;
            next = past.next;
            steps.extend(past.steps);
        }
        Ok(steps)
    }
}

struct Search<'a> {
    expression: &'a StateExpression,
    find: SearchMode,
    /// For [`SearchMode::Changed`]: the final value and the earliest step seen with it.
    target: Option<(Option<Data>, u64)>,
    threw: Option<(u64, String)>,
    /// The number of successful evaluations.
    seen: u64,
}

impl Search<'_> {
    /// Returns the matching step in a batch, if any.
    fn block(&mut self, steps: &[PastStep]) -> Option<u64> {
        match self.find {
            SearchMode::First => steps
                .iter()
                .find(|step| self.holds(step))
                .map(|step| step.number),
            SearchMode::Last => {
                let mut later = steps.iter().rev();
                later.find(|step| self.holds(step)).map(|step| step.number)
            }
            SearchMode::Changed => steps.iter().rev().find_map(|step| self.changes(step)),
        }
    }

    fn value(&mut self, step: &PastStep) -> Option<Data> {
        let states = step.states.as_ref()?;
        match self.expression.eval_step(states, step.number, &step.record) {
            Ok(value) => {
                self.seen += 1;
                Some(value)
            }
            Err(why) => {
                self.threw.get_or_insert((step.number, why));
                None
            }
        }
    }

    fn holds(&mut self, step: &PastStep) -> bool {
        self.value(step).is_some_and(|value| value.is_truthy())
    }

    /// Called from newest to oldest. If this step's value differs from the final one, returns the step that changed it.
    fn changes(&mut self, step: &PastStep) -> Option<u64> {
        let value = self.value(step);
        match &self.target {
            Some((target, since)) if *target != value => return Some(*since),
            Some((target, _)) => self.target = Some((target.clone(), step.number)),
            None => self.target = Some((value, step.number)),
        }
        None
    }

    /// Returns the result after all steps were searched.
    fn end(self, first: u64) -> Result<SearchResult, GatewayError> {
        match (self.threw, self.target) {
            (Some((step, why)), _) if self.seen == 0 => Err(GatewayError::BadRequest(format!(
                "the expression throws at every step; first error at step {step}: {why}"
            ))),
            (_, Some((Some(_), since))) if since >= first => Ok(SearchResult::Step(since)),
            _ => Ok(SearchResult::NotFound),
        }
    }
}
