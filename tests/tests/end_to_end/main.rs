//! Black-box tests of `troupe` processes through HTTP, the command line and the bus, with real NATS and Jaeger servers.
//!
//! Each test has its own processes. Run them with `./test system`, which gives the whole machine to those that measure time.
#![allow(clippy::unwrap_used)]

mod async_workers;
mod backup;
mod bench;
mod bus;
mod calls;
mod check;
mod command_line;
mod corruption;
mod development;
mod direct;
mod disk;
mod external_services;
mod failover;
mod faults;
mod generated_client;
mod guidance;
mod http_api;
mod input;
mod invalid_requests;
mod isolation;
mod labels;
mod membership;
mod migration;
mod modules;
mod operating;
mod partitions;
mod past;
mod payloads;
mod reactive;
mod recovery;
mod released;
mod renames;
mod replies;
mod scripts;
mod security;
mod services;
mod stored_programs;
mod subscriptions;
mod suspension;
mod telemetry;
mod testing;
mod workflows;
