//! The part of a node's memory budget that large bodies borrow while they are read and committed.
//!
//! Requests and responses have a pool each, because a request keeps its body while it waits for a reply, and the worker
//! may need a response to give one.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Holds the largest body, so that a small budget only evicts instances and does not also serialize clients.
const POOL_BYTES_MIN: usize = 32 << 20;

/// The pools of one node.
#[derive(Clone, Debug)]
pub struct BodyPools {
    /// For the requests of clients.
    pub requests: BodyPool,
    /// For the responses to the HTTP requests of workers.
    pub responses: BodyPool,
}

impl BodyPools {
    /// Creates the pools that leave a quarter of `budget_bytes` to instances.
    #[must_use]
    pub fn within(budget_bytes: usize) -> BodyPools {
        BodyPools {
            requests: BodyPool::new((budget_bytes / 2).max(POOL_BYTES_MIN)),
            responses: BodyPool::new((budget_bytes / 4).max(POOL_BYTES_MIN)),
        }
    }

    /// Returns the bytes that are reserved.
    #[must_use]
    pub fn reserved_bytes(&self) -> usize {
        let reserved = |pool: &BodyPool| pool.total as usize - pool.available.available_permits();
        reserved(&self.requests) + reserved(&self.responses)
    }
}

/// Memory that is reserved in the order of arrival. A permit stands for a byte.
#[derive(Clone, Debug)]
pub struct BodyPool {
    available: Arc<Semaphore>,
    total: u32,
}

impl BodyPool {
    /// Creates a pool of this size.
    #[must_use]
    pub fn new(bytes: usize) -> BodyPool {
        let total = u32::try_from(bytes).unwrap_or(u32::MAX);
        let available = Arc::new(Semaphore::new(total as usize));
        BodyPool { available, total }
    }

    /// Waits for the memory of a whole body. Reserving it in parts could leave every body short of its last one.
    pub async fn reserve(&self, bytes: usize) -> OwnedSemaphorePermit {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(self.total);
        let reservation = Arc::clone(&self.available).acquire_many_owned(bytes).await;
        reservation.expect("the semaphore is never closed")
    }
}
