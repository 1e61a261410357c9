//! Tests runaway workers: `troupe doctor` reports them, quotas and `--all` stop them, and other workers keep running.

mod slow_readers;

use serde_json::{Value, json};
use tests::cluster::{Cluster, CommandOutput, HttpClient, Options, troupe};
use tests::wait::{TIMEOUT, until};

const SCRIPT: (&str, &str) = (
    "runaway.js",
    "export const Tree = act(() => sequence(() => [spawn(Tree, {}), spawn(Tree, {})]));
export const Echo = act(() => whileLoop(() => waitFor(() => true, m => reply(m, 'here'))), { key: m => m.key });",
);

fn four_shards() -> Options {
    Options {
        settings: "shards = 4".to_owned(),
        ..Options::default()
    }
}

fn run(cluster: &Cluster, arguments: &[&str]) -> CommandOutput {
    let url = cluster.any().url();
    troupe(&[arguments, &["--url", &url]].concat())
}

fn backlog_of_tree(http: &HttpClient) -> Option<Value> {
    let page = http.try_get("/v1/cluster/backlog").ok()?.body;
    let mut backlogs = page["backlogs"].as_array()?.iter();
    let tree = backlogs.find(|backlog| backlog["name"] == "Tree");
    Some(tree.cloned().unwrap_or_default())
}

#[test]
fn multiplying_children_are_paused_and_killed_across_a_failover() {
    let mut cluster = Cluster::start(3, &four_shards());
    cluster.deploy(&[SCRIPT]);
    let http = cluster.any().http();
    // `Tree` spawns children without bound, so throttle it to keep the instance count small on any machine.
    let quota = ["quota", "set", "--turns-per-second", "2"];
    run(&cluster, &quota).expect_code(0);
    run(&cluster, &["start", "Tree"]).expect_code(0);
    until("the quota to throttle the tree", TIMEOUT, || {
        backlog_of_tree(&http).filter(|tree| tree["quota"] == "turns_per_second")
    });
    run(&cluster, &["pause", "--all", "Tree"]).expect_code(0);
    run(&cluster, &["quota", "clear"]).expect_code(0);
    run(&cluster, &["doctor"]).prints(&["Tree is paused", "troupe resume --all Tree"]);

    cluster.nodes[2].kill();
    cluster.nodes[2].restart();
    let echo = http.post(
        "/v1/workers/Echo/messages?wait=reply",
        &json!({ "key": "a" }),
    );
    echo.expect(200);
    let killed = run(&cluster, &["kill", "--yes", "--all", "Tree", "-o", "json"]).expect_code(0);
    assert!(killed.json()["queued"].as_u64().unwrap() > 0);
    // If any queued child had survived the kill, it would spawn more and the queue would never empty.
    until("the queue of children to empty", TIMEOUT, || {
        backlog_of_tree(&http).filter(Value::is_null)
    });
    let unknown = http.post("/v1/workers/Trees/kill", &Value::Null);
    unknown.expect_problem(404, "E-unknown-worker");
    cluster.await_equal_replicas(TIMEOUT);
}

#[test]
fn the_quota_of_instances_counts_all_shards_of_one_namespace() {
    let cluster = Cluster::single(&four_shards());
    cluster.deploy(&[SCRIPT]);
    let http = cluster.any().http();
    let start = |key: u32| {
        http.post(
            "/v1/workers/Echo/instances",
            &json!({ "key": key.to_string() }),
        )
    };
    for key in 0..6 {
        assert!(start(key).status < 300);
    }
    http.post("/v1/ns/other/quota", &json!({ "instances": 1 }))
        .expect(200);
    let quota = http
        .post("/v1/quota", &json!({ "instances": 6 }))
        .expect(200);
    assert_eq!(quota.body["instances"], 6);
    for key in 6..12 {
        start(key).expect_problem(429, "E-quota");
    }
    let killed = run(&cluster, &["kill", "--yes", "--all", "Echo"]).expect_code(0);
    killed.prints(&["6 instances of Echo"]);
    until(
        "the shards to learn that the quota has freed up",
        TIMEOUT,
        || (start(6).status < 300).then_some(()),
    );
}
