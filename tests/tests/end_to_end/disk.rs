//! Tests a full disk: the node rejects new work, accepted data stays readable, and work resumes once there is space.

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

use crate::scripts::COUNTER;

/// A free-space reserve of one exbibyte, which makes any disk count as full.
const HUGE_RESERVE_MIB: u64 = 1 << 40;

/// Writes settings under which the disk counts as full, and returns their path.
fn full(directory: &tempfile::TempDir) -> String {
    let settings = directory.path().join("full.toml");
    std::fs::write(
        &settings,
        format!("disk_reserve_mib = {HUGE_RESERVE_MIB}\n"),
    )
    .unwrap();
    settings.display().to_string()
}

#[test]
fn a_full_disk_refuses_work_and_loses_nothing() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[COUNTER]);
    let node = cluster.any().http();
    let path = "/v1/workers/Counter/messages?wait=turn";
    let add = json!({ "type": "add", "name": "a", "amount": 3 });
    node.post(path, &add).expect(200);
    let before = node.get("/v1/workers/Counter/instances/a").expect(200).body;

    let directory = tempfile::tempdir().unwrap();
    cluster.nodes[0].stop();
    cluster.nodes[0].start_with(&["--config", &full(&directory)]);
    until("the node to listen", TIMEOUT, || {
        node.try_get("/healthz").ok()
    });
    let rejected = until("a rejection that mentions the disk", TIMEOUT, || {
        let answer = node
            .try_post("/v1/workers/Counter/messages", &[], &add.to_string())
            .unwrap();
        assert_ne!(
            answer.status, 202,
            "accepted on a full disk: {}",
            answer.text
        );
        answer.text.contains("disk").then_some(answer)
    });
    println!("{} {}", rejected.status, rejected.text);
    assert_eq!(rejected.media_type, "application/problem+json");
    assert!(matches!(rejected.status, 503 | 507), "{}", rejected.text);
    let local = node
        .get("/v1/workers/Counter/instances/a?consistency=local")
        .expect(200)
        .body;
    assert_eq!(local["state"], before["state"]);

    cluster.nodes[0].stop();
    cluster.nodes[0].restart();
    assert_eq!(
        node.get("/v1/workers/Counter/instances/a").expect(200).body["state"],
        before["state"]
    );
    node.post(path, &add).expect(200);
    let after = node.get("/v1/workers/Counter/instances/a").expect(200).body;
    assert_eq!(after["state"][0]["sum"], 6);
}

#[test]
fn an_operator_can_act_on_a_full_disk() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[COUNTER]);
    let node = cluster.any().http();
    let path = "/v1/workers/Counter/messages?wait=turn";
    let add = json!({ "type": "add", "name": "a", "amount": 3 });
    node.post(path, &add).expect(200);

    let directory = tempfile::tempdir().unwrap();
    cluster.nodes[0].stop();
    cluster.nodes[0].start_with(&["--config", &full(&directory)]);
    until("the node to lead with a full disk", TIMEOUT, || {
        let body = node.try_get("/readyz").ok()?.body;
        (body["led"] == body["shards"] && body["reason"].as_str()?.contains("E-disk-full"))
            .then_some(())
    });
    node.get("/readyz?scope=node").expect(200);
    let (url, backup) = (cluster.nodes[0].url(), directory.path().join("backup"));
    for command in [
        &["backup", "--to", backup.to_str().unwrap()][..],
        &["quota", "set", "--instances", "10"],
        &["kill", "--yes", "--all", "Counter"],
        &["erase", "Counter/a", "--force"],
    ] {
        troupe(&[command, &["--url", url.as_str()][..]].concat()).expect_code(0);
    }
    node.get("/v1/workers/Counter/instances/a").expect(404);
}

#[test]
fn a_node_with_a_full_disk_reports_it_and_leads_no_shard() {
    let mut cluster = Cluster::start(3, &Options::with_groups(4));
    cluster.deploy(&[COUNTER]);
    let (full_node, other) = (cluster.nodes[0].http(), cluster.nodes[1].http());
    let directory = tempfile::tempdir().unwrap();
    cluster.nodes[0].stop();
    cluster.nodes[0].start_with(&["--config", &full(&directory)]);
    let readiness = until("the node to report a full disk", TIMEOUT, || {
        let answer = full_node.try_get("/readyz").ok()?;
        let reason = answer.body["reason"].as_str().unwrap_or("").to_owned();
        reason.contains("E-disk-full").then_some(answer)
    });
    assert_eq!(readiness.status, 503, "{}", readiness.text);
    assert!(
        full_node
            .get("/metrics")
            .text
            .contains("troupe_disk_full 1")
    );
    // The node with the full disk keeps its replicas. It may win elections, but must then transfer leadership.
    let add = json!({ "type": "add", "name": "a", "amount": 1 });
    let leads = || {
        let view = other.get("/v1/cluster").expect(200).body;
        let nodes = view["nodes"].as_array().unwrap().clone();
        let mine = nodes.into_iter().find(|node| node["name"] == "node-1");
        mine.map(|node| node["leads"].clone())
    };
    until("the full node to lead no shard", TIMEOUT, || {
        (leads() == Some(json!(0))).then_some(())
    });
    for _ in 0..20 {
        let path = "/v1/workers/Counter/messages?wait=turn";
        // While the full node briefly leads the shard, it rejects the message without applying it, so retry.
        until("an add to be accepted", TIMEOUT, || {
            let answer = full_node.post(path, &add);
            match answer.body["code"].as_str() {
                Some("E-disk-full") => None,
                _ => Some(answer.expect(200)),
            }
        });
    }
    until("the full node to lead no shard", TIMEOUT, || {
        (leads() == Some(json!(0))).then_some(())
    });
    let lines = cluster.nodes[0].output();
    let warnings = lines
        .lines()
        .filter(|line| line.contains("rejects new work"));
    assert_eq!(warnings.count(), 1, "{lines}");

    cluster.nodes[0].stop();
    cluster.nodes[0].restart();
    until("the node to lead shards again", TIMEOUT, || {
        (leads()?.as_u64()? > 0).then_some(())
    });
}
