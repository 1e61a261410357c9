//! Tracks the subscriptions that the server has rejected.
//!
//! A server reports a rejection only as an error of the whole connection, and then drops the subscription. It does the
//! same when a configuration reload withdraws a permission.

use std::collections::BTreeMap;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::limits::REFUSAL_LIFETIME;

/// When each pattern was last rejected.
pub(crate) type Refused = BTreeMap<String, Instant>;

/// The recent rejections of one connection.
#[derive(Default)]
pub(crate) struct Refusals(watch::Sender<Refused>);

impl Refusals {
    /// Records a server error if it rejects a subscription, and returns whether it does.
    pub(crate) fn record(&self, error: &str) -> bool {
        let Some(pattern) = refused_pattern(error) else {
            return false;
        };
        self.0.send_modify(|refused| {
            refused.retain(|_, at| at.elapsed() < REFUSAL_LIFETIME);
            if refused.insert(pattern, Instant::now()).is_none() {
                tracing::warn!(error, "the bus rejected a subscription; retrying");
            }
        });
        true
    }

    /// Returns the patterns that are currently rejected.
    pub(crate) fn current(&self) -> Vec<String> {
        let refused = self.0.borrow();
        let recent = refused
            .iter()
            .filter(|(_, at)| at.elapsed() < REFUSAL_LIFETIME);
        recent.map(|(pattern, _)| pattern.clone()).collect()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Refused> {
        self.0.subscribe()
    }
}

/// Extracts the pattern from `Permissions Violation for Subscription to "PATTERN"`, which may be followed by a queue
/// group.
fn refused_pattern(error: &str) -> Option<String> {
    let (_, quoted) = error.split_once("Violation for Subscription to ")?;
    let mut strings = serde_json::Deserializer::from_str(quoted).into_iter::<String>();
    strings.next()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pattern_is_read_from_each_form_of_a_refusal() {
        for rest in ["", r#" using queue "q""#, r#" (sid "3")"#] {
            let error = format!(r#"Permissions Violation for Subscription to "zürich.>"{rest}"#);
            assert_eq!(refused_pattern(&error).as_deref(), Some("zürich.>"));
        }
        assert_eq!(
            refused_pattern(r#"Permissions Violation for Publish to "a""#),
            None
        );
    }
}
