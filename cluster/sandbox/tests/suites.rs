//! The tests of the sandbox. They share a binary to avoid linking the VM several times.
#![allow(clippy::unwrap_used)]

mod builder;
mod calls;
mod intent;
mod language;
mod methods;
mod module_timers;
mod payments;
mod suspensions;
mod tree_rules;
