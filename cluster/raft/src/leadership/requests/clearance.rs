//! Commits that a request waits at the leader, and commits its release before it is sent after all.
//!
//! The leader's memory proves nothing to its successor. Both steps do nothing for a request that may have been sent.

use cluster::dispatch::{Clearance, Dispatch, RequestEvent};

use super::admission::{self, Rejection};
use super::{DriverParts, record};
use crate::group::handover::Ticket;

/// Records that the request has reached no receiver, if this leader is its only sender.
pub(super) async fn give_up(parts: &DriverParts, request: &mut Dispatch) -> Result<(), Rejection> {
    if let Clearance::Sole(returns) = request.clearance {
        commit(parts, request, RequestEvent::Unsent(returns)).await?;
        request.clearance = Clearance::Withheld(returns.wrapping_add(1));
    }
    Ok(())
}

/// Waits until this node may send a request, and returns the ticket with which a handover waits for it. If a handover has
/// asked for the ticket that the request holds, the request first goes back to its shard.
pub(super) async fn admit(
    parts: &DriverParts,
    request: &mut Dispatch,
    held: Option<Ticket>,
) -> Result<Ticket, Rejection> {
    if let Some(ticket) = held {
        let admitted = tokio::select! {
            biased;
            () = ticket.requested() => None,
            admitted = admission::admit_as_leader(parts, request) => Some(admitted),
        };
        match admitted {
            Some(admitted) => return admitted.map(|()| ticket),
            None => give_up(parts, request).await?,
        }
    }
    let check = || admission::admit_as_leader(parts, request);
    parts.group.handover().admit(check).await
}

/// Counts a request towards its rate, and returns the end of its interval. If it would exceed the rate, the shard takes
/// it back until it has a new permit.
pub(super) async fn charge_rate(
    parts: &DriverParts,
    request: &mut Dispatch,
) -> Result<Option<u64>, Rejection> {
    let Some(permit) = &request.permit else {
        return Ok(None);
    };
    let now_ms = parts.time.now_ms();
    // Such a request fails without being sent.
    if request.repeat_error(now_ms).is_some() {
        return Ok(None);
    }
    if !permit.is_used
        && let Some(end_us) = parts.meters.charge(permit, now_ms)
    {
        return Ok(Some(end_us));
    }
    let renewal = RequestEvent::Renew {
        permit: permit.number,
        is_used: permit.is_used,
    };
    give_up(parts, request).await?;
    commit(parts, request, renewal).await?;
    Err(Rejection::Withdrawn)
}

/// Releases a request that is withheld.
pub(super) async fn obtain(parts: &DriverParts, request: &mut Dispatch) -> Result<(), Rejection> {
    if let Clearance::Withheld(returns) = request.clearance {
        commit(parts, request, RequestEvent::Release(returns)).await?;
        request.clearance = Clearance::Sole(returns);
        // The call may have ended during the commit.
        admission::admit(parts, request).await?;
    }
    Ok(())
}

/// Returns the report for a request that is not admitted, after recording that an expired one was not sent.
pub(super) async fn reject(
    parts: &DriverParts,
    request: &mut Dispatch,
    rejection: Rejection,
) -> Option<RequestEvent> {
    let report = rejection.report(request)?;
    give_up(parts, request).await.ok()?;
    Some(report)
}

/// Fails if the call has ended, or if another attempt or leader has taken over.
async fn commit(
    parts: &DriverParts,
    request: &Dispatch,
    event: RequestEvent,
) -> Result<(), Rejection> {
    match record(parts, request.stamp.id, event).await {
        Some(true) => Ok(()),
        Some(false) | None => Err(Rejection::Withdrawn),
    }
}
