//! Starts a run for a message to an instance that does not exist or has ended.
//!
//! A message has the same outcome whether it arrived before or after the end of the previous run. Mailbox messages
//! reach the next run in order.

use transport::MessageId;
use vm::Intent;

use crate::codes;
use crate::engine::WorkerFacts;
use crate::keys;
use crate::message::{Message, ProgramId, Spawn};
use crate::record::{Failure, InstanceRecord, InstanceStatus, TurnInput, TurnOutcome};
use crate::shard::runs::new_records::StartedBy;
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::turns::deliver::values::refusal_by_tree;
use crate::shard::turns::deliver::{
    GENERATED_KEY_PREFIX, generated_key, is_generated, key_of_call,
};
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, ShardError, Workers};

/// The facts about an instance's last run that decide whether a message starts another.
struct LastRun {
    status: InstanceStatus,
    program: ProgramId,
    worker: String,
    slot: u64,
    step: u64,
}

/// Returns whether the message retries a call to a keyless worker that ended without a reply. The retry gets a new run.
fn is_retried_call(message: &Message, semantics: vm::Semantics) -> bool {
    let call = message.intent.call_id().filter(|call| call.is_retried());
    // A child has a generated key too, but its work and its config came from its parent, not from this call.
    call.is_some_and(|call| {
        is_generated(&message.to)
            && (!semantics.never_reruns_children() || message.to.key() == Some(&key_of_call(call)))
    })
}

impl LastRun {
    fn of(record: &InstanceRecord) -> LastRun {
        LastRun {
            status: record.status,
            program: record.program,
            worker: record.worker.clone(),
            slot: record.slot,
            step: record.step,
        }
    }
}

impl Workers {
    /// Delivers a message to an ended instance, behind any messages in its mailbox.
    pub(in crate::shard) fn deliver_ended(
        &mut self,
        handle: CacheHandle,
        instance: Box<Instance>,
        message: Message,
    ) -> Result<(), ShardError> {
        if instance.record.mailbox.waiting > 0 {
            return self.mailbox_put(handle, instance, message);
        }
        let last = LastRun::of(&instance.record);
        self.cache.put(handle, instance);
        self.start_next_run(&last, message, None)
    }

    /// Handles the oldest mailbox message of an ended instance as if it had just arrived.
    pub(in crate::shard) fn wake_ended(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
    ) -> Result<(), ShardError> {
        if instance.record.mailbox.waiting == 0 {
            self.cache.put(handle, instance);
            return Ok(());
        }
        instance.record.mailbox.offered = instance.record.mailbox.first;
        let oldest = self.routing.records.mailbox_take(&mut instance)?;
        let last = LastRun::of(&instance.record);
        self.cache.put(handle, instance);
        let Some((number, mut message)) = oldest else {
            return Ok(());
        };
        let address = message.to.clone();
        // A deploy may have replaced the program to which the message was routed before it waited.
        if self.routing.records.semantics.deletes_actors() && !is_generated(&address) {
            message.program = self.routing.programs.active(&address).or(message.program);
        }
        self.start_next_run(&last, message, Some(number))?;
        if let Some((handle, mut instance)) = self.take(&address)? {
            self.routing.queue_wake(&mut instance);
            self.cache.put(handle, instance);
        }
        Ok(())
    }

    /// Starts the next run for a message, if the worker allows it. `number` is the message's mailbox position, if any.
    fn start_next_run(
        &mut self,
        last: &LastRun,
        message: Message,
        number: Option<u64>,
    ) -> Result<(), ShardError> {
        match message.intent {
            Intent::Existing | Intent::CallExisting => {
                let records = &mut self.routing.records;
                return records.reject_new_run(message, Some(last.status));
            }
            // This message already started a run that ended without accepting it. Starting another would loop forever.
            Intent::StartedRun(_) => {
                let cause = left_in_mailbox(&message.to, last.status.as_str());
                return self.routing.records.dead_letter(message, cause, None);
            }
            _ => {}
        }
        if last.status == InstanceStatus::Completed
            && self
                .routing
                .withdraw_orphaned_time(&message, last.program)?
        {
            return Ok(());
        }
        if self.is_from_killed_run(last, &message)? {
            let reason = format!(
                "{} was killed or cancelled, and a message that it sent to itself does not start a new run",
                message.to
            );
            let cause = Failure::new(codes::KILLED, reason);
            return self.routing.records.dead_letter(message, cause, None);
        }
        let named = message
            .program
            .or_else(|| self.routing.programs.active(&message.to));
        if named.is_none()
            && self.routing.programs.is_undeployed(&message.to)
            && !is_generated(&message.to)
        {
            return self.deliver_unserved(message);
        }
        let program_id = named.unwrap_or(last.program);
        let facts = match self.routing.program(program_id)? {
            Some(program) => program.worker(&last.worker),
            None => None,
        };
        match facts {
            Some(facts) if facts.workflow => self.deliver_to_workflow(message, program_id),
            Some(facts) if facts.reactive => self.routing.records.reject_for_reactive(message),
            Some(facts)
                if (facts.reused || is_retried_call(&message, self.routing.records.semantics))
                    && !self.routing.records.stays_failed(last, &facts) =>
            {
                self.start_by_message(message, program_id, &last.worker, number)
            }
            _ => {
                let cause = not_started(&message, last.status, number.is_some());
                self.routing.records.dead_letter(message, cause, None)
            }
        }
    }

    /// Returns whether a run sent this message to itself before it was killed from outside. Since version 4 such a
    /// message starts no run, or a kill could never end a loop. A retried dead letter (`hops == 0`) still starts one.
    fn is_from_killed_run(&self, last: &LastRun, message: &Message) -> Result<bool, ShardError> {
        let records = &self.routing.records;
        let is_own = message.from.as_ref() == Some(&message.to) && message.hops > 0;
        if !is_own
            || last.status != InstanceStatus::Killed
            || !records.semantics.kill_stops_self_sends()
        {
            return Ok(false);
        }
        let key = keys::history(last.slot, last.step);
        let Some(bytes) = records.store.get(&key)? else {
            return Ok(true);
        };
        let (step, _) = keys::step(&key, &bytes)?;
        Ok(match step.input {
            TurnInput::Kill { from } | TurnInput::Cancel { from } => from != message.from,
            // A script that ends itself may send itself the first message of its next run.
            _ => step.outcome != TurnOutcome::Killed,
        })
    }

    /// Delivers a message to an instance that does not exist.
    pub(in crate::shard) fn deliver_first(&mut self, message: Message) -> Result<(), ShardError> {
        if message.intent.needs_existing_run() {
            return self.routing.records.reject_new_run(message, None);
        }
        let known = message
            .program
            .or_else(|| self.routing.programs.active(&message.to));
        if let Some(program) = known.filter(|_| !self.routing.records.names_lost_run(&message)) {
            if self.routing.withdraw_orphaned_time(&message, program)? {
                return Ok(());
            }
            let worker = message.to.name().to_owned();
            return self.start_by_message(message, program, &worker, None);
        }
        if is_generated(&message.to) {
            let cause = Failure::new(
                codes::UNKNOWN_INSTANCE,
                format!("there is no instance {}", message.to),
            );
            return self.routing.records.dead_letter(message, cause, None);
        }
        self.deliver_unserved(message)
    }

    fn start_by_message(
        &mut self,
        message: Message,
        program: ProgramId,
        worker: &str,
        number: Option<u64>,
    ) -> Result<(), ShardError> {
        if let Some(cause) = self.start_obstacle(&message.to, &message.stamp)? {
            return self.routing.records.reject_or_dead_letter(message, cause);
        }
        let program = self
            .routing
            .redirected(&message.to, &message.stamp, program)?;
        let known = self.routing.program(program)?;
        let facts = known.and_then(|program| program.worker(worker));
        if facts.is_some_and(|facts| facts.reactive) {
            return self.routing.records.reject_for_reactive(message);
        }
        if facts.is_some_and(|facts| facts.workflow) {
            return self.deliver_to_workflow(message, program);
        }
        let semantics = self.routing.records.semantics;
        if let Some(error) = facts.and_then(|facts| refusal_by_tree(&message, facts, semantics)) {
            return self.routing.refuse(message, &error);
        }
        let spawn = Spawn {
            stamp: message.stamp.clone(),
            child: message.to.clone(),
            program,
            worker: worker.to_owned(),
            config: self.routing.records.config_for(&message),
            outbox: None,
            watcher: None,
            hops: message.hops,
        };
        if let Err(cause) = self.start_run(spawn, StartedBy::Message)? {
            return self.routing.records.dead_letter(message, cause, None);
        }
        let message = Message {
            intent: self.routing.records.mark_started(message.intent),
            ..message
        };
        match self.take(&message.to)? {
            Some((handle, instance)) if instance.record.status == InstanceStatus::Running => {
                match number {
                    Some(number) => self.deliver_oldest(handle, instance, message, number),
                    None => self.deliver_running(handle, instance, message),
                }
            }
            Some((handle, instance)) => {
                let status = instance.record.status;
                self.cache.put(handle, instance);
                let reason = self
                    .routing
                    .records
                    .wording()
                    .ended_at_start(&message.to, status);
                let cause = Failure::new(codes::ENDED, reason);
                self.routing.records.dead_letter(message, cause, None)
            }
            None => Ok(()),
        }
    }

    /// Delivers the mailbox message that started a run, or returns it to the front of the mailbox.
    fn deliver_oldest(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        message: Message,
        number: u64,
    ) -> Result<(), ShardError> {
        self.routing.load_for_input(&mut instance)?;
        if instance.is_open() {
            let trigger = TurnTrigger {
                number: Some(number),
                ..self.routing.records.trigger(message)
            };
            return self.turn(handle, instance, &trigger);
        }
        self.routing
            .records
            .mailbox_return(&mut instance, number, &message);
        self.cache.put(handle, instance);
        Ok(())
    }
}

impl Records {
    /// Returns whether a message to a missing instance names a child, or the run of another message, that has been
    /// deleted. A new run would repeat that work without its config.
    fn names_lost_run(&self, message: &Message) -> bool {
        let key = message.to.key().unwrap_or_default();
        let id = key.strip_prefix(GENERATED_KEY_PREFIX);
        self.semantics.never_reruns_children()
            && id.is_some_and(|id| id.parse::<MessageId>().is_ok())
            && key != generated_key(message.stamp.id)
            && (message.intent.call_id()).is_none_or(|call| key != key_of_call(call))
    }

    /// Returns whether a failed worker ignores messages until it is started or deployed again, as in version 1.
    fn stays_failed(&self, last: &LastRun, facts: &WorkerFacts) -> bool {
        last.status == InstanceStatus::Failed && facts.restarts && !self.carries_over()
    }

    /// Marks a message as having started a run, so that it cannot start another. Does nothing before version 3.
    fn mark_started(&self, intent: Intent) -> Intent {
        if self.semantics.starts_one_run_per_message() {
            intent.having_started_run()
        } else {
            intent
        }
    }

    /// Rejects or dead-letters a message that requires a running instance.
    fn reject_new_run(
        &mut self,
        message: Message,
        status: Option<InstanceStatus>,
    ) -> Result<(), ShardError> {
        let reason = self.wording().not_running(&message.to, status);
        self.reject_or_dead_letter(message, Failure::new(codes::ENDED, reason))
    }

    pub(super) fn reject_or_dead_letter(
        &mut self,
        message: Message,
        cause: Failure,
    ) -> Result<(), ShardError> {
        if self.reject_tracked(message.stamp.id, &cause) {
            Ok(())
        } else {
            self.dead_letter(message, cause, None)
        }
    }
}

/// Returns the error for a message that does not restart an ended instance.
fn not_started(message: &Message, status: InstanceStatus, has_waited: bool) -> Failure {
    let (to, status) = (&message.to, status.as_str());
    if has_waited {
        left_in_mailbox(to, status)
    } else {
        Failure::new(
            codes::ENDED,
            format!("{to} is {status}, and a message does not start it again (`reuse`, `restart`)"),
        )
    }
}

/// Returns the error for a message that was still in the mailbox when the run ended.
pub(in crate::shard) fn left_in_mailbox(to: &transport::Address, status: &str) -> Failure {
    let reason = format!("{to} was {status} while the message waited in its mailbox");
    Failure::new(codes::MAILBOX_LEFT, reason)
}
