//! Tests that a node's responses include the metadata changes made through it, even if it is not the system leader.

use serde_json::{Value, json};
use tests::cluster::{Cluster, Node, Options};

/// A follower lags most when changes follow each other closely, because the leader then delays the commit index.
const ROUNDS: usize = 5;

fn deploy_and_undeploy(node: &Node) {
    let source = "export const Echo = act(() => waitFor(m => true, m => send(worker('Echo'), m)));";
    let request = json!({ "files": [{ "name": "echo.js", "source": source }] });
    let http = node.http();
    let deployed = http.post("/v1/programs", &request).expect(200);
    assert_eq!(deployed.body["unserved"], json!([]));
    http.delete("/v1/programs/Echo").expect(200);
    let listed = http.get("/v1/programs").expect(200).body.to_string();
    assert!(!listed.contains("Echo"), "{listed}");
}

fn drain_and_undrain(node: &Node) {
    for (action, state) in [("drain", "draining"), ("undrain", "live")] {
        let path = format!("/v1/cluster/nodes/{}/{action}", node.name);
        let view = node.http().post(&path, &json!({})).expect(200).body;
        let is_own = |member: &&Value| member["id"] == view["answered_by"];
        let own = view["nodes"].as_array().unwrap().iter().find(is_own);
        assert_eq!(own.unwrap()["state"], state, "after {path}");
    }
}

#[test]
fn every_node_responds_with_the_change_that_it_made() {
    let cluster = Cluster::start(3, &Options::default());
    for change in [deploy_and_undeploy, drain_and_undrain] {
        for node in &cluster.nodes {
            (0..ROUNDS).for_each(|_| change(node));
        }
    }
}
