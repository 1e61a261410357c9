//! Stores the values that a test has set with `set_source`. The stub instances in `stand_in` read and publish them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use transport::Address;
use vm::reactive::{Part, SourceUpdate, undefined_update};
use vm::{CallId, Data};

/// A handle to the values that a test has set. Clones share the same values.
#[derive(Clone, Default)]
pub(super) struct SourceOverrides(Arc<Mutex<Content>>);

#[derive(Default)]
struct Content {
    value: BTreeMap<Address, BTreeMap<Part, Data>>,
    /// The caller of each open call to a stub instance, so that the stub can forward the test's reply.
    callers: BTreeMap<CallId, Address>,
    /// The workers that run in the test, if all others are mocked.
    running: Option<BTreeSet<String>>,
}

impl SourceOverrides {
    /// Sets one part of a source: a named state or a function's result. Returns `false` if the value is unchanged.
    pub(super) fn set(&self, source: &Address, part: Part, value: Data) -> bool {
        let mut content = self.0.lock();
        let parts = content.value.entry(source.clone()).or_default();
        let has_changed = parts.get(&part) != Some(&value);
        parts.insert(part, value);
        has_changed
    }

    /// Declares that the test mocks all workers except these.
    pub(super) fn mock_all_except(&self, running: BTreeSet<String>) {
        self.0.lock().running = Some(running);
    }

    /// Returns whether the test mocks a source, but has not set it yet.
    pub(super) fn is_unset(&self, source: &Address) -> bool {
        let content = self.0.lock();
        let running = content.running.as_ref();
        running.is_some_and(|names| !names.contains(source.name()))
            && !content.value.contains_key(source)
    }

    /// Returns whether any part of the source was set.
    pub(super) fn has(&self, source: &Address) -> bool {
        self.0.lock().value.contains_key(source)
    }

    /// Returns whether the source is a reactive function whose result was set.
    pub(super) fn is_function(&self, source: &Address) -> bool {
        let content = self.0.lock();
        let parts = content.value.get(source);
        parts.is_some_and(|parts| parts.contains_key(&Part::Result))
    }

    pub(super) fn value(&self, source: &Address, part: &Part) -> Data {
        let content = self.0.lock();
        let parts = content.value.get(source);
        let value = parts.and_then(|parts| parts.get(part));
        match (value, part) {
            (Some(value), _) => value.clone(),
            // A getter has no value until the test sets it.
            (None, Part::Query { .. }) => SourceUpdate::default().to_data(),
            (None, _) => undefined_update(),
        }
    }

    pub(super) fn store_caller(&self, call: CallId, caller: &Address) {
        self.0.lock().callers.insert(call, caller.clone());
    }

    pub(super) fn take_caller(&self, call: CallId) -> Option<Address> {
        self.0.lock().callers.remove(&call)
    }
}
