//! A payment provider that performs one request per idempotency key. It knows nothing of Troupe's rules.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::{Value, json};

/// Numbers of performed requests.
#[derive(Clone, Copy, Default)]
pub(crate) struct Totals {
    pub(crate) charges: usize,
    pub(crate) refunds: usize,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The name of each charged payment. Its index is its receipt.
    pub(super) charges: Vec<String>,
    /// The receipt of each refund.
    pub(super) refunds: Vec<usize>,
    /// The number of requests whose key was known.
    pub(super) repetitions: u64,
    /// The keys that came with two different requests.
    pub(super) conflicts: Vec<String>,
    pub(super) during_faults: Totals,
    operations: BTreeMap<String, Operation>,
}

struct Operation {
    request: Value,
    answer: Option<Value>,
}

/// Clones share the ledger.
#[derive(Clone, Default)]
pub(crate) struct Provider(Arc<Mutex<Ledger>>);

impl Provider {
    /// Performs a request unless its key is known. Returns its answer, or `None` if it is declined.
    pub(crate) fn perform(&self, key: String, request: Value) -> Option<Value> {
        let ledger = &mut *self.ledger();
        if let Some(first) = ledger.operations.get(&key) {
            ledger.repetitions += 1;
            if first.request != request {
                ledger.conflicts.push(key);
            }
            return first.answer.clone();
        }
        let answer = ledger.book(&request);
        let operation = Operation {
            request,
            answer: answer.clone(),
        };
        ledger.operations.insert(key, operation);
        answer
    }

    pub(crate) fn totals(&self) -> Totals {
        let ledger = self.ledger();
        Totals {
            charges: ledger.charges.len(),
            refunds: ledger.refunds.len(),
        }
    }

    /// Notes how much of the workload has met the faults, given the totals at their start.
    pub(crate) fn note_end_of_faults(&self, start: Totals) {
        let end = self.totals();
        self.ledger().during_faults = Totals {
            charges: end.charges - start.charges,
            refunds: end.refunds - start.refunds,
        };
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.0.lock().unwrap()
    }
}

impl Ledger {
    fn book(&mut self, request: &Value) -> Option<Value> {
        if request["action"] == "refund" {
            self.refunds
                .push(request["receipt"].as_u64().unwrap() as usize);
            return Some(json!({}));
        }
        if request["isOverdrawn"] == true {
            return None;
        }
        let receipt = self.charges.len();
        self.charges
            .push(request["payment"].as_str().unwrap().to_owned());
        Some(json!({ "receipt": receipt }))
    }
}
