//! Tests the `subscribe` worker option: a message on a NATS subject is delivered through only one node, and a JetStream
//! message is processed once and in order, and waits in its stream while its instance is busy.

mod subjects;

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
    for number in 1..=400 {
        let order = json!({ "customer": "ann", "number": number });
        client.publish("orders.new.eu", None, &order.to_string());
    }
    client.publish("orders", None, r#"{"customer":"ann","number":99}"#);
    client.publish("orders.text", None, "no JSON");
    until("all published messages", TIMEOUT, || {
        let all = received(&node, "ann").len() >= 400 && !received(&node, "unknown").is_empty();
        all.then_some(())
    });
    let expected: Vec<Value> = (1..=400).map(Value::from).collect();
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
fn a_stream_is_processed_once_and_in_order_across_failures_and_splits() {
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
        publish(&mut client, before + 1..=before + 100);
        let other = cluster.nodes[(killed as usize + 1) % 3].http();
        until("the first orders of the batch", TIMEOUT, || {
            (all(&other).len() as u64 > before).then_some(())
        });
        until("the split", TIMEOUT, || {
            let split = other.post("/v1/cluster/split", &json!({ "groups": killed + 2 }));
            (split.status == 200).then_some(())
        });
        publish(&mut client, before + 101..=before + 200);
        cluster.nodes[killed as usize].kill();
        cluster.nodes[killed as usize].restart();
        until("all orders published so far", 4 * TIMEOUT, || {
            (all(&other).len() as u64 >= before + 200).then_some(())
        });
    }
    for customer in 0..4 {
        let expected: Vec<u64> = (1..=600).filter(|it| it % 4 == customer).collect();
        let node = cluster.nodes[0].http();
        assert_eq!(received(&node, &format!("c{customer}")), expected);
    }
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

/// Starts one node, whose mailboxes are busy with five messages and full with ten, and creates the stream.
fn start_with_stream(retention: &str) -> (Cluster, NatsClient) {
    let options = Options {
        jetstream: true,
        settings: "[limits]\nmailbox_messages = 10\n".to_owned(),
        ..Options::default()
    };
    let mut cluster = Cluster::start(1, &options);
    let mut client = NatsClient::connect(cluster.bus().port());
    make_stream_with_retention(&mut client, retention);
    (cluster, client)
}

/// Starts one node with a stream, and waits until its worker has received the orders 1 to 3.
fn start_with_three_orders(retention: &str) -> (Cluster, NatsClient) {
    let (cluster, mut client) = start_with_stream(retention);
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
    subjects::await_report(cluster.any(), "the stream was recreated");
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

const ANN: &str = "/v1/workers/Orders/instances/ann";

#[test]
fn a_busy_instance_holds_back_its_stream_and_the_clients_of_its_name() {
    let (cluster, mut client) = start_with_three_orders("limits");
    let node = cluster.any().http();
    let send = |key: &str, order: Value| {
        let headers = [("Idempotency-Key", key)];
        node.post_with("/v1/workers/Orders/messages", &headers, &order.to_string())
    };
    let fourth = json!({ "customer": "ann", "number": 4 });
    node.post(&format!("{ANN}/pause"), &json!({})).expect(200);
    send("accepted", fourth.clone()).expect(202);
    let all: Vec<u64> = (1..=40).collect();
    order(&mut client, &all[4..]);
    until("all but four orders to wait", TIMEOUT, || {
        let info = consumer(&mut client);
        let acknowledged = info["ack_floor"]["stream_seq"].as_u64().unwrap();
        assert!(acknowledged <= 7, "{info}");
        (acknowledged == 7 && info["num_ack_pending"] == 32).then_some(())
    });

    send("new", fourth.clone()).expect_problem(429, "E-busy");
    let subject = format!("troupe.{}.default.worker.Orders", cluster.name);
    let response = client.request(&subject, &fourth.to_string(), TIMEOUT);
    assert_eq!(response.unwrap().header("Troupe-Status"), Some("429"));
    assert_eq!(send("accepted", fourth).expect(202).body["duplicate"], true);
    send("other", json!({ "customer": "bob", "number": 1 })).expect(202);

    node.post(&format!("{ANN}/resume"), &json!({})).expect(200);
    await_orders(&node, &all);
    assert_eq!(node.get("/v1/dead-letters").body["dead_letters"], json!([]));
}

#[test]
fn a_subscription_that_returns_with_another_key_keeps_its_position() {
    let (cluster, mut client) = start_with_three_orders("limits");
    let node = cluster.any().http();
    // Bob's order is accepted ahead of the last of Ann's, so the position is more than one number.
    node.post(&format!("{ANN}/pause"), &json!({})).expect(200);
    order(&mut client, &[4, 5, 6, 7, 8, 9]);
    client.publish("orders.new", None, r#"{"customer":"bob","number":10}"#);
    until("Bob's order and five of Ann's", TIMEOUT, || {
        let is_waiting = consumer(&mut client)["num_ack_pending"] == 1;
        (is_waiting && received(&node, "bob") == [10]).then_some(())
    });

    cluster.deploy(&[("orders.js", &listener("unused"))]);
    until("the consumer to be deleted", TIMEOUT, || {
        let all = jetstream(&mut client, "CONSUMER.LIST.ORDERS", &json!({}));
        (all["total"] == 0).then_some(())
    });
    order(&mut client, &[11]);
    let by_one_key = listener("jetstream:ORDERS").replace("o.customer ?? ", "");
    cluster.deploy(&[("orders.js", &by_one_key)]);
    until("the last order", TIMEOUT, || {
        received(&node, "unknown")
            .contains(&json!(11))
            .then_some(())
    });
    assert_eq!(received(&node, "unknown"), [9, 11]);
}

#[test]
fn a_removed_subscription_misses_no_message_silently() {
    for (retention, expected) in [
        ("interest", &[1, 2, 3, 4, 5, 6][..]),
        ("limits", &[1, 2, 3, 6]),
    ] {
        let (cluster, mut client) = start_with_three_orders(retention);
        let node = cluster.any().http();
        cluster.deploy(&[("orders.js", &listener("unused"))]);
        await_listener(&mut client, &node, "unused");
        order(&mut client, &[4, 5]);
        if retention == "limits" {
            until("the stream to have the orders", TIMEOUT, || {
                let info = jetstream(&mut client, "STREAM.INFO.ORDERS", &Value::Null);
                (info["state"]["last_seq"] == 5).then_some(())
            });
            jetstream(&mut client, "STREAM.PURGE.ORDERS", &Value::Null);
        }
        order(&mut client, &[6]);
        cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
        await_orders(&node, expected);
        let missed = format!("troupe_subscription_missed_total {}\n", 6 - expected.len());
        assert!(node.get("/metrics").text.contains(&missed), "{retention}");
        if retention == "limits" {
            subjects::await_report(cluster.any(), "has lost 2 messages of `jetstream:ORDERS`");
        }
    }
}

/// Stores orders in the stream, and deletes them before any reader can have seen them. No reader may be running.
fn order_and_purge(client: &mut NatsClient, numbers: &[u64]) {
    for number in numbers {
        let order = json!({ "customer": "ann", "number": number }).to_string();
        client.request("orders.new", &order, TIMEOUT).unwrap();
    }
    jetstream(client, "STREAM.PURGE.ORDERS", &Value::Null);
}

fn has_missed(node: &HttpClient, count: u64) -> bool {
    let line = format!("troupe_subscription_missed_total {count}\n");
    node.get("/metrics").text.contains(&line)
}

#[test]
fn the_loss_of_a_quiet_stream_is_reported_once() {
    let (mut cluster, mut client) = start_with_three_orders("limits");
    cluster.nodes[0].kill();
    order_and_purge(&mut client, &[4, 5]);
    cluster.nodes[0].restart();
    subjects::await_report(cluster.any(), "has lost 2 messages of `jetstream:ORDERS`");
    order(&mut client, &[6]);
    await_orders(&cluster.any().http(), &[1, 2, 3, 6]);
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    order(&mut client, &[7]);
    await_orders(&cluster.any().http(), &[1, 2, 3, 6, 7]);
    assert!(has_missed(&cluster.any().http(), 0));
}

#[test]
fn messages_that_were_deleted_before_the_first_subscription_are_no_gap() {
    let (mut cluster, mut client) = start_with_stream("limits");
    order_and_purge(&mut client, &[1, 2]);
    cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
    order(&mut client, &[3]);
    await_orders(&cluster.any().http(), &[3]);
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    order(&mut client, &[4]);
    await_orders(&cluster.any().http(), &[3, 4]);
    assert!(has_missed(&cluster.any().http(), 0));
}

#[test]
fn a_stream_with_interest_retention_has_its_consumer_when_the_deploy_returns() {
    let (cluster, mut client) = start_with_stream("interest");
    cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
    consumer(&mut client);
}

#[test]
fn a_stream_that_is_created_after_the_deploy_discards_no_message_silently() {
    let (mut cluster, mut client) = start_with_stream("limits");
    jetstream(&mut client, "STREAM.DELETE.ORDERS", &Value::Null);
    cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
    cluster.nodes[0].kill();
    make_stream_with_retention(&mut client, "interest");
    order_and_purge(&mut client, &[1, 2]);
    cluster.nodes[0].restart();
    subjects::await_report(cluster.any(), "has lost 2 messages of `jetstream:ORDERS`");
}

#[test]
fn a_message_without_a_reply_subject_waits_for_the_instance_of_a_name() {
    let (cluster, mut client) = start_with_three_orders("limits");
    let node = cluster.any().http();
    node.post(&format!("{ANN}/pause"), &json!({})).expect(200);
    let subject = format!("troupe.{}.default.worker.Orders", cluster.name);
    for number in 4..=20 {
        let order = json!({ "customer": "ann", "number": number }).to_string();
        client.publish(&subject, None, &order);
        // Messages that arrive together would all find the mailbox empty.
        let probe = client.request(&subject, r#"{"customer":"bob"}"#, TIMEOUT);
        assert!(probe.is_some());
    }
    node.post(&format!("{ANN}/resume"), &json!({})).expect(200);
    until("all orders", TIMEOUT, || {
        (received(&node, "ann").len() == 20).then_some(())
    });
}

#[test]
fn a_stream_continues_from_the_consumer_of_the_last_release() {
    for retention in ["limits", "interest", "workqueue"] {
        let (cluster, mut client) = start_with_stream(retention);
        let subject = format!("troupe.{}.default.stream.Orders", cluster.name);
        let name = subject.replace('.', "+");
        let config = json!({
            "durable_name": name, "deliver_subject": "old", "ack_policy": "explicit", "max_ack_pending": 2,
        });
        let create = format!("CONSUMER.DURABLE.CREATE.ORDERS.{name}");
        let settings = json!({ "stream_name": "ORDERS", "config": config });
        jetstream(&mut client, &create, &settings);
        order(&mut client, &[1, 2, 3, 4]);
        // The old node has acknowledged the first order, and stops with the next two in flight.
        let mut old = NatsClient::connect(cluster.nats.as_ref().unwrap().port());
        old.subscribe("old", None);
        let first = old.next(TIMEOUT).unwrap();
        old.publish(&first.reply.unwrap(), None, "+ACK");
        (0..2).for_each(|_| drop(old.next(TIMEOUT).unwrap()));
        drop(old);

        cluster.deploy(&[("orders.js", &listener("jetstream:ORDERS"))]);
        await_orders(&cluster.any().http(), &[2, 3, 4]);
        assert_eq!(consumer(&mut client)["name"], format!("{name}+pull"));
    }
}
