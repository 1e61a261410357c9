//! Tests of a leader's actions after commit: timers, external services, outputs, events and spans.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::common::workers::{address, deploy, message_id, send};
use crate::common::{
    Machine, TIMEOUT, await_leader, config, config_apart, eventually, machines, start_all,
};
use bytes::Bytes;
use cluster::engine::model::Do;
use cluster::record::MessageFate;
use cluster::{Body, query, shard_of};
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use cluster_raft::state_machine::events::ShardEvent;
use futures::future::BoxFuture;
use transport::headers::{HOSTING, LEAVING};
use transport::span::{Span, SpanSink};
use transport::{Address, Bus, Headers, HopKind, Namespace, NodeId, Pattern, SubscribeOptions};
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 4;

async fn start(machine: &Machine) -> Groups {
    start_as(machine, config(1, Discovery::Alone, SHARDS)).await
}

/// Starts a node on which every message between shards leaves its group.
async fn start_apart(machine: &Machine) -> Groups {
    start_as(machine, config_apart(1, Discovery::Alone, SHARDS)).await
}

async fn start_as(machine: &Machine, config: cluster_raft::Config) -> Groups {
    let node = machine.start(config).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, SHARDS).await;
    node
}

async fn submit(node: &Groups, sequence: u64, to: &Address, body: Body) {
    let command = send(node, sequence, to.clone(), body);
    let submitted = node.submit(shard_of(to, SHARDS), vec![command], TIMEOUT);
    submitted.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn turns_and_outputs_are_published_and_timers_fire() {
    let network = MemoryNetwork::default();
    let machine = Machine::new(&network, 1);
    let node = start(&machine).await;
    let to = address("Counter", 7);
    let mut events = node.subscribe(shard_of(&to, SHARDS)).unwrap();
    let outside = network.bus(NodeId(99));
    let subject = node.subjects().outbox(&to);
    let mut outputs = outside
        .subscribe(subject.pattern(), SubscribeOptions::default())
        .await
        .unwrap();
    let late = vec![Do::Add(1), Do::Emit(vec![Do::Add(9)])];
    submit(&node, 1, &to, Do::body(&[Do::Delay(30, late)])).await;
    let mut turns = 0;
    let emitted = loop {
        match tokio::time::timeout(TIMEOUT, events.recv()).await.unwrap() {
            Ok(ShardEvent::Turn(turn)) => {
                assert_eq!(turn.instance, to);
                turns += 1;
            }
            Ok(ShardEvent::Output(output)) => break output,
            other => assert!(matches!(other, Ok(ShardEvent::RunEnded(_))), "{other:?}"),
        }
    };
    assert_eq!(emitted.instance, to);
    assert!(turns >= 2, "the message's turn and the timer's: {turns}");
    // The model engine's message bodies cannot be converted to JSON, so this output is not published on the bus.
    let nothing = tokio::time::timeout(Duration::from_millis(1), outputs.receive()).await;
    assert!(nothing.is_err());
}

#[tokio::test(start_paused = true)]
async fn an_external_service_is_retried_until_it_replies() {
    let network = MemoryNetwork::default();
    let machine = Machine::new(&network, 1);
    let node = start(&machine).await;
    let to = Address::bare(Namespace::default(), "Mailer").unwrap();
    let shard = shard_of(&to, SHARDS);
    let body = Body::from_data(vm::Data::text("hello"));
    submit(&node, 1, &to, body).await;
    let id = message_id(&node, 1);
    let fate = || async {
        let reader = node.read(shard, true).await.unwrap();
        query::message(&*reader, id).unwrap().unwrap().fate
    };
    eventually(
        "the message waits for a service that is not there",
        || async { matches!(fate().await, MessageFate::Service { .. }) },
    )
    .await;
    let outside = network.bus(NodeId(99));
    let subject = node.subjects().service(&to);
    let mut calls = outside
        .subscribe(subject.pattern(), SubscribeOptions::default())
        .await
        .unwrap();
    let call = tokio::time::timeout(TIMEOUT, calls.receive())
        .await
        .unwrap()
        .unwrap();
    assert_eq!(&call.payload[..], b"\"hello\"");
    assert_eq!(call.headers.stamp().unwrap().id, id);
    outside
        .respond(&call, Headers::default(), Bytes::new())
        .await
        .unwrap();
    eventually("the acknowledgement is in the log", || async {
        matches!(fate().await, MessageFate::Acknowledged { .. })
    })
    .await;
}

/// An event that occurs while a request to a service is unanswered.
enum Incident {
    BriefSilence,
    Join,
}

/// Sends the leader `notices` about a host, and after `pause` a request. Returns whether it is repeated before its timeout.
async fn is_repeated(notices: &[&'static str], pause: Duration, incident: Incident) -> bool {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start_all(&machines, SHARDS).await;
    deploy(&nodes[0], SHARDS).await;
    let to = Address::bare(Namespace::default(), "Mailer").unwrap();
    let shard = shard_of(&to, SHARDS);
    let leader = await_leader(&nodes, shard).await;
    let (outside, subjects) = (network.bus(NodeId(99)), nodes[leader].subjects());
    let subject = subjects.service(&to);
    let calls = outside.subscribe(subject.pattern(), SubscribeOptions::default());
    let mut calls = calls.await.unwrap();
    for name in notices {
        let mut notice = Headers::new();
        notice.set(*name, subject.to_string()).unwrap();
        let sent = outside.publish(subjects.answer(shard, "notice"), notice, Bytes::new());
        sent.await.unwrap();
    }
    tokio::time::sleep(pause).await;
    let body = Body::from_data(vm::Data::text("hello"));
    submit(&nodes[leader], 1, &to, body).await;
    calls.receive().await.unwrap();

    let newcomer = Machine::new(&network, 4);
    let _joined = match incident {
        // It is over before the leader first checks the request.
        Incident::BriefSilence => {
            let follower = &machines[(leader + 1) % 3];
            follower.disconnect();
            tokio::time::sleep(Duration::from_secs(3)).await;
            follower.reconnect();
            None
        }
        Incident::Join => {
            let joined = newcomer.start(config(4, Discovery::Expect(3), SHARDS));
            Some(joined.await.unwrap())
        }
    };
    let repeated = tokio::time::timeout(Duration::from_secs(6), calls.receive());
    repeated.await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn a_request_to_a_host_is_repeated_after_a_brief_silence_of_a_node() {
    assert!(is_repeated(&[HOSTING], Duration::ZERO, Incident::BriefSilence).await);
}

#[tokio::test(start_paused = true)]
async fn a_request_to_a_host_is_not_repeated_because_a_node_joins() {
    assert!(!is_repeated(&[HOSTING], Duration::ZERO, Incident::Join).await);
}

#[tokio::test(start_paused = true)]
async fn a_request_is_not_repeated_for_a_host_that_has_gone() {
    assert!(!is_repeated(&[HOSTING, LEAVING], Duration::ZERO, Incident::BriefSilence).await);
    assert!(!is_repeated(&[HOSTING], Duration::from_secs(6), Incident::BriefSilence).await);
}

/// An HTTP client that records its requests and responds with `created`.
#[derive(Default)]
struct RecordingClient(Mutex<Vec<HttpRequest>>);

impl HttpClient for RecordingClient {
    fn public_url(&self) -> &str {
        "https://troupe.example.com"
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        let url = request.url.clone();
        self.0.lock().unwrap().push(request);
        Box::pin(std::future::ready(Ok(HttpResponse {
            status_text: None,
            follows_write: false,
            status: 201,
            url,
            headers: Vec::new(),
            body: Bytes::from_static(b"created"),
        })))
    }
}

async fn fate_of(node: &Groups, to: &Address, sequence: u64) -> Option<MessageFate> {
    let reader = node.read(shard_of(to, SHARDS), true).await.unwrap();
    let found = query::message(&*reader, message_id(node, sequence)).unwrap();
    found.map(|message| message.fate)
}

fn value(json: &str) -> Body {
    Body::from_data(vm::Data::from_json(json, &vm::Limits::default()).unwrap())
}

#[tokio::test(start_paused = true)]
async fn http_is_performed_with_the_id_of_the_message() {
    let network = MemoryNetwork::default();
    let mut machine = Machine::new(&network, 1);
    let client = Arc::new(RecordingClient::default());
    machine.request_with(Arc::clone(&client) as Arc<dyn HttpClient>);
    let node = start(&machine).await;
    let to = Address::bare(Namespace::default(), "Http").unwrap();
    let order = r#"{ "method": "PUT", "url": "http://shop.example/orders/1", "body": { "n": 1 } }"#;
    submit(&node, 1, &to, value(order)).await;
    eventually("the response is in the log", || async {
        matches!(
            fate_of(&node, &to, 1).await,
            Some(MessageFate::Acknowledged { .. })
        )
    })
    .await;
    let requests = client.0.lock().unwrap();
    assert_eq!(requests.len(), 1);
    assert_eq!(requests[0].url, "http://shop.example/orders/1");
    let id = message_id(&node, 1).to_string();
    assert!(
        requests[0]
            .headers
            .contains(&("idempotency-key".to_owned(), id))
    );
}

#[tokio::test(start_paused = true)]
async fn bus_publishes_in_order_and_waits_for_a_connection() {
    let network = MemoryNetwork::default();
    let machine = Machine::new(&network, 1);
    let node = start(&machine).await;
    let to = Address::bare(Namespace::default(), "Bus").unwrap();
    let outside = network.bus(NodeId(99));
    let pattern = Pattern::new("prices.*").unwrap();
    let mut published = outside
        .subscribe(pattern, SubscribeOptions::default())
        .await
        .unwrap();
    network.cut(machine.label);
    for number in 1..=40 {
        let message = format!(r#"{{ "subject": "prices.a", "message": [{number}] }}"#);
        submit(&node, number, &to, value(&message)).await;
    }
    eventually("a missing connection is noticed", || async {
        matches!(
            fate_of(&node, &to, 1).await,
            Some(MessageFate::Service { .. })
        )
    })
    .await;
    machine.reconnect();
    for number in 1..=40 {
        let next = tokio::time::timeout(TIMEOUT, published.receive())
            .await
            .unwrap()
            .unwrap();
        assert_eq!(next.payload, format!("[{number}]"));
        assert_eq!(next.headers.stamp().unwrap().id, message_id(&node, number));
    }
    eventually("all messages are acknowledged", || async {
        matches!(
            fate_of(&node, &to, 40).await,
            Some(MessageFate::Acknowledged { .. })
        )
    })
    .await;
}

#[derive(Default)]
struct RecordingSink(Mutex<Vec<Span>>);

impl SpanSink for RecordingSink {
    fn is_enabled(&self) -> bool {
        true
    }

    fn record(&self, span: Span) {
        self.0.lock().unwrap().push(span);
    }
}

#[tokio::test(start_paused = true)]
async fn one_story_is_one_trace() {
    let network = MemoryNetwork::default();
    let mut machine = Machine::new(&network, 1);
    let sink = Arc::new(RecordingSink::default());
    machine.trace_to(Arc::clone(&sink) as Arc<dyn SpanSink>);
    let node = start_apart(&machine).await;
    let to = address("Counter", 1);
    let elsewhere = (0..)
        .find(|key| shard_of(&address("Sink", *key), SHARDS) != shard_of(&to, SHARDS))
        .unwrap();
    let next = Do::Send(
        "Sink".to_owned(),
        Some(elsewhere.to_string()),
        vec![Do::Add(1)],
    );
    submit(&node, 1, &to, Do::body(&[next])).await;
    let root = message_id(&node, 1);
    eventually("all hops have spans", || async {
        let spans = sink.0.lock().unwrap();
        let story = spans.iter().filter(|span| span.context.trace_id == root.0);
        let hops: Vec<HopKind> = story.map(|span| span.hop).collect();
        let count = |hop: HopKind| hops.iter().filter(|one| **one == hop).count();
        count(HopKind::Commit) == 1
            && count(HopKind::Turn) >= 2
            && count(HopKind::Send) == 1
            && count(HopKind::Deliver) == 1
    })
    .await;
    let spans = sink.0.lock().unwrap();
    let story: Vec<&Span> = spans
        .iter()
        .filter(|span| span.context.trace_id == root.0)
        .collect();
    let find = |hop: HopKind| story.iter().find(|span| span.hop == hop).unwrap();
    let (sent, delivered) = (find(HopKind::Send), find(HopKind::Deliver));
    assert_eq!(delivered.parent, Some(sent.context.span_id));
    let sender = sent.parent.unwrap();
    assert!(
        story
            .iter()
            .any(|span| span.hop == HopKind::Turn && span.context.span_id == sender)
    );
    for span in story {
        assert!(span.end_unix_nanos >= span.start_unix_nanos);
    }
}

#[tokio::test(start_paused = true)]
async fn each_leg_of_a_routed_message_has_spans_of_its_own() {
    let network = MemoryNetwork::default();
    let mut machine = Machine::new(&network, 1);
    let sink = Arc::new(RecordingSink::default());
    machine.trace_to(Arc::clone(&sink) as Arc<dyn SpanSink>);
    let node = start_apart(&machine).await;
    let name = Address::bare(Namespace::default(), "Sink").unwrap();
    let home = shard_of(&name, SHARDS);
    let elsewhere = |worker: &str| {
        let mut keys = 0_u64..;
        keys.find(|key| shard_of(&address(worker, *key), SHARDS) != home)
            .unwrap()
    };
    let key = Do::Key(elsewhere("Sink").to_string());
    let next = Do::Send("Sink".to_owned(), None, vec![key, Do::Add(1)]);
    let to = address("Counter", elsewhere("Counter"));
    submit(&node, 1, &to, Do::body(&[next])).await;
    let root = message_id(&node, 1);
    let story = || {
        let spans = sink.0.lock().unwrap();
        let mine = spans
            .iter()
            .filter(|span| span.context.trace_id == root.0)
            .cloned();
        mine.collect::<Vec<Span>>()
    };
    let count = |hop: HopKind| story().iter().filter(|span| span.hop == hop).count();
    eventually("both legs have spans", || async {
        count(HopKind::Send) == 2 && count(HopKind::Deliver) == 2
    })
    .await;
    let mut ids: Vec<_> = story().iter().map(|span| span.context.span_id).collect();
    let all = ids.len();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), all, "spans with equal ids");
    for span in story().iter().filter(|span| span.hop == HopKind::Deliver) {
        let parent = span.parent.unwrap();
        let of_send = |other: &Span| other.hop == HopKind::Send && other.context.span_id == parent;
        assert!(story().iter().any(of_send));
    }
}
