//! One attempt of a request to a built-in service, which can outlive the leadership under which it began.

use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use cluster::dispatch::{HANDOVER_LEASE_MS, RequestEvent, ServiceReport};
use cluster::{Command, Outcome};
use tokio::sync::watch;
use transport::MessageId;

use super::DriverParts;
use crate::errors::ProposeError;
use crate::group::handover::Ticket;

const LEASE: Duration = Duration::from_millis(HANDOVER_LEASE_MS);

#[derive(Default)]
pub(super) struct Exchange {
    is_handed_over: watch::Sender<bool>,
    body: OnceLock<Bytes>,
}

impl Exchange {
    /// Keeps the body of the response until its result is committed. The HTTP client counts it for as long as it exists.
    pub(super) fn keep(&self, body: Bytes) {
        let _ = self.body.set(body);
    }

    pub(super) fn is_handed_over(&self) -> bool {
        *self.is_handed_over.borrow()
    }

    pub(super) async fn handed_over(&self) {
        let _ = self.is_handed_over.subscribe().wait_for(|it| *it).await;
    }

    /// Proposes a command once. After a handover, it goes to whichever node leads the shard.
    pub(super) async fn propose(
        &self,
        parts: &DriverParts,
        command: Command,
    ) -> Result<Vec<Outcome>, ProposeError> {
        if self.is_handed_over() {
            parts.router.submit(parts.shard, vec![command], LEASE).await
        } else {
            parts.try_propose(command).await
        }
    }

    /// Waits for a handover. The node does not stop while the result exists, unless its grace period ends.
    pub(super) async fn await_handover(
        &self,
        parts: &DriverParts,
        ticket: &Ticket,
    ) -> watch::Receiver<bool> {
        ticket.requested().await;
        self.is_handed_over.send_replace(true);
        parts.router.handed_over.subscribe()
    }

    /// Keeps the shard from sending the request again. Returns when it is no longer wanted, or its lease is lost.
    pub(super) async fn renew_lease(
        &self,
        parts: &DriverParts,
        request: MessageId,
        ticket: Ticket,
    ) {
        let event = RequestEvent::Working {
            for_ms: HANDOVER_LEASE_MS,
        };
        let command = Command::ServiceReport(ServiceReport { request, event });
        let mut ticket = Some(ticket);
        while let Ok(outcomes) = self.propose(parts, command.clone()).await
            && outcomes
                .iter()
                .any(|it| matches!(it, Outcome::Wanted(true)))
        {
            drop(ticket.take());
            tokio::time::sleep(LEASE / 4).await;
        }
    }
}
