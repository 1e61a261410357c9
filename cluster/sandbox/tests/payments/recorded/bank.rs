//! An unreliable bank. It forgets a key after 24 hours, answers 409 while its first request is in progress, and rejects
//! it with other parameters. Tokens and signed timestamps expire. It knows nothing of Troupe's rules.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use sandbox::ExternalServices;
use serde_json::{Value, json};
use transport::MessageId;
use vm::{Data, Limits};

use super::super::driver::TimedBank;
use super::super::random::Random;

pub(super) const HOUR_MS: u64 = 60 * 60 * 1000;
const CREDENTIAL_MS: u64 = 5 * 60 * 1000;

#[derive(Default)]
pub(super) struct Account {
    /// The ids of the charges that have not been refunded.
    pub charges: BTreeSet<u64>,
    /// The answer of the last request of each path that was performed.
    pub performed: BTreeMap<String, Value>,
    pub accepted_ms: Vec<u64>,
    /// Whether the bank has refused a request for a reason of its own.
    pub has_refused: bool,
    pub log: Vec<String>,
}

struct Operation {
    accepted_ms: u64,
    path: String,
    body: Value,
    answer: Option<(u16, Value)>,
}

#[derive(Default)]
pub(super) struct Bank {
    random: Random,
    fault_odds: u64,
    pub outage: Range<u64>,
    /// The status during the outage, or `None` if no connection can be made.
    outage_status: Option<u16>,
    pub epoch_ms: u64,
    pub now_ms: u64,
    pub accounts: BTreeMap<u64, Account>,
    intents: BTreeSet<String>,
    operations: BTreeMap<String, Operation>,
    /// The keys of the operations in progress and whom to answer, by due time and number.
    pub pending: BTreeMap<(u64, u64), (String, Option<Dispatch>)>,
    count: u64,
}

pub(super) fn data(value: &Value) -> Data {
    Data::from_json(&value.to_string(), &Limits::default()).unwrap()
}

fn response(request: &Dispatch, (status, body): (u16, Value)) -> RequestEvent {
    let is_http = request.service.name() == "Http";
    let headers = if status == 429 {
        json!({ "retry-after": "3" })
    } else {
        json!({})
    };
    let whole = json!({ "type": "response", "status": status, "headers": headers, "body": body.to_string(), "repeated": request.may_repeat && status >= 400 });
    let answer = Body::from_data(data(if is_http { &whole } else { &body }));
    let is_retryable = vm::is_retryable(status, request.may_repeat);
    if status < 400 || is_http && !is_retryable {
        return RequestEvent::Answer(Some(answer));
    }
    RequestEvent::Error(ServiceError {
        status: Some(status),
        answer: is_http.then_some(answer),
        ..ServiceError::new("E-service-error", "refused", is_retryable)
    })
}

/// Returns the error with which a node reports a request that has no response.
fn no_response(request: &Dispatch, is_sent: bool) -> RequestEvent {
    let error = ServiceError {
        details: (!is_sent).then(|| Body::from_data(data(&json!({ "sent": false })))),
        ..ServiceError::new("E-http-connection", "no response", true)
    };
    RequestEvent::Error(match request.service.name() {
        "Http" => error.with_error_reply("Http", None),
        _ => error,
    })
}

impl Bank {
    pub(super) fn new(seed: u64, epoch_ms: u64) -> Bank {
        let mut random = Random(!seed);
        let start_ms = random.below(6_000);
        Bank {
            fault_odds: random.pick(&[3, 6, 12]),
            outage: start_ms
                ..start_ms + random.pick(&[0, 0, 0, HOUR_MS, 10 * HOUR_MS, 50 * HOUR_MS]),
            outage_status: random.pick(&[None, Some(503), Some(429)]),
            random,
            epoch_ms,
            ..Bank::default()
        }
    }

    pub(super) fn is_working_for(&self, order: u64) -> bool {
        let mut operations = self
            .pending
            .values()
            .filter_map(|(key, _)| self.operations.get(key));
        operations.any(|it| it.body["id"].as_u64().unwrap() / super::generate::IDS == order)
    }

    pub(super) fn drop_connections(&mut self) {
        self.pending.values_mut().for_each(|(_, to)| *to = None);
    }

    /// Answers the requests that need no key, or that have stale credentials.
    fn answer_at_once(&mut self, path: &str, headers: &Value) -> Option<(u16, Value)> {
        let time = |text: &str| text.rsplit('-').next()?.parse::<u64>().ok();
        let issued =
            ["authorization", "x-timestamp"].map(|name| headers[name].as_str().and_then(time));
        let now_ms = self.epoch_ms + self.now_ms;
        if issued
            .into_iter()
            .flatten()
            .any(|at_ms| at_ms + CREDENTIAL_MS < now_ms)
        {
            return Some((401, json!({})));
        }
        Some(match path.split_once("?first=") {
            Some((_, first)) => {
                let first: u64 = first.parse().unwrap();
                let is_unpaid =
                    |id: &u64| self.accounts.get(id).is_none_or(|it| it.charges.is_empty());
                (
                    200,
                    json!(Vec::from_iter((first..first + 3).filter(is_unpaid))),
                )
            }
            None if path == "status" => (200, json!({ "isReady": self.random.one_in(3) })),
            None if path == "token" => (200, json!({ "token": format!("token-{now_ms}") })),
            None => return None,
        })
    }

    fn write(
        &mut self,
        dispatch: &Dispatch,
        key: String,
        (path, body): (String, Value),
        fault: &str,
    ) -> RequestEvent {
        let known = self
            .operations
            .get(&key)
            .filter(|it| it.accepted_ms + 24 * HOUR_MS > self.now_ms);
        if let Some(first) = known {
            let answer = if (&first.path, &first.body) == (&path, &body) {
                first.answer.clone().unwrap_or((409, json!({})))
            } else {
                (400, json!({ "error": "idempotency_error" }))
            };
            return response(dispatch, answer);
        }
        let id = body["id"].as_u64().unwrap();
        self.accounts
            .entry(id)
            .or_default()
            .accepted_ms
            .push(self.now_ms);
        let due_ms = self.now_ms
            + self
                .random
                .below(if fault == "slow" { 20_000 } else { 300 });
        let reply_to = (!matches!(fault, "mute" | "crashed")).then(|| dispatch.clone());
        self.pending
            .insert((due_ms, self.count), (key.clone(), reply_to));
        let operation = Operation {
            accepted_ms: self.now_ms,
            path,
            body,
            answer: None,
        };
        self.operations.insert(key, operation);
        match fault {
            "mute" => no_response(dispatch, true),
            "crashed" => response(dispatch, (500, json!({}))),
            _ => RequestEvent::Working { for_ms: 60_000 },
        }
    }
}

impl TimedBank for Bank {
    fn set_time(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
    }

    fn next_due_ms(&self) -> Option<u64> {
        self.pending.keys().next().map(|(due_ms, _)| *due_ms)
    }

    fn perform_next(&mut self) -> Option<(MessageId, RequestEvent)> {
        let ((_, number), (key, reply_to)) = self.pending.pop_first()?;
        let Some(Operation { path, body, .. }) = self.operations.get(&key) else {
            return reply_to.map(|to| (to.stamp.id, no_response(&to, true)));
        };
        let id = body["id"].as_u64().unwrap();
        let (account, name) = (
            self.accounts.entry(id).or_default(),
            path.rsplit('/').next().unwrap(),
        );
        let intent = path.split('/').nth(1);
        let answer = match name {
            "charges" if intent.is_some_and(|it| !self.intents.contains(it)) => (404, json!({})),
            "charges" if id % 10 == 5 => (402, json!({})),
            "charges" => {
                account.charges.insert(number);
                (200, json!({ "id": id, "charge": number }))
            }
            "refunds" if !account.charges.remove(&body["charge"].as_u64().unwrap()) => {
                (404, json!({}))
            }
            "shipments" if self.random.one_in(6) => (402, json!({})),
            "model" if body["done"] != 3 => {
                (200, json!({ "tool": id + body["done"].as_u64().unwrap() }))
            }
            _ => {
                self.intents.extend(intent.map(str::to_owned));
                (200, json!({}))
            }
        };
        account.has_refused |= answer.0 == 402;
        if answer.0 == 200 {
            account
                .performed
                .insert(format!("{path} {}", body["done"]), answer.1.clone());
        }
        account
            .log
            .push(format!("{} performed {path}: {answer:?}", self.now_ms));
        self.operations.get_mut(&key).unwrap().answer = Some(answer.clone());
        reply_to.map(|to| (to.stamp.id, response(&to, answer)))
    }
}

impl ExternalServices for Bank {
    fn request(&mut self, dispatch: &Dispatch) -> Option<RequestEvent> {
        self.count += 1;
        let message: Value =
            serde_json::from_str(&dispatch.body.data().unwrap().to_json()).unwrap();
        let (path, body) = match message["url"].as_str() {
            Some(url) => {
                let body = serde_json::from_str(message["body"].as_str().unwrap_or("{}"));
                (
                    url.trim_start_matches("http://bank/").to_owned(),
                    body.unwrap(),
                )
            }
            None => ("charges".to_owned(), message["args"][0].clone()),
        };
        let key = match message["headers"]["idempotency-key"].as_str() {
            _ if body["ignoresKeys"] == true => self.count.to_string(),
            Some(key) => key.to_owned(),
            None => MessageId(dispatch.key.0).to_string(),
        };
        let faults = [
            "busy",
            "limited",
            "unreachable",
            "lost",
            "slow",
            "mute",
            "crashed",
        ];
        let fault = match self.outage_status {
            _ if !self.outage.contains(&self.now_ms) => {
                if self.random.one_in(self.fault_odds) {
                    self.random.pick(&faults)
                } else {
                    ""
                }
            }
            Some(503) => "busy",
            Some(_) => "limited",
            None => "unreachable",
        };
        if let Some(id) = body["id"].as_u64() {
            let line = format!("{} {path} {body} {key} {fault}", self.now_ms);
            self.accounts.entry(id).or_default().log.push(line);
        }
        Some(match fault {
            "busy" => response(dispatch, (503, json!({}))),
            "limited" => response(dispatch, (429, json!({}))),
            "unreachable" | "lost" => no_response(dispatch, fault == "lost" || dispatch.may_repeat),
            _ => match self.answer_at_once(&path, &message["headers"]) {
                Some(answer) => response(dispatch, answer),
                None => self.write(dispatch, key, (path, body), fault),
            },
        })
    }
}
