//! Shared test support: real services, clusters of processes, and waiting for conditions.
//!
//! It depends on no other workspace crate except `namespaces`, so the tests of any crate can use it.
#![allow(clippy::unwrap_used)]

pub mod budget;
pub mod cluster;
pub mod machines;
pub mod nats_client;
pub mod oracle;
pub mod random;
pub mod services;
pub mod wait;
