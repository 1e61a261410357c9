//! Keeps a call from reaching a method for which it was not written.
//!
//! The sender's shard gives each call the signature that the sender knows. The receiver's shard compares it with the
//! method before the turn, and then delivers the call, adapts it, holds it or returns it. No script takes part, so the
//! programs of earlier releases are covered too.

mod returned;
mod signing;

use vm::methods::{Interface, Signature, call_in};

use super::trigger::TurnTrigger;
use crate::engine::Program;
use crate::message::Message;
use crate::query::signatures::Signatures;
use crate::record::TurnInput;
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::{Routing, ShardError, Workers};

pub(super) use returned::refuse_returned;
pub(super) use signing::sign_due_time;

/// The treatment of an input that cannot start its turn as it is.
pub(super) enum Detour {
    /// The method gets this message instead.
    Adapt(vm::Data),
    /// The call waits until its actor has moved to the deployed program.
    Hold,
    /// No method can take the call, which was written for this signature.
    Refuse { written: Signature, reason: String },
    /// The input is a call of this instance that its receiver has returned.
    Suspend,
}

impl Routing {
    pub(super) fn detour(
        &mut self,
        program: &dyn Program,
        instance: &Instance,
        trigger: &TurnTrigger,
    ) -> Result<Option<Detour>, ShardError> {
        let body = match &trigger.input {
            TurnInput::Reply { body, .. } => return Ok(body.returned().map(|_| Detour::Suspend)),
            TurnInput::Message { body, .. }
                if trigger.as_sent.is_none() && self.records.semantics.guards_calls() =>
            {
                body
            }
            _ => return Ok(None),
        };
        let record = &instance.record;
        if let Some(own) = program.interface(&record.worker)
            && !body.signature().is_some_and(|text| own.has(text))
            && let Some(message) = trigger.as_message(&record.address)
        {
            let is_actor = program
                .worker(&record.worker)
                .is_some_and(|it| !it.workflow);
            return self.detour_of_call(own, &message, is_actor);
        }
        Ok(None)
    }

    fn detour_of_call(
        &mut self,
        own: &Interface,
        message: &Message,
        is_actor: bool,
    ) -> Result<Option<Detour>, ShardError> {
        let data = message.body.data().unwrap_or_default();
        let Some((method, count)) = call_in(&data) else {
            return Ok(None);
        };
        let serving = self.serving(&message.to)?;
        let deployed = serving
            .as_ref()
            .and_then(|(_, program, _)| program.interface(message.to.name()));
        let signatures = Signatures {
            reader: &*self.records.store,
            worker: &message.to,
            deployed,
        };
        // The client of a workflow may know which program the run has.
        let written = if is_actor || message.from.is_some() || message.body.signature().is_some() {
            signatures.of_message(message)?
        } else {
            None
        };
        if written.is_none() && own.method(&method).is_some() {
            return Ok(None);
        }
        let history = signatures.history(&method, own)?;
        let back = || deployed?.route_back(own, &method, count?, &history);
        let Some((written, count)) = written.zip(count) else {
            // If there is no route, the turn reports an unknown handler.
            let mut route = own.route_by_name(&method, count, &history).or_else(back);
            if route.is_none() {
                route = signatures.route_unsigned(own, &method, count)?;
            }
            return Ok(route.and_then(|it| it.apply(&data)).map(Detour::Adapt));
        };
        let is_new = deployed.is_some_and(|it| it.has(written.text()));
        if let Some(route) = signatures
            .route(own, &written, count, false)?
            .or_else(|| back().filter(|_| is_new))
        {
            return Ok(route.apply(&data).map(Detour::Adapt));
        }
        if is_actor
            && let Some(deployed) = deployed
            && signatures
                .route(deployed, &written, count, false)?
                .is_some()
        {
            return Ok(Some(Detour::Hold));
        }
        let reason = format!("{} {}", message.to, own.mismatch(&written));
        Ok(Some(Detour::Refuse { written, reason }))
    }
}

impl Workers {
    pub(super) fn take_detour(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        detour: Detour,
    ) -> Result<(), ShardError> {
        self.routing.load_run(&mut instance)?;
        match (detour, trigger.as_message(&instance.record.address)) {
            (Detour::Adapt(data), _) => {
                return self.run_turn(handle, instance, &trigger.adapted(data), None);
            }
            (Detour::Hold, _) | (_, None) => return self.mailbox_defer(handle, instance, trigger),
            (Detour::Refuse { written, reason }, Some(mut call)) => {
                call.body.sign(Some(&written));
                self.routing.return_call(&instance.record, call, reason)?;
            }
            (Detour::Suspend, Some(reply)) => self.routing.suspend_caller(&mut instance, reply)?,
        }
        self.routing.queue_wake(&mut instance);
        self.cache.put(handle, instance);
        Ok(())
    }
}
