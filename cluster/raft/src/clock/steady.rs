//! A wall clock that ignores large steps, which it measures against the elapsed time.
//!
//! A node that has just started cannot tell a wrong clock from a long stop. It takes the time of the nodes that are already
//! settled, and otherwise settles with a majority whose clocks agree with its own.

use serde::{Deserialize, Serialize};

use super::peers::Offset;

/// The largest step that is followed. Time synchronization and short pauses of a virtual machine stay below it.
pub(super) const STEP_MAX: Offset = 60_000_000_000;

/// What a node reports about its clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClockStanding {
    /// The operator's last confirmation that the node has seen, if the node has settled since.
    pub(super) settled_after: Option<u64>,
    /// The ignored step: how far the machine's clock is ahead of the reported one, in milliseconds.
    pub(super) step_ms: i64,
}

#[derive(Debug)]
pub(super) struct SteadyClock {
    offset: Offset,
    /// The number of confirmations, once the system state is known.
    confirmations: Option<u64>,
    pub(super) is_settled: bool,
}

pub(super) fn agree(one: Offset, other: Offset) -> bool {
    (one - other).abs() <= STEP_MAX
}

impl SteadyClock {
    pub(super) fn new(machine: Offset) -> Self {
        Self {
            offset: machine,
            confirmations: None,
            is_settled: false,
        }
    }

    /// Takes the offset of the machine's clock, and returns the steady one.
    pub(super) fn follow(&mut self, machine: Offset) -> Offset {
        if agree(machine, self.offset) {
            self.offset = machine;
        }
        self.offset
    }

    /// Begins again with the machine's clock if an operator has confirmed the clocks, and returns whether it has.
    pub(super) fn observe_confirmations(&mut self, count: u64, machine: Offset) -> bool {
        let is_new = self.confirmations.is_some_and(|known| known < count);
        if is_new {
            *self = Self::new(machine);
        }
        self.confirmations = self.confirmations.max(Some(count));
        is_new
    }

    /// Settles on the time of a peer that has settled first.
    pub(super) fn observe_peer(&mut self, peer: Offset, standing: ClockStanding) {
        let is_current =
            standing.settled_after.is_some() && standing.settled_after >= self.confirmations;
        if self.is_settled || !is_current {
            return;
        }
        if !agree(peer, self.offset) {
            self.offset = peer;
        }
        (self.is_settled, self.confirmations) = (true, standing.settled_after);
    }

    pub(super) fn standing(&self, machine: Offset) -> ClockStanding {
        let step = if agree(machine, self.offset) {
            0
        } else {
            machine - self.offset
        };
        ClockStanding {
            settled_after: self.confirmations.filter(|_| self.is_settled),
            step_ms: (step / 1_000_000) as i64,
        }
    }
}
