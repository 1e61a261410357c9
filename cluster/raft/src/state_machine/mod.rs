//! Applies committed entries, in log order, on the group's apply thread. Actions and events are published only after
//! the store has committed them.
//!
//! `host` adapts a `machine` to openraft. `shard` and `system` are the two machines, `agreement` compares a
//! replica's state with the others', and `splits` hands shards over to a new group.

pub mod activity;
pub mod agreement;
pub mod applied;
pub mod apply_threads;
pub mod body_pools;
pub mod events;
pub mod extent;
mod helper_threads;
pub mod host;
pub mod load;
pub mod machine;
pub mod memory;
pub mod shard;
pub mod shard_protocol;
pub mod span_backlog;
pub mod splits;
pub mod spool;
pub mod system;
pub mod turn_quarantine;
pub mod watchdog;
