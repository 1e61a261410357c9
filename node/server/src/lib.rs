//! The Troupe server: gateway, HTTP API, access control, telemetry and settings.
//!
//! This crate connects adapters to their ports, so the crates below it do not know which bus or store they use.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod certificates;
pub mod composition;
pub mod config;
pub mod gateway;
pub mod http;
mod https_client;
pub mod outgoing;
pub mod restore;
pub mod schedules;
pub mod secrets;
pub mod subscriptions;
pub mod telemetry;
