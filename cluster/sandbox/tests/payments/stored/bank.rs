//! An unreliable bank that deduplicates as Stripe does: it replays the stored result of a key, answers 409 while the
//! first request is in progress, and refuses another request under a used key. It knows nothing of Troupe's rules.

use std::collections::{BTreeMap, BTreeSet};

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use sandbox::ExternalServices;
use transport::MessageId;
use vm::Data;

use crate::payments::driver::TimedBank;
use crate::payments::random::Random;

/// The money that has moved for one payment id.
#[derive(Clone, Debug, Default)]
pub(crate) struct Account {
    pub charges: u32,
    pub refunds: u32,
    /// The keys of all charge requests, including those that failed.
    pub keys: BTreeSet<String>,
    /// When each charge and each refund was accepted.
    pub accepted: Vec<(u64, bool)>,
    pub log: Vec<String>,
}

/// A request that the bank has accepted.
struct Operation {
    request: String,
    /// `None` while it is in progress.
    status: Option<u16>,
}

pub(crate) struct Pending {
    key: String,
    /// `None` if the reply gets lost.
    reply_to: Option<Dispatch>,
}

pub(crate) struct Bank {
    random: Random,
    /// One in this many requests meets a fault.
    fault_odds: u64,
    pub now_ms: u64,
    pub accounts: BTreeMap<u64, Account>,
    operations: BTreeMap<String, Operation>,
    /// By due time and number.
    pub pending: BTreeMap<(u64, usize), Pending>,
}

/// Splits `"charge 7 …"` into the operation and the payment id.
fn parse(request: &str) -> (&str, u64) {
    let mut words = request.split(' ');
    (
        words.next().unwrap(),
        words.next().unwrap().parse().unwrap(),
    )
}

fn response(request: &Dispatch, status: u16) -> RequestEvent {
    let text = if status == 400 {
        "idempotency_error"
    } else {
        ""
    };
    let fields = [
        ("status", Data::Number(status.into())),
        ("body", Data::text(text)),
    ];
    let body = Body::from_data(Data::object_from(fields).unwrap());
    if status < 400 {
        return RequestEvent::Answer(Some(body));
    }
    RequestEvent::Error(ServiceError {
        status: Some(status),
        answer: (request.service.name() == "Http").then(|| body.clone()),
        details: Some(body),
        ..ServiceError::new(
            "E-service-error",
            "refused",
            vm::is_retryable(status, request.may_repeat),
        )
    })
}

impl Bank {
    pub(crate) fn new(seed: u64) -> Bank {
        let mut random = Random(!seed);
        Bank {
            fault_odds: random.pick(&[2, 4, 8]),
            random,
            now_ms: 0,
            accounts: BTreeMap::new(),
            operations: BTreeMap::new(),
            pending: BTreeMap::new(),
        }
    }

    pub(crate) fn drop_connections(&mut self) {
        self.pending
            .values_mut()
            .for_each(|pending| pending.reply_to = None);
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
        let (_, pending) = self.pending.pop_first()?;
        let operation = self.operations.get_mut(&pending.key).unwrap();
        let (name, id) = parse(&operation.request);
        let account = self.accounts.entry(id).or_default();
        let mut status = 200;
        match name {
            "charge" | "ship" if self.random.one_in(10) => status = 402,
            "charge" => account.charges += 1,
            "refund" if self.random.one_in(50) => status = 402,
            // A refund that overtakes its charge finds nothing to refund.
            "refund" if account.refunds < account.charges => account.refunds += 1,
            _ => {}
        }
        operation.status = Some(status);
        account.log.push(format!(
            "{} performed {name} {}: {status}",
            self.now_ms, pending.key
        ));
        pending
            .reply_to
            .map(|to| (to.stamp.id, response(&to, status)))
    }
}

impl ExternalServices for Bank {
    fn request(&mut self, dispatch: &Dispatch) -> Option<RequestEvent> {
        let message = dispatch.body.data().unwrap();
        let text = |value: &Data| value.as_text().unwrap().to_string();
        let request = text(message.property("body").unwrap());
        let header = message
            .property("headers")
            .and_then(|headers| headers.property("idempotency-key"));
        let key = header.map_or_else(|| MessageId(dispatch.key.0).to_string(), text);
        let (name, id) = parse(&request);
        if name == "status" {
            return Some(response(dispatch, self.random.pick(&[200, 202])));
        }
        let fault = self.random.one_in(self.fault_odds).then(|| {
            self.random
                .pick(&["busy", "lost", "slow", "stalled", "mute", "crashed"])
        });
        let account = self.accounts.entry(id).or_default();
        account.log.push(format!(
            "{} {request} {key} {}",
            self.now_ms,
            fault.unwrap_or_default()
        ));
        if name == "charge" {
            account.keys.insert(key.clone());
        }
        let status = match (fault, self.operations.get(&key)) {
            (Some("lost"), _) => return None,
            (Some("busy"), _) => 503,
            (_, Some(first)) if first.request != request => 400,
            (_, Some(first)) => first.status.unwrap_or(409),
            (_, None) => {
                let delay_ms = self.random.below(match fault {
                    Some("slow") => 3_000,
                    Some("stalled") => 20_000,
                    _ => 300,
                });
                if name != "ship" {
                    account.accepted.push((self.now_ms, name == "refund"));
                }
                let reply_to =
                    (!matches!(fault, Some("mute" | "crashed"))).then(|| dispatch.clone());
                self.operations.insert(
                    key.clone(),
                    Operation {
                        request,
                        status: None,
                    },
                );
                self.pending.insert(
                    (self.now_ms + delay_ms, self.operations.len()),
                    Pending { key, reply_to },
                );
                return (fault == Some("crashed")).then(|| response(dispatch, 500));
            }
        };
        Some(response(dispatch, status))
    }
}
