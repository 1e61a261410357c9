//! Counts the in-flight requests of each namespace that has a limit.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};

/// The number of in-flight requests by namespace.
#[derive(Debug, Default)]
pub struct InFlight(Mutex<BTreeMap<String, u32>>);

/// Counts one request until it is dropped.
pub struct InFlightGuard<'a> {
    all: &'a InFlight,
    namespace: String,
}

impl InFlight {
    /// Counts a request; returns `None` if the namespace already has `max` in flight.
    pub fn try_acquire(&self, namespace: &str, max: u32) -> Option<InFlightGuard<'_>> {
        let mut counts = self.lock();
        let count = counts.entry(namespace.to_owned()).or_default();
        if *count >= max {
            return None;
        }
        *count += 1;
        Some(InFlightGuard {
            all: self,
            namespace: namespace.to_owned(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, u32>> {
        self.0.lock()
    }
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        let mut counts = self.all.lock();
        if let Some(count) = counts.get_mut(&self.namespace) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.namespace);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_namespace_has_its_own_limit() {
        let all = InFlight::default();
        let first = all.try_acquire("shop", 1);
        assert!(first.is_some() && all.try_acquire("shop", 1).is_none());
        assert!(all.try_acquire("bank", 1).is_some());
        drop(first);
        assert!(all.try_acquire("shop", 1).is_some());
        assert!(all.lock().is_empty());
    }
}
