//! Matches subjects to subscriptions.
//!
//! Subscriptions without wildcards are found by a hash lookup. Each queue group receives a message once, with its
//! members taking turns.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::RwLock;
use tokio::sync::mpsc;
use transport::{BusMessage, DropCounter, Listeners, NodeId, Pattern, Subject};

use crate::links::Links;

/// The result of routing a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Routed {
    /// There is a subscriber. A faulty link or a full queue may still drop the message.
    Sent,
    NoSubscriber,
}

/// The sending side of a subscription.
pub(crate) struct Route {
    pub(crate) id: u64,
    pub(crate) bus: u64,
    pub(crate) node: NodeId,
    pub(crate) pattern: Pattern,
    pub(crate) group: Option<String>,
    pub(crate) queue: mpsc::Sender<BusMessage>,
    pub(crate) drops: DropCounter,
}

/// All subscriptions of a network.
#[derive(Default)]
pub(crate) struct Routes {
    table: RwLock<Table>,
    /// Round-robin counter for queue groups.
    turn: AtomicUsize,
}

#[derive(Default)]
struct Table {
    plain: HashMap<Arc<str>, Vec<Arc<Route>>>,
    wildcard: Vec<Arc<Route>>,
}

impl Route {
    fn push(&self, message: BusMessage) {
        match self.queue.try_send(message) {
            // A closed queue belongs to a subscription that is being dropped.
            Ok(()) | Err(mpsc::error::TrySendError::Closed(_)) => {}
            Err(mpsc::error::TrySendError::Full(_)) => self.drops.add_one(),
        }
    }
}

impl Routes {
    /// Adds a subscription, which receives all messages published from now on.
    pub(crate) fn add(&self, route: Arc<Route>) {
        let mut table = self.table.write();
        if route.pattern.is_plain() {
            let subject = Arc::from(route.pattern.as_str());
            table.plain.entry(subject).or_default().push(route);
        } else {
            table.wildcard.push(route);
        }
    }

    pub(crate) fn remove(&self, pattern: &Pattern, id: u64) {
        let mut table = self.table.write();
        if !pattern.is_plain() {
            table.wildcard.retain(|route| route.id != id);
        } else if let Some(routes) = table.plain.get_mut(pattern.as_str()) {
            routes.retain(|route| route.id != id);
            if routes.is_empty() {
                table.plain.remove(pattern.as_str());
            }
        }
    }

    /// Removes all subscriptions of one bus, which ends them.
    pub(crate) fn remove_bus(&self, bus: u64) {
        let mut table = self.table.write();
        table.wildcard.retain(|route| route.bus != bus);
        table.plain.retain(|_, routes| {
            routes.retain(|route| route.bus != bus);
            !routes.is_empty()
        });
    }

    /// Returns the subscribers of a subject.
    pub(crate) fn listeners(&self, subject: &Subject) -> Listeners {
        let table = self.table.read();
        let plain = table.plain.get(subject.as_str()).into_iter().flatten();
        let wildcard = table.wildcard.iter();
        let wildcard = wildcard.filter(|route| route.pattern.matches(subject));
        let mut listeners = Listeners::default();
        for route in plain.chain(wildcard) {
            match &route.group {
                Some(group) => listeners.groups.push(group.clone()),
                None => listeners.ungrouped += 1,
            }
        }
        listeners.groups.sort_unstable();
        listeners.groups.dedup();
        listeners
    }

    /// Delivers a message to every matching subscription outside a queue group, and to one member of each group.
    pub(crate) fn deliver(&self, message: BusMessage, links: &Links, from: NodeId) -> Routed {
        let table = self.table.read();
        let plain = table.plain.get(message.subject.as_str());
        let wildcard = table
            .wildcard
            .iter()
            .filter(|route| route.pattern.matches(&message.subject));
        let mut matching = plain.into_iter().flatten().chain(wildcard);
        // Fast path: most subjects have one subscriber, and then the message need not be cloned.
        let Some(first) = matching.next() else {
            return Routed::NoSubscriber;
        };
        let Some(second) = matching.next() else {
            return deliver_to(first, message, links, from);
        };
        let mut all: Vec<&Arc<Route>> = vec![first, second];
        all.extend(matching);
        all.retain(|route| links.is_connected(route.node));
        if all.is_empty() {
            return Routed::NoSubscriber;
        }
        for route in self.chosen(&all) {
            send_over_link(route, message.clone(), links, from);
        }
        Routed::Sent
    }

    /// Selects all subscriptions without a group and one member of each group.
    fn chosen<'r>(&self, all: &[&'r Arc<Route>]) -> Vec<&'r Arc<Route>> {
        let mut chosen = Vec::with_capacity(all.len());
        for (at, route) in all.iter().enumerate() {
            let Some(group) = &route.group else {
                chosen.push(*route);
                continue;
            };
            let same = |other: &&&Arc<Route>| other.group.as_ref() == Some(group);
            if all[..at].iter().any(|other| same(&other)) {
                continue;
            }
            let members: Vec<_> = all[at..].iter().filter(same).collect();
            let turn = self.turn.fetch_add(1, Ordering::Relaxed);
            chosen.push(members[turn % members.len()]);
        }
        chosen
    }
}

fn deliver_to(route: &Arc<Route>, message: BusMessage, links: &Links, from: NodeId) -> Routed {
    if !links.is_connected(route.node) {
        return Routed::NoSubscriber;
    }
    send_over_link(route, message, links, from);
    Routed::Sent
}

/// Delivers a message to a subscription, subject to the faults of the link.
fn send_over_link(route: &Arc<Route>, message: BusMessage, links: &Links, from: NodeId) {
    if !links.pass(from, route.node) {
        return;
    }
    if links.faults.apply_to(from, route.node) {
        let to = Arc::clone(route);
        let deliver = Box::new(move || to.push(message));
        links.faults.carry(from, route.node, deliver);
    } else {
        route.push(message);
    }
}
