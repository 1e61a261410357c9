//! A description of the step that a starting node is waiting for.

use std::sync::{Arc, Mutex, PoisonError};

/// The current startup step. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Progress(Arc<Mutex<String>>);

impl Progress {
    /// Returns the description of the current step, or an empty string before the first.
    #[must_use]
    pub fn waits(&self) -> String {
        let waits = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        waits.clone()
    }

    /// Sets the current step and logs it if it has changed.
    pub(crate) fn wait_for(&self, what: String) {
        let mut waits = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if *waits != what {
            tracing::info!("this node is not serving yet: {what}");
            *waits = what;
        }
    }
}
