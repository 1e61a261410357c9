//! An in-process `Bus`, for a single node or for nodes that share a process.
//!
//! Payloads are shared, not encoded or copied. One publisher's messages reach a subscription in order, and drops are
//! counted. Tests can disconnect and partition nodes, and inject seeded loss and delay.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod bus;
mod faults;
mod links;
mod network;
mod pending;
mod routes;
mod shared;
mod subscriber;

pub use bus::MemoryBus;
pub use faults::LinkFaults;
pub use network::MemoryNetwork;
pub use shared::MemoryOptions;

#[cfg(test)]
mod tests;
