//! Reads from the sources of a program what a deploy must check.

mod keyed_steps;
mod upgrades;

pub use keyed_steps::keyed_steps;
pub use upgrades::upgrade_calls;
