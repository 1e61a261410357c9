//! Checks exactly-once delivery: clients send `add` requests to counters via random nodes while a test injects faults.
//!
//! Afterwards the counters must contain every acknowledged request exactly once, no rejected request, and each request
//! with an unknown outcome at most once.

mod check;
mod client;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

pub use check::Verdict;

use crate::random::{Random, seed};
use client::Client;

/// The file name of [`WORKER`].
pub const FILE: &str = "tally.js";

/// The script of an actor that stores its total and the id of every `add` message.
pub const WORKER: &str = r#"
import { actor } from "troupe";

export const Tally = actor(class {
  total = 0;
  ids = [];

  add(m) {
    this.total += m.amount;
    this.ids.push(m.id);
  }
}, { key: m => m.counter });
"#;

/// The same worker as a command tree.
pub const TREE_WORKER: &str = r#"
export const Tally = act(() =>
  withState(() => ({ total: 0, ids: [] }), tally =>
    whileLoop(() =>
      waitFor(m => m.type === "add", add =>
        modifyState(tally, computeState([add], m => t => ({
          total: t.total + m.amount,
          ids: [...t.ids, m.id],
        }))),
      ),
    ),
  ), { daemon: true, key: m => m.counter });
"#;

/// The parameters of the load.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// The number of concurrent clients.
    pub clients: usize,
    /// The number of counters.
    pub counters: usize,
    /// The pause between two requests of one client.
    pub pause: Duration,
    /// The timeout of one attempt. A suspended or partitioned node never responds.
    pub attempt: Duration,
    /// The random seed.
    pub seed: u64,
}

impl Load {
    /// Returns the default load with the seed of this test run.
    #[must_use]
    pub fn seeded() -> Self {
        Self {
            seed: seed(),
            ..Self::default()
        }
    }
}

impl Default for Load {
    fn default() -> Self {
        Self {
            clients: 12,
            counters: 150,
            pause: Duration::from_millis(4),
            attempt: Duration::from_secs(3),
            seed: 0,
        }
    }
}

/// The outcome of one `add` request, across all its attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Acknowledged, so it must have been applied.
    Acknowledged,
    /// Rejected every time, so it must not have been applied.
    Rejected,
    /// An attempt got no response, so it may have been applied once.
    Unknown,
}

/// A request to add an amount to a counter, with its outcome.
#[derive(Clone, Debug)]
pub struct Add {
    /// The request id, unique within the test.
    pub id: u64,
    /// The index of the target counter.
    pub counter: usize,
    /// The amount added.
    pub amount: u64,
    /// The outcome.
    pub outcome: Outcome,
    /// The number of attempts.
    pub attempts: u32,
    /// The time from the start of the first attempt to the end of the last.
    pub waited: Duration,
    /// The end of the last attempt.
    pub ended: Instant,
}

#[derive(Debug)]
struct Shared {
    urls: Vec<String>,
    load: Load,
    stop: AtomicBool,
    /// The highest total read from each counter. No later read may return less.
    totals: Vec<AtomicU64>,
    acknowledged: AtomicU64,
    violations: Mutex<Vec<String>>,
}

/// A set of running load clients whose results [`Oracle::finish`] checks.
#[derive(Debug)]
pub struct Oracle {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<Vec<Add>>>,
    marks: Vec<(String, Instant)>,
}

impl Oracle {
    /// Starts the clients on nodes where [`WORKER`] or [`TREE_WORKER`] is deployed.
    #[must_use]
    pub fn start(urls: &[String], load: Load) -> Self {
        let shared = Arc::new(Shared {
            urls: urls.to_vec(),
            load,
            stop: AtomicBool::new(false),
            totals: (0..load.counters).map(|_| AtomicU64::new(0)).collect(),
            acknowledged: AtomicU64::new(0),
            violations: Mutex::default(),
        });
        let mut seeds = Random::new(load.seed);
        let clients = (0..load.clients)
            .map(|number| {
                let client = Client::new(Arc::clone(&shared), number, Random::new(seeds.bits()));
                std::thread::spawn(move || client.work())
            })
            .collect();
        Self {
            shared,
            clients,
            marks: vec![("no fault".to_owned(), Instant::now())],
        }
    }

    /// Starts a named phase of the test, such as a fault. The summary reports the longest request latency per phase.
    pub fn mark(&mut self, description: &str) {
        self.marks.push((description.to_owned(), Instant::now()));
    }

    /// Returns the number of requests acknowledged so far.
    #[must_use]
    pub fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// Returns the highest total that a client has read from each counter, omitting the counters that none has read.
    #[must_use]
    pub fn totals(&self) -> BTreeMap<usize, u64> {
        let totals = self.shared.totals.iter();
        let totals = totals.map(|total| total.load(Ordering::SeqCst));
        totals.enumerate().filter(|(_, total)| *total > 0).collect()
    }

    /// Waits until `adds` more requests have been acknowledged. Panics on timeout.
    pub fn await_progress(&self, adds: u64, timeout: Duration) {
        let goal = self.acknowledged() + adds;
        let description = format!("{adds} more adds to be acknowledged");
        crate::wait::until(&description, timeout, || {
            (self.acknowledged() >= goal).then_some(())
        });
    }

    /// Stops the clients, checks all counters, and prints a summary.
    pub fn finish(self) -> Verdict {
        self.shared.stop.store(true, Ordering::Relaxed);
        let mut adds: Vec<Add> = Vec::new();
        for client in self.clients {
            adds.extend(client.join().expect("a client does not fail"));
        }
        let waits = waits(&adds, &self.marks);
        let violations = self.shared.violations.lock().unwrap().clone();
        let verdict = check::check(&self.shared, &adds, violations);
        for (description, count, longest) in &waits {
            println!(
                "longest wait {:>6} ms of {count:>6} adds: {description}",
                longest.as_millis()
            );
        }
        println!("{verdict}");
        verdict
    }
}

/// Returns each phase's name, the number of requests that ended in it, and their longest latency.
fn waits(adds: &[Add], marks: &[(String, Instant)]) -> Vec<(String, usize, Duration)> {
    let mut found: BTreeMap<usize, (usize, Duration)> = BTreeMap::new();
    for add in adds {
        let mark = marks
            .iter()
            .rposition(|(_, from)| *from <= add.ended)
            .unwrap_or(0);
        let (count, longest) = found.entry(mark).or_default();
        *count += 1;
        *longest = add.waited.max(*longest);
    }
    let phases = marks.iter().enumerate().map(|(number, (description, _))| {
        let (count, longest) = found.get(&number).copied().unwrap_or_default();
        (description.clone(), count, longest)
    });
    phases.collect()
}
