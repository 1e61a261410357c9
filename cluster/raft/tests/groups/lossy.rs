//! Tests that messages between workers are applied exactly once on a lossy, slow network, even if a leader is lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::common::workers::{address, deploy, send};
use crate::common::{Machine, TIMEOUT, agree, await_leader, eventually, read_shard, start_all};
use cluster::engine::model::{Do, ModelRun};
use cluster::{Command, Outcome, query, shard_of};
use cluster_raft::Groups;
use futures::future::join_all;
use tokio::time::Instant;
use transport::ShardId;
use transport_memory::{LinkFaults, MemoryNetwork};

const SHARDS: u32 = 4;
const KEYS: u64 = 12;
const CLIENTS: u64 = 8;
const MESSAGES: u64 = 15;

/// Returns a message that increments a counter and a sink, which is usually in another shard.
fn request(node: &Groups, sequence: u64) -> (ShardId, Command) {
    let to = address("Counter", sequence % KEYS);
    let next = vec![Do::Add(1)];
    let sink = (sequence * 7 % KEYS).to_string();
    let list = [Do::Add(1), Do::Send("Sink".to_owned(), Some(sink), next)];
    let command = send(node, sequence, to.clone(), Do::body(&list));
    (shard_of(&to, SHARDS), command)
}

async fn client(node: Arc<Groups>, client: u64) {
    for number in 0..MESSAGES {
        let (shard, command) = request(&node, client * MESSAGES + number);
        let outcomes = node.submit(shard, vec![command], TIMEOUT).await.unwrap();
        assert!(
            matches!(outcomes.first(), Some(Outcome::Accepted(_))),
            "{outcomes:?}"
        );
    }
}

/// Returns the total count of the workers called `name`.
async fn total(node: &Groups, name: &str) -> i64 {
    let mut total = 0;
    for key in 0..KEYS {
        total += counted(node, name, key).await;
    }
    total
}

/// The source of a node's message sequence numbers.
struct Gateway {
    node: Arc<Groups>,
    sequence: AtomicU64,
    first_key: u64,
}

/// Sends each message to a new worker until `until`, and returns the keys of the acknowledged ones.
async fn send_while(gateway: Arc<Gateway>, until: Instant) -> Vec<u64> {
    let mut acknowledged = Vec::new();
    let node = &gateway.node;
    while Instant::now() < until {
        let sequence = gateway.sequence.fetch_add(1, Ordering::Relaxed);
        let key = gateway.first_key + sequence;
        let to = address("Counter", key);
        let next = vec![Do::Add(1)];
        let list = [
            Do::Add(1),
            Do::Send("Sink".to_owned(), Some(key.to_string()), next),
        ];
        let command = send(node, sequence, to.clone(), Do::body(&list));
        let timeout = Duration::from_millis(700);
        let sent = node.submit(shard_of(&to, SHARDS), vec![command], timeout);
        if let Ok(outcomes) = sent.await {
            assert!(matches!(outcomes[0], Outcome::Accepted(_)), "{outcomes:?}");
            acknowledged.push(key);
        }
    }
    acknowledged
}

/// Returns the count of one worker.
async fn counted(node: &Groups, name: &str, key: u64) -> i64 {
    let address = address(name, key);
    let reader = read_shard(node, shard_of(&address, SHARDS)).await;
    let view = query::instance(&*reader, &address).unwrap();
    let run = view
        .and_then(|view| view.snapshot)
        .and_then(|snapshot| ModelRun::read(&snapshot));
    run.map_or(0, |run| run.count)
}

#[tokio::test(start_paused = true)]
async fn acknowledged_messages_apply_once_if_half_are_dropped() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes: Vec<Arc<Groups>> = start_all(&machines, SHARDS)
        .await
        .into_iter()
        .map(Arc::new)
        .collect();
    deploy(&nodes[0], SHARDS).await;
    network.set_faults(Some(LinkFaults {
        seed: 7,
        lost_per_thousand: 500,
        delay_max: Duration::from_millis(3),
    }));
    let until = Instant::now() + Duration::from_secs(4);
    let gateways = nodes.iter().zip(0..).map(|(node, at)| Gateway {
        node: Arc::clone(node),
        sequence: AtomicU64::new(1),
        first_key: at * 1_000_000,
    });
    let gateways: Vec<Arc<Gateway>> = gateways.map(Arc::new).collect();
    let clients = (0..CLIENTS).map(|client| {
        let gateway = Arc::clone(&gateways[client as usize % 3]);
        tokio::spawn(send_while(gateway, until))
    });
    let done = join_all(clients.collect::<Vec<_>>()).await;
    network.set_faults(None);
    let acknowledged: Vec<u64> = done.into_iter().flat_map(Result::unwrap).collect();
    println!("{} acknowledged while half was lost", acknowledged.len());
    agree(&nodes.iter().map(|node| &**node).collect::<Vec<_>>()).await;
    eventually("every shard is led", || async { nodes[0].is_ready() }).await;
    for key in acknowledged {
        assert_eq!(counted(&nodes[0], "Counter", key).await, 1, "{key}");
        eventually("it has reached its sink", || async {
            let at_sink = counted(&nodes[1], "Sink", key).await;
            assert!(at_sink <= 1, "{key} came twice");
            at_sink == 1
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn every_message_is_applied_once_on_a_lossy_network() {
    let given = std::env::var("TROUPE_TEST_SEED");
    let seed = given.ok().and_then(|seed| seed.parse().ok()).unwrap_or(3);
    println!("seed {seed} (TROUPE_TEST_SEED)");
    let network = MemoryNetwork::default();
    let mut machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let mut nodes: Vec<Arc<Groups>> = start_all(&machines, SHARDS)
        .await
        .into_iter()
        .map(Arc::new)
        .collect();
    deploy(&nodes[0], SHARDS).await;
    network.set_faults(Some(LinkFaults {
        seed,
        lost_per_thousand: 20,
        delay_max: Duration::from_millis(3),
    }));
    let lost = await_leader(&nodes, ShardId(0)).await;
    let gateways: Vec<Arc<Groups>> = (0..3)
        .filter(|at| *at != lost)
        .map(|at| Arc::clone(&nodes[at]))
        .collect();
    let clients: Vec<_> = (0..CLIENTS)
        .map(|number| {
            let gateway = Arc::clone(&gateways[number as usize % gateways.len()]);
            tokio::spawn(client(gateway, number))
        })
        .collect();
    let gone = nodes.remove(lost);
    eventually("some messages are in", || async {
        total(&gone, "Counter").await > 20
    })
    .await;
    machines[lost].crash(Arc::into_inner(gone).unwrap(), seed);
    for done in join_all(clients).await {
        done.unwrap();
    }
    network.set_faults(None);
    let expected = (CLIENTS * MESSAGES) as i64;
    eventually("all messages arrived at the sinks", || async {
        total(&nodes[0], "Sink").await == expected
    })
    .await;
    assert_eq!(total(&nodes[1], "Counter").await, expected);
    agree(&[&nodes[0], &nodes[1]]).await;
    assert_eq!(total(&nodes[1], "Sink").await, expected);
}
