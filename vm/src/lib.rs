//! The virtual machine that runs workers: values, bytecode, built-ins, turns, snapshots and limits.
//!
//! It takes a program from the `compiler` crate and returns the outcome and effects of a turn as plain data. It is
//! deterministic: the same program, worker state and input give the same outcome on every platform. No script can hang
//! it, exhaust its memory, overflow its stack or make it panic. The caller, called the *host*, supplies time and
//! randomness and performs all I/O.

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
pub mod image;
mod legacy_messages;
pub mod limits;
pub mod machine;
pub mod migration;
pub mod program;
pub mod reactive;
pub mod regex;
mod segments;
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
pub use segments::SegmentCache;
pub use snapshot::SnapshotError;
pub use source::diagnostic::{Diagnostic, Fix, Severity};
pub use source::{Source, Sources};
pub use text::closest;
pub use turn::{
    Command, Effect, Input, Labels, Note, Notes, Outcome, TracedTurn, Turn, TurnContext, Used,
    turn, turn_stepped, turn_traced,
};
pub use worker::{
    CallId, Counts, HeapSize, Identity, Intent, KeptState, RequestOptions, StepKey, Target,
    Unresolved, UnresolvedKind, WaitSummary, WaitingCall, WaitingStack, Worker, WorkerError,
    is_retryable,
};
