//! The conformance suite that every `Bus` implementation must pass.
//!
//! An adapter's tests implement `Harness` and call `bus_conformance!`. Each check uses its own subjects, needs no
//! particular runtime, and waits for conditions with a deadline. Faults such as server restarts and partitions are
//! tested by each adapter.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, Either, select};

use crate::bus::{Bus, BusMessage, SubscribeOptions};
use crate::headers::Headers;
use crate::subject::{Pattern, Subject};
use crate::subscription::Subscription;

mod publish;
mod request;
mod subscriptions;

pub use publish::*;
pub use request::*;
pub use subscriptions::*;

/// The adapter and runtime under test.
pub trait Harness: Send + Sync {
    /// Returns a new connected bus. All buses belong to the same network.
    fn bus(&self) -> BoxFuture<'_, Arc<dyn Bus>>;

    /// Sleeps on the test's runtime.
    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()>;
}

/// Timeout for anything that is expected to happen.
const PATIENCE: Duration = Duration::from_secs(10);

/// Defines a test for every conformance check. The expression creates a new `Harness` for each test and may await.
#[macro_export]
macro_rules! bus_conformance {
    ($harness:expr) => {
        $crate::bus_conformance!(@tests $harness;
            keeps_the_order_of_a_publisher,
            reaches_every_subscription_once,
            receives_its_own_messages,
            matches_wildcards,
            carries_headers_and_bytes,
            rejects_an_oversized_message,
            accepts_a_message_of_the_maximum_size,
            delivers_replies,
            keeps_concurrent_requests_apart,
            delivers_replies_to_the_reply_subject,
            lists_subscribers_without_messaging_them,
            ends_a_request_at_its_deadline,
            reports_no_responders,
            rejects_a_reply_without_a_reply_subject,
            discards_a_cancelled_request,
            listens_as_soon_as_subscribed,
            shares_messages_in_a_queue_group,
            stops_listening_when_dropped,
            counts_the_drops_of_a_slow_consumer,
            receives_queued_messages_in_batches,
            ends_when_closed,
        );
    };
    (@tests $harness:expr; $($name:ident,)*) => {
        $(
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $name() {
                let harness = $harness;
                $crate::conformance::$name(&harness).await;
            }
        )*
    };
}

fn subject(text: &str) -> Subject {
    Subject::new(text).expect("the suite's subjects are valid")
}

fn pattern(text: &str) -> Pattern {
    Pattern::new(text).expect("the suite's patterns are valid")
}

fn number(number: u32) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

fn read_number(message: &BusMessage) -> u32 {
    let bytes = message.payload.as_ref().try_into();
    u32::from_be_bytes(bytes.expect("the suite sends numbers of four bytes"))
}

async fn publish(bus: &Arc<dyn Bus>, to: &str, payload: Bytes) {
    let sent = bus.publish(subject(to), Headers::new(), payload).await;
    sent.expect("a connected bus accepts a message");
}

async fn subscribe(bus: &Arc<dyn Bus>, to: &str) -> Subscription {
    subscribe_with(bus, to, SubscribeOptions::default()).await
}

async fn subscribe_with(bus: &Arc<dyn Bus>, to: &str, options: SubscribeOptions) -> Subscription {
    let subscription = bus.subscribe(pattern(to), options).await;
    subscription.expect("a connected bus subscribes")
}

/// Returns the next message, or panics on timeout.
async fn next(harness: &dyn Harness, subscription: &mut Subscription) -> BusMessage {
    let received = within(harness, PATIENCE, subscription.receive()).await;
    let message = received.expect("a message that was published arrives");
    message.expect("a subscription lasts as long as its bus")
}

/// Returns the future's output, or `None` if it takes longer than `time`.
async fn within<T>(
    harness: &dyn Harness,
    time: Duration,
    future: impl Future<Output = T>,
) -> Option<T> {
    let future = std::pin::pin!(future);
    match select(future, harness.sleep(time)).await {
        Either::Left((value, _)) => Some(value),
        Either::Right(_) => None,
    }
}

/// Waits until `bus` has delivered everything that was published on it before.
async fn settle(harness: &dyn Harness, bus: &Arc<dyn Bus>, to: &str) {
    let mut marks = subscribe(bus, to).await;
    publish(bus, to, Bytes::new()).await;
    next(harness, &mut marks).await;
}
