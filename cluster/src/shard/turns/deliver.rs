//! Routes a message to its recipient: an instance, a new run, or a service.
//!
//! Only the home shard of a bare name decides whether it is a worker or a service, and which program serves it. Every
//! message leaves a record of its outcome.

pub(crate) mod values;

use std::sync::Arc;

use transport::Address;
use vm::{CallId, Intent};

use crate::address::{DEFAULT_KEY, is_limiter};
use crate::codes;
use crate::engine::{Program, WorkerFacts};
use crate::entries::outcome::Progress;
use crate::limits::BODY_BYTES_MAX;
use crate::message::{Body, Cancel, Message, Parcel};
use crate::record::{Failure, InstanceStatus, MessageFate};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::turns::events::Event;
use crate::shard::turns::monitor::quarantined;
use crate::shard::turns::scheduled_runs::is_schedule_call;
use crate::shard::{Records, Routing, ShardError, Workers};

/// The prefix of the keys that the runtime generates, for children and for runs without a key.
pub const GENERATED_KEY_PREFIX: char = '~';

impl Workers {
    pub(crate) fn deliver(&mut self, mut message: Message) -> Result<(), ShardError> {
        // Handle withdrawals before the `chain_hops` check: they cause no further messages, and must not be lost.
        if let Some(call) = self.routing.records.withdrawn_by(&message) {
            self.routing.records.unmark_withdrawal(&call);
            return self.withdraw(call, message);
        }
        if message.hops > self.routing.records.limits.chain_hops {
            let reason = self.routing.records.wording().chain_too_long(message.hops);
            let cause = Failure::new(codes::CHAIN, reason);
            return self.routing.records.dead_letter(message, cause, None);
        }
        if let Intent::Subscribe(_) | Intent::Unsubscribe(_) | Intent::Emit(..) = message.intent {
            return self.deliver_subscription(message);
        }
        if let Intent::Reply(call) = message.intent
            && is_schedule_call(call)
        {
            return self.scheduled_ended(call, message);
        }
        if is_limiter(&message.to) {
            return self.deliver_to_limiter(message);
        }
        if let Intent::Withdraw(call) = message.intent {
            return self.withdraw(call, message);
        }
        if let Some(owner) = self.routing.records.output_owner(&message.to) {
            return self.deliver_output(&owner, message);
        }
        if message.to.key().is_none() {
            return self.route(message);
        }
        if !self.routing.records.is_home_of(&message.to) {
            return self.route_keyed(message);
        }
        match message.intent {
            Intent::Reply(call) => return self.deliver_reply(call, message),
            Intent::Progress(call) => return self.deliver_progress(call, message),
            Intent::Report => return self.deliver_report(message),
            Intent::Reopen(call) => return self.routing.records.reopen_call(call, &message.to),
            Intent::OneWay(..) => message.intent = message.intent.to_worker(),
            _ => {}
        }
        if let Some(call) = message.intent.call_id()
            && call.is_retried()
            && self.is_duplicate_call(call, &message)?
        {
            self.routing
                .records
                .note_message(&message, MessageFate::Repeated);
            return Ok(());
        }
        let mut found = self.take(&message.to)?;
        if let Some((_, instance)) = &found
            && self.is_outdated_actor(&instance.record)?
        {
            self.put_back(found);
            self.follow_before_method(&message.to, Some(&message.body))?;
            found = self.take(&message.to)?;
        }
        match found {
            None => self.deliver_first(message),
            Some((handle, instance)) if instance.record.status == InstanceStatus::Running => {
                self.deliver_running(handle, instance, message)
            }
            Some((handle, instance)) => self.deliver_ended(handle, instance, message),
        }
    }

    pub(in crate::shard) fn deliver_running(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        message: Message,
    ) -> Result<(), ShardError> {
        if let Some(error) = self.routing.refusal_by(&instance, &message)? {
            self.cache.put(handle, instance);
            return self.routing.refuse(message, &error);
        }
        self.routing.load_run(&mut instance)?;
        if instance.view().is_workflow() && argument_of(&message, vm::reserved::START).is_some() {
            let program = instance.record.program;
            self.cache.put(handle, instance);
            return self.deliver_to_workflow(message, program);
        }
        if instance.record.is_suspended()
            && !instance.record.is_paused
            && instance.view().handles_while_suspended(&message.body)
        {
            return self.deliver_while_suspended(handle, instance, message);
        }
        let is_open = instance.record.mailbox.waiting == 0 && instance.is_open();
        if !is_open && self.routing.is_reactive(&instance)? {
            self.cache.put(handle, instance);
            return self.routing.records.reject_for_reactive(message);
        }
        self.routing.load_for_input(&mut instance)?;
        if is_open {
            let trigger = self.routing.records.trigger(message);
            return self.turn(handle, instance, &trigger);
        }
        self.mailbox_put(handle, instance, message)
    }

    /// Queues a message for a service, which is any name without a deployed worker.
    fn hand_to_service(&mut self, mut message: Message) -> Result<(), ShardError> {
        // The class that the client called has been undeployed, and a service cannot reply to a client.
        if message.from.is_none() && message.intent.call_id() == Some(CallId::WAITING_CLIENT) {
            message.intent = Intent::Send;
        }
        if self.routing.records.uses_dispatchers() {
            self.request_service(message)
        } else {
            self.service_put(message)
        }
    }

    /// Delivers the notice that a call was abandoned to the called child, or to the service's dispatcher.
    fn withdraw(&mut self, call: CallId, message: Message) -> Result<(), ShardError> {
        if message.to.key().is_some() {
            return self.abandon_child(call, message);
        }
        let home = self.routing.records.shard_of(&message.to);
        if home == self.routing.records.identity.shard
            || self.routing.is_performed_here(&message.to)
        {
            return self.withdraw_request(call, &message);
        }
        self.routing.send_to(home, Parcel::Message(message))
    }

    /// Delivers a message to a name for which this shard knows no worker.
    pub(in crate::shard) fn deliver_unserved(
        &mut self,
        message: Message,
    ) -> Result<(), ShardError> {
        let home = self.routing.records.shard_of(&message.to.without_key());
        if home == self.routing.records.identity.shard {
            return self.hand_to_service(message);
        }
        // The home shard may know of a newer deploy, and only it decides that a name is a service.
        self.routing.send_to(home, Parcel::Message(message))
    }

    /// Routes a message without a key: to the shard that owns the name, and from there to an instance or a service.
    fn route(&mut self, message: Message) -> Result<(), ShardError> {
        if self.routing.is_performed_here(&message.to) {
            return self.hand_to_service(message);
        }
        if !self.routing.records.is_home_of(&message.to) {
            let home = self.routing.records.shard_of(&message.to);
            return self.routing.send_to(home, Parcel::Message(message));
        }
        let Some((id, program, facts)) = self.routing.serving(&message.to)? else {
            return self.hand_to_service(message);
        };
        if facts.reactive {
            return self.routing.records.reject_for_reactive(message);
        }
        let key = match self.routing.records.route_key(&program, facts, &message) {
            Ok(key) => key,
            Err(cause) => return self.routing.records.reject_unkeyed(message, cause),
        };
        let instance = match message.to.with_key(key) {
            Ok(instance) => instance,
            Err(error) => {
                let cause = Failure::new(codes::KEY_FAILED, error.to_string());
                return self.routing.records.reject_unkeyed(message, cause);
            }
        };
        self.routing.records.emit_event(|| Event::Routed {
            message: message.stamp.id,
            instance: instance.clone(),
        });
        let cause = self.routing.records.routed_cause(&message);
        let routed = Message {
            body: message.body.with_cause(cause),
            to: instance.clone(),
            program: Some(id),
            intent: message.intent.to_worker(),
            ..message
        };
        let owner = self.routing.records.shard_of(&instance);
        if owner == self.routing.records.identity.shard {
            self.routing
                .records
                .set_progress_at(routed.stamp.id, &instance, Progress::Queued);
            return self.deliver_routed(routed);
        }
        self.routing
            .records
            .note_message(&routed, MessageFate::Routed { instance });
        self.routing.send_to(owner, Parcel::Message(routed))
    }

    /// Forwards a message to an instance in another shard. If this shard owns the worker name, it first adds the
    /// current program to the message, or treats the name as a service if no worker is deployed.
    fn route_keyed(&mut self, message: Message) -> Result<(), ShardError> {
        let owner = self.routing.records.shard_of(&message.to);
        let home = self.routing.records.shard_of(&message.to.without_key());
        if home != self.routing.records.identity.shard {
            return self.routing.send_to(owner, Parcel::Message(message));
        }
        match self.routing.serving(&message.to)? {
            Some((id, _, _)) => {
                let routed = Message {
                    program: Some(id),
                    ..message
                };
                self.routing.send_to(owner, Parcel::Message(routed))
            }
            None => self.hand_to_service(message),
        }
    }

    pub(crate) fn take(
        &mut self,
        address: &Address,
    ) -> Result<Option<(CacheHandle, Box<Instance>)>, ShardError> {
        self.cache.take(address, &*self.routing.records.store)
    }
}

impl Records {
    /// Rejects or dead-letters a message for which the `key` function failed.
    fn reject_unkeyed(&mut self, message: Message, cause: Failure) -> Result<(), ShardError> {
        let name = message.to.name();
        let location = cause.stack.first();
        let location = location.map(|at| format!(" at {}:{}:{}", at.file, at.line, at.column));
        let error = format!("{}{}", cause.message, location.unwrap_or_default());
        let cause = Failure {
            code: codes::KEY_FAILED.to_owned(),
            message: self.wording().key_failed(name, &error),
            ..cause
        };
        if self.reject_tracked(message.stamp.id, &cause) {
            return Ok(());
        }
        let intent = message.intent.to_worker();
        self.dead_letter(Message { intent, ..message }, cause, None)
    }

    fn route_key(
        &mut self,
        program: &Arc<dyn Program>,
        facts: WorkerFacts,
        message: &Message,
    ) -> Result<String, Failure> {
        if facts.keyed {
            let mut instructions = 0;
            let key = if self.enter_script(&message.to) {
                let name = message.to.name();
                let limits = &self.limits.turn;
                program.key_of(
                    name,
                    &message.body,
                    limits,
                    self.semantics,
                    &mut instructions,
                )
            } else {
                Err(quarantined())
            };
            self.leave_script(false);
            self.charge(instructions);
            key
        } else if has_one_instance(facts, self.semantics) {
            Ok(DEFAULT_KEY.to_owned())
        } else {
            Ok(match message.intent.call_id() {
                Some(call) if call.is_retried() => key_of_call(call),
                _ => generated_key(message.stamp.id),
            })
        }
    }

    fn too_large_failure(&self, bytes: usize) -> Failure {
        Failure::new(codes::TOO_LARGE, self.wording().parcel_too_large(bytes))
    }

    /// Records a dead letter for an oversized parcel, without its body.
    pub(crate) fn too_large(&mut self, parcel: &Parcel, bytes: usize) -> Result<(), ShardError> {
        let cause = self.too_large_failure(bytes);
        let message = Message {
            stamp: parcel.stamp().clone(),
            from: match parcel {
                Parcel::Message(message) => message.from.clone(),
                Parcel::Spawn(_) | Parcel::Call(_) | Parcel::Permit(_) | Parcel::Erasure(_) => None,
                Parcel::Kill(kill) | Parcel::Cancel(Cancel { kill, .. }) => kill.from.clone(),
            },
            to: parcel.target().clone(),
            program: None,
            hops: 0,
            body: Body::default(),
            intent: Intent::Send,
        };
        self.dead_letter(message, cause, None)
    }
}

impl Routing {
    /// Sends a parcel to another shard, or to this shard's run queue.
    pub(crate) fn send(&mut self, mut parcel: Parcel) -> Result<(), ShardError> {
        self.programs.readdress(&mut parcel);
        let bytes = match &parcel {
            Parcel::Message(message) => message.body.bytes().len(),
            Parcel::Spawn(spawn) => spawn.config.bytes().len(),
            Parcel::Call(called) => called.spawn.config.bytes().len(),
            Parcel::Kill(_) | Parcel::Cancel(_) | Parcel::Permit(_) | Parcel::Erasure(_) => 0,
        };
        // Enforce the size limit within a shard too, so that a script behaves the same wherever its target is.
        if bytes > BODY_BYTES_MAX {
            return match parcel {
                Parcel::Call(called) => {
                    self.fail_child_call(&called, &self.records.too_large_failure(bytes))
                }
                parcel => self.records.too_large(&parcel, bytes),
            };
        }
        // The address of an output can hash to another shard than its owner, and the sender's end would overtake it.
        let owner = (self.records.output_owner(parcel.target()))
            .filter(|_| self.records.semantics.orders_shared_output());
        let target = (self.records).shard_of(owner.as_ref().unwrap_or(parcel.target()));
        let is_own =
            matches!(&parcel, Parcel::Message(message) if self.is_performed_here(&message.to));
        if target == self.records.identity.shard || is_own {
            self.records.mark_withdrawal(&parcel);
            self.push(crate::shard::state::queue::Job::Parcel(parcel));
            return Ok(());
        }
        self.send_to(target, parcel)
    }
}

/// Returns whether all messages to the name of a worker without a `key` function reach the same instance.
fn has_one_instance(facts: WorkerFacts, semantics: vm::Semantics) -> bool {
    facts.daemon || facts.accumulates && semantics.follows_tree_rules()
}

/// Returns the instance to which the home shard of `name` would route a client's message with this id, or `None` if it would
/// refuse the message.
pub fn select_instance(
    program: &dyn Program,
    name: &Address,
    (id, body): (transport::MessageId, &Body),
    limits: &vm::Limits,
    semantics: vm::Semantics,
) -> Option<Address> {
    let facts = program.worker(name.name()).filter(|it| !it.reactive)?;
    let key = if facts.keyed {
        let key = program.key_of(name.name(), body, limits, semantics, &mut 0);
        key.ok()?
    } else if has_one_instance(facts, semantics) {
        DEFAULT_KEY.to_owned()
    } else {
        generated_key(id)
    };
    name.with_key(key).ok()
}

/// Returns whether the runtime generated the address's key.
pub fn is_generated(address: &Address) -> bool {
    let key = address.key();
    key.is_some_and(|key| key.starts_with(GENERATED_KEY_PREFIX))
}

/// Generates the instance key for a message or start request that specifies none.
pub(crate) fn generated_key(id: transport::MessageId) -> String {
    format!("{GENERATED_KEY_PREFIX}{id}")
}

/// Generates the key that all attempts of a call to a keyless worker share.
pub(in crate::shard) fn key_of_call(call: CallId) -> String {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&call.run);
    hasher.update(&call.number.to_le_bytes());
    let mut id = [0; 16];
    id.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    generated_key(transport::MessageId(id))
}

/// Returns the argument of a message that has one of the [reserved types](vm::reserved).
pub(in crate::shard) fn argument_of(message: &Message, reserved: &str) -> Option<vm::Data> {
    let body = message.body.data().ok()?;
    body.property("type")?
        .as_text()
        .filter(|name| **name == *reserved)?;
    Some(body.property("input").cloned().unwrap_or_default())
}
