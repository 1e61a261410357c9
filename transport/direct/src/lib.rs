//! A `Bus` that sends requests between nodes over direct TCP connections, and everything else over an underlying bus.
//!
//! A node that cannot be connected to is reached through the underlying bus. Nodes that know each other's addresses
//! stay connected while that bus is down. Only nodes with access to the same bus can connect and, with TLS, only those
//! with a certificate from the configured authority. Delivery is not guaranteed: the channels in `cluster` provide
//! that.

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
pub use tls::TlsFiles;
