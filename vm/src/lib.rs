//! The machine of scripted workers: values, bytecode, built-ins, turns, snapshots, limits.
//!
//! Before: a program, which `compiler` makes of scripts. After: a turn's outcome and effects as plain data.
//! Guarantees: pure and total. The same program, worker and input give the same outcome on every
//! machine; no script can hang, exhaust memory, overflow the stack or panic a node.
//! Leaves to others: envelopes, clocks, entropy, I/O, namespaces.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod activity;
pub mod builtins;
pub mod bytecode;
pub mod codes;
pub mod commands;
pub mod data;
pub mod error;
pub mod heap;
pub mod limits;
pub mod machine;
pub mod migration;
pub mod program;
pub mod reactive;
pub mod regex;
pub mod semantics;
pub mod snapshot;
pub mod source;
pub mod text;
pub mod turn;
pub mod worker;

pub use codes::{CANCELLED, NO_REPLY};
pub use commands::options::duration_ms;
pub use commands::{options, schedule};
pub use data::{Address, Data};
pub use error::ScriptError;
pub use limits::{BuildLimits, Limits};
pub use program::{Program, ProgramError, ProgramHash, WorkerDefinition};
pub use snapshot::SnapshotError;
pub use source::diagnostic::{Diagnostic, Fix, Severity};
pub use source::{Source, Sources};
pub use text::closest;
pub use turn::{
    Command, Effect, Input, Labels, Note, Notes, Outcome, ShownTurn, Turn, TurnContext, Used, turn,
    turn_shown,
};
pub use worker::{
    CallId, Counts, Identity, Intent, KeptState, StepKey, Target, Terms, Unresolved,
    UnresolvedKind, Worker, WorkerError, may_pass,
};
