//! A simulated network in which the seed decides whether each packet is lost, delayed, duplicated or reordered.
//!
//! Packets with the same subject on one link stay in order, as `Bus` guarantees and raft's appends require; only
//! duplicates arrive later. A crashed machine neither sends nor receives.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use tests::random::Random;
use tokio::sync::{mpsc, oneshot};
use transport::{BusError, BusMessage, DropCounter, Pattern, Subject};

use crate::trace::{Trace, digest};

/// The prefix of reply subjects, followed by the request's number.
const INBOX: &str = "_INBOX.";

/// The fault rates of the network.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Conditions {
    pub(crate) lost_per_thousand: u64,
    pub(crate) repeated_per_thousand: u64,
    /// The share of packets that may overtake packets with other subjects between the same two machines.
    pub(crate) loose_per_thousand: u64,
    pub(crate) delay_ms_max: u64,
}

/// Identifies one run of a machine, from start to crash, by machine number and start count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Incarnation {
    pub(crate) machine: usize,
    pub(crate) count: u64,
}

pub(crate) struct Route {
    pub(crate) id: u64,
    pub(crate) incarnation: Incarnation,
    pub(crate) pattern: Pattern,
    pub(crate) queue: mpsc::Sender<BusMessage>,
    pub(crate) drops: DropCounter,
}

struct Open {
    incarnation: Incarnation,
    answer: oneshot::Sender<BusMessage>,
}

struct State {
    trace: Trace,
    random: Random,
    conditions: Conditions,
    distance_ms: u64,
    now_ms: u64,
    sent: u64,
    in_flight: BTreeMap<(u64, u64), (usize, BusMessage)>,
    /// The latest scheduled arrival per (sender, receiver) pair, and per subject of that pair. Keeps packets in order.
    link_due_ms: BTreeMap<(usize, usize), u64>,
    subject_due_ms: BTreeMap<(usize, usize, String), u64>,
    /// The (sender, receiver) pairs between which all packets are dropped.
    blocked: BTreeSet<(usize, usize)>,
    /// A running machine whose subscriptions the other machines do not see, as after a lost bus connection.
    absent: Option<usize>,
    incarnations: BTreeMap<usize, Incarnation>,
    routes: Vec<Route>,
    open: BTreeMap<u64, Open>,
    next_id: u64,
}

#[derive(Clone)]
pub(crate) struct Network(Arc<Mutex<State>>);

impl Network {
    pub(crate) fn new(trace: Trace, random: Random) -> Self {
        Self(Arc::new(Mutex::new(State {
            trace,
            random,
            conditions: Conditions::default(),
            distance_ms: 0,
            now_ms: 0,
            sent: 0,
            in_flight: BTreeMap::new(),
            link_due_ms: BTreeMap::new(),
            subject_due_ms: BTreeMap::new(),
            blocked: BTreeSet::new(),
            absent: None,
            incarnations: BTreeMap::new(),
            routes: Vec::new(),
            open: BTreeMap::new(),
            next_id: 0,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub(crate) fn set_now_ms(&self, now_ms: u64) {
        self.lock().now_ms = now_ms;
    }

    /// Sets the minimum latency between two machines.
    pub(crate) fn set_distance_ms(&self, distance_ms: u64) {
        self.lock().distance_ms = distance_ms;
    }

    pub(crate) fn set_conditions(&self, conditions: Conditions) {
        self.lock().conditions = conditions;
    }

    /// Blocks exactly these links from now on.
    pub(crate) fn block(&self, links: BTreeSet<(usize, usize)>) {
        let mut state = self.lock();
        (state.blocked, state.absent) = (links, None);
    }

    /// Makes requests to a machine fail with `NoResponders`, until the blocked links change.
    pub(crate) fn set_absent(&self, machine: usize) {
        self.lock().absent = Some(machine);
    }

    /// Connects a machine that has just started.
    pub(crate) fn begin(&self, incarnation: Incarnation) {
        self.lock()
            .incarnations
            .insert(incarnation.machine, incarnation);
    }

    /// Disconnects a machine, dropping its subscriptions and pending requests.
    pub(crate) fn end(&self, incarnation: Incarnation) {
        let mut state = self.lock();
        state.incarnations.remove(&incarnation.machine);
        let routes = std::mem::take(&mut state.routes);
        let (gone, kept) = routes
            .into_iter()
            .partition(|route| route.incarnation == incarnation);
        state.routes = kept;
        let waited = state
            .open
            .extract_if(.., |_, open| open.incarnation == incarnation);
        let waited: Vec<(u64, Open)> = waited.collect();
        drop(state);
        // Drop without the lock, because this wakes waiting tasks.
        drop::<(Vec<Route>, _)>((gone, waited));
    }

    pub(crate) fn is_live(&self, incarnation: Incarnation) -> bool {
        self.lock().incarnations.get(&incarnation.machine) == Some(&incarnation)
    }

    pub(crate) fn next_id(&self) -> u64 {
        let mut state = self.lock();
        state.next_id += 1;
        state.next_id
    }

    pub(crate) fn listen(&self, route: Route) {
        self.lock().routes.push(route);
    }

    pub(crate) fn unlisten(&self, id: u64) {
        let mut state = self.lock();
        let gone = state.routes.iter().position(|route| route.id == id);
        let gone = gone.map(|at| state.routes.remove(at));
        drop(state);
        drop(gone);
    }

    /// Registers a request. Returns its number, its reply subject and a receiver for the reply.
    pub(crate) fn open_request(
        &self,
        incarnation: Incarnation,
    ) -> (u64, Subject, oneshot::Receiver<BusMessage>) {
        let (answer, answered) = oneshot::channel();
        let id = self.next_id();
        self.lock().open.insert(
            id,
            Open {
                incarnation,
                answer,
            },
        );
        let subject = Subject::new(&format!("{INBOX}{id}")).unwrap();
        (id, subject, answered)
    }

    pub(crate) fn cancel_request(&self, request: u64) {
        let gone = self.lock().open.remove(&request);
        drop(gone);
    }

    /// Sends a message to every subscribed machine.
    pub(crate) fn send(&self, from: Incarnation, message: BusMessage) -> Result<(), BusError> {
        let mut state = self.lock();
        if state.incarnations.get(&from.machine) != Some(&from) {
            return Err(BusError::Closed);
        }
        let mut targets = state.targets(&message.subject);
        targets.retain(|to| *to == from.machine || Some(*to) != state.absent);
        if targets.is_empty() {
            let subject = message.subject;
            return Err(BusError::NoResponders { subject });
        }
        for to in targets {
            state.post(from.machine, to, &message);
        }
        Ok(())
    }

    /// Delivers the packets that have arrived at a machine.
    pub(crate) fn deliver(&self, machine: usize) {
        loop {
            let mut state = self.lock();
            let due = state.due(machine);
            let Some(message) = due else { return };
            if let Some(open) = state.opened(&message.subject) {
                drop(state);
                // The requester may have timed out.
                let _ = open.answer.send(message);
                continue;
            }
            for route in &state.routes {
                if route.incarnation.machine == machine
                    && route.pattern.matches(&message.subject)
                    && route.queue.try_send(message.clone()).is_err()
                {
                    route.drops.add_one();
                }
            }
        }
    }
}

impl State {
    fn targets(&self, subject: &Subject) -> BTreeSet<usize> {
        if let Some(request) = request_of(subject) {
            let open = self.open.get(&request);
            return open
                .map(|open| open.incarnation.machine)
                .into_iter()
                .collect();
        }
        let routes = self.routes.iter();
        let matching = routes.filter(|route| route.pattern.matches(subject));
        matching.map(|route| route.incarnation.machine).collect()
    }

    fn post(&mut self, from: usize, to: usize, message: &BusMessage) {
        let Conditions {
            lost_per_thousand,
            repeated_per_thousand,
            loose_per_thousand,
            delay_ms_max,
        } = self.conditions;
        let subject = message.subject.as_str();
        let digest = digest(&message.payload);
        let link = (from, to);
        let disposition = match from == to {
            _ if self.blocked.contains(&link) => "blocked",
            false if self.occurs(lost_per_thousand) => "lost",
            _ => "sent",
        };
        let trace = self.trace.clone();
        trace.record(format_args!("{disposition} {from}>{to} {subject} {digest}"));
        if disposition != "sent" {
            return;
        }
        if from == to {
            return self.arrive(to, self.now_ms, message.clone());
        }
        let mut due_ms = self.now_ms + self.distance_ms + self.below(delay_ms_max + 1);
        if !self.occurs(loose_per_thousand) {
            let last = self.link_due_ms.entry(link).or_default();
            *last = due_ms.max(*last);
            due_ms = *last;
        }
        if request_of(&message.subject).is_none() {
            let of_subject = (from, to, subject.to_owned());
            let last = self.subject_due_ms.entry(of_subject).or_default();
            *last = due_ms.max(*last);
            due_ms = *last;
        }
        self.arrive(to, due_ms, message.clone());
        if self.occurs(repeated_per_thousand) {
            let again_ms = due_ms + self.below(delay_ms_max + 20);
            self.arrive(to, again_ms, message.clone());
        }
    }

    fn arrive(&mut self, to: usize, due_ms: u64, message: BusMessage) {
        self.sent += 1;
        self.in_flight.insert((due_ms, self.sent), (to, message));
    }

    fn due(&mut self, machine: usize) -> Option<BusMessage> {
        let until = (self.now_ms + 1, 0);
        let mut due = self.in_flight.range(..until);
        let key = due.find(|(_, (to, _))| *to == machine).map(|(key, _)| *key);
        self.in_flight.remove(&key?).map(|(_, message)| message)
    }

    fn opened(&mut self, subject: &Subject) -> Option<Open> {
        self.open.remove(&request_of(subject)?)
    }

    fn occurs(&mut self, per_thousand: u64) -> bool {
        per_thousand > 0 && self.below(1_000) < per_thousand
    }

    fn below(&mut self, end: u64) -> u64 {
        self.random.below(end as usize) as u64
    }
}

fn request_of(subject: &Subject) -> Option<u64> {
    subject.as_str().strip_prefix(INBOX)?.parse().ok()
}
