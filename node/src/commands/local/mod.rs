//! The commands that run on this machine alone, or start their own cluster.

pub(super) mod bench;
pub(super) mod completions;
pub(super) mod demo;
pub(super) mod dev;
pub(super) mod live_logs;
pub(super) mod man_pages;
pub(super) mod new;
pub(super) mod run;
pub(super) mod test;
pub(super) mod types;
