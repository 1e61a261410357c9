//! Runs the raft groups of one node on openraft: the system group, and groups that each carry a range of shards.
//!
//! Commands enter as opaque entries and reach the group's `apply` once a quorum has flushed them. Nothing is
//! acknowledged before it is flushed. The `cluster` crate defines the commands.
//!
//! The modules are layered, from `types` and `ports` up to `node`; see `ARCHITECTURE.md`.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod backup;
pub mod clock;
mod encryption;
pub mod errors;
pub mod fatal;
pub mod group;
pub mod health;
pub mod heartbeat;
pub mod latencies;
pub mod leadership;
pub mod limits;
pub mod log;
pub mod membership;
pub mod node;
mod operation;
pub mod payloads;
pub mod placement;
pub mod ports;
pub mod progress;
pub mod records;
pub mod replicas;
pub mod replication;
pub mod routing;
pub mod rpc;
pub mod spans;
pub mod state_machine;
pub mod status;
pub mod types;

pub use node::{Config, Groups, Ports, StartError};
