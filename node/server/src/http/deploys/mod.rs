//! The routes that deploy workers, and manage their versions, schedules and jobs.

pub(super) mod jobs;
pub(super) mod programs;
pub(super) mod releases;
pub(super) mod schedules;
pub(super) mod versions;
