//! Tests leadership transfers under load. A leader chosen by an operator stays, even across an outage, until a
//! rebalance.

use std::time::Duration;

use tests::cluster::{Cluster, MemberView, Options, View, troupe, view};
use tests::oracle::{FILE, Load, Oracle, WORKER};
use tests::wait::{TIMEOUT, until};

/// The number of acknowledged requests that shows that the cluster is making progress.
const PROGRESS: u64 = 100;
/// The timeout for shard moves and for progress during them.
const MOVE_TIMEOUT: Duration = Duration::from_secs(180);
/// The number of shards to transfer to one node: more than its even share of the sixteen shards.
const TRANSFERRED: u32 = 9;

#[test]
fn leadership_is_transferred_and_rebalanced() {
    let mut cluster = Cluster::start(3, &Options::with_groups(16));
    cluster.deploy(&[(FILE, WORKER)]);
    let mut oracle = Oracle::start(&cluster.urls(), Load::seeded());
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    assert_invalid_transfers_fail(&cluster);
    let url = cluster.nodes[0].url();

    oracle.mark("leadership is transferred shard by shard");
    for shard in 0..TRANSFERRED {
        let shard = shard.to_string();
        let request = ["cluster", "transfer", "--shard", &shard, "--to", "node-3"];
        let done = troupe(&[&request[..], &["--url", &url]].concat());
        done.expect_code(0)
            .prints(&[&format!("node-3 leads shard {shard}")]);
    }
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    await_requested_leaders(&cluster);

    oracle.mark("their node is lost and comes back");
    cluster.nodes[2].kill();
    until("others to lead", MOVE_TIMEOUT, || {
        let view = view(&cluster.nodes[0])?;
        (0..TRANSFERRED)
            .all(|shard| view.leader_of(shard).is_some_and(|name| name != "node-3"))
            .then_some(())
    });
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    cluster.nodes[2].restart();
    await_requested_leaders(&cluster);

    oracle.mark("a rebalance spreads them");
    let rebalance = |more: &[&str]| {
        let done = troupe(&[&["cluster", "rebalance", "--url", &url], more].concat());
        done.expect_code(0)
    };
    rebalance(&["--dry-run"]).prints(&["SHARD", "node-3 to node-"]);
    await_requested_leaders(&cluster);
    let request = rebalance(&["--no-wait", "--output", "json"]).json();
    let changes = request["changes"].as_array().expect("a list of changes");
    assert!(!changes.is_empty(), "{request}");
    until("leaders to be balanced", MOVE_TIMEOUT, || {
        let view = view(&cluster.nodes[0])?;
        view.nodes.iter().all(|node| node.leads >= 5).then_some(())
    });
    let load = |view: &View| {
        view.nodes
            .iter()
            .map(|node: &MemberView| node.load)
            .sum::<u64>()
    };
    assert!(load(&now(&cluster)) > 0, "no load is reported");
    let status = troupe(&["cluster", "status", "--url", &url]);
    status.expect_code(0).prints(&["LOAD", "MOVES"]);
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    let verdict = oracle.finish();
    cluster.await_equal_replicas(TIMEOUT);
    verdict.assert_holds();
}

/// Waits until node-3 leads every transferred shard.
fn await_requested_leaders(cluster: &Cluster) {
    until(
        "node-3 to lead the transferred shards",
        MOVE_TIMEOUT,
        || {
            let view = view(&cluster.nodes[0])?;
            (0..TRANSFERRED)
                .all(|shard| view.leader_of(shard) == Some("node-3"))
                .then_some(())
        },
    );
}

fn now(cluster: &Cluster) -> View {
    until("the cluster status", TIMEOUT, || view(&cluster.nodes[0]))
}

fn assert_invalid_transfers_fail(cluster: &Cluster) {
    let url = cluster.nodes[0].url();
    let rejected = |shard: &str, to: &str| {
        let request = ["cluster", "transfer", "--shard", shard, "--to", to];
        let done = troupe(&[&request[..], &["--url", &url]].concat());
        done.expect_code(1).stderr
    };
    assert!(rejected("999", "node-1").contains("E-shard-unknown"));
    assert!(rejected("0", "nobody").contains("E-member-unknown"));
}
