//! Records history steps, messages and output, and removes them when they expire.

pub(super) mod frames;
pub(super) mod notes;
pub(super) mod outputs;
pub(super) mod pruning;
pub(super) mod retirement;
pub(super) mod since;
