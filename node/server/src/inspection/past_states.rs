//! Reconstructs past states by replaying an instance's recorded inputs from the nearest snapshot or start of a run.
//!
//! A replay has no side effects and holds one page of history in memory. A node runs one replay at a time, on a
//! blocking thread.

use std::collections::BTreeSet;

use bytes::Bytes;
use cluster::message::ProgramId;
use cluster::record::{FrameRecord, HistoryRecord, KeptState};
use cluster::replay::{Replay, ReplayError, ReplayResult};
use transport::{Address, ShardId};

use super::Inspection;
use crate::gateway::queries::{Frame, History, LimitsSince, Program, TimeZonesSince};
use crate::gateway::replaying::{ENGINE, program_of};
use crate::gateway::{Consistency, GatewayError};

/// The number of history steps read per query.
const PAGE: usize = 500;
/// The total size of states at which a result page ends.
const PAGE_BYTES: usize = 8 << 20;
/// How often a verification starts again after pruning has overtaken it.
const VERIFY_RETRIES: u32 = 4;

/// A range of steps to replay.
#[derive(Clone, Debug)]
pub struct StepRange {
    /// The first step to return.
    pub from: u64,
    /// The last step to return.
    pub to: u64,
    /// The maximum number of steps to return.
    pub limit: usize,
    /// An encoded program to run instead of the recorded ones.
    pub with: Option<Bytes>,
}

/// A history step and the state after it.
#[derive(Clone, Debug)]
pub struct PastStep {
    /// The step number.
    pub number: u64,
    /// The history record.
    pub record: HistoryRecord,
    /// The values of the open `withState` blocks after the step, outermost first. `None` if no run is active or its
    /// start is no longer retained.
    pub states: Option<Vec<KeptState>>,
}

/// A page of replayed steps.
#[derive(Debug, Default)]
pub struct PastStates {
    /// The steps, oldest first.
    pub steps: Vec<PastStep>,
    /// The first step of the next page, if any.
    pub next: Option<u64>,
    /// The first step whose replay differs from history.
    pub first_difference: Option<u64>,
}

/// The result of replaying a whole history.
#[derive(Debug)]
pub struct Verified {
    /// The number of replayed steps and the first step that differs from history.
    pub replayed: ReplayResult,
    /// The first replayed step, if any.
    pub from: Option<u64>,
    /// Whether the history is retained from step 1.
    pub is_whole: bool,
    /// Whether the replayed state equals the current one; `None` if the instance advanced meanwhile or has no state.
    pub is_present: Option<bool>,
}

/// A callback for each replayed step. Returning false stops the replay.
pub(super) type StepVisitor<S> = fn(&mut S, u64, HistoryRecord, &Replay<'static>) -> bool;

impl Inspection {
    /// Reconstructs the states of an instance over a range of steps.
    ///
    /// # Errors
    /// If the shard cannot be read, a required program is no longer retained, or a step is pruned before it is read.
    pub async fn past_states(
        &self,
        address: &Address,
        mut range: StepRange,
    ) -> Result<PastStates, GatewayError> {
        let shard = self.gateway.shard_of(address)?;
        let mut first_step = 0;
        let mut replay = self.new_replay(address);
        if range.with.is_none()
            && let Some((step, frame)) = self
                .frame(shard, address, range.from.saturating_sub(1))
                .await?
        {
            self.resume(shard, &mut replay, step, &frame).await?;
            first_step = step + 1;
        } else if range.with.is_none() {
            range.limit = self.steps_until_frame(shard, address, &range).await?;
        }
        let with = range.with.clone();
        let seen = (PastStates::default(), range, 0_usize);
        let (replay, (mut past_states, ..)) = self
            .replay_steps(
                (shard, address, first_step),
                with,
                replay,
                seen,
                |(past_states, range, bytes), number, record, replay| {
                    if number > range.to {
                        return false;
                    }
                    if number < range.from {
                        return true;
                    }
                    if past_states.steps.len() >= range.limit || *bytes > PAGE_BYTES {
                        past_states.next = Some(number);
                        return false;
                    }
                    let states = replay.states();
                    *bytes += states
                        .iter()
                        .flatten()
                        .map(|state| state.value.bytes().len())
                        .sum::<usize>();
                    past_states.steps.push(PastStep {
                        number,
                        record,
                        states,
                    });
                    true
                },
            )
            .await?;
        past_states.first_difference = replay.replayed().first_difference;
        Ok(past_states)
    }

    /// Replays the whole retained history and compares it with the recorded results.
    ///
    /// # Errors
    /// As for [`Inspection::past_states`].
    pub async fn verify(&self, address: &Address) -> Result<Verified, GatewayError> {
        let mut retries = 0;
        loop {
            // A busy instance at its history limit loses a step with each turn, so later retries start further ahead.
            let halvings = u32::saturating_sub(retries, 1);
            match self.verify_newest(address, halvings).await {
                Err(GatewayError::Gone { .. }) if retries < VERIFY_RETRIES => retries += 1,
                result => return result,
            }
        }
    }

    /// Verifies the newest steps that remain after halving the retained history `halvings` times.
    async fn verify_newest(
        &self,
        address: &Address,
        halvings: u32,
    ) -> Result<Verified, GatewayError> {
        let shard = self.gateway.shard_of(address)?;
        let Some(present) = self
            .gateway
            .instance(address, Consistency::Linearisable)
            .await?
        else {
            return Err(self.gateway.unknown_instance(address).await);
        };
        let mut replay = self.new_replay(address);
        let end = present.view.step + 1;
        let first = end - (end.saturating_sub(present.view.history_first) >> halvings);
        let mut first_step = first;
        if !self.begins_with_start(shard, address, first).await?
            && let Some((step, frame)) = self
                .first_frame(shard, address, first, present.view.step)
                .await?
        {
            self.resume(shard, &mut replay, step, &frame).await?;
            first_step = step + 1;
        }
        replay.expect_step(first_step);
        let position = (shard, address, first_step);
        let (replay, last) = self
            .replay_steps(position, None, replay, 0, |last, number, _, _| {
                *last = number;
                true
            })
            .await?;
        let replayed = replay.replayed();
        let states = replay.states().filter(|_| last == present.view.step);
        let is_present = states.map(|states| {
            states
                .into_iter()
                .map(|state| state.value)
                .eq(present.state)
        });
        Ok(Verified {
            replayed,
            from: (replayed.turns > 0).then_some(first_step),
            is_whole: first == 1,
            is_present,
        })
    }

    pub(super) fn new_replay(&self, address: &Address) -> Replay<'static> {
        Replay::new(&ENGINE, address.clone(), self.gateway.limits().clone())
    }

    /// Replays history from step `next`, calling `visit` after each step.
    pub(super) async fn replay_steps<S: Send + 'static>(
        &self,
        (shard, address, mut next): (ShardId, &Address, u64),
        with: Option<Bytes>,
        mut replay: Replay<'static>,
        mut state: S,
        visit: StepVisitor<S>,
    ) -> Result<(Replay<'static>, S), GatewayError> {
        let _permit = self.replay_permits.acquire().await;
        let since = self.gateway.read(shard, LimitsSince);
        replay.set_past_limits(since.await?);
        if self.gateway.system().time_zones.is_some() {
            replay.set_past_time_zones(self.gateway.read(shard, TimeZonesSince).await?);
        }
        let mut known = BTreeSet::new();
        loop {
            let steps = self.page_of_history(shard, address, next).await?;
            // A page of large steps may be short, so only an empty page marks the end.
            let Some((last, _)) = steps.last() else {
                return Ok((replay, state));
            };
            next = last + 1;
            for program in steps.iter().filter_map(|(_, record)| program_of(record)) {
                if known.insert(program) {
                    self.load_program(shard, &mut replay, program, with.as_ref())
                        .await?;
                }
            }
            let computed = self.gateway.with_rows(Some(shard), |rows| {
                tokio::task::spawn_blocking(move || {
                    let should_continue =
                        replay_page(&mut replay, steps, &*rows, &mut state, visit);
                    (replay, state, should_continue)
                })
            });
            let computed = computed.await.map_err(|error| GatewayError::Unavailable {
                detail: format!("internal error in the replay: {error}"),
                unknown: false,
            })?;
            let should_continue;
            (replay, state, should_continue) = computed;
            if !should_continue.map_err(|error| failed(&error))? {
                return Ok((replay, state));
            }
        }
    }

    /// Loads a program into a replay, substituting `with` if given.
    async fn load_program(
        &self,
        shard: ShardId,
        replay: &mut Replay<'static>,
        program: ProgramId,
        with: Option<&Bytes>,
    ) -> Result<(), GatewayError> {
        let bytes = match with {
            Some(with) => Some(with.clone()),
            None => self.installed(shard, program).await?,
        };
        match bytes {
            Some(bytes) => replay
                .add_program(program, &bytes)
                .map_err(|error| failed(&error)),
            // A missing program is reported later, by the first step that needs it.
            None => Ok(()),
        }
    }

    pub(super) async fn installed(
        &self,
        shard: ShardId,
        program: ProgramId,
    ) -> Result<Option<Bytes>, GatewayError> {
        self.gateway.read(shard, Program(program)).await
    }

    pub(super) async fn resume(
        &self,
        shard: ShardId,
        replay: &mut Replay<'static>,
        step: u64,
        frame: &FrameRecord,
    ) -> Result<(), GatewayError> {
        self.load_program(shard, replay, frame.program, None)
            .await?;
        replay.resume(step, frame).map_err(|error| failed(&error))
    }

    /// Returns the last frame (a snapshot from which a replay can start) at or before step `at`.
    pub(super) async fn frame(
        &self,
        shard: ShardId,
        address: &Address,
        at: u64,
    ) -> Result<Option<(u64, FrameRecord)>, GatewayError> {
        let frame = Frame {
            address: address.clone(),
            at,
        };
        self.gateway.read(shard, frame).await
    }

    /// Returns the length of a page that has no snapshot before it. If history was pruned, the page ends at the oldest
    /// snapshot, because only the next page can be replayed from there.
    async fn steps_until_frame(
        &self,
        shard: ShardId,
        address: &Address,
        range: &StepRange,
    ) -> Result<usize, GatewayError> {
        let oldest = self.history(shard, address, 0, 1).await?.pop();
        let Some((oldest, _)) = oldest.filter(|(_, step)| program_of(step).is_none()) else {
            return Ok(range.limit);
        };
        let first = range.from.max(oldest);
        let last = range.to.min(first.saturating_add(range.limit as u64));
        let frame = self
            .first_frame(shard, address, first.saturating_add(1), last)
            .await?;
        let length = frame.and_then(|(step, _)| step.checked_sub(first));
        Ok(length.map_or(range.limit, |length| range.limit.min(length as usize + 1)))
    }

    /// Returns the oldest retained snapshot, from which to replay an instance whose first steps have been pruned.
    pub(super) async fn first_frame(
        &self,
        shard: ShardId,
        address: &Address,
        first: u64,
        last: u64,
    ) -> Result<Option<(u64, FrameRecord)>, GatewayError> {
        let every = cluster::limits::FRAME_EVERY;
        let mut at = (first - 1).next_multiple_of(every);
        while at <= last {
            if let Some(found) = self.frame(shard, address, at).await? {
                return Ok(Some(found));
            }
            at += every;
        }
        Ok(None)
    }

    async fn begins_with_start(
        &self,
        shard: ShardId,
        address: &Address,
        first: u64,
    ) -> Result<bool, GatewayError> {
        let steps = self.history(shard, address, first, 1).await?;
        Ok(steps
            .first()
            .is_some_and(|(_, record)| program_of(record).is_some()))
    }

    async fn page_of_history(
        &self,
        shard: ShardId,
        address: &Address,
        from: u64,
    ) -> Result<Vec<(u64, HistoryRecord)>, GatewayError> {
        self.history(shard, address, from, PAGE).await
    }

    /// Reads up to `limit` history steps, starting at `from`.
    pub(super) async fn history(
        &self,
        shard: ShardId,
        address: &Address,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, HistoryRecord)>, GatewayError> {
        let steps = History {
            address: address.clone(),
            from,
            limit,
        };
        self.gateway
            .history(shard, steps, Consistency::Linearisable)
            .await
    }
}

fn replay_page<S>(
    replay: &mut Replay<'static>,
    steps: Vec<(u64, HistoryRecord)>,
    rows: &dyn vm::tables::Rows,
    state: &mut S,
    visit: StepVisitor<S>,
) -> Result<bool, ReplayError> {
    for (number, record) in steps {
        replay.step(number, &record, rows)?;
        if !visit(state, number, record, replay) {
            return Ok(false);
        }
    }
    Ok(true)
}

pub(super) fn failed(error: &ReplayError) -> GatewayError {
    match error {
        ReplayError::Pruned { oldest } => GatewayError::Gone {
            first: oldest.to_string(),
        },
        _ => GatewayError::NotFound(error.to_string()),
    }
}
