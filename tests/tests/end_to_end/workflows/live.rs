//! Tests watching getters and reactive functions on three nodes, through a failover and a deploy.

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, troupe};
use tests::wait::{TIMEOUT, until};

const VOTES: &str = r#"
import { actor, queryOf, reactive, waitForValue, workflow } from "troupe";

export const Poll = actor(class {
  votes = 0;
  get count() { return this.votes; }
  vote() { return ++this.votes; }
});
export const Total = reactive((get, keys) => keys.reduce((sum, key) => sum + get(queryOf(Poll, key, "count")), 0));
export const Quorum = workflow(async wanted => await waitForValue(Total(["a", "b"]), total => total >= wanted));
"#;

const COUNT: &str = "/v1/workers/Poll/instances/a/watch/count?args=%5B%5D";
/// `Total(["a", "b"])`
const TOTAL: &str = "/v1/reactive/Total/watch?args=%5B%5B%22a%22%2C%22b%22%5D%5D";

/// Returns the id of the message.
fn vote(node: &HttpClient, key: &str) -> String {
    let path = format!("/v1/workers/Poll/instances/{key}/messages?wait=turn");
    let sent = node.post(&path, &json!({ "type": "vote", "args": [] }));
    sent.text_of("message")
}

/// Follows a value until it is `wanted`, and asserts that it is never below `least`.
fn follow(node: &HttpClient, path: &str, (least, wanted): (u64, u64)) {
    let mut after = String::new();
    until(&format!("{wanted} from {path}"), TIMEOUT, || {
        let view: Value = node.get(&format!("{path}&wait=1000&after={after}")).body;
        view["version"].as_str()?.clone_into(&mut after);
        let value = view["value"].as_u64().unwrap();
        assert!((least..=wanted).contains(&value), "{path}: {value}");
        (value == wanted).then_some(())
    });
}

#[test]
fn values_advance_through_a_failover_and_a_deploy() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("votes.js", VOTES)]);
    let nodes: Vec<HttpClient> = cluster.nodes.iter().map(|node| node.http()).collect();
    follow(&nodes[0], COUNT, (0, 0));
    nodes[0].get("/v1/workers/Poll/instances/a").expect(404);
    let start = json!({ "key": "q", "input": 4 });
    nodes[0].post("/v1/workers/Quorum/instances", &start);
    vote(&nodes[1], "a");
    vote(&nodes[2], "b");
    for node in &nodes {
        follow(node, COUNT, (1, 1));
        follow(node, TOTAL, (0, 2));
    }

    let leader = cluster.leader_of("Poll", "a");
    cluster.nodes[leader].kill();
    let survivor = (leader + 1) % nodes.len();
    let node = &nodes[survivor];
    follow(node, COUNT, (1, 1));
    vote(node, "a");
    follow(node, COUNT, (2, 2));
    follow(node, TOTAL, (2, 3));

    cluster.deploy(&[(
        "votes.js",
        &VOTES.replace("++this.votes", "(this.votes += 1)"),
    )]);
    follow(node, TOTAL, (3, 3));
    let cause = vote(node, "b");
    follow(node, TOTAL, (3, 4));
    until("the end of the workflow", TIMEOUT, || {
        let run = node.get("/v1/workers/Quorum/instances/q").body;
        (run["status"] == "completed").then_some(())
    });
    let url = cluster.nodes[survivor].url();
    let trace = troupe(&["trace", &cause, "--url", &url]);
    trace.expect_code(0).prints(&["Total/", "Quorum/q"]);
    let watched = troupe(&[
        "watch", "Poll/a", "--query", "count", "--once", "--url", &url,
    ]);
    watched.expect_code(0).prints(&["2"]);
}

#[test]
fn nan_is_an_error_instead_of_null_and_a_misspelt_label_instead_of_nothing() {
    let cluster = Cluster::single(&Options::default());
    let script = "import { actor, reactive } from 'troupe';
        export const Mean = reactive((get, sum, count) => ({ mean: sum / count }));
        export const Shop = actor(class { city = ''; }, { labels: (shop: any) => ({ city: shop.city }) });";
    cluster.deploy(&[("mean.ts", script)]);
    let node = cluster.any().http();
    let mean = node.get("/v1/reactive/Mean?args=%5B0%2C0%5D&wait=10000");
    assert!(mean.text.contains("`mean` is NaN"), "{}", mean.text);
    let list = |label: &str| node.get(&format!("/v1/workers/Shop/instances?where={label}=Bern"));
    list("city").expect(200);
    assert!(
        list("citty")
            .expect(400)
            .text
            .contains("did you mean `city`")
    );
}
