//! Tests recovery from the permanent loss of a majority of the nodes. A survivor keeps every acknowledged message that
//! it had stored, and new nodes replace the lost ones.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use tests::cluster::{Cluster, CommandOutput, Node, Options, troupe, view};
use tests::oracle::{FILE, Load, Oracle, WORKER};
use tests::wait::{TIMEOUT, until};

/// The timeout for a recovery and for shard moves.
const MOVE_TIMEOUT: Duration = Duration::from_secs(180);
const SHARDS: usize = 4;
/// The number of messages that each call of `add` sends.
const ADDS: u64 = 120;
const COUNTERS: u64 = 40;

/// `Relay` forwards each `add` message to a `Ledger` counter, which is often in another shard.
const RELAY: &str = r#"
import { actor, remote, step } from "troupe";

export const Ledger = actor(class {
  total = 0;

  add() { this.total++; }
});

export const Relay = actor(class {
  async add({ counter }) { await step("forward", () => remote(Ledger, `l${counter}`).add()); }
});
"#;

#[test]
fn a_cluster_that_lost_two_of_three_nodes_recovers_from_the_third() {
    // Use few shards to keep the test fast, because each shard is later copied to two new nodes.
    let options = Options {
        settings: format!("shards = {SHARDS}"),
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    cluster.deploy(&[(FILE, WORKER), ("relay.js", RELAY)]);
    let mut acknowledged = BTreeMap::new();
    add(&cluster, &mut acknowledged, 0);
    await_ledger(&cluster, &acknowledged);
    cluster.await_equal_replicas(TIMEOUT);
    let url = cluster.nodes[0].url();
    refuses_while_there_is_a_quorum(&url);

    for node in &mut cluster.nodes[1..] {
        node.kill();
        node.lose_data();
    }
    until("the loss to be noticed", MOVE_TIMEOUT, || {
        let view = view(&cluster.nodes[0])?;
        let silent = view.nodes.iter().filter(|node| node.state == "silent");
        (silent.count() == 2).then_some(())
    });
    recover(&url);
    await_ledger(&cluster, &acknowledged);

    // Remove the lost nodes, then add new ones under load.
    let lost = cluster.nodes.split_off(1);
    for name in ["node-2", "node-3"] {
        troupe(&["cluster", "remove", name, "--url", &url]).expect_code(0);
    }
    let mut oracle = Oracle::start(
        &cluster.urls(),
        Load {
            clients: 4,
            ..Load::seeded()
        },
    );
    oracle.await_progress(20, MOVE_TIMEOUT);
    oracle.mark("new nodes join");
    cluster.grow_named(&["node-4", "node-5"]);
    until("every shard to have three replicas", MOVE_TIMEOUT, || {
        let view = view(&cluster.nodes[0])?;
        let is_whole = |shard: &tests::cluster::ShardView| shard.replicas.len() == 3;
        view.shards.iter().all(is_whole).then_some(())
    });
    oracle.await_progress(20, MOVE_TIMEOUT);
    add(&cluster, &mut acknowledged, ADDS);
    let verdict = oracle.finish();
    await_ledger(&cluster, &acknowledged);
    cluster.await_equal_replicas(MOVE_TIMEOUT);
    verdict.assert_holds();
    drop(lost);
}

#[test]
fn an_outdated_survivor_names_the_node_to_recover_from() {
    const ADVICE: &str = "recover the system group from node-4";
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.grow(2);
    let [current, outdated] = [3, 4].map(|at| cluster.nodes[at].url());
    // A crash loses the commit index of the last write. If that were node-5's only write, it would know no members.
    cluster.nodes[4].stop();
    cluster.nodes[4].start();
    cluster.nodes[4].await_ready();
    // Without the restart, the bus would buffer the entries for the paused node.
    cluster.nodes[4].pause();
    cluster.bus().restart();
    let files = json!({ "files": [{ "name": "relay.js", "source": RELAY }] });
    until("a deploy that node-5 misses", TIMEOUT, || {
        let response = cluster.nodes[3].http().post("/v1/programs", &files);
        (response.status == 200).then_some(())
    });
    cluster.nodes[..3].iter_mut().for_each(Node::kill);
    cluster.nodes[4].resume();
    until("the preview to warn", TIMEOUT, || {
        let preview = run_recover(&outdated, &["--system", "--from", "node-5"]);
        preview.stdout.contains(ADVICE).then_some(())
    });

    // A node that starts without a quorum shows the same advice.
    cluster.nodes[4].kill();
    cluster.nodes[4].start();
    let status = |url: &str| troupe(&["cluster", "status", "--url", url]).stdout;
    for url in [&outdated, &current] {
        let shown = until("the status to warn", TIMEOUT, || {
            Some(status(url)).filter(|shown| shown.contains(ADVICE))
        });
        assert!(shown.contains("warning on node-5"), "{shown}");
        assert!(!shown.contains("warning on node-4"), "{shown}");
    }

    let refused = run_recover(&outdated, &["--system", "--from", "node-5", "--yes"]).expect_code(1);
    assert!(
        refused.stderr.contains("node-4 has a newer copy"),
        "{}",
        refused.stderr
    );
    let chosen = run_recover(&outdated, &["--system", "--yes"]).expect_code(0);
    chosen.prints(&["node-4 now leads the system group"]);
    until("node-5 to rejoin", TIMEOUT, || {
        let shown = status(&outdated);
        let has_rejoined = shown.contains("node-5") && !shown.contains("not ready");
        (has_rejoined && !shown.contains(ADVICE)).then_some(())
    });
}

/// Sends `add` messages to many counters, retrying each until it is acknowledged.
fn add(cluster: &Cluster, acknowledged: &mut BTreeMap<u64, u64>, from: u64) {
    let client = cluster.nodes[0].http();
    for at in from..from + ADDS {
        let counter = at % COUNTERS;
        let body = json!({ "type": "add", "counter": format!("k{counter}") }).to_string();
        let key = format!("add-{at}");
        let path = format!("/v1/workers/Relay/instances/k{counter}/messages");
        until("an add to be acknowledged", MOVE_TIMEOUT, || {
            let sent = client.try_post(&path, &[("Idempotency-Key", &key)], &body);
            sent.ok().filter(|answer| answer.status < 300)
        });
        *acknowledged.entry(counter).or_insert(0) += 1;
    }
}

/// Waits until every ledger has exactly the acknowledged total.
fn await_ledger(cluster: &Cluster, acknowledged: &BTreeMap<u64, u64>) {
    let client = cluster.nodes[0].http();
    for (counter, expected) in acknowledged {
        let path = format!("/v1/workers/Ledger/instances/lk{counter}");
        until(
            "a ledger to reach its acknowledged total",
            MOVE_TIMEOUT,
            || {
                let answer = client.try_get(&path).ok()?;
                let total = answer.body["state"][0]["total"].as_u64()?;
                assert!(total <= *expected, "k{counter}: {total} of {expected}");
                (total == *expected).then_some(())
            },
        );
    }
}

fn run_recover(url: &str, arguments: &[&str]) -> CommandOutput {
    troupe(&[&["cluster", "recover"], arguments, &["--url", url]].concat())
}

fn refuses_while_there_is_a_quorum(url: &str) {
    let rejected = |arguments: &[&str]| run_recover(url, arguments).expect_code(1).stderr;
    let shard = rejected(&["--shard", "0", "--from", "node-1", "--yes"]);
    assert!(shard.contains("E-has-quorum"), "{shard}");
    let system = rejected(&["--system", "--from", "node-1", "--yes"]);
    assert!(system.contains("E-has-quorum"), "{system}");
    let other = rejected(&["--system", "--from", "node-2", "--yes"]);
    assert!(other.contains("E-recover-source"), "{other}");
    let none = run_recover(url, &["--all", "--from", "node-1"]);
    none.expect_code(0).prints(&["nothing to recover"]);
    run_recover(url, &["--from", "node-1"]).expect_code(2);
}

fn recover(url: &str) {
    let unconfirmed = run_recover(url, &["--system", "--from", "node-1"]).expect_code(1);
    assert!(
        unconfirmed.stderr.contains("--yes"),
        "{}",
        unconfirmed.stderr
    );
    let system = run_recover(url, &["--system", "--from", "node-1", "--yes"]);
    system
        .expect_code(0)
        .prints(&["node-1 now leads the system group"]);
    let from_lost = run_recover(url, &["--shard", "0", "--from", "node-2", "--yes"]);
    assert!(from_lost.expect_code(1).stderr.contains("E-recover-source"));
    let shown = run_recover(url, &["--all", "--from", "node-1"]).expect_code(1);
    shown.prints(&["SHARD", "node-2:", "at last report"]);
    let done = run_recover(url, &["--all", "--from", "node-1", "--yes"]);
    done.expect_code(0)
        .prints(&[&format!("recovered {SHARDS} shards from node-1")]);
}
