//! The in-memory state of dispatchers: for each service, the window of requests in flight.
//!
//! From semantics version 6 on, the window of an external service or of `Http` follows from its stored `tickets`. No
//! stored state depends on any other window, so replicas agree even if they opened their stores at different times.

use std::borrow::Cow;
use std::collections::BTreeMap;

use transport::{Address, MessageId};
use vm::Semantics;

use super::ShardError;
use super::deliveries::Deliveries;
use super::fair_queue::Turns;
use super::gates::Gates;
use super::hosts::HostQueues;
use super::tickets::{Tickets, ticket_for};
use crate::builtin::BuiltIn;
use crate::entries::action::Action;
use crate::entries::dispatch::is_long_request;
use crate::keys::{self, decode, number_of};
use crate::limits::{LONG_REQUESTS_PER_HOST_MAX, SERVICE_CONCURRENCY_MAX};
use crate::message::Message;
use crate::query;
use crate::record::{Claim, DispatcherRecord, RequestRecord, RequestState, Ticket};
use crate::shard::state::table::Table;
use crate::shard::{Records, Workers};
use crate::store::{StateRead, StateStore};

/// The number of ready requests outside the window that a dispatcher tracks in memory.
const QUEUED_MAX: usize = 1_024;

/// The in-memory state of one service.
pub(super) struct Dispatcher {
    pub(super) record: DispatcherRecord,
    /// The requests in flight, by number.
    pub(super) window: BTreeMap<u64, MessageId>,
    /// The ready requests, if they take turns. `hosts` and `queued` are then unused.
    pub(super) tickets: Option<Tickets>,
    /// The per-host queues of the `Http` service: for ordinary requests, and for those that may take minutes.
    hosts: Option<[HostQueues; 2]>,
    /// All ready requests outside the window and `hosts`, if they are known to be few. This saves a scan of the store per request.
    queued: Option<BTreeMap<u64, MessageId>>,
    pub(super) changed: bool,
}

/// All services that this shard makes requests to.
pub(crate) struct Dispatchers {
    pub(super) all: BTreeMap<Address, Dispatcher>,
    pub(super) turns: Turns,
    pub(super) gates: Gates,
    /// The permits that this shard's requests hold or wait for.
    pub(super) claims: Table<MessageId, Claim>,
    pub(super) deliveries: Deliveries,
}

/// Returns whether the requests to a service have tickets. `Bus` and `Log` are performed in the order of their arrival.
fn takes_turns(service: &Address, semantics: Semantics) -> bool {
    semantics.shares_services() && matches!(BuiltIn::of(service.name()), None | Some(BuiltIn::Http))
}

impl Dispatchers {
    pub(crate) fn load(
        store: &dyn StateRead,
        semantics: Semantics,
    ) -> Result<Dispatchers, ShardError> {
        let mut all = BTreeMap::new();
        let mut turns = Table::load(store, keys::TURNS)?;
        for (key, bytes) in crate::shard::scan_all(store, keys::DISPATCHER)? {
            let mut dispatcher = Dispatcher::new(decode(&key, &bytes)?, false);
            if takes_turns(&dispatcher.record.service, semantics) {
                let tickets = Tickets::load(store, &mut turns, dispatcher.record.slot)?;
                dispatcher.window = tickets.window();
                dispatcher.tickets = Some(tickets);
            } else {
                dispatcher.fill(store, None)?;
            }
            all.insert(dispatcher.record.service.clone(), dispatcher);
        }
        Ok(Dispatchers {
            all,
            gates: Gates::load(store, &mut turns)?,
            turns,
            claims: Table::load(store, keys::CLAIMS)?,
            deliveries: Table::load(store, keys::DELIVERIES)?,
        })
    }

    /// Notes a request that has become ready.
    pub(super) fn add(&mut self, store: &mut dyn StateStore, number: u64, message: &Message) {
        let Some(dispatcher) = self.all.get_mut(&message.to.without_key()) else {
            return;
        };
        match &mut dispatcher.tickets {
            Some(tickets) => tickets.add(store, &mut self.turns, number, ticket_for(message)),
            None => dispatcher.add(number, message.stamp.id),
        }
    }

    /// Removes a request that is no longer ready.
    pub(super) fn remove(&mut self, store: &mut dyn StateStore, service: &Address, number: u64) {
        if let Some(dispatcher) = self.all.get_mut(service) {
            dispatcher.remove(number);
            if let Some(tickets) = &mut dispatcher.tickets {
                tickets.remove(store, &mut self.turns, number);
            }
        }
    }

    /// Returns whether a request is in its window, but may not be sent yet.
    pub(super) fn awaits_permit(&self, request: MessageId) -> bool {
        self.claims
            .get(&request)
            .is_some_and(|claim| !claim.is_granted)
    }

    pub(crate) fn write(&mut self, store: &mut dyn StateStore) {
        self.turns.write(store);
        self.gates.write(store);
        self.claims.write(store);
        self.deliveries.write(store);
        for (service, dispatcher) in &mut self.all {
            if std::mem::take(&mut dispatcher.changed) {
                let record = keys::encode_record(&dispatcher.record);
                store.put(&keys::dispatcher(service), record);
            }
        }
    }

    /// Returns the requests that a new leader must send. An earlier leader may have sent them already.
    pub(crate) fn outstanding(&self, records: &Records) -> Result<Vec<Action>, ShardError> {
        let mut outstanding = Vec::new();
        let windows = self.all.values().map(|dispatcher| &dispatcher.window);
        let open = windows.flat_map(BTreeMap::values);
        for id in open.filter(|id| !self.awaits_permit(**id)) {
            if let Some(request) = query::calls::request(&*records.store, *id)? {
                outstanding.extend(self.repeat(records, &request)?);
            }
        }
        for dispatcher in self.all.values().filter(|it| it.hosts.is_some()) {
            outstanding.extend(dispatcher.open_streams(records, &self.deliveries)?);
        }
        Ok(outstanding)
    }

    pub(crate) fn hash(&self, hasher: &mut blake3::Hasher) {
        for dispatcher in self.all.values() {
            hasher.update(&keys::encode_record(&dispatcher.record));
            if dispatcher.tickets.is_some() {
                hasher.update(&keys::encode_record(&dispatcher.window));
            }
        }
        self.turns.hash(hasher);
        self.gates.hash(hasher);
        self.claims.hash(hasher);
        self.deliveries.hash(hasher);
    }

    pub(super) fn slot(&self, service: &Address) -> u64 {
        let known = self.all.get(service);
        known.map_or(0, |dispatcher| dispatcher.record.slot)
    }
}

impl Dispatcher {
    fn new(record: DispatcherRecord, changed: bool) -> Dispatcher {
        let is_http = BuiltIn::of(record.service.name()) == Some(BuiltIn::Http);
        Dispatcher {
            record,
            window: BTreeMap::new(),
            tickets: None,
            hosts: is_http.then(Default::default),
            queued: None,
            changed,
        }
    }

    /// Returns the requests of `Http` whose responses have begun. Their connections were those of an earlier leader, so
    /// the new one ends them. One that has been handed over ends only if its short lease does.
    fn open_streams(
        &self,
        records: &Records,
        deliveries: &Deliveries,
    ) -> Result<Vec<Action>, ShardError> {
        let store = &*records.store;
        let slot = self.record.slot;
        let from = keys::requests(slot, keys::RequestSection::Timed);
        let until = keys::requests_end(slot, keys::RequestSection::Timed);
        let mut actions = Vec::new();
        for (key, bytes) in crate::shard::scan_range(store, from, &until)? {
            if let Some(request) = query::calls::request(store, decode(&key, &bytes)?)?
                && let Some(call) = request.message.intent.call_id()
                && query::calls::has_stream(store, &call)?
                && !matches!(request.state, RequestState::Accepted(until_ms) if until_ms <= records.now_ms + crate::dispatch::HANDOVER_LEASE_MS)
            {
                actions.extend(deliveries.repeat(records, &request)?);
            }
        }
        Ok(actions)
    }

    fn add(&mut self, number: u64, id: MessageId) {
        self.queued.take_if(|queued| queued.len() >= QUEUED_MAX);
        if let Some(queued) = &mut self.queued {
            queued.insert(number, id);
        }
    }

    fn remove(&mut self, number: u64) {
        self.window.remove(&number);
        if let Some(queued) = &mut self.queued {
            queued.remove(&number);
        }
        for hosts in self.hosts.iter_mut().flatten() {
            hosts.remove(number);
        }
    }

    /// Marks ready requests as in flight, up to the concurrency limit, and returns their ids.
    pub(super) fn fill(
        &mut self,
        store: &dyn StateRead,
        stored: Option<&RequestRecord>,
    ) -> Result<Vec<MessageId>, ShardError> {
        match self.hosts {
            Some(_) => self.fill_by_host(store, stored),
            None => self.fill_in_order(store),
        }
    }

    fn fill_by_host(
        &mut self,
        store: &dyn StateRead,
        stored: Option<&RequestRecord>,
    ) -> Result<Vec<MessageId>, ShardError> {
        let mut fresh = Vec::new();
        let Some([short, long]) = &mut self.hosts else {
            return Ok(fresh);
        };
        let ready = match self.queued.replace(BTreeMap::new()) {
            Some(queued) => queued,
            None => {
                let from = keys::request_ready(
                    self.record.slot,
                    short.next_number().max(long.next_number()),
                );
                let until = keys::request_ready(self.record.slot, u64::MAX);
                let pairs = crate::shard::scan_range(store, from, &until)?;
                let decoded = pairs
                    .iter()
                    .map(|(key, bytes)| Ok((number_of(key)?, decode(key, bytes)?)));
                decoded.collect::<Result<_, ShardError>>()?
            }
        };
        for (number, id) in ready {
            if let Some(request) = read_request(store, id, stored)? {
                let request = request.message.body.data().unwrap_or_default();
                let hosts = if is_long_request(&request) {
                    &mut *long
                } else {
                    &mut *short
                };
                hosts.add(number, id, &request);
            }
        }
        while let Some((number, id)) = (short
            .open_next(SERVICE_CONCURRENCY_MAX, self.record.concurrency))
        .or_else(|| long.open_next(4 * LONG_REQUESTS_PER_HOST_MAX, LONG_REQUESTS_PER_HOST_MAX))
        {
            self.window.insert(number, id);
            fresh.push(id);
        }
        Ok(fresh)
    }

    fn fill_in_order(&mut self, store: &dyn StateRead) -> Result<Vec<MessageId>, ShardError> {
        let capacity = self
            .record
            .concurrency
            .saturating_sub(self.window.len() as u64);
        let after = self.window.last_key_value().map_or(0, |(last, _)| *last);
        let mut fresh = Vec::new();
        if capacity == 0 || self.record.waiting <= self.window.len() as u64 {
            return Ok(fresh);
        }
        if let Some(queued) = &mut self.queued {
            for (number, id) in std::iter::from_fn(|| queued.pop_first()).take(capacity as usize) {
                self.window.insert(number, id);
                fresh.push(id);
            }
            return Ok(fresh);
        }
        let from = keys::request_ready(self.record.slot, after + 1);
        let until = keys::request_ready(self.record.slot, u64::MAX);
        for (key, bytes) in store.scan(&from, Some(&until), capacity as usize)? {
            let id: MessageId = decode(&key, &bytes)?;
            self.window.insert(number_of(&key)?, id);
            fresh.push(id);
        }
        self.queued = (fresh.len() < capacity as usize).then(BTreeMap::new);
        Ok(fresh)
    }
}

impl Workers {
    /// Returns the dispatcher of a service, creating it if necessary.
    pub(super) fn dispatcher(&mut self, service: &Address) -> &mut Dispatcher {
        if !self.dispatchers.all.contains_key(service) {
            self.routing.records.meta.slots += 1;
        }
        let slot = self.routing.records.meta.slots;
        let capacity = self.routing.records.limits.service_window;
        let has_tickets = takes_turns(service, self.routing.records.semantics);
        let create = || {
            let record = DispatcherRecord {
                service: service.clone(),
                slot,
                next: 1,
                waiting: 0,
                concurrency: capacity,
            };
            Dispatcher {
                tickets: has_tickets.then(|| Tickets::new(slot)),
                ..Dispatcher::new(record, true)
            }
        };
        let entry = self.dispatchers.all.entry(service.clone());
        entry.or_insert_with(create)
    }

    /// Gives tickets to the requests that became ready before semantics version 6.
    pub(crate) fn issue_tickets(&mut self) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        for (service, dispatcher) in &mut self.dispatchers.all {
            if dispatcher.tickets.is_some() || !takes_turns(service, records.semantics) {
                continue;
            }
            // The windows in memory differ between replicas, so all take the one that a restart would build.
            let mut fresh = Dispatcher::new(dispatcher.record.clone(), dispatcher.changed);
            fresh.fill(&*records.store, None)?;
            let slot = fresh.record.slot;
            let mut tickets = Tickets::new(slot);
            let from = keys::request_ready(slot, 0);
            let until = keys::request_ready(slot, u64::MAX);
            for (key, bytes) in crate::shard::scan_range(&*records.store, from, &until)? {
                let Some(request) = records.open_request(decode(&key, &bytes)?)? else {
                    continue;
                };
                let number = request.number;
                let is_open = fresh.window.contains_key(&request.number);
                let ticket = Ticket {
                    is_open,
                    ..ticket_for(&request.message)
                };
                tickets.add(
                    &mut *records.store,
                    &mut self.dispatchers.turns,
                    number,
                    ticket,
                );
                if is_open && !dispatcher.window.contains_key(&number) {
                    self.dispatchers.deliveries.release(records, &request)?;
                }
            }
            *dispatcher = Dispatcher {
                window: fresh.window,
                tickets: Some(tickets),
                ..Dispatcher::new(fresh.record, fresh.changed)
            };
        }
        Ok(())
    }
}

/// Reads a request, unless it is the one that has just been `stored`.
pub(super) fn read_request<'a>(
    store: &dyn StateRead,
    id: MessageId,
    stored: Option<&'a RequestRecord>,
) -> Result<Option<Cow<'a, RequestRecord>>, ShardError> {
    Ok(match stored {
        Some(request) if request.message.stamp.id == id => Some(Cow::Borrowed(request)),
        _ => query::calls::request(store, id)?.map(Cow::Owned),
    })
}
