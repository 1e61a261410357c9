//! Which subscriptions this node serves, and why some of them hear nothing: for `/readyz`, metrics and the log.
//! The tasks that listen come before it; an operator after it. Guarantees: the log has one line for each change,
//! however often something is tried. Leaves to others: trying again.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use transport::Address;
use vm::options::Subscription;

const REFUSED: &str = "the NATS server refuses the subscription; it is retried until the permissions of this node's user allow it";

/// The subscriptions that a node serves.
#[derive(Default)]
pub struct Subscriptions {
    served: Mutex<BTreeMap<Address, Arc<Standing>>>,
    renewed: AtomicU64,
}

/// How one of them stands.
pub(super) struct Standing {
    worker: Address,
    source: String,
    /// Why nothing is heard, where nothing is.
    silence: Mutex<Option<String>>,
    /// Whether the NATS server refuses the subscription. The listener itself cannot tell.
    is_refused: AtomicBool,
}

/// A subscription that hears nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unheard {
    /// The worker.
    pub worker: Address,
    /// What it should hear, as in `subscribe`.
    pub source: String,
    /// Why it does not.
    pub reason: String,
}

impl Subscriptions {
    /// Begins to serve what a worker hears.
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

    /// Serves it no more.
    pub(super) fn end(&self, worker: &Address) {
        lock(&self.served).remove(worker);
    }

    /// Records whether the NATS server refuses a worker's subscription.
    pub(super) fn set_refused(&self, worker: &Address, is_refused: bool) {
        if let Some(standing) = lock(&self.served).get(worker) {
            standing.is_refused.store(is_refused, Ordering::Relaxed);
        }
    }

    /// A consumer that was heard before is made again.
    pub(super) fn count_renewed(&self) {
        self.renewed.fetch_add(1, Ordering::Relaxed);
    }

    /// Those that hear nothing, by the names of their workers.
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

    /// How many are served here.
    #[must_use]
    pub fn served(&self) -> u64 {
        lock(&self.served).len() as u64
    }

    /// How often a consumer had to be made again.
    #[must_use]
    pub fn renewed(&self) -> u64 {
        self.renewed.load(Ordering::Relaxed)
    }
}

impl Standing {
    /// Messages come, or would come.
    pub(super) fn hears(&self) {
        if lock(&self.silence).take().is_some() {
            tracing::info!(worker = %self.worker, source = self.source, "the worker hears again");
        }
    }

    /// Nothing comes, for this reason.
    pub(super) fn hears_nothing(&self, reason: &str) {
        let mut silence = lock(&self.silence);
        if silence.as_deref() != Some(reason) {
            tracing::warn!(worker = %self.worker, source = self.source, reason, "the worker hears nothing");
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
