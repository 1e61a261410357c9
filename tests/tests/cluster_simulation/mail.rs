//! Checks that a leader does not send a queued HTTP request after the script has cancelled the call.
//!
//! In each round, a `Mailer` worker starts more calls than the leader can send before a timer cancels the round. The
//! run fails if the mock server first receives a request after its round has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cluster::command::{Command, GatewayHeader, GatewaySequence, StartRequest};
use cluster::{query, shard_of};
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use futures::future::BoxFuture;
use transport::{Address, HybridTime, Incarnation, MessageId, NodeId, ShardId, Stamp};

use crate::SHARDS;
use crate::machine::Machine;
use crate::program::{address, body};
use crate::trace::Trace;

/// The `Mailer` worker. It writes one value to its outbox at the end of each round.
pub(crate) const SCRIPT: &str = r#"
export const Mailer = act((self, { config, outbox }) => sequence([
  forEach(readState(config, () => [...Array(7).keys()]), round => sequence([
    race([
      forEach(readState(config, () => [...Array(9).keys()]),
        letter => call(Http, { url: "http://mail/", method: "POST", body: [config, round, letter] }), { concurrency: 9 }),
      delay(900),
    ]),
    send(outbox, round),
  ])),
  waitFor(m => m.never),
]));
"#;
const ROUNDS: u64 = 7;
const LETTERS: u64 = 9;
const MAILERS: u64 = 2;
const RESPONSE_MS: u64 = 350;
/// The interval between polls of the replicas for ended rounds.
const SAMPLE_EVERY_MS: u64 = 20;
/// Another replica may apply a cancellation between the leader's last check and its sending the request. A cancellation
/// seen only on other machines therefore counts only after this grace period.
const GRACE_MS: u64 = 1_000;

/// The number of a `Mailer` instance and the number of one of its rounds.
type Round = (u64, u64);

#[derive(Default)]
struct Ledger {
    received: BTreeSet<(Round, u64)>,
    /// When a replica was first seen to have applied the end of a round.
    ended_ms: BTreeMap<Round, u64>,
    /// Pairs of a machine and a round whose end that machine has applied.
    applied: BTreeSet<(usize, Round)>,
    /// When each machine was last paused or down.
    asleep_ms: BTreeMap<usize, u64>,
    violations: Vec<String>,
}

/// The mock HTTP server, with a record of the rounds known to have ended.
#[derive(Clone)]
pub(crate) struct Mail {
    ledger: Arc<Mutex<Ledger>>,
    trace: Trace,
}

impl Mail {
    pub(crate) fn new(trace: Trace) -> Self {
        let ledger = Arc::default();
        Self { ledger, trace }
    }

    pub(crate) fn client(&self, machine: usize) -> Arc<dyn HttpClient> {
        let mail = self.clone();
        Arc::new(Client { mail, machine })
    }

    /// Returns the commands that start the `Mailer` instances that belong to `shard`.
    pub(crate) fn starts(shard: ShardId) -> Vec<Command> {
        let here = (0..MAILERS).filter(|number| shard_of(&mailer(*number), SHARDS) == shard);
        let start = |number: u64| {
            let id = MessageId([number as u8 + 1; 16]);
            let origin = GatewaySequence {
                node: NodeId(u64::MAX),
                incarnation: Incarnation(1),
                sequence: number + 1,
            };
            Command::Start(StartRequest {
                gateway: GatewayHeader {
                    origin,
                    stamp: Stamp::root(id, HybridTime::new(0, 0), None),
                    idempotency: None,
                },
                to: mailer(number),
                config: Some(body(&number.into())),
                message: None,
            })
        };
        here.map(start).collect()
    }

    pub(crate) fn step(&self, now_ms: u64, machines: &[Machine]) {
        let mut ledger = self.ledger.lock().unwrap();
        assert!(ledger.violations.is_empty(), "{:?}", ledger.violations);
        for machine in machines {
            if !machine.is_awake() {
                ledger.asleep_ms.insert(machine.number, now_ms);
            } else if now_ms.is_multiple_of(SAMPLE_EVERY_MS) {
                (0..MAILERS).for_each(|number| self.sample(machine, number));
            }
        }
    }

    /// Whether all rounds have ended.
    pub(crate) fn is_done(&self) -> bool {
        self.ledger.lock().unwrap().ended_ms.len() as u64 == MAILERS * ROUNDS
    }

    /// Checks that the run covered both cases: some requests were sent, and some were cancelled while queued.
    pub(crate) fn check(&self) {
        let received = self.ledger.lock().unwrap().received.len() as u64;
        assert!(
            (1..MAILERS * ROUNDS * LETTERS).contains(&received),
            "{received}"
        );
    }

    fn sample(&self, machine: &Machine, number: u64) {
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return;
        };
        let (mail, machine) = (self.clone(), machine.number);
        incarnation.runtime.spawn(async move {
            let mailer = mailer(number);
            let reader = groups.read(shard_of(&mailer, SHARDS), false).await.ok()?;
            let view = query::instance(&*reader, &mailer).ok()??;
            let mut ledger = mail.ledger.lock().unwrap();
            for round in (0..view.emitted).map(|round| (number, round)) {
                ledger.ended_ms.entry(round).or_insert(mail.trace.now_ms());
                ledger.applied.insert((machine, round));
            }
            Some(())
        });
    }

    fn receive(&self, machine: usize, round: Round, letter: u64) {
        self.trace
            .record(format_args!("mail {machine} {round:?} {letter}"));
        let mut ledger = self.ledger.lock().unwrap();
        let is_first = ledger.received.insert((round, letter));
        let asleep_ms = ledger.asleep_ms.get(&machine).copied().unwrap_or(0);
        let is_overdue = |ended_ms: &u64| self.trace.now_ms() > asleep_ms.max(*ended_ms) + GRACE_MS;
        let has_ended = ledger.applied.contains(&(machine, round))
            || ledger.ended_ms.get(&round).is_some_and(is_overdue);
        if is_first && has_ended {
            ledger.violations.push(format!(
                "machine {machine} sent letter {letter} of {round:?} after its call had ended"
            ));
        }
    }
}

fn mailer(number: u64) -> Address {
    address(&format!("Mailer/m{number}"))
}

struct Client {
    mail: Mail,
    machine: usize,
}

impl HttpClient for Client {
    fn public_url(&self) -> &str {
        "http://127.0.0.1"
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let [mailer, round, letter]: [u64; 3] = serde_json::from_slice(&request.body).unwrap();
            self.mail.receive(self.machine, (mailer, round), letter);
            tokio::time::sleep(Duration::from_millis(RESPONSE_MS)).await;
            Ok(HttpResponse {
                status_text: None,
                follows_write: false,
                status: 200,
                url: request.url,
                headers: Vec::new(),
                body: Bytes::new(),
            })
        })
    }
}
