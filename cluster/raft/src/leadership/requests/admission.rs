//! The last check before a request leaves the node: its call must still be open.
//!
//! A request can wait here for a long time: for a connection slot, behind other requests, or for a listener. Meanwhile
//! its call can end, also under another leader. So the check confirms leadership and reads the committed state. It
//! does not rely on `AbandonRequest` actions, which a deposed leader never receives.

use std::time::Duration;

use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::query;

use super::super::{DriverParts, log_unreadable};

/// How long one confirmation of leadership may take.
const CONFIRM_DEADLINE: Duration = Duration::from_secs(2);

/// The reason why a request must not be sent.
pub(super) enum Rejection {
    /// Its call has ended.
    Withdrawn,
    /// Its call has timed out, although the shard has not processed that yet.
    Expired,
}

impl Rejection {
    /// Returns the report that makes the shard drop the request.
    pub(super) fn report(&self, request: &Dispatch) -> Option<RequestEvent> {
        matches!(self, Rejection::Expired).then(|| RequestEvent::NoResponse {
            attempt: request.attempt,
            reason: "the call timed out before it was sent".to_owned(),
        })
    }
}

/// Returns when the request may be sent. A plain `send` always may. While this node cannot confirm that it leads, the
/// request waits; the end of the leadership drops the task.
pub(super) async fn admit(parts: &DriverParts, request: &Dispatch) -> Result<(), Rejection> {
    let Some(call) = &request.call else {
        return Ok(());
    };
    #[cfg(feature = "mutants")]
    if parts.limits.sends_withdrawn {
        return Ok(());
    }
    loop {
        if parts.group.linearise(CONFIRM_DEADLINE).await.is_ok() {
            match query::calls::is_wanted(&*parts.reader, call, request.stamp.id) {
                Ok(false) => return Err(Rejection::Withdrawn),
                Ok(true) if is_expired(parts, request) => return Err(Rejection::Expired),
                Ok(true) => return Ok(()),
                Err(error) => log_unreadable(parts.shard, "a request", &error),
            }
        }
        tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
    }
}

/// Returns whether the request's call has timed out.
pub(super) fn is_expired(parts: &DriverParts, request: &Dispatch) -> bool {
    let is_over = |deadline_ms| deadline_ms <= parts.time.now_ms();
    request.deadline_ms.is_some_and(is_over)
}
