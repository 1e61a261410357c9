//! Tests server outages: the state is reported, calls fail immediately, and the bus recovers automatically.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::support::{OnNats, echo, rejection_reason, request, subject};
use bytes::Bytes;
use futures::StreamExt;
use tests::wait::TIMEOUT;
use tokio::time::timeout;
use transport::{Bus, BusError, BusState, Headers, Pattern, SubscribeOptions};
use transport_nats::{NatsBus, NatsOptions};

async fn wait_for_state(bus: &NatsBus, wanted: BusState) {
    let mut states = bus.watch_state();
    let reached = async { while states.next().await != Some(wanted) {} };
    timeout(TIMEOUT, reached).await.unwrap();
}

/// Repeats a request until it gets a reply. Right after an outage, other clients may not have resubscribed yet.
async fn request_until_replied(bus: &NatsBus, to: &str) {
    let answered = async {
        loop {
            match request(bus, to, Duration::from_secs(1)).await {
                Ok(answer) => return assert_eq!(&answer[..], b"hello"),
                Err(BusError::Closed) => panic!("the bus closed unexpectedly"),
                Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        }
    };
    timeout(TIMEOUT, answered).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_bus_recovers_after_a_server_restart() {
    let mut nats = OnNats::start();
    let (client, server) = (nats.connect().await, Arc::new(nats.connect().await));
    echo(Arc::clone(&server), "outage.echo").await;
    let pattern = Pattern::new("outage.silence").unwrap();
    let mut silence = server
        .subscribe(pattern, SubscribeOptions::default())
        .await
        .unwrap();
    assert_eq!(
        request(&client, "outage.echo", TIMEOUT).await.unwrap(),
        &b"hello"[..]
    );

    // A request in flight fails when the connection breaks, long before its deadline.
    let open = request(&client, "outage.silence", TIMEOUT * 10);
    let kill = async {
        silence.receive().await.unwrap();
        nats.server.kill();
    };
    let (open, ()) = timeout(TIMEOUT, futures::future::join(open, kill))
        .await
        .unwrap();
    assert_eq!(open, Err(BusError::Disconnected));

    // During the outage, calls fail immediately and nothing is buffered.
    wait_for_state(&client, BusState::Disconnected).await;
    wait_for_state(&server, BusState::Disconnected).await;
    assert_eq!(client.state(), BusState::Disconnected);
    let response = timeout(TIMEOUT, request(&client, "outage.echo", TIMEOUT * 10))
        .await
        .unwrap();
    assert_eq!(response, Err(BusError::Disconnected));
    let to = subject("outage.silence");
    let published = client.publish(to, Headers::new(), Bytes::new()).await;
    assert_eq!(published, Err(BusError::Disconnected));

    nats.server.restart();
    let back = Instant::now();
    wait_for_state(&client, BusState::Connected).await;
    println!(
        "connected again {:?} after the server was back",
        back.elapsed()
    );
    request_until_replied(&client, "outage.echo").await;
    println!("first reply {:?} after the server was back", back.elapsed());

    // Subscriptions are restored, and the messages rejected during the outage never arrive.
    client
        .publish(
            subject("outage.silence"),
            Headers::new(),
            Bytes::from("new"),
        )
        .await
        .unwrap();
    let message = timeout(TIMEOUT, silence.receive()).await.unwrap().unwrap();
    assert_eq!(&message.payload[..], b"new");
    assert_eq!((client.overruns(), silence.dropped()), (0, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_bus_connects_to_a_server_that_starts_later() {
    let mut nats = OnNats::start();
    nats.server.kill();
    let mut options = NatsOptions::new(nats.server.url());
    options.call_deadline = Duration::from_millis(100);
    let bus = NatsBus::connect(&options).await.unwrap();
    assert_eq!(bus.state(), BusState::Disconnected);
    let subscribe = || bus.subscribe(Pattern::new("later").unwrap(), SubscribeOptions::default());
    assert_eq!(subscribe().await.err(), Some(BusError::Disconnected));
    let reason = rejection_reason(&options).await;
    assert!(!reason.is_empty());

    nats.server.restart();
    bus.wait_connected(TIMEOUT).await.unwrap();
    let mut messages = subscribe().await.unwrap();
    bus.publish(subject("later"), Headers::new(), Bytes::new())
        .await
        .unwrap();
    assert!(
        timeout(TIMEOUT, messages.receive())
            .await
            .unwrap()
            .is_some()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hanging_server_is_detected_and_reconnected() {
    let mut nats = OnNats::start();
    let bus = nats.connect().await;
    nats.server.pause();
    let paused = Instant::now();
    // The signal takes effect with a delay. After that, requests must end at their deadline.
    let stopped = async {
        let deadline = Duration::from_millis(100);
        while let Err(BusError::NoResponders { .. }) = request(&bus, "outage.echo", deadline).await
        {
        }
        request(&bus, "outage.echo", deadline).await
    };
    let response = timeout(TIMEOUT, stopped).await.unwrap();
    let unanswered = matches!(
        response,
        Err(BusError::Deadline { .. } | BusError::Disconnected)
    );
    assert!(unanswered, "{response:?}");
    wait_for_state(&bus, BusState::Disconnected).await;
    println!("a hanging server was detected after {:?}", paused.elapsed());
    nats.server.resume();
    wait_for_state(&bus, BusState::Connected).await;
    let answered = async {
        while !matches!(
            request(&bus, "outage.nobody", TIMEOUT).await,
            Err(BusError::NoResponders { .. })
        ) {}
    };
    timeout(TIMEOUT, answered).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bus_closes_without_its_server() {
    let mut nats = OnNats::start();
    let bus = nats.connect().await;
    let pattern = Pattern::new("outage.close").unwrap();
    let mut messages = bus
        .subscribe(pattern, SubscribeOptions::default())
        .await
        .unwrap();
    nats.server.kill();
    wait_for_state(&bus, BusState::Disconnected).await;
    timeout(TIMEOUT, bus.close()).await.unwrap().unwrap();
    assert_eq!(timeout(TIMEOUT, messages.receive()).await.unwrap(), None);
    assert_eq!(bus.state(), BusState::Closed);
}
