//! Checks, just before a service request is sent, that the calling worker is still waiting for it.
//!
//! A request can be queued for a long time: for a connection slot, behind other requests, or for a subscriber.
//! Meanwhile the call can end, even under another leader. So the check confirms leadership and reads the committed
//! state. It does not rely on `AbandonRequest` actions, which a deposed leader never receives.

use std::time::Duration;

use cluster::dispatch::{Clearance, Dispatch, RequestEvent};
use cluster::query;

use super::super::{DriverParts, log_unreadable};
use crate::group::handover::Ticket;

const CONFIRM_DEADLINE: Duration = Duration::from_secs(2);

/// The reason why a request must not be sent.
pub(super) enum Rejection {
    /// The calling worker is no longer waiting for the reply, or another task will send the request.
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

/// Checks that the caller still waits for the request. A one-way `send` always passes. Waits while this node cannot
/// confirm its leadership; losing leadership aborts the task.
pub(super) async fn admit(parts: &DriverParts, request: &Dispatch) -> Result<(), Rejection> {
    let Some(call) = &request.call else {
        return Ok(());
    };
    #[cfg(debug_assertions)]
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

/// Returns the ticket of a request that a shard has just passed to this leader. The next leader would take such a request
/// for sent, unless it is withheld.
pub(super) fn ticket_of(parts: &DriverParts, request: &Dispatch) -> Option<Ticket> {
    let is_withheld = matches!(request.clearance, Clearance::Withheld(_));
    (!is_withheld).then(|| parts.group.handover().ticket())
}

/// Like [`admit`], but never returns if this node has lost the shard.
pub(super) async fn admit_as_leader(
    parts: &DriverParts,
    request: &Dispatch,
) -> Result<(), Rejection> {
    while !(parts.group.leads() && parts.extent.shards().contains(&parts.shard.0)) {
        tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
    }
    admit(parts, request).await
}

/// Returns whether the request's call has timed out.
pub(super) fn is_expired(parts: &DriverParts, request: &Dispatch) -> bool {
    let is_over = |deadline_ms| deadline_ms <= parts.time.now_ms();
    request.deadline_ms.is_some_and(is_over)
}
