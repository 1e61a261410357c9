//! Tests reading an instance's past states, over HTTP and on the command line.

mod consistency;
mod forks;
mod queries;
mod recordings;
mod seeded_bugs;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options};

const PURSE: &str = "
export const Purse = act(() => withState(() => ({ coins: 0 }), purse => whileLoop(() => waitFor(m => m.n, m =>
  modifyState(purse, computeState([m], m => s => ({ coins: s.coins + m.n })))))), { daemon: true, key: m => m.owner });
";

fn purse(count: u64, settings: &str) -> Cluster {
    let cluster = Cluster::single(&Options {
        settings: settings.to_owned(),
        ..Options::default()
    });
    cluster.deploy(&[("purse.js", PURSE)]);
    let node = cluster.any().http();
    for n in 1..=count {
        node.post(
            "/v1/workers/Purse/messages",
            &json!({ "owner": "ann", "n": n }),
        )
        .expect(202);
    }
    node.post(
        "/v1/workers/Purse/messages?wait=turn",
        &json!({ "owner": "ann", "n": 1000 }),
    )
    .expect(200);
    cluster
}

fn states(cluster: &Cluster, query: &str) -> Value {
    let path = format!("/v1/workers/Purse/instances/ann/states?{query}");
    cluster.any().http().get(&path).expect(200).body
}

#[test]
fn the_state_at_any_step_is_computed() {
    let cluster = purse(300, "");
    let coins = |query: &str| states(&cluster, query)["steps"][0]["state"][0]["coins"].clone();
    // In the history, step 1 is the start of the run, so message number `n` is step `n + 1`.
    for (at, sum) in [(1, 0), (2, 1), (101, 5050), (256, 32_640), (258, 33_153)] {
        assert_eq!(coins(&format!("at={at}")), sum, "step {at}");
    }
    assert_eq!(coins("at=-1"), 45_150);
    assert_eq!(coins("at=-0"), 46_150);
    let shown = states(
        &cluster,
        "from=290&show=s%20%3D%3E%20s.coins%20%3E%2045000&limit=20",
    );
    let values = shown["steps"].as_array().unwrap().iter();
    let first = values
        .clone()
        .position(|step| step["value"] == true)
        .unwrap();
    assert_eq!(shown["steps"][first]["event"]["step"], 301);

    let node = cluster.any().http();
    let sent = node.post(
        "/v1/workers/Purse/messages?wait=turn",
        &json!({ "owner": "ann", "n": 5 }),
    );
    let id = sent.body["message"].as_str().unwrap();
    assert_eq!(coins(&format!("at={id}")), 46_155);
    let verified = node
        .get("/v1/workers/Purse/instances/ann/verification")
        .expect(200);
    let expected = json!({ "turns": 303, "from": 1, "is_whole": true, "is_present": true });
    assert_eq!(verified.body, expected);

    let other = PURSE.replace("s.coins + m.n", "s.coins + 2 * m.n");
    let files = json!({ "files": [{ "name": "purse.js", "source": other }] });
    let path = "/v1/workers/Purse/instances/ann/states?at=101";
    let with = node.post(path, &files).expect(200).body;
    assert_eq!(with["steps"][0]["state"][0]["coins"], 10_100);
    node.get("/v1/workers/Purse/instances/ann/states?at=soon")
        .expect_problem(400, "E-bad-request");
    node.get("/v1/workers/Purse/instances/ann/states?show=s.coins")
        .expect_problem(400, "E-bad-request");
}
