//! Limits the work that grows with the size of a data structure and is not counted in instructions, such as a search
//! of the scheduler's records.
//!
//! It has a budget of its own, in proportion to the instruction limit, so that it takes nothing from a turn that uses
//! all its instructions. Counting needs only a shared reference and cannot fail; the limit is checked afterwards.

use super::Machine;
use crate::error::Trap;
use crate::semantics;

/// The steps allowed for each instruction of the limit. A step takes about a nanosecond.
const STEPS_PER_INSTRUCTION: u64 = 64;

/// Fewer steps are covered by the fixed cost of a turn.
const FREE_STEPS: u64 = 1 << 16;

impl Machine<'_> {
    /// Counts steps. Returns false if the turn has exceeded their limit: it is going to be undone, so the caller may
    /// stop early with any result.
    #[inline]
    pub fn scan(&self, steps: usize) -> bool {
        let total = self.scanned.get().saturating_add(steps as u64);
        self.scanned.set(total);
        total / STEPS_PER_INSTRUCTION <= self.limits.turn_instructions
            || !semantics::meters_all_work(self.semantics)
    }

    /// Counts steps, and traps if the turn has exceeded their limit.
    #[inline]
    pub fn spend_on_scan(&self, steps: usize) -> Result<(), Trap> {
        if self.scan(steps) {
            Ok(())
        } else {
            Err(self.out_of_instructions())
        }
    }

    /// Returns the instructions used, plus those that the steps are worth.
    #[inline]
    pub fn cost(&self) -> u64 {
        let steps = if semantics::meters_all_work(self.semantics) {
            self.scanned.get().saturating_sub(FREE_STEPS)
        } else {
            0
        };
        self.used().instructions + steps / STEPS_PER_INSTRUCTION
    }
}
