//! Tests of backups under cross-shard traffic. A restored cluster has a new id, contains every acknowledged message
//! once, and accepts more.

use crate::common::work::{SHARDS, Work};
use crate::common::workers::{address, deploy, send};
use crate::common::{
    Machine, TIMEOUT, config, config_apart, eventually, read_shard, start_all, start_with,
};
use cluster::engine::model::Do;
use cluster::record::TurnInput;
use cluster::{Body, Command, Entry, EntryStamp, Outcome, query, shard_of};
use cluster_raft::Groups;
use cluster_raft::backup::format::{Reader, VERSION_OF_SHARDS, frame, preamble};
use cluster_raft::backup::{Backup, NewCluster, Record, Restored, restore};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::types::NodeInfo;
use transport::{Address, ShardId};
use transport_memory::MemoryNetwork;

/// Starts nodes with one replica per shard, so that most shards are read from another node.
async fn spread(machines: &[Machine]) -> Vec<Groups> {
    start_with(machines, |label| {
        let mut config = config_apart(label, Discovery::Expect(3), SHARDS);
        config.founding.settings.replicas = 1;
        config
    })
    .await
}

pub(crate) async fn read(node: &Groups) -> Vec<u8> {
    read_to_end(&mut node.begin_backup("test").await.unwrap()).await
}

async fn read_to_end(backup: &mut Backup) -> Vec<u8> {
    let mut file = Vec::new();
    while let Some(bytes) = backup.read().await.unwrap() {
        file.extend_from_slice(&bytes);
    }
    file
}

/// Returns the offset of each group's section.
fn section_offsets(file: &[u8]) -> Vec<u64> {
    let mut reader = Reader::new(file).unwrap();
    let mut offsets = Vec::new();
    while let Some(record) = reader.read().unwrap() {
        if matches!(record, Record::Header(_) | Record::GroupEnd { .. }) {
            offsets.push(reader.offset());
        }
    }
    // Only the end record follows the last group.
    offsets.pop();
    offsets
}

async fn restore_onto(machine: &Machine, file: &[u8]) -> Restored {
    restore_into(machine, file, None).await
}

pub(crate) async fn restore_into(machine: &Machine, file: &[u8], groups: Option<u32>) -> Restored {
    let settings = config(machine.label.0, Discovery::Alone, SHARDS);
    let new = NewCluster {
        name: None,
        groups,
        is_paused: false,
        erasures: Vec::new(),
        info: NodeInfo::default(),
        log_limits: settings.log_limits,
    };
    restore(file, new, machine.restore_ports(), |_| {})
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_resumes_at_any_offset_with_the_same_bytes() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = spread(&machines).await;
    deploy(&nodes[0], SHARDS).await;
    let mut work = Work::new();
    work.send_many(&nodes[1], 500).await;
    let mut first = nodes[0].begin_backup("test").await.unwrap();
    let cut = first.head().cut;
    let file = read_to_end(&mut first).await;
    let beginnings = section_offsets(&file);
    assert_eq!(beginnings.len(), SHARDS as usize + 1);
    work.send_many(&nodes[1], 500).await;
    let inside = beginnings.iter().map(|at| at + 5);
    let offsets: Vec<u64> = inside.chain(beginnings.iter().copied()).collect();
    for at in offsets.iter().rev() {
        let mut again = nodes[0].resume_backup(cut, *at).unwrap();
        let half = again.read().await.unwrap().unwrap();
        assert!(file[*at as usize..].starts_with(&half));
        drop(again);
        let mut again = nodes[0].resume_backup(cut, *at).unwrap();
        assert_eq!(
            read_to_end(&mut again).await,
            file[*at as usize..],
            "at {at}"
        );
    }
    let gone = |cut, at| nodes[0].resume_backup(cut, at).is_err();
    let beyond = nodes[0].resume_backup(cut, file.len() as u64 + 1);
    assert!(beyond.unwrap().read().await.is_err());
    assert!(gone(cut, beginnings[0] - 1) && gone(cut + 1, beginnings[1]));
    assert!(nodes[1].resume_backup(cut, beginnings[1]).is_err());
    assert!(!nodes[1].release_backup(cut) && nodes[0].release_backup(cut));
    assert!(gone(cut, beginnings[1]) && !nodes[0].release_backup(cut));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_contains_every_acknowledged_message_once() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = spread(&machines).await;
    assert!((0..SHARDS).any(|shard| !nodes[0].holds(ShardId(shard))));
    deploy(&nodes[0], SHARDS).await;
    let mut work = Work::new();
    work.send_many(&nodes[1], 100).await;
    let before = work.sent.clone();
    let (file, ()) = tokio::join!(read(&nodes[0]), work.send_many(&nodes[1], 2_000));

    let machine = Machine::new(&MemoryNetwork::default(), 9);
    let restored = restore_onto(&machine, &file).await;
    assert_ne!(Some(restored.cluster), nodes[0].cluster());
    assert_eq!(restored.from.head.cluster, nodes[0].cluster().unwrap());
    let started = machine.start(config(9, Discovery::Alone, SHARDS)).await;
    let node = started.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    assert_eq!(node.cluster(), Some(restored.cluster));
    eventually("all earlier messages are restored", || async {
        let Some((counted, forwarded)) = work.both(&node).await else {
            return false;
        };
        let over = counted
            .iter()
            .zip(&forwarded)
            .any(|(got, forwarded)| got > forwarded);
        assert!(!over, "more than was sent: {counted:?} of {forwarded:?}");
        counted == forwarded
            && forwarded
                .iter()
                .zip(&before)
                .all(|(forwarded, sent)| forwarded >= sent)
    })
    .await;
    eventually("the node to be known by its name", || async {
        let system = node.system().borrow().clone();
        let mut members = system.members.values();
        members.len() == 1 && members.all(|member| member.name == "node-9")
    })
    .await;

    // A restored cluster can itself be backed up and restored.
    let mut more = Work::new();
    let counted = work.counted(&node).await;
    more.send_many(&node, 50).await;
    let file = read(&node).await;
    let again = Machine::new(&MemoryNetwork::default(), 10);
    restore_onto(&again, &file).await;
    let started = again.start(config(10, Discovery::Alone, SHARDS)).await;
    let last = started.unwrap();
    assert!(last.wait_ready(TIMEOUT).await);
    let expected: Vec<i64> = counted.iter().zip(&more.sent).map(|(a, b)| a + b).collect();
    eventually("the messages of both rounds are restored", || async {
        let both = more.both(&last).await;
        both == Some((expected.clone(), expected.clone()))
    })
    .await;
}

/// Returns two shards, an instance in the first, and a message that makes it send to the second.
fn pair() -> (ShardId, ShardId, Address, Body) {
    let mut pairs = (0..).map(|at| (address("Counter", at), address("Sink", at + 1)));
    let apart = |(from, to): &(Address, Address)| shard_of(from, SHARDS) != shard_of(to, SHARDS);
    let (from, to) = pairs.find(apart).unwrap();
    let key = to.key().unwrap().to_owned();
    let submit = Do::Send("Sink".into(), Some(key), vec![Do::Add(1)]);
    let shards = (shard_of(&from, SHARDS), shard_of(&to, SHARDS));
    (shards.0, shards.1, from, Do::body(&[submit]))
}

async fn last_cut(node: &Groups, shard: ShardId) -> u64 {
    let reader = read_shard(node, shard).await;
    query::last_cut(&*reader).unwrap()
}

/// Returns how many messages shard `from` has sent to shard `to`, and how many were acknowledged.
async fn channel(node: &Groups, from: ShardId, to: ShardId) -> (u64, u64) {
    let reader = read_shard(node, from).await;
    let heads = query::channels(&*reader).unwrap();
    let head = heads.iter().find(|head| head.target == to);
    head.map_or((0, 0), |head| (head.next - 1, head.acked))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_goes_with_parcels_and_with_acknowledgements() {
    let machine = Machine::new(&MemoryNetwork::default(), 1);
    let started = machine
        .start(config_apart(1, Discovery::Alone, SHARDS))
        .await;
    let node = started.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, SHARDS).await;
    let (from, to, counter, body) = pair();
    let cut = |shard: ShardId, number: u64| node.submit(shard, vec![Command::Cut(number)], TIMEOUT);
    let submit = |sequence: u64| {
        let command = send(&node, sequence, counter.clone(), body.clone());
        node.submit(from, vec![command], TIMEOUT)
    };
    let acknowledged = |parcels: u64| {
        let node = &node;
        eventually("parcels to be acknowledged", move || async move {
            channel(node, from, to).await == (parcels, parcels)
        })
    };

    submit(1).await.unwrap();
    acknowledged(1).await;
    cut(from, 7).await.unwrap();
    assert_eq!(
        last_cut(&node, to).await,
        0,
        "nothing was sent since the cut"
    );
    submit(2).await.unwrap();
    acknowledged(2).await;
    assert_eq!(last_cut(&node, to).await, 7, "a parcel brought it");

    cut(to, 9).await.unwrap();
    assert_eq!(
        last_cut(&node, from).await,
        7,
        "nothing was sent since the cut"
    );
    submit(3).await.unwrap();
    acknowledged(3).await;
    assert_eq!(
        last_cut(&node, from).await,
        9,
        "an acknowledgement brought it"
    );
    let earlier = cut(to, 8).await.unwrap();
    assert_eq!(earlier, [Outcome::Cut(9)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_includes_external_payloads() {
    let machine = Machine::new(&MemoryNetwork::default(), 1);
    let started = machine.start(config(1, Discovery::Alone, SHARDS)).await;
    let node = started.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    deploy(&node, SHARDS).await;
    let counter = address("Counter", 1);
    let shard = shard_of(&counter, SHARDS);
    let large = Do::body(&[Do::Key("a".repeat(300_000)), Do::Add(1)]);
    let submit = async |sequence| {
        let command = send(&node, sequence, counter.clone(), large.clone());
        let done = node.submit(shard, vec![command], TIMEOUT).await.unwrap();
        assert!(matches!(done[..], [Outcome::Accepted(_)]), "{done:?}");
    };
    submit(1).await;
    assert!(
        node.payload_statistics().count > 0,
        "there is no external payload"
    );
    // Some of these messages are in the backup as log entries instead of as state.
    let more = async {
        for sequence in 2..30 {
            submit(sequence).await;
        }
    };
    let (file, ()) = tokio::join!(read(&node), more);

    let other = Machine::new(&MemoryNetwork::default(), 9);
    restore_onto(&other, &file).await;
    let started = other.start(config(9, Discovery::Alone, SHARDS)).await;
    let restored = started.unwrap();
    assert!(restored.wait_ready(TIMEOUT).await);
    eventually("the large message is processed", || async {
        let Ok(reader) = restored.read(shard, true).await else {
            return false;
        };
        let steps = query::history(&*reader, &counter, 0, 100).unwrap();
        let is_it =
            |input: &TurnInput| matches!(input, TurnInput::Message { body, .. } if *body == large);
        steps.iter().any(|(_, step)| is_it(&step.input))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_backup_asks_every_member_whether_it_can_read_one() {
    let network = MemoryNetwork::default();
    let mut machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let mut nodes = start_all(&machines, SHARDS).await;

    // A version without backup support does not respond, just like a stopped node.
    machines[2].crash(nodes.pop().unwrap(), 1);
    let refused = nodes[0].begin_backup("test").await.map(drop).unwrap_err();
    let message = refused.to_string();
    assert!(
        message.contains("node-3") && message.contains("older"),
        "{message}"
    );
    for shard in (0..SHARDS).map(ShardId) {
        assert_eq!(last_cut(&nodes[0], shard).await, 0, "nothing was written");
    }

    machines[2].reconnect();
    let settings = config(3, Discovery::Expect(3), SHARDS);
    let third = machines[2].start(settings).await.unwrap();
    assert!(third.wait_ready(TIMEOUT).await);
    nodes[0].begin_backup("test").await.unwrap();

    // All members have now applied a backup marker, so the version check is skipped.
    machines[2].crash(third, 2);
    nodes[0].begin_backup("test").await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_a_replica_without_state_is_restored() {
    let machine = Machine::new(&MemoryNetwork::default(), 1);
    let node = machine
        .start(config_apart(1, Discovery::Alone, SHARDS))
        .await
        .unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    let taken = read(&node).await;
    // Replace the section of each shard by one that starts from an empty state.
    let mut file = preamble(VERSION_OF_SHARDS).to_vec();
    let (mut reader, mut cut, mut is_shard) = (Reader::new(&taken[..]).unwrap(), 0, false);
    while let Some(record) = reader.read().unwrap() {
        let records = match record {
            Record::Header(ref head) => {
                cut = head.cut;
                vec![record]
            }
            Record::Group {
                group, incarnation, ..
            } if group > 0 => {
                is_shard = true;
                let stamp = EntryStamp {
                    time_ms: 1,
                    entropy: [0; 16],
                };
                let entry = Entry {
                    stamp,
                    commands: vec![Command::Cut(cut)],
                };
                vec![
                    Record::Group {
                        group,
                        incarnation,
                        unit: 0,
                    },
                    Record::Entries(vec![(3, entry.encode().unwrap())]),
                    Record::GroupEnd {
                        pairs: 0,
                        entries: 1,
                    },
                ]
            }
            Record::End { .. } => vec![Record::End {
                hash: *blake3::hash(&file).as_bytes(),
            }],
            _ if is_shard => Vec::new(),
            _ => vec![record],
        };
        file.extend(records.iter().flat_map(frame));
    }
    let machine = Machine::new(&MemoryNetwork::default(), 2);
    restore_onto(&machine, &file).await;
    let node = machine
        .start(config(2, Discovery::Alone, SHARDS))
        .await
        .unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
}
