//! Simulated clients that send `add` requests to `Tally` counters through random machines, record each outcome, and
//! check that no read returns older state than an earlier read.
//!
//! A request with an unknown outcome is retried only if it has an idempotency key.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::command::{Command, GatewayHeader, GatewaySequence, Idempotency, SendRequest};
use cluster::outcome::{Outcome, Progress};
use cluster::{codes, shard_of};
use cluster_raft::Groups;
use cluster_raft::errors::ProposeError;
use serde_json::json;
use tests::random::Random;
use tokio::sync::oneshot;
use transport::{GatewayOrigin, HybridTime, MessageId, NodeId, Stamp};

use crate::SHARDS;
use crate::machine::Machine;
use crate::program::{self, TallyState};
use crate::trace::Trace;

pub(crate) const COUNTERS: u64 = 8;
pub(crate) const LEDGERS: u64 = 5;
const ATTEMPT_MS: u64 = 3_000;
/// The number of attempts after which the client abandons a request whose outcome is unknown.
const ATTEMPTS_MAX: u64 = 40;
/// After an attempt with an unknown outcome, the client abandons the request with a probability of one in this number.
const LEFT_UNKNOWN_ONE_IN: usize = 4;

/// The outcome of an `add` request, as the client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Acknowledged,
    Rejected,
    Unknown,
}

#[derive(Clone, Debug)]
pub(crate) struct Add {
    pub(crate) id: u64,
    pub(crate) counter: u64,
    pub(crate) ledger: u64,
    pub(crate) amount: u64,
    /// Whether the message makes the script throw, so that it becomes a dead letter.
    pub(crate) bad: bool,
    delay_ms: u64,
    /// Whether the message is addressed to the worker name alone, so that the cluster must route it to an instance.
    bare: bool,
    /// Whether the request has an idempotency key, which allows retries after an unknown outcome.
    keyed: bool,
    pub(crate) verdict: Verdict,
}

/// The newest step number and request ids read from each counter. No later read may return older state.
#[derive(Default)]
pub(crate) struct LatestReads(BTreeMap<u64, (u64, Vec<u64>)>);

type Response = Result<Vec<Outcome>, ProposeError>;
pub(crate) type Seen = Option<(u64, TallyState)>;

enum Activity {
    Idle(u64),
    Try {
        until_ms: u64,
        response: oneshot::Receiver<Response>,
    },
    Read {
        until_ms: u64,
        counter: u64,
        /// The lowest step number that the read may return, and the request ids that its list must start with.
        least: (u64, Vec<u64>),
        /// The id of a request that was processed before the read started, so the read must include it.
        added: Option<u64>,
        seen: oneshot::Receiver<Seen>,
    },
}

pub(crate) struct Client {
    number: u64,
    random: Random,
    trace: Trace,
    activity: Activity,
    current: Option<(Add, u64)>,
    /// The machine for the next attempt, if it is not random.
    gateway: Option<usize>,
    /// The number of `add` requests that the client has yet to start.
    pub(crate) left: u64,
    pub(crate) finished: Vec<Add>,
    pub(crate) reads: u64,
}

impl Client {
    pub(crate) fn new(number: u64, random: Random, trace: Trace) -> Self {
        Self {
            number,
            random,
            trace,
            activity: Activity::Idle(0),
            current: None,
            gateway: None,
            left: 0,
            finished: Vec::new(),
            reads: 0,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.left == 0 && self.current.is_none() && matches!(self.activity, Activity::Idle(_))
    }

    /// Makes an idle client send one request through `gateway`, for which `counter` notifies `ledger` at once.
    pub(crate) fn add_through(&mut self, gateway: usize, counter: u64, ledger: u64) {
        let add = Add {
            counter,
            ledger,
            bad: false,
            delay_ms: 0,
            bare: false,
            ..self.make()
        };
        (self.current, self.gateway) = (Some((add, 0)), Some(gateway));
    }

    pub(crate) fn step(&mut self, now_ms: u64, machines: &mut [Machine], known: &mut LatestReads) {
        match &mut self.activity {
            Activity::Idle(until_ms) if *until_ms > now_ms => {}
            Activity::Idle(_) => self.attempt(now_ms, machines),
            Activity::Try { until_ms, response } => {
                let response = match response.try_recv() {
                    Ok(response) => Some(response),
                    Err(oneshot::error::TryRecvError::Empty) if *until_ms > now_ms => return,
                    Err(_) => None,
                };
                self.on_response(now_ms, response.as_ref(), machines, known);
            }
            Activity::Read {
                until_ms,
                counter,
                least,
                added,
                seen,
            } => {
                let seen = match seen.try_recv() {
                    Ok(seen) => seen,
                    Err(oneshot::error::TryRecvError::Empty) if *until_ms > now_ms => return,
                    Err(_) => None,
                };
                if let Some(seen) = seen {
                    self.reads += 1;
                    known.take(*counter, least, *added, seen);
                }
                self.pause(now_ms);
            }
        }
    }

    fn pause(&mut self, now_ms: u64) {
        let pause_ms = self.random.below(60) as u64;
        self.activity = Activity::Idle(now_ms + pause_ms);
    }

    /// Sends the next `add` request, or retries the current one.
    fn attempt(&mut self, now_ms: u64, machines: &mut [Machine]) {
        if self.current.is_none() {
            if self.left == 0 {
                return;
            }
            self.left -= 1;
            let add = self.make();
            self.current = Some((add, 0));
        }
        let Some(at) = self.gateway.take().or_else(|| self.choose(machines)) else {
            return self.pause(now_ms);
        };
        let Some((add, attempts)) = &mut self.current else {
            return;
        };
        *attempts += 1;
        let response = send(add, &mut machines[at], now_ms);
        let (client, id) = (self.number, add.id);
        self.trace
            .record(format_args!("client {client} adds {id} at {at}"));
        self.activity = Activity::Try {
            until_ms: now_ms + ATTEMPT_MS,
            response,
        };
    }

    fn make(&mut self) -> Add {
        let random = &mut self.random;
        Add {
            id: self.number * 1_000 + self.finished.len() as u64,
            counter: random.below(COUNTERS as usize) as u64,
            ledger: random.below(LEDGERS as usize) as u64,
            amount: 1 + random.below(1_000) as u64,
            bad: random.below(25) == 0,
            delay_ms: match random.below(5) {
                0 => 1 + random.below(800) as u64,
                _ => 0,
            },
            bare: random.below(3) == 0,
            keyed: random.below(3) > 0,
            verdict: Verdict::Rejected,
        }
    }

    /// Picks a machine whose node is running.
    fn choose(&mut self, machines: &[Machine]) -> Option<usize> {
        let up = |machine: &&Machine| machine.groups().is_some();
        let up: Vec<usize> = machines
            .iter()
            .filter(up)
            .map(|machine| machine.number)
            .collect();
        if up.is_empty() {
            None
        } else {
            Some(up[self.random.below(up.len())])
        }
    }

    fn on_response(
        &mut self,
        now_ms: u64,
        response: Option<&Response>,
        machines: &[Machine],
        known: &LatestReads,
    ) {
        let (mut add, attempts) = self.current.take().expect("an add is in progress");
        let is_applied = update_verdict(&mut add, response);
        let left = add.verdict == Verdict::Unknown
            && (!add.keyed
                || attempts >= ATTEMPTS_MAX
                || self.random.below(LEFT_UNKNOWN_ONE_IN) == 0);
        self.trace.record(format_args!(
            "client {} of {}: {:?} {is_applied}",
            self.number, add.id, add.verdict
        ));
        if add.verdict != Verdict::Acknowledged && !left {
            self.current = Some((add, attempts));
            return self.pause(now_ms);
        }
        let (counter, id) = (add.counter, add.id);
        self.finished.push(add);
        match self.choose(machines) {
            Some(at) if self.random.below(3) == 0 => {
                let seen = read(&machines[at], counter);
                self.activity = Activity::Read {
                    until_ms: now_ms + ATTEMPT_MS,
                    counter,
                    least: known.of(counter),
                    added: is_applied.then_some(id),
                    seen,
                };
            }
            _ => self.pause(now_ms),
        }
    }
}

/// Updates the request's verdict from a response. Returns true if the counter has processed it successfully.
fn update_verdict(add: &mut Add, response: Option<&Response>) -> bool {
    match response {
        Some(Ok(outcomes)) => match outcomes.first() {
            Some(Outcome::Accepted(receipt)) => {
                add.verdict = Verdict::Acknowledged;
                !add.bad && matches!(receipt.progress, Progress::Applied { .. })
            }
            Some(Outcome::Rejected(rejection)) if rejection.code == codes::OUTCOME_UNKNOWN => {
                add.verdict = Verdict::Unknown;
                false
            }
            other => panic!("unexpected outcome of an add: {other:?}"),
        },
        // This attempt had no effect, but an earlier one may have.
        Some(Err(error)) if error.is_unsent() => false,
        Some(Err(_)) | None => {
            add.verdict = Verdict::Unknown;
            false
        }
    }
}

/// Submits an `add` request to its shard, as the machine's HTTP gateway would.
fn send(add: &Add, machine: &mut Machine, now_ms: u64) -> oneshot::Receiver<Response> {
    let (sender, response) = oneshot::channel();
    let groups = machine.groups().expect("the chosen machine is running");
    let incarnation = machine
        .incarnation
        .as_mut()
        .expect("running groups have an incarnation");
    incarnation.next_sequence += 1;
    let command = command(add, &groups, incarnation.next_sequence, now_ms);
    let to = target(add);
    incarnation.runtime.spawn(async move {
        let shard = shard_of(&to, SHARDS);
        let done = groups.submit(shard, vec![command], Duration::from_millis(ATTEMPT_MS));
        // The client may have timed out.
        let _ = sender.send(done.await);
    });
    response
}

fn target(add: &Add) -> transport::Address {
    if add.bare {
        program::address("Tally")
    } else {
        program::address(&format!("Tally/c{}", add.counter))
    }
}

fn command(add: &Add, groups: &Arc<Groups>, sequence: u64, now_ms: u64) -> Command {
    let origin = GatewaySequence {
        node: NodeId(groups.local()),
        incarnation: groups.incarnation(),
        sequence,
    };
    let id = MessageId::root(&GatewayOrigin {
        cluster: groups
            .cluster()
            .expect("a node that started has its cluster"),
        node: origin.node,
        node_incarnation: origin.incarnation,
        sequence,
    });
    let message = json!({
        "type": "add",
        "counter": format!("c{}", add.counter),
        "ledger": format!("l{}", add.ledger),
        "id": add.id,
        "amount": add.amount,
        "ms": add.delay_ms,
        "bad": add.bad,
    });
    let key = format!("add-{}", add.id);
    Command::Send(SendRequest {
        gateway: GatewayHeader {
            origin,
            stamp: Stamp::root(id, HybridTime::new(now_ms, 0), None),
            idempotency: add.keyed.then(|| Idempotency {
                digest: *blake3::hash(key.as_bytes()).as_bytes(),
                key,
            }),
        },
        to: target(add),
        from: None,
        body: program::body(&message),
    })
}

/// Starts a linearisable read of a counter through `machine`.
pub(crate) fn read(machine: &Machine, counter: u64) -> oneshot::Receiver<Seen> {
    let (sender, seen) = oneshot::channel();
    let groups = machine.groups().expect("the chosen machine is running");
    let incarnation = machine
        .incarnation
        .as_ref()
        .expect("running groups have an incarnation");
    incarnation.runtime.spawn(async move {
        let address = program::address(&format!("Tally/c{counter}"));
        let reader = groups.read(shard_of(&address, SHARDS), true).await;
        let seen = reader.ok().map(|reader| {
            let kept = program::kept(&*reader, &address);
            kept.map_or_else(Default::default, |(view, kept)| (view.step, kept))
        });
        let _ = sender.send(seen);
    });
    seen
}

impl LatestReads {
    /// Returns the newest state that was read from a counter.
    pub(crate) fn of(&self, counter: u64) -> (u64, Vec<u64>) {
        self.0.get(&counter).cloned().unwrap_or_default()
    }

    pub(crate) fn take(
        &mut self,
        counter: u64,
        least: &(u64, Vec<u64>),
        added: Option<u64>,
        seen: (u64, TallyState),
    ) {
        let (step, kept) = seen;
        assert!(
            step >= least.0 && kept.ids.starts_with(&least.1),
            "tally {counter} went back: {least:?} was read, and then {step} {kept:?}"
        );
        if let Some(id) = added {
            assert!(
                kept.ids.contains(&id),
                "add {id} was acknowledged after its turn and then not read: {kept:?}"
            );
        }
        let known = self.0.entry(counter).or_default();
        if step > known.0 {
            *known = (step, kept.ids);
        }
    }
}
