//! Counts executed instructions against the turn's limit, at the cost of one addition per jump.
//!
//! The exact count is derived on demand from the position within the current function. The limit is checked at jumps,
//! calls and returns, so it can be exceeded by at most the length of one function.

use crate::bytecode::ops::Target;
use crate::limits::Limits;
use crate::semantics::Semantics;

/// The instructions executed, minus the offset within the current function, so straight-line code needs no update. A
/// jump corrects the count by the instructions that it skips: down for a forward jump, up for a backward jump.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meter {
    base: i64,
    pub(super) limit: i64,
    /// Before semantics version 7, two shortcuts take effect even if the limit makes the slow path repeat their op: a
    /// numeric call is charged twice, and a loop over an array skips an item. Replaying those turns must do the same.
    pub(super) keeps_declined_effects: bool,
}

impl Meter {
    pub(super) fn new(limits: &Limits, semantics: Semantics) -> Meter {
        Meter {
            base: 0,
            limit: i64::try_from(limits.turn_instructions).unwrap_or(i64::MAX),
            keeps_declined_effects: !semantics.declines_without_effect(),
        }
    }

    /// Returns the instructions used, given the instruction offset of the current call.
    pub(super) fn used(&self, counted: u32) -> u64 {
        u64::try_from(self.base.saturating_add(i64::from(counted))).unwrap_or(0)
    }

    /// Sets the count to zero, and returns what it was.
    #[inline]
    pub(super) fn restart(&mut self, counted: u32) -> u64 {
        let used = self.used(counted);
        self.base = -i64::from(counted);
        used
    }

    /// Charges extra work. Returns false if the limit is exceeded.
    #[inline]
    pub(super) fn add(&mut self, instructions: u64) -> bool {
        let instructions = i64::try_from(instructions).unwrap_or(i64::MAX);
        self.base = self.base.saturating_add(instructions);
        self.is_within()
    }

    /// Charges extra work only if it stays within the limit, and returns whether it does.
    #[inline(always)]
    pub(super) fn try_add(&mut self, instructions: u32) -> bool {
        let fits = self.is_within_with(instructions);
        if fits {
            self.base += i64::from(instructions);
        }
        fits
    }

    /// Returns whether the count is within the limit.
    #[inline]
    pub(super) fn is_within(&self) -> bool {
        self.base <= self.limit
    }

    /// Like `is_within`, but includes the instruction offset of the current call.
    #[inline]
    pub(super) fn is_within_with(&self, counted: u32) -> bool {
        // The limit is not negative, so this cannot overflow.
        self.base <= self.limit - i64::from(counted)
    }

    /// Returns whether a jump would stay within the limit.
    #[inline]
    pub(super) fn allows_jump(&self, target: Target) -> bool {
        self.base + i64::from(target.skipped) <= self.limit
    }

    /// Accounts for a jump. Returns false if the limit is exceeded.
    #[inline]
    pub(super) fn jump(&mut self, target: Target) -> bool {
        self.base += i64::from(target.skipped);
        self.is_within()
    }

    /// Reverts `jump`.
    pub(super) fn undo(&mut self, target: Target) {
        self.base -= i64::from(target.skipped);
    }

    /// Adjusts the count when control moves from offset `before` in one function to offset `counted` in another.
    #[inline]
    pub(super) fn switch(&mut self, before: u32, counted: u32) {
        self.base += i64::from(before) - i64::from(counted);
    }
}
