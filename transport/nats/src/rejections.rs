//! Tracks the subscriptions that the server has rejected.
//!
//! A server reports a rejection only as an error of the whole connection, and then drops the subscription. It does the
//! same when a configuration reload withdraws a permission.

use std::collections::BTreeMap;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::limits::REJECTION_LIFETIME;

/// When each pattern was last rejected.
pub(crate) type RejectionTimes = BTreeMap<String, Instant>;

/// The recent rejections of one connection.
#[derive(Default)]
pub(crate) struct Rejections(watch::Sender<RejectionTimes>);

impl Rejections {
    /// Records a server error if it rejects a subscription, and returns whether it does.
    pub(crate) fn record(&self, error: &str) -> bool {
        let Some(pattern) = rejected_pattern(error) else {
            return false;
        };
        self.0.send_modify(|rejected| {
            rejected.retain(|_, at| at.elapsed() < REJECTION_LIFETIME);
            if rejected.insert(pattern, Instant::now()).is_none() {
                tracing::warn!(error, "the bus rejected a subscription; retrying");
            }
        });
        true
    }

    /// Returns the patterns that are currently rejected.
    pub(crate) fn current(&self) -> Vec<String> {
        let rejected = self.0.borrow();
        let recent = rejected
            .iter()
            .filter(|(_, at)| at.elapsed() < REJECTION_LIFETIME);
        recent.map(|(pattern, _)| pattern.clone()).collect()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<RejectionTimes> {
        self.0.subscribe()
    }
}

/// Extracts the pattern from `Permissions Violation for Subscription to "PATTERN"`, which may be followed by a queue
/// group.
fn rejected_pattern(error: &str) -> Option<String> {
    let (_, quoted) = error.split_once("Violation for Subscription to ")?;
    let mut strings = serde_json::Deserializer::from_str(quoted).into_iter::<String>();
    strings.next()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pattern_is_read_from_each_form_of_a_rejection() {
        for rest in ["", r#" using queue "q""#, r#" (sid "3")"#] {
            let error = format!(r#"Permissions Violation for Subscription to "zürich.>"{rest}"#);
            assert_eq!(rejected_pattern(&error).as_deref(), Some("zürich.>"));
        }
        assert_eq!(
            rejected_pattern(r#"Permissions Violation for Publish to "a""#),
            None
        );
    }
}
