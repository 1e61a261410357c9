//! Tests that values larger than a bus message are replicated, retained, and sent to a replica that was down.

use crate::common::workers::{address, deploy, send};
use crate::common::{
    Machine, TIMEOUT, agree, await_leader, config, eventually, machines, read_shard, start_with,
    write, write_until_purged,
};
use cluster::engine::model::Do;
use cluster::record::TurnInput;
use cluster::store::StoreProvider;
use cluster::{Body, Outcome, query};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::ports::disk::Disk;
use cluster_raft::types::group_of;
use cluster_raft::{Config, Groups};
use transport::{Address, ShardId};
use transport_memory::MemoryNetwork;

const SHARD: ShardId = ShardId(0);

/// Purges the log early, so that a returning node needs a snapshot.
fn short_log(label: u64) -> Config {
    let mut config = config(label, Discovery::Expect(3), 1);
    config.log_limits.segment_bytes = 8 << 20;
    config.log_limits.write_bytes_max = 2 << 20;
    config.timing.snapshot_entries = 40;
    config.timing.keep_entries = 4;
    config.timing.keep_bytes = 0;
    config
}

fn usual(label: u64) -> Config {
    config(label, Discovery::Expect(3), 1)
}

/// Returns a message of about `bytes` bytes that adds one.
fn large(sequence: u64, bytes: usize) -> Body {
    let digit = char::from(b'a' + (sequence % 26) as u8);
    Do::body(&[Do::Key(digit.to_string().repeat(bytes)), Do::Add(1)])
}

async fn send_bytes(node: &Groups, sequence: u64, bytes: usize) {
    let command = send(
        node,
        sequence,
        address("Counter", 1),
        large(sequence, bytes),
    );
    let done = node.submit(SHARD, vec![command], TIMEOUT).await.unwrap();
    assert!(matches!(done[..], [Outcome::Accepted(_)]), "{done:?}");
}

/// Returns the bodies of the messages that an instance processed, from the local replica.
async fn processed(node: &Groups, shard: ShardId, of: &Address) -> Vec<Body> {
    let reader = read_shard(node, shard).await;
    let steps = query::history(&*reader, of, 0, 100).unwrap();
    let bodies = steps.into_iter().filter_map(|(_, step)| match step.input {
        TurnInput::Message { body, .. } => Some(body),
        _ => None,
    });
    bodies.collect()
}

fn files(machine: &Machine) -> usize {
    machine.payloads().list().unwrap().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_message_is_on_a_quorum_before_its_entry_and_outlives_its_leader() {
    let network = MemoryNetwork::default();
    let mut machines = machines(&network, 3);
    let mut nodes = start_with(&machines, usual).await;
    deploy(&nodes[0], 1).await;
    let logged = nodes[0].log_statistics().bytes;
    let leader = await_leader(&nodes, SHARD).await;
    let other = (leader + 1) % 3;
    send_bytes(&nodes[other], 1, 5 << 20).await;
    let kept = machines
        .iter()
        .filter(|machine| files(machine) == 1)
        .count();
    assert!(kept >= 2, "{kept} nodes keep the payload");
    let gone = nodes.remove(leader);
    machines[leader].crash(gone, 3);
    for node in &nodes {
        let bodies = processed(node, SHARD, &address("Counter", 1)).await;
        assert_eq!(bodies, [large(1, 5 << 20)]);
    }
    agree(&[&nodes[0], &nodes[1]]).await;
    let logged = nodes[0].log_statistics().bytes.saturating_sub(logged);
    assert!(logged < 256 << 10, "{logged} bytes went through the log");
    machines[leader].reconnect();
    let label = machines[leader].label.0;
    let back = machines[leader].start(usual(label)).await.unwrap();
    send_bytes(&back, 2, 6 << 20).await;
    agree(&[&nodes[0], &nodes[1], &back]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payload_is_sent_with_its_entry_and_fetched_if_lost() {
    let network = MemoryNetwork::default();
    let mut machines = machines(&network, 3);
    // Without flushes, entries are applied again after a crash.
    machines.iter_mut().for_each(Machine::never_flush);
    let mut nodes = start_with(&machines, usual).await;
    deploy(&nodes[0], 1).await;
    let late = nodes.iter().position(|node| !node.leads(SHARD)).unwrap();
    let label = machines[late].label.0;
    let absent = nodes.remove(late);
    machines[late].crash(absent, 5);
    send_bytes(&nodes[0], 1, 3 << 20).await;
    machines[late].reconnect();
    let back = machines[late].start(usual(label)).await.unwrap();
    agree(&[&nodes[0], &nodes[1], &back]).await;
    assert_eq!(files(&machines[late]), 1);
    assert_eq!(back.payload_statistics().fetched, 0);
    // While the third node is cut off, a write needs this node for its quorum, which forces it to flush its log. The
    // third must be a follower, because a new leader would resend the payload before this node has to fetch it.
    let others: Vec<usize> = (0..3).filter(|at| *at != late).collect();
    let follower = usize::from(nodes[0].leads(SHARD));
    let third = machines[others[follower]].label;
    network.cut(third);
    write(&nodes[1 - follower], 0, 0).await;
    network.heal(third);
    agree(&[&nodes[0], &nodes[1], &back]).await;
    // Delete the payload file, so that it is missing when the entry is applied again after the crash.
    machines[late].crash(back, 6);
    // A crash may keep some of the state that was not flushed.
    StoreProvider::remove(machines[late].stores(), group_of(SHARD)).unwrap();
    for name in machines[late].payloads().list().unwrap() {
        machines[late].payloads().remove(&name).unwrap();
    }
    machines[late].reconnect();
    let back = machines[late].start(usual(label)).await.unwrap();
    agree(&[&nodes[0], &nodes[1], &back]).await;
    assert_eq!(back.payload_statistics().fetched, 1);
    let bodies = processed(&back, SHARD, &address("Counter", 1)).await;
    assert_eq!(bodies, [large(1, 3 << 20)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn large_messages_pass_between_shards() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start_with(&machines, |label| config(label, Discovery::Expect(3), 4)).await;
    deploy(&nodes[0], 4).await;
    let shard_of = |key: u64| cluster::shard_of(&address("Counter", key), 4);
    let from = (1..).find(|key| shard_of(*key) == ShardId(0)).unwrap();
    let to = (1..).find(|key| shard_of(*key) == ShardId(3)).unwrap();
    let actions = vec![Do::Key("z".repeat(3 << 20)), Do::Add(1)];
    let sends = |_| Do::Send("Counter".to_owned(), Some(to.to_string()), actions.clone());
    // Send two messages at once, which together exceed the size of one batch between shards.
    let body = Do::body(&(0..2).map(sends).collect::<Vec<Do>>());
    let command = send(&nodes[0], 1, address("Counter", from), body);
    let sent = nodes[0].submit(ShardId(0), vec![command], TIMEOUT);
    let sent = sent.await.unwrap();
    assert!(matches!(sent[..], [Outcome::Accepted(_)]), "{sent:?}");
    let target = address("Counter", to);
    eventually("both arrive", || async {
        processed(&nodes[1], ShardId(3), &target).await.len() == 2
    })
    .await;
    let bodies = processed(&nodes[1], ShardId(3), &target).await;
    assert_eq!(bodies, [Do::body(&actions), Do::body(&actions)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_sends_all_pending_parcels() {
    let network = MemoryNetwork::default();
    let mut machine = Machine::new(&network, 1);
    let node = machine.start(config(1, Discovery::Alone, 2)).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, 2).await;
    let shard_of = |key: u64| cluster::shard_of(&address("Counter", key), 2);
    let from = (1..).find(|key| shard_of(*key) == ShardId(0)).unwrap();
    let to = (1..).find(|key| shard_of(*key) == ShardId(1)).unwrap();
    let actions = vec![Do::Key("z".repeat(400 << 10)), Do::Add(1)];
    let sends = |_| Do::Send("Counter".to_owned(), Some(to.to_string()), actions.clone());
    let body = Do::body(&(0..12).map(sends).collect::<Vec<Do>>());
    let command = send(&node, 1, address("Counter", from), body);
    let sent = node.submit(ShardId(0), vec![command], TIMEOUT);
    assert!(matches!(sent.await.unwrap()[..], [Outcome::Accepted(_)]));
    // Several batches are pending at the crash, and no later message will trigger their delivery.
    machine.crash(node, 1);
    machine.reconnect();
    let node = machine.start(config(1, Discovery::Alone, 2)).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    let target = address("Counter", to);
    eventually("all arrive", || async {
        processed(&node, ShardId(1), &target).await.len() == 12
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreferenced_payloads_are_removed() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let settings = |label: u64| {
        let mut config = short_log(label);
        config.payload_limits.grace_ms = 300;
        config.payload_limits.collect_interval_ms = 20;
        config
    };
    let nodes = start_with(&machines, settings).await;
    deploy(&nodes[0], 1).await;
    for sequence in 1..4 {
        send_bytes(&nodes[0], sequence, 1 << 20).await;
    }
    assert!(machines.iter().all(|machine| files(machine) >= 1));
    eventually("no file is left", || async {
        write(&nodes[0], 0, 7).await;
        machines.iter().all(|machine| files(machine) == 0)
    })
    .await;
    agree(&[&nodes[0], &nodes[1], &nodes[2]]).await;
    assert_eq!(nodes[0].payload_statistics().bytes, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_logged_if_the_payload_disk_is_full() {
    let network = MemoryNetwork::default();
    let machine = Machine::new(&network, 1);
    let alone = config(1, Discovery::Alone, 1);
    let node = machine.start(alone).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, 1).await;
    machine.payloads().set_capacity_bytes(63 << 20);
    let held = node.log_statistics().bytes;
    let command = send(&node, 1, address("Counter", 1), large(1, 5 << 20));
    let refused = node
        .submit(SHARD, vec![command], TIMEOUT)
        .await
        .unwrap_err();
    assert!(refused.to_string().starts_with("E-disk-full"), "{refused}");
    assert_eq!(files(&machine), 0);
    assert!(
        processed(&node, SHARD, &address("Counter", 1))
            .await
            .is_empty()
    );
    assert!(node.log_statistics().bytes < held + (64 << 10));
    machine.payloads().set_capacity_bytes(1 << 30);
    send_bytes(&node, 1, 5 << 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_with_values_larger_than_a_message_arrives() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let mut nodes = start_with(&machines, short_log).await;
    deploy(&nodes[0], 1).await;
    let late = nodes.iter().position(|node| !node.leads(SHARD)).unwrap();
    let absent = nodes.remove(late);
    absent.shutdown().await;
    drop(absent);
    for sequence in 1..4 {
        send_bytes(&nodes[0], sequence, 850 << 10).await;
    }
    write_until_purged(&nodes, 0).await;
    let label = machines[late].label.0;
    let back = machines[late].start(short_log(label)).await.unwrap();
    write(&back, 0, 1_000).await;
    agree(&[&nodes[0], &nodes[1], &back]).await;
    let received = machines[late].spool().counters().written_bytes;
    assert!(
        received > 3 * (850 << 10),
        "{received} bytes came in a snapshot"
    );
}
