//! Bounds the memory of responses that clients have not read yet.
//!
//! A buffer is charged until its last byte has been written to the socket. Memory belongs to the process, so all
//! connections share one budget.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const BUDGET_BYTES: usize = 256 << 20;

pub(in crate::http) static BUDGET: LazyLock<Budget> = LazyLock::new(|| Budget::new(BUDGET_BYTES));

/// A number of bytes that buffers share.
pub(in crate::http) struct Budget {
    free: Arc<Semaphore>,
    /// The largest charge. A larger buffer counts as this much, so that it can be sent at all.
    charge_max: usize,
}

/// A part of the budget, which is returned on drop.
pub(in crate::http) struct Charge {
    _permit: OwnedSemaphorePermit,
}

impl Budget {
    pub(in crate::http) fn new(bytes: usize) -> Budget {
        Budget {
            free: Arc::new(Semaphore::new(bytes)),
            charge_max: bytes / 4,
        }
    }

    /// Charges `bytes`, unless too few are free or others are waiting.
    pub(in crate::http) fn try_charge(&self, bytes: usize) -> Option<Charge> {
        let permit = Arc::clone(&self.free).try_acquire_many_owned(self.permits(bytes));
        permit.ok().map(|permit| Charge { _permit: permit })
    }

    /// Charges `bytes` once they are free. Callers are served in order.
    pub(in crate::http) async fn charge(&self, bytes: usize) -> Charge {
        let permit = Arc::clone(&self.free).acquire_many_owned(self.permits(bytes));
        Charge {
            _permit: permit.await.expect("the budget is never closed"),
        }
    }

    /// Returns whether a charge could fail or have to wait.
    pub(in crate::http) fn is_short(&self) -> bool {
        self.free.available_permits() < self.charge_max
    }

    fn permits(&self, bytes: usize) -> u32 {
        u32::try_from(bytes.min(self.charge_max)).unwrap_or(u32::MAX)
    }
}

impl Charge {
    /// Keeps the charge until every copy of the returned buffer is dropped.
    pub(in crate::http) fn attach(self, buffer: Bytes) -> Bytes {
        Bytes::from_owner(ChargedBuffer {
            buffer,
            _charge: self,
        })
    }
}

struct ChargedBuffer {
    buffer: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for ChargedBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.buffer
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_buffer_is_charged_until_its_last_part_is_dropped() {
        let budget = Budget::new(40);
        let _others = [10, 10, 1000].map(|bytes| budget.try_charge(bytes).unwrap());
        assert!(!budget.is_short());
        let buffer = Bytes::from_static(b"0123456789");
        let tail = budget.try_charge(10).unwrap().attach(buffer).slice(9..);
        assert!(budget.is_short());
        assert!(budget.try_charge(1).is_none());
        let mut waiting = Box::pin(budget.charge(10));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(tail);
        assert!(waiting.now_or_never().is_some());
    }
}
