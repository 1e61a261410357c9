//! The benchmarks. Each starts a cluster or uses a running one, and returns its results for the report.

pub(super) mod background;
pub(super) mod console;
pub(super) mod curves;
pub(super) mod failover;
pub(super) mod faults;
pub(super) mod isolation;
pub(super) mod load;
pub(super) mod migrate;
pub(super) mod overload;
pub(super) mod past;
pub(super) mod scale;
pub(super) mod start;
