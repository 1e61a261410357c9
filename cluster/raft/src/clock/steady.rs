//! A wall clock that ignores large steps, which it measures against the elapsed time.
//!
//! A newly started node cannot distinguish a wrong clock from a long downtime. It adopts the time of the nodes that are already
//! settled, and otherwise settles with a majority whose clocks agree with its own.

use serde::{Deserialize, Serialize};

use super::peers::{Offset, median};

/// The largest step that is followed. Time synchronization and short pauses of a virtual machine stay below it.
pub(super) const STEP_MAX: Offset = 60_000_000_000;

/// The clock status that a node reports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClockStanding {
    /// The number of operator confirmations that the node has seen.
    confirmations: u64,
    /// Whether the clock has settled since the last confirmation.
    is_settled: bool,
    /// The ignored step: how far the machine's clock is ahead of the reported one, in milliseconds.
    pub(super) step_ms: i64,
}

impl ClockStanding {
    /// Returns whether the clock readings reported with `self` and `earlier` are comparable.
    pub(super) fn continues(self, earlier: Self) -> bool {
        (self.confirmations, self.is_settled) == (earlier.confirmations, earlier.is_settled)
    }
}

#[derive(Debug)]
pub(super) struct SteadyClock {
    offset: Offset,
    /// The number of confirmations, once the system state is known.
    confirmations: Option<u64>,
    is_settled: bool,
    /// Whether it has settled on the time of a peer.
    is_adopted: bool,
}

fn agree(one: Offset, other: Offset) -> bool {
    (one - other).abs() <= STEP_MAX
}

impl SteadyClock {
    pub(super) fn new(machine: Offset) -> Self {
        Self {
            offset: machine,
            confirmations: None,
            is_settled: false,
            is_adopted: false,
        }
    }

    pub(super) const fn is_settled(&self) -> bool {
        self.is_settled
    }

    /// Returns whether it has settled while no other node had, as at the start of a cluster.
    pub(super) const fn has_settled_by_itself(&self) -> bool {
        self.is_settled && !self.is_adopted
    }

    /// Returns the steady offset, given the offset of the machine's clock.
    pub(super) fn follow(&mut self, machine: Offset) -> Offset {
        if agree(machine, self.offset) {
            self.offset = machine;
        }
        self.offset
    }

    /// Resets to the machine's clock if an operator has confirmed the clocks.
    pub(super) fn observe_confirmations(&mut self, count: u64, machine: Offset) {
        if self.confirmations.is_some_and(|known| known < count) {
            *self = Self::new(machine);
        }
        self.confirmations = self.confirmations.max(Some(count));
    }

    /// Settles on the time of a peer that has settled first.
    pub(super) fn observe_peer(&mut self, peer: Offset, standing: ClockStanding) {
        if self.is_settled
            || !standing.is_settled
            || Some(standing.confirmations) < self.confirmations
        {
            return;
        }
        if !agree(peer, self.offset) {
            self.offset = peer;
        }
        (self.is_settled, self.confirmations) = (true, Some(standing.confirmations));
        self.is_adopted = true;
    }

    /// Returns the median of the eligible clocks in a cluster of `members` nodes, or `None` if a peer's report is needed first.
    pub(super) fn median(
        &mut self,
        members: usize,
        peers: &[(Offset, ClockStanding)],
    ) -> Option<Offset> {
        let own = self.offset;
        let current = peers
            .iter()
            .filter(|(_, it)| Some(it.confirmations) >= self.confirmations);
        let current: Vec<_> = current.collect();
        let support = |time: Offset| {
            usize::from(agree(own, time))
                + current.iter().filter(|(it, _)| agree(*it, time)).count()
        };
        self.is_settled |= members > 0 && 2 * support(own) > members;
        if !self.is_settled && members > 1 && current.is_empty() {
            return None;
        }
        // A peer that has just started may not have adopted the cluster's time yet.
        let counted = current
            .iter()
            .filter(|(time, it)| !self.is_settled || it.is_settled || agree(*time, own));
        let median = median(own, counted.map(|(time, _)| *time).collect());
        // A clock that has drifted away in small steps must not pass its time on to a starting node.
        if self.is_settled && !agree(own, median) && 2 * support(median) > members {
            self.offset = median;
        }
        Some(median)
    }

    pub(super) fn standing(&self, machine: Offset) -> ClockStanding {
        let step = if agree(machine, self.offset) {
            0
        } else {
            machine - self.offset
        };
        ClockStanding {
            confirmations: self.confirmations.unwrap_or(0),
            is_settled: self.is_settled,
            step_ms: (step / 1_000_000) as i64,
        }
    }
}
