//! A description of the step that a starting node is waiting for.

use std::sync::Arc;

use parking_lot::Mutex;

/// The current startup step. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Progress(Arc<Mutex<String>>);

impl Progress {
    /// Returns the description of the current step, or an empty string before the first.
    #[must_use]
    pub fn waiting_for(&self) -> String {
        let waiting_for = self.0.lock();
        waiting_for.clone()
    }

    /// Sets the current step and logs it if it has changed.
    pub(crate) fn wait_for(&self, condition: String) {
        let mut waiting_for = self.0.lock();
        if *waiting_for != condition {
            tracing::info!("this node is not serving yet: {condition}");
            *waiting_for = condition;
        }
    }
}
