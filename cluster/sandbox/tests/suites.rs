//! The tests of the sandbox. They share a binary to avoid linking the VM several times.
#![allow(clippy::unwrap_used)]

mod builder;
mod calls;
mod known_faults;
mod language;
mod payments;
mod suspensions;
