//! Tests messages larger than the bus's size limit. They must survive a failover and cross shards, and messages over
//! the cluster's own limit must be rejected before they reach the Raft log.

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::wait::{TIMEOUT, until};

/// `Shelf` stores the last message per key, `Porter` forwards to `Shelf`, and `Clerk` forwards to a bus service.
const SHELF: (&str, &str) = (
    "shelf.js",
    r#"
export const Shelf = act(() =>
  withState(() => null, kept =>
    whileLoop(() => waitFor(() => true, box =>
      modifyState(kept, computeState([box], b => () => b.text))))),
  { daemon: true, key: box => box.key });

export const Porter = act(() => whileLoop(() => waitFor(() => true, box =>
  send(Shelf, readState(box, b => ({ key: b.to, text: b.text }))))), { daemon: true });

export const Clerk = act(() => whileLoop(() => waitFor(() => true, box => send(Archive, box))), { daemon: true });
"#,
);

/// Returns `bytes` pseudo-random letters.
fn text(seed: u64, bytes: usize) -> String {
    let mut mixed = seed;
    let letters = std::iter::repeat_with(|| {
        mixed = mixed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        char::from(b'a' + ((mixed >> 33) % 26) as u8)
    });
    letters.take(bytes).collect()
}

fn kept(node: &HttpClient, key: &str) -> Option<String> {
    let path = format!("/v1/workers/Shelf/instances/{key}");
    let answer = node.try_get(&path).ok()?;
    answer.body["state"][0].as_str().map(str::to_owned)
}

fn metric(node: &HttpClient, name: &str) -> u64 {
    let text = node.get("/metrics").text;
    let row = text
        .lines()
        .find(|line| line.starts_with(&format!("{name} ")));
    row.and_then(|row| row.split(' ').nth(1)?.parse().ok())
        .unwrap()
}

#[test]
fn a_large_message_survives_its_leader_and_passes_between_shards() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[SHELF]);
    let path = "/v1/workers/Shelf/instances/a/messages";
    let small = json!({ "key": "a", "text": "" });
    cluster.any().http().post(path, &small).expect(202);
    let leader = cluster.leader_of("Shelf", "a");
    let large = text(1, 5 << 20);
    let node = cluster.nodes[(leader + 1) % 3].http();
    let before = metric(&node, "troupe_log_bytes_total");
    node.post(path, &json!({ "key": "a", "text": large }))
        .expect(202);
    cluster.nodes[leader].kill();
    until("the message from the new leader", TIMEOUT, || {
        (kept(&node, "a")? == large).then_some(())
    });
    let logged = metric(&node, "troupe_log_bytes_total") - before;
    assert!(logged < 1 << 20, "{logged} bytes went through the log");
    assert!(metric(&node, "troupe_payloads_bytes") > 5 << 20);

    // With one node down, send large messages that must cross shards to reach their `Shelf` instance.
    let forwarded = text(2, 3 << 19);
    for key in ["b", "c"] {
        let box_of = json!({ "to": key, "text": forwarded });
        node.post("/v1/workers/Porter/messages", &box_of)
            .expect(202);
    }
    for key in ["b", "c"] {
        until("the forwarded message", TIMEOUT, || {
            (kept(&node, key)? == forwarded).then_some(())
        });
    }
    cluster.nodes[leader].restart();
    cluster.await_equal_replicas(TIMEOUT);
    let back = cluster.nodes[leader].http();
    for (key, expected) in [("a", &large), ("c", &forwarded)] {
        until("the same message on the restarted node", TIMEOUT, || {
            (kept(&back, key)? == *expected).then_some(())
        });
    }
}

#[test]
fn oversized_messages_are_rejected_before_they_are_logged() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[SHELF]);
    let node = cluster.any().http();
    let path = "/v1/workers/Shelf/messages";
    node.post(path, &json!({ "key": "a", "text": "small" }))
        .expect(202);
    let before = metric(&node, "troupe_log_bytes_total");
    // The second message is small as JSON but too large once encoded for the log. The third exceeds the value size
    // limit.
    let numbers = |count| vec![Value::from(0.5); count];
    let large = [
        json!({ "key": "a", "text": text(1, 9 << 20) }),
        json!({ "key": "a", "text": numbers(960_000) }),
        json!({ "key": "a", "text": numbers(1_500_000) }),
    ];
    for message in &large {
        node.post(path, message).expect_problem(413, "E-too-large");
    }
    let start = json!({ "key": "z", "message": large[0] });
    node.post("/v1/workers/Shelf/instances", &start)
        .expect_problem(413, "E-too-large");
    assert!(metric(&node, "troupe_log_bytes_total") < before + (64 << 10));
    assert_eq!(metric(&node, "troupe_payloads"), 0);
    // A request to a service cannot exceed the bus's size limit, so this one becomes a dead letter without retries.
    let message = json!({ "text": text(3, 3 << 19) });
    node.post("/v1/workers/Clerk/messages", &message)
        .expect(202);
    let letter = until("a dead letter", TIMEOUT, || {
        let letters = node.get("/v1/dead-letters").body["dead_letters"].clone();
        letters.as_array().and_then(|all| all.first().cloned())
    });
    assert_eq!(letter["cause"]["code"], "E-too-large");
}

#[test]
fn large_calls_that_wait_for_their_replies_leave_room_for_others() {
    const GATE: &str = r#"import { actor, until } from "troupe";
        export const Gate = actor(class {
          arrived = 0;
          async pass(text, count) { this.arrived++; await until(() => this.arrived === count); return text.length; }
        }, { concurrent: ["pass"] });"#;
    const CALLS: usize = 24;
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("gate.js", GATE)]);
    let (url, large) = (cluster.any().url(), text(1, 400_000));
    let call = json!({ "type": "pass", "args": [large, CALLS] });
    let pass = || {
        let path = "/v1/workers/Gate/instances/a/messages?wait=reply";
        let reply = HttpClient::with_deadline(&url, 3 * TIMEOUT).post(path, &call);
        assert_eq!(reply.expect(200).body, json!(400_000));
    };
    std::thread::scope(|scope| {
        for _ in 0..CALLS {
            scope.spawn(pass);
        }
    });
}
