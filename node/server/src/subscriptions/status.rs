//! Tracks the status of this node's subscriptions for `/readyz`, metrics and logs.
//!
//! Each change of status is logged once, however often a subscription is retried.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use cluster::system::{GapCause, SubjectGap};
use parking_lot::Mutex;
use transport::Address;
use vm::options::Subscription;

use super::gaps::GapRecorder;
use crate::gateway::Gateway;

const REFUSED: &str = "the NATS server rejects the subscription; it is retried until the permissions of this \
                       node's user allow it";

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
    /// The messages that streams had deleted before they were read.
    missed: AtomicU64,
    gaps: Arc<GapRecorder>,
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
        self.counters.missed.load(Ordering::Relaxed)
    }

    pub(super) fn gaps(&self) -> Arc<GapRecorder> {
        Arc::clone(&self.counters.gaps)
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

    /// Reports that a stream has lost messages, with their number if that is known, and waits until the report would outlast a crash.
    pub(super) async fn record_gap(
        &self,
        gateway: &Gateway,
        cause: GapCause,
        since_ns: u64,
        lost: u64,
    ) {
        // The period ends now, because that starts the day for which it is listed.
        let to_ms = gateway.groups().clock().cluster_ms();
        self.counters.missed.fetch_add(lost, Ordering::Relaxed);
        self.counters.gaps.add(SubjectGap {
            worker: self.worker.clone(),
            subject: self.source.clone(),
            cause,
            from_ms: (since_ns / 1_000_000).min(to_ms),
            to_ms,
            lost,
        });
        self.counters.gaps.await_stored(gateway, &self.worker).await;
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
