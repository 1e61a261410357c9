//! Tests that a request which has only waited for its service is not in doubt, and keeps to its rate.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

use super::socket::Host;

const SCRIPT: &str = "import { service, step, workflow } from 'troupe';
export const Send = workflow(timeout =>
  step('send', () => service('Model', { timeout }).send(), { idempotent: false, retry: { backoff: '1h', most: '1h' } }));";

fn start(cluster: &Cluster, key: &str, timeout: &str) {
    let body = json!({ "key": key, "config": timeout });
    cluster
        .any()
        .http()
        .post("/v1/workers/Send/instances", &body)
        .expect(202);
}

/// Lets a request time out. The earlier requests are withheld by then.
fn time_out(cluster: &Cluster, key: &str) {
    start(cluster, key, "2s");
    until("the backoff", TIMEOUT, || {
        let view = cluster
            .any()
            .http()
            .get(&format!("/v1/workers/Send/instances/{key}"))
            .body;
        (view["calls"][0]["status"] == "backing-off").then_some(())
    });
}

#[test]
fn requests_to_an_absent_service_survive_timeouts_and_changes_of_leader() {
    let mut cluster = Cluster::start(3, &Options::with_groups(1));
    cluster.deploy(&[("send.js", SCRIPT)]);
    for key in ["a", "b", "c", "d", "e"] {
        start(&cluster, key, "1h");
    }
    time_out(&cluster, "hasty");
    let leader = cluster.leader_of_shard(0);
    cluster.nodes[leader].kill();
    let node = &cluster.nodes[(leader + 1) % 3];
    until("a new leader", TIMEOUT, || {
        (node.http().get("/v1/workers/Send/instances/hasty").status == 200).then_some(())
    });
    let mut host = Host::connect(&node.url(), 8);
    let mut keys = BTreeSet::new();
    for _ in 0..5 {
        assert!(keys.insert(host.expect("request")["key"].to_string()));
    }
    troupe(&["calls", "retry", "Send/hasty", "--url", &node.url()]).expect_code(0);
    assert!(keys.insert(host.expect("request")["key"].to_string()));
}

#[test]
fn a_service_that_returns_gets_its_requests_at_its_rate() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("send.js", SCRIPT)]);
    let url = cluster.any().url();
    troupe(&["limit", "set", "Model", "--rate", "5/s", "--url", &url]).expect_code(0);
    for key in 0..10 {
        start(&cluster, &key.to_string(), "1h");
    }
    time_out(&cluster, "hasty");
    let returned = Instant::now();
    let mut host = Host::connect(&url, 16);
    let mut keys = BTreeSet::new();
    for _ in 0..10 {
        let request = host.expect("request");
        assert_eq!(request["attempt"], 1);
        assert!(keys.insert(request["key"].to_string()));
    }
    // Nine intervals, less the tolerance. A slow machine only takes longer.
    assert!(returned.elapsed() >= Duration::from_millis(1400));
}
