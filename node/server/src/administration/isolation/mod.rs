//! Operator controls that contain a runaway worker: backlogs, quotas, and commands for all instances.

mod backlog;
mod quotas;
mod service_limits;
mod workers;

pub use quotas::balance_quotas;
pub use service_limits::LimitTarget;
pub use workers::WorkerAction;
