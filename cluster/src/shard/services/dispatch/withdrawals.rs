//! Withdraws the requests of calls that have ended.
//!
//! The end of a call reaches its request as a `Withdraw` message, which may wait in the run queue behind other work.
//! The call is therefore marked in the store as soon as that message is queued in the request's shard. Neither the
//! dispatcher nor the leader sends the request of a marked call, so the capacity that one withdrawal frees never goes to
//! a request whose own withdrawal is still queued.

use bytes::Bytes;
use transport::Address;
use vm::{CallId, Intent};

use crate::engine::{Effect, End, Run, Target, TurnResult};
use crate::entries::action::Action;
use crate::keys;
use crate::message::{Body, Message, Parcel};
use crate::record::{InstanceRecord, MessageFate};
use crate::shard::state::cache::Instance;
use crate::shard::{Records, Routing, ShardError, Workers};

/// Calls to services, each with the service's address.
pub(crate) type ServiceCalls = Vec<(CallId, Target)>;

impl Workers {
    /// Removes the request of a call that has ended or is recalled. A recall gets its error back as the reply.
    pub(crate) fn withdraw_request(
        &mut self,
        call: CallId,
        withdrawal: &Message,
    ) -> Result<(), ShardError> {
        let request = self.routing.records.request_of_call(&call)?;
        // Without a request, a reply is usually on its way. But the name may be that of a worker, which may never reply.
        if withdrawal
            .body
            .data()
            .is_ok_and(|body| call.recall_code(&body).is_some())
        {
            let delivery = request
                .as_ref()
                .and_then(|request| self.dispatchers.deliveries.of(request));
            let error = delivery.map_or_else(
                || withdrawal.body.clone(),
                |delivery| delivery.annotate(&withdrawal.body),
            );
            self.routing
                .notify_sender(withdrawal, error, Intent::Reply(call))?;
        }
        let Some(request) = request else {
            return Ok(());
        };
        let records = &mut self.routing.records;
        records
            .actions
            .push(Action::AbandonRequest(request.message.stamp.id));
        records.note_message(&request.message, MessageFate::Late);
        self.remove_request(&request)
    }
}

impl Routing {
    /// Withdraws the service calls and child calls of a run that has ended.
    pub(crate) fn withdraw_calls(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        if instance.record.snapshot.is_some() {
            self.load_run(instance)?;
        }
        let mut calls = instance.view().requests();
        calls.retain(|(_, callee)| callee.key.is_some() || self.records.uses_dispatchers());
        self.send_withdrawals(&instance.record, calls)
    }

    /// Sends a `Withdraw` message for each call, to inform the callee that `caller` no longer waits for a reply.
    pub(crate) fn send_withdrawals(
        &mut self,
        caller: &InstanceRecord,
        calls: Vec<(CallId, Target)>,
    ) -> Result<(), ShardError> {
        for (call, callee) in calls {
            let namespace = caller.address.namespace().clone();
            let Ok(to) = Address::new(namespace, callee.name, callee.key) else {
                continue;
            };
            let stamp = self.records.own_stamp(Some(&caller.cause));
            self.send(Parcel::Message(Message::new(
                stamp,
                Some(caller.address.clone()),
                to,
                Body::default(),
                Intent::Withdraw(call),
            )))?;
        }
        Ok(())
    }
}

impl Records {
    /// Returns whether the shard marks withdrawn calls and stores the last error of each open one.
    pub(crate) fn tracks_calls(&self) -> bool {
        self.semantics.tracks_calls()
    }

    /// If the message cancels a service call and the semantics version tracks calls, returns that call.
    pub(crate) fn withdrawn_by(&self, message: &Message) -> Option<CallId> {
        match message.intent {
            Intent::Withdraw(call) if message.to.key().is_none() && self.tracks_calls() => {
                Some(call)
            }
            _ => None,
        }
    }

    /// If the parcel cancels a service call, marks the call as withdrawn. Call it for each parcel entering the queue.
    pub(crate) fn mark_withdrawal(&mut self, parcel: &Parcel) {
        if let Parcel::Message(message) = parcel
            && let Some(call) = self.withdrawn_by(message)
        {
            let mark = Bytes::from_static(&[1]);
            self.store.put(&keys::call_withdrawn(&call), mark);
        }
    }

    /// Removes a call's withdrawn marker when its `Withdraw` message leaves the run queue.
    pub(crate) fn unmark_withdrawal(&mut self, call: &CallId) {
        self.store.delete(&keys::call_withdrawn(call));
    }

    /// Returns the open service calls of a run, if the shard tracks calls.
    pub(crate) fn service_calls(&self, run: Option<&dyn Run>) -> ServiceCalls {
        if !self.tracks_calls() {
            return ServiceCalls::default();
        }
        let mut calls = run.map(|run| run.view().requests()).unwrap_or_default();
        calls.retain(|(_, callee)| callee.key.is_none());
        calls
    }

    /// Returns the calls in `calls` that `run` no longer waits for.
    pub(crate) fn dropped_calls(
        &self,
        mut calls: ServiceCalls,
        run: Option<&dyn Run>,
    ) -> ServiceCalls {
        let kept = self.service_calls(run).into_iter().map(|(call, _)| call);
        let kept: std::collections::BTreeSet<CallId> = kept.collect();
        calls.retain(|(call, _)| !kept.contains(call));
        calls
    }

    /// Returns the service calls that no run waits for after a failed turn. Such a turn does not withdraw them itself,
    /// because it may be rolled back. `before` is the run before the turn if it may have had such calls, and
    /// `survivor` is the run that remains afterwards.
    pub(crate) fn abandoned_calls(
        &self,
        before: Option<&dyn Run>,
        ran: &TurnResult,
        survivor: Option<&dyn Run>,
    ) -> ServiceCalls {
        let has_failed = match &ran.end {
            End::Failed(thrown) => thrown.failure.code != vm::CANCELLED,
            end => matches!(end, End::Trapped(_)),
        };
        if !has_failed || !self.tracks_calls() {
            return Vec::new();
        }
        let mut open = self.service_calls(before);
        open.extend(ran.effects.iter().filter_map(|effect| match effect {
            Effect::Send {
                to: Some(service),
                intent: Intent::Request(call, _),
                ..
            } => Some((*call, service.clone())),
            _ => None,
        }));
        self.dropped_calls(open, survivor)
    }
}
