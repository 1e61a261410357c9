//! Injects seeded message loss and delay into the links between nodes.
//!
//! A link preserves order. With the same seed, the n-th message of a link is always lost or delayed in the same way.
//! Without faults, the cost is one atomic load per message.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use transport::NodeId;

/// Faults for messages between two different nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkFaults {
    /// The seed that determines losses and delays.
    pub seed: u64,
    /// Messages lost per thousand; 1,000 loses all.
    pub lost_per_thousand: u16,
    /// Maximum delay of a message. Later messages queue behind a delayed one.
    pub delay_max: Duration,
}

#[derive(Default)]
pub(crate) struct Faults {
    /// Whether faults were ever set. Never reset, so that later messages still queue behind delayed ones.
    active: AtomicBool,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    faults: Option<LinkFaults>,
    links: BTreeMap<(NodeId, NodeId), Link>,
}

struct Link {
    /// Messages sent over this link while faults were set.
    count: u64,
    /// Arrival time of the last message.
    last_due: Instant,
    late: mpsc::UnboundedSender<(Instant, Delivery)>,
}

type Delivery = Box<dyn FnOnce() + Send>;

impl Faults {
    /// Sets the faults for subsequent messages; `None` disables them.
    pub(crate) fn set(&self, faults: Option<LinkFaults>) {
        let mut table = self.table.lock();
        table.faults = faults;
        if faults.is_some() {
            self.active.store(true, Ordering::Release);
        }
    }

    /// Returns whether messages between these nodes are subject to injected faults, and so must be passed to `carry`.
    pub(crate) fn apply_to(&self, from: NodeId, to: NodeId) -> bool {
        self.active.load(Ordering::Acquire) && from != to
    }

    /// Drops a message or schedules its delivery.
    pub(crate) fn carry(&self, from: NodeId, to: NodeId, deliver: Delivery) {
        let mut table = self.table.lock();
        let faults = table.faults;
        let link = table.links.entry((from, to)).or_insert_with(Link::new);
        let mut delay = Duration::ZERO;
        if let Some(faults) = faults {
            let draw = draw(faults.seed, from, to, link.count);
            link.count += 1;
            if draw % 1_000 < u64::from(faults.lost_per_thousand) {
                return;
            }
            let steps = u32::try_from(draw >> 32).unwrap_or(u32::MAX);
            delay = faults
                .delay_max
                .mul_f64(f64::from(steps) / f64::from(u32::MAX));
        }
        link.last_due = link.last_due.max(Instant::now() + delay);
        // Sending cannot fail, because the receiving task lives as long as the link.
        let _ = link.late.send((link.last_due, deliver));
    }
}

impl Link {
    fn new() -> Self {
        let (late, queue) = mpsc::unbounded_channel();
        tokio::spawn(deliver_late(queue));
        Self {
            count: 0,
            last_due: Instant::now(),
            late,
        }
    }
}

async fn deliver_late(mut queue: mpsc::UnboundedReceiver<(Instant, Delivery)>) {
    while let Some((due, deliver)) = queue.recv().await {
        sleep_until(due).await;
        deliver();
    }
}

/// Hashes the arguments with SplitMix64.
fn draw(seed: u64, from: NodeId, to: NodeId, count: u64) -> u64 {
    let mut mixed = seed;
    for part in [from.0, to.0, count] {
        mixed = mixed.wrapping_add(part).wrapping_add(0x9e37_79b9_7f4a_7c15);
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^= mixed >> 31;
    }
    mixed
}
