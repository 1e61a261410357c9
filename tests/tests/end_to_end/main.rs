//! Black-box tests of `troupe` processes through HTTP, the command line and the bus, with real NATS and Jaeger servers.
//!
//! Each test has its own processes. Tests run in parallel, except those that measure time or partition the network.
#![allow(clippy::unwrap_used)]

mod async_workers;
mod backup;
mod bench;
mod bus;
mod calls;
mod check;
mod command_line;
mod corruption;
mod direct;
mod disk;
mod external_services;
mod faults;
mod generated_client;
mod guidance;
mod http_api;
mod input;
mod invalid_requests;
mod isolation;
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
mod released;
mod replies;
mod scripts;
mod security;
mod services;
mod subscriptions;
mod suspension;
mod telemetry;
mod testing;
mod tracing;
mod tutorial;

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

static MACHINE: RwLock<()> = RwLock::new(());

/// Lets a test run alongside others, but not alongside a `reserve_machine` test. Hold the guard until the test ends.
fn share_machine() -> RwLockReadGuard<'static, ()> {
    // A failed test poisons the lock. That is harmless, because the lock protects no data.
    MACHINE.read().unwrap_or_else(PoisonError::into_inner)
}

/// Makes a test run alone, because it measures time or partitions the network. Hold the guard until the test ends.
fn reserve_machine() -> RwLockWriteGuard<'static, ()> {
    MACHINE.write().unwrap_or_else(PoisonError::into_inner)
}
