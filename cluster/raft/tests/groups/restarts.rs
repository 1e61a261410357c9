//! Tests that a restarted follower does not vote until its previous leader's lease has certainly expired.

use std::time::Duration;

use crate::common::{Machine, config, start_all, write};
use cluster::store::GroupId;
use cluster_raft::heartbeat::{Heartbeat, Report, SystemReport};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::replication::messages::{ReplicaAddress, Request, Response, WireVoteRequest};
use cluster_raft::rpc::encoding;
use cluster_raft::types::{Config, LeaderId, LogId, NodeInfo, ReplicaId, Vote};
use openraft::raft::VoteRequest;
use transport::{Bus, ClusterId, ClusterName, Headers, Incarnation, NodeId, RaftChannel, Subjects};
use transport_memory::MemoryNetwork;

/// Longer than this test takes.
const LONG: Duration = Duration::from_secs(3_600);

fn report_of(node: u64) -> Report {
    Report {
        node,
        info: NodeInfo::default(),
        cluster: ClusterId([9; 16]),
        incarnation: 1,
        process: 1,
        serving: false,
        full: false,
        system: SystemReport {
            incarnation: Incarnation(1),
            term: 0,
            leads: false,
            applied: 0,
        },
        shards: Vec::new(),
        fenced: Vec::new(),
        clock: 0,
        wrong_clock: false,
    }
}

/// Sends a node a pre-vote request for the system group from a candidate with a longer log than any.
pub(crate) async fn would_vote(network: &MemoryNetwork, node: u64) -> bool {
    let bus = network.bus(NodeId(99));
    let subjects = Subjects::new(&ClusterName::new("test").unwrap());
    let term = 1_000;
    let node_id = ReplicaId::from(99);
    let last = LogId::new(LeaderId { term, node_id }, 1_000_000);
    let vote = VoteRequest::<Config>::new(Vote::new(term, node_id), Some(last));
    let request = Request::PreVote(WireVoteRequest::new(&vote));
    let system = ReplicaAddress::new(GroupId(0), Incarnation(1));
    let payload = encoding::encode(&vec![(system, request)]);
    let mut is_open = false;
    loop {
        // A node votes only for one whose report it has seen.
        let report = encoding::encode(&Heartbeat::Report(report_of(99)));
        bus.publish(subjects.hello(), Headers::default(), report)
            .await
            .unwrap();
        tokio::time::sleep(Duration::from_millis(5)).await;
        let subject = subjects.raft(NodeId(node), RaftChannel::Vote);
        let headers = Headers::default();
        let response = bus.request(subject, headers, payload.clone(), Duration::from_secs(1));
        if let Ok(response) = response.await
            && let Some(Response::Vote(vote)) = encoding::decode::<Vec<Response>>(&response.payload)
                .unwrap()
                .pop()
        {
            // The first response may precede the report that the node has received.
            if std::mem::replace(&mut is_open, true) {
                return vote.into_response::<Config>().vote_granted;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_follower_honours_the_lease() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = start_all(&machines, 1).await;
    write(&nodes[0], 0, 1).await;
    let ids: Vec<u64> = nodes.iter().map(cluster_raft::Groups::local).collect();
    for node in &nodes {
        node.shutdown().await;
    }
    drop(nodes);
    let mut refused = 0;
    for (at, node) in ids.into_iter().enumerate() {
        for (lease_guard, label_base) in [(LONG, 10), (Duration::ZERO, 20)] {
            let alone = machines[at].copy(label_base + at as u64);
            let mut config = config(at as u64 + 1, Discovery::Expect(3), 1);
            config.timing.lease_guard = lease_guard;
            let votes = tokio::select! {
                started = alone.start(config) => panic!("it has no quorum: {}", started.is_ok()),
                votes = would_vote(&network, node) => votes,
            };
            // Disconnect the tasks that remain of this node.
            network.cut(alone.label);
            assert!(
                votes || lease_guard > Duration::ZERO,
                "nothing holds it back"
            );
            refused += u32::from(!votes);
        }
    }
    assert!(refused > 0, "a follower votes while a lease may run");
}
