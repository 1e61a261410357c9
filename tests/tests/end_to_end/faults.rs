//! Sends `add` requests to three nodes (see `tests::oracle`) while nodes are killed, suspended and restarted and NATS
//! is down. Every acknowledged request must be applied exactly once, and the replicas must agree at the end.

use std::time::{Duration, Instant};

use tests::cluster::{Cluster, Elections, Options};
use tests::oracle::{FILE, Load, Oracle, TREE_WORKER, WORKER};
use tests::random::seed;

/// The number of acknowledged requests that shows that the cluster has recovered from a fault.
const PROGRESS: u64 = 100;
/// The time allowed for `PROGRESS` requests. It is generous because the machine may be busy.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node is suspended: longer than a leader's read lease, shorter than a client's timeout.
const PAUSE: Duration = Duration::from_secs(2);
/// The duration of the NATS outage.
const OUTAGE: Duration = Duration::from_secs(1);

#[test]
fn every_acknowledged_add_survives_faults_and_is_applied_once() {
    add_under_faults(WORKER);
}

#[test]
fn every_acknowledged_add_survives_faults_and_is_applied_once_by_a_tree() {
    add_under_faults(TREE_WORKER);
}

fn add_under_faults(script: &str) {
    let options = Options {
        elections: Elections::Production,
        ..Options::with_groups(4)
    };
    let mut cluster = Cluster::start(3, &options);
    cluster.deploy(&[(FILE, script)]);
    let started = Instant::now();
    let load = Load {
        seed: seed(),
        ..Load::default()
    };
    let mut oracle = Oracle::start(&cluster.urls(), load);
    oracle.await_progress(2 * PROGRESS, TIMEOUT);
    for fault in [
        kill_a_leader,
        kill_each,
        lose_the_bus,
        suspend_a_leader,
        kill_all,
    ] {
        fault(&mut cluster, &mut oracle);
        oracle.await_progress(PROGRESS, TIMEOUT);
    }
    oracle.mark("no fault, after all of them");
    oracle.await_progress(PROGRESS, TIMEOUT);
    println!(
        "faults and load took {:.1} s",
        started.elapsed().as_secs_f64()
    );
    let verdict = oracle.finish();
    let compared = cluster.await_equal_replicas(TIMEOUT);
    let took = started.elapsed().as_secs_f64();
    println!("{compared} replicas compared, all equal; {took:.1} s in all");
    for node in &cluster.nodes {
        let output = node.output();
        assert!(
            !output.contains("panicked"),
            "{}:\n{}",
            node.name,
            panic_of(&output)
        );
    }
    verdict.assert_holds();
}

fn kill_a_leader(cluster: &mut Cluster, oracle: &mut Oracle) {
    let busy = cluster.leader_of("Tally", "c0");
    oracle.mark(&format!(
        "kill -9 of {}, the leader of a busy shard",
        cluster.nodes[busy].name
    ));
    cluster.nodes[busy].kill();
    oracle.await_progress(PROGRESS, TIMEOUT);
    oracle.mark("its restart");
    cluster.nodes[busy].restart();
}

fn kill_each(cluster: &mut Cluster, oracle: &mut Oracle) {
    for node in &mut cluster.nodes {
        oracle.mark(&format!("kill -9 of {} and its restart at once", node.name));
        node.kill();
        node.restart();
        oracle.await_progress(PROGRESS, TIMEOUT);
    }
}

fn lose_the_bus(cluster: &mut Cluster, oracle: &mut Oracle) {
    oracle.mark(&format!("NATS killed, started again after {OUTAGE:?}"));
    cluster.bus().kill();
    std::thread::sleep(OUTAGE);
    cluster.bus().restart();
}

fn suspend_a_leader(cluster: &mut Cluster, oracle: &mut Oracle) {
    let paused = cluster.leader_of("Tally", "c1");
    oracle.mark(&format!(
        "{} is suspended for {PAUSE:?}",
        cluster.nodes[paused].name
    ));
    cluster.nodes[paused].pause();
    std::thread::sleep(PAUSE);
    cluster.nodes[paused].resume();
}

fn kill_all(cluster: &mut Cluster, oracle: &mut Oracle) {
    oracle.mark("all three killed and started again");
    for node in &mut cluster.nodes {
        node.kill();
    }
    for node in &mut cluster.nodes {
        node.start();
    }
    for node in &mut cluster.nodes {
        node.await_ready();
    }
}

/// Returns the part of a node's output that starts at its first panic message.
fn panic_of(output: &str) -> String {
    let lines: Vec<&str> = output.lines().collect();
    let start = lines
        .iter()
        .position(|line| line.contains("panicked"))
        .unwrap_or(0);
    lines[start..lines.len().min(start + 8)].join("\n")
}
