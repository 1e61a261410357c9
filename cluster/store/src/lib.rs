//! Implementations of the `StateStore` port: on disk with fjall, and in memory (re-exported from `cluster`).
//!
//! Both pass the port's conformance suite. This crate does not depend on raft.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod disk;
pub mod limits;

pub use cluster::store::memory;
pub use disk::{DiskStats, DiskStores};
pub use limits::DiskSettings;
