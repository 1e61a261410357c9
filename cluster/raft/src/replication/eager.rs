//! Polls a future once immediately, so that any queue it sends to receives its item in call order.
//!
//! This keeps messages to the bus and requests to openraft ordered without waiting for their responses.

use std::future::Future;
use std::pin::Pin;

use tokio::task::coop::unconstrained;

/// A future that was polled once and is still pending.
pub(super) type PendingFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Polls `future` once and returns its result, or the pending future.
///
/// The poll bypasses tokio's cooperative budget. Otherwise a task with hundreds of queued messages would yield before
/// entering the queue, and later entries could overtake earlier ones.
pub(super) async fn poll_once<T>(
    future: impl Future<Output = T> + Send + 'static,
) -> Result<T, PendingFuture<T>> {
    let mut pending: PendingFuture<T> = Box::pin(unconstrained(future));
    match futures::poll!(pending.as_mut()) {
        std::task::Poll::Ready(result) => Ok(result),
        std::task::Poll::Pending => Err(pending),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn order_is_kept_beyond_the_cooperative_budget() {
        const MESSAGES: usize = 1_000;
        let (sender, mut receiver) = mpsc::channel(MESSAGES);
        for number in 0..MESSAGES {
            let sender = sender.clone();
            let sent = poll_once(async move { sender.send(number).await }).await;
            assert!(matches!(sent, Ok(Ok(()))), "message {number} waits");
        }
        let mut received = Vec::new();
        receiver.recv_many(&mut received, MESSAGES).await;
        assert!(received.into_iter().eq(0..MESSAGES));
    }
}
