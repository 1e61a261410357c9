//! The turns that jobs get before semantics version 8, where their number depends on the kind of work and the size of its data.

use super::division;
use crate::protocol::Input;
use crate::tasks::turn::Setting;

/// The number of turns that jobs get without earning any.
const TURNS_MIN: u32 = 32;
const TURNS_MAX: u32 = 1000;

/// The sizes from which a reply and a state count as large data.
const LARGE_REPLY_BYTES: u32 = 256 << 10;
const LARGE_STATE_BYTES: u64 = 2 << 20;

#[derive(Clone, Copy, Default)]
pub(in crate::tasks::turn) struct EarnedTurns {
    /// The turns that the jobs get in any case.
    granted: u32,
    /// The further turns that their work or their data justifies. A continuation stores this number.
    pub(in crate::tasks::turn) earned: u32,
}

fn is_large_reply(input: &Input) -> bool {
    matches!(input, Input::Reply { body, .. } if body.shape().byte_count >= LARGE_REPLY_BYTES)
}

impl EarnedTurns {
    /// Returns the turns before a continuation has been taken over.
    pub(in crate::tasks::turn) fn of(
        setting: &Setting<'_>,
        input: &Input,
        is_message: bool,
        has_streamed: bool,
    ) -> EarnedTurns {
        let semantics = setting.context.semantics;
        let has_large_state =
            (setting.tasks).is_some_and(|it| it.image.stored_bytes() >= LARGE_STATE_BYTES);
        let has_large_data =
            has_streamed || semantics.divides_turns() && (has_large_state || is_large_reply(input));
        let (granted, earned) = if semantics.divides_all_turns() {
            (TURNS_MIN, has_large_data && !is_message)
        } else if !is_message && division::divides(setting, has_large_data) {
            (TURNS_MAX, false)
        } else {
            (0, false)
        };
        EarnedTurns {
            granted,
            earned: if earned { TURNS_MAX } else { 0 },
        }
    }

    /// Takes over the number that a continuation has stored.
    pub(in crate::tasks::turn) fn resume(&mut self, earned: u32) {
        self.earned = self.earned.max(earned.min(TURNS_MAX));
    }

    /// Notes an input that has been held behind earlier jobs, and is delivered now.
    pub(in crate::tasks::turn) fn note_held_input(&mut self, input: &Input) {
        if is_large_reply(input) {
            self.earned = TURNS_MAX;
        }
    }

    /// Adds a turn, for work that would have had one if it had arrived alone.
    pub(in crate::tasks::turn) fn earn(&mut self) {
        self.earned = TURNS_MAX.min(self.earned + 1);
    }

    /// Returns whether the jobs get any turns without earning them.
    pub(in crate::tasks::turn) fn is_granted(self) -> bool {
        self.granted > 0
    }

    pub(in crate::tasks::turn) fn total(self) -> u32 {
        TURNS_MAX.min(self.granted + self.earned)
    }
}
