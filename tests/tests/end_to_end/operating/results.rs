//! Tests attaching starts, the results of current and earlier runs, and streams that end with their run.

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, troupe};

/// A command tree, since a start attaches to its run whatever the `config`, and its key can be started again.
const ORDER: (&str, &str) = (
    "order.js",
    r#"
export const Order = act((self, { config, outbox, complete, fail }) => sequence([
  send(outbox, readState(config, config => `charged ${config}`)),
  waitFor(() => true, m => whenState(readState(m, m => m.fails),
    fail({ message: "sold out", item: config }),
    complete(readState(config, receipt => ({ receipt, at: now(), token: uuid() }))))),
]));
"#,
);
const PATH: &str = "/v1/workers/Order/instances";

fn start(node: &HttpClient, query: &str, idempotency_key: &str, config: u32) -> Value {
    let body = json!({ "key": "a", "config": config }).to_string();
    let response = node.post_with(
        &format!("{PATH}{query}"),
        &[("Idempotency-Key", idempotency_key)],
        &body,
    );
    assert!(response.status < 300, "{}", response.text);
    response.body
}

fn finish(node: &HttpClient, fails: bool) {
    node.post(
        &format!("{PATH}/a/messages?wait=turn"),
        &json!({ "fails": fails }),
    )
    .expect(200);
}

#[test]
fn repeated_starts_attach_to_one_run() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[ORDER]);
    let node = cluster.any().http();
    let attach = |node: &HttpClient, number: u32| {
        start(node, "?if_exists=attach", &number.to_string(), number)
    };
    let starts: Vec<Value> = std::thread::scope(|scope| {
        let node = &node;
        let threads: Vec<_> = (0..8)
            .map(|number| scope.spawn(move || attach(node, number)))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap())
            .collect()
    });
    let winners: Vec<usize> = (0..8).filter(|at| starts[*at]["created"] == true).collect();
    let [winner] = winners[..] else {
        panic!("{starts:?}")
    };
    let identity = |start: &Value| {
        (
            start["run"].as_str().unwrap().to_owned(),
            start["message"].clone(),
        )
    };
    assert!(
        starts
            .iter()
            .all(|start| identity(start) == identity(&starts[winner]))
    );
    assert_eq!(attach(&node, winner as u32)["created"], true, "a retry");

    finish(&node, false);
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let node = cluster.any().http();
    node.post_with("/v1/workers/Order/pause", &[], "")
        .expect(200);
    let late = start(&node, "?if_exists=attach&wait=outcome", "late", 9);
    assert_eq!(
        (&late["created"], &late["outcome"]["result"]["receipt"]),
        (&json!(false), &json!(winner))
    );
    let url = cluster.any().url();
    let command = troupe(&[
        "start", "Order", "--key", "a", "--attach", "--wait", "outcome", "--url", &url,
    ])
    .expect_code(0);
    command.prints(&["completed"]);
    command.reports(&["nothing was started"]);
    let output = node.get(&format!("{PATH}/a/outbox")).expect(200).body;
    assert_eq!(output["messages"].as_array().unwrap().len(), 1);
    node.post(&format!("{PATH}?if_exists=replace"), &json!({}))
        .expect_problem(400, "E-bad-request");
}

#[test]
fn each_run_keeps_its_result_and_ends_its_stream() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[ORDER]);
    let node = cluster.any().http();
    let result = |query: &str| node.get(&format!("{PATH}/a/result{query}"));
    result("").expect_problem(404, "E-unknown-instance");
    let mut ends = Vec::new();
    for (number, fails) in [(1, false), (2, true), (3, false)] {
        let run = start(&node, "", &number.to_string(), number)["run"]
            .as_str()
            .unwrap()
            .to_owned();
        assert_eq!(result("?wait=50").expect(202).body["status"], "waiting");
        let (end, stream) = std::thread::scope(|scope| {
            let end = scope.spawn(|| result(&format!("?run={run}&wait=20000")).expect(200).body);
            let stream =
                scope.spawn(|| node.follow(&format!("{PATH}/a/outbox?run={run}"), None, 2));
            finish(&node, fails);
            (end.join().unwrap(), stream.join().unwrap())
        });
        assert_eq!(
            (&stream[0].data["message"], &stream[1].data),
            (&json!(format!("charged {number}")), &end)
        );
        assert_eq!(end["status"], if fails { "failed" } else { "completed" });
        ends.push((run, end));
    }

    start(&node, "", "4", 4);
    for (run, end) in &ends {
        assert_eq!(&result(&format!("?run={run}")).expect(200).body, end);
        // This request returns only because the stream closes.
        let stream = node.call_with(
            "GET",
            &format!("{PATH}/a/outbox?run={run}"),
            &[("Accept", "text/event-stream")],
            "",
        );
        assert!(
            stream.text.contains("event: end") && stream.text.matches("charged").count() == 1,
            "{}",
            stream.text
        );
    }
    result("?run=8b1000000001a302469f12212d7bad45").expect_problem(410, "E-run-gone");
    result("?run=first").expect_problem(400, "E-bad-request");
}
