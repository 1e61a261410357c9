//! The benchmarks. Each starts a cluster or uses a running one, and returns rows and figures.

pub(super) mod beside;
pub(super) mod curves;
pub(super) mod failover;
pub(super) mod isolation;
pub(super) mod load;
pub(super) mod migrate;
pub(super) mod overload;
pub(super) mod past;
pub(super) mod start;
pub(super) mod ways;
