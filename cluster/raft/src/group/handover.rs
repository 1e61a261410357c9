//! Coordinates a planned change of a group's leader with the requests that the leader has open.
//!
//! While a handover is active, no request is sent. Each open one is first marked in the log as being worked on, so that
//! the next leader does not send it again. The node then finishes it, and forwards its result.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

/// How long a handover waits for the open requests to be marked. A group that cannot commit must not delay it.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
struct State {
    /// The number of handovers in progress, and the number that have ever begun.
    active: u32,
    begun: u64,
    /// The number of tickets.
    unprepared: u32,
}

/// The handovers of one group. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Handover(Arc<watch::Sender<State>>);

/// Holds back new requests until it is dropped.
pub(crate) struct ActiveHandover(Handover);

/// An open request that the next handover must wait for, until this is dropped.
pub(crate) struct Ticket {
    handover: Handover,
    begun: u64,
}

impl Handover {
    /// Begins a handover, and waits until the open requests can outlive it.
    pub(crate) async fn begin(&self) -> ActiveHandover {
        self.0.send_modify(|state| {
            state.active += 1;
            state.begun += 1;
        });
        let active = ActiveHandover(self.clone());
        let prepared = self.wait_until(|state| state.unprepared == 0);
        let _ = tokio::time::timeout(PREPARE_TIMEOUT, prepared).await;
        active
    }

    /// Makes an active handover, or else the next one, wait for the caller.
    pub(crate) fn ticket(&self) -> Ticket {
        let mut begun = 0;
        self.0.send_if_modified(|state| {
            state.unprepared += 1;
            begun = state.begun - u64::from(state.active > 0);
            false
        });
        let handover = self.clone();
        Ticket { handover, begun }
    }

    /// Returns a ticket for the next handover, once none is active.
    pub(crate) async fn next_ticket(&self) -> Ticket {
        let Ok(ticket) = self
            .admit(|| std::future::ready(Ok::<(), Infallible>(())))
            .await;
        ticket
    }

    /// Runs `check` outside all handovers, and again if one has begun meanwhile. Its success admits a request.
    pub(crate) async fn admit<E, F: Future<Output = Result<(), E>>>(
        &self,
        check: impl Fn() -> F,
    ) -> Result<Ticket, E> {
        loop {
            let begun = self.wait_until(|state| state.active == 0).await;
            check().await?;
            let mut is_admitted = false;
            self.0.send_if_modified(|state| {
                is_admitted = state.begun == begun;
                state.unprepared += u32::from(is_admitted);
                false
            });
            if is_admitted {
                let handover = self.clone();
                return Ok(Ticket { handover, begun });
            }
        }
    }

    /// Returns the number of handovers that had begun when the condition held.
    async fn wait_until(&self, condition: impl Fn(&State) -> bool) -> u64 {
        let mut states = self.0.subscribe();
        let state = states.wait_for(condition).await;
        state.map_or(0, |state| state.begun)
    }
}

impl Ticket {
    /// Waits until a handover begins.
    pub(crate) async fn requested(&self) {
        self.handover
            .wait_until(|state| state.begun > self.begun)
            .await;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        // Only an active handover waits for this, and every open request would be woken.
        self.handover.0.send_if_modified(|state| {
            state.unprepared -= 1;
            state.active > 0 && state.unprepared == 0
        });
    }
}

impl Drop for ActiveHandover {
    fn drop(&mut self) {
        self.0.0.send_modify(|state| state.active -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_handover_waits_for_open_requests_and_holds_back_new_ones() {
        let handover = Handover::default();
        let ticket = handover.next_ticket().await;
        let mut begun = std::pin::pin!(handover.begin());
        assert!(futures::poll!(begun.as_mut()).is_pending());
        ticket.requested().await;
        drop(ticket);
        let std::task::Poll::Ready(active) = futures::poll!(begun) else {
            panic!("the handover still waits");
        };
        let mut next = std::pin::pin!(handover.next_ticket());
        assert!(futures::poll!(next.as_mut()).is_pending());
        drop(active);
        assert!(futures::poll!(next).is_ready());
    }
}
