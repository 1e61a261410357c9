//! The receiving end of a subscription: moves messages from the client library into a queue with the subscriber's
//! capacity.
//!
//! This lets each subscription count its drops. The library reports drops only as events, which can themselves be lost.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::{Stream, StreamExt};
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tokio::task::coop::unconstrained;
use transport::{BusMessage, BusState, DropCounter, Subscription};

use crate::convert;
use crate::resubscribe::Resubscriber;

/// The stream of messages of one subscription. Dropping it unsubscribes.
struct Queue {
    messages: mpsc::Receiver<BusMessage>,
    mover: AbortHandle,
}

/// Spawns the task that moves messages until the bus closes or the subscription is dropped.
pub(crate) fn subscription(
    from: Resubscriber,
    capacity: usize,
    state: watch::Receiver<BusState>,
) -> Subscription {
    let capacity = capacity.clamp(1, tokio::sync::Semaphore::MAX_PERMITS);
    let (sender, messages) = mpsc::channel(capacity);
    let drops = DropCounter::default();
    // The client library receives tens of thousands of messages at a time and drops those that overflow its queue.
    // `unconstrained` lets this task drain them all, instead of yielding after tokio's usual 128.
    let moving = unconstrained(move_messages(from, sender, drops.clone(), state));
    let moving = tokio::spawn(moving);
    let queue = Queue {
        messages,
        mover: moving.abort_handle(),
    };
    Subscription::new(queue.boxed(), drops)
}

async fn move_messages(
    mut from: Resubscriber,
    to: mpsc::Sender<BusMessage>,
    drops: DropCounter,
    mut state: watch::Receiver<BusState>,
) {
    let closed = state.wait_for(|state| *state == BusState::Closed);
    let mut closed = std::pin::pin!(closed);
    loop {
        let message = tokio::select! {
            biased;
            message = from.next() => message,
            _ = &mut closed => None,
        };
        let Some(message) = message else { return };
        match to.try_send(convert::received(message)) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(message)) => {
                drops.add_one();
                if drops.get().is_power_of_two() {
                    let (subject, dropped) = (message.subject, drops.get());
                    tracing::warn!(%subject, dropped, "subscription queue full; dropping messages");
                }
            }
            Err(mpsc::error::TrySendError::Closed(_)) => return,
        }
    }
}

impl Stream for Queue {
    type Item = BusMessage;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<BusMessage>> {
        self.messages.poll_recv(context)
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        // Aborting the task drops the library's subscriber, which unsubscribes.
        self.mover.abort();
    }
}
