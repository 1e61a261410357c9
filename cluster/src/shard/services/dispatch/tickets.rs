//! Decides which ready requests of a dispatcher enter its window, from semantics version 6 on.
//!
//! Each ready request has a stored ticket, which says whether it is in the window. All replicas therefore have the same
//! window, and a new leader knows exactly which requests an earlier one may have sent. The requests of `Http` are
//! queued by host, so that a slow server delays only the requests to itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use transport::MessageId;

use super::fair_queue::{Position, TurnQueue, Turns};
use super::hosts::origin_of;
use crate::builtin::BuiltIn;
use crate::entries::dispatch::is_long_request;
use crate::keys::{self, RequestSection, decode, number_of};
use crate::limits::{LONG_REQUESTS_PER_HOST_MAX, SERVICE_CONCURRENCY_MAX};
use crate::message::{Caller, Message};
use crate::record::{DispatcherRecord, Ticket};
use crate::shard::{ShardError, scan_range};
use crate::store::{StateRead, StateStore};

/// Returns the ticket of a request that is not in the window yet.
pub(super) fn ticket_for(message: &Message) -> Ticket {
    let is_http = BuiltIn::of(message.to.name()) == Some(BuiltIn::Http);
    let request = is_http.then(|| message.body.data().unwrap_or_default());
    Ticket {
        id: message.stamp.id,
        caller: Caller::new(
            message.from.as_ref(),
            message.intent.call_id(),
            &message.body,
        ),
        origin: (request.as_ref()).map_or_else(String::new, |it| origin_of(it).to_string()),
        is_long: request.as_ref().is_some_and(is_long_request),
        is_open: false,
    }
}

/// The tickets of one dispatcher.
pub(super) struct Tickets {
    slot: u64,
    /// By the numbers of their requests.
    pub(super) all: BTreeMap<u64, Ticket>,
    short: Hosts,
    long: Hosts,
}

impl Tickets {
    pub(super) fn new(slot: u64) -> Tickets {
        let hosts = |kind: u8| Hosts {
            name: [&slot.to_be_bytes()[..], &[kind]].concat(),
            ..Hosts::default()
        };
        Tickets {
            slot,
            all: BTreeMap::new(),
            short: hosts(0),
            long: hosts(1),
        }
    }

    pub(super) fn load(
        store: &dyn StateRead,
        turns: &mut Turns,
        slot: u64,
    ) -> Result<Tickets, ShardError> {
        let mut tickets = Tickets::new(slot);
        let from = keys::requests(slot, RequestSection::Ticket);
        let until = keys::requests_end(slot, RequestSection::Ticket);
        for (key, bytes) in scan_range(store, from, &until)? {
            tickets.index(turns, number_of(&key)?, decode(&key, &bytes)?);
        }
        Ok(tickets)
    }

    /// Returns the requests in the window, by number.
    pub(super) fn window(&self) -> BTreeMap<u64, MessageId> {
        let open = self.all.iter().filter(|(_, ticket)| ticket.is_open);
        open.map(|(number, ticket)| (*number, ticket.id)).collect()
    }

    pub(super) fn add(
        &mut self,
        store: &mut dyn StateStore,
        turns: &mut Turns,
        number: u64,
        ticket: Ticket,
    ) {
        let key = keys::request_ticket(self.slot, number);
        store.put_new(&key, keys::encode_record(&ticket));
        self.index(turns, number, ticket);
    }

    /// Removes a ticket, whether it is open or queued.
    pub(super) fn remove(&mut self, store: &mut dyn StateStore, turns: &mut Turns, number: u64) {
        let Some(ticket) = self.all.remove(&number) else {
            return;
        };
        store.delete(&keys::request_ticket(self.slot, number));
        self.hosts_of(&ticket).update(&ticket.origin, |host| {
            if ticket.is_open {
                host.open -= 1;
            } else {
                host.queue.remove(turns, ticket.caller, number);
            }
        });
    }

    /// Opens the next ticket for which the window has room, and returns its number.
    pub(super) fn open_next(
        &mut self,
        store: &mut dyn StateStore,
        turns: &mut Turns,
        record: &mut DispatcherRecord,
    ) -> Option<(u64, &Ticket)> {
        let total = match BuiltIn::of(record.service.name()) {
            Some(_) => SERVICE_CONCURRENCY_MAX,
            None => u64::MAX,
        };
        let (hosts, origin) = match self.short.next(total, record.concurrency) {
            Some(origin) => (&mut self.short, origin),
            None => {
                let per_host = LONG_REQUESTS_PER_HOST_MAX;
                let origin = self.long.next(4 * per_host, per_host)?;
                (&mut self.long, origin)
            }
        };
        let number = hosts.update(&origin, |host| {
            host.open += 1;
            host.queue.pop(turns, &mut record.next)
        })?;
        let ticket = self.all.get_mut(&number)?;
        ticket.is_open = true;
        let key = keys::request_ticket(self.slot, number);
        store.put(&key, keys::encode_record(ticket));
        Some((number, ticket))
    }

    fn index(&mut self, turns: &mut Turns, number: u64, ticket: Ticket) {
        self.hosts_of(&ticket).update(&ticket.origin, |host| {
            if ticket.is_open {
                host.open += 1;
            } else {
                host.queue.add(turns, ticket.caller, number);
            }
        });
        self.all.insert(number, ticket);
    }

    fn hosts_of(&mut self, ticket: &Ticket) -> &mut Hosts {
        if ticket.is_long {
            &mut self.long
        } else {
            &mut self.short
        }
    }
}

struct Host {
    open: u64,
    queue: TurnQueue,
}

/// The queues of requests by origin. A service other than `Http` has only one.
#[derive(Default)]
struct Hosts {
    /// The start of the names of the queues.
    name: Vec<u8>,
    /// The open tickets of all hosts.
    open: u64,
    hosts: BTreeMap<Arc<str>, Host>,
    /// The hosts with queued requests, those with the fewest open tickets first.
    order: BTreeSet<(u64, Position, Arc<str>)>,
}

impl Hosts {
    /// Returns the host whose request the limits allow next. Half of `total` is only for hosts that have none in
    /// flight, because a few slow hosts would otherwise use it up.
    fn next(&self, total: u64, per_host: u64) -> Option<Arc<str>> {
        let (open_here, _, origin) = self.order.first()?;
        let limit = if *open_here == 0 { total } else { total / 2 };
        (*open_here < per_host && self.open < limit).then(|| Arc::clone(origin))
    }

    /// Applies `change` to a host, and updates the total and the order.
    fn update<T>(&mut self, origin: &str, change: impl FnOnce(&mut Host) -> T) -> T {
        let (origin, mut host) = self.hosts.remove_entry(origin).unwrap_or_else(|| {
            let queue = TurnQueue::new(&[&self.name, origin.as_bytes()].concat());
            (origin.into(), Host { open: 0, queue })
        });
        let place = |host: &Host| Some((host.open, host.queue.position()?, Arc::clone(&origin)));
        if let Some(place) = place(&host) {
            self.order.remove(&place);
        }
        self.open -= host.open;
        let result = change(&mut host);
        self.open += host.open;
        self.order.extend(place(&host));
        if host.open > 0 || host.queue.position().is_some() {
            self.hosts.insert(origin, host);
        }
        result
    }
}
