//! Stores requests to services until they are answered. The shard's leader sends them.

pub(super) mod dispatch;
