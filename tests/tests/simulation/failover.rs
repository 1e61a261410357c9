//! Tests that a new leader rebuilds backoff and delay timers from state alone.

use cluster::action::Action;
use cluster::command::SendRequest;
use cluster::query::{self, InstanceView};
use cluster::{Command, EntryStamp};
use serde_json::json;
use transport::{Address, Namespace};

use crate::simulation::NODES;
use crate::simulation::bus::ReplyTo;
use crate::simulation::client::{Transfer, header, home};
use crate::simulation::group::Group;
use crate::simulation::random::Random;
use crate::simulation::scripts;
use crate::simulation::world::{Bug, Workload, World};

struct Case {
    world: World,
    till: Address,
    leader: usize,
    now_ms: u64,
}

impl Case {
    fn new() -> Self {
        let till = Address::parse(Namespace::default(), "Till/a0").unwrap();
        let mut case = Self {
            world: World::new(1, Workload::Orders, Bug::None),
            till,
            leader: 0,
            now_ms: 0,
        };
        // Start after the timestamps of the entries that `World::new` appended.
        case.now_ms = case.world.now_ms + 10_000;
        case.settle();
        case
    }

    fn group(&mut self) -> &mut Group {
        &mut self.world.groups[home(&self.till) as usize]
    }

    fn stamp(&self) -> EntryStamp {
        EntryStamp {
            time_ms: self.now_ms,
            entropy: [7; 16],
        }
    }

    /// Commits the leader's whole log and applies it on every running node.
    fn settle(&mut self) {
        let leader = self.leader;
        let group = self.group();
        for _ in 0..2 {
            (0..NODES).for_each(|node| group.replicate(leader, node, 100));
            (0..NODES).for_each(|node| group.flush(node));
            group.commit(leader);
        }
        for replica in group.replicas.iter_mut().filter(|one| one.is_alive()) {
            while replica.apply_next().is_some() {}
        }
    }

    fn propose(&mut self, command: Command) {
        let (leader, stamp) = (self.leader, self.stamp());
        let group = self.group();
        group.append(leader, stamp, vec![command], vec![ReplyTo::None]);
        self.settle();
    }

    /// Sends a message that makes the `Till` worker wait `delay_ms`, then fail if the time is before `until_ms`.
    fn send(&mut self, tag: &str, delay_ms: u64, until_ms: u64) {
        let message = json!({
            "to": "a0", "tag": tag, "amount": 1, "rest": delay_ms, "bare": false, "pay": null, "until": until_ms,
        });
        let transfer = Transfer {
            tag: tag.to_owned(),
            to: self.till.clone(),
            body: scripts::message(&message),
            with_key: false,
        };
        let gateway = header(&mut self.world.gateways[2], 2, &transfer, self.now_ms);
        self.propose(Command::Send(SendRequest {
            gateway,
            to: transfer.to,
            from: None,
            body: transfer.body,
        }));
    }

    /// Crashes the leader and elects node `next`. Returns the due time of the timer that the new leader rebuilds.
    fn fail_over(&mut self, next: usize) -> u64 {
        let (lost, stamp) = (self.leader, self.stamp());
        let group = self.group();
        group.replicas[lost].crash(&mut Random::new(3), false);
        let reaches: Vec<bool> = (0..NODES).map(|node| node != lost).collect();
        assert!(group.elect(next, &reaches, stamp), "two of three are up");
        self.leader = next;
        self.settle();
        let shard = self.group().replicas[next].shard.as_ref().unwrap();
        let pending_actions = shard.rebuild_actions().unwrap();
        let timer = pending_actions.iter().find_map(|action| match action {
            Action::Timer { at_ms } => Some(*at_ms),
            _ => None,
        });
        timer.expect("the new leader knows of the timer")
    }

    fn view(&mut self) -> (InstanceView, i64) {
        let (till, leader) = (self.till.clone(), self.leader);
        let shard = self.group().replicas[leader].shard.as_ref().unwrap();
        let view = query::instance(shard.store(), &till).unwrap().unwrap();
        let count = scripts::count(shard.store(), &view);
        (view, count)
    }
}

#[test]
fn a_backoff_survives_a_failover() {
    let mut case = Case::new();
    case.send("first", 0, 0);
    case.send("failing", 5, case.now_ms + 10);
    case.now_ms += 5;
    case.propose(Command::TimerFired);
    let (view, count) = case.view();
    assert!(
        view.backoff_until_ms.is_some(),
        "expected a backoff: {view:?}"
    );
    assert_eq!(count, 2);
    let due_ms = case.fail_over(1);
    assert_eq!(Some(due_ms), view.backoff_until_ms);
    case.send("waiting", 0, 0);
    assert_eq!(case.view().0.mailbox, 1, "the backoff continues");
    case.now_ms = due_ms;
    case.propose(Command::TimerFired);
    let (view, count) = case.view();
    assert_eq!((view.mailbox, view.backoff_until_ms), (0, None));
    assert_eq!(count, 3, "the state from before the failure is kept");
}

#[test]
fn a_delay_survives_a_failover() {
    let mut case = Case::new();
    case.send("pausing", 300, 0);
    case.send("waiting", 0, 0);
    assert_eq!(case.view().0.mailbox, 1, "it pauses");
    let due_ms = case.fail_over(2);
    assert_eq!(due_ms, case.now_ms + 300);
    case.propose(Command::TimerFired);
    assert_eq!(
        case.view().0.mailbox,
        1,
        "a timer that fires early does nothing"
    );
    case.now_ms = due_ms;
    case.propose(Command::TimerFired);
    let (view, count) = case.view();
    assert_eq!((view.mailbox, count), (0, 2));
}
