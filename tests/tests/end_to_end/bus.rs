//! Tests external services and clients that use plain NATS.

use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Node, Options};
use tests::nats_client::{Message, NatsClient};
use tests::services::NatsServer;
use tests::wait::{TIMEOUT, until};

use crate::scripts::COUNTER;

/// Requests prices from a service and stores the replies.
const ASKER: (&str, &str) = (
    "asker.js",
    r#"
export const Asker = act(() =>
  withState(() => [], answers =>
    whileLoop(() =>
      when(m => m.type === "ask",
        ask => send(PriceService, readState(ask, m => ({ type: "price?", item: m.item }))),
        other => modifyState(answers, computeState([other], m => list => [...list, m])),
      ),
    ),
  ), { daemon: true });
"#,
);

const SERVICE_SUBJECT: &str = "troupe.test.default.service.PriceService";

const ASKER_PATH: &str = "/v1/workers/Asker/instances/default";

/// Makes the worker request a price, and returns the receipt.
fn ask(node: &HttpClient, item: &str) -> Value {
    let body = json!({ "type": "ask", "item": item });
    node.post(&format!("{ASKER_PATH}/messages?wait=turn"), &body)
        .expect(200)
        .body
}

/// Waits until the trace of the message in `receipt` shows `outcome` for the request to the service.
fn await_outcome(node: &HttpClient, receipt: &Value, outcome: &str) {
    let path = format!(
        "/v1/messages/{}/trace",
        receipt["message"].as_str().unwrap()
    );
    until(outcome, TIMEOUT, || {
        let story = node.get(&path).expect(200).body;
        let messages = story["messages"].as_array().unwrap();
        let found = messages
            .iter()
            .any(|m| m["to"] == "PriceService" && m["outcome"] == outcome);
        found.then_some(())
    });
}

fn check_headers(message: &Message, receipt: &Value) {
    let cause = message.header("Troupe-Causation-Id");
    assert_eq!(cause, receipt["message"].as_str());
    assert_eq!(message.header("Troupe-Correlation-Id"), cause);
    for header in ["Troupe-Message-Id", "Troupe-Timestamp"] {
        assert!(
            message.header(header).is_some(),
            "no {header} in {message:?}"
        );
    }
    let trace = message.header("traceparent").unwrap();
    assert!(
        trace.contains(receipt["trace"].as_str().unwrap()),
        "{trace}"
    );
}

#[test]
fn a_request_is_queued_until_its_service_subscribes() {
    let mut cluster = Cluster::start(1, &Options::default());
    let deployed = cluster.deploy(&[ASKER]);
    assert_eq!(deployed["unserved"], json!(["PriceService"]));
    let node = cluster.any().http();
    let receipt = ask(&node, "apples");
    await_outcome(&node, &receipt, "waiting for a service");
    assert_eq!(node.get(ASKER_PATH).body["state"], json!([[]]));
    // A queued request survives a crash.
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();

    let mut service = NatsClient::connect(cluster.bus().port());
    service.subscribe(SERVICE_SUBJECT, Some("prices"));
    let message = service.next(TIMEOUT).expect("the queued request");
    let payload: Value = serde_json::from_str(&message.payload).unwrap();
    assert_eq!(payload, json!({ "type": "price?", "item": "apples" }));
    check_headers(&message, &receipt);
    let answer = json!({ "type": "price", "item": "apples", "cents": 125 });
    service.publish(message.reply.as_deref().unwrap(), None, &answer.to_string());
    until("the reply in the worker's state", TIMEOUT, || {
        (node.get(ASKER_PATH).body["state"] == json!([[answer]])).then_some(())
    });
    await_outcome(&node, &receipt, "taken by a service");
}

#[test]
fn a_request_is_retried_until_the_service_acknowledges_it() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[ASKER]);
    let node = cluster.any().http();
    let mut service = NatsClient::connect(cluster.bus().port());
    service.subscribe(SERVICE_SUBJECT, Some("prices"));
    let receipt = ask(&node, "pears");
    let first = service.next(TIMEOUT).expect("the message");
    // The request is retried only after its 30-second timeout, so wait longer than usual.
    let again = service
        .next(2 * TIMEOUT)
        .expect("a retry after the timeout");
    assert_eq!(
        first.header("Troupe-Message-Id"),
        again.header("Troupe-Message-Id")
    );
    // An empty reply is an acknowledgement, and the worker receives nothing.
    service.publish(again.reply.as_deref().unwrap(), None, "");
    await_outcome(&node, &receipt, "taken by a service");
    assert!(
        service.next(Duration::from_secs(2)).is_none(),
        "sent after it was acknowledged"
    );
    assert_eq!(node.get(ASKER_PATH).body["state"], json!([[]]));
}

#[test]
fn a_client_of_the_bus_sends_to_workers_and_follows_their_output() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[COUNTER]);
    let mut client = NatsClient::connect(cluster.bus().port());
    let add = json!({ "type": "add", "name": "a", "amount": 3 }).to_string();
    let answer = |text: Option<Message>| -> Value {
        serde_json::from_str(&text.expect("an answer").payload).unwrap()
    };
    let by_name = answer(client.request("troupe.test.default.worker.Counter", &add, TIMEOUT));
    assert!(by_name["message"].is_string(), "{by_name}");
    let by_key = answer(client.request("troupe.test.default.worker.Counter.a", &add, TIMEOUT));
    assert_eq!(
        (&by_key["instance"], &by_key["duplicate"]),
        (&json!("Counter/a"), &json!(false))
    );
    let node = cluster.any().http();
    until("both adds", TIMEOUT, || {
        let view = node.get("/v1/workers/Counter/instances/a").body;
        (view["state"][0]["sum"] == 6).then_some(())
    });
    let rejected = answer(client.request("troupe.test.default.worker.Counter.a", "{ no", TIMEOUT));
    assert_eq!(rejected["code"], "E-bad-body");

    // A reply subject that addresses another instance must be rejected, or a client could make the node publish there
    // with the node's permissions. The sum below shows that the message was not applied.
    let other = Some("troupe.test.default.worker.Counter.b");
    client.publish("troupe.test.default.worker.Counter.a", other, &add);
    until("the request to be rejected", TIMEOUT, || {
        let log = cluster.any().output();
        log.contains("reply subject").then_some(())
    });

    client.subscribe("troupe.test.default.outbox.Counter.a", None);
    let output = answer(client.request(
        "troupe.test.default.worker.Counter.a",
        r#"{"type":"say"}"#,
        TIMEOUT,
    ));
    let emitted = if output.get("asked").is_some() {
        output
    } else {
        answer(client.next(TIMEOUT))
    };
    assert_eq!(emitted, json!({ "asked": "say", "sum": 6 }));
}

#[test]
fn nodes_without_their_bus_are_not_ready() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.bus().kill();
    for node in &cluster.nodes {
        until("503 with a reason", TIMEOUT, || {
            let ready = node.http().get("/readyz");
            let reason = ready.body["reason"].as_str()?.to_owned();
            (ready.status == 503 && reason.contains("disconnected from the bus")).then_some(())
        });
    }
    cluster.bus().restart();
    for node in &mut cluster.nodes {
        node.await_ready();
    }
}

#[test]
fn a_password_in_the_bus_url_is_used_but_not_logged() {
    let server = NatsServer::start_with(&["--user", "troupe", "--pass", "s3cret"]);
    let directory = tempfile::tempdir().unwrap();
    let url = server.url().replace("//", "//troupe:s3cret@");
    let arguments = ["--cluster", "test", "--bus", &url, "--expect", "1"];
    let mut node = Node::new("alone", directory.path(), &arguments.map(str::to_owned));
    node.start();
    node.await_ready();
    assert!(node.output().contains("nats://…@"), "{}", node.output());
    assert!(!node.output().contains("s3cret"), "{}", node.output());
}

#[test]
fn an_outbox_stream_resumes_after_the_last_event_id() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[COUNTER]);
    let node = cluster.any().http();
    for topic in ["a", "b", "c"] {
        let path = "/v1/workers/Counter/instances/x/messages?wait=turn";
        node.post(path, &json!({ "type": "say", "topic": topic }))
            .expect(200);
    }
    let path = "/v1/workers/Counter/instances/x/outbox";
    let all = node.follow(path, None, 3);
    // Reconnect as a browser does: with the original URL and the id of the last event received.
    let again = format!("{path}?after={}", all[0].id);
    assert_eq!(node.follow(&again, Some(&all[1].id), 1), all[2..]);
}

#[test]
fn a_node_that_starts_before_nats_waits_for_it() {
    let mut nats = NatsServer::start();
    nats.kill();
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::new("early", directory.path(), &["--bus".to_owned(), nats.url()]);
    node.start();
    until("an attempt to subscribe to fail", TIMEOUT, || {
        node.output()
            .contains("still waiting for the bus")
            .then_some(())
    });
    let waiting = node.http().get("/readyz").expect(503);
    assert!(
        waiting.text.contains("connecting to the bus"),
        "{}",
        waiting.text
    );
    nats.restart();
    node.await_ready();
}
