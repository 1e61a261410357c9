//! Sends the requests that enter a dispatcher's window, after obtaining a permit if their service or host has a limit.
//!
//! A request asks only once it is in the window. It can therefore usually be sent as soon as the permit arrives, and the
//! windows bound the number that wait. It holds the permit until its attempt ends. Permits still pile up while a service
//! or a leader is absent, so the leader has those renewed that would exceed a rate.

use transport::{Address, MessageId};

use super::deliveries::Delivery;
use super::dispatchers::{Dispatchers, read_request};
use crate::builtin::BuiltIn;
use crate::entries::action::Action;
use crate::entries::dispatch::RatePermit;
use crate::message::{PermitId, PermitNotice, PermitStep};
use crate::query;
use crate::record::{Claim, RequestRecord, RequestState, Ticket};
use crate::shard::{Records, ShardError, Workers};

/// Returns the address under which a limit for a request would be stored.
fn target_of(service: &Address, ticket: &Ticket) -> Option<Address> {
    if BuiltIn::of(service.name()).is_none() {
        return Some(service.clone());
    }
    let (_, authority) = ticket.origin.split_once("://")?;
    let host = match authority.rsplit_once(':') {
        // The colons of an IPv6 address are within brackets.
        Some((host, port)) if !port.contains(']') => host,
        _ => authority,
    };
    service.with_key(host.trim_end_matches('.')).ok()
}

impl Dispatchers {
    /// Returns the action for a request in the window that a leader has had before, or `None` if its call has ended.
    pub(super) fn repeat(
        &self,
        records: &Records,
        request: &RequestRecord,
    ) -> Result<Option<Action>, ShardError> {
        let action = self.deliveries.repeat(records, request)?;
        Ok(action.map(|action| self.with_permit(records, action, true)))
    }

    fn with_permit(&self, records: &Records, mut action: Action, is_used: bool) -> Action {
        if records.semantics.renews_permits()
            && let Action::Dispatch(request) = &mut action
            && let Some(claim) = self.claims.get(&request.stamp.id)
            && let Some(gate) = self.gates.records.get(&claim.target)
            && let Some(rate) = gate.limit.rate
        {
            request.permit = Some(Box::new(RatePermit {
                target: claim.target.clone(),
                rate,
                number: claim.id.number,
                is_used,
            }));
        }
        action
    }
}

impl Workers {
    /// Fills the window of a dispatcher that has tickets. See [`Workers::send_ready_with`] for `stored`.
    pub(super) fn open_tickets(
        &mut self,
        service: &Address,
        stored: Option<&RequestRecord>,
    ) -> Result<(), ShardError> {
        let dispatchers = &mut self.dispatchers;
        let routing = &mut self.routing;
        let Some(dispatcher) = dispatchers.all.get_mut(service) else {
            return Ok(());
        };
        let turns = &mut dispatchers.turns;
        let limits = &dispatchers.gates.records;
        while let Some(tickets) = &mut dispatcher.tickets
            && let Some((number, ticket)) =
                tickets.open_next(&mut *routing.records.store, turns, &mut dispatcher.record)
        {
            dispatcher.window.insert(number, ticket.id);
            dispatcher.changed = true;
            let Some(request) = read_request(&*routing.records.store, ticket.id, stored)? else {
                continue;
            };
            let target = (!limits.is_empty()).then(|| target_of(service, ticket));
            let Some(target) = target.flatten().filter(|it| limits.get(it).is_some()) else {
                dispatchers
                    .deliveries
                    .release(&mut routing.records, &request)?;
                continue;
            };
            let id = PermitId {
                shard: routing.records.identity.shard,
                request: ticket.id,
                number,
            };
            let cause = request.message.stamp.clone();
            let caller = ticket.caller;
            routing.send_permit(&cause, &target, id, PermitStep::Ask(caller))?;
            dispatchers.claims.get_or_insert_with(&ticket.id, || Claim {
                cause,
                target,
                id,
                caller,
                is_granted: false,
            });
        }
        Ok(())
    }

    /// Handles a parcel about a permit.
    pub(crate) fn deliver_permit(&mut self, notice: PermitNotice) -> Result<(), ShardError> {
        match notice.step {
            PermitStep::Ask(caller) => self.ask_gate(notice, caller, None),
            PermitStep::Renew { caller, earlier } => self.renew_permit(notice, caller, earlier),
            PermitStep::Grant => self.use_permit(&notice),
            PermitStep::Release => self.release_permit(&notice.target, notice.id),
        }
    }

    fn use_permit(&mut self, grant: &PermitNotice) -> Result<(), ShardError> {
        let claim = self.dispatchers.claims.get_mut(&grant.id.request);
        let Some(claim) = claim.filter(|claim| claim.id == grant.id) else {
            // Usually the release is on its way, but a recovery may have lost the claim.
            let step = PermitStep::Release;
            return (self.routing).send_permit(&grant.stamp, &grant.target, grant.id, step);
        };
        let records = &mut self.routing.records;
        if !std::mem::replace(&mut claim.is_granted, true)
            && let Some(request) = records.open_request(grant.id.request)?
            && request.state == RequestState::Ready
        {
            let deliveries = &mut self.dispatchers.deliveries;
            let action = if grant.id.is_repeat() {
                deliveries.repeat(records, &request)?
            } else {
                deliveries.record_release(records, &request)?
            };
            let action = action.map(|action| self.dispatchers.with_permit(records, action, false));
            records.actions.extend(action);
        }
        Ok(())
    }

    /// Applies `RequestEvent::Renew`. The new permit has another number, so a repeated report returns false.
    pub(super) fn renew_claim(
        &mut self,
        request: &RequestRecord,
        earlier: u64,
        is_used: bool,
    ) -> Result<bool, ShardError> {
        let id = request.message.stamp.id;
        let claim = self.dispatchers.claims.get(&id);
        let is_current = claim.is_some_and(|claim| claim.is_granted && claim.id.number == earlier);
        if !is_current || request.state != RequestState::Ready {
            return Ok(false);
        }
        let number = self.next_request_number(&request.message);
        let delivery = self.dispatchers.deliveries.of(request);
        let Some(claim) = self.dispatchers.claims.get_mut(&id) else {
            return Ok(false);
        };
        let is_repeat =
            claim.id.is_repeat() || (is_used && !delivery.is_some_and(Delivery::is_unsent));
        claim.is_granted = false;
        claim.id.number = number;
        if is_repeat {
            claim.id.number |= PermitId::REPEAT;
            // The receiver may still be working on it, so no other request may take its share of the concurrency.
            claim.caller.rank = i8::MIN;
        }
        let step = PermitStep::Renew {
            caller: claim.caller,
            earlier,
        };
        self.routing
            .send_permit(&claim.cause, &claim.target, claim.id, step)?;
        Ok(true)
    }

    /// Gives up the permit of a request, if it has or awaits one.
    pub(super) fn drop_claim(&mut self, request: MessageId) -> Result<(), ShardError> {
        let Some(claim) = self.dispatchers.claims.get(&request).cloned() else {
            return Ok(());
        };
        self.dispatchers.claims.remove(&request);
        (self.routing).send_permit(&claim.cause, &claim.target, claim.id, PermitStep::Release)
    }

    /// Returns whether a request that has been accepted keeps its permit. A web server is done with a request that only
    /// waits for a webhook, but not with one whose response it streams.
    pub(super) fn keeps_claim(&self, request: &RequestRecord) -> Result<bool, ShardError> {
        let message = &request.message;
        let claim = self.dispatchers.claims.get(&message.stamp.id);
        if !claim.is_some_and(Claim::may_be_in_progress) {
            return Ok(false);
        }
        Ok(
            match (BuiltIn::of(message.to.name()), message.intent.call_id()) {
                (None, _) => true,
                (Some(_), Some(call)) => {
                    query::calls::has_stream(&*self.routing.records.store, &call)?
                }
                (Some(_), None) => false,
            },
        )
    }

    /// Repeats all asks and grants, because a recovery of this shard or another may have lost one side of them.
    pub(crate) fn reconcile_permits(&mut self) -> Result<(), ShardError> {
        for (_, claim) in self
            .dispatchers
            .claims
            .iter()
            .filter(|(_, it)| !it.is_granted)
        {
            let step = PermitStep::Ask(claim.caller);
            self.routing
                .send_permit(&claim.cause, &claim.target, claim.id, step)?;
        }
        self.repeat_grants()
    }
}
