//! Source values that a test has set, shared with its stand-ins for the duration of the test.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use transport::Address;
use vm::reactive::{Part, undefined_update};
use vm::{CallId, Data};

/// Clones share their content.
#[derive(Clone, Default)]
pub(super) struct SourceOverrides(Arc<Mutex<Content>>);

#[derive(Default)]
struct Content {
    value: BTreeMap<Address, BTreeMap<Part, Data>>,
    /// Callers of workers that do not run in the test.
    callers: BTreeMap<CallId, Address>,
}

impl SourceOverrides {
    fn lock(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the value of a part of a source. Returns `false` if the value is unchanged.
    pub(super) fn set(&self, source: &Address, part: Part, value: Data) -> bool {
        let mut content = self.lock();
        let parts = content.value.entry(source.clone()).or_default();
        let has_changed = parts.get(&part) != Some(&value);
        parts.insert(part, value);
        has_changed
    }

    /// Returns whether any part of the source was set.
    pub(super) fn has(&self, source: &Address) -> bool {
        self.lock().value.contains_key(source)
    }

    /// Returns whether the source is a reactive function whose result was set.
    pub(super) fn is_function(&self, source: &Address) -> bool {
        let content = self.lock();
        let parts = content.value.get(source);
        parts.is_some_and(|parts| parts.contains_key(&Part::Result))
    }

    pub(super) fn value(&self, source: &Address, part: &Part) -> Data {
        let content = self.lock();
        let parts = content.value.get(source);
        let value = parts.and_then(|parts| parts.get(part));
        value.cloned().unwrap_or_else(undefined_update)
    }

    pub(super) fn store_caller(&self, call: CallId, caller: &Address) {
        self.lock().callers.insert(call, caller.clone());
    }

    pub(super) fn take_caller(&self, call: CallId) -> Option<Address> {
        self.lock().callers.remove(&call)
    }
}
