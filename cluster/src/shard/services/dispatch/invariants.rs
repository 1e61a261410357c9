//! The invariants of dispatchers: the request index, the request records and the windows in memory agree.

use std::collections::{BTreeMap, BTreeSet};

use transport::MessageId;

use super::dispatchers::{Dispatcher, Dispatchers};
use crate::invariants::{Violation, require};
use crate::keys::{self, RequestSection, decode};
use crate::query;
use crate::record::RequestState;
use crate::shard::{scan_all, scan_range};
use crate::store::StateRead;

impl Dispatchers {
    /// Checks the invariants of all dispatchers.
    pub(crate) fn validate(&self, store: &dyn StateRead) -> Result<(), Violation> {
        let mut slots = BTreeSet::new();
        let mut waiting = 0;
        for (service, dispatcher) in &self.all {
            require!(
                slots.insert(dispatcher.record.slot),
                "dispatcher {service} must have its own slot"
            );
            dispatcher.validate(store)?;
            waiting += dispatcher.record.waiting;
        }
        let stored = scan_all(store, keys::REQUEST)?.len() as u64;
        require!(
            stored == waiting,
            "every stored request must belong to a dispatcher: {stored} are stored, {waiting} are indexed"
        );
        for (id, claim) in self.claims.iter() {
            let state = query::calls::request(store, *id)?.map(|request| request.state);
            require!(
                state == Some(RequestState::Ready)
                    || claim.may_be_in_progress()
                        && matches!(state, Some(RequestState::Accepted(_))),
                "request {id} has a claim on a permit, so its attempt must be in progress"
            );
        }
        for (id, _) in self.deliveries.iter() {
            require!(
                query::calls::request(store, *id)?.is_some(),
                "request {id} has a delivery state, so it must be open"
            );
        }
        self.gates.validate()
    }
}

impl Dispatcher {
    fn validate(&self, store: &dyn StateRead) -> Result<(), Violation> {
        let service = &self.record.service;
        let waiting = self.record.waiting;
        let stored = store.get(&keys::dispatcher(service))?;
        require!(
            stored == Some(keys::encode_record(&self.record)),
            "dispatcher {service} must equal its stored record"
        );
        let ready = self.section(store, RequestSection::Ready)?;
        let timed = self.section(store, RequestSection::Timed)?;
        let held = self.section(store, RequestSection::Held)?;
        let indexed = (ready.len() + timed.len() + held.len()) as u64;
        require!(
            indexed == waiting,
            "dispatcher {service} must count its requests: it counts {waiting}, the index has {indexed}"
        );
        for (number, id) in &self.window {
            require!(
                ready.get(number) == Some(id),
                "request {id} to {service} is in flight, so it must be ready"
            );
        }
        if let Some(tickets) = &self.tickets {
            let from = keys::requests(self.record.slot, RequestSection::Ticket);
            let until = keys::requests_end(self.record.slot, RequestSection::Ticket);
            let stored = scan_range(store, from, &until)?
                .into_iter()
                .map(|(_, bytes)| bytes);
            require!(
                stored.eq(tickets.all.values().map(keys::encode_record))
                    && tickets
                        .all
                        .iter()
                        .map(|(number, it)| (number, &it.id))
                        .eq(&ready)
                    && tickets.window() == self.window,
                "dispatcher {service} must store a ticket for each ready request, open if it is in the window"
            );
        }
        require!(
            ready.is_empty() || !self.window.is_empty(),
            "dispatcher {service} has ready requests, so one must be in flight"
        );
        Ok(())
    }

    /// Returns the requests in one section of the index by number, after checking them against their records.
    fn section(
        &self,
        store: &dyn StateRead,
        section: RequestSection,
    ) -> Result<BTreeMap<u64, MessageId>, Violation> {
        let service = &self.record.service;
        let slot = self.record.slot;
        let until = keys::requests_end(slot, section);
        let mut requests = BTreeMap::new();
        for (key, bytes) in scan_range(store, keys::requests(slot, section), &until)? {
            let id: MessageId = decode(&key, &bytes)?;
            let Some(request) = query::calls::request(store, id)? else {
                return Err(Violation(format!(
                    "request {id} to {service} is indexed, so it must be stored"
                )));
            };
            let number = request.number;
            let is_placed = match request.state {
                RequestState::Ready => key == keys::request_ready(slot, number),
                RequestState::BackingOff(due_ms) | RequestState::Accepted(due_ms) => {
                    key == keys::request_timed(slot, due_ms, number)
                }
                RequestState::Held => matches!(section, RequestSection::Held),
            };
            require!(
                is_placed,
                "request {id} to {service} must be indexed according to its state, {:?}",
                request.state
            );
            require!(
                number < self.record.next && requests.insert(number, id).is_none(),
                "request {id} to {service} must have its own number, below the dispatcher's next"
            );
        }
        Ok(requests)
    }
}
