//! Tests leadership transfers under load. A requested leader persists, even across an outage, until a rebalance.

use std::time::Duration;

use tests::cluster::{Cluster, MemberView, Options, View, troupe, view};
use tests::oracle::{FILE, Load, Oracle, WORKER};
use tests::wait::{PATIENCE, until};

use crate::turn;

/// Adds that show that the cluster works.
const PROGRESS: u64 = 100;
/// The timeout for shard moves and for progress during them.
const MOVES: Duration = Duration::from_secs(180);
/// The number of shards to transfer: more than one node's share of sixteen.
const ASKED: u32 = 9;

#[test]
fn leads_are_handed_over_on_request_and_spread_again() {
    let _turn = turn();
    let Some(mut cluster) = Cluster::start(3, &Options::default()) else {
        return;
    };
    cluster.deploy(&[(FILE, WORKER)]);
    let mut oracle = Oracle::start(&cluster.urls(), Load::seeded());
    oracle.await_progress(PROGRESS, MOVES);
    refuses_what_cannot_be(&cluster);
    let url = cluster.nodes[0].url();

    oracle.mark("leadership is transferred shard by shard");
    for shard in 0..ASKED {
        let shard = shard.to_string();
        let asked = ["cluster", "transfer", "--shard", &shard, "--to", "node-3"];
        let done = troupe(&[&asked[..], &["--url", &url]].concat());
        done.expect_code(0)
            .prints(&[&format!("node-3 leads shard {shard}")]);
    }
    oracle.await_progress(PROGRESS, MOVES);
    await_asked_leads(&cluster);

    oracle.mark("their node is lost and comes back");
    cluster.nodes[2].kill();
    until("others to lead", MOVES, || {
        let view = view(&cluster.nodes[0])?;
        (0..ASKED)
            .all(|shard| view.leader_of(shard).is_some_and(|name| name != "node-3"))
            .then_some(())
    });
    oracle.await_progress(PROGRESS, MOVES);
    cluster.nodes[2].restart();
    await_asked_leads(&cluster);

    oracle.mark("a rebalance spreads them");
    let ask = |more: &[&str]| {
        let done = troupe(&[&["cluster", "rebalance", "--url", &url], more].concat());
        done.expect_code(0)
    };
    ask(&["--dry-run"]).prints(&["SHARD", "node-3 to node-"]);
    await_asked_leads(&cluster);
    let asked = ask(&["--no-wait", "--output", "json"]).json();
    let changes = asked["changes"].as_array().expect("a list of changes");
    assert!(!changes.is_empty(), "{asked}");
    until("leaders to be balanced", MOVES, || {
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
    oracle.await_progress(PROGRESS, MOVES);
    let verdict = oracle.finish();
    cluster.await_equal_replicas(PATIENCE);
    verdict.assert_holds();
}

/// Waits until node-3 leads every transferred shard.
fn await_asked_leads(cluster: &Cluster) {
    until("node-3 to lead the transferred shards", MOVES, || {
        let view = view(&cluster.nodes[0])?;
        (0..ASKED)
            .all(|shard| view.leader_of(shard) == Some("node-3"))
            .then_some(())
    });
}

fn now(cluster: &Cluster) -> View {
    until("the cluster status", PATIENCE, || view(&cluster.nodes[0]))
}

fn refuses_what_cannot_be(cluster: &Cluster) {
    let url = cluster.nodes[0].url();
    let refused = |shard: &str, to: &str| {
        let asked = ["cluster", "transfer", "--shard", shard, "--to", to];
        let done = troupe(&[&asked[..], &["--url", &url]].concat());
        done.expect_code(1).stderr
    };
    assert!(refused("999", "node-1").contains("E-shard-unknown"));
    assert!(refused("0", "nobody").contains("E-member-unknown"));
}
