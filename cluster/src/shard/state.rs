//! The in-memory state of a shard: cached instances, timers, queues and channels.

pub(super) mod census;
pub(super) mod channels;
pub(super) mod hot;
pub(super) mod lanes;
pub(super) mod lives;
pub(super) mod places;
pub(super) mod queue;
pub(super) mod table;
pub(super) mod timers;
