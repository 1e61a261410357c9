//! Compiles scripts to programs for `vm`: parsing, module resolution, the build stage, lints and fixes.
//!
//! The compiler is pure and never panics: the same files always produce the same program, and every error has a source
//! location. It does not read files or run workers.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod builder;
mod deploy_checks;
mod fixes;
pub mod functions;
#[cfg(test)]
mod fuzz;
mod hosts;
mod labels;
mod lints;
pub mod modules;
mod portability;
mod runtime;
pub mod stage;
mod stored;
mod syntax;
#[cfg(test)]
mod test_support;
#[cfg(test)]
mod tests;
mod trees;
pub mod typescript;
mod variables;
mod vendor_keys;

/// The contents of `troupe.d.ts`: TypeScript declarations for the script API.
pub const TYPES: &str = include_str!("../types/troupe.d.ts");
/// The contents of `troupe-testing.d.ts`: TypeScript declarations for the test API.
pub const TESTING_TYPES: &str = include_str!("../types/troupe-testing.d.ts");

pub use deploy_checks::{
    CallSite, CallSites, InputChange, KeyedStep, KeyedSteps, Outline, Replacement, Unit,
    call_across_upgrade, call_sites, input_change, keyed_steps, upgrade_calls,
};
pub use fixes::{AppliedFix, FixedFile, apply_fixes};
pub use hosts::declared_hosts;
pub use labels::label_names;
pub use modules::unique_keys::UniqueKeys;
pub use modules::{FileError, Files, Rejected};
pub use modules::{Host, Hosts};
pub use runtime::{LinkedFiles, link};
pub use stage::{Compiled, PACKAGE_PROGRAM_FACTOR, compile, compile_files};
pub use stored::explicit_keys;
pub use variables::{forgotten_variables, given_variables, manifest_of, variables_read_by};
pub use vendor_keys::has_private_key;
