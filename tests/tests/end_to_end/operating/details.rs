//! Tests the details of an instance: its waits, relatives, mailbox and runs, and filtered pages of history and output.

use serde_json::Value;

use super::*;

const FAMILY: (&str, &str) = (
    "family.js",
    r#"
import { actor, remote, saga, sleep, spawn, step, until, workflow } from "troupe";
const Child = workflow(async () => { await sleep("1h"); });
export const Echo = actor(class { echo(value) { return value; } });
export const Parent = workflow(async () => saga(async () => {
  await step("echo", () => remote(Echo, "e").echo(1), { undo: () => console.log("undone") });
  const child = spawn(Child);
  await until(() => false, { timeout: "1h" });
  return child;
}));
"#,
);

const TREE: (&str, &str) = (
    "tree.js",
    r#"
export const Tree = act((self, { outbox }) => parallel([
  delay("1h"),
  whileLoop(() => waitFor(() => true, m => send(outbox, m))),
]), { daemon: true });
"#,
);

fn column(items: &Value, field: &str) -> Value {
    items
        .as_array()
        .unwrap()
        .iter()
        .map(|item| item[field].clone())
        .collect()
}

#[test]
fn an_instance_shows_its_waits_relatives_mailbox_and_calls() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[FAMILY]);
    let (node, path) = (cluster.any().http(), "/v1/workers/Parent/instances/p");
    node.post("/v1/workers/Parent/instances", &json!({ "key": "p" }))
        .expect(202);
    let parent = until("the wait for a condition", TIMEOUT, || {
        let parent = node.get(&format!("{path}?details=true")).body;
        (parent["waits"][0]["waits_for"] == "a condition" && parent["children"].is_array())
            .then_some(parent)
    });
    assert_eq!(
        (&parent["waits"][0]["at"]["line"], &parent["undos"]),
        (&json!(8), &json!(["family.js:6"]))
    );
    let key = parent["children"][0]
        .as_str()
        .unwrap()
        .strip_prefix("Child/")
        .unwrap();
    let child = node.get(&format!(
        "/v1/workers/Child/instances/{}?details=true",
        key.replace('/', "%2F")
    ));
    assert_eq!(child.text_of("parent"), "Parent/p");
    let reply = &node.get(&format!("{path}/history?input=reply")).body["events"][0];
    let called = parent["started_ms"].as_u64().unwrap()..=reply["at_ms"].as_u64().unwrap();
    assert!(
        called.contains(&reply["call"]["started_ms"].as_u64().unwrap()),
        "{reply}"
    );

    node.post(&format!("{path}/pause"), &json!({})).expect(200);
    for number in 0..3 {
        node.post(&format!("{path}/messages"), &json!(number))
            .expect(202);
    }
    let first = node.get(&format!("{path}/mailbox?limit=2")).expect(200);
    assert_eq!(column(&first.body["messages"], "message"), json!([0, 1]));
    let rest = node
        .get(&format!("{path}/mailbox?cursor={}", first.text_of("next")))
        .body;
    assert_eq!(
        (column(&rest["messages"], "message"), &rest["next"]),
        (json!([2]), &Value::Null)
    );
    troupe(&["mailbox", "Parent/p", "--url", &cluster.any().url()])
        .expect_code(0)
        .prints(&["queued"]);
    node.get("/v1/workers/Parent/instances/nobody/mailbox")
        .expect(404);
}

#[test]
fn history_and_output_can_be_read_by_run_newest_first_and_until_the_end() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[TREE]);
    let (node, path) = (cluster.any().http(), "/v1/workers/Tree/instances/t");
    let get = |rest: &str| node.get(&format!("{path}{rest}")).expect(200).body;
    for number in 1..=12 {
        node.post(&format!("{path}/messages?wait=turn"), &json!(number))
            .expect(200);
        if number == 9 {
            node.delete(path);
        }
    }
    let waits = &get("?details=true")["waits"];
    assert_eq!(column(waits, "waits_for"), json!(["a timer", "a message"]));
    assert!(
        waits[0]["until_ms"].is_u64() && waits[1]["at"]["line"] == 4,
        "{waits}"
    );
    let runs = get("/runs")["runs"].clone();
    let columns = ["status", "first_step", "last_step"].map(|field| column(&runs, field));
    assert_eq!(
        columns,
        [
            json!(["waiting", "killed"]),
            json!([12, 1]),
            json!([15, 11])
        ]
    );
    assert_eq!(get("/runs?limit=1")["next"], "11");
    troupe(&["runs", "Tree/t", "--url", &cluster.any().url()])
        .expect_code(0)
        .prints(&["1-11", "killed"]);

    let earlier = runs[1]["run"].as_str().unwrap();
    for (route, field, cursor) in [
        ("history?input=message&", "events", "cursor"),
        ("outbox?", "messages", "after"),
    ] {
        let route = format!("/{route}order=newest&run={earlier}");
        let first = get(&format!("{route}&limit=4"));
        assert_eq!(column(&first[field], "message"), json!([9, 8, 7, 6]));
        let rest = get(&format!(
            "{route}&{cursor}={}",
            first["next"].as_str().unwrap()
        ));
        assert_eq!(
            (column(&rest[field], "message"), &rest["next"]),
            (json!([5, 4, 3, 2, 1]), &Value::Null)
        );
    }
    node.get(&format!("{path}/history?input=mesage"))
        .expect(400);

    node.delete(path);
    let events = node.follow(&format!("{path}/outbox?until=end"), None, 13);
    assert_eq!(
        (&events[11].data["message"], &events[12].data["status"]),
        (&json!(12), &json!("killed"))
    );
}
