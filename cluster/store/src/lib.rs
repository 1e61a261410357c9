//! Implementations of the `StateStore` trait: on disk with fjall, and in memory (re-exported from `cluster`).
//!
//! Both pass the conformance suite in `cluster::store::conformance`. This crate does not depend on raft.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod disk;
pub mod limits;

pub use cluster::store::memory;
pub use disk::{DiskStats, DiskStores};
pub use limits::DiskSettings;
