//! Counts the in-flight requests of each namespace that has a limit.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The number of in-flight requests by namespace.
#[derive(Debug, Default)]
pub struct UnderWay(Mutex<BTreeMap<String, u32>>);

/// Counts one request until it is dropped.
pub struct Counted<'a> {
    all: &'a UnderWay,
    namespace: String,
}

impl UnderWay {
    /// Counts a request; returns `None` if the namespace already has `max` in flight.
    pub fn begin(&self, namespace: &str, most: u32) -> Option<Counted<'_>> {
        let mut counts = self.lock();
        let count = counts.entry(namespace.to_owned()).or_default();
        if *count >= most {
            return None;
        }
        *count += 1;
        Some(Counted {
            all: self,
            namespace: namespace.to_owned(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, u32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Counted<'_> {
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
    fn a_namespace_has_its_own_places() {
        let all = UnderWay::default();
        let first = all.begin("shop", 1);
        assert!(first.is_some() && all.begin("shop", 1).is_none());
        assert!(all.begin("bank", 1).is_some());
        drop(first);
        assert!(all.begin("shop", 1).is_some());
        assert!(all.lock().is_empty());
    }
}
