//! Conformance checks for requests: replies, deadlines and missing subscribers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{join, join_all};

use super::{
    Harness, PATIENCE, next, number, publish, read_number, subject, subscribe, subscribe_with,
    within,
};
use crate::bus::{Bus, BusError, BusMessage, SubscribeOptions};
use crate::headers::Headers;
use crate::subscription::Subscription;

async fn send_request(
    bus: &Arc<dyn Bus>,
    to: &str,
    payload: Bytes,
    deadline: Duration,
) -> Result<BusMessage, BusError> {
    bus.request(subject(to), Headers::new(), payload, deadline)
        .await
}

async fn answer(bus: &Arc<dyn Bus>, request: &BusMessage, payload: Bytes) {
    let answered = bus.respond(request, Headers::new(), payload).await;
    answered.expect("a connected bus accepts a reply");
}

/// A request reaches a subscriber on another bus, and the reply returns with its headers.
pub async fn delivers_replies(harness: &dyn Harness) {
    let (client, server) = (harness.bus().await, harness.bus().await);
    let mut requests = subscribe(&server, "suite.ask").await;
    let serve = async {
        let request = next(harness, &mut requests).await;
        assert_eq!(request.headers.get("x-question"), Some("why"));
        let mut headers = Headers::new();
        headers
            .set("X-Answer", "because")
            .expect("the suite's headers are valid");
        let answered = server
            .respond(&request, headers, request.payload.clone())
            .await;
        answered.expect("a connected bus accepts a reply");
    };
    let mut headers = Headers::new();
    headers
        .set("X-Question", "why")
        .expect("the suite's headers are valid");
    let response = client.request(subject("suite.ask"), headers, number(42), PATIENCE);
    let (answer, ()) = join(response, serve).await;
    let answer = answer.expect("an answered request succeeds");
    assert_eq!(read_number(&answer), 42);
    assert_eq!(answer.headers.get("X-Answer"), Some("because"));
}

/// Replies and the no-responders notice arrive at the reply subject of `publish_with_reply`.
pub async fn delivers_replies_to_the_reply_subject(harness: &dyn Harness) {
    let (client, server) = (harness.bus().await, harness.bus().await);
    let mut answers = subscribe(&client, "suite.answers.*").await;
    let mut requests = subscribe(&server, "suite.work").await;
    let send_request = |to: &str, reply: &str| {
        client.publish_with_reply(subject(to), subject(reply), Headers::new(), number(7))
    };
    let response = send_request("suite.work", "suite.answers.1").await;
    response.expect("a connected bus accepts a message");
    let request = next(harness, &mut requests).await;
    answer(&server, &request, number(8)).await;
    let received = next(harness, &mut answers).await;
    assert_eq!(received.subject, subject("suite.answers.1"));
    assert!(!received.is_no_responders() && read_number(&received) == 8);
    let response = send_request("suite.nobody", "suite.answers.2").await;
    response.expect("a connected bus accepts a message");
    let received = next(harness, &mut answers).await;
    assert_eq!(received.subject, subject("suite.answers.2"));
    assert!(received.is_no_responders());
}

/// `listeners` reports the subscribers without sending them a message.
pub async fn lists_subscribers_without_messaging_them(harness: &dyn Harness) {
    let (client, server) = (harness.bus().await, harness.bus().await);
    let mut alone = subscribe(&server, "suite.served").await;
    let shared = SubscribeOptions::default().queue_group("workers");
    let mut members = Vec::new();
    for _ in 0..2 {
        members.push(subscribe_with(&server, "suite.served", shared.clone()).await);
    }
    let listeners = client.listeners(subject("suite.served")).await;
    // Support for `listeners` is optional.
    let Some(listeners) = listeners.expect("a connected bus lists subscribers") else {
        return;
    };
    assert_eq!(
        (listeners.ungrouped, listeners.groups),
        (1, vec!["workers".to_owned()])
    );
    let listeners = client.listeners(subject("suite.unserved")).await;
    let listeners = listeners.expect("a connected bus lists subscribers");
    assert!(listeners.is_some_and(|listeners| listeners.is_empty()));
    publish(&client, "suite.served", number(1)).await;
    assert_eq!(read_number(&next(harness, &mut alone).await), 1);
}

/// Replies are matched to their requests even if they arrive out of order.
pub async fn keeps_concurrent_requests_apart(harness: &dyn Harness) {
    let (client, server) = (harness.bus().await, harness.bus().await);
    let mut requests = subscribe(&server, "suite.many").await;
    let serve = async {
        let mut waiting = Vec::new();
        while waiting.len() < 100 {
            waiting.push(next(harness, &mut requests).await);
        }
        for request in waiting.iter().rev() {
            answer(&server, request, number(read_number(request) + 1_000)).await;
        }
    };
    let response = (0..100).map(|n| send_request(&client, "suite.many", number(n), PATIENCE));
    let (answers, ()) = join(join_all(response), serve).await;
    for (n, answer) in (0..).zip(answers) {
        assert_eq!(
            read_number(&answer.expect("an answered request succeeds")),
            n + 1_000
        );
    }
}

/// An unanswered request ends at its deadline, neither immediately nor much later.
pub async fn ends_a_request_at_its_deadline(harness: &dyn Harness) {
    let (client, server) = (harness.bus().await, harness.bus().await);
    let mut requests = subscribe(&server, "suite.silence").await;
    let deadline = Duration::from_secs(1);
    let response = send_request(&client, "suite.silence", Bytes::new(), deadline);
    let mut response = Box::pin(response);
    let early = within(harness, deadline / 10, &mut response).await;
    assert_eq!(early, None, "the request waits until its deadline");
    let ended = within(harness, PATIENCE, response).await;
    let expected = BusError::Deadline {
        subject: subject("suite.silence"),
        deadline,
    };
    assert_eq!(ended.expect("the deadline ends the request"), Err(expected));
    // A late reply is harmless.
    let request = next(harness, &mut requests).await;
    let _ = server.respond(&request, Headers::new(), Bytes::new()).await;
}

/// A request to a subject without subscribers fails immediately with `NoResponders`.
pub async fn reports_no_responders(harness: &dyn Harness) {
    let client = harness.bus().await;
    let response = send_request(&client, "suite.nobody", Bytes::new(), PATIENCE * 6);
    let ended = within(harness, PATIENCE, response).await;
    let expected = BusError::NoResponders {
        subject: subject("suite.nobody"),
    };
    assert_eq!(ended.expect("the request fails immediately"), Err(expected));
    publish(&client, "suite.nobody", Bytes::new()).await;
}

/// A published message has no reply subject, and replying to it is an error.
pub async fn rejects_a_reply_without_a_reply_subject(harness: &dyn Harness) {
    let bus = harness.bus().await;
    let mut messages: Subscription = subscribe(&bus, "suite.statement").await;
    publish(&bus, "suite.statement", Bytes::new()).await;
    let message = next(harness, &mut messages).await;
    let answered = bus.respond(&message, Headers::new(), Bytes::new()).await;
    assert_eq!(
        answered,
        Err(BusError::NoReply {
            subject: subject("suite.statement")
        })
    );
}

/// Dropping a request's future cancels it: a late reply is discarded, and a thousand cancelled requests do not affect
/// the next one.
pub async fn discards_a_cancelled_request(harness: &dyn Harness) {
    let (client, server) = (harness.bus().await, harness.bus().await);
    let mut requests = subscribe(&server, "suite.given-up").await;
    for n in 0..1_000 {
        let mut response = Box::pin(send_request(&client, "suite.given-up", number(n), PATIENCE));
        let request = {
            let seen = futures::future::select(&mut response, Box::pin(requests.receive())).await;
            match seen {
                futures::future::Either::Right((request, _)) => request,
                futures::future::Either::Left((ended, _)) => {
                    panic!("the request ended without a reply being sent: {ended:?}")
                }
            }
        };
        drop(response);
        let request = request.expect("a subscription lasts as long as its bus");
        let _ = server.respond(&request, Headers::new(), number(n)).await;
    }
    let serve = async {
        let request = next(harness, &mut requests).await;
        answer(&server, &request, number(2)).await;
    };
    let (answer, ()) = join(
        send_request(&client, "suite.given-up", number(1), PATIENCE),
        serve,
    )
    .await;
    assert_eq!(
        read_number(&answer.expect("an answered request succeeds")),
        2
    );
}
