//! The in-memory state of a shard: cached instances, timers, queues and channels.

pub(super) mod activity;
pub(super) mod cache;
pub(super) mod channels;
pub(super) mod incarnations;
mod incidents;
pub(super) mod index;
pub(super) mod instance_counts;
pub(super) mod key_salts;
pub(super) mod lanes;
pub(super) mod queue;
pub(super) mod rounds;
pub(super) mod slot_map;
mod stored;
pub(super) mod table;
pub(super) mod timers;
mod wait_index;
