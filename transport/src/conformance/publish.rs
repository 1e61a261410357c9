//! Conformance checks for publishing: order, fan-out, wildcards, headers and sizes.

use bytes::Bytes;

use super::{Harness, next, number, pattern, publish, read_number, settle, subject, subscribe};
use crate::bus::BusError;
use crate::headers::Headers;

/// One publisher's messages arrive completely and in order.
pub async fn keeps_the_order_of_a_publisher(harness: &dyn Harness) {
    let (sender, receiver) = (harness.bus().await, harness.bus().await);
    let mut subscription = subscribe(&receiver, "suite.order").await;
    for n in 0..1_000 {
        publish(&sender, "suite.order", number(n)).await;
    }
    for n in 0..1_000 {
        assert_eq!(read_number(&next(harness, &mut subscription).await), n);
    }
    assert_eq!(subscription.dropped(), 0);
}

/// Every subscription receives every message, on any bus.
pub async fn reaches_every_subscription_once(harness: &dyn Harness) {
    let (sender, receiver) = (harness.bus().await, harness.bus().await);
    let mut all = vec![
        subscribe(&sender, "suite.every").await,
        subscribe(&receiver, "suite.every").await,
        subscribe(&receiver, "suite.every").await,
    ];
    for n in 0..10 {
        publish(&sender, "suite.every", number(n)).await;
    }
    for subscription in &mut all {
        for n in 0..10 {
            assert_eq!(read_number(&next(harness, subscription).await), n);
        }
    }
}

/// A bus receives its own messages.
pub async fn receives_its_own_messages(harness: &dyn Harness) {
    let bus = harness.bus().await;
    let mut subscription = subscribe(&bus, "suite.own").await;
    publish(&bus, "suite.own", number(7)).await;
    let message = next(harness, &mut subscription).await;
    assert_eq!(read_number(&message), 7);
    assert_eq!(message.subject, subject("suite.own"));
    assert_eq!(message.reply, None);
}

/// `*` matches one token and a final `>` matches one or more. Other messages do not arrive.
pub async fn matches_wildcards(harness: &dyn Harness) {
    let (sender, receiver) = (harness.bus().await, harness.bus().await);
    let subjects = [
        "suite.wild.a.x",
        "suite.wild.b.x",
        "suite.wild.a.x.y",
        "suite.wild.a",
        "suite.wild",
        "suite.wildly.a.x",
        "suite.end",
    ];
    for wanted in [
        "suite.wild.*.x",
        "suite.wild.>",
        "suite.wild.a.*",
        "suite.wild.a.>",
    ] {
        // `all` receives every subject. `suite.end` is published last, so its arrival marks the end of the batch.
        let mut subscription = subscribe(&receiver, wanted).await;
        let mut all = subscribe(&receiver, "suite.>").await;
        for to in subjects {
            publish(&sender, to, Bytes::new()).await;
        }
        let expected = subjects.map(subject).into_iter();
        for to in expected.filter(|to| pattern(wanted).matches(to)) {
            assert_eq!(
                next(harness, &mut subscription).await.subject,
                to,
                "{wanted}"
            );
        }
        while next(harness, &mut all).await.subject != subject("suite.end") {}
        settle(harness, &receiver, "suite.settle").await;
        let more = futures::FutureExt::now_or_never(subscription.receive());
        assert_eq!(more, None, "{wanted} matches nothing else");
    }
}

/// Headers and arbitrary bytes arrive unchanged.
pub async fn carries_headers_and_bytes(harness: &dyn Harness) {
    let (sender, receiver) = (harness.bus().await, harness.bus().await);
    let mut subscription = subscribe(&receiver, "suite.headers").await;
    let mut headers = Headers::new();
    let pairs = [
        ("Troupe-Message-Id", "00ff"),
        (
            "traceparent",
            "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        ),
        ("X-Blanks", "a b: c, d=e"),
        ("X-Empty", ""),
    ];
    for (name, value) in pairs {
        headers
            .set(name, value)
            .expect("the suite's headers are valid");
    }
    let bytes: Bytes = (0..=255).collect();
    let sent = sender
        .publish(subject("suite.headers"), headers.clone(), bytes.clone())
        .await;
    sent.expect("a connected bus accepts a message");
    publish(&sender, "suite.headers", Bytes::new()).await;
    let message = next(harness, &mut subscription).await;
    assert_eq!((message.headers, message.payload), (headers, bytes));
    let empty = next(harness, &mut subscription).await;
    assert!(empty.headers.is_empty() && empty.payload.is_empty());
}

/// A message larger than `max_payload` is rejected before it is sent, and the bus stays usable.
pub async fn rejects_an_oversized_message(harness: &dyn Harness) {
    let bus = harness.bus().await;
    let mut subscription = subscribe(&bus, "suite.large").await;
    let max = bus.max_payload();
    let large = Bytes::from(vec![0; max + 1]);
    let refused = BusError::TooLarge {
        bytes: max + 1,
        max,
    };
    let to = subject("suite.large");
    let sent = bus.publish(to.clone(), Headers::new(), large.clone()).await;
    assert_eq!(sent, Err(refused.clone()));
    let response = bus
        .request(to, Headers::new(), large, super::PATIENCE)
        .await;
    assert_eq!(response, Err(refused));
    let mut headers = Headers::new();
    headers
        .set("X", "counts too")
        .expect("the suite's headers are valid");
    let full = Bytes::from(vec![0; max]);
    let sent = bus.publish(subject("suite.large"), headers, full).await;
    assert!(matches!(sent, Err(BusError::TooLarge { .. })), "{sent:?}");
    publish(&bus, "suite.large", number(1)).await;
    assert_eq!(read_number(&next(harness, &mut subscription).await), 1);
}

/// A message of exactly `max_payload` is delivered.
pub async fn accepts_a_message_of_the_maximum_size(harness: &dyn Harness) {
    let bus = harness.bus().await;
    let mut subscription = subscribe(&bus, "suite.fits").await;
    let full = Bytes::from(vec![7; bus.max_payload()]);
    publish(&bus, "suite.fits", full.clone()).await;
    assert_eq!(next(harness, &mut subscription).await.payload, full);
}
