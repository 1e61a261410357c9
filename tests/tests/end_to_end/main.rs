//! Troupe from outside, as its users meet it: processes of `troupe node` on a real NATS server, traces in a
//! real Jaeger, HTTP, the command line and the bus. Comes after the tests of every part; nothing here knows
//! the inside of a node. Each test starts, harms and ends its own processes only, beside others; those that compare
//! times have the machine for themselves.
#![allow(clippy::unwrap_used)]

mod backup;
mod bench;
mod bus;
mod calls;
mod charges;
mod check;
mod command_line;
mod corruption;
mod direct;
mod disk;
mod external_services;
mod faults;
mod generated_client;
mod guidance;
mod input;
mod isolation;
mod journey;
mod labels;
mod membership;
mod migration;
mod modules;
mod operating;
mod partitions;
mod past;
mod payloads;
mod reactive;
mod readme;
mod recovery;
mod refusals;
mod released;
mod replies;
mod restarts;
mod scripts;
mod security;
mod services;
mod slow_readers;
mod standing_still;
mod strangers;
mod subscriptions;
mod telemetry;
mod testing;
mod tracing;
mod tutorial;

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

static MACHINE: RwLock<()> = RwLock::new(());

/// Waits until no test needs the machine for itself; a test holds what it gets until its end.
fn turn() -> RwLockReadGuard<'static, ()> {
    // A test that failed while it held the machine has ended all the same.
    MACHINE.read().unwrap_or_else(PoisonError::into_inner)
}

/// As [`turn`], for a test that compares times or cuts networks: no other runs beside it.
fn alone() -> RwLockWriteGuard<'static, ()> {
    MACHINE.write().unwrap_or_else(PoisonError::into_inner)
}
