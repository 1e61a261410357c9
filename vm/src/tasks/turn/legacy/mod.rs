//! The parts of the scheduler that only earlier editions and semantics versions use. Their behaviour is frozen.

pub(super) mod division;
mod steps;
