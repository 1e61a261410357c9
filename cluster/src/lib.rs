//! The deterministic state machines of shards and of the system group.
//!
//! They take committed entries and produce state, outcomes, and actions for the leader. The crate uses no clock,
//! randomness, threads, files or network, so the same entries give the same results on every replica. Consensus and
//! durability are in `cluster-raft` and `cluster-store`.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod address;
pub mod builtin;
pub mod codes;
pub mod deadlock;
pub mod engine;
mod entries;
mod hash;
pub mod invariants;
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
pub mod tables;
mod wording;

pub use address::{Aliases, is_limiter, shard_of};
pub use builtin::BuiltIn;
pub use entries::action::{Action, Applied};
pub use entries::command::Command;
pub use entries::entry::{Entry, EntryStamp};
pub use entries::outcome::{Outcome, Progress, Receipt, Rejection, StateHash};
pub use entries::{action, agreement, command, cut, dispatch, entry, outcome};
pub use message::{Body, Message, Parcel, ProgramId};
pub use shard::group::ShardGroup;
pub use shard::{Shard, ShardError, ShardIdentity};
pub use system::{System, SystemCommand, SystemEntry, SystemOutcome, SystemState};
pub use wording::parse_attempt_note;
