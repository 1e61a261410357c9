//! Converts a turn's effects to stamped messages, spawns, kills, output and timers.
//!
//! Effects keep their order. Each id derives from the run, the step and the effect's position, so it is unique and
//! equal on all replicas.

use transport::{Address, HybridTime, MessageId, ShardId, Stamp};
use vm::{CallId, Intent};

use crate::address::is_limiter;
use crate::codes;
use crate::engine::{Effect, Target};
use crate::hash::Parts;
use crate::limits::PARCEL_BYTES_MAX;
use crate::message::{Body, Caller, Cancel, ChildCall, Kill, Message, Parcel, Spawn};
use crate::record::{Fact, Failure, InstanceRecord, TimerRecord};
use crate::shard::state::cache::Instance;
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::events::Event;
use crate::shard::turns::facts::FactLog;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError, Workers};

pub(crate) struct EffectsSummary {
    /// The turn's hybrid time, after all its causes and before all its messages. Recorded since version 3.
    pub at: Option<HybridTime>,
    pub count: u32,
    pub hash: [u8; 16],
    pub facts: Vec<Fact>,
}

impl Workers {
    pub(crate) fn perform(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        effects: Vec<Effect>,
        mut log: FactLog,
    ) -> Result<EffectsSummary, ShardError> {
        let at = self.routing.records.time_of_turn();
        let count = effects.len() as u32;
        let hash = effects_hash(&effects);
        for (ordinal, mut effect) in effects.into_iter().enumerate() {
            if self.routing.records.semantics.guards_calls() {
                super::methods::sign_due_time(instance, &mut effect);
            }
            let record = &mut *instance.record;
            match effect {
                Effect::SetTimer { timer, at_ms } => {
                    self.set_timer(record, timer, at_ms, &trigger.stamp);
                }
                Effect::CancelTimer { timer } => self.cancel_timer(record, timer),
                Effect::Send {
                    to: Some(to),
                    body,
                    intent,
                } if to.name == vm::reserved::STORED_RESULTS
                    && self.routing.records.stores_step_results =>
                {
                    self.access_step_result(&record.address, &trigger.stamp, body, intent)?;
                }
                effect => {
                    let stamp =
                        self.routing
                            .records
                            .effect_stamp(record, &trigger.stamp, ordinal as u32);
                    if self.routing.records.semantics.records_calls() {
                        log.add_effect(ordinal as u32, stamp.id, &effect);
                    }
                    self.routing
                        .send_effect(record, stamp, trigger.hops + 1, effect)?;
                }
            }
        }
        Ok(EffectsSummary {
            at,
            count,
            hash,
            facts: log.facts,
        })
    }

    fn set_timer(&mut self, record: &mut InstanceRecord, timer: u64, due_ms: u64, cause: &Stamp) {
        self.cancel_timer(record, timer);
        record.timers.push(TimerRecord {
            timer,
            due_ms,
            cause: cause.clone(),
        });
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::Worker,
            record.slot,
            timer,
            due_ms,
            &record.address,
        );
    }

    fn cancel_timer(&mut self, record: &mut InstanceRecord, timer: u64) {
        let Some(at) = record.timers.iter().position(|set| set.timer == timer) else {
            return;
        };
        let set = record.timers.remove(at);
        self.timers.cancel(
            &mut *self.routing.records.store,
            TimerKind::Worker,
            record.slot,
            timer,
            set.due_ms,
        );
    }
}

impl Records {
    pub(in crate::shard) fn time_of_turn(&mut self) -> Option<HybridTime> {
        (self.semantics.timestamps_history()).then(|| self.tick())
    }

    fn effect_stamp(&mut self, record: &InstanceRecord, cause: &Stamp, ordinal: u32) -> Stamp {
        let run = self.run_origin(record.run_number);
        let time = self.tick();
        let id = MessageId::derived(cause.root, &run.message(record.step, ordinal), time);
        cause.caused(id, time)
    }

    /// Records a dead letter for an effect with an invalid target.
    fn undeliverable(
        &mut self,
        record: &InstanceRecord,
        stamp: Stamp,
        body: Body,
        cause: Failure,
    ) -> Result<(), ShardError> {
        let message = Message::new(
            stamp,
            Some(record.address.clone()),
            record.address.clone(),
            body,
            Intent::Send,
        );
        self.dead_letter(message, cause, None)
    }
}

/// Gives the message of a child its tenant. Only the home shard of a name knows whether it is that of a service.
fn for_tenant(body: Body, sender: &InstanceRecord, to: &Address) -> Body {
    // A child of the same worker would wait for the slot that its parent holds.
    let is_recursive = || {
        sender
            .watcher
            .as_ref()
            .is_some_and(|parent| parent.name() == sender.address.name())
    };
    body.with_tenant(
        sender
            .config
            .tenant()
            .filter(|_| !(is_limiter(to) && is_recursive())),
    )
}

impl Routing {
    fn send_effect(
        &mut self,
        record: &mut InstanceRecord,
        stamp: Stamp,
        hops: u32,
        effect: Effect,
    ) -> Result<(), ShardError> {
        match effect {
            Effect::Send { to, body, intent } => {
                let to = match to {
                    Some(to) => resolve(record, &to).map(|to| Some(self.programs.stored(to))),
                    None => Ok(record.outbox.clone()),
                };
                let to = match to {
                    Ok(to) => to,
                    Err(cause) => return self.records.undeliverable(record, stamp, body, cause),
                };
                self.records
                    .emit_sent(&record.address, stamp.id, to.as_ref(), &body, intent);
                if let Some(limiter) = to.as_ref().filter(|to| is_limiter(to)) {
                    self.records.store_slot_request(
                        record,
                        limiter,
                        &for_tenant(body.clone(), record, limiter),
                    );
                }
                self.records.note_reply(intent, &record.address)?;
                match to {
                    Some(to) => self.send_body(record, stamp, hops, to, body, intent),
                    None => self.records.emit(record, stamp, body),
                }
            }
            Effect::Spawn {
                child,
                worker,
                config,
                outbox,
                watch,
                call,
            } => {
                let child = match resolve(record, &child) {
                    Ok(child) => child,
                    Err(cause) => return self.records.undeliverable(record, stamp, config, cause),
                };
                let outbox = outbox.and_then(|outbox| resolve(record, &outbox).ok());
                let spawn = Spawn {
                    stamp,
                    child,
                    program: record.program,
                    worker,
                    config,
                    outbox,
                    watcher: (watch || call.is_some()).then(|| record.address.clone()),
                    hops,
                };
                self.start_child(record, spawn, call)
            }
            Effect::Kill { target } => self.end_other(record, stamp, &target, Parcel::Kill),
            Effect::Cancel { target, within_ms } => {
                let cancel = |kill| Parcel::Cancel(Cancel { kill, within_ms });
                self.end_other(record, stamp, &target, cancel)
            }
            Effect::Subscribe { watch, to, request } => {
                self.subscribe_to(record, (stamp, hops), watch, resolve(record, &to), request)
            }
            Effect::Unsubscribe { watch } => self.unsubscribe_watch(record, stamp, watch),
            Effect::Respond { to, body } => self.respond(record, to, body),
            Effect::SetTimer { .. } | Effect::CancelTimer { .. } => Ok(()),
        }
    }

    /// Stores the reply to the client that sent the message `to`.
    fn respond(
        &mut self,
        record: &InstanceRecord,
        to: MessageId,
        body: Body,
    ) -> Result<(), ShardError> {
        self.index_reply(record, to)?;
        self.emit_responded(record, &body)?;
        self.records.reply_to_client(to, body)
    }

    /// Kills or cancels an instance, with the parcel that `parcel` builds.
    fn end_other(
        &mut self,
        record: &InstanceRecord,
        stamp: Stamp,
        target: &Target,
        parcel: impl FnOnce(Kill) -> Parcel,
    ) -> Result<(), ShardError> {
        match resolve(record, target) {
            Ok(target) => self.send(parcel(Kill {
                stamp,
                from: Some(record.address.clone()),
                target,
            })),
            Err(cause) => self
                .records
                .undeliverable(record, stamp, Body::default(), cause),
        }
    }

    /// Starts a child. `call` is the call that receives its result.
    fn start_child(
        &mut self,
        parent: &InstanceRecord,
        mut spawn: Spawn,
        call: Option<CallId>,
    ) -> Result<(), ShardError> {
        if self.records.semantics.inherits_tenants() {
            let tenant = Caller::new(Some(&parent.address), None, &parent.config).group;
            spawn.config = spawn.config.with_tenant(Some(tenant));
        }
        self.records.emit_event(|| Event::Spawned {
            parent: parent.address.clone(),
            child: spawn.child.clone(),
            config: spawn.config.clone(),
            call,
        });
        self.send(match call {
            Some(call) => Parcel::Call(ChildCall { spawn, call }),
            None => Parcel::Spawn(spawn),
        })
    }

    fn send_body(
        &mut self,
        record: &InstanceRecord,
        stamp: Stamp,
        hops: u32,
        to: Address,
        body: Body,
        mut intent: Intent,
    ) -> Result<(), ShardError> {
        let mut body = for_tenant(body, record, &to);
        if to == record.address {
            self.separate_due_time(record, &mut body)?;
        }
        self.sign_call(record, &to, &mut body, intent)?;
        // The dispatcher derives the timeout of an attempt from the stamp, which can be ahead of the turn's time.
        if let Intent::Request(call, options) = &mut intent
            && call.aborts_attempts()
        {
            let ahead_ms = stamp.time.millis().saturating_sub(self.records.now_ms);
            options.until_ms = options
                .until_ms
                .map(|until_ms| until_ms.saturating_add(ahead_ms));
        }
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(record.address.clone()),
            to,
            program: None,
            hops,
            body,
            intent,
        }))
    }

    /// Adds a parcel to the channel to another shard. An oversized one would block the channel forever, so it becomes a
    /// dead letter.
    pub(crate) fn send_to(&mut self, target: ShardId, parcel: Parcel) -> Result<(), ShardError> {
        let Ok(bytes) = parcel.encode() else {
            return self.records.too_large(&parcel, PARCEL_BYTES_MAX);
        };
        if self.neighbours.shards.contains(&target.0) {
            self.neighbours.parcels.push_back((target, parcel, bytes));
        } else {
            self.add_to_channel(target, bytes);
        }
        Ok(())
    }
}

/// Resolves a script's target in the worker's own namespace.
pub(in crate::shard) fn resolve(
    record: &InstanceRecord,
    target: &Target,
) -> Result<Address, Failure> {
    Address::new(
        record.address.namespace().clone(),
        target.name.as_str(),
        target.key.as_deref(),
    )
    .map_err(|error| Failure::new(codes::BAD_ADDRESS, error.to_string()))
}

/// Returns the hash by which a replay compares effects; zeros if there are none.
pub(crate) fn effects_hash(effects: &[Effect]) -> [u8; 16] {
    // Exclude `Withdraw` messages: earlier versions did not emit them, and their histories must still match.
    let is_withdrawn = |effect: &&Effect| {
        let Effect::Send { intent, .. } = effect else {
            return false;
        };
        matches!(intent, Intent::Withdraw(_))
    };
    let mut effects = effects.iter().filter(|effect| !is_withdrawn(effect));
    let Some(first) = effects.next() else {
        return [0; 16];
    };
    let mut parts = Parts::new();
    hash_effect(&mut parts, first);
    effects.for_each(|effect| hash_effect(&mut parts, effect));
    parts.finish()
}

fn hash_effect(parts: &mut Parts, effect: &Effect) {
    let mut part = |tag: u8, bytes: &[u8]| parts.part(tag, bytes);
    match effect {
        Effect::Send { to, body, intent } => {
            part(1, &target_bytes(to.as_ref()));
            part(2, body.bytes());
            match intent {
                // The idempotency key and retry options are not hashed, because the other fields determine them.
                Intent::Send
                | Intent::Step(_)
                | Intent::Repeat(_)
                | Intent::OneWay(..)
                | Intent::Reopen(_)
                | Intent::Withdraw(_)
                | Intent::Report
                | Intent::Existing
                | Intent::CallExisting
                | Intent::StartedRun(_) => {}
                Intent::Call(call) | Intent::Request(call, _) => part(12, &call_bytes(call)),
                Intent::Reply(call) => part(13, &call_bytes(call)),
                Intent::Subscribe(call)
                | Intent::Unsubscribe(call)
                | Intent::Emit(call, _)
                | Intent::Progress(call) => part(14, &call_bytes(call)),
            }
        }
        Effect::Spawn {
            child,
            worker,
            config,
            outbox,
            watch,
            call,
        } => {
            part(3, &target_bytes(Some(child)));
            part(4, worker.as_bytes());
            part(5, config.bytes());
            part(6, &target_bytes(outbox.as_ref()));
            part(7, &[u8::from(*watch)]);
            if let Some(call) = call {
                part(21, &call_bytes(call));
            }
        }
        Effect::Kill { target } => part(8, &target_bytes(Some(target))),
        Effect::Cancel { target, within_ms } => {
            part(22, &target_bytes(Some(target)));
            part(23, &within_ms.unwrap_or(u64::MAX).to_le_bytes());
        }
        Effect::SetTimer { timer, at_ms } => {
            part(9, &timer.to_le_bytes());
            part(10, &at_ms.to_le_bytes());
        }
        Effect::CancelTimer { timer } => part(11, &timer.to_le_bytes()),
        Effect::Subscribe { watch, to, request } => {
            part(15, &watch.to_le_bytes());
            part(16, &target_bytes(Some(to)));
            part(17, request.bytes());
        }
        Effect::Unsubscribe { watch } => part(18, &watch.to_le_bytes()),
        Effect::Respond { to, body } => {
            part(19, &to.0);
            part(20, body.bytes());
        }
    }
}

fn call_bytes(call: &CallId) -> [u8; 24] {
    let mut bytes = [0; 24];
    bytes[..16].copy_from_slice(&call.run);
    bytes[16..].copy_from_slice(&call.number.to_le_bytes());
    bytes
}

fn target_bytes(target: Option<&Target>) -> Vec<u8> {
    let Some(target) = target else {
        return Vec::new();
    };
    let key = target.key.as_deref().unwrap_or_default();
    let mut bytes = Vec::with_capacity(5 + target.name.len() + key.len());
    bytes.push(1 + u8::from(target.key.is_some()));
    bytes.extend_from_slice(&(target.name.len() as u32).to_le_bytes());
    bytes.extend_from_slice(target.name.as_bytes());
    bytes.extend_from_slice(key.as_bytes());
    bytes
}
