//! Backs `troupe debug`: traces the turn of one step, and searches a history by an expression over its states.
//!
//! A search request stops after a few seconds and returns the step at which to resume.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::engine::script;
use cluster::record::HistoryRecord;
use sandbox::recording::{self, Inside};
use transport::Address;
use vm::Data;

use super::recordings::Part;
use super::replaying::program_of;
use super::{Door, DoorError, Lens, PastStep, Stretch};

/// The number of steps replayed per batch; roughly the distance between stored frames.
const BLOCK: u64 = 256;
/// The time limit for one search request.
const PATIENCE: Duration = Duration::from_secs(2);

/// The step to search for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Find {
    /// The first step after which the expression is truthy.
    First,
    /// The last step after which the expression is truthy.
    Last,
    /// The step at which the expression changed to its final value.
    Changed,
}

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// The matching step.
    Step(u64),
    /// No step matches.
    Nothing,
    /// The time limit was reached; resume at this step.
    GoOn(u64),
}

impl Door {
    /// Returns a history step and the trace of its turn.
    ///
    /// # Errors
    /// If the step or the state before it is no longer retained.
    pub async fn inside(
        &self,
        address: &Address,
        step: u64,
    ) -> Result<(HistoryRecord, Option<Inside>), DoorError> {
        let shard = self.shard_of(address)?;
        let part = Part {
            of: address.clone(),
            first: step,
            last: step,
            may_grow: false,
        };
        let mut ran = self.run_part(shard, part).await?;
        let Some((_, record)) = ran.steps.pop() else {
            let what = format!("step {step} of {address} is not retained or has not happened yet");
            return Err(DoorError::NotFound(what));
        };
        let id = program_of(&record).or(ran.program);
        let seen = recording::step_of(address, step, &record)?;
        let (Some(id), Some(seen)) = (id, seen) else {
            return Ok((record, None));
        };
        let Some(bytes) = self.installed(shard, id).await? else {
            return Ok((record, None));
        };
        let program = script::decode(&bytes).map_err(DoorError::NotFound)?;
        let before = ran
            .before
            .map(|(.., snapshot)| script::run(&program, &snapshot));
        let before = before.transpose().map_err(DoorError::NotFound)?;
        let inside = recording::inside(&Arc::new(program), before, &seen)?;
        Ok((record, Some(inside)))
    }

    /// Searches the steps `first..=last` by the value of an expression after each step.
    ///
    /// # Errors
    /// If the expression throws at every step.
    pub async fn find(
        &self,
        address: &Address,
        lens: &Lens,
        find: Find,
        (first, last): (u64, u64),
    ) -> Result<Found, DoorError> {
        let mut search = Search {
            lens,
            find,
            aim: None,
            threw: None,
            seen: 0,
        };
        let began = Instant::now();
        let (mut low, mut high) = (first, last);
        while low <= high {
            let (from, to) = match find {
                Find::First => (low, high.min(low + BLOCK - 1)),
                _ => (low.max((high + 1).saturating_sub(BLOCK)), high),
            };
            let steps = self.block(address, from, to).await?;
            if let Some(step) = search.block(&steps) {
                return Ok(Found::Step(step));
            }
            match find {
                Find::First => low = to + 1,
                _ if from == 0 => break,
                _ => high = from - 1,
            }
            if began.elapsed() > PATIENCE && low <= high {
                // The next request needs the last value again, to see it change.
                let rest = search.aim.as_ref().map(|(_, since)| *since);
                return Ok(Found::GoOn(rest.unwrap_or(match find {
                    Find::First => low,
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
    ) -> Result<Vec<PastStep>, DoorError> {
        let mut steps = Vec::new();
        let mut next = Some(from);
        while let Some(from) = next {
            let limit = BLOCK as usize;
            let with = None;
            let stretch = Stretch {
                from,
                to,
                limit,
                with,
            };
            let past = self.past(address, stretch).await?;
            next = past.next;
            steps.extend(past.steps);
        }
        Ok(steps)
    }
}

/// The state of a search in progress.
struct Search<'a> {
    lens: &'a Lens,
    find: Find,
    /// For [`SearchMode::Changed`]: the final value and the earliest step seen with it.
    aim: Option<(Option<Data>, u64)>,
    threw: Option<(u64, String)>,
    /// The number of successful evaluations.
    seen: u64,
}

impl Search<'_> {
    /// Returns the matching step in a batch, if any.
    fn block(&mut self, steps: &[PastStep]) -> Option<u64> {
        match self.find {
            Find::First => steps
                .iter()
                .find(|step| self.holds(step))
                .map(|step| step.number),
            Find::Last => {
                let mut later = steps.iter().rev();
                later.find(|step| self.holds(step)).map(|step| step.number)
            }
            Find::Changed => steps.iter().rev().find_map(|step| self.changes(step)),
        }
    }

    fn value(&mut self, step: &PastStep) -> Option<Data> {
        let states = step.states.as_ref()?;
        match self.lens.see(states, step.number, &step.record) {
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

    /// Returns the following step if this step's value differs from the final one.
    fn changes(&mut self, step: &PastStep) -> Option<u64> {
        let value = self.value(step);
        match &self.aim {
            Some((aim, since)) if *aim != value => return Some(*since),
            Some((aim, _)) => self.aim = Some((aim.clone(), step.number)),
            None => self.aim = Some((value, step.number)),
        }
        None
    }

    /// Returns the result after all steps were searched.
    fn end(self, first: u64) -> Result<Found, DoorError> {
        match (self.threw, self.aim) {
            (Some((step, why)), _) if self.seen == 0 => Err(DoorError::BadRequest(format!(
                "the expression throws at every step; first error at step {step}: {why}"
            ))),
            (_, Some((Some(_), since))) if since >= first => Ok(Found::Step(since)),
            _ => Ok(Found::Nothing),
        }
    }
}
