//! Tests zones, and the replacement of nodes that have lost their data.

use std::collections::BTreeSet;
use std::time::Duration;

use tests::cluster::{Cluster, Node, Options, troupe, view};
use tests::oracle::{FILE, Load, Oracle, WORKER};
use tests::wait::until;

const MOVE_TIMEOUT: Duration = Duration::from_secs(180);

fn options() -> Options {
    Options {
        settings: "shards = 8\ngroups = 4\nreplace_member = true".to_owned(),
        ..Options::default()
    }
}

fn is_redundant(node: &Node) -> bool {
    let response = node.http().try_get("/readyz?redundant=true");
    response.is_ok_and(|response| response.status == 200)
}

fn await_metric(node: &Node, line: &str) {
    until(line, MOVE_TIMEOUT, || {
        node.http()
            .get("/metrics")
            .text
            .lines()
            .any(|one| one == line)
            .then_some(())
    });
}

#[test]
fn all_nodes_are_replaced_in_turn_as_soon_as_each_is_redundant() {
    let mut cluster = Cluster::start(3, &options());
    cluster.deploy(&[(FILE, WORKER)]);
    let mut oracle = Oracle::start(&cluster.urls(), Load::seeded());
    oracle.await_progress(20, MOVE_TIMEOUT);
    for node in &mut cluster.nodes {
        oracle.mark("a node is replaced");
        node.kill();
        node.lose_data();
        node.start();
        until("redundancy to be restored", MOVE_TIMEOUT, || {
            is_redundant(node).then_some(())
        });
    }
    oracle.await_progress(20, MOVE_TIMEOUT);
    oracle.finish().assert_holds();
    await_metric(&cluster.nodes[0], "troupe_nodes 3");
    await_metric(&cluster.nodes[0], "troupe_shards_under_replicated 0");

    cluster.nodes[2].kill();
    await_metric(&cluster.nodes[0], "troupe_nodes_silent 1");
    await_metric(&cluster.nodes[0], "troupe_shards_under_replicated 8");
    until("the others to stay ready", MOVE_TIMEOUT, || {
        is_redundant(&cluster.nodes[0]).then_some(())
    });
}

#[test]
fn a_cluster_survives_the_loss_of_its_largest_zone() {
    let mut cluster = Cluster::start(3, &options());
    cluster.grow(1);
    for (node, zone) in cluster.nodes.iter_mut().zip(["a", "a", "b", "c"]) {
        node.variables
            .push(("TROUPE_ZONE".to_owned(), zone.to_owned()));
        node.stop();
        node.restart();
    }
    let last = &cluster.nodes[3];
    until(
        "each shard to have one replica in each zone",
        MOVE_TIMEOUT,
        || {
            let status = last.http().get("/v1/cluster").body;
            let nodes = status["nodes"].as_array()?;
            let zone = |id: &u64| nodes.iter().find(|node| node["id"] == *id)?["zone"].as_str();
            let zones = |replicas: &[u64]| {
                replicas
                    .iter()
                    .filter_map(zone)
                    .collect::<BTreeSet<_>>()
                    .len()
            };
            let shards = view(last)?.shards;
            shards
                .iter()
                .all(|shard| shard.replicas.len() == 3 && zones(&shard.replicas) == 3)
                .then_some(())
        },
    );
    // While a replica moves within the zone, the zone has two of the group's four voters.
    until("the largest zone to be balanced", MOVE_TIMEOUT, || {
        let status = last.http().get("/v1/cluster").body;
        let mut nodes = status["nodes"].as_array()?.iter();
        let mut shards = status["shards"].as_array()?.iter();
        let is_balanced = nodes.all(|node| node["zone"] != "a" || node["replicas"] == 4);
        (is_balanced && shards.all(|shard| shard["moving"].is_null())).then_some(())
    });
    troupe(&["cluster", "status", "--url", &last.url()]).prints(&["ZONE"]);
    cluster.nodes[..2].iter_mut().for_each(Node::kill);
    // A deploy needs the system group and every shard.
    let deploy = serde_json::json!({ "files": [{ "name": FILE, "source": WORKER }] });
    until("a deploy to succeed", MOVE_TIMEOUT, || {
        let response = cluster.nodes[3].http().post("/v1/programs", &deploy);
        assert!(
            response.status < 300 || response.status >= 500,
            "{}",
            response.text
        );
        (response.status < 300).then_some(())
    });
}
