//! Implements `?wait=turn` and `?wait=outcome`: follows an accepted request until its turn or its run ends.
//!
//! It uses a local replica's events if there is one and polls the shard otherwise, so any node can wait for any
//! message, even across leader changes. On timeout the request is reported as accepted and still takes effect.

use std::time::Duration;

use api::Outcome;
use cluster::action::{RunEnded, TurnEvent};
use cluster::outcome::Progress;
use cluster::query::InstanceView;
use cluster::record::{Fact, InstanceStatus, MessageFate, TurnOutcome, shown_status};
use cluster_raft::state_machine::events::{ShardEvent, Topic};
use tokio::time::Instant;
use transport::{Address, MessageId, RunId, ShardId};
use vm::Semantics;

use super::listen::{Listener, Wakeup};
use super::queries::{DeadLetters, DefersMailbox, Instance, LatestRun, Message};
use super::{Admitted, Consistency, Gateway, GatewayError, MessageInfo, Wait, outcomes};

/// The maximum time that a request waits for its message to be processed, for a reply or for the run to end.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(60);

/// How long a `?start=never` request waits to learn whether the instance's shard rejected the message.
const ARRIVAL_MAX: Duration = Duration::from_secs(5);

/// The final status of a message, and its recipient.
type Settled = (MessageFate, Address);

/// A message that a client is waiting for, and the address and shard that it has reached so far.
struct Follow {
    id: MessageId,
    at: Address,
    shard: ShardId,
    /// Listens for the end of the instance's runs, if the client waits for the outcome.
    ends: Option<Listener>,
}

impl Gateway {
    /// Waits for the event that `wait` names and returns the outcome. Returns `None` on timeout, and for `Wait::Commit`
    /// unless the message was rejected.
    pub async fn wait(
        &self,
        wait: Wait,
        admitted: &mut Admitted,
    ) -> Result<Option<Outcome>, GatewayError> {
        if wait == Wait::Commit {
            return self.refused_on_arrival(admitted).await;
        }
        // The receipt names no instance if the message stayed in the shard that routes the worker's name.
        let start = match &admitted.receipt.instance {
            Some(instance) => instance.clone(),
            None => admitted.to.clone(),
        };
        let id = admitted.receipt.message;
        let listener = admitted.listener.take();
        let follow = Follow {
            id,
            shard: self.shard_of(&start)?,
            at: start,
            ends: None,
        };
        let listener = listener.filter(|listener| listener.is_of(follow.shard, &Topic::Turn(id)));
        self.follow(wait, follow, admitted.first, listener).await
    }

    /// For a `?start=never` message that was forwarded to another shard, returns the dead-letter outcome if the
    /// instance was not running. Returns `None` if the message was delivered or the wait timed out.
    async fn refused_on_arrival(
        &self,
        admitted: &Admitted,
    ) -> Result<Option<Outcome>, GatewayError> {
        let receipt = &admitted.receipt;
        let (true, Progress::Forwarded, Some(instance)) =
            (admitted.existing, &receipt.progress, &receipt.instance)
        else {
            return Ok(None);
        };
        let shard = self.shard_of(instance)?;
        let mut listener = self.listen(shard, Topic::Turn(receipt.message));
        let deadline = Instant::now() + ARRIVAL_MAX;
        loop {
            let message = Message(receipt.message);
            let record = self.read(shard, message).await?;
            match record.map(|(record, _)| record.fate) {
                Some(fate @ MessageFate::DeadLetter { .. }) => {
                    return self.outcome_of(&fate, shard).await;
                }
                Some(MessageFate::Waiting | MessageFate::Applied { .. }) => return Ok(None),
                _ => {}
            }
            if listener.next(deadline).await == Wakeup::TimedOut {
                return Ok(None);
            }
        }
    }

    /// Like [`Gateway::wait`], for a message that was accepted earlier.
    pub async fn wait_for(
        &self,
        wait: Wait,
        known: &MessageInfo,
    ) -> Result<Option<Outcome>, GatewayError> {
        let record = &known.record;
        if wait == Wait::Commit {
            return self.outcome_of(&record.fate, known.shard).await;
        }
        let follow = Follow {
            id: record.stamp.id,
            shard: match record.fate {
                MessageFate::Routed { .. } => self.shard_of(&record.to)?,
                _ => known.shard,
            },
            at: record.to.clone(),
            ends: None,
        };
        self.follow(wait, follow, None, None).await
    }

    async fn follow(
        &self,
        wait: Wait,
        mut follow: Follow,
        first: Option<MessageId>,
        listener: Option<Listener>,
    ) -> Result<Option<Outcome>, GatewayError> {
        let deadline = Instant::now() + WAIT_MAX;
        let turn = self.wait_for_turn(&mut follow, wait, listener, deadline);
        let Some((mut fate, mut instance)) = turn.await? else {
            return Ok(None);
        };
        if let (Wait::Turn, Some(first), true) = (wait, first, continues(&fate)) {
            follow.id = first;
            let turn = self.wait_for_turn(&mut follow, wait, None, deadline);
            let Some(settled) = turn.await? else {
                return Ok(None);
            };
            (fate, instance) = settled;
        }
        let run = match (wait, &fate) {
            (Wait::Outcome, MessageFate::Applied { run, .. }) => Some(*run),
            (Wait::Outcome, MessageFate::Started { .. }) => None,
            (_, MessageFate::Waiting) => {
                let suspension = self.suspension_of(&instance).await?;
                return Ok(Some(suspension.unwrap_or_else(outcomes::kept)));
            }
            _ => return self.outcome_of(&fate, follow.shard).await,
        };
        let ends = follow.ends.filter(|_| follow.at == instance);
        self.wait_for_end(&instance, run, ends, deadline).await
    }

    /// Converts the stored status of a message to an outcome, with the cause if it is a dead letter. `None` if pending.
    pub(crate) async fn outcome_of(
        &self,
        fate: &MessageFate,
        shard: ShardId,
    ) -> Result<Option<Outcome>, GatewayError> {
        let Some(mut outcome) = outcomes::outcome_of(fate) else {
            return Ok(None);
        };
        if let MessageFate::DeadLetter { number, .. } = fate {
            let (from, limit) = (*number, 1);
            let letters = DeadLetters { from, limit };
            let page = self.read(shard, letters).await?;
            if let Some((_, letter)) = page.into_iter().find(|(found, _)| found == number) {
                outcome.error = Some(outcomes::failure(&letter.cause));
            }
            outcome.dead_letter = Some(format!("{}/{number}", shard.0));
        }
        Ok(Some(outcome))
    }

    /// Follows a message from shard to shard until it is processed, rejected or set aside in a mailbox.
    async fn wait_for_turn(
        &self,
        follow: &mut Follow,
        wait: Wait,
        listener: Option<Listener>,
        deadline: Instant,
    ) -> Result<Option<Settled>, GatewayError> {
        let listen = |follow: &mut Follow| {
            // Listen for the end of the run now, because processing this message may already end it.
            let ends = || self.listen(follow.shard, Topic::Ends(follow.at.clone()));
            follow.ends = (wait == Wait::Outcome).then(ends);
            self.listen(follow.shard, Topic::Turn(follow.id))
        };
        let mut listener = listener.unwrap_or_else(|| listen(follow));
        let mut event = listener.try_next();
        let mut consistency = listener.initial_consistency();
        loop {
            // The message's record shows whether the failed method belongs to this message.
            let is_failure = |it: &Fact| matches!(it, Fact::HandlerFailed(it) if it.is_dead_letter);
            if let Some(ShardEvent::Turn(turn)) = event
                && !turn.facts.iter().any(is_failure)
            {
                return Ok(Some(settled(&turn)));
            }
            let record = self
                .query_shard(follow.shard, Message(follow.id), consistency)
                .await?;
            match record.map(|(record, _)| (record.fate, record.to)) {
                Some((MessageFate::Routed { instance }, _)) if instance != follow.at => {
                    follow.shard = self.shard_of(&instance)?;
                    follow.at = instance;
                    listener = listen(follow);
                    consistency = listener.initial_consistency();
                    event = None;
                    continue;
                }
                Some((fate, to)) if outcomes::outcome_of(&fate).is_some() => {
                    return Ok(Some((fate, to)));
                }
                Some((fate @ MessageFate::Waiting, to))
                    if wait == Wait::Turn
                        && (self.defers_mailbox(follow.shard, &to).await?
                            || self.suspension_of(&to).await?.is_some()) =>
                {
                    return Ok(Some((fate, to)));
                }
                _ => {}
            }
            consistency = Consistency::Linearisable;
            event = match listener.next(deadline).await {
                Wakeup::Event(received) => Some(received),
                Wakeup::Poll => None,
                Wakeup::TimedOut => return Ok(None),
            };
        }
    }

    /// Returns the outcome of a message that waits because its instance is suspended.
    async fn suspension_of(&self, instance: &Address) -> Result<Option<Outcome>, GatewayError> {
        let view = self.latest_run(instance, Consistency::Linearisable).await?;
        let view =
            view.filter(|it| it.display_status() == cluster::record::DisplayStatus::Suspended);
        Ok(view.map(|view| Outcome {
            status: "suspended".to_owned(),
            error: view.error.as_ref().map(outcomes::failure),
            ..outcomes::kept()
        }))
    }

    /// Returns whether an instance has set aside all its messages until the script is ready for them. Returns false
    /// during an upgrade, because older nodes lack this query.
    async fn defers_mailbox(
        &self,
        shard: ShardId,
        instance: &Address,
    ) -> Result<bool, GatewayError> {
        if !self.supports(Semantics::exposes_waits) {
            return Ok(false);
        }
        let query = DefersMailbox(instance.clone());
        self.read(shard, query).await
    }

    /// Reads the status and result of an instance's latest run. The view may lack its snapshot.
    pub(crate) async fn latest_run(
        &self,
        instance: &Address,
        consistency: Consistency,
    ) -> Result<Option<InstanceView>, GatewayError> {
        let shard = self.shard_of(instance)?;
        if self.supports(Semantics::exposes_details) {
            return self
                .query_shard(shard, LatestRun(instance.clone()), consistency)
                .await;
        }
        let decoded = self
            .query_shard(shard, Instance(instance.clone()), consistency)
            .await?;
        Ok(decoded.map(|decoded| decoded.view))
    }

    /// Waits until the run has ended or has been replaced by a later run.
    pub(crate) async fn wait_for_end(
        &self,
        instance: &Address,
        mut run: Option<RunId>,
        listener: Option<Listener>,
        deadline: Instant,
    ) -> Result<Option<Outcome>, GatewayError> {
        let shard = self.shard_of(instance)?;
        let mut listener =
            listener.unwrap_or_else(|| self.listen(shard, Topic::Ends(instance.clone())));
        let mut event = listener.try_next();
        // Without a run id, wait for the current run, which only a linearisable read identifies reliably.
        let mut consistency = match run {
            Some(_) => listener.initial_consistency(),
            None => Consistency::Linearisable,
        };
        loop {
            match event {
                Some(ShardEvent::RunEnded(ended)) if Some(ended.run) == run => {
                    return outcome(&ended).map(Some);
                }
                _ => {}
            }
            let view = self.latest_run(instance, consistency).await?;
            let is_sure = std::mem::take(&mut consistency) == Consistency::Linearisable;
            if let Some(view) = view {
                let awaited = *run.get_or_insert(view.run);
                if view.run != awaited && !is_sure {
                    // A later run replaced the awaited one, or the replica is stale. Read again, linearisably.
                    event = None;
                    continue;
                }
                if view.run != awaited || view.status != InstanceStatus::Running {
                    return end(&view, view.run == awaited).map(Some);
                }
            }
            event = match listener.next(deadline).await {
                Wakeup::Event(received) => Some(received),
                Wakeup::Poll => None,
                Wakeup::TimedOut => return Ok(None),
            };
        }
    }
}

/// Returns whether a run is still active after processing its start.
fn continues(start: &MessageFate) -> bool {
    match start {
        MessageFate::Applied { outcome, .. } => *outcome == TurnOutcome::Waiting,
        MessageFate::Started { .. } => true,
        _ => false,
    }
}

fn settled(turn: &TurnEvent) -> Settled {
    let fate = MessageFate::Applied {
        run: turn.run,
        step: turn.step,
        outcome: turn.outcome.clone(),
    };
    (fate, turn.instance.clone())
}

fn outcome(ended: &RunEnded) -> Result<Outcome, GatewayError> {
    Ok(Outcome {
        status: shown_status(ended.status.as_str(), ended.error.as_ref()).to_owned(),
        result: ended.result.as_ref().map(outcomes::value).transpose()?,
        error: ended.error.as_ref().map(outcomes::failure),
        dead_letter: None,
    })
}

fn end(view: &InstanceView, same_run: bool) -> Result<Outcome, GatewayError> {
    if !same_run {
        // A later run replaced the awaited one, whose outcome is only in history.
        return Ok(Outcome {
            status: "ended".to_owned(),
            result: None,
            error: None,
            dead_letter: None,
        });
    }
    Ok(Outcome {
        status: shown_status(view.status.as_str(), view.error.as_ref()).to_owned(),
        result: view.result.as_ref().map(outcomes::value).transpose()?,
        error: view.error.as_ref().map(outcomes::failure),
        dead_letter: None,
    })
}
