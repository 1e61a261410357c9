//! Loads an instance for a fork: its state at the fork point, and the inputs that it received afterwards.

use std::collections::BTreeSet;

use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::query::PointInTime;
use cluster::record::{HistoryRecord, MessageFate, TurnInput, TurnOutcome};
use cluster::shard::is_generated;
use sandbox::Status;
use sandbox::recording::{self, ForkedInstance, LaterInput, Replacement, Subscription};
use transport::{Address, MessageId, Namespace, Stamp};
use vm::worker::Phase;

use super::{Cut, plain};
use crate::gateway::queries::{Links, Mailbox};
use crate::gateway::replaying::program_of;
use crate::gateway::{Consistency, GatewayError};
use crate::inspection::recordings::Part;
use crate::inspection::{HistoryPoint, Inspection};

/// The maximum number of steps after the fork point that are read per instance.
const LATER_MAX: u64 = 2000;
const TRANSIT_MS_MAX: u64 = 1000;

impl Inspection {
    /// Returns the recipients of messages that were in flight at the fork point, in the order of sending.
    pub(super) async fn in_flight_recipients(
        &self,
        id: MessageId,
        cut: &mut Cut,
    ) -> Result<Vec<Address>, GatewayError> {
        let story = self.story(id).await?;
        let mut to = BTreeSet::new();
        for known in story.into_iter().flat_map(|story| story.messages) {
            let record = known.record;
            let comes_later = record.time_ms >= cut.at_ms && record.to.key().is_some();
            if comes_later && self.was_sent(&record.stamp, cut).await? {
                to.insert((record.stamp.time, record.to));
            }
        }
        Ok(to.into_iter().map(|(_, to)| to).collect())
    }

    /// Returns whether a message was sent at or before the fork point. Its timestamp is slightly later than the step
    /// that sent it, so near the fork point this checks whether that step had been executed.
    async fn was_sent(&self, stamp: &Stamp, cut: &mut Cut) -> Result<bool, GatewayError> {
        let Some(cause) = stamp.cause.filter(|_| stamp.time > cut.at) else {
            return Ok(stamp.time <= cut.at);
        };
        if stamp.time.millis() > cut.at.millis() {
            return Ok(cut.processed.get(&cause) == Some(&true));
        }
        if let Some(taken) = cut.processed.get(&cause) {
            return Ok(*taken);
        }
        let mut is_processed = false;
        if let Some(known) = self.message(cause).await?
            && let MessageFate::Applied { step, .. } = known.record.fate
        {
            let last = self.last_until(&known.record.to, PointInTime::Turn(cut.at));
            is_processed = last.await? >= Some(step);
        }
        cut.processed.insert(cause, is_processed);
        Ok(is_processed)
    }

    /// Reconstructs an instance at the fork point; `None` if it did not exist.
    pub(super) async fn reconstruct(
        &self,
        address: &Address,
        after: Option<u64>,
        cut: &mut Cut,
    ) -> Result<Option<ForkedInstance>, GatewayError> {
        let shard = self.gateway.shard_of(address)?;
        let Some(shown) = self
            .gateway
            .instance(address, Consistency::Linearisable)
            .await?
        else {
            return Ok(None);
        };
        let mut after = match after {
            Some(after) => after,
            None => {
                let first = shown.view.history_first;
                self.last_before(address, first, cut).await?
            }
        };
        // A suspended run keeps the input of the turn that was rolled back, so the fork must receive that again.
        let is_suspended = |it: HistoryRecord| matches!(it.outcome, TurnOutcome::Suspended(_));
        while after > 1
            && self
                .retained_step(address, after)
                .await?
                .is_some_and(is_suspended)
        {
            after -= 1;
        }
        let until = self
            .step_at(address, HistoryPoint::Time(cut.until_ms))
            .await?;
        if until > after + LATER_MAX {
            cut.warnings.insert(format!(
                "only the first {LATER_MAX} of {} later steps of {address} are used; choose a shorter time",
                until - after
            ));
        }
        cut.is_partial |= until < shown.view.step;
        let status = Status::of(shown.view.status, shown.view.error.as_ref());
        let ends_later = after < until && until == shown.view.step && status != Status::Waiting;
        let part = Part {
            of: address.clone(),
            first: after + 1,
            last: until.clamp(after + 1, after + LATER_MAX),
            may_grow: false,
        };
        let ran = self.replay_with_timers(shard, part).await?;
        let gone = || GatewayError::Gone {
            first: (after + 1).to_string(),
        };
        // A run that was killed or became idle has no state, although its history is retained.
        let ends = |it: HistoryRecord| matches!(it.input, TurnInput::Kill { .. } | TurnInput::Idle);
        let is_stateless =
            ran.before.is_none() && self.retained_step(address, after).await?.is_some_and(ends);
        let first = ran.steps.first().and_then(|(_, first)| program_of(first));
        let last = is_stateless.then_some(shown.view.program);
        let id = ran.program.or(first).or(last).ok_or_else(gone)?;
        let program = self.gateway.program(id, address).await?;
        let before = ran
            .before
            .map(|(.., snapshot)| script::run(&program, &snapshot));
        let worker = before.transpose().map_err(GatewayError::NotFound)?;
        if after > 0 && worker.is_none() && !is_stateless {
            return Err(gone());
        }
        Ok(Some(ForkedInstance {
            instance: plain(address),
            later: self.later(address, &ran.steps, id, cut).await?,
            ended_as: ends_later.then_some(status),
            watcher: self.watcher(address).await?,
            mailbox: self.mailbox(address, cut).await?,
            program,
            worker: worker.filter(|worker| worker.phase() == Phase::Waiting),
            timers: ran.timers.into_iter().collect(),
            sources: ran
                .subscriptions
                .into_iter()
                .map(Subscription::from)
                .collect(),
        }))
    }

    /// Returns the instance that is notified of the end of `of`, in the namespace of the sandbox.
    async fn watcher(&self, of: &Address) -> Result<Option<Address>, GatewayError> {
        if !self.gateway.supports(vm::Semantics::exposes_details) {
            return Ok(None);
        }
        let shard = self.gateway.shard_of(of)?;
        let watcher = self.gateway.read(shard, Links(of.clone())).await?.watcher;
        Ok(watcher.and_then(|it| Address::new(Namespace::default(), it.name(), it.key()).ok()))
    }

    /// Returns a step of an instance, if it is retained.
    async fn retained_step(
        &self,
        of: &Address,
        step: u64,
    ) -> Result<Option<HistoryRecord>, GatewayError> {
        let mut steps = self
            .history(self.gateway.shard_of(of)?, of, step, 1)
            .await?;
        Ok(steps.pop().filter(|it| it.0 == step).map(|it| it.1))
    }

    /// Returns the instance's last step at or before the fork point; 0 if it started later.
    async fn last_before(
        &self,
        address: &Address,
        first: u64,
        cut: &Cut,
    ) -> Result<u64, GatewayError> {
        match self.last_until(address, PointInTime::Turn(cut.at)).await? {
            Some(last) => Ok(last),
            None if first == 1 => Ok(0),
            None => Err(GatewayError::Gone {
                first: first.to_string(),
            }),
        }
    }

    /// Returns the messages that an instance has deferred and still holds. History has no record of them.
    async fn mailbox(&self, of: &Address, cut: &mut Cut) -> Result<Vec<LaterInput>, GatewayError> {
        let mut inputs = Vec::new();
        if !self.gateway.supports(vm::Semantics::exposes_details) {
            return Ok(inputs);
        }
        let query = Mailbox {
            address: of.clone(),
            from: 0,
            limit: LATER_MAX as usize,
        };
        let shard = self.gateway.shard_of(of)?;
        let page = self.gateway.read(shard, query).await?;
        for queued in page.into_iter().flat_map(|(queued, _)| queued) {
            let message = queued.message;
            if queued.is_deferred && message.stamp.time.millis() <= cut.until_ms {
                inputs.push(LaterInput {
                    was_sent: self.was_sent(&message.stamp, cut).await?,
                    replacement: Replacement::Same,
                    is_idle_end: false,
                    is_external_start: false,
                    waited_ms: 0,
                    step: recording::step_of_message(&message),
                });
            }
        }
        Ok(inputs)
    }

    /// Returns the instance's inputs after the fork point, up to the first change of program.
    async fn later(
        &self,
        of: &Address,
        steps: &[(u64, HistoryRecord)],
        program: ProgramId,
        cut: &mut Cut,
    ) -> Result<Vec<LaterInput>, GatewayError> {
        let mut later = Vec::new();
        let mut kept = None;
        for (at, (number, record)) in steps.iter().enumerate() {
            let begins = program_of(record);
            if begins.is_some_and(|other| other != program) {
                cut.warnings.insert(format!(
                    "{of} changed its program at step {number}; that step and later ones are not used"
                ));
                break;
            }
            // A resumed run received its kept input again, which is still one input.
            if kept == Some(record.stamp.id) {
                continue;
            }
            if let TurnOutcome::Suspended(_) = record.outcome {
                kept = Some(record.stamp.id);
            }
            // If the next message caused this run to start, use that message's send time for the start too.
            let next = steps.get(at + 1).map(|(_, next)| &next.stamp);
            let next = next.filter(|next| begins.is_some() && record.stamp.cause == Some(next.id));
            let stamp = next.unwrap_or(&record.stamp);
            if let Some(step) = recording::step_of(of, *number, record)? {
                later.push(LaterInput {
                    was_sent: self.was_sent(stamp, cut).await?,
                    replacement: Replacement::Same,
                    is_idle_end: matches!(record.input, TurnInput::Idle),
                    is_external_start: next.is_none() && !is_generated(of),
                    waited_ms: waited_ms(record),
                    step,
                });
            }
        }
        Ok(later)
    }
}

/// Returns how long a message has waited in the mailbox. A short time may be its transit, and counts as none.
fn waited_ms(record: &HistoryRecord) -> u64 {
    let waited_ms = record.time_ms.saturating_sub(record.stamp.time.millis());
    let has_waited =
        matches!(record.input, TurnInput::Message { .. }) && waited_ms > TRANSIT_MS_MAX;
    if has_waited { waited_ms } else { 0 }
}
