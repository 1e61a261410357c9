//! Tests the versions of a worker, and migrations and batches that run as jobs.

use serde_json::Value;
use tests::cluster::HttpClient;

use super::*;

const WAITER: &str = r#"
import { until, workflow } from "troupe";
export const Waiter = workflow(class {
  async run() {
    await until(() => this.isDone);
    return "first";
  }
  finish() { this.isDone = true; }
});
"#;

fn few_shards() -> Options {
    Options {
        settings: "shards = 4".to_owned(),
        ..Options::default()
    }
}

fn start_waiters(node: &HttpClient, count: usize) {
    std::thread::scope(|scope| {
        for first in 0..8 {
            scope.spawn(move || {
                for key in (first..count).step_by(8) {
                    let start = json!({ "key": format!("k{key}") });
                    node.post("/v1/workers/Waiter/instances?wait=turn", &start)
                        .expect(200);
                }
            });
        }
    });
}

fn finished(node: &HttpClient, kind: &str, id: &str) -> Value {
    until("the end of the job", 4 * TIMEOUT, || {
        let job = node.try_get(&format!("/v1/{kind}/{id}")).ok()?;
        (job.status == 200 && job.body["status"] != "running").then_some(job.body)
    })
}

#[test]
fn instances_migrate_to_any_listed_version() {
    let cluster = Cluster::single(&few_shards());
    let (node, url) = (cluster.any().http(), cluster.any().url());
    let cli = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    cluster.deploy(&[("waiter.js", WAITER)]);
    start_waiters(&node, 5);
    cluster.deploy(&[("waiter.js", &WAITER.replace("first", "second"))]);
    let versions = || node.get("/v1/programs/Waiter/versions").expect(200).body["versions"].clone();
    let running = || {
        Value::from_iter(
            (0..2).map(|at| json!([versions()[at]["current"], versions()[at]["running"]])),
        )
    };
    let result_of = |key: &str| {
        let path = format!("/v1/workers/Waiter/instances/{key}/messages?wait=outcome");
        node.post(&path, &json!({ "type": "finish" }))
            .expect(200)
            .body["outcome"]["result"]
            .clone()
    };
    assert_eq!(running(), json!([[true, 0], [false, 5]]));
    let first = versions()[1]["program"].as_str().unwrap().to_owned();
    cli(&["versions", "Waiter", &first[..8]])
        .expect_code(0)
        .prints(&["return \"first\""]);
    node.get(&format!("/v1/ns/other/programs/Waiter/versions/{first}"))
        .expect(404);

    cli(&["migrate", "Waiter", "--dry-run"])
        .expect_code(0)
        .prints(&["continue at waiter.js:5"]);
    assert_eq!(running(), json!([[true, 0], [false, 5]]));
    cli(&["migrate", "Waiter"])
        .expect_code(0)
        .prints(&["migrated 5 running instances"]);
    assert_eq!(result_of("k0"), "second");
    cli(&["migrate", "Waiter", "--to", &first])
        .expect_code(0)
        .prints(&["migrated 4 running instances"]);
    assert_eq!(result_of("k1"), "first");
    assert_eq!(
        (&versions()[0]["program"], running()),
        (&json!(first), json!([[true, 3], [false, 0]]))
    );

    let jobs = node.get("/v1/migrations").expect(200).body["migrations"].clone();
    assert_eq!(
        [
            &jobs[0]["moved"],
            &jobs[0]["shards_done"],
            &jobs[2]["dry_run"]
        ],
        [&json!(4), &json!(4), &json!(true)]
    );
    let id = jobs[0]["id"].as_str().unwrap();
    node.delete(&format!("/v1/batches/{id}")).expect(404);
    node.get(&format!("/v1/ns/other/migrations/{id}"))
        .expect(404);
    node.post(
        "/v1/migrations",
        &json!({ "worker": "Waiter", "place": ["nonsense"] }),
    )
    .expect(400);
    node.post(
        "/v1/migrations",
        &json!({ "worker": "Waiter", "program": "000000" }),
    )
    .expect(404);
}

#[test]
fn a_batch_acts_on_exactly_the_set_of_its_dry_run_and_reports_each_failure() {
    let cluster = Cluster::single(&few_shards());
    let (node, url) = (cluster.any().http(), cluster.any().url());
    cluster.deploy(&[("waiter.js", WAITER)]);
    start_waiters(&node, 12);
    let batch = |request: Value| {
        let id = node.post("/v1/batches", &request).expect(202).text_of("id");
        finished(&node, "batches", &id)
    };
    let status_of = |key: &str| {
        node.get(&format!("/v1/workers/Waiter/instances/{key}"))
            .text_of("status")
    };
    let preview =
        batch(json!({ "action": "pause", "filter": { "key_prefix": "k1" }, "dry_run": true }));
    assert_eq!(
        preview["examples"],
        json!(["Waiter/k1", "Waiter/k10", "Waiter/k11"])
    );
    assert_eq!(status_of("k1"), "waiting");

    node.post(
        "/v1/workers/Waiter/instances?wait=turn",
        &json!({ "key": "k100" }),
    )
    .expect(200);
    let paused = batch(json!({ "action": "pause", "selection": preview["id"] }));
    assert_eq!(
        (&paused["selected"], &paused["succeeded"]),
        (&json!(3), &json!(3))
    );
    assert_eq!([status_of("k11"), status_of("k100")], ["paused", "waiting"]);

    let killed = troupe(&[
        "batch",
        "kill",
        "--yes",
        "Waiter/k2",
        "Waiter/nobody",
        "--url",
        &url,
    ]);
    killed.expect_code(1).prints(&[
        "1 succeeded, 1 failed",
        "Waiter/nobody",
        "E-unknown-instance",
    ]);
    troupe(&[
        "batch", "cancel", "--yes", "--status", "paused", "--url", &url,
    ])
    .expect_code(0)
    .prints(&["3 succeeded"]);
    troupe(&["jobs", "--url", &url])
        .expect_code(0)
        .prints(&["pause (dry run)", "completed"]);
    for invalid in [
        json!({ "action": "kill" }),
        json!({ "action": "kill", "selection": paused["id"] }),
    ] {
        node.post("/v1/batches", &invalid).expect(400);
    }
}

#[test]
fn a_batch_survives_the_loss_of_each_node_and_restarts_no_instance_twice() {
    const INSTANCES: usize = 300;
    let mut cluster = Cluster::start(3, &few_shards());
    cluster.deploy(&[("waiter.js", WAITER)]);
    let node = cluster.nodes[0].http();
    start_waiters(&node, INSTANCES);
    let steps = |node: &HttpClient| {
        let page = node.get("/v1/instances?limit=1000").expect(200).body;
        Vec::from_iter(
            page["instances"]
                .as_array()
                .unwrap()
                .iter()
                .map(|row| row["step"].as_u64().unwrap()),
        )
    };
    let request = json!({ "action": "restart", "filter": { "worker": "Waiter" } });
    let id = node.post("/v1/batches", &request).expect(202).text_of("id");
    until("the first restart", TIMEOUT, || {
        (node.get("/v1/workers/Waiter/instances/k0").body["step"] != 1).then_some(())
    });
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    // The node that accepted the batch stays down.
    cluster.nodes[1..].iter_mut().for_each(|node| node.start());
    cluster.nodes[1].await_ready();
    let node = cluster.nodes[1].http();
    let batch = finished(&node, "batches", &id);
    assert_eq!(
        (&batch["succeeded"], &batch["failed"]),
        (&json!(INSTANCES), &json!(0)),
        "{batch}"
    );
    let runs = node.get("/v1/workers/Waiter/instances/k0/runs").body["runs"].clone();
    assert_eq!(runs.as_array().unwrap().len(), 2, "{runs}");
    assert_eq!(
        steps(&node),
        [runs[0]["last_step"].as_u64().unwrap(); INSTANCES]
    );
}

#[test]
fn a_cancelled_batch_counts_exactly_the_instances_that_it_changed() {
    let cluster = Cluster::single(&few_shards());
    let node = cluster.any().http();
    cluster.deploy(&[("waiter.js", WAITER)]);
    start_waiters(&node, 200);
    let id = node
        .post(
            "/v1/batches",
            &json!({ "action": "pause", "filter": { "since_ms": 0 } }),
        )
        .expect(202)
        .text_of("id");
    let paused =
        || node.get("/v1/instances/counts").body["workers"][0]["statuses"]["paused"].as_u64();
    until("the first pause", TIMEOUT, paused);
    node.delete(&format!("/v1/batches/{id}")).expect(200);
    tests::wait::until("the final count", TIMEOUT, || {
        (finished(&node, "batches", &id)["succeeded"].as_u64() == paused()).then_some(())
    });
}

const PAY: &str = r#"import { actor, remote, step, workflow } from "troupe";
export const Bank = actor(class { total = 0; charge(cents) { this.total += cents; return {}; } });
export const Pay = workflow(async ({ gift }) => {
  const paid = await step("pay", () => remote(Bank, "1").charge(5));
  if (gift) return paid.card.text;
  return paid.receipt.id;
});
"#;

#[test]
fn the_runs_that_are_suspended_at_one_line_resume_without_a_second_charge() {
    let cluster = Cluster::single(&few_shards());
    let (node, url) = (cluster.any().http(), cluster.any().url());
    let cli = |line: &str| troupe(&line.split(' ').chain(["--url", &url]).collect::<Vec<_>>());
    let status =
        |key: &str| node.get(&format!("/v1/workers/Pay/instances/{key}")).body["status"].clone();
    cluster.deploy(&[("pay.js", PAY)]);
    for key in ["a", "b", "gift"] {
        let start = json!({ "key": key, "input": { "gift": key == "gift" } });
        node.post("/v1/workers/Pay/instances?wait=turn", &start)
            .expect(200);
        until("the suspension", TIMEOUT, || {
            (status(key) == "suspended").then_some(())
        });
    }
    for command in [
        "history Pay/a",
        "calls list Pay/a",
        "restart Pay/a --dry-run",
    ] {
        cli(command)
            .expect_code(0)
            .prints(&["Bank/1.charge(5) [step pay]", "succeeded"]);
    }
    cli("resume Pay/a").expect_code(1);

    let group = cli("problems -o json").json()["problems"][0].clone();
    let list = format!(
        "/v1/instances?limit=1&problem={}",
        group["id"].as_str().unwrap()
    );
    let first = node.get(&list).expect(200).body;
    let second = node
        .get(&format!(
            "{list}&cursor={}",
            first["next"].as_str().unwrap()
        ))
        .body;
    assert_eq!(
        [&first, &second].map(|page| page["instances"][0]["key"].clone()),
        ["b", "a"]
    );

    cluster.deploy(&[("pay.js", &PAY.replace("receipt.id", "id"))]);
    cli("resume Pay --at pay.js:6")
        .expect_code(0)
        .prints(&["2 succeeded"]);
    assert_eq!(
        ["a", "b", "gift"].map(status),
        ["completed", "completed", "suspended"]
    );
    cli("get Bank/1")
        .expect_code(0)
        .prints(&[r#"{"total":15}"#]);

    cli("kill Pay/gift").expect_code(0);
    cli("problems").prints(&["unresolved", "Pay/gift"]);
    cli("batch dismiss Pay/gift").expect_code(0);
    assert_eq!(node.get("/v1/problems").body["problems"], json!([]));
}
