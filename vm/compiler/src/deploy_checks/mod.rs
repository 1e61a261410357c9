//! Reads from the sources of a program what a deploy must check.

mod call_sites;
mod inputs;
mod keyed_steps;
mod outline;
mod replacements;
mod upgrades;

pub use call_sites::{CallSite, CallSites, call_sites};
pub use inputs::{InputChange, input_change};
pub use keyed_steps::{KeyedStep, KeyedSteps, keyed_steps};
pub use outline::{Outline, Unit};
pub use replacements::Replacement;
pub use upgrades::{call_across_upgrade, upgrade_calls};
