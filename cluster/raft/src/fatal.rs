//! Signals a fatal error from the health monitors to the process, which then exits.

use tokio::sync::watch;

/// The first fatal error of a node, if any.
#[derive(Debug)]
pub struct Fatal(watch::Sender<Option<String>>);

impl Default for Fatal {
    fn default() -> Self {
        Self(watch::channel(None).0)
    }
}

impl Fatal {
    pub(crate) fn set(&self, reason: String) {
        self.0.send_if_modified(|known| {
            let is_first = known.is_none();
            known.get_or_insert(reason);
            is_first
        });
    }

    /// Waits for a fatal error and returns its message.
    pub async fn wait(&self) -> String {
        let mut reasons = self.0.subscribe();
        loop {
            if let Some(reason) = reasons.borrow_and_update().clone() {
                return reason;
            }
            reasons.changed().await.expect("`self` owns the sender");
        }
    }
}
