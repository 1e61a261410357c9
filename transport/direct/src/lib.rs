//! A `Bus` that sends requests between nodes over direct TCP connections, and everything else over an underlying bus.
//!
//! If a direct connection fails, requests use the underlying bus. Nodes that know each other's addresses stay connected
//! while that bus is down. Only nodes with access to the same bus can connect and, with TLS, only those with a
//! certificate from the configured authority. Delivery is at most once; the `cluster` crate adds retries.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod accept;
mod address_book;
mod announce;
mod bus;
mod connection;
mod dial;
mod frame;
mod handshake;
mod lane;
mod limits;
mod node;
mod routes;
mod shared;
mod socket;
#[cfg(test)]
mod tests;
mod tls;

pub use bus::DirectBus;
pub use lane::LaneKind;
pub use node::{Direct, DirectOptions, StartError};
pub use tls::{TlsFiles, crypto_provider};
