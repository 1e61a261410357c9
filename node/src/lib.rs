//! The command line of `troupe`: commands, what they print, the demo and the tests of workers. Before it comes `main`,
//! after it the server, which this crate starts. The only crate that reads arguments.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod arguments;
pub mod authority;
pub mod calendar;
pub mod client;
pub mod commands;
pub mod demo;
pub mod environment;
pub mod output;
mod script_errors;
pub mod testing;
