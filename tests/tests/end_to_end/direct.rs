//! Tests that directly connected nodes keep committing, and fail over, while the bus is down.

use serde_json::json;
use tests::cluster::{Cluster, Options};
use tests::wait::{TIMEOUT, until};

use crate::scripts::COUNTER;

/// The number of instance keys: enough to cover all shards, so that every node leads some of the instances.
const KEYS: usize = 48;

fn add_to_all(cluster: &Cluster, nodes: &[usize]) {
    for key in 0..KEYS {
        let node = cluster.nodes[nodes[key % nodes.len()]].http();
        let add = json!({ "type": "add", "name": format!("k{key}"), "amount": 1 });
        let path = format!("/v1/workers/Counter/instances/k{key}/messages?wait=turn");
        // With `wait=turn`, a 200 response means that a quorum committed the message and the worker processed it.
        node.post(&path, &add).expect(200);
    }
}

fn sums(cluster: &Cluster, node: usize) -> Vec<u64> {
    let node = cluster.nodes[node].http();
    let sum = |key: usize| {
        let view = node.get(&format!("/v1/workers/Counter/instances/k{key}"));
        view.expect(200).body["state"][0]["sum"].as_u64().unwrap()
    };
    (0..KEYS).map(sum).collect()
}

#[test]
fn commits_continue_while_the_bus_is_down() {
    let options = Options {
        settings: "direct = \"127.0.0.1:0\"\ngroups = 4\n".to_owned(),
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    cluster.deploy(&[COUNTER]);
    add_to_all(&cluster, &[0, 1, 2]);
    until("all nodes to connect directly", TIMEOUT, || {
        let connections = |index: usize| {
            let output = cluster.nodes[index].output();
            output.matches("connected directly").count()
        };
        // Each node opens three connections, one per kind of traffic, to each of the other two nodes.
        (0..3).all(|index| connections(index) >= 6).then_some(())
    });

    cluster.bus().kill();
    add_to_all(&cluster, &[0, 1, 2]);
    assert_eq!(sums(&cluster, 1), [2; KEYS]);
    for node in &cluster.nodes {
        node.http().get("/readyz").expect(200);
    }
    // The shards that the killed node led must elect new leaders while NATS is down.
    cluster.nodes[2].kill();
    add_to_all(&cluster, &[0, 1]);
    assert_eq!(sums(&cluster, 0), [3; KEYS]);

    cluster.bus().restart();
    cluster.nodes[2].restart();
    add_to_all(&cluster, &[0, 1, 2]);
    cluster.await_equal_replicas(TIMEOUT);
    assert_eq!(sums(&cluster, 2), [4; KEYS]);
}
