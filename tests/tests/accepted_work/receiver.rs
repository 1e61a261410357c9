//! The external system, which records the effects that it has performed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde::Deserialize;
use serde_json::Value;
use tests::random::Random;

const KEY_LIFETIME_MS: u64 = 24 * 60 * 60 * 1000;
/// One in this many requests times out without having asked for it.
const TIMEOUT_EVERY: usize = 12;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    work: String,
    effect: String,
    #[serde(default)]
    is_undo: bool,
    /// Whether the receiver ignores its idempotency key.
    #[serde(default)]
    is_keyless: bool,
    /// The fault that applies until the receiver is repaired.
    fault: Option<Fault>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Fault {
    Refusal,
    /// It may have been performed.
    Timeout,
}

struct Ledger {
    random: Random,
    is_repaired: bool,
    /// The time at which each idempotency key expires.
    keys: BTreeMap<String, u64>,
    /// How often each effect of each work was performed, minus how often it was undone.
    effects: BTreeMap<(String, String), i64>,
}

#[derive(Clone)]
pub(crate) struct Receiver(Arc<Mutex<Ledger>>);

impl Receiver {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(Ledger {
            random: Random::new(seed.rotate_left(32)),
            is_repaired: false,
            keys: BTreeMap::new(),
            effects: BTreeMap::new(),
        })))
    }

    /// Returns the HTTP status of the response.
    pub(crate) fn handle(&self, key: String, request: Value, now_ms: u64) -> u16 {
        let request: Request = serde_json::from_value(request).unwrap();
        let mut ledger = self.0.lock().unwrap();
        let fault = request.fault.filter(|_| !ledger.is_repaired);
        if fault == Some(Fault::Refusal) {
            return 402;
        }
        let times_out = fault == Some(Fault::Timeout) || ledger.random.below(TIMEOUT_EVERY) == 0;
        let has_arrived = !times_out || ledger.random.below(3) > 0;
        let is_known = ledger
            .keys
            .get(&key)
            .is_some_and(|expires_ms| *expires_ms > now_ms);
        if has_arrived && (request.is_keyless || !is_known) {
            ledger.keys.insert(key, now_ms + KEY_LIFETIME_MS);
            let change = if request.is_undo { -1 } else { 1 };
            *ledger
                .effects
                .entry((request.work, request.effect))
                .or_default() += change;
        }
        if times_out { 504 } else { 200 }
    }

    pub(super) fn repair(&self) {
        self.0.lock().unwrap().is_repaired = true;
    }

    /// Returns the net count of each effect, by the id of its work and its name.
    pub(super) fn effects(&self) -> BTreeMap<(String, String), i64> {
        self.0.lock().unwrap().effects.clone()
    }
}
