//! A `Bus` over NATS, shared by the nodes of a cluster and external services.
//!
//! Every call has a deadline. A lost connection is detected, reported and restored. Drops are counted. `subscribe`
//! returns only after the server has registered the subscription. Core NATS delivers at most once; see
//! `docs/decisions/0002-nats-bus.md`.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod auth;
mod bus;
mod convert;
mod credentials;
mod inbox;
pub mod limits;
mod listeners;
mod options;
mod pending;
mod probe;
mod rejections;
mod resubscribe;
mod state;
mod subscriber;
mod tls;

pub use auth::NatsAuth;
pub use bus::NatsBus;
pub use credentials::redact_urls;
pub use options::{NatsOptions, Server};
