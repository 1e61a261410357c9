//! Tracks the status of this node's subscriptions for `/readyz`, metrics and logs.
//!
//! Each change of status is logged once, however often a subscription is retried.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use transport::Address;
use vm::options::Subscription;

const REFUSED: &str = "the NATS server rejects the subscription; it is retried until the permissions of this \
                       node's user allow it";

/// The subscriptions that a node serves.
#[derive(Default)]
pub struct Subscriptions {
    served: Mutex<BTreeMap<Address, Arc<Standing>>>,
    renewed: AtomicU64,
}

/// The status of one subscription.
pub(super) struct Standing {
    worker: Address,
    source: String,
    /// The reason, if the subscription is failing.
    silence: Mutex<Option<String>>,
    /// Whether the NATS server rejects the subscription. The subscriber itself cannot detect this.
    is_refused: AtomicBool,
}

/// A failing subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unheard {
    /// The worker.
    pub worker: Address,
    /// The value of the worker's `subscribe` option.
    pub source: String,
    /// The reason for the failure.
    pub reason: String,
}

impl Subscriptions {
    /// Registers a worker's subscription.
    pub(super) fn begin(&self, worker: &Address, subscription: &Subscription) -> Arc<Standing> {
        let source = match subscription {
            Subscription::Subject(subject) => subject.clone(),
            Subscription::Stream(stream) => format!("jetstream:{stream}"),
        };
        let standing = Arc::new(Standing {
            worker: worker.clone(),
            source,
            silence: Mutex::default(),
            is_refused: AtomicBool::new(false),
        });
        lock(&self.served).insert(worker.clone(), Arc::clone(&standing));
        standing
    }

    /// Unregisters a worker's subscription.
    pub(super) fn end(&self, worker: &Address) {
        lock(&self.served).remove(worker);
    }

    /// Records whether the NATS server rejects a worker's subscription.
    pub(super) fn set_refused(&self, worker: &Address, is_refused: bool) {
        if let Some(standing) = lock(&self.served).get(worker) {
            standing.is_refused.store(is_refused, Ordering::Relaxed);
        }
    }

    /// Counts a consumer that was lost and is being recreated.
    pub(super) fn count_renewed(&self) {
        self.renewed.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the failing subscriptions, ordered by worker.
    #[must_use]
    pub fn unheard(&self) -> Vec<Unheard> {
        let served = lock(&self.served);
        let unheard = served.values().filter_map(|one| {
            Some(Unheard {
                worker: one.worker.clone(),
                source: one.source.clone(),
                reason: match one.is_refused.load(Ordering::Relaxed) {
                    true => REFUSED.to_owned(),
                    false => lock(&one.silence).clone()?,
                },
            })
        });
        unheard.collect()
    }

    /// Returns the number of subscriptions on this node.
    #[must_use]
    pub fn served(&self) -> u64 {
        lock(&self.served).len() as u64
    }

    /// Returns the number of recreated consumers.
    #[must_use]
    pub fn renewed(&self) -> u64 {
        self.renewed.load(Ordering::Relaxed)
    }
}

impl Standing {
    /// Marks the subscription as healthy.
    pub(super) fn hears(&self) {
        if lock(&self.silence).take().is_some() {
            tracing::info!(worker = %self.worker, source = self.source, "subscription recovered");
        }
    }

    /// Marks the subscription as failing.
    pub(super) fn hears_nothing(&self, reason: &str) {
        let mut silence = lock(&self.silence);
        if silence.as_deref() != Some(reason) {
            tracing::warn!(worker = %self.worker, source = self.source, reason, "subscription failed");
            *silence = Some(reason.to_owned());
        }
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use transport::Namespace;

    use super::*;

    #[test]
    fn what_hears_nothing_is_listed_until_it_hears_or_ends() {
        let all = Subscriptions::default();
        let worker = |name: &str| Address::bare(Namespace::default(), name).unwrap();
        let (orders, prices) = (worker("Orders"), worker("Prices"));
        let stream = all.begin(&orders, &Subscription::Stream("ORDERS".to_owned()));
        let subject = all.begin(&prices, &Subscription::Subject("prices.>".to_owned()));
        assert!(all.unheard().is_empty());
        stream.hears_nothing("no stream");
        subject.hears_nothing("no bus");
        let unheard = all.unheard();
        assert_eq!(unheard.len(), 2);
        assert_eq!(unheard[0].source, "jetstream:ORDERS");
        assert_eq!(unheard[0].reason, "no stream");
        subject.hears();
        assert_eq!(all.unheard(), unheard[..1]);
        all.set_refused(&prices, true);
        assert_eq!(all.unheard()[1].reason, REFUSED);
        all.set_refused(&prices, false);
        all.end(&orders);
        assert!(all.unheard().is_empty());
        assert_eq!(all.served(), 1);
    }
}
