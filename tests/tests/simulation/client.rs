//! Clients that transfer money between accounts and record each outcome.
//!
//! A client has one request at a time. Its gateway retries it under the same sequence number. With an idempotency key,
//! the client may also retry through other gateways.

use cluster::Command;
use cluster::command::{GatewayHeader, GatewaySequence, Idempotency, SendRequest};
use cluster::engine::model::Do;
use cluster::message::Body;
use cluster::outcome::Outcome;
use transport::{Address, GatewayOrigin, HybridTime, MessageId, Namespace, Stamp};

use crate::simulation::random::Random;
use crate::simulation::{CLUSTER, SHARDS, scripts};

pub(crate) const ACCOUNTS: u64 = 6;

/// The workers that take the transfers of seeds without workflows. Half of the transfers go to the model worker.
pub(crate) const EARLIER_WORKERS: [&str; 6] = [
    scripts::TILL,
    "AsyncTill",
    "ClassTill",
    "Counter",
    "Counter",
    "Counter",
];

/// The tag suffix of a transfer whose credit is addressed to the worker name, without an instance key.
pub(crate) const BARE: char = 'b';

/// The outcome of a transfer, as the client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Done,
    /// The transfer was rejected, so it must not have been applied.
    Rejected,
    /// The request timed out.
    Unknown,
}

#[derive(Clone, Debug)]
pub(crate) struct Transfer {
    pub(crate) tag: String,
    pub(crate) to: Address,
    pub(crate) body: Body,
    pub(crate) with_key: bool,
}

pub(crate) struct Client {
    pub(crate) number: usize,
    pub(crate) gateway: usize,
    pub(crate) left: u64,
    pub(crate) current: Option<Request>,
    pub(crate) finished: Vec<(Transfer, Verdict)>,
    made: u64,
    /// The workers between whose instances it transfers.
    workers: &'static [&'static str],
}

pub(crate) struct Request {
    pub(crate) transfer: Transfer,
    pub(crate) command: Command,
    pub(crate) request: MessageId,
    pub(crate) deadline_ms: u64,
    pub(crate) retry_ms: u64,
    /// How many more gateways the client may try. Only transfers with an idempotency key are retried this way.
    gateways_left: u64,
}

/// A gateway's restart count (`incarnation`) and its request sequence number, which resets on each restart.
#[derive(Clone, Debug)]
pub(crate) struct Gateway {
    pub(crate) incarnation: u32,
    pub(crate) sequence: u64,
}

pub(crate) fn account(number: u64) -> String {
    format!("a{number}")
}

impl Client {
    pub(crate) fn new(number: usize, transfers: u64, workers: &'static [&'static str]) -> Client {
        Client {
            number,
            gateway: number % crate::simulation::NODES,
            left: transfers,
            current: None,
            finished: Vec::new(),
            made: 0,
            workers,
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.left == 0 && self.current.is_none()
    }

    /// Starts the next transfer.
    pub(crate) fn begin(&mut self, random: &mut Random, gateways: &mut [Gateway], now_ms: u64) {
        self.left -= 1;
        self.made += 1;
        let transfer = transfer(
            random,
            self.workers,
            format!("c{}-{}", self.number, self.made),
        );
        self.gateway = random.below(crate::simulation::NODES as u64) as usize;
        self.send(transfer, 2, random, gateways, now_ms);
    }

    fn send(
        &mut self,
        transfer: Transfer,
        gateways_left: u64,
        random: &mut Random,
        gateways: &mut [Gateway],
        now_ms: u64,
    ) {
        let header = header(&mut gateways[self.gateway], self.gateway, &transfer, now_ms);
        // The id derives from gateway, incarnation and sequence, so responses to different requests cannot be confused.
        let request = header.stamp.id;
        let command = Command::Send(SendRequest {
            gateway: header,
            to: transfer.to.clone(),
            from: None,
            body: transfer.body.clone(),
        });
        self.current = Some(Request {
            transfer,
            command,
            request,
            deadline_ms: now_ms + 500 + random.below(3000),
            retry_ms: now_ms,
            gateways_left,
        });
    }

    /// Handles a response, ignoring late ones for earlier requests.
    pub(crate) fn on_response(&mut self, request: MessageId, outcome: Option<Outcome>) {
        let Some(current) = &self.current else { return };
        if current.request != request {
            return;
        }
        match outcome {
            // The node is not the leader; keep retrying.
            None => {}
            Some(Outcome::Accepted(_)) => self.finish(Verdict::Done),
            Some(Outcome::Rejected(rejection))
                if rejection.code == cluster::codes::OUTCOME_UNKNOWN =>
            {
                self.finish(Verdict::Unknown);
            }
            Some(Outcome::Rejected(_)) => self.finish(Verdict::Rejected),
            Some(other) => panic!("unexpected outcome of a request: {other:?}"),
        }
    }

    /// Abandons the current attempt. With an idempotency key, retries through the next gateway.
    pub(crate) fn abandon(&mut self, random: &mut Random, gateways: &mut [Gateway], now_ms: u64) {
        let Some(current) = self.current.take() else {
            return;
        };
        if current.transfer.with_key && current.gateways_left > 0 {
            self.gateway = (self.gateway + 1) % crate::simulation::NODES;
            self.send(
                current.transfer,
                current.gateways_left - 1,
                random,
                gateways,
                now_ms,
            );
        } else {
            self.finished.push((current.transfer, Verdict::Unknown));
        }
    }

    fn finish(&mut self, verdict: Verdict) {
        if let Some(current) = self.current.take() {
            // With an idempotency key, an earlier attempt may have been applied although the last one was rejected.
            let unsure = current.transfer.with_key && current.gateways_left < 2;
            let verdict = match verdict {
                Verdict::Rejected if unsure => Verdict::Unknown,
                verdict => verdict,
            };
            self.finished.push((current.transfer, verdict));
        }
    }
}

pub(crate) fn header(
    gateway: &mut Gateway,
    node: usize,
    transfer: &Transfer,
    now_ms: u64,
) -> GatewayHeader {
    gateway.sequence += 1;
    let origin = GatewaySequence {
        node: crate::simulation::node_id(node),
        incarnation: transport::Incarnation(gateway.incarnation),
        sequence: gateway.sequence,
    };
    let id = MessageId::root(&GatewayOrigin {
        cluster: CLUSTER,
        node: origin.node,
        node_incarnation: origin.incarnation,
        sequence: origin.sequence,
    });
    let idempotency = transfer.with_key.then(|| Idempotency {
        key: transfer.tag.clone(),
        digest: *blake3::hash(transfer.tag.as_bytes()).as_bytes(),
    });
    GatewayHeader {
        origin,
        stamp: Stamp::root(id, HybridTime::new(now_ms, 0), None),
        idempotency,
    }
}

/// Generates a transfer, which subtracts from one account and adds to another.
fn transfer(random: &mut Random, workers: &[&str], mut tag: String) -> Transfer {
    let (from, to) = (
        account(random.below(ACCOUNTS)),
        account(random.below(ACCOUNTS)),
    );
    let target = match random.below(3) {
        0 => None,
        _ => Some(to.clone()),
    };
    if target.is_none() {
        tag.push(BARE);
    }
    let worker = random.pick(workers);
    let text = match random.below(3) {
        0 => worker.to_owned(),
        _ => format!("{worker}/{from}"),
    };
    let body = match worker {
        "Counter" => Do::body(&steps(random, (&from, &to, target), &tag)),
        _ => scripts::payment(random, &from, &to, &tag, target.is_none()),
    };
    Transfer {
        tag,
        to: Address::parse(Namespace::default(), &text).unwrap(),
        body,
        with_key: random.percent(40),
    }
}

/// Generates the instructions of a transfer between model workers, sometimes adding a failure, delay or other action.
fn steps(random: &mut Random, accounts: (&str, &str, Option<String>), tag: &str) -> Vec<Do> {
    let (from, to, target) = accounts;
    let key = |key: &str| Do::Key(key.to_owned());
    let amount = 1 + random.below(100) as i64;
    let arrive = vec![key(to), key(&format!("{tag}>")), Do::Add(amount)];
    let pass = Do::Send("Counter".to_owned(), target, arrive);
    let mut body = vec![key(from), key(tag), Do::Add(-amount)];
    match random.below(12) {
        0 => body.extend([pass, Do::Trap]),
        1 => body.push(Do::Delay(random.below(300), vec![pass])),
        2 => body.extend([Do::Send("Mail".to_owned(), None, vec![]), pass]),
        3 => body.extend([Do::Spawn(false, vec![key(&format!("{tag}+")), pass])]),
        4 => body.extend([pass, Do::Work(random.below(4000))]),
        _ => body.push(pass),
    }
    body
}

pub(crate) fn home(address: &Address) -> u32 {
    cluster::shard_of(address, SHARDS).0
}
