//! Tests services on a real bus: ordering, retries, errors, long-running work, and replies after a failover.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options};
use tests::nats_client::{Message, NatsClient};
use tests::wait::{TIMEOUT, until};

const WORKERS: (&str, &str) = (
    "workers.js",
    r#"
const row = length => act((self, { config }) => sequence(() => Array.from({ length }, (_, n) =>
  send(Till, readState(config, row => ({ row, n: n + 1 }))))));
export const Six = row(6);
export const Asker = act((self, { complete, config }) => attempt(
  call(Slow, config, answer => complete(answer), { timeout: 700, retry: { attempts: 3, backoff: 50 } }),
  { otherwise: error => complete(readState(error, e => ({ status: e.status, code: e.code }))) }));
export const Patient = act((self, { complete, config }) => call(Slow, config, answer => complete(answer)));
"#,
);

/// Returns a script that sends to a name too long for an address.
fn with_long_name() -> String {
    let name = format!("N{}", "n".repeat(200));
    format!("export const Far = act(() => waitFor(m => m.go, m => send({name}, m)));")
}

fn subject(cluster: &Cluster, name: &str) -> String {
    let services = cluster.any().http().get("/v1/services").expect(200).body;
    let services = services["services"].as_array().unwrap().clone();
    let found = services.iter().find(|service| service["name"] == name);
    found.unwrap()["subject"].as_str().unwrap().to_owned()
}

fn start(cluster: &Cluster, name: &str, key: &str, config: &Value) {
    let path = format!("/v1/workers/{name}/instances");
    let body = json!({ "key": key, "config": config });
    cluster.any().http().post(&path, &body);
}

fn result(cluster: &Cluster, of: &str) -> Value {
    let (name, key) = of.split_once('/').unwrap();
    let path = format!("/v1/workers/{name}/instances/{key}");
    until("the end of a run", 2 * TIMEOUT, || {
        let view = cluster.any().http().try_get(&path).ok()?.body;
        (view["status"] == "completed").then(|| view["result"].clone())
    })
}

/// Returns the idempotency key of a request.
fn key(message: &Message) -> &str {
    message.header("Idempotency-Key").unwrap()
}

#[test]
fn deploy_lists_services_even_if_a_script_uses_an_invalid_name() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("far.js", &with_long_name())]);
    let deployed = cluster.deploy(&[WORKERS]);
    let named = |services: &Value| {
        let services = services.as_array().unwrap().iter();
        let named = services.map(|service| service["name"].as_str().unwrap().to_owned());
        named.collect::<Vec<_>>()
    };
    assert_eq!(named(&deployed["services"]), ["Slow", "Till"]);
    assert_eq!(deployed["unserved"], json!(["Slow", "Till"]));
    let all = cluster.any().http().get("/v1/services").expect(200).body;
    assert_eq!(named(&all["services"]), ["Slow", "Till"]);
}

#[test]
fn sends_arrive_in_order_despite_retryable_errors() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[WORKERS]);
    let till = subject(&cluster, "Till");
    let mut service = NatsClient::connect(cluster.bus().port());
    service.subscribe(&till, Some("tills"));
    let rows: Vec<String> = (0..8).map(|row| format!("row-{row}")).collect();
    for row in &rows {
        start(&cluster, "Six", row, &json!(row));
    }
    let mut taken: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    let mut rejected: BTreeSet<String> = BTreeSet::new();
    while taken.values().map(Vec::len).sum::<usize>() < 6 * rows.len() {
        let message = service.next(TIMEOUT).expect("another message");
        let body: Value = serde_json::from_str(&message.payload).unwrap();
        let (row, n) = (body["row"].as_str().unwrap(), body["n"].as_u64().unwrap());
        let reply = message.reply.as_deref().unwrap();
        if n == 3 && rejected.insert(row.to_owned()) {
            let error = [("Nats-Service-Error-Code", "503")];
            service.publish_with(reply, None, &error, "");
            continue;
        }
        let row = taken.entry(row.to_owned()).or_default();
        if !row.contains(&n) {
            row.push(n);
        }
        service.publish(reply, None, "");
    }
    for (row, order) in taken {
        assert_eq!(order, [1, 2, 3, 4, 5, 6], "{row}");
    }
}

#[test]
fn attempts_share_a_key_and_permanent_errors_are_not_retried() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[WORKERS]);
    let mut service = NatsClient::connect(cluster.bus().port());
    service.subscribe(&subject(&cluster, "Slow"), None);
    start(&cluster, "Asker", "silent", &json!(1));
    let seen: Vec<Message> = (0..3).map(|_| service.next(TIMEOUT).unwrap()).collect();
    let attempts = seen
        .iter()
        .map(|message| message.header("Troupe-Attempt").unwrap());
    assert_eq!(attempts.collect::<Vec<_>>(), ["1", "2", "3"]);
    let same = |other: &Message| {
        let id = "Troupe-Message-Id";
        key(other) == key(&seen[0]) && other.header(id) == seen[0].header(id)
    };
    assert!(seen.iter().all(same), "{seen:?}");
    assert_eq!(result(&cluster, "Asker/silent")["code"], "E0317");

    start(&cluster, "Asker", "refused", &json!(2));
    let message = service.next(TIMEOUT).unwrap();
    let error = [("Nats-Service-Error-Code", "404")];
    service.publish_with(message.reply.as_deref().unwrap(), None, &error, "");
    assert_eq!(result(&cluster, "Asker/refused")["status"], 404);
    assert!(
        service.next(Duration::from_secs(1)).is_none(),
        "a permanent error was retried"
    );
}

#[test]
fn another_process_can_reply_to_long_work_after_a_failover() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[WORKERS]);
    let port = cluster.bus().port();
    let mut service = NatsClient::connect(port);
    service.subscribe(&subject(&cluster, "Slow"), None);
    start(&cluster, "Patient", "a", &json!("video"));
    let message = service.next(TIMEOUT).unwrap();
    let reply = message.reply.unwrap();
    service.publish_with(&reply, None, &[("Troupe-Working", "2d")], "");
    // The reply subject is `troupe.CLUSTER.answer.SHARD.TOKEN`.
    let shard = reply.split('.').nth(3).unwrap().parse().unwrap();
    // The node confirms a progress report only once it is in the Raft log, so it survives the kill below.
    let confirmed = |answer: Option<Message>| {
        let answer = answer.filter(|answer| !answer.payload.is_empty())?;
        serde_json::from_str::<Value>(&answer.payload).ok()
    };
    let leader = cluster.leader_of_shard(shard);
    until("the progress report to be confirmed", TIMEOUT, || {
        let working = [("Troupe-Working", "2d")];
        service.subscribe("_INBOX.note", None);
        service.publish_with(&reply, Some("_INBOX.note"), &working, "");
        confirmed(service.next(Duration::from_secs(1)))
    });
    cluster.nodes[leader].kill();
    drop(service);
    let confirmation = until("the reply to be confirmed", 2 * TIMEOUT, || {
        let mut other = NatsClient::connect(port);
        confirmed(other.request(&reply, "{\"done\":true}", Duration::from_secs(1)))
    });
    assert_eq!(confirmation, json!({ "wanted": true }));
    assert_eq!(result(&cluster, "Patient/a"), json!({ "done": true }));
    let late = until("the late reply to be confirmed", TIMEOUT, || {
        let mut other = NatsClient::connect(port);
        confirmed(other.request(&reply, "{\"done\":false}", Duration::from_secs(1)))
    });
    assert_eq!(late, json!({ "wanted": false }));
}
