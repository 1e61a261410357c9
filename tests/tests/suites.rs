//! The suites that run in one process. They share a binary, because linking each would take longer than most run.
//!
//! `cluster_simulation` replaces the process's source of randomness, and `tidy` needs no build of Troupe, so those two
//! have their own.
#![allow(clippy::unwrap_used)]

mod accepted_work;
mod checkouts;
mod differential;
mod migrations;
mod modules;
mod orders;
mod packages;
mod side_effects;
mod simulation;
mod types;
