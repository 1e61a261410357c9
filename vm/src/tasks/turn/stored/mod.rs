//! The parts of the scheduler that only stored programs and old logs use. Their behaviour is frozen.

mod attempts;
pub(super) mod division;
mod draining;
pub(super) mod earned_turns;
mod keys;
mod steps;

pub(crate) use keys::{is_hashed_header, is_key_header};
