//! Tests that a cluster that is restored with `--paused` sends nothing over the bus until it is resumed.

use serde_json::Value;
use tests::nats_client::NatsClient;

use super::*;

const SCRIPT: &str = r#"
import { actor, call, emit, send, step, workflow } from "troupe";
export const Order = workflow(async () => {
  emit("placed");
  send("Bus", { subject: "mail.placed" });
  return step("charge", () => call("Bank", { charge: 5 }, { timeout: "100ms" }), { retry: false });
});
export const Inbox = actor(class { note() {} }, { subscribe: "jetstream:INBOX", key: () => "all" });
"#;

const BANK_SUBJECT: &str = "troupe.test.default.service.Bank";

/// Returns the open calls to `Bank`, as `troupe cluster requests` lists them.
fn held_calls(url: &str) -> Vec<Value> {
    let listed = troupe(&["cluster", "requests", "-o", "json", "--url", url])
        .expect_code(0)
        .json();
    let mut services = listed.as_array().unwrap().iter();
    let bank = services.find(|one| one["service"] == "Bank");
    bank.map_or_else(Vec::new, |bank| {
        bank["requests"].as_array().unwrap().clone()
    })
}

/// Connects a client that receives everything that `Order` sends, and creates the stream with one message.
fn outside_world(port: u16) -> NatsClient {
    let mut client = NatsClient::connect(port);
    let stream = json!({ "name": "INBOX", "subjects": ["inbox"] }).to_string();
    client
        .request("$JS.API.STREAM.CREATE.INBOX", &stream, TIMEOUT)
        .unwrap();
    client
        .request("inbox", r#"{"type":"note"}"#, TIMEOUT)
        .unwrap();
    for subject in [
        BANK_SUBJECT,
        "mail.>",
        "troupe.test.default.outbox.>",
        "marker",
    ] {
        client.subscribe(subject, None);
    }
    client
}

/// NATS delivers in order, so the marker would follow anything that was sent before.
fn assert_silence(client: &mut NatsClient) {
    client.publish("marker", None, "");
    assert_eq!(client.next(TIMEOUT).unwrap().subject, "marker");
}

#[test]
fn a_paused_restore_holds_requests_beyond_their_timeouts_until_it_is_resumed() {
    let options = Options {
        jetstream: true,
        ..options()
    };
    let mut cluster = Cluster::start(1, &options);
    cluster.deploy(&[("order.js", SCRIPT)]);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("test.backup");
    backup(&cluster.nodes[0].url(), &file).expect_code(0);
    cluster.nodes[0].kill();
    let mut world = outside_world(cluster.bus().port());
    assert_silence(&mut world);

    let mut node = node("restored", directory.path(), "test", &cluster.bus().url());
    restore(&file, &node.data(), &[])
        .expect_code(0)
        .prints(&["starts paused"]);
    node.start();
    node.await_ready();
    let start = |key: &str, url: &str| troupe(&["start", "Order", "--key", key, "--url", url]);
    start("1", &node.url()).expect_code(0);
    node.kill();
    node.restart();
    let url = node.url();
    start("2", &url).expect_code(0);
    let calls = until("both calls to be overdue", TIMEOUT, || {
        let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
        let is_overdue = |call: &Value| call["expires_ms"].as_u64().unwrap() + 1_000 < now_ms;
        Some(held_calls(&url)).filter(|calls| calls.len() == 2 && calls.iter().all(is_overdue))
    });
    assert!(calls.iter().all(|call| call["attempts"] == 0), "{calls:?}");
    troupe(&["kill", "Order/2", "--url", &url]).expect_code(0);
    troupe(&["cluster", "status", "--url", &url]).prints(&["troupe cluster resume"]);
    let inbox = "/v1/workers/Inbox/instances";
    assert_eq!(node.http().get(inbox).body["instances"], json!([]));
    let unconfirmed = troupe(&["cluster", "resume", "--url", &url]);
    unconfirmed.expect_code(1).reports(&["repeat", "--yes"]);
    assert_silence(&mut world);

    let resume = |grace| {
        troupe(&[
            "cluster", "resume", "--yes", "--grace", grace, "--url", &url,
        ])
    };
    resume("11m").expect_code(1).reports(&["10 minutes"]);
    resume("10m").expect_code(0).prints(&["resumed"]);
    // Both mails, the first order's call, and the second order's output. A restart drops unpublished output.
    let sent = Vec::from_iter((0..4).map(|_| world.next(TIMEOUT).unwrap()));
    let call = sent.iter().find(|one| one.subject == BANK_SUBJECT).unwrap();
    world.publish(call.reply.as_deref().unwrap(), None, r#""paid""#);
    let result = "/v1/workers/Order/instances/1/result?wait=20000";
    assert_eq!(node.http().get(result).body["result"], "paid");
    until("the stream's message", TIMEOUT, || {
        (node.http().get(inbox).body["instances"] != json!([])).then_some(())
    });
    assert_silence(&mut world);
    resume("1s").expect_code(0).prints(&["not paused"]);
}
