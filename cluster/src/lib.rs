//! The deterministic core of a group: commands in, state and actions out.
//!
//! Before it on a message's way: a raft group, which gives committed entries. After it: the leader's
//! driver, which carries out actions. Guarantees: no clock, entropy, threads, files or network; the
//! same entries give the same state, outcomes and actions everywhere.
//! Leaves to others: consensus and durability (`cluster-raft`, `cluster-store`), doors (`node`).

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod address;
pub mod builtin;
pub mod codes;
pub mod deadlock;
pub mod engine;
mod entries;
mod hash;
pub mod keys;
mod large;
pub mod limits;
pub mod message;
pub mod placement;
mod program;
pub mod query;
pub mod record;
pub mod replay;
pub mod shard;
pub mod store;
pub mod system;

pub use address::shard_of;
pub use builtin::BuiltIn;
pub use entries::action::{Action, Applied};
pub use entries::command::Command;
pub use entries::entry::{Entry, EntryStamp};
pub use entries::outcome::{Outcome, Progress, Receipt, Refusal, StateHash};
pub use entries::{action, agreement, command, cut, dispatch, entry, outcome};
pub use message::{Body, Message, Parcel, ProgramId};
pub use shard::{Shard, ShardError, ShardIdentity};
pub use system::{System, SystemCommand, SystemEntry, SystemOutcome, SystemState};
