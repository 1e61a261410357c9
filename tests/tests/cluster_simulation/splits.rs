//! Splits groups during faults, and reads the departing shards meanwhile.
//!
//! Faults are so frequent that a group often has no leader. They therefore pause until it has one, and a new fault
//! often follows the request at once.
//!
//! A node that still served the departing shards from the parent would do so only briefly, so the clients alone read
//! too rarely to notice.

use tests::random::Random;
use tokio::sync::oneshot::{Receiver, error::TryRecvError};
use transport::ShardId;

use crate::SHARDS;
use crate::client::{self, COUNTERS, LatestReads, Seen};
use crate::faults::Faults;
use crate::machine::Machine;
use crate::program::address;
use crate::shape::Shape;
use crate::trace::Trace;

/// The mean time between requests to split, in milliseconds.
const SPLIT_EVERY_MS: usize = 1_000;
/// The longest pause of the faults before a split.
const LULL_MS_MAX: u64 = 1_500;
/// How long after a request the departing shards are read, and the mean time between those reads.
const WATCH_MS: u64 = 200;
const READ_EVERY_MS: usize = 4;

struct PendingRead {
    counter: u64,
    least: (u64, Vec<u64>),
    seen: Receiver<Seen>,
}

pub(crate) struct Splitter {
    random: Random,
    trace: Trace,
    /// The number of shards at which the splitter may split. It leaves the last to an ending that needs one.
    choices: usize,
    /// The next split, and from when it is due.
    planned: Option<(ShardId, u64)>,
    /// The first departing shard of the last request, and when reading it ends.
    watched: Option<(ShardId, u64)>,
    reads: Vec<PendingRead>,
}

impl Splitter {
    pub(crate) fn new(random: Random, trace: Trace, shape: Shape) -> Self {
        Self {
            random,
            trace,
            choices: match shape.groups {
                SHARDS => 0,
                _ => SHARDS as usize - 1 - usize::from(shape.ending.splits()),
            },
            planned: None,
            watched: None,
            reads: Vec::new(),
        }
    }

    /// Sometimes plans a split for the next few milliseconds, so that it overlaps an operation that starts now.
    pub(crate) fn overlap(&mut self, now_ms: u64) {
        if self.random.below(2) == 0 {
            let delay_ms = self.random.below(20) as u64;
            self.plan(now_ms + delay_ms);
        }
    }

    /// Plans a split at a random shard. If that starts a group already, the split is a repetition.
    fn plan(&mut self, due_ms: u64) {
        if self.choices > 0 {
            let at = ShardId(1 + self.random.below(self.choices) as u32);
            self.planned = Some((at, due_ms));
        }
    }

    /// Runs one millisecond of the phase with faults.
    pub(crate) fn step(
        &mut self,
        now_ms: u64,
        machines: &[Machine],
        faults: &mut Faults,
        known: &mut LatestReads,
    ) {
        self.reads.retain_mut(|read| match read.seen.try_recv() {
            Ok(Some(seen)) => {
                known.take(read.counter, &read.least, None, seen);
                false
            }
            failed => matches!(failed, Err(TryRecvError::Empty)),
        });
        let machine = &machines[self.random.below(machines.len())];
        if self.planned.is_none() && self.random.below(SPLIT_EVERY_MS) == 0 {
            self.plan(now_ms);
        }
        let Some(groups) = machine.groups() else {
            return;
        };
        if let Some((at, due_ms)) = self.planned.filter(|(_, due_ms)| *due_ms <= now_ms) {
            let is_new = !groups.system().borrow().groups.contains_key(&at);
            let is_led = machines.iter().any(|one| one.leads_with_quorum(at));
            if is_new && !is_led && now_ms < due_ms + LULL_MS_MAX {
                return faults.pause_until(now_ms + 20);
            }
            self.request(machine, at);
            (self.planned, self.watched) = (None, is_new.then_some((at, now_ms + WATCH_MS)));
            if is_new && self.random.below(2) == 0 {
                faults.inject_at(now_ms + self.random.below(80) as u64);
            }
        }
        if let Some((at, until_ms)) = self.watched
            && now_ms < until_ms
            && self.random.below(READ_EVERY_MS) == 0
        {
            self.read(machine, at, known);
        }
    }

    /// Asks a node to split a group, without waiting for the result.
    pub(crate) fn request(&self, machine: &Machine, at: ShardId) {
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return;
        };
        let number = machine.number;
        self.trace
            .record(format_args!("asks {number} to split at {at}"));
        incarnation.runtime.spawn(async move {
            // Faults may make the request fail.
            let _ = groups.split(at).await;
        });
    }

    fn read(&mut self, machine: &Machine, at: ShardId, known: &LatestReads) {
        let shard =
            |counter: &u64| cluster::shard_of(&address(&format!("Tally/c{counter}")), SHARDS);
        let departing: Vec<u64> = (0..COUNTERS)
            .filter(|counter| shard(counter) >= at)
            .collect();
        if let Some(&counter) = departing.get(self.random.below(departing.len().max(1))) {
            self.reads.push(PendingRead {
                counter,
                least: known.of(counter),
                seen: client::read(machine, counter),
            });
        }
    }
}
