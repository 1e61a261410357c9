//! The compiled form of a script's commands and worker options.
//!
//! These types are plain data. `verify` rejects any code that the compiler would not produce.

pub mod code;
pub mod durations;
pub mod instruction;
pub mod options;
mod outlook;
mod reachability;
pub mod rules;
mod sagas;
pub mod schedule;
pub mod verify;
