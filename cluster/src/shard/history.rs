//! Records history steps, messages and output, and removes them when they expire.

mod checkpoints;
mod dead_letters;
mod erasures;
pub(super) mod frames;
mod moves;
pub(super) mod outputs;
pub(super) mod past_settings;
pub(super) mod pruning;
pub(super) mod recording;
pub(super) mod retirement;
