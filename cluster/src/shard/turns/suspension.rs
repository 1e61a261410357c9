//! Suspends a run whose turn hit a bug, and resumes it.
//!
//! A suspended run holds its inputs where a paused one does: messages in its mailbox, and replies and timers in its
//! record. The same limits therefore apply, and a kill or restart treats them in the same way. A resumed run first
//! receives the input that suspended it, and then the others in the order of their times, one per job.

use transport::{Address, HopKind, Stamp};
use vm::Intent;

use super::called_bugs;
use super::events::Event;
use super::trigger::TurnTrigger;
use crate::engine::Thrown;
use crate::keys;
use crate::message::{Body, Message};
use crate::record::{
    Failure, InstanceRecord, InstanceStatus, KeptInput, MessageFate, TurnInput, UNTIL_CAUGHT_UP,
    UNTIL_RESUMED,
};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::state::queue::Job;
use crate::shard::{Records, Routing, ShardError, Workers};

impl Workers {
    /// Suspends a run after its turn was rolled back.
    pub(super) fn suspend(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        thrown: Thrown,
    ) {
        let records = &mut self.routing.records;
        // The operator can decide again, and a kept decision could later reach a request for which it was not meant.
        if !is_from_operator(trigger) {
            let kept = records.keep_input(&mut instance, trigger);
            records.put_kept_input(&instance.record, &kept);
        }
        records.store_frame(&mut instance);
        let explained = called_bugs::explained(trigger, &thrown.failure);
        records.mark_suspended(&mut instance, explained.unwrap_or(thrown.failure));
        self.cache.put(handle, instance);
    }

    /// Runs a concurrent handler of a suspended actor until its first wait. The suspension stays as it is.
    pub(super) fn deliver_while_suspended(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        message: Message,
    ) -> Result<(), ShardError> {
        let address = instance.record.address.clone();
        let error = instance.record.error.clone();
        self.routing.load_for_input(&mut instance)?;
        let trigger = self.routing.records.trigger(message);
        self.turn(handle, instance, &trigger)?;
        if let Some((handle, mut instance)) = self.take(&address)? {
            if instance.record.is_suspended() && error.is_some() {
                instance.record.error = error;
            }
            self.cache.put(handle, instance);
        }
        Ok(())
    }

    /// Returns whether a migration has replaced the step that suspended a run with one that takes no decision.
    pub(crate) fn has_lost_deciding_step(&mut self, address: &Address) -> Result<bool, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(false);
        };
        let codes = [
            vm::codes::RETRIES_EXHAUSTED,
            vm::codes::IN_DOUBT,
            vm::codes::CHANGED_RETRY,
        ];
        let error = instance.record.error.as_ref();
        let is_from_step = error.is_some_and(|error| codes.iter().any(|it| it.code == error.code));
        // A kept input takes the decision itself.
        let mut is_lost =
            is_from_step && self.routing.records.kept_input(&instance.record)?.is_none();
        if is_lost {
            self.routing.load_run(&mut instance)?;
            is_lost = !instance.view().awaits_decision();
        }
        self.cache.put(handle, instance);
        Ok(is_lost)
    }

    /// Resumes a run if it is suspended. The kept input is delivered at once, so that the operator sees its result.
    /// A workflow or an actor first receives the operator's decision, which may be `null`.
    pub(crate) fn end_suspension(
        &mut self,
        address: &Address,
        stamp: &Stamp,
        mut decision: Body,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        if instance.record.backoff_until_ms != Some(UNTIL_RESUMED) {
            return self.catch_up(handle, instance);
        }
        self.routing
            .resend_returned(&mut instance.record, &mut decision)?;
        instance.record.backoff_until_ms = Some(UNTIL_CAUGHT_UP);
        let error = instance.record.error.take();
        let is_at_request = self.routing.records.semantics.stops_at_requests()
            && error.is_some_and(|it| it.code == vm::codes::RETRIES_EXHAUSTED.code);
        let has_steps = self
            .routing
            .program_of(&instance)?
            .rules_of(&instance.record.worker)
            .records_steps();
        let decision = match self.routing.records.kept_input(&instance.record)? {
            Some(KeptInput::Refusal) => Body::from_data(vm::Data::text(vm::reserved::REVIVED)),
            Some(KeptInput::Reply) if has_steps && is_at_request => {
                let reply = instance.record.retry_replies.first();
                let message = reply.and_then(|reply| {
                    let Intent::Reply(call) = reply.intent else {
                        return None;
                    };
                    vm::HeldReply::message(call, decision.data().ok()?)
                });
                message.map_or(decision, Body::from_data)
            }
            Some(KeptInput::Reply) if has_steps => {
                let reply = instance.record.retry_replies.first_mut();
                let message = reply.and_then(|reply| called_bugs::decide(reply, &decision));
                message.map_or(decision, Body::from_data)
            }
            _ if has_steps && !self.routing.records.is_unstarted(&instance.record)? => decision,
            _ => return self.catch_up(handle, instance),
        };
        let message = self
            .routing
            .records
            .operator_message(address, stamp, decision);
        self.routing.load_for_input(&mut instance)?;
        self.turn(handle, instance, &TurnTrigger::message(message))?;
        match self.take(address)? {
            Some((handle, instance)) => self.catch_up(handle, instance),
            None => Ok(()),
        }
    }

    /// Delivers the next held input of a resumed run, or ends its suspension if only messages are left.
    pub(in crate::shard) fn catch_up(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
    ) -> Result<(), ShardError> {
        if instance.record.backoff_until_ms == Some(UNTIL_CAUGHT_UP) && !instance.record.is_paused {
            self.routing.load_for_input(&mut instance)?;
            if let Some(trigger) = self.routing.records.next_held(&mut instance)? {
                self.routing
                    .push(Job::BackoffEnded(instance.record.address.clone()));
                return self.turn(handle, instance, &trigger);
            }
            instance.record.backoff_until_ms = None;
            self.routing.queue_wake(&mut instance);
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Delivers a cancellation, ahead of any inputs that the run holds.
    pub(super) fn deliver_cancel(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: TurnTrigger,
    ) -> Result<(), ShardError> {
        if !self.routing.records.is_unstarted(&instance.record)? {
            self.routing.load_run(&mut instance)?;
            super::methods::refuse_returned(&mut instance);
            self.routing.release_held(&mut instance)?;
            return self.turn(handle, instance, &trigger);
        }
        // No script has run, so there is nothing to undo.
        instance.record.step += 1;
        instance.record.cause = trigger.stamp.clone();
        let kill = TurnTrigger::input(trigger.stamp, TurnInput::Kill { from: None });
        self.routing.note_kill(&mut instance, &kill)?;
        self.routing.records.reject_mailbox(&mut instance)?;
        let thrown = Failure::new(vm::CANCELLED, "the run was cancelled").into();
        self.end_run(&mut instance, InstanceStatus::Killed, None, Some(&thrown))?;
        self.cache.put(handle, instance);
        Ok(())
    }
}

impl Routing {
    /// Ends the pause, backoff or suspension of a run that is being cancelled. Its undos may wait for held replies.
    fn release_held(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        let needs_inputs = instance.record.is_suspended()
            || instance.record.holds_inputs()
                && self
                    .program_of(instance)?
                    .rules_of(&instance.record.worker)
                    .awaits_calls_before_undos();
        let record = &mut *instance.record;
        record.is_paused = false;
        record.backoff_until_ms = needs_inputs.then_some(UNTIL_CAUGHT_UP);
        if needs_inputs {
            self.push(Job::BackoffEnded(record.address.clone()));
        }
        Ok(())
    }
}

impl Records {
    pub(in crate::shard) fn operator_message(
        &mut self,
        to: &Address,
        cause: &Stamp,
        decision: Body,
    ) -> Message {
        let operator = Address::bare(to.namespace().clone(), vm::reserved::OPERATOR).ok();
        Message::new(
            self.own_stamp(Some(cause)),
            operator,
            to.clone(),
            decision,
            Intent::Send,
        )
    }

    pub(super) fn mark_suspended(&mut self, instance: &mut Instance, failure: Failure) {
        self.emit_event(|| Event::Suspended {
            instance: instance.record.address.clone(),
            failure: failure.clone(),
        });
        instance.record.backoff_until_ms = Some(UNTIL_RESUMED);
        instance.record.error = Some(failure);
    }

    /// Returns the input of a run that was suspended in its first turn.
    pub(in crate::shard) fn kept_start(
        &self,
        record: &InstanceRecord,
    ) -> Result<Option<vm::Data>, ShardError> {
        let Some(KeptInput::Other { input, .. }) = self.kept_input(record)? else {
            return Ok(None);
        };
        Ok(match *input {
            TurnInput::Start { config, .. } | TurnInput::Restart { config, .. } => {
                config.data().ok()
            }
            _ => None,
        })
    }

    fn keep_input(&mut self, instance: &mut Instance, trigger: &TurnTrigger) -> KeptInput {
        let Some(message) = message_of(trigger, &instance.record.address) else {
            return KeptInput::Other {
                stamp: trigger.stamp.clone(),
                input: Box::new(trigger.input.clone()),
                hops: trigger.hops,
            };
        };
        // This keeps a client waiting, and makes the retry of a call a duplicate.
        self.note_message(&message, MessageFate::Waiting);
        if !matches!(trigger.input, TurnInput::Message { .. }) {
            instance.record.retry_replies.insert(0, message);
            return KeptInput::Reply;
        }
        let mailbox = &mut instance.record.mailbox;
        let number = trigger.number.unwrap_or(mailbox.next);
        mailbox.next = mailbox.next.max(number + 1);
        self.mailbox_return(instance, number, &message);
        KeptInput::Message
    }

    /// Returns whether the run was suspended in its first turn.
    fn is_unstarted(&self, record: &InstanceRecord) -> Result<bool, ShardError> {
        Ok(record.is_suspended()
            && match self.kept_input(record)? {
                Some(KeptInput::Other { input, .. }) => !matches!(*input, TurnInput::Timer { .. }),
                _ => false,
            })
    }

    /// Ends the suspension of a run that is ending.
    pub(in crate::shard) fn discard_suspension(&mut self, record: &mut InstanceRecord) {
        if record.is_suspended() {
            record.backoff_until_ms = None;
            self.store.delete(&keys::kept_input(record.slot));
        }
    }

    /// Removes and returns the kept input, or else the oldest held one. Messages after the last reply and timer stay in
    /// the mailbox.
    fn next_held(&mut self, instance: &mut Instance) -> Result<Option<TurnTrigger>, ShardError> {
        if let Some(trigger) = self.take_kept(instance)? {
            return Ok(Some(trigger));
        }
        let InstanceRecord {
            timers,
            retry_timers,
            retry_replies,
            ..
        } = &mut *instance.record;
        let due_ms = |timer: &u64| {
            timers
                .iter()
                .find(|set| set.timer == *timer)
                .map_or(0, |set| set.due_ms)
        };
        // A migration may have postponed a timer that had fired.
        retry_timers.retain(|timer| due_ms(timer) <= self.now_ms);
        let timer_ms = retry_timers.first().map(due_ms);
        let reply_time = retry_replies.first().map(|reply| reply.stamp.time);
        if timer_ms.is_none() && reply_time.is_none() {
            return Ok(None);
        }
        let precedes_timer =
            |time: transport::HybridTime| timer_ms.is_none_or(|due_ms| time.millis() < due_ms);
        let is_oldest = |message: &Message| {
            precedes_timer(message.stamp.time)
                && reply_time.is_none_or(|reply| message.stamp.time < reply)
        };
        if let Some(trigger) = self.take_message(instance, is_oldest)? {
            return Ok(Some(trigger));
        }
        let record = &mut *instance.record;
        if reply_time.is_some_and(precedes_timer) {
            return Ok(take_reply(record));
        }
        let timer = record.retry_timers.remove(0);
        let set = record
            .timers
            .extract_if(.., |set| set.timer == timer)
            .next();
        let cause = set.map_or_else(|| record.cause.clone(), |set| set.cause);
        let stamp = self.input_stamp(record, &cause, HopKind::Timer);
        Ok(Some(TurnTrigger::input(stamp, TurnInput::Timer { timer })))
    }

    fn take_kept(&mut self, instance: &mut Instance) -> Result<Option<TurnTrigger>, ShardError> {
        let Some(kept) = self.kept_input(&instance.record)? else {
            return Ok(None);
        };
        self.store.delete(&keys::kept_input(instance.record.slot));
        match kept {
            KeptInput::Message => self.take_message(instance, |_| true),
            KeptInput::Reply | KeptInput::Refusal => Ok(take_reply(&mut instance.record)),
            KeptInput::BeforeFailure(_) => Ok(None),
            KeptInput::Other {
                stamp,
                mut input,
                hops,
            } => {
                if let TurnInput::Start { program, .. } | TurnInput::Restart { program, .. } =
                    &mut *input
                {
                    *program = instance.record.program;
                }
                Ok(Some(TurnTrigger {
                    hops,
                    ..TurnTrigger::input(stamp, *input)
                }))
            }
        }
    }

    fn take_message(
        &mut self,
        instance: &mut Instance,
        is_wanted: impl Fn(&Message) -> bool,
    ) -> Result<Option<TurnTrigger>, ShardError> {
        if !instance
            .run
            .as_ref()
            .is_some_and(|run| run.accepts_messages())
        {
            return Ok(None);
        }
        let Some((number, message)) = self.mailbox_take(instance)? else {
            return Ok(None);
        };
        if !is_wanted(&message) {
            self.mailbox_return(instance, number, &message);
            return Ok(None);
        }
        Ok(Some(TurnTrigger {
            number: Some(number),
            ..self.trigger(message)
        }))
    }
}

fn is_from_operator(trigger: &TurnTrigger) -> bool {
    matches!(&trigger.input, TurnInput::Message { from: Some(from), .. } if from.name() == vm::reserved::OPERATOR)
}

fn take_reply(record: &mut InstanceRecord) -> Option<TurnTrigger> {
    (!record.retry_replies.is_empty()).then(|| TurnTrigger::message(record.retry_replies.remove(0)))
}

fn message_of(trigger: &TurnTrigger, to: &Address) -> Option<Message> {
    let TurnInput::Progress { from, body, call } = &trigger.input else {
        return trigger.as_message(to);
    };
    Some(Message {
        stamp: trigger.stamp.clone(),
        from: from.clone(),
        to: to.clone(),
        program: None,
        hops: trigger.hops,
        body: body.clone(),
        intent: Intent::Progress(*call),
    })
}
