//! The single subscription on which the replies to all requests arrive.

use std::sync::Arc;

use async_nats::{Client, StatusCode};
use tokio::sync::watch;
use tokio::task::coop::unconstrained;
use transport::{BusError, BusState};

use crate::convert;
use crate::pending::{Pending, Response, Ticket};
use crate::resubscribe::Resubscriber;
use crate::state::Shared;

pub(crate) struct Inbox {
    /// The prefix of reply subjects, including the final dot.
    prefix: String,
}

impl Inbox {
    /// Subscribes, and spawns the task that dispatches replies to pending requests.
    pub(crate) async fn open(client: &Client, shared: &Arc<Shared>) -> Result<Self, BusError> {
        let prefix = format!("{}.", client.new_inbox());
        let subscriber =
            Resubscriber::new(client, (format!("{prefix}*"), None), &shared.rejections).await;
        let subscriber = subscriber.map_err(|error| BusError::Refused {
            reason: error.to_string(),
        })?;
        let watch = shared.watch();
        let dispatching = dispatch(subscriber, prefix.clone(), Arc::clone(shared), watch);
        // `unconstrained` lets the task drain all available replies without tokio forcing it to yield.
        tokio::spawn(unconstrained(dispatching));
        Ok(Self { prefix })
    }

    /// Registers a request and returns its ticket and reply subject.
    pub(crate) fn register<'p>(&self, pending: &'p Pending) -> (Ticket<'p>, String) {
        let ticket = pending.open();
        let subject = format!("{}{}", self.prefix, ticket.id);
        (ticket, subject)
    }
}

/// Dispatches replies until the bus is closed.
async fn dispatch(
    mut replies: Resubscriber,
    prefix: String,
    shared: Arc<Shared>,
    mut state: watch::Receiver<BusState>,
) {
    let closed = state.wait_for(|state| *state == BusState::Closed);
    let mut closed = std::pin::pin!(closed);
    loop {
        let message = tokio::select! {
            biased;
            message = replies.next() => message,
            _ = &mut closed => None,
        };
        let Some(message) = message else { return };
        let id = message
            .subject
            .strip_prefix(prefix.as_str())
            .and_then(|id| id.parse().ok());
        let Some(id) = id else { continue };
        if message.status == Some(StatusCode::NO_RESPONDERS) {
            shared.pending.complete(id, Response::NoResponders);
        } else {
            let message = convert::received(message);
            shared.pending.complete(id, Response::Message(message));
        }
    }
}
