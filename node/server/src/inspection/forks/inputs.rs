//! Loads the inputs that an instance received after the fork point, and finds those that were already in flight.

use std::collections::BTreeSet;

use cluster::message::ProgramId;
use cluster::query::PointInTime;
use cluster::record::{HistoryRecord, MessageFate, TurnInput, TurnOutcome};
use cluster::shard::{IDLE_SENDER_KEY, is_generated};
use sandbox::recording::{self, Input, LaterInput, Replacement};
use transport::{Address, MessageId, Stamp};

use super::{Cut, LATER_MAX, plain};
use crate::gateway::GatewayError;
use crate::gateway::queries::Mailbox;
use crate::gateway::replaying::program_of;
use crate::inspection::Inspection;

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

    /// Returns the messages that an instance has not processed even now. History has no record of them.
    pub(super) async fn mailbox(
        &self,
        of: &Address,
        cut: &mut Cut,
    ) -> Result<Vec<LaterInput>, GatewayError> {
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
            if message.stamp.time.millis() <= cut.until_ms {
                inputs.push(LaterInput {
                    was_sent: self.was_sent(&message.stamp, cut).await?,
                    replacement: Replacement::Same,
                    is_idle_end: false,
                    is_external_start: false,
                    requested_by: None,
                    waited_ms: 0,
                    step: recording::step_of_message(&message),
                });
            }
        }
        Ok(inputs)
    }

    /// Returns the instance's inputs after the fork point, up to the first change of program.
    pub(super) async fn later(
        &self,
        of: &Address,
        steps: &[(u64, HistoryRecord)],
        program: ProgramId,
        cut: &mut Cut,
    ) -> Result<Vec<LaterInput>, GatewayError> {
        let mut later = Vec::new();
        let mut kept = None;
        let queued = steps
            .iter()
            .filter(|(_, it)| it.time_ms > sent_ms(it) + TRANSIT_MS_MAX && is_message(it));
        let queued: BTreeSet<u64> = queued.map(|(_, it)| sent_ms(it)).collect();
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
            let request = match next {
                None => self.start_request(of, record).await?,
                Some(_) => None,
            };
            let request = request.as_ref();
            let starter = request.and_then(|it| it.from.as_ref()).map(plain);
            let stamp = next
                .or(request.map(|it| &it.stamp))
                .unwrap_or(&record.stamp);
            if let Some(step) = recording::step_of(of, *number, record)? {
                later.push(LaterInput {
                    was_sent: self.was_sent(stamp, cut).await?,
                    replacement: Replacement::Same,
                    is_idle_end: is_idle_end(record),
                    is_external_start: next.is_none() && !is_generated(of),
                    requested_by: starter.or_else(|| stopped_by(record)),
                    waited_ms: waited_ms(record, &queued),
                    step,
                });
            }
        }
        Ok(later)
    }
}

fn sent_ms(record: &HistoryRecord) -> u64 {
    record.stamp.time.millis().min(record.time_ms)
}

fn is_message(record: &HistoryRecord) -> bool {
    matches!(record.input, TurnInput::Message { .. })
}

/// Returns how long a message has waited in the mailbox. `queued` has the send times of the messages that waited long.
/// A short time may be a message's transit and counts as none, unless one of those would then overtake it.
fn waited_ms(record: &HistoryRecord, queued: &BTreeSet<u64>) -> u64 {
    let sent_ms = sent_ms(record);
    let has_waited = is_message(record) && queued.range(sent_ms..record.time_ms).next().is_some();
    if has_waited {
        record.time_ms - sent_ms
    } else {
        0
    }
}

fn stopped_by(record: &HistoryRecord) -> Option<String> {
    match &record.input {
        TurnInput::Cancel { from } | TurnInput::Kill { from } => from.as_ref().map(plain),
        _ => None,
    }
}

/// Returns whether the idle timeout has completed or cancelled the run in this step.
fn is_idle_end(record: &HistoryRecord) -> bool {
    match &record.input {
        TurnInput::Cancel { from: Some(from) } => from.key() == Some(IDLE_SENDER_KEY),
        input => *input == TurnInput::Idle,
    }
}

/// If a cancelled run ends with a kill, its undos have exceeded their time. That kill is part of the cancellation, and
/// happens in a fork only if the recorded cancellation does.
pub(super) fn attribute_overdue_kill(later: &mut [LaterInput]) {
    let Some((kill, earlier)) = later
        .split_last_mut()
        .filter(|(last, _)| last.step.input == Input::End)
    else {
        return;
    };
    let mut own = earlier.iter().filter(|it| it.step.run == kill.step.run);
    match own.rfind(|it| it.step.input == Input::Cancel) {
        Some(cancel) => {
            kill.requested_by.clone_from(&cancel.requested_by);
            (kill.was_sent, kill.is_idle_end) = (cancel.was_sent, cancel.is_idle_end);
        }
        None => kill.was_sent = true,
    }
}
