//! Tests planned membership changes under load: joining, graceful shutdown, draining and removal.

use std::time::Duration;

use tests::cluster::{Cluster, Options, View, troupe, view};
use tests::oracle::{FILE, Load, Oracle, WORKER};
use tests::wait::{TIMEOUT, until};

/// The number of acknowledged requests that shows that the cluster is making progress.
const PROGRESS: u64 = 100;
/// The timeout for shard moves and for progress during them.
const MOVE_TIMEOUT: Duration = Duration::from_secs(180);

#[test]
fn a_node_joins_and_takes_shards_and_a_node_leaves_and_hands_over() {
    let mut cluster = Cluster::start(3, &Options::with_groups(16));
    cluster.deploy(&[(FILE, WORKER)]);
    let mut oracle = Oracle::start(&cluster.urls(), Load::seeded());
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    await_balanced_leaders(&cluster);

    oracle.mark("a fourth node joins and takes shards");
    cluster.grow(1);
    let taken = until(
        "the fourth node to hold shards and lead some",
        MOVE_TIMEOUT,
        || {
            let view = view(&cluster.nodes[3])?;
            let member = view.member("node-4")?.clone();
            (member.replicas >= 8 && member.leads >= 2).then_some(member)
        },
    );
    println!(
        "the fourth node holds {} replicas and leads {}",
        taken.replicas, taken.leads
    );
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    let (fourth, totals) = (cluster.nodes[3].http(), oracle.totals());
    assert!(!totals.is_empty());
    for (counter, total) in totals.into_iter().take(16) {
        let path = format!("/v1/workers/Tally/instances/c{counter}");
        let read = fourth.get(&path).expect(200);
        assert_eq!(read.body["status"], "waiting");
        assert!(read.body["state"][0]["total"].as_u64().unwrap() >= total);
    }

    oracle.mark("a node leaves on a signal");
    // On a busy machine, node-2 may have lost all leadership by now, so wait until it leads a shard.
    let leads = until("node-2 to lead a shard", MOVE_TIMEOUT, || {
        let leads = view(&cluster.nodes[1])?.member("node-2")?.leads;
        (leads > 0).then_some(leads)
    });
    let status = cluster.nodes[1].stop();
    println!("node-2 transferred the leadership of {leads} shards");
    assert_eq!(status.code(), Some(0));
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    oracle.mark("it comes back");
    cluster.nodes[1].restart();
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    let verdict = oracle.finish();
    cluster.await_equal_replicas(TIMEOUT);
    verdict.assert_holds();
}

#[test]
fn a_node_is_drained_stopped_and_removed_under_load() {
    let mut cluster = Cluster::start(3, &Options::with_groups(4));
    cluster.grow(1);
    cluster.deploy(&[(FILE, WORKER)]);
    let mut oracle = Oracle::start(&cluster.urls()[..3], Load::seeded());
    until("the fourth node to hold shards", MOVE_TIMEOUT, || {
        let view = view(&cluster.nodes[0])?;
        (view.member("node-4")?.replicas >= 4).then_some(())
    });
    let url = cluster.nodes[0].url();
    let in_use = troupe(&["cluster", "remove", "node-4", "--url", &url]);
    let output = in_use.expect_code(1).stderr;
    assert!(
        output.contains("E-member-in-use") && output.contains("drain and stop it"),
        "{output}"
    );

    oracle.mark("a node is drained");
    let drained = troupe(&["cluster", "drain", "node-4", "--url", &url]);
    drained.expect_code(0).prints(&["node-4 is drained"]);
    let view_now = view(&cluster.nodes[0]).unwrap();
    let node = view_now.member("node-4").unwrap();
    assert_eq!((node.leads, node.replicas), (0, 0));
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    assert_eq!(cluster.nodes[3].stop().code(), Some(0));
    until("the node to be removed", MOVE_TIMEOUT, || {
        let removed = troupe(&["cluster", "remove", "node-4", "--url", &url]);
        eprint!("{}", removed.stderr);
        // An attempt that timed out may have removed the node.
        (removed.code == 0 || removed.stderr.contains("E-member-unknown")).then_some(())
    });
    let view_now = view(&cluster.nodes[0]).unwrap();
    assert!(view_now.member("node-4").is_none());
    let unknown = troupe(&["cluster", "drain", "node-4", "--url", &url]);
    let output = unknown.expect_code(1).stderr;
    assert!(output.contains("E-member-unknown"), "{output}");

    // With three nodes and three replicas, a drain leaves two replicas, and the command reports that.
    let kept = troupe(&["cluster", "drain", "node-3", "--url", &url]);
    kept.expect_code(0).prints(&["2 of 3 replicas"]);
    let id = format!("{:016x}", view_now.member("node-3").unwrap().id);
    let status = troupe(&["cluster", "status", "--url", &url]);
    status.expect_code(0).prints(&["ID IN LOGS", &id]);
    let again = troupe(&["cluster", "undrain", &id, "--url", &url]);
    again.expect_code(0);
    oracle.await_progress(PROGRESS, MOVE_TIMEOUT);
    let verdict = oracle.finish();
    cluster.nodes.pop();
    cluster.await_equal_replicas(TIMEOUT);
    verdict.assert_holds();
}

/// Waits until every node leads its share of the shards.
fn await_balanced_leaders(cluster: &Cluster) {
    until("leaders to be balanced", MOVE_TIMEOUT, || {
        let view: View = view(&cluster.nodes[0])?;
        view.nodes.iter().all(|node| node.leads >= 3).then_some(())
    });
}
