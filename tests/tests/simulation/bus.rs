//! A model bus that loses, duplicates, delays and reorders packets. It loses none once the faults have ended.

use cluster::Command;
use cluster::outcome::Outcome;

use crate::simulation::random::Random;

/// The recipient of a response.
#[derive(Clone, Debug)]
pub(crate) enum ReplyTo {
    /// A client, with the id of its current request.
    Gateway {
        client: usize,
        request: transport::MessageId,
    },
    /// The leader (on `node`) of shard `source`, which is sending a batch of messages to shard `target`.
    Channel {
        source: u32,
        node: usize,
        target: u32,
    },
    /// No response is expected.
    None,
}

#[derive(Clone, Debug)]
pub(crate) enum Packet {
    /// Commands for a shard, sent to a node that may be its leader. The response is the last command's outcome.
    Request {
        shard: u32,
        node: usize,
        commands: Vec<Command>,
        reply_to: ReplyTo,
    },
    /// A response. The outcome is `None` if the node is not the leader.
    Response {
        to: ReplyTo,
        outcome: Option<Outcome>,
    },
}

/// The fault rates of the bus.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Conditions {
    pub(crate) lost_percent: u64,
    pub(crate) repeated_percent: u64,
    pub(crate) delay_ms_max: u64,
}

#[derive(Debug)]
pub(crate) struct Bus {
    pub(crate) conditions: Conditions,
    in_flight: Vec<(u64, u64, Packet)>,
    sent: u64,
}

impl Bus {
    pub(crate) fn new(conditions: Conditions) -> Bus {
        Bus {
            conditions,
            in_flight: Vec::new(),
            sent: 0,
        }
    }

    pub(crate) fn send(&mut self, random: &mut Random, now_ms: u64, packet: &Packet) {
        if random.percent(self.conditions.lost_percent) {
            return;
        }
        let copies = 1 + u64::from(random.percent(self.conditions.repeated_percent));
        for _ in 0..copies {
            let at_ms = now_ms + random.below(self.conditions.delay_ms_max.max(1));
            self.sent += 1;
            self.in_flight.push((at_ms, self.sent, packet.clone()));
        }
    }

    /// Returns the next packet that is due.
    pub(crate) fn receive(&mut self, now_ms: u64) -> Option<Packet> {
        let due = self.in_flight.iter().enumerate();
        let (at, _) = due
            .filter(|(_, (at_ms, _, _))| *at_ms <= now_ms)
            .min_by_key(|(_, (at_ms, sent, _))| (*at_ms, *sent))?;
        Some(self.in_flight.swap_remove(at).2)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }
}
