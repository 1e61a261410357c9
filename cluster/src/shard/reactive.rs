//! Subscriptions to reactive functions and to the states of instances.

pub(super) mod sources;
pub(super) mod subscriptions;
