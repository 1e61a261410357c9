//! Tracks the status of this node's subscriptions for `/readyz`, metrics and logs.
//!
//! Each change of status is logged once, however often a subscription is retried.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use transport::Address;
use vm::options::Subscription;

const REFUSED: &str = "the NATS server rejects the subscription; it is retried until the permissions of this \
                       node's user allow it";

/// How long missed messages are listed as a problem.
const MISSED_REPORTED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// The subscriptions that a node serves.
#[derive(Default)]
pub struct Subscriptions {
    served: Mutex<BTreeMap<Address, Arc<SubscriptionStatus>>>,
    counters: Arc<Counters>,
}

#[derive(Default)]
struct Counters {
    renewed: AtomicU64,
    rejected: AtomicU64,
    /// For each worker, the messages that its stream had deleted before they were read.
    missed: Mutex<BTreeMap<Address, Missed>>,
}

#[derive(Clone, Copy)]
struct Missed {
    count: u64,
    at: Instant,
}

pub(super) struct SubscriptionStatus {
    worker: Address,
    subscription: Subscription,
    source: String,
    /// The reason, if the subscription is failing.
    failure: Mutex<Option<String>>,
    /// Whether the NATS server rejects the subscription. The subscriber itself cannot detect this.
    is_refused: AtomicBool,
    counters: Arc<Counters>,
}

/// Lists a subscription as served until it is dropped.
pub(super) struct Registration {
    all: Arc<Subscriptions>,
    status: Arc<SubscriptionStatus>,
}

impl Registration {
    pub(super) fn status(&self) -> Arc<SubscriptionStatus> {
        Arc::clone(&self.status)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        // The worker's next subscription can begin while this one is still ending.
        let mut served = self.all.served.lock();
        served.retain(|_, status| !Arc::ptr_eq(status, &self.status));
    }
}

/// A failing subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailingSubscription {
    /// The worker.
    pub worker: Address,
    /// The value of the worker's `subscribe` option.
    pub source: String,
    /// The reason for the failure.
    pub reason: String,
}

impl Subscriptions {
    pub(super) fn register(
        self: &Arc<Self>,
        worker: &Address,
        subscription: &Subscription,
    ) -> Registration {
        let source = match subscription {
            Subscription::Subject(subject) => subject.clone(),
            Subscription::Stream(stream) => format!("jetstream:{stream}"),
        };
        let status = Arc::new(SubscriptionStatus {
            worker: worker.clone(),
            subscription: subscription.clone(),
            source,
            failure: Mutex::default(),
            is_refused: AtomicBool::new(false),
            counters: Arc::clone(&self.counters),
        });
        self.served
            .lock()
            .insert(worker.clone(), Arc::clone(&status));
        Registration {
            all: Arc::clone(self),
            status,
        }
    }

    /// Records which subscriptions the NATS server rejects.
    pub(super) fn set_refused(&self, is_refused: impl Fn(&Address, &Subscription) -> bool) {
        for (worker, status) in &*self.served.lock() {
            let is_refused = is_refused(worker, &status.subscription);
            status.is_refused.store(is_refused, Ordering::Relaxed);
        }
    }

    /// Returns the failing subscriptions, ordered by worker.
    #[must_use]
    pub fn failing(&self) -> Vec<FailingSubscription> {
        let served = self.served.lock();
        let failing = served.values().filter_map(|one| {
            Some(FailingSubscription {
                worker: one.worker.clone(),
                source: one.source.clone(),
                reason: if one.is_refused.load(Ordering::Relaxed) {
                    REFUSED.to_owned()
                } else {
                    one.failure.lock().clone()?
                },
            })
        });
        failing.collect()
    }

    /// Returns the number of subscriptions on this node.
    #[must_use]
    pub fn served(&self) -> u64 {
        self.served.lock().len() as u64
    }

    /// Returns the number of recreated consumers.
    #[must_use]
    pub fn renewed(&self) -> u64 {
        self.counters.renewed.load(Ordering::Relaxed)
    }

    /// Returns the number of messages that were dropped because no worker can accept them.
    #[must_use]
    pub fn rejected(&self) -> u64 {
        self.counters.rejected.load(Ordering::Relaxed)
    }

    /// Returns the number of messages that streams had deleted before they were read.
    #[must_use]
    pub fn missed(&self) -> u64 {
        self.counters
            .missed
            .lock()
            .values()
            .map(|it| it.count)
            .sum()
    }

    /// Returns the workers that have recently missed messages, each with its total.
    #[must_use]
    pub fn recently_missed(&self) -> Vec<(Address, u64)> {
        let missed = self.counters.missed.lock();
        let recent = missed
            .iter()
            .filter(|(_, it)| it.at.elapsed() < MISSED_REPORTED_FOR);
        recent
            .map(|(worker, it)| (worker.clone(), it.count))
            .collect()
    }
}

impl SubscriptionStatus {
    /// Counts a consumer that was lost and is being recreated.
    pub(super) fn count_renewed(&self) {
        self.counters.renewed.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a message that was dropped because no worker can accept it.
    pub(super) fn count_rejected(&self) {
        self.counters.rejected.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts messages that the stream had deleted before they were read. `before` is the number of the next one.
    pub(super) fn count_missed(&self, count: u64, before: u64) {
        let mut missed = self.counters.missed.lock();
        let earlier = missed.get(&self.worker).copied();
        // A stream that keeps only the latest message of each subject has many gaps.
        if earlier.is_none_or(|it| it.at.elapsed() > Duration::from_secs(1)) {
            tracing::error!(worker = %self.worker, source = self.source, count, before, "the stream has deleted unread messages");
        }
        let count = count + earlier.map_or(0, |it| it.count);
        missed.insert(
            self.worker.clone(),
            Missed {
                count,
                at: Instant::now(),
            },
        );
    }

    pub(super) fn set_healthy(&self) {
        if self.failure.lock().take().is_some() {
            tracing::info!(worker = %self.worker, source = self.source, "subscription recovered");
        }
    }

    pub(super) fn set_failing(&self, reason: &str) {
        let mut failure = self.failure.lock();
        if failure.as_deref() != Some(reason) {
            tracing::warn!(worker = %self.worker, source = self.source, reason, "subscription failed");
            *failure = Some(reason.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use transport::Namespace;

    use super::*;

    #[test]
    fn a_failing_subscription_is_listed_until_it_recovers_or_ends() {
        let all = Arc::new(Subscriptions::default());
        let worker = |name: &str| Address::bare(Namespace::default(), name).unwrap();
        let (orders, prices) = (worker("Orders"), worker("Prices"));
        let stream = all.register(&orders, &Subscription::Stream("ORDERS".to_owned()));
        let subject = all.register(&prices, &Subscription::Subject("prices.>".to_owned()));
        assert!(all.failing().is_empty());
        stream.status().set_failing("no stream");
        subject.status().set_failing("no bus");
        let failing = all.failing();
        assert_eq!(failing.len(), 2);
        assert_eq!(failing[0].source, "jetstream:ORDERS");
        assert_eq!(failing[0].reason, "no stream");
        subject.status().set_healthy();
        assert_eq!(all.failing(), failing[..1]);
        all.set_refused(|worker, _| *worker == prices);
        assert_eq!(all.failing()[1].reason, REFUSED);
        all.set_refused(|_, _| false);
        drop(stream);
        assert!(all.failing().is_empty());
        assert_eq!(all.served(), 1);
    }
}
