//! Operator controls that contain a runaway worker: backlogs, quotas, and commands for all instances.

mod backlog;
mod quotas;
mod workers;

pub use quotas::balance_quotas;
pub use workers::WorkerAction;
