//! A load client that sends `add` requests to counters and records each outcome. It retries on random nodes with the
//! same idempotency key, and sometimes reads its own write.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use serde_json::json;

use super::{Add, Outcome, Shared};
use crate::cluster::{HttpClient, Response};
use crate::random::Random;

/// How long a client keeps retrying one request.
const TIMEOUT: Duration = Duration::from_secs(30);
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(20);
/// After an attempt with an unknown outcome, the client abandons the request with a probability of one in this number.
const LEFT_UNKNOWN_ONE_IN: usize = 4;
/// For one in this many requests, the client waits until the counter has processed it, then reads the counter.
const READ_BACK_ONE_IN: usize = 6;

pub(super) struct Client {
    shared: Arc<Shared>,
    nodes: Vec<HttpClient>,
    number: usize,
    random: Random,
    adds: Vec<Add>,
}

enum AttemptResult {
    /// The counter has processed the request.
    Applied,
    /// The request is committed, but the counter may not have processed it yet.
    Acknowledged,
    Rejected,
    Unknown,
}

impl Client {
    pub(super) fn new(shared: Arc<Shared>, number: usize, random: Random) -> Self {
        let node = |url: &String| HttpClient::with_deadline(url, shared.load.attempt);
        let nodes = shared.urls.iter().map(node).collect();
        Self {
            shared,
            nodes,
            number,
            random,
            adds: Vec::new(),
        }
    }

    /// Sends `add` requests until the test stops the load, and returns them with their outcomes.
    pub(super) fn work(mut self) -> Vec<Add> {
        while !self.shared.stop.load(Ordering::Relaxed) {
            let read_back = self.random.below(READ_BACK_ONE_IN) == 0;
            let (add, is_applied) = self.add(read_back);
            if add.outcome == Outcome::Acknowledged {
                self.shared.acknowledged.fetch_add(1, Ordering::Relaxed);
                if is_applied {
                    self.read_back(&add);
                }
            }
            self.adds.push(add);
            std::thread::sleep(self.shared.load.pause);
        }
        self.adds
    }

    /// Sends one `add` request, with retries. The flag is true if the counter is known to have processed it.
    fn add(&mut self, wait_for_turn: bool) -> (Add, bool) {
        let id = (self.number as u64) * 1_000_000 + self.adds.len() as u64;
        let counter = self.random.below(self.shared.load.counters);
        let amount = 1 + self.random.below(1000) as u64;
        let body =
            json!({ "type": "add", "counter": format!("c{counter}"), "id": id, "amount": amount });
        let mut path = match self.random.below(2) {
            0 => "/v1/workers/Tally/messages".to_owned(),
            _ => format!("/v1/workers/Tally/instances/c{counter}/messages"),
        };
        if wait_for_turn {
            path.push_str("?wait=turn");
        }
        let (text, key) = (body.to_string(), format!("add-{id}"));
        let started = Instant::now();
        let (mut attempts, mut outcome, mut is_applied) = (0, Outcome::Rejected, false);
        loop {
            attempts += 1;
            let node = self.random.below(self.nodes.len());
            match self.attempt(node, &path, &key, &text) {
                AttemptResult::Applied => {
                    outcome = Outcome::Acknowledged;
                    is_applied = true;
                }
                AttemptResult::Acknowledged => outcome = Outcome::Acknowledged,
                AttemptResult::Unknown => outcome = Outcome::Unknown,
                AttemptResult::Rejected => {}
            }
            let left = outcome == Outcome::Unknown && self.random.below(LEFT_UNKNOWN_ONE_IN) == 0;
            if outcome == Outcome::Acknowledged || left || started.elapsed() > TIMEOUT {
                break;
            }
            std::thread::sleep(BETWEEN_ATTEMPTS);
        }
        let ended = Instant::now();
        let add = Add {
            id,
            counter,
            amount,
            outcome,
            attempts,
            waited: ended - started,
            ended,
        };
        (add, is_applied)
    }

    fn attempt(&self, node: usize, path: &str, key: &str, body: &str) -> AttemptResult {
        let headers = [("Idempotency-Key", key)];
        match self.nodes[node].try_post(path, &headers, body) {
            Ok(response) => self.classify(&response),
            // The connection was refused, so nothing was sent.
            Err(ureq::Error::Io(error))
                if error.kind() == std::io::ErrorKind::ConnectionRefused =>
            {
                AttemptResult::Rejected
            }
            Err(_) => AttemptResult::Unknown,
        }
    }

    fn classify(&self, response: &Response) -> AttemptResult {
        let code = response.body["code"].as_str().unwrap_or_default();
        match (response.status, code) {
            (200, _) => AttemptResult::Applied,
            // With `?wait=turn`, 202 means that the request was committed but not processed before the wait timed out.
            (202, _) => AttemptResult::Acknowledged,
            (503, "E-unavailable" | "E-not-ready") | (429, _) => AttemptResult::Rejected,
            (503, "E-outcome-unknown") => AttemptResult::Unknown,
            _ => {
                self.violation(format!(
                    "an add returned status {}: {}",
                    response.status, response.text
                ));
                AttemptResult::Unknown
            }
        }
    }

    /// Checks that a read on any node includes the already processed `add`, and that the total never decreases.
    fn read_back(&mut self, add: &Add) {
        let known = &self.shared.totals[add.counter];
        let before = known.load(Ordering::SeqCst);
        let node = self.random.below(self.nodes.len());
        let path = format!("/v1/workers/Tally/instances/c{}", add.counter);
        let Some(response) = self.nodes[node]
            .try_get(&path)
            .ok()
            .filter(|response| matches!(response.status, 200 | 404))
        else {
            return;
        };
        let state = &response.body["state"][0];
        let total = state["total"].as_u64().unwrap_or(0);
        known.fetch_max(total, Ordering::SeqCst);
        let ids = state["ids"].as_array().map_or(&[][..], Vec::as_slice);
        if !ids.iter().any(|id| id.as_u64() == Some(add.id)) {
            self.violation(format!(
                "add {} was acknowledged and then not seen: {}",
                add.id, response.text
            ));
        }
        if total < before {
            self.violation(format!(
                "counter {} went back from {before} to {total}",
                add.counter
            ));
        }
    }

    fn violation(&self, description: String) {
        self.shared.violations.lock().unwrap().push(description);
    }
}
