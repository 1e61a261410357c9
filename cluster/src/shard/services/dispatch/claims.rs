//! Sends the requests that enter a dispatcher's window, after obtaining a permit if their service or host has a limit.
//!
//! A request asks only once it is in the window. It can therefore be sent as soon as the permit arrives, so permits do
//! not pile up and cause a burst, and the windows bound the number that wait. It holds the permit until its attempt ends.

use transport::{Address, MessageId};

use super::dispatchers::read_request;
use crate::builtin::BuiltIn;
use crate::message::{PermitId, PermitNotice, PermitStep};
use crate::query;
use crate::record::{Claim, RequestRecord, Ticket};
use crate::shard::{ShardError, Workers};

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

impl Workers {
    /// Fills the window of a dispatcher that has tickets. See [`Workers::send_ready_with`] for `stored`.
    pub(super) fn open_tickets(
        &mut self,
        service: &Address,
        stored: Option<&RequestRecord>,
    ) -> Result<(), ShardError> {
        let (dispatchers, routing) = (&mut self.dispatchers, &mut self.routing);
        let Some(dispatcher) = dispatchers.all.get_mut(service) else {
            return Ok(());
        };
        let (turns, limits) = (&mut dispatchers.turns, &dispatchers.gates.records);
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
            let (cause, caller) = (request.message.stamp.clone(), ticket.caller);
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
            PermitStep::Ask(caller) => self.ask_gate(notice, caller),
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
        {
            self.dispatchers.deliveries.release(records, &request)?;
        }
        Ok(())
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
        if !claim.is_some_and(|claim| claim.is_granted) {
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
