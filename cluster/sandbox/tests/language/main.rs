//! Tests the language cases in `tests/lang`: their output, suggested fixes, rule coverage and serialization.
//!
//! They share one binary to avoid linking the VM several times.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod async_lints;
mod cases;
mod fixes;
mod pages;
mod remedies;
mod rules;
mod snapshots;
mod spans;
mod stored_tasks;
