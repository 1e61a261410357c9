//! The settings that all files of a test run share.

use crate::arguments::ProjectArguments;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The settings of a test run.
#[derive(Debug)]
pub struct Settings {
    /// Runs only tests whose full name contains this string.
    pub filter: Option<String>,
    /// Whether to stop at the first failure.
    pub bail: bool,
    /// The time limit of each test.
    pub timeout: Duration,
    /// The selected environment and variables.
    pub project: ProjectArguments,
    failed: AtomicBool,
}

impl Settings {
    /// Creates the settings for one run.
    #[must_use]
    pub fn new(filter: Option<String>, bail: bool, timeout: Duration) -> Settings {
        Settings {
            filter,
            bail,
            timeout,
            project: ProjectArguments::default(),
            failed: AtomicBool::new(false),
        }
    }

    pub(super) fn matches_filter(&self, name: &[String]) -> bool {
        let filter = self.filter.as_deref();
        filter.is_none_or(|filter| name.join(" > ").contains(filter))
    }

    /// Returns whether `--bail` has stopped the run.
    pub(super) fn stops(&self) -> bool {
        self.bail && self.failed.load(Ordering::Relaxed)
    }

    pub(super) fn note_failure(&self) {
        self.failed.store(true, Ordering::Relaxed);
    }
}
