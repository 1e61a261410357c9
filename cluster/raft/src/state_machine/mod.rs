//! Applies committed entries, in log order, on the group's apply thread. Actions and events are published only after
//! the store has committed them.
//!
//! `host` adapts a `machine` to openraft. `shard` and `system` are the two machines, and `agreement` compares a
//! replica's state with the others'.

pub mod activity;
pub mod agreement;
pub mod apply_threads;
pub mod events;
pub mod host;
pub mod load;
pub mod machine;
pub mod memory;
pub mod shard;
pub mod spool;
pub mod system;
