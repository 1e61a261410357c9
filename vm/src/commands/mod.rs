//! Commands as instructions: what lowering makes of the commands of a script, and what a script says about its workers.
//!
//! Before: `compiler`, or a program from the log. After: `program`, which holds them, and `control`, which runs them.
//! Guarantees: plain data; `verify` refuses what lowering would not make.

pub mod code;
pub mod instruction;
pub mod options;
mod sagas;
pub mod schedule;
pub mod verify;
