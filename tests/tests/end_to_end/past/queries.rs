//! Tests querying instances by their current and past state, across all shards.

use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use tests::cluster::{Cluster, CommandOutput, Options, run, troupe_binary};
use tests::wait::{TIMEOUT, until};

const PURSE: &str = "
export const Purse = act((self, { complete }) => withState(() => ({ coins: 0 }), purse => whileLoop(() => waitFor(m => m.owner, m =>
  whenState(readState(m, m => m.n === 0), complete('empty'),
    modifyState(purse, computeState([m], m => s => ({ coins: s.coins + m.n }))))))), { daemon: true, key: m => m.owner });
";

fn troupe(cluster: &Cluster, arguments: &[&str]) -> CommandOutput {
    run(Command::new(troupe_binary())
        .env("TROUPE_URL", cluster.any().url())
        .args(arguments))
}

/// Merges all pages of a query. A slow machine returns more pages.
fn query_all_pages(cluster: &Cluster, mut body: Value) -> Value {
    let node = cluster.any().http();
    let count = |value: &Value| value.as_u64().unwrap_or(0);
    let mut all = json!({ "looked_at": 0, "rows": [], "groups": {} });
    loop {
        let page = node.post("/v1/workers/Purse/query", &body).expect(200).body;
        all["looked_at"] = json!(count(&all["looked_at"]) + count(&page["looked_at"]));
        let rows = all["rows"].as_array_mut().unwrap();
        rows.extend(page["rows"].as_array().unwrap().iter().cloned());
        for (group, instances) in page["groups"].as_object().into_iter().flatten() {
            all["groups"][group] = json!(count(&all["groups"][group]) + count(instances));
        }
        if page["next"].is_null() {
            return all;
        }
        body["cursor"] = page["next"].clone();
    }
}

#[test]
fn instances_are_found_counted_and_ranked_now_and_then() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("purse.js", PURSE)]);
    let node = cluster.any().http();
    let give = |owner: String, n: u64| {
        let message = json!({ "owner": owner, "n": n });
        let path = "/v1/workers/Purse/messages?wait=turn";
        node.post(path, &message).expect(200);
    };
    for n in 1..=40 {
        give(format!("p{n}"), n);
    }
    let history = node
        .get("/v1/workers/Purse/instances/p40/history")
        .expect(200)
        .body;
    let then = history["events"][1]["at_ms"].as_u64().unwrap();
    until("the clock to advance", TIMEOUT, || {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        (now.as_millis() as u64 > then + 1).then_some(())
    });
    give("p7".to_owned(), 1000);
    give("p8".to_owned(), 0);
    give("late".to_owned(), 1);

    let query = |body: Value| query_all_pages(&cluster, body);
    let names = |page: &Value| {
        let rows = page["rows"].as_array().unwrap().iter();
        let mut names: Vec<_> = rows
            .map(|row| row["instance"].as_str().unwrap().to_owned())
            .collect();
        names.sort();
        names
    };
    let rich = json!({ "where": "s => s.coins > 38", "select": "s => s.coins" });
    let found = query(rich.clone());
    assert_eq!(found["looked_at"], 41);
    assert_eq!(names(&found), ["Purse/p39", "Purse/p40", "Purse/p7"]);
    let mut past = rich;
    past["at_ms"] = json!(then);
    assert_eq!(names(&query(past)), ["Purse/p39", "Purse/p40"]);
    let by = |at_ms: Value| {
        query(json!({ "by": "(s, w) => w.status", "at_ms": at_ms }))["groups"].clone()
    };
    assert_eq!(
        by(Value::Null),
        json!({ "\"completed\"": 1, "\"waiting\"": 40 })
    );
    assert_eq!(by(json!(then)), json!({ "\"waiting\"": 40 }));

    let all = names(&query(json!({ "limit": 7 })));
    assert_eq!(all.len(), 41, "each instance is on one page: {all:?}");
    check_the_command_line(&cluster);
}

fn check_the_command_line(cluster: &Cluster) {
    let top = troupe(
        cluster,
        &[
            "query", "Purse", "--top", "2", "s.coins", "--select", "w.key",
        ],
    );
    top.expect_code(0)
        .prints(&["Purse/p7  \"p7\"\nPurse/p40  \"p40\""]);
    for (arguments, expected) in [
        (["Purse", "--where", "s.a.b"], "threw for every instance"),
        (["Purse", "--where", "s.coins >"], "E-bad-request"),
        (["Purse", "--at", "soon"], "invalid time"),
        (["Purze", "--limit", "3"], "did you mean `Purse`"),
    ] {
        let ended = troupe(cluster, &[&["query"], &arguments[..]].concat()).expect_code(1);
        assert!(
            ended.stderr.contains(expected),
            "{arguments:?}: {}",
            ended.stderr
        );
    }
    let none = troupe(cluster, &["list", "Purse", "--status", "failed"]).expect_code(0);
    let expected = "no instance of Purse is failed";
    assert!(none.stderr.contains(expected), "{}", none.stderr);
    let unknown = troupe(cluster, &["list", "Purze", "--status", "failed"]).expect_code(1);
    let guess = "did you mean `Purse`";
    assert!(unknown.stderr.contains(guess), "{}", unknown.stderr);
    troupe(cluster, &["undeploy", "Purse"]).expect_code(0);
    let left = troupe(cluster, &["query", "Purse", "--where", "w.key === 'p7'"]);
    left.expect_code(0).prints(&["Purse/p7"]);
}
