//! Tests the language cases in `tests/lang`: their output, suggested fixes, rule coverage and serialization.
#![allow(clippy::disallowed_methods)]

mod cases;
mod fixes;
mod pages;
mod rules;
mod snapshots;
mod spans;
mod stored;
mod stored_runs;
mod tree_forms;
mod workflow_options;
