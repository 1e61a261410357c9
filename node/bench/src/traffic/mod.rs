//! The HTTP clients of the benchmark and the demo.

mod client;
mod connection;
mod secured;

pub use client::{Client, Reply};
pub(crate) use connection::{Answer, Connection, ConnectionError};
pub(crate) use secured::secure;
