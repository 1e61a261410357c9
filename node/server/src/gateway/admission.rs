//! Admission control: limits the number of in-flight client requests on a node.
//!
//! Excess requests wait in a FIFO queue. A request is rejected with a retry delay if it waits too long or the queue is
//! full. Rejecting a request costs almost as much as serving it, so a gateway without the queue would do little else
//! under overload. Messages between workers bypass admission control.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cluster::outcome::Rejection;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::GatewayError;

/// The gateway's limits, from the settings `requests_max`, `requests_waiting_max` and `message_kib_max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GatewayLimits {
    /// The maximum number of in-flight requests.
    pub requests_max: usize,
    /// The maximum number of queued requests.
    pub waiting_max: usize,
    /// The maximum message size in bytes. The shard's limit applies too.
    pub message_bytes_max: usize,
    /// The largest `budget` of a deployed worker.
    pub budget_max: u32,
}

const QUEUE_TIMEOUT: Duration = Duration::from_secs(1);
/// The suggested retry delay: the smallest that `Retry-After` can express.
const RETRY_AFTER_MS: u64 = 1_000;

/// Limits concurrency with one semaphore permit for each in-flight request.
pub(super) struct Admission {
    free: Semaphore,
    waiting: AtomicUsize,
    limits: GatewayLimits,
    timeout: Duration,
}

impl Admission {
    pub(super) fn new(limits: GatewayLimits) -> Admission {
        Admission {
            free: Semaphore::new(limits.requests_max.min(Semaphore::MAX_PERMITS)),
            waiting: AtomicUsize::new(0),
            limits,
            timeout: QUEUE_TIMEOUT,
        }
    }

    /// Returns the numbers of in-flight and queued requests.
    pub(super) fn counts(&self) -> (u64, u64) {
        let free = self.free.available_permits();
        let waiting = self.waiting.load(Ordering::Relaxed);
        let in_flight = self.limits.requests_max.saturating_sub(free);
        (in_flight as u64, waiting as u64)
    }

    /// Acquires a permit, which is released on drop.
    ///
    /// # Errors
    /// `E-busy` if the queue is full or no permit became free in time.
    pub(super) async fn acquire(&self) -> Result<SemaphorePermit<'_>, GatewayError> {
        if let Ok(permit) = self.free.try_acquire() {
            return Ok(permit);
        }
        let Some(_waiting) = Waiting::begin(&self.waiting, self.limits.waiting_max) else {
            return Err(busy());
        };
        match tokio::time::timeout(self.timeout, self.free.acquire()).await {
            Ok(permit) => Ok(permit.expect("the admission semaphore is never closed")),
            Err(_) => Err(busy()),
        }
    }
}

/// Counts a request as queued until dropped, so that the count stays correct if the client disconnects.
struct Waiting<'a>(&'a AtomicUsize);

impl<'a> Waiting<'a> {
    fn begin(count: &'a AtomicUsize, max: usize) -> Option<Waiting<'a>> {
        let waiting = Waiting(count);
        (count.fetch_add(1, Ordering::Relaxed) < max).then_some(waiting)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

fn busy() -> GatewayError {
    GatewayError::Refused(Rejection {
        code: cluster::codes::BUSY.to_owned(),
        message: "this node has too many requests in flight".to_owned(),
        retry_after_ms: Some(RETRY_AFTER_MS),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn admission(requests_max: usize, waiting_max: usize, timeout: Duration) -> Admission {
        let limits = GatewayLimits {
            budget_max: 1,
            requests_max,
            waiting_max,
            message_bytes_max: usize::MAX,
        };
        Admission {
            timeout,
            ..Admission::new(limits)
        }
    }

    #[tokio::test]
    async fn a_timed_out_request_gets_a_retry_delay() {
        let limiter = admission(1, 9, Duration::from_millis(1));
        let first = limiter.acquire().await.unwrap();
        let refused = limiter.acquire().await.err().unwrap();
        assert_eq!(refused.code(), cluster::codes::BUSY);
        assert_eq!(refused.problem().status, 429);
        assert_eq!(refused.retry_after_ms(), Some(1_000));
        assert_eq!(limiter.waiting.load(Ordering::Relaxed), 0);
        drop(first);
        assert!(limiter.acquire().await.is_ok());
    }

    #[tokio::test]
    async fn a_queued_request_gets_the_next_permit() {
        let limiter = Arc::new(admission(1, 9, Duration::from_secs(60)));
        let first = limiter.acquire().await.unwrap();
        let others = Arc::clone(&limiter);
        let second = tokio::spawn(async move { others.acquire().await.is_ok() });
        while limiter.waiting.load(Ordering::Relaxed) == 0 {
            tokio::task::yield_now().await;
        }
        drop(first);
        assert!(second.await.unwrap());
        assert_eq!(limiter.waiting.load(Ordering::Relaxed), 0);
    }

    #[tokio::test]
    async fn the_queue_is_bounded() {
        let limiter = admission(0, 2, Duration::from_secs(3_600));
        limiter.waiting.store(2, Ordering::Relaxed);
        assert!(limiter.acquire().await.is_err());
        assert_eq!(limiter.counts(), (0, 2));
    }
}
