//! What a shard keeps beside its records, in memory: instances in use, timers, what is to be done next, channels.
//!
//! Before it: the store. After it: everything else of a shard. Leaves to others: what any of it means.

pub(super) mod census;
pub(super) mod channels;
pub(super) mod hot;
pub(super) mod lanes;
pub(super) mod lives;
pub(super) mod places;
pub(super) mod queue;
pub(super) mod table;
pub(super) mod timers;
