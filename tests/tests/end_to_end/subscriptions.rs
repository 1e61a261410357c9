//! Tests the `subscribe` worker option: a message on a NATS subject is delivered through only one node, and a JetStream
//! message is processed exactly once across node failures.

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::nats_client::NatsClient;
use tests::wait::{TIMEOUT, until};

/// Returns a script that stores the received orders by customer.
fn listener(subscribe: &str) -> String {
    format!(
        r#"
export const Orders = act(() =>
  withState(() => [], heard =>
    whileLoop(() => waitFor(() => true, order =>
      modifyState(heard, computeState([order], o => list => [...list, o.number ?? o]))))),
  {{ daemon: true, key: o => o.customer ?? "unknown", subscribe: "{subscribe}" }});
"#
    )
}

fn received(node: &HttpClient, customer: &str) -> Vec<Value> {
    let answer = node.get(&format!("/v1/workers/Orders/instances/{customer}"));
    let state = answer.body["state"][0].as_array();
    state.cloned().unwrap_or_default()
}

/// Publishes probes until one arrives, because NATS drops messages published before the leader has subscribed.
fn await_listener(client: &mut NatsClient, node: &HttpClient, subject: &str) {
    until("the subscription to start", TIMEOUT, || {
        client.publish(subject, None, r#"{"customer":"probe","number":0}"#);
        (!received(node, "probe").is_empty()).then_some(())
    });
}

#[test]
fn a_subject_message_reaches_the_instance_of_its_key_once() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("orders.js", &listener("orders.>"))]);
    let mut client = NatsClient::connect(cluster.bus().port());
    let node = cluster.nodes[0].http();
    await_listener(&mut client, &node, "orders.new");
    for number in 1..=50 {
        let order = json!({ "customer": "ann", "number": number });
        client.publish("orders.new.eu", None, &order.to_string());
    }
    client.publish("orders", None, r#"{"customer":"ann","number":99}"#);
    client.publish("orders.text", None, "no JSON");
    until("all published messages", TIMEOUT, || {
        let all = received(&node, "ann").len() >= 50 && !received(&node, "unknown").is_empty();
        all.then_some(())
    });
    let expected: Vec<Value> = (1..=50).map(Value::from).collect();
    assert_eq!(received(&node, "ann"), expected);
    assert_eq!(received(&node, "unknown"), ["no JSON"]);
    // The worker's `key` function throws on `null`. The publisher cannot be told, so the message becomes a dead letter.
    client.publish("orders.none", None, "null");
    let letter = until(
        "a dead letter for the message without a key",
        TIMEOUT,
        || {
            let letters = node.get("/v1/dead-letters").body["dead_letters"].clone();
            letters.as_array().and_then(|all| all.first().cloned())
        },
    );
    assert_eq!(letter["cause"]["code"], "E-key-failed", "{letter}");
}

#[test]
fn a_worker_receives_messages_published_on_the_embedded_bus() {
    let cluster = Cluster::single(&Options::default());
    let publisher = r#"
export const Shop = act(() => whileLoop(() => waitFor(() => true, order =>
  send(Bus, readState(order, o => ({ subject: "orders.new", message: o }))))), { daemon: true });
"#;
    let orders = listener("orders.*");
    cluster.deploy(&[("orders.js", &orders), ("shop.js", publisher)]);
    let node = cluster.nodes[0].http();
    until("the order to arrive", TIMEOUT, || {
        let order = json!({ "customer": "bob", "number": 7 });
        node.post("/v1/workers/Shop/messages?wait=turn", &order)
            .expect(200);
        (!received(&node, "bob").is_empty()).then_some(())
    });
}

#[test]
fn a_stream_is_processed_once_across_the_failure_of_each_node() {
    let options = Options {
        jetstream: true,
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    let mut client = NatsClient::connect(cluster.bus().port());
    // The worker is deployed before its stream exists.
    cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
    make_stream(&mut client);

    let publish = |client: &mut NatsClient, numbers: std::ops::RangeInclusive<u64>| {
        for number in numbers {
            let order = json!({ "customer": format!("c{}", number % 4), "number": number });
            client.publish("orders.new", None, &order.to_string());
        }
    };
    let all = |node: &HttpClient| -> Vec<u64> {
        let customers = ["c0", "c1", "c2", "c3"];
        let heard = customers.iter().flat_map(|one| received(node, one));
        let mut numbers: Vec<u64> = heard.filter_map(|number| number.as_u64()).collect();
        numbers.sort_unstable();
        numbers
    };
    // Kill each node in turn, so that one kill hits the consuming node while it has unacknowledged messages.
    for killed in 0..3 {
        let before = killed * 200;
        publish(&mut client, before + 1..=before + 200);
        let other = cluster.nodes[(killed as usize + 1) % 3].http();
        until("the first orders of the batch", TIMEOUT, || {
            (all(&other).len() as u64 > before).then_some(())
        });
        cluster.nodes[killed as usize].kill();
        cluster.nodes[killed as usize].restart();
        until("all orders published so far", 4 * TIMEOUT, || {
            (all(&other).len() as u64 >= before + 200).then_some(())
        });
    }
    let numbers = all(&cluster.nodes[0].http());
    assert_eq!(numbers, (1..=600).collect::<Vec<u64>>());
}

fn jetstream(client: &mut NatsClient, call: &str, body: &Value) -> Value {
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    let answer = client.request(&format!("$JS.API.{call}"), &body, TIMEOUT);
    let answer: Value = serde_json::from_str(&answer.expect("an answer").payload).unwrap();
    assert_eq!(answer["error"], Value::Null, "{call}: {answer}");
    answer
}

fn make_stream(client: &mut NatsClient) {
    make_stream_with_retention(client, "limits");
}

/// Creates the stream. The retention `limits` keeps all messages, and `workqueue` only unacknowledged ones.
fn make_stream_with_retention(client: &mut NatsClient, retention: &str) {
    let stream = json!({ "name": "ORDERS", "subjects": ["orders.>"], "storage": "file", "retention": retention });
    jetstream(client, "STREAM.CREATE.ORDERS", &stream);
}

fn order(client: &mut NatsClient, numbers: &[u64]) {
    for number in numbers {
        let order = json!({ "customer": "ann", "number": number });
        client.publish("orders.new", None, &order.to_string());
    }
}

fn await_orders(node: &HttpClient, expected: &[u64]) {
    until(&format!("the orders {expected:?}"), TIMEOUT, || {
        (received(node, "ann").len() >= expected.len()).then_some(())
    });
    assert_eq!(received(node, "ann"), expected);
}

/// Starts one node with a stream, and waits until its worker has received the orders 1 to 3.
fn start_with_three_orders(retention: &str) -> (Cluster, NatsClient) {
    let options = Options {
        jetstream: true,
        ..Options::default()
    };
    let mut cluster = Cluster::start(1, &options);
    let mut client = NatsClient::connect(cluster.bus().port());
    make_stream_with_retention(&mut client, retention);
    cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
    order(&mut client, &[1, 2, 3]);
    await_orders(&cluster.any().http(), &[1, 2, 3]);
    (cluster, client)
}

/// Waits until the node reports a failing subscription, and returns the reason.
fn await_subscription_error(node: &HttpClient) -> String {
    until(
        "/readyz to report the failing subscription",
        TIMEOUT,
        || {
            let ready = node.get("/readyz").body;
            let failing = ready["unheard"].as_array()?.first()?.clone();
            assert_eq!(ready["ready"], true, "{ready}");
            assert_eq!(failing["subscribe"], "jetstream:ORDERS", "{failing}");
            failing["reason"].as_str().map(str::to_owned)
        },
    )
}

#[test]
fn a_recreated_stream_is_consumed_from_its_start() {
    let (cluster, mut client) = start_with_three_orders("limits");
    let node = cluster.any().http();
    jetstream(&mut client, "STREAM.DELETE.ORDERS", &Value::Null);
    until("the missing stream to be reported", TIMEOUT, || {
        await_subscription_error(&node)
            .contains("stream ORDERS does not exist")
            .then_some(())
    });
    make_stream(&mut client);
    // Order 1 repeats the old stream's first message exactly; orders 7 and 8 reuse its other sequence numbers.
    order(&mut client, &[1, 7, 8, 9]);
    await_orders(&node, &[1, 2, 3, 1, 7, 8, 9]);
    assert_eq!(node.get("/readyz").body["unheard"], Value::Null);
    let metrics = node.get("/metrics").text;
    assert!(
        metrics.contains("troupe_subscriptions_renewed_total 1\n"),
        "{metrics}"
    );
}

/// Returns JetStream's description of the stream's consumer.
fn consumer(client: &mut NatsClient) -> Value {
    let all = jetstream(client, "CONSUMER.LIST.ORDERS", &json!({}));
    assert_eq!(all["total"], 1, "{all}");
    all["consumers"][0].clone()
}

#[test]
fn a_deleted_consumer_is_recreated_without_duplicates() {
    // A work-queue stream accepts only consumers that start at its first message.
    for (retention, deliver_policy) in [("limits", "by_start_sequence"), ("workqueue", "all")] {
        let (mut cluster, mut client) = start_with_three_orders(retention);
        // After a restart, the node reads the consumer's position.
        cluster.nodes[0].kill();
        cluster.nodes[0].restart();
        let node = cluster.any().http();
        order(&mut client, &[4]);
        await_orders(&node, &[1, 2, 3, 4]);

        let name = consumer(&mut client)["name"].as_str().unwrap().to_owned();
        let remove = format!("CONSUMER.DELETE.ORDERS.{name}");
        jetstream(&mut client, &remove, &Value::Null);
        order(&mut client, &[5, 6]);
        await_orders(&node, &[1, 2, 3, 4, 5, 6]);
        let made = consumer(&mut client);
        assert_eq!(made["config"]["deliver_policy"], deliver_policy, "{made}");
    }
}

#[test]
fn a_stream_is_consumed_from_its_start_after_nats_loses_its_data() {
    let (mut cluster, _) = start_with_three_orders("limits");
    cluster.bus().restart_empty();
    let mut client = NatsClient::connect(cluster.bus().port());
    make_stream(&mut client);
    order(&mut client, &[1, 2, 4]);
    await_orders(&cluster.any().http(), &[1, 2, 3, 1, 2, 4]);
}

#[test]
fn unusual_subjects_and_headers_do_not_stall_a_stream() {
    let (cluster, mut client) = start_with_three_orders("limits");
    let node = cluster.nodes[0].http();
    client.publish("orders.zürich", None, r#"{"customer":"ann","number":4}"#);
    client.publish("orders.a*b", None, r#"{"customer":"ann","number":5}"#);
    await_orders(&node, &[1, 2, 3, 4, 5]);
    // A header in Latin-1, which the node's client library cannot read.
    client.write_raw(b"HPUB orders.new 22 51\r\nNATS/1.0\r\nCity: Z\xfc\r\n\r\n".as_slice());
    client.write_raw(b"{\"customer\":\"ann\",\"number\":6}\r\n");
    await_orders(&node, &[1, 2, 3, 4, 5, 6]);
}
