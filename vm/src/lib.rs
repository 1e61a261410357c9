//! The virtual machine that runs workers: programs, turns, snapshots and migration. It re-exports the JavaScript engine
//! from the `js` crate.
//!
//! It takes a program from the `compiler` crate and returns the outcome and effects of a turn as plain data. It is
//! deterministic: the same program, worker state and input give the same outcome on every platform. No script can hang
//! it, exhaust its memory, overflow its stack or make it panic. The caller, called the *host*, supplies time and
//! randomness and performs all I/O.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod activity;
pub mod commands;
mod functions;
pub mod future_calls;
pub mod methods;
pub mod migration;
pub mod placeholder;
pub mod program;
mod protocol;
mod queries;
pub mod reactive;
pub mod snapshot;
pub mod spans;
pub mod stored;
pub mod tables;
mod tasks;
mod trees;
pub mod turn;
pub mod waiting;
pub mod worker;

pub use js::{
    bytecode, codes, data, error, heap, image, limits, machine, observation, regex, semantics,
    source, text,
};

/// The JavaScript built-ins of both object models.
pub mod builtins {
    pub use js::builtins::*;
    pub use js::restricted::NATIVES;
}

pub use commands::durations::{duration_ms, duration_ms_under};
pub use commands::{options, schedule};
pub use functions::{QueryContext, QueryReader};
pub use js::codes::{CANCELLED, NO_REPLY};
pub use js::data::{Address, Data};
pub use js::error::ScriptError;
pub use js::limits::{BuildLimits, Limits};
pub use js::segments::SegmentCache;
pub use js::semantics::Semantics;
pub use js::source::diagnostic::{Diagnostic, Fix, Severity};
pub use js::source::{Source, Sources};
pub use js::text::closest;
pub use js::time_zones;
pub use program::{Program, ProgramError, ProgramHash, WorkerDefinition};
pub use protocol::reserved;
pub use protocol::{
    BackingOffCall, CallContext, Cause, ErrorOrigin, FailedMessage, HandlerFailure, HeldReply,
    KeyOrigin, KeySalt, Renewal,
};
pub use snapshot::SnapshotError;
pub use turn::{
    Command, Effect, Input, Labels, Note, Notes, Outcome, TracedTurn, Turn, TurnContext, Used,
    turn, turn_stepped, turn_traced, turn_with_spans,
};
pub use worker::{
    CallId, Counts, HeapSize, Identity, Intent, KeptState, RequestOptions, StepKey, Target,
    Unresolved, UnresolvedKind, WaitSummary, WaitingCall, WaitingStack, Worker, WorkerError,
    is_retryable,
};
