//! Gives new fields and variables their first values.

mod constants;
mod fragments;
mod host;
mod variables;

pub(crate) use constants::outdated_constants;
pub(super) use fragments::Fragments;
pub(super) use host::MigrationHost;
pub(super) use variables::plan_variables;
