//! The bank that the demo's sagas call. Its ledger is outside the cluster, so it shows what they really did.
//!
//! Like a payment provider, it recognizes a repeated request only by its idempotency key. A request that Troupe resent
//! with another key would therefore be in the ledger twice.

use std::collections::BTreeMap;

use serde_json::json;

use super::service::{Request, Response};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Charge,
    Refund,
}

/// A movement of money. Its id is its position in the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub booking: String,
    pub operation: Operation,
    pub cents: u64,
}

#[derive(Default)]
pub(super) struct Bank {
    ledger: Vec<Entry>,
    ids_by_key: BTreeMap<String, usize>,
    /// The entries that the bank performs without replying.
    withheld: Vec<Entry>,
    repeated_requests: usize,
}

impl Bank {
    /// Creates a bank that does not reply to the requests for these entries until [`Bank::resume_replies`].
    pub(super) fn withholding(withheld: Vec<Entry>) -> Bank {
        Bank {
            withheld,
            ..Bank::default()
        }
    }

    /// Replies to all later requests. The withheld replies stay lost, so their requests must be sent again.
    pub(super) fn resume_replies(&mut self) {
        self.withheld.clear();
    }

    /// Returns the number of entries that have been performed, and whose replies are being withheld.
    pub(super) fn unanswered(&self) -> usize {
        self.withheld
            .iter()
            .filter(|entry| self.ledger.contains(entry))
            .count()
    }

    pub(super) fn repeated_requests(&self) -> usize {
        self.repeated_requests
    }

    pub(super) fn count(&self, operation: Operation) -> usize {
        self.ledger
            .iter()
            .filter(|entry| entry.operation == operation)
            .count()
    }

    pub(super) fn handle(&mut self, request: &Request) -> Response {
        match self.perform_once(request) {
            Some(id) if self.withheld.contains(&self.ledger[id]) => Response::Lost,
            Some(id) => Response::Result(json!({ "id": id })),
            None => Response::Error(400, "expected a charge, or the refund of one"),
        }
    }

    /// Returns the id of the request's entry, or `None` if the request is invalid.
    fn perform_once(&mut self, request: &Request) -> Option<usize> {
        if let Some(&id) = self.ids_by_key.get(&request.idempotency_key) {
            self.repeated_requests += 1;
            return Some(id);
        }
        let argument = &request.args[0];
        let entry = match request.method.as_str() {
            "charge" => Entry {
                booking: argument["booking"].as_str()?.to_owned(),
                operation: Operation::Charge,
                cents: argument["cents"].as_u64()?,
            },
            "refund" => Entry {
                operation: Operation::Refund,
                ..self.ledger.get(argument.as_u64()? as usize)?.clone()
            },
            _ => return None,
        };
        let id = self.ledger.len();
        self.ledger.push(entry);
        self.ids_by_key.insert(request.idempotency_key.clone(), id);
        Some(id)
    }

    /// Describes each expected entry that the ledger lacks, and each entry that it has beyond them.
    pub(super) fn audit(&self, expected: &[Entry]) -> Vec<String> {
        let mut unmatched = self.ledger.clone();
        let mut problems = Vec::new();
        for entry in expected {
            if let Some(index) = unmatched.iter().position(|other| other == entry) {
                unmatched.remove(index);
            } else {
                problems.push(format!("missing {entry}"));
            }
        }
        problems.extend(unmatched.iter().map(|entry| format!("extra {entry}")));
        problems
    }
}

impl std::fmt::Display for Entry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let operation = match self.operation {
            Operation::Charge => "charge",
            Operation::Refund => "refund",
        };
        write!(
            formatter,
            "{operation} of {} for {}",
            self.cents, self.booking
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(booking: &str, operation: Operation) -> Entry {
        Entry {
            booking: booking.to_owned(),
            operation,
            cents: 500,
        }
    }

    fn charge(key: &str, booking: &str, cents: u64) -> Request {
        Request {
            method: "charge".to_owned(),
            args: json!([{ "booking": booking, "cents": cents }]),
            idempotency_key: key.to_owned(),
        }
    }

    fn refund(key: &str, id: u64) -> Request {
        Request {
            method: "refund".to_owned(),
            args: json!([id]),
            idempotency_key: key.to_owned(),
        }
    }

    /// Charges the booking `undone`, performs the requests, and expects a refund for it and a charge for `kept`.
    fn audit(requests: &[Request]) -> Vec<String> {
        let mut bank = Bank::default();
        bank.handle(&charge("first", "undone", 500));
        for request in requests {
            bank.handle(request);
        }
        bank.audit(&[
            entry("undone", Operation::Charge),
            entry("undone", Operation::Refund),
            entry("kept", Operation::Charge),
        ])
    }

    #[test]
    fn requests_repeated_with_their_keys_pass_the_audit() {
        let problems = audit(&[
            charge("a", "kept", 500),
            charge("a", "kept", 500),
            refund("b", 0),
            refund("b", 0),
        ]);
        assert!(problems.is_empty(), "{problems:?}");
    }

    #[test]
    fn requests_repeated_with_new_keys_fail_the_audit() {
        let problems = audit(&[
            charge("a", "kept", 500),
            charge("b", "kept", 500),
            refund("c", 0),
            refund("d", 0),
        ]);
        assert_eq!(
            problems,
            [
                "extra charge of 500 for kept",
                "extra refund of 500 for undone"
            ]
        );
    }

    #[test]
    fn lost_requests_fail_the_audit() {
        assert_eq!(
            audit(&[]),
            [
                "missing refund of 500 for undone",
                "missing charge of 500 for kept"
            ]
        );
    }

    #[test]
    fn a_refund_of_the_wrong_charge_fails_the_audit() {
        let problems = audit(&[charge("a", "kept", 500), refund("b", 1)]);
        assert_eq!(
            problems,
            [
                "missing refund of 500 for undone",
                "extra refund of 500 for kept"
            ]
        );
    }

    #[test]
    fn a_wrong_amount_fails_the_audit() {
        let problems = audit(&[charge("a", "kept", 499), refund("b", 0)]);
        assert_eq!(
            problems,
            [
                "missing charge of 500 for kept",
                "extra charge of 499 for kept"
            ]
        );
    }

    #[test]
    fn a_withheld_request_is_performed_once_and_answered_only_later() {
        let mut bank = Bank::withholding(vec![entry("kept", Operation::Charge)]);
        let request = charge("a", "kept", 500);
        assert_eq!(bank.unanswered(), 0);
        assert_eq!(bank.handle(&request), Response::Lost);
        assert_eq!(bank.handle(&request), Response::Lost);
        assert_eq!(bank.unanswered(), 1);
        bank.resume_replies();
        assert_eq!(bank.handle(&request), Response::Result(json!({ "id": 0 })));
        assert_eq!(bank.count(Operation::Charge), 1);
    }
}
