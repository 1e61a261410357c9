//! Tests with skewed clocks: no timer fires early, leadership moves away, and time never stops.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use crate::common::workers::{address, count, deploy, send};
use crate::common::{
    Machine, TIMEOUT, await_leader, config_apart, eventually, read_shard, start_with, virtual_time,
};
use cluster::engine::model::Do;
use cluster::shard_of;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::ports::Clock;
use cluster_raft::{Config, Groups};
use tokio::time::Instant;
use transport::ShardId;
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 3;
const HOUR_MS: i64 = 3_600_000;

/// The system clock with an adjustable offset.
#[derive(Default)]
struct SetClock {
    ahead_ms: AtomicI64,
}

impl SetClock {
    fn set_ahead(&self, ms: i64) {
        self.ahead_ms.store(ms, Ordering::SeqCst);
    }
}

impl Clock for SetClock {
    fn unix_nanos(&self) -> u64 {
        let ahead = self.ahead_ms.load(Ordering::SeqCst) * 1_000_000;
        virtual_time::clock()
            .unix_nanos()
            .saturating_add_signed(ahead)
    }

    fn monotonic_nanos(&self) -> u64 {
        virtual_time::clock().monotonic_nanos()
    }
}

fn quick(label: u64, discovery: Discovery) -> Config {
    let mut config = config_apart(label, discovery, SHARDS);
    config.cluster_limits.report_ms = 100;
    config
}

/// Returns one worker in each shard.
fn workers() -> Vec<transport::Address> {
    let of_shard = |shard: u32| {
        let mut all = (0..).map(|key| address("Counter", key));
        all.find(|one| shard_of(one, SHARDS) == ShardId(shard))
            .unwrap()
    };
    (0..SHARDS).map(of_shard).collect()
}

/// Returns another worker in the same shard as `of`.
fn beside(of: &transport::Address, number: usize) -> transport::Address {
    let shard = shard_of(of, SHARDS);
    let mut all = (1_000..).map(|key| address("Counter", key));
    all.by_ref()
        .filter(|one| shard_of(one, SHARDS) == shard)
        .nth(number)
        .unwrap()
}

async fn delay(node: &Groups, sequence: u64, to: &transport::Address, ms: u64) {
    let body = Do::body(&[Do::Delay(ms, vec![Do::Add(1)])]);
    let command = send(node, sequence, to.clone(), body);
    let submitted = node.submit(shard_of(to, SHARDS), vec![command], TIMEOUT);
    submitted.await.unwrap();
}

async fn fired(node: &Groups, of: &transport::Address) -> bool {
    let reader = read_shard(node, shard_of(of, SHARDS)).await;
    count(&*reader, of) == 1
}

/// Waits for a timer of `ms` and asserts that it did not fire early.
async fn fires_in_time(node: &Groups, sequence: u64, to: &transport::Address, ms: u64) {
    let started_at = Instant::now();
    delay(node, sequence, to, ms).await;
    eventually("a timer fires", || fired(node, to)).await;
    // While the shard's clock is being corrected, it may run an eighth faster.
    let least = Duration::from_millis(ms) * 7 / 8;
    assert!(
        started_at.elapsed() >= least,
        "{ms} ms were over in {:?}",
        started_at.elapsed()
    );
}

async fn three(ahead_ms: [i64; 3]) -> (Vec<Groups>, Vec<Arc<SetClock>>, Vec<Machine>) {
    let network = MemoryNetwork::default();
    let clocks: Vec<Arc<SetClock>> = (0..3).map(|_| Arc::default()).collect();
    let machine = |at: usize| {
        let mut machine = Machine::new(&network, at as u64 + 1);
        clocks[at].set_ahead(ahead_ms[at]);
        machine.set_clock(Arc::clone(&clocks[at]) as Arc<dyn Clock>);
        machine
    };
    let machines: Vec<Machine> = (0..3).map(machine).collect();
    let nodes = start_with(&machines, |label| quick(label, Discovery::Expect(3))).await;
    deploy(&nodes[0], SHARDS).await;
    (nodes, clocks, machines)
}

fn leads(node: &Groups) -> usize {
    (0..SHARDS)
        .filter(|shard| node.leads(ShardId(*shard)))
        .count()
}

async fn has_wrong_clock(seen_by: &Groups, node: &Groups) -> bool {
    let status = seen_by.status().await;
    let found = status
        .nodes
        .iter()
        .find(|one| one.member.id.0 == node.local());
    found.is_some_and(|one| one.has_wrong_clock)
}

#[tokio::test(start_paused = true)]
async fn a_node_an_hour_ahead_fires_nothing_early_and_leads_nothing() {
    let (nodes, _clocks, _machines) = three([0, HOUR_MS, 0]).await;
    let workers = workers();
    for (at, worker) in workers.iter().enumerate() {
        delay(&nodes[0], 100 + at as u64, worker, 600_000).await;
    }
    eventually(
        "the node transfers its leaderships and reports its clock",
        || async { leads(&nodes[1]) == 0 && has_wrong_clock(&nodes[0], &nodes[1]).await },
    )
    .await;
    for (at, worker) in workers.iter().enumerate() {
        let other = beside(worker, at);
        fires_in_time(&nodes[2], 200 + at as u64, &other, 400).await;
    }
    // If the skewed node becomes the leader anyway, timers are unaffected and it steps down again.
    let shard = shard_of(&workers[0], SHARDS);
    let leader = &nodes[await_leader(&nodes, shard).await];
    // This may fail if leadership has already moved.
    let _ = leader.transfer(shard, nodes[1].local()).await;
    fires_in_time(&nodes[0], 300, &beside(&workers[0], 9), 400).await;
    eventually("the node steps down", || async { leads(&nodes[1]) == 0 }).await;
    for worker in &workers {
        assert!(
            !fired(&nodes[0], worker).await,
            "ten minutes were over early"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_leads_again_after_its_clock_is_corrected() {
    let (nodes, clocks, _machines) = three([0, 0, 0]).await;
    let workers = workers();
    let first = shard_of(&workers[0], SHARDS);
    let at = await_leader(&nodes, first).await;
    delay(&nodes[0], 100, &workers[0], 600_000).await;
    for step in [HOUR_MS, -HOUR_MS] {
        clocks[at].set_ahead(step);
        eventually("the node transfers its leaderships", || async {
            leads(&nodes[at]) == 0 && has_wrong_clock(&nodes[(at + 1) % 3], &nodes[at]).await
        })
        .await;
        let sequence = (1_000 + step / HOUR_MS) as u64;
        let number = (3 + step / HOUR_MS) as usize;
        fires_in_time(&nodes[0], sequence, &beside(&workers[0], number), 300).await;
        clocks[at].set_ahead(0);
        eventually("it leads again", || async {
            leads(&nodes[at]) > 0 && !has_wrong_clock(&nodes[(at + 1) % 3], &nodes[at]).await
        })
        .await;
    }
    assert!(
        !fired(&nodes[0], &workers[0]).await,
        "ten minutes were over early"
    );
}

#[tokio::test(start_paused = true)]
async fn timers_of_a_single_node_survive_a_clock_step_and_a_restart() {
    let network = MemoryNetwork::default();
    let clock = Arc::new(SetClock::default());
    let mut machine = Machine::new(&network, 1);
    machine.set_clock(Arc::clone(&clock) as Arc<dyn Clock>);
    let node = machine.start(quick(1, Discovery::Alone)).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, SHARDS).await;
    let worker = &workers()[0];
    delay(&node, 1, worker, 1_500).await;
    clock.set_ahead(-HOUR_MS);
    fires_in_time(&node, 2, &beside(worker, 1), 400).await;
    node.shutdown().await;
    drop(node);
    let node = machine.start(quick(1, Discovery::Alone)).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    fires_in_time(&node, 3, &beside(worker, 2), 400).await;
    eventually("the timer set before the clock step fires", || {
        fired(&node, worker)
    })
    .await;
    clock.set_ahead(HOUR_MS);
    let last = beside(worker, 3);
    delay(&node, 4, &last, 400).await;
    eventually("a timer fires", || fired(&node, &last)).await;
}

#[tokio::test(start_paused = true)]
async fn a_step_of_all_clocks_counts_only_once_an_operator_confirms_it() {
    let (mut nodes, clocks, mut machines) = three([0, 0, 0]).await;
    let worker = &workers()[0];
    delay(&nodes[0], 100, worker, 600_000).await;
    clocks.iter().for_each(|clock| clock.set_ahead(HOUR_MS));
    let has_problem = |node: &Groups| node.problems().iter().any(|it| it.kind == "clock");
    // Restarts, one at a time, do not confirm it either.
    for (label, machine) in (1..).zip(&mut machines) {
        machine.crash(nodes.remove(0), 1);
        machine.reconnect();
        nodes.push(
            machine
                .start(quick(label, Discovery::Expect(3)))
                .await
                .unwrap(),
        );
    }
    fires_in_time(&nodes[0], 101, &beside(worker, 0), 400).await;
    assert!(!fired(&nodes[0], worker).await && nodes.iter().all(has_problem));

    let confirmation = vec![cluster::SystemCommand::ConfirmClocks { after: 0 }];
    nodes[0]
        .propose_system(confirmation, TIMEOUT)
        .await
        .unwrap();
    eventually("the overdue timer fires", || fired(&nodes[0], worker)).await;
    eventually("the problem ends", || async {
        !nodes.iter().any(has_problem)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn two_nodes_that_restart_with_wrong_clocks_wait_for_the_running_one() {
    let (mut nodes, clocks, mut machines) = three([0, 0, 0]).await;
    let worker = &workers()[0];
    delay(&nodes[0], 100, worker, 600_000).await;
    let (running, restarted) = machines.split_first_mut().unwrap();
    for (machine, clock) in restarted.iter_mut().zip(&clocks[1..]) {
        machine.crash(nodes.remove(1), 1);
        clock.set_ahead(24 * HOUR_MS);
        machine.reconnect();
    }
    running.disconnect();
    let start =
        |label: u64| restarted[label as usize - 2].start(quick(label, Discovery::Expect(3)));
    let stall = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        running.reconnect();
    };
    let (second, third, ()) = tokio::join!(start(2), start(3), stall);
    let (second, _third) = (second.unwrap(), third.unwrap());
    fires_in_time(&second, 101, &beside(worker, 0), 400).await;
    assert!(!fired(&second, worker).await);
}

#[tokio::test(start_paused = true)]
async fn the_restart_of_a_single_node_does_not_confirm_a_step() {
    let network = MemoryNetwork::default();
    let clock = Arc::new(SetClock::default());
    let mut machine = Machine::new(&network, 1);
    machine.set_clock(Arc::clone(&clock) as Arc<dyn Clock>);
    let node = machine.start(quick(1, Discovery::Alone)).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, SHARDS).await;
    let worker = &workers()[0];
    delay(&node, 1, worker, 600_000).await;
    clock.set_ahead(365 * 24 * HOUR_MS);
    fires_in_time(&node, 2, &beside(worker, 0), 1_000).await;
    node.shutdown().await;
    drop(node);

    let node = machine.start(quick(1, Discovery::Alone)).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    fires_in_time(&node, 3, &beside(worker, 1), 400).await;
    assert!(!fired(&node, worker).await);
    assert!(node.problems().iter().any(|it| it.kind == "clock"));
}

/// Stops a cluster that has a timer of ten minutes, and moves its clocks ahead.
async fn stopped_for(days: i64) -> (Vec<Arc<SetClock>>, Vec<Machine>) {
    let (nodes, clocks, mut machines) = three([0, 0, 0]).await;
    delay(&nodes[0], 100, &workers()[0], 600_000).await;
    fires_in_time(&nodes[0], 101, &beside(&workers()[0], 0), 1_000).await;
    for (machine, node) in machines.iter_mut().zip(nodes) {
        machine.crash(node, 1);
        machine.reconnect();
    }
    clocks
        .iter()
        .for_each(|it| it.set_ahead(days * 24 * HOUR_MS));
    (clocks, machines)
}

fn downtimes(nodes: &[Groups]) -> Vec<String> {
    let problems = nodes.iter().flat_map(Groups::problems);
    let downtimes = problems.filter(|it| it.kind == "downtime");
    downtimes.map(|it| it.message).collect()
}

#[tokio::test(start_paused = true)]
async fn a_cluster_starts_by_itself_after_a_month_and_reports_the_downtime() {
    let (_clocks, mut machines) = stopped_for(31).await;
    let nodes = start_with(&machines, |label| quick(label, Discovery::Expect(3))).await;
    let worker = &workers()[0];
    eventually("the overdue timer fires", || fired(&nodes[0], worker)).await;
    assert!(downtimes(&nodes)[0].contains("31 days ahead"));

    // A later timer shows that the nodes have had time to store their start.
    fires_in_time(&nodes[0], 102, &beside(worker, 1), 1_000).await;
    for (machine, node) in machines.iter_mut().zip(nodes) {
        machine.crash(node, 1);
        machine.reconnect();
    }
    let nodes = start_with(&machines, |label| quick(label, Discovery::Expect(3))).await;
    await_downtime(&nodes, "31 days ahead").await;
}

async fn await_downtime(nodes: &[Groups], words: &str) {
    let is_reported = || async { downtimes(nodes).iter().any(|it| it.contains(words)) };
    eventually("the downtime is reported", is_reported).await;
}

#[tokio::test(start_paused = true)]
async fn nodes_that_do_not_know_their_last_run_start_after_a_year_and_report_it() {
    let (_clocks, machines) = stopped_for(365).await;
    for machine in &machines {
        machine.lose_identity_file("running");
    }
    let nodes = start_with(&machines, |label| quick(label, Discovery::Expect(3))).await;
    await_downtime(&nodes, "365 days ahead").await;
}

#[tokio::test(start_paused = true)]
async fn a_cluster_whose_clocks_are_a_year_ahead_starts_once_they_are_corrected() {
    let (clocks, machines) = stopped_for(365).await;
    let startup = cluster_raft::node::startup::Startup::default();
    let config = |label| Config {
        startup: if label == 1 {
            startup.clone()
        } else {
            Default::default()
        },
        ..quick(label, Discovery::Expect(3))
    };
    let correct = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert!(startup.waiting_for().contains("E-clock-wrong"));
        clocks.iter().for_each(|it| it.set_ahead(0));
    };
    let (nodes, ()) = tokio::join!(start_with(&machines, config), correct);
    let worker = &workers()[0];
    fires_in_time(&nodes[0], 102, &beside(worker, 1), 400).await;
    assert!(!fired(&nodes[0], worker).await && downtimes(&nodes).is_empty());
}

#[tokio::test(start_paused = true)]
async fn after_a_year_the_nodes_follow_a_majority_whose_limit_an_operator_has_raised() {
    let (_clocks, machines) = stopped_for(365).await;
    let config = |label| Config {
        downtime_max_days: if label == 1 { 45 } else { 400 },
        ..quick(label, Discovery::Expect(3))
    };
    let started = tokio::time::timeout(TIMEOUT, start_with(&machines, config));
    let nodes = started.await.expect("the first node starts");
    let worker = &workers()[0];
    eventually("the overdue timer fires", || fired(&nodes[0], worker)).await;
    assert!(downtimes(&nodes[..1]).is_empty() && !downtimes(&nodes).is_empty());
}
