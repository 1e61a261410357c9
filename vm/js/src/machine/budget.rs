//! Renews the limits of a turn between its jobs, so that the work of one job never decides whether another succeeds.

use super::{Machine, Used};

/// The resources that a turn has used before its limits were last renewed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Earlier {
    pub(super) used: Used,
    pub(super) scanned: u64,
}

impl Machine<'_> {
    /// Gives the code that runs next the whole of each limit. [`Machine::used`] keeps counting the whole turn.
    #[inline]
    pub fn renew_limits(&mut self) {
        let earlier = &mut self.earlier;
        earlier.used.instructions += self.meter.restart(self.frame.counted());
        earlier.used.allocated_bytes += std::mem::take(&mut self.allocated_bytes);
        earlier.used.regex_steps += std::mem::take(&mut self.regex_steps);
        earlier.scanned += self.scanned.take();
    }

    /// Replaces the limit of instructions. Searches keep theirs, because a step of one can take much longer.
    #[inline]
    pub fn allow_instructions(&mut self, instructions: u64) {
        self.meter.limit = i64::try_from(instructions).unwrap_or(i64::MAX);
    }

    /// Returns the resources used since the limits were last renewed.
    #[inline]
    pub fn used_since_renewal(&self) -> Used {
        Used {
            instructions: self.meter.used(self.frame.counted()),
            allocated_bytes: self.allocated_bytes,
            regex_steps: self.regex_steps,
        }
    }

    /// Returns the resources used so far.
    #[inline]
    pub fn used(&self) -> Used {
        let earlier = self.earlier.used;
        let recent = self.used_since_renewal();
        Used {
            instructions: earlier.instructions.saturating_add(recent.instructions),
            allocated_bytes: earlier
                .allocated_bytes
                .saturating_add(recent.allocated_bytes),
            regex_steps: earlier.regex_steps + recent.regex_steps,
        }
    }
}
