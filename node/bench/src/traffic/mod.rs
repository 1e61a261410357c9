//! The HTTP clients of the benchmark and the demo.

mod client;
mod connection;
mod secured;

pub use client::{Client, Reply};
pub(crate) use connection::{Connection, ConnectionError, Response};
pub(crate) use secured::secure;
