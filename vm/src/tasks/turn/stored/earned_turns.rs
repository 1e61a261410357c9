//! [`TurnBudget`]: the number of turns after which jobs that keep causing others count as an endless loop.

use super::Setting;
use super::stored::division;
use crate::protocol::Input;

/// The number of turns that jobs get without earning any.
const TURNS_MIN: u32 = 32;
/// The most turns that jobs can get.
const TURNS_MAX: u32 = 1000;

/// The sizes from which a reply and a state count as large data.
const LARGE_REPLY_BYTES: u32 = 256 << 10;
const LARGE_STATE_BYTES: u64 = 2 << 20;

/// The turns of the jobs since their queue was last empty. A continuation stores `used` and `earned`, so what has justified
/// a turn need not be visible later.
#[derive(Clone, Copy, Default)]
pub(super) struct TurnBudget {
    /// The number of earlier turns.
    pub(super) used: u32,
    /// The turns that the jobs get in any case.
    granted: u32,
    /// The further turns that their work or their data justifies.
    pub(super) earned: u32,
}

fn is_large_reply(input: &Input) -> bool {
    matches!(input, Input::Reply { body, .. } if body.shape().byte_count >= LARGE_REPLY_BYTES)
}

impl TurnBudget {
    /// Returns the budget of a turn, before it has taken over a continuation.
    #[inline]
    pub(super) fn of(
        setting: &Setting<'_>,
        input: &Input,
        is_message: bool,
        has_streamed: bool,
    ) -> TurnBudget {
        let semantics = setting.context.semantics;
        let has_large_state =
            (setting.tasks).is_some_and(|it| it.image.stored_bytes() >= LARGE_STATE_BYTES);
        // A library's work on such data cannot be counted in advance.
        let has_large_data =
            has_streamed || semantics.divides_turns() && (has_large_state || is_large_reply(input));
        let (granted, earned) = if semantics.divides_all_turns() {
            (TURNS_MIN, has_large_data && !is_message)
        } else if !is_message && division::divides(setting, has_large_data) {
            (TURNS_MAX, false)
        } else {
            (0, false)
        };
        TurnBudget {
            used: 0,
            granted,
            earned: if earned { TURNS_MAX } else { 0 },
        }
    }

    /// Takes over the numbers that a continuation has stored.
    pub(super) fn resume(&mut self, used: u32, earned: u32) {
        self.used = used.saturating_add(1);
        self.earned = self.earned.max(earned.min(TURNS_MAX));
    }

    /// Notes an input that has been held behind earlier jobs, and is delivered now.
    pub(super) fn note_held_input(&mut self, input: &Input) {
        if is_large_reply(input) {
            self.earned = TURNS_MAX;
        }
    }

    /// Adds a turn, for work that would have had one if it had arrived alone.
    pub(super) fn earn(&mut self) {
        self.earned = TURNS_MAX.min(self.earned + 1);
    }

    /// Returns whether the jobs get any turns without earning them.
    pub(super) fn is_granted(&self) -> bool {
        self.granted > 0
    }

    /// Returns whether the jobs may continue in another turn.
    pub(super) fn has_turn_left(&self) -> bool {
        self.used < TURNS_MAX.min(self.granted + self.earned)
    }
}
