//! The memory budget of a node's shards: cached workers, large bodies and unflushed state.
//!
//! The shards share one worker cache, which gets what large bodies leave of the budget. When it is full, the shards that
//! use the most give up their instances. If flushing lags, client requests are rejected first, and apply blocks if
//! that is not enough. No command's result depends on the budget.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cluster::store::StoreProvider;

use super::body_pools::BodyPools;
use crate::limits::MemoryLimits;

/// The polling interval while apply waits for the disk.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The memory budget of a node's shards.
pub struct Memory {
    limits: MemoryLimits,
    bodies: BodyPools,
    stores: Arc<dyn StoreProvider>,
    groups: AtomicUsize,
    worker_bytes: AtomicUsize,
}

/// The memory usage of a node's shards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MemoryStatistics {
    /// The approximate size of the cached workers.
    pub worker_bytes: u64,
    /// The limit of `worker_bytes`.
    pub worker_bytes_max: u64,
    /// The size of the unflushed state.
    pub unflushed_bytes: u64,
    /// The unflushed size above which client requests are rejected.
    pub unflushed_bytes_max: u64,
}

impl Memory {
    /// Creates the budget for the shards in `stores`.
    #[must_use]
    pub fn new(
        limits: MemoryLimits,
        bodies: BodyPools,
        stores: Arc<dyn StoreProvider>,
    ) -> Arc<Self> {
        Arc::new(Self {
            limits,
            bodies,
            stores,
            groups: AtomicUsize::new(0),
            worker_bytes: AtomicUsize::new(0),
        })
    }

    /// Registers a group, which has a share of the budget until the result is dropped.
    #[must_use]
    pub fn share(self: &Arc<Self>) -> Share {
        self.groups.fetch_add(1, Ordering::Relaxed);
        Share {
            memory: Arc::clone(self),
            worker_bytes: 0,
        }
    }

    /// Returns the unflushed size if it is so large that client requests must be rejected.
    #[must_use]
    pub fn behind(&self) -> Option<u64> {
        let bytes = self.stores.unflushed_bytes();
        (bytes > self.limits.unflushed_bytes_max).then_some(bytes)
    }

    /// Waits while unflushed state exceeds twice the limit. Only internal work gets that far, as clients are rejected.
    pub async fn wait_for_disk(&self) {
        while self.stores.unflushed_bytes() > 2 * self.limits.unflushed_bytes_max {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn worker_bytes_max(&self) -> usize {
        let budget = self.limits.worker_bytes_max;
        budget
            .saturating_sub(self.bodies.reserved_bytes())
            .max(budget / 4)
    }

    /// Returns the current usage.
    #[must_use]
    pub fn statistics(&self) -> MemoryStatistics {
        MemoryStatistics {
            worker_bytes: self.worker_bytes.load(Ordering::Relaxed) as u64,
            worker_bytes_max: self.worker_bytes_max() as u64,
            unflushed_bytes: self.stores.unflushed_bytes(),
            unflushed_bytes_max: self.limits.unflushed_bytes_max,
        }
    }
}

/// One group's share of the node's worker cache.
pub struct Share {
    memory: Arc<Memory>,
    worker_bytes: usize,
}

impl Share {
    /// Returns the current limit of this group's worker cache: all that the others leave, and at least an equal share.
    #[must_use]
    pub fn worker_bytes_max(&self) -> usize {
        let (memory, limit) = (&self.memory, self.memory.worker_bytes_max());
        let others =
            (memory.worker_bytes.load(Ordering::Relaxed)).saturating_sub(self.worker_bytes);
        let equal = limit / memory.groups.load(Ordering::Relaxed).max(1);
        limit.saturating_sub(others).max(equal)
    }

    /// Returns the limit for each shard at which the group's shards, with caches of these sizes, fit its own limit.
    #[must_use]
    pub fn shard_bytes_max(&self, sizes: impl Iterator<Item = usize>) -> usize {
        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_unstable();
        let mut left = self.worker_bytes_max();
        for (at, size) in sizes.iter().enumerate() {
            let equal = left / (sizes.len() - at);
            if *size > equal || at + 1 == sizes.len() {
                return equal;
            }
            left -= size;
        }
        left
    }

    /// Updates the size of this group's worker cache.
    pub fn set_usage(&mut self, worker_bytes: usize) {
        let total = &self.memory.worker_bytes;
        // Concurrent updates commute, so the total is correct after both steps.
        total.fetch_add(worker_bytes, Ordering::Relaxed);
        total.fetch_sub(self.worker_bytes, Ordering::Relaxed);
        self.worker_bytes = worker_bytes;
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.set_usage(0);
        self.memory.groups.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use cluster::store::GroupId;
    use cluster::store::memory::{FlushMode, MemoryStores};

    use super::*;

    fn memory(stores: &MemoryStores) -> Arc<Memory> {
        let limits = MemoryLimits {
            worker_bytes_max: 1000,
            unflushed_bytes_max: 10,
        };
        Memory::new(limits, BodyPools::within(1000), Arc::new(stores.clone()))
    }

    #[test]
    fn groups_and_shards_use_what_the_others_leave() {
        let memory = memory(&MemoryStores::new(FlushMode::OnDemand));
        let (mut one, two) = (memory.share(), memory.share());
        assert_eq!(one.worker_bytes_max(), 1000);
        assert_eq!(one.shard_bytes_max([0, 100, 700].into_iter()), 900);
        assert_eq!(one.shard_bytes_max([600, 100, 700].into_iter()), 450);
        one.set_usage(900);
        assert_eq!(two.worker_bytes_max(), 500);
        one.set_usage(300);
        one.set_usage(200);
        assert_eq!(memory.statistics().worker_bytes, 200);
        drop(one);
        assert_eq!(two.worker_bytes_max(), 1000);
        assert_eq!(memory.statistics().worker_bytes, 0);
    }

    #[tokio::test]
    async fn instances_get_what_bodies_leave() {
        let memory = memory(&MemoryStores::new(FlushMode::OnDemand));
        let share = memory.share();
        let request = memory.bodies.requests.reserve(300).await;
        let response = memory.bodies.responses.reserve(200).await;
        assert_eq!(share.worker_bytes_max(), 500);
        let larger = memory.bodies.requests.reserve(5000).await;
        assert_eq!(share.worker_bytes_max(), 250);
        drop((request, response, larger));
        assert_eq!(share.worker_bytes_max(), 1000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_that_is_behind_holds_up_clients_and_then_apply() {
        let stores = MemoryStores::new(FlushMode::OnDemand);
        let memory = memory(&stores);
        let mut store = stores.open(GroupId(1)).unwrap();
        let mut commit = |index: u64| {
            store.put(&index.to_be_bytes(), bytes::Bytes::from_static(b"1234"));
            store.commit(index).unwrap();
        };
        memory.wait_for_disk().await;
        assert_eq!(memory.behind(), None);
        commit(1);
        assert_eq!(memory.behind(), Some(12));
        memory.wait_for_disk().await;
        commit(2);
        let waits = tokio::time::timeout(Duration::from_secs(60), memory.wait_for_disk());
        assert!(waits.await.is_err(), "apply waits for the disk");
        let waiting = tokio::spawn({
            let memory = Arc::clone(&memory);
            async move { memory.wait_for_disk().await }
        });
        tokio::task::yield_now().await;
        stores.flush_up_to(GroupId(1), 1);
        waiting.await.unwrap();
        assert_eq!(memory.behind(), Some(12), "clients wait longer");
        stores.flush_up_to(GroupId(1), 2);
        assert_eq!(memory.behind(), None);
    }
}
