//! The Troupe server: gateway, HTTP API, access control, telemetry and settings.
//!
//! This crate selects the concrete bus and store, so the crates that it depends on use only their traits.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod administration;
pub mod backups;
pub mod certificates;
pub mod composition;
pub mod config;
mod content_coding;
mod credentials;
mod data_directory;
mod data_key;
pub mod deployment;
pub mod gateway;
pub mod hosts;
pub mod http;
mod https_client;
pub mod inspection;
pub mod jobs;
pub mod known_secrets;
pub mod live;
pub mod object_storage;
pub mod outgoing;
mod plain_http;
mod program_cache;
pub mod proxy;
mod recent_tokens;
mod redaction;
pub mod restore;
pub mod schedules;
pub mod secrets;
mod stored;
pub mod subscriptions;
pub mod telemetry;
pub mod terminal;
pub mod test_clock;
