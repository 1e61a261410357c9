//! The rule by which semantics version 6 divides turns: only after a stream or large data, and with raised limits.

use crate::tasks::turn::Setting;
use js::limits::Limits;

/// Returns whether a turn whose input is no message can be divided.
pub(in crate::tasks::turn) fn divides(setting: &Setting<'_>, has_large_data: bool) -> bool {
    (setting.tasks).is_some_and(|tasks| has_large_data || tasks.table().continuation().is_some())
}

/// Returns the part of each limit after which a turn ends. Without a stream that is all of it, so that a turn which fits its
/// limits stays atomic.
pub(in crate::tasks::turn) fn share(limit: u64, has_streamed: bool) -> u64 {
    if has_streamed { limit / 2 } else { limit }
}

/// Returns the limits with which the last job of a turn still has all of `limits` to itself.
pub(in crate::tasks::turn) fn raised(limits: &Limits, has_streamed: bool) -> Limits {
    let raise = |limit: u64| limit.saturating_add(share(limit, has_streamed));
    Limits {
        turn_instructions: raise(limits.turn_instructions),
        turn_regex_steps: raise(limits.turn_regex_steps),
        turn_allocated_bytes: raise(limits.turn_allocated_bytes),
        ..limits.clone()
    }
}
