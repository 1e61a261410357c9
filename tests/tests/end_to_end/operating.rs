//! Tests operator tasks: pausing, counting, metrics, `troupe doctor`, loss of quorum, and the gateway's limits.

mod changed_requests;
mod console;
mod declined;
mod details;
mod erasure;
mod handovers;
mod jobs;
mod later;
mod overview;
mod parallel;
mod partial_results;
mod programs;
mod projects;
mod proxies;
mod read_your_writes;
mod rebalance;
mod renames;
mod restarts;
mod results;
mod schedules;
mod shared_volume;
mod splits;
mod status_notes;
mod storage;
mod time_zones;
mod zones;

use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use tests::cluster::{Cluster, Options, run, troupe, view};
use tests::wait::{TIMEOUT, until};

use crate::scripts::{COUNTER, ERRAND, TREE_COUNTER};

const DOUBLE: (&str, &str) = (
    "double.js",
    r#"
export const Double = act((self, { complete, fail }) =>
  waitFor(m => true, m => whenState(
    readState(m, n => n.number >= 0),
    complete(readState(m, n => n.number * 2)),
    fail("no number"),
  )));
"#,
);

#[test]
fn an_instance_pauses_and_resumes() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[COUNTER, ERRAND]);
    let url = cluster.any().url();
    let add = |amount: u64| {
        let message = json!({ "type": "add", "name": "a", "amount": amount });
        let sent = troupe(&["send", "Counter", &message.to_string(), "--url", &url]);
        sent.expect_code(0);
    };
    let sum = || {
        let read = cluster.any().http().get("/v1/workers/Counter/instances/a");
        read.expect(200).body["state"][0]["sum"].clone()
    };
    add(1);
    let paused = troupe(&["pause", "Counter/a", "--url", &url]).expect_code(0);
    paused.prints(&["paused", "Counter/a", "troupe resume"]);
    add(10);
    add(100);
    assert_eq!(sum(), 1);
    let listed = troupe(&["list", "--status", "paused", "--url", &url]).expect_code(0);
    listed.prints(&["Counter", "paused"]);
    let shown = troupe(&["get", "Counter/a", "--url", &url, "--output", "json"]).expect_code(0);
    assert_eq!(shown.json()["status"], "paused");
    assert_eq!(shown.json()["mailbox"], 2);
    let resumed = troupe(&["resume", "Counter/a", "--url", &url, "--output", "json"]);
    assert_eq!(resumed.expect_code(0).json()["status"], "waiting");
    assert_eq!(sum(), 111);
    let none = troupe(&["pause", "Counter/none", "--url", &url]).expect_code(1);
    assert!(
        none.stderr.contains("E-unknown-instance"),
        "{}",
        none.stderr
    );
}

#[test]
fn instances_are_counted_and_listed_by_status() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[COUNTER, DOUBLE]);
    let url = cluster.any().url();
    let send = |worker: &str, message: serde_json::Value| {
        let sent = ["send", worker, &message.to_string(), "--wait", "turn"];
        troupe(&[&sent[..], &["--url", &url]].concat()).expect_code(0);
    };
    for name in ["a", "b", "c"] {
        send(
            "Counter",
            json!({ "type": "add", "name": name, "amount": 1 }),
        );
    }
    send("Double", json!({ "number": 4 }));
    let failed = ["call", "Double", r#"{ "number": -1 }"#, "--url", &url];
    troupe(&failed).expect_code(1);
    troupe(&["pause", "Counter/b", "--url", &url]).expect_code(0);
    let check = |url: &str| {
        let json = ["--url", url, "--output", "json"];
        let counted = troupe(&[&["list", "--count"], &json[..]].concat()).expect_code(0);
        let expected = json!([
            { "name": "Counter", "instances": 3, "statuses": { "paused": 1, "waiting": 2 }, "wait_states": { "idle": 2 } },
            { "name": "Double", "instances": 2, "statuses": { "completed": 1, "failed": 1 } },
        ]);
        assert_eq!(counted.json()["workers"], expected);
        for (status, name) in [
            ("failed", "Double"),
            ("paused", "Counter"),
            ("completed", "Double"),
        ] {
            let listed = troupe(&[&["list", "--status", status], &json[..]].concat());
            let found = listed.expect_code(0).json()["instances"].clone();
            assert_eq!(found.as_array().map(Vec::len), Some(1), "{status}: {found}");
            assert_eq!(
                (&found[0]["status"], &found[0]["name"]),
                (&json!(status), &json!(name))
            );
        }
    };
    check(&url);
    let metrics = cluster.any().http().get("/metrics").text;
    for line in [
        r#"troupe_instances{namespace="default",worker="Counter",status="paused"} 1"#,
        r#"troupe_worker_turns_total{namespace="default",worker="Double"} 4"#,
        r#"troupe_worker_failures_total{namespace="default",worker="Double"} 1"#,
        r#"troupe_worker_runs_total{namespace="default",worker="Double",status="failed"} 1"#,
    ] {
        assert!(
            metrics.lines().any(|found| found == line),
            "{line}: {metrics}"
        );
    }
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    check(&cluster.any().url());
    let one = troupe(&["list", "Double", "--count", "--url", &cluster.any().url()]).expect_code(0);
    one.prints(&["WORKER", "FAILED", "Double"]);
    assert!(!one.stdout.contains("Counter"), "{}", one.stdout);
}

#[test]
fn waiting_messages_service_errors_and_cancelled_runs_are_counted() {
    let cluster = Cluster::single(&Options::default());
    let asks = "export const Asks = act(() => waitFor(m => m.url, m =>
  call(Http, m, () => noop(), { otherwise: noop() })));";
    // A cancellation ends the run of a tree, but not that of an actor.
    cluster.deploy(&[TREE_COUNTER, ("asks.js", asks)]);
    let url = cluster.any().url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat()).expect_code(0);
    let add = |name: &str| json!({ "type": "add", "name": name, "amount": 1 }).to_string();
    run(&["send", "Counter", &add("b"), "--wait", "turn"]);
    run(&["send", "Counter", &add("c"), "--wait", "turn"]);
    run(&["pause", "Counter/b"]);
    run(&["send", "Counter/b", &add("b")]);
    run(&["cancel", "Counter/c", "--yes"]);
    // `http_allow` is empty, so the worker's HTTP call fails without sending a request.
    let rejected = r#"{ "url": "http://127.0.0.1/" }"#;
    run(&["send", "Asks", rejected, "--wait", "outcome"]);
    // A `null` message makes the worker's `waitFor` predicate throw, which creates a dead letter.
    troupe(&["send", "Asks", "null", "--wait", "turn", "--url", &url]);
    let metrics = cluster.any().http().get("/metrics").text;
    for line in [
        r#"troupe_worker_dead_letters_total{namespace="default",worker="Asks"} 1"#,
        r#"troupe_worker_mailbox_messages{namespace="default",worker="Counter"} 1"#,
        r#"troupe_worker_failures_total{namespace="default",worker="Counter"} 0"#,
        r#"troupe_worker_runs_total{namespace="default",worker="Counter",status="killed"} 0"#,
        r#"troupe_worker_runs_total{namespace="default",worker="Counter",status="cancelled"} 1"#,
        r#"troupe_worker_service_errors_total{namespace="default",worker="Asks"} 1"#,
        r#"troupe_worker_restarts_total{namespace="default",worker="Asks"} 0"#,
    ] {
        let mut lines = metrics.lines();
        assert!(lines.any(|found| found == line), "{line}: {metrics}");
    }
}

#[test]
fn get_shows_the_current_wait() {
    let cluster = Cluster::single(&Options::default());
    let order = "export const Order = act(() => waitFor(m => m.item, order =>
  call(Prices, order, price => noop(), { timeout: 3600000 })), { key: m => m.item });";
    cluster.deploy(&[("order.js", order)]);
    let url = cluster.any().url();
    let message = r#"{ "item": "tea" }"#;
    let before_ms = unix_ms();
    troupe(&["send", "Order", message, "--wait", "turn", "--url", &url]).expect_code(0);
    let metrics = cluster.any().http().get("/metrics").text;
    let line = r#"troupe_service_waiting_requests{namespace="default",service="Prices"} 1"#;
    assert!(metrics.lines().any(|found| found == line), "{metrics}");
    let shown = troupe(&["get", "Order/tea", "--url", &url]).expect_code(0);
    shown.prints(&["waits at  order.js:2", "waits for Prices", "until     "]);
    let read = cluster.any().http().get("/v1/workers/Order/instances/tea");
    let view = read.expect(200).body;
    assert_eq!(view["waits_at"]["line"], 2, "{view}");
    assert_eq!(view["waits_for"], json!(["Prices"]));
    let waits_ms = view["waits_until_ms"].as_u64().unwrap() - before_ms;
    assert!((3_590_000..3_660_000).contains(&waits_ms), "{waits_ms}");
}

fn unix_ms() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    now.unwrap().as_millis() as u64
}

#[test]
fn a_call_prints_the_result_and_nothing_else() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[DOUBLE]);
    let url = cluster.any().url();
    let called = troupe(&["call", "Double", r#"{ "number": 21 }"#, "--url", &url]).expect_code(0);
    assert_eq!(called.json(), 42);
    let failed = troupe(&["call", "Double", r#"{ "number": -1 }"#, "--url", &url]).expect_code(1);
    assert!(failed.stdout.is_empty(), "{}", failed.stdout);
    assert!(failed.stderr.contains("no number"), "{}", failed.stderr);
    troupe(&["call", "Nobody", "1", "--url", &url]).expect_code(1);
}

#[test]
fn doctor_reports_problems_and_remedies() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any();
    let (data, http) = (
        node.data().display().to_string(),
        node.url().trim_start_matches("http://").to_owned(),
    );
    let healthy = [
        "doctor",
        "--data",
        &data,
        "--http",
        &http,
        "--cluster",
        &cluster.name,
    ];
    let found = troupe(&healthy).expect_code(0);
    found.prints(&[
        "disk flush",
        "is in use by a running node",
        "serving cluster",
        "all 16 have a leader",
    ]);
    let bus = format!("nats://127.0.0.1:{}", tests::services::free_port());
    let unhealthy =
        troupe(&["doctor", "--data", &data, "--http", &http, "--bus", &bus]).expect_code(1);
    unhealthy.prints(&["BAD", "start `nats-server`", "choose another --http"]);
    let as_json = troupe(&[&healthy[..], &["--output", "json"]].concat()).expect_code(0);
    assert!(as_json.json().as_array().unwrap().len() > 8);
    let far = troupe(&["doctor", "--url", &node.url()]).expect_code(0);
    far.prints(&["serving cluster", "all 16 have a leader", "clocks"]);
    assert!(!far.stdout.contains("disk flush"), "{}", far.stdout);
    let mut named = std::process::Command::new(tests::cluster::troupe_binary());
    named.args(["doctor", "--data", &data, "--cluster", &cluster.name]);
    let named = run(named.env("TROUPE_URL", node.url())).expect_code(0);
    named.prints(&["disk flush", "serving cluster", "all 16 have a leader"]);
    let nowhere = format!("127.0.0.1:{}", tests::services::free_port());
    let none = troupe(&["doctor", "--url", &nowhere]).expect_code(1);
    none.prints(&["BAD", "--url"]);
}

#[test]
fn a_node_that_starts_without_a_quorum_reports_it() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[COUNTER]);
    for node in &mut cluster.nodes {
        node.kill();
    }
    cluster.nodes[0].start();
    let alone = cluster.nodes[0].http();
    let readiness = until("the node to report that it has no quorum", TIMEOUT, || {
        let answer = alone.try_get("/readyz").ok()?;
        let reason = answer.body["reason"].as_str()?.to_owned();
        reason.contains("no quorum").then_some(answer)
    });
    assert_eq!(readiness.status, 503);
    let reason = readiness.body["reason"].as_str().unwrap();
    assert!(
        reason.contains("node-2") && reason.contains("node-3"),
        "{reason}"
    );
    let url = cluster.nodes[0].url();
    let status = troupe(&["cluster", "status", "--url", &url]).expect_code(0);
    status.prints(&[
        "this node is not ready",
        "no quorum",
        "node-3",
        "silent",
        "none",
    ]);
    let metrics = alone.get("/metrics").expect(200).text;
    assert!(metrics.contains("troupe_serving 0"), "{metrics}");
    assert!(metrics.contains("troupe_log_segments"), "{metrics}");
    alone
        .try_post("/v1/workers/Counter/messages", &[], "{}")
        .unwrap()
        .expect_problem(503, "E-not-ready");
    cluster.nodes[1].start();
    cluster.nodes[0].await_ready();
    let metrics = alone.get("/metrics").expect(200).text;
    assert!(metrics.contains("troupe_serving 1"), "{metrics}");
}

#[test]
fn a_node_that_loses_its_quorum_reports_it() {
    let mut cluster = Cluster::start(3, &Options::default());
    for node in &mut cluster.nodes[1..] {
        node.kill();
    }
    let left = &cluster.nodes[0];
    let readiness = until("the node to name the unreachable nodes", TIMEOUT, || {
        let answer = left.http().try_get("/readyz").ok()?;
        let reason = answer.body["reason"].as_str()?;
        let names_both = reason.contains("node-2") && reason.contains("node-3");
        (answer.body["led"] == 0 && names_both).then_some(answer)
    });
    assert_eq!(readiness.status, 503);
    left.http().get("/readyz?scope=node").expect(200);
    let metrics = left.http().get("/metrics").text;
    for line in [
        "troupe_shards_led 0",
        "troupe_shards_leaderless 16",
        "troupe_ready 0",
    ] {
        assert!(metrics.contains(line), "{line}: {metrics}");
    }
    let seen = view(left).unwrap();
    assert!(seen.shards.iter().all(|shard| shard.leader.is_none()));
    let found = troupe(&["doctor", "--url", &left.url()]).expect_code(1);
    found.prints(&["BAD", "16 of 16 have no leader"]);
    cluster.nodes[1].restart();
    cluster.nodes[0].await_ready();
}

#[test]
fn a_gateway_with_one_slot_rejects_concurrent_requests() {
    let options = Options {
        settings: "requests_max = 1\nrequests_waiting_max = 0\nunflushed_mib = 1\n".to_owned(),
        ..Options::default()
    };
    let cluster = Cluster::single(&options);
    cluster.deploy(&[COUNTER]);
    let [taken, rejected] = [(); 2].map(|()| AtomicUsize::new(0));
    std::thread::scope(|scope| {
        for key in 0..8 {
            let (client, taken, rejected) = (cluster.any().http(), &taken, &rejected);
            scope.spawn(move || {
                let add = json!({ "type": "add", "name": format!("k{key}"), "amount": 1 });
                for _ in 0..100 {
                    let answer = client.post("/v1/workers/Counter/messages", &add);
                    match answer.status {
                        202 => taken.fetch_add(1, Ordering::Relaxed),
                        _ => {
                            answer.expect_problem(429, "E-busy");
                            rejected.fetch_add(1, Ordering::Relaxed)
                        }
                    };
                }
            });
        }
    });
    let (taken, rejected) = (taken.into_inner(), rejected.into_inner());
    println!("{taken} accepted, {rejected} rejected");
    assert!(taken > 0 && rejected > 0);
    let sum_of = |key: u32| {
        let path = format!("/v1/workers/Counter/instances/k{key}");
        let read = cluster.any().http().get(&path);
        read.body["state"][0]["sum"].as_u64().unwrap_or(0) as usize
    };
    // An accepted message may still be on its way from the name's shard to the instance's.
    let counted = tests::wait::until("all accepted adds", TIMEOUT, || {
        Some((0..8).map(sum_of).sum::<usize>()).filter(|counted| *counted >= taken)
    });
    assert_eq!(counted, taken, "rejected requests have no effect");
}
