//! Bounds the memory of the large responses that a node is reading or committing. Further ones wait in their sockets.

use std::time::Duration;

use bytes::Bytes;
use cluster_raft::state_machine::body_pools::BodyPool;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::Instant;

/// The part of a response that needs no reservation, so that ordinary requests never wait for downloads.
pub(super) const FREE_BYTES: usize = 256 << 10;

/// The time limit of a request. It stands still while the response waits for memory.
pub(super) struct Deadline(watch::Sender<Option<Instant>>);

struct Reserved {
    body: Bytes,
    _reservation: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

/// Waits for the memory of a whole response, with the deadline stopped.
pub(super) async fn reserve(
    pool: &BodyPool,
    bytes: usize,
    deadline: &Deadline,
) -> OwnedSemaphorePermit {
    let end = deadline.0.send_replace(None);
    let left = end.map(|end| end.saturating_duration_since(Instant::now()));
    let reservation = pool.reserve(bytes).await;
    deadline
        .0
        .send_replace(left.map(|left| Instant::now() + left));
    reservation
}

/// Makes a reservation last until the last clone of `body` is dropped.
pub(super) fn attach(body: Bytes, reservation: Option<OwnedSemaphorePermit>) -> Bytes {
    match reservation {
        Some(reservation) => Bytes::from_owner(Reserved {
            body,
            _reservation: reservation,
        }),
        None => body,
    }
}

impl Deadline {
    pub(super) fn after(limit: Duration) -> Self {
        Self(watch::Sender::new(Some(Instant::now() + limit)))
    }

    pub(super) async fn expired(&self) {
        let mut ends = self.0.subscribe();
        loop {
            let end = *ends.borrow_and_update();
            match end {
                Some(end) if tokio::time::timeout_at(end, ends.changed()).await.is_err() => return,
                Some(_) => {}
                None => drop(ends.changed().await),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_response_waits_for_memory_without_using_its_time() {
        let (pool, deadline) = (BodyPool::new(10), Deadline::after(Duration::from_secs(5)));
        let first = attach(Bytes::new(), Some(reserve(&pool, 8, &deadline).await));
        let started = Instant::now();
        let release = async move {
            tokio::time::sleep(Duration::from_secs(60)).await;
            drop(first);
        };
        let _ = tokio::join!(reserve(&pool, 20, &deadline), release, deadline.expired());
        assert_eq!(started.elapsed(), Duration::from_secs(65));
    }
}
