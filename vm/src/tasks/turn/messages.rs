//! `send`, `reply`, `sender`, `kill` and `cancel`.
//!
//! A received object has a private field that names its sender and call, so `reply` works wherever the object goes.

use std::sync::Arc;

use super::Scheduler;
use super::keys::Outgoing;
use crate::protocol::{CallId, Effect, Intent, Target, is_outbox_of};
use crate::tasks::table::Caller;
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::error::Trap;
use js::image::{Attributes, Class, HeapNode, Intrinsic, Key, Payload, Slot};
use js::limits::{Limit, WAITS_MAX};
use js::machine::Machine;
use js::machine::freeze::Purpose;
use js::machine::standard::Completion;

impl CallId {
    fn to_payload(self) -> Payload {
        let bytes = self.run.into_iter().chain(self.number.to_le_bytes());
        Payload::Bytes(Box::new(bytes.collect()))
    }

    /// Returns the call in the record of a received message.
    pub(crate) fn of_record(record: &HeapNode) -> Option<CallId> {
        let bytes: Vec<u8> = record.bytes()?.iter().copied().collect();
        let (run, number) = bytes.split_first_chunk()?;
        Some(CallId {
            run: *run,
            number: u64::from_le_bytes(number.try_into().ok()?),
        })
    }
}

pub(super) fn reply_effect(caller: Caller, message: Data) -> Effect {
    match caller {
        Caller::Client(to) => Effect::Respond { to, message },
        Caller::Worker(call, to) => Effect::Send {
            to: Target::Address(to),
            message,
            intent: Intent::Reply(call),
        },
    }
}

/// Returns the record of a received message.
fn record<'p>(machine: &mut Machine<'p>, name: &str, message: &Value<'p>) -> Result<HeapId, Trap> {
    let key = Key::symbol(Intrinsic::Sender.id());
    let entry = message
        .as_node()
        .and_then(|id| machine.node(id).properties.get(key.slot()));
    if let Some(record) = entry.and_then(|entry| entry.value.as_node()) {
        return Ok(record);
    }
    let advice = match message.as_node() {
        Some(_) => "a copy has no sender",
        None => "a message that needs a reply must be an object or an array",
    };
    let message = format!(
        "`{name}` needs the object that `receive` returned, got {}; {advice}",
        machine.describe(message)
    );
    Err(machine.coded_error(codes::NO_SENDER, message))
}

fn no_sender(machine: &mut Machine<'_>) -> Trap {
    machine.coded_error(
        codes::NO_SENDER,
        "the message came from an external client and has no sender address",
    )
}

pub(super) fn sender<'p>(machine: &mut Machine<'p>, message: &Value<'p>) -> Completion<'p> {
    let record = record(machine, "sender", message)?;
    match machine.field(record, 0) {
        Value::Undefined => Err(no_sender(machine)),
        sender => Ok(sender),
    }
}

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn attach_sender(
        &mut self,
        message: &Value<'p>,
        sender: Option<&Address>,
        call: Option<CallId>,
    ) -> Result<(), Trap> {
        let Some(message) = message.as_node() else {
            return Ok(());
        };
        let sender = sender.map(|sender| Slot::Address(Arc::new(sender.clone())));
        let record = HeapNode::internal(Class::Record, Vec::from_iter(sender));
        let record = self
            .machine
            .allocate(record.with_payload(call.map_or(Payload::None, CallId::to_payload)))?;
        self.machine.insert(
            message,
            Key::symbol(Intrinsic::Sender.id()),
            record,
            Attributes::NONE,
        )
    }

    pub(super) fn add_question(&mut self, call: CallId, sender: Address) {
        if call.is_one_way() {
            return;
        }
        let questions = &mut self.changes.table.questions;
        if questions.len() >= WAITS_MAX {
            questions.pop_front();
        }
        questions.push_back((call, sender));
    }

    pub(super) fn reply(&mut self, received: Value<'p>, value: Value<'p>) -> Result<(), Trap> {
        let record = record(self.machine, "reply", &received)?;
        let sender = match self.machine.field(record, 0) {
            Value::Frozen(Data::Address(sender)) => Some(sender.name.as_str()),
            _ => None,
        };
        let message = self.copy_for(sender, &value)?;
        let record = self.machine.node(record);
        let effect = match (record.slot(0), CallId::of_record(record)) {
            (Slot::Address(sender), Some(call)) => {
                self.changes
                    .table
                    .questions
                    .retain(|(open, _)| *open != call);
                reply_effect(Caller::Worker(call, Address::clone(sender)), message)
            }
            (Slot::Address(sender), None) => Effect::Send {
                to: Target::Address(Address::clone(sender)),
                message,
                intent: Intent::Send,
            },
            (_, Some(call)) => match call.client_message() {
                Some(client) => reply_effect(Caller::Client(client), message),
                None => return Ok(()),
            },
            (_, None) => return Err(no_sender(self.machine)),
        };
        self.emit(effect)
    }

    pub(super) fn send(
        &mut self,
        target: Value<'p>,
        message: Value<'p>,
        options: Value<'p>,
    ) -> Result<(), Trap> {
        let to = self.target("send", &target)?;
        let (options, recorded) = self.request_options("send", options, &["key", "as"])?;
        let mut message = self.message_for(&to, &message)?;
        let request = Outgoing {
            message: &mut message,
            explicit: self.key_option(&options)?,
            awaits_reply: false,
            has_retry: false,
            timeout_ms: None,
            recorded,
        };
        let prepared = self.prepare_request(&to, request)?;
        self.note_saga_step(&to, &message, prepared.key.as_ref())?;
        if prepared.key.is_some() || prepared.is_recorded {
            self.next_call();
        }
        if prepared.repeat.is_some() {
            return Ok(());
        }
        let intent = match prepared.key {
            Some(key) if key.may_repeat => Intent::Repeat(key.key),
            Some(key) => Intent::Step(key.key),
            None => Intent::Send,
        };
        let is_one_way = self.rules().discards_one_way_answers() && to != Target::Outbox;
        let intent = if is_one_way { intent.one_way() } else { intent };
        let effect = Effect::Send {
            to,
            message,
            intent,
        };
        self.emit_request(effect, prepared.label)
    }

    /// Killing `self` ends the turn at once, with its effects.
    pub(super) fn kill(&mut self, target: Value<'p>) -> Result<(), Trap> {
        let target = self.address("kill", &target)?;
        if target == self.setting.core.identity.address {
            self.changes.is_killed = true;
            return Err(Trap::fatal(codes::ENDED, "the run has killed itself"));
        }
        self.emit(Effect::Kill { target })
    }

    pub(super) fn cancel(&mut self, target: Value<'p>, options: Value<'p>) -> Result<(), Trap> {
        let target = self.address("cancel", &target)?;
        let options = self.options("cancel", options, &["within"])?;
        let within_ms = self.duration_option(&options, "within")?;
        if target != self.setting.core.identity.address {
            return self.emit(Effect::Cancel { target, within_ms });
        }
        match self.changes.table.ending {
            Some(_) => Ok(()),
            None => self.cancel_self(),
        }
    }

    pub(super) fn address(&mut self, name: &str, value: &Value<'p>) -> Result<Address, Trap> {
        if let Value::Frozen(Data::Address(address)) = value {
            return Ok(Address::clone(address));
        }
        let message = format!(
            "`{name}` needs the address of a worker or service, got {}; `worker(\"Name\", key)` returns one",
            self.machine.describe(value)
        );
        Err(self.machine.coded_error(codes::NOT_AN_ADDRESS, message))
    }

    /// The own outbox of an instance without a parent becomes [`Target::Outbox`].
    pub(super) fn target(&mut self, name: &str, value: &Value<'p>) -> Result<Target, Trap> {
        let address = self.address(name, value)?;
        let core = self.setting.core;
        Ok(
            if core.outbox.is_none() && is_outbox_of(&address, &core.identity.address) {
                Target::Outbox
            } else {
                Target::Address(address)
            },
        )
    }

    /// Copies a value to a message, checks its size and charges for it.
    pub(super) fn normalise(&mut self, value: &Value<'p>) -> Result<Data, Trap> {
        let message = self.machine.freeze(value, Purpose::Message)?;
        self.charge_message(message)
    }

    pub(super) fn charge_message(&mut self, message: Data) -> Result<Data, Trap> {
        let bytes = message.shape().byte_count;
        if u64::from(bytes) > self.machine.limits.message_bytes {
            return Err(self.machine.too_large(
                codes::LIMIT_MESSAGE,
                Limit::MessageBytes,
                &message,
            ));
        }
        self.machine.charge(bytes as usize).map(|()| message)
    }

    /// Adds an effect that counts against the `turn_sends` limit.
    pub(super) fn emit(&mut self, effect: Effect) -> Result<(), Trap> {
        self.changes.sends += 1;
        if self.changes.job_sends() > self.machine.limits.turn_sends {
            return Err(self
                .machine
                .limit_exceeded(codes::LIMIT_SENDS, Limit::TurnSends));
        }
        self.changes.effects.push(effect);
        Ok(())
    }

    /// Allocates the number of a call, a subscription or an idempotency key.
    pub(super) fn next_call(&mut self) -> u64 {
        self.changes.calls += 1;
        self.changes.calls - 1
    }
}
