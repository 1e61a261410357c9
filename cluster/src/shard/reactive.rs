//! Subscriptions to reactive functions and to the states of instances.

mod derived;
pub(super) mod sources;
pub(super) mod subscriptions;
