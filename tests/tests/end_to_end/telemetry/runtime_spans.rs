//! Tests the runtime spans of three nodes in a real Jaeger: one request is one trace across workers, nodes and a failover.

use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options};
use tests::nats_client::NatsClient;
use tests::services::{Jaeger, Trace};
use tests::wait::{TIMEOUT, until};

const ARRIVAL: Duration = Duration::from_secs(20);

/// `Patient` waits four seconds between two sends, so that a test can kill the shard leader in between.
const PATIENT: (&str, &str) = (
    "patient.js",
    r#"
export const Patient = act((self, { complete }) =>
  waitFor(m => m.type === "go", go => sequence(() => [
    send(Echo, { type: "before", name: "first" }),
    delay(4000),
    send(Echo, { type: "after", name: "second" }),
    complete("sent"),
  ])));
export const Echo = act(() =>
  withState(() => 0, count => whileLoop(() =>
    waitFor(m => true, m => modifyState(count, n => n + 1)))),
  { daemon: true, key: m => m.name });
"#,
);

/// Workers whose trace covers a retried external service, a built-in service, a bus subscription, a delay, the outbox,
/// and a worker that waits on another worker's state.
const AROUND: (&str, &str) = (
    "around.js",
    r#"
export const Shop = act((self, { outbox }) =>
  withState(() => 0, sold => whileLoop(() =>
    waitFor(m => m.item, order =>
      call(Prices, readState(order, o => ({ item: o.item })), price => sequence(() => [
        delay(200),
        send(Bus, readState(price, p => ({ subject: "sold.item", message: { cents: p.cents } }))),
        modifyState(sold, computeState([price], p => n => n + p.cents)),
        send(outbox, readState(price, p => p.cents)),
      ])))), { as: "sold" }),
  { daemon: true });
export const Listener = act(() =>
  withState(() => 0, count => whileLoop(() =>
    waitFor(m => true, m => modifyState(count, n => n + 1)))),
  { daemon: true, subscribe: "sold.*" });
export const Reader = act((self, { complete }) =>
  waitForValue(stateOf(Shop, "sold"), v => v > 0, v => complete(v)));
"#,
);

fn start() -> (Jaeger, Cluster) {
    let jaeger = Jaeger::start();
    let options = Options {
        otlp: Some(jaeger.otlp_url()),
        settings: "spans = \"runtime\"\n".to_owned(),
        // Only messages between groups have `send` and `deliver` spans.
        ..Options::with_groups(16)
    };
    (jaeger, Cluster::start(3, &options))
}

/// Returns the names of the workers that have turns in the trace.
fn workers(trace: &Trace) -> Vec<String> {
    let name = |worker: &str| worker.split('/').next().unwrap_or("").to_owned();
    let mut found: Vec<String> = trace
        .named("turn")
        .iter()
        .filter_map(|span| span.tag("troupe.worker"))
        .map(name)
        .collect();
    found.sort();
    found.dedup();
    found
}

/// Returns the spans whose parent is missing from the trace.
fn orphans(trace: &Trace) -> Vec<String> {
    let known: Vec<&str> = trace.spans.iter().map(|span| span.id.as_str()).collect();
    let lost = trace.spans.iter().filter(|span| {
        span.parent
            .as_deref()
            .is_some_and(|parent| !known.contains(&parent))
    });
    lost.map(|span| format!("{} on {}", span.name, span.instance))
        .collect()
}

fn print(trace: &Trace) {
    println!(
        "trace {}: {} spans from {:?}",
        trace.id,
        trace.spans.len(),
        trace.instances()
    );
    for span in &trace.spans {
        let worker = span.tag("troupe.worker").unwrap_or("");
        let node = span.instance.as_str();
        println!(
            "  {:8} {node} {:>7} us {worker}",
            span.name, span.duration_us
        );
    }
}

#[test]
fn a_transfer_is_one_trace_over_workers_and_nodes() {
    let (jaeger, cluster) = start();
    cluster.deploy_examples();
    let expected = [
        "DataAggregatorService",
        "FundTransfer",
        "LedgerService",
        "NotificationService",
    ];
    // Placement depends on the keys, so try several transfers to find one that spans nodes.
    let mut spanning = None;
    for number in 0..6 {
        let order = json!({ "type": "INITIATE_TRANSFER", "id": format!("t-{number}"),
            "from": format!("alice-{number}"), "to": format!("bob-{number}"), "amount": 1250 });
        let node = &cluster.nodes[number % 3];
        let sent = node
            .http()
            .post("/v1/workers/FundTransfer/messages?wait=outcome", &order);
        let sent = sent.expect(200).body;
        assert_eq!(
            sent["outcome"]["result"]["outcome"], "TRANSFER_CONFIRMED",
            "{sent}"
        );
        let id = sent["trace"].as_str().unwrap();
        let trace = jaeger.wait_for_trace(id, ARRIVAL, |trace| {
            // Expect two `LedgerService` turns: one for the payer and one for the payee.
            workers(trace) == expected && ledger_turns(trace) >= 2 && orphans(trace).is_empty()
        });
        for hop in ["door", "commit", "turn"] {
            assert!(!trace.named(hop).is_empty(), "no {hop} in {trace:#?}");
        }
        assert_eq!(trace.named("door")[0].parent, None);
        if trace.instances().len() >= 2 {
            spanning = Some(trace);
        }
    }
    let trace = spanning.expect("a transfer over several nodes");
    print(&trace);
    for hop in ["send", "deliver"] {
        assert!(!trace.named(hop).is_empty(), "no {hop} in {trace:#?}");
    }
    let deliver = trace.named("deliver")[0];
    let parent = trace
        .spans
        .iter()
        .find(|span| Some(&span.id) == deliver.parent.as_ref());
    assert_eq!(parent.unwrap().name, "send");
    assert!(trace.spans.iter().all(|span| span.service == "troupe"));
}

fn ledger_turns(trace: &Trace) -> usize {
    let of_ledger = |worker: &str| worker.starts_with("LedgerService/");
    trace
        .named("turn")
        .iter()
        .filter(|span| span.tag("troupe.worker").is_some_and(of_ledger))
        .count()
}

/// Returns the node ids as they appear in spans.
fn node_ids(cluster: &Cluster) -> Vec<String> {
    let view = cluster.any().http().get("/v1/cluster").expect(200).body;
    let nodes = view["nodes"].as_array().unwrap();
    nodes.iter().map(|node| node["id"].to_string()).collect()
}

#[test]
fn every_parent_is_in_its_trace_whatever_a_story_passes() {
    let (jaeger, mut cluster) = start();
    cluster.deploy(&[AROUND]);
    let node = cluster.nodes[0].http();
    node.post("/v1/workers/Reader/instances", &json!({ "key": "r" }))
        .expect(202);
    let order = json!({ "item": "lamp" });
    let sent = node.post("/v1/workers/Shop/messages?wait=turn", &order);
    let id = sent.expect(200).body["trace"].as_str().unwrap().to_owned();
    // The service has not subscribed yet, so the request is queued in the shard that owns the service's name.
    let waits = |trace: &Trace| !trace.named("deliver").is_empty();
    jaeger.wait_for_trace(&id, ARRIVAL, waits);
    let mut service = NatsClient::connect(cluster.bus().port());
    service.subscribe("troupe.test.default.service.Prices", Some("prices"));
    let request = service.next(TIMEOUT).expect("the request");
    let reply = request.reply.as_deref().unwrap();
    service.publish(reply, None, r#"{"cents":125}"#);

    let complete = |trace: &Trace| {
        workers(trace) == ["Listener", "Reader", "Shop"] && orphans(trace).is_empty()
    };
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, complete);
    print(&trace);
    // The `traceparent` sent to the service must name an exported span, or the service's spans would be orphans.
    let parent = request.header("traceparent").unwrap();
    let parent = parent.split('-').nth(2).unwrap();
    assert!(trace.spans.iter().any(|span| span.id == parent), "{parent}");
    let outcomes = trace.spans.iter().filter_map(|s| s.tag("troupe.outcome"));
    let outcomes: Vec<&str> = outcomes.collect();
    for outcome in ["answered", "emitted"] {
        assert!(outcomes.contains(&outcome), "{outcomes:?}");
    }
    let known = node_ids(&cluster);
    for instance in trace.instances() {
        assert!(known.iter().any(|id| id == instance), "{instance}");
    }
    // Also check traces that no client started, such as daemon starts and subscriptions.
    until("all traces without orphans", TIMEOUT, || {
        let all = jaeger.find("troupe", &[]);
        let whole = all.iter().all(|trace| orphans(trace).is_empty());
        (whole && all.len() >= 3).then_some(())
    });
}

#[test]
fn a_trace_of_a_client_is_continued() {
    let (jaeger, cluster) = start();
    cluster.deploy(&[PATIENT]);
    let (trace, parent) = ("4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7");
    let header = format!("00-{trace}-{parent}-01");
    let sent = cluster.nodes[0].http().post_with(
        "/v1/workers/Echo/messages?wait=turn",
        &[("traceparent", &header)],
        r#"{"name":"a"}"#,
    );
    assert_eq!(sent.expect(200).body["trace"], trace);
    // The node that received the request and the shard leader export their spans separately, so wait for both.
    let found = jaeger.wait_for_trace(trace, ARRIVAL, |trace| {
        !trace.named("door").is_empty() && !trace.named("turn").is_empty()
    });
    assert_eq!(found.named("door")[0].parent.as_deref(), Some(parent));
}

#[test]
fn a_trace_continues_after_its_leader_is_killed() {
    let (jaeger, mut cluster) = start();
    cluster.deploy(&[PATIENT]);
    let node = cluster.nodes[0].http();
    let started = node
        .post("/v1/workers/Patient/instances", &json!({ "key": "p" }))
        .expect(202)
        .body;
    assert_eq!(started["instance"], "Patient/p");
    let leader = cluster.leader_of("Patient", "p");
    let other = (leader + 1) % 3;
    let path = "/v1/workers/Patient/instances/p/messages?wait=turn";
    let sent = cluster.nodes[other]
        .http()
        .post(path, &json!({ "type": "go" }))
        .expect(200)
        .body;
    let id = sent["trace"].as_str().unwrap().to_owned();
    // Wait for the spans before the kill, because a killed node loses the spans that it has not exported.
    jaeger.wait_for_trace(&id, ARRIVAL, |trace| {
        workers(trace) == ["Echo", "Patient"] && orphans(trace).is_empty()
    });
    let view = cluster.nodes[leader].http().get("/v1/cluster").expect(200);
    let killed = view.body["answered_by"].to_string();
    cluster.nodes[leader].kill();
    let ended = cluster.nodes[other]
        .http()
        .get("/v1/workers/Patient/instances/p");
    assert_eq!(
        ended.expect(200).body["status"],
        "waiting",
        "the leader was killed too late"
    );

    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |trace| {
        let after = trace
            .named("turn")
            .into_iter()
            .filter(|turn| turn.instance != killed)
            .count();
        // A retried export duplicates spans, so check which workers appear instead of counting spans exactly.
        let turns = trace.named("turn");
        let mut workers = turns.iter().filter_map(|turn| turn.tag("troupe.worker"));
        after >= 2 && workers.any(|worker| worker == "Echo/second") && orphans(trace).is_empty()
    });
    print(&trace);
    let turns = trace.named("turn");
    let last: Vec<&str> = turns
        .iter()
        .filter_map(|turn| turn.tag("troupe.worker"))
        .collect();
    assert!(last.contains(&"Echo/second"), "{last:?}");
    let view: Value = cluster.nodes[other]
        .http()
        .get("/v1/workers/Patient/instances/p")
        .expect(200)
        .body;
    assert_eq!(
        (&view["status"], &view["result"]),
        (&json!("completed"), &json!("sent"))
    );
}

/// `Burst` sends thousands of messages per round, then messages itself to start the next. It ignores `rounds: 0`.
const BURST: (&str, &str) = (
    "burst.js",
    r#"
export const Burst = act(() => whileLoop(() =>
  waitFor(m => m.rounds > 0, m => sequence(() => [
    forEach(readState(m, m => m.items), item => send(Sink, item)),
    send(Burst, readState(m, m => ({ rounds: m.rounds - 1, items: m.items }))),
  ]))), { daemon: true });
export const Sink = act(() =>
  withState(() => 0, count => whileLoop(() =>
    waitFor(m => true, m => modifyState(count, n => n + 1)))),
  { daemon: true });
"#,
);

#[test]
fn the_story_of_a_late_message_has_it_with_its_causes() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[BURST]);
    let node = cluster.any().http();
    let items: Vec<u32> = (0..6_000).collect();
    let order = json!({ "rounds": 2, "items": items });
    let sent = node.post("/v1/workers/Burst/messages?wait=turn", &order);
    let first = sent.expect(200).body["message"].clone();
    let last = until("the last message", TIMEOUT, || {
        let page = node.get("/v1/workers/Burst/instances/default/history");
        let events = page.expect(200).body["events"].as_array()?.clone();
        let last = events
            .last()
            .filter(|event| event["message"]["rounds"] == 0)?;
        last["id"].as_str().map(str::to_owned)
    });
    // Once the whole burst has been processed, an unoptimized node on a busy machine needs over a minute for its story.
    let patient =
        tests::cluster::HttpClient::with_deadline(&cluster.any().url(), Duration::from_secs(240));
    let story = patient
        .get(&format!("/v1/messages/{last}/trace"))
        .expect(200);
    let messages = story.body["messages"].as_array().unwrap();
    assert!(messages.len() <= 10_000, "{}", messages.len());
    let find = |id: &Value| messages.iter().find(|message| message["id"] == *id);
    let second = &find(&json!(last)).expect("the requested message")["cause"];
    assert_eq!(find(second).expect("its cause")["cause"], first);
    assert!(
        find(&first).is_some(),
        "the story includes its first message"
    );
}
