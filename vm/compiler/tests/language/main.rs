//! Tests the language through the crate's public interface: random command trees, limits and message redelivery.
//!
//! The tests share one binary to save link time.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod combinations;
mod commands;
mod declined_ops;
mod fast_path;
mod limits;
mod natives;
mod redelivery;
mod stored;
mod stored_patterns;
