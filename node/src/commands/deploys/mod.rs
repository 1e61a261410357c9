//! The commands that check and deploy workers, and manage their versions, schedules and jobs.

pub(super) mod check;
pub(super) mod deploy;
pub(super) mod jobs;
pub(super) mod migration_report;
mod outcome;
pub(super) mod releases;
pub(super) mod remedies;
pub(super) mod rollback;
pub(super) mod schedules;
pub(super) mod suspended;
pub(super) mod undeploy;
pub(super) mod versions;
