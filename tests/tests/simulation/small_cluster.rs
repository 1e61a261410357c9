//! The cluster for the scenarios of accepted work, which is cheap enough for thousands of seeds.
//!
//! Its time jumps from event to event, and a replica applies its log only once it leads. Leaders crash before and after
//! a commit, which loses their responses and the unflushed part of their state.

use bytes::Bytes;
use cluster::action::ChannelBatch;
use cluster::dispatch::{Clearance, Dispatch, RequestEvent, ServiceError, ServiceReport};
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{Pair, StoreProvider};
use cluster::{Command, Entry, EntryStamp, Outcome, Shard, ShardIdentity, codes};
use serde_json::{Value, json};
use transport::{Incarnation, ShardId};

use crate::accepted_work::{Acknowledged, Cluster, Observation, Receiver};
use crate::simulation::driver::{self, Driver};
use crate::simulation::group::{Group, Logged, group_id};
use crate::simulation::random::Random;
use crate::simulation::{CLUSTER, NODES, scripts};

const START_MS: u64 = 1_000_000;
/// Longer than any chain of requests and backoffs.
const SETTLE_MS: u64 = 120_000;
const RESPONSE_MS_MAX: u64 = 60;

/// A shard after its deploy, from which many seeds start.
pub(crate) struct Template {
    identity: ShardIdentity,
    pairs: Vec<Pair>,
}

impl Template {
    pub(crate) fn new(shard: ShardId, shard_count: u32, commands: Vec<Command>) -> Self {
        let identity = ShardIdentity {
            cluster: CLUSTER,
            shard,
            incarnation: Incarnation(1),
            shard_count,
        };
        let stores = MemoryStores::new(FlushMode::OnDemand);
        let store = stores.open(group_id(&identity)).unwrap();
        let mut state = Shard::open_with(identity, store, scripts::engine()).unwrap();
        let stamp = EntryStamp {
            time_ms: START_MS,
            entropy: [1; 16],
        };
        for outcome in state.apply(1, &Entry { stamp, commands }).unwrap().outcomes {
            assert_eq!(outcome, Outcome::Done);
        }
        state.store_mut().commit(1).unwrap();
        let pairs = state.store().scan(&[], None, usize::MAX).unwrap();
        Self { identity, pairs }
    }
}

/// The replicas of one shard, with the volatile state of their leader.
struct Partition {
    group: Group,
    stores: Vec<MemoryStores>,
    leader: usize,
    driver: Driver,
    /// The responses on their way to the leader, with their times of arrival.
    responses: Vec<(u64, Command)>,
}

impl Partition {
    fn new(template: &Template) -> Self {
        let identity = template.identity;
        let mut group = Group::new(identity, NODES);
        let mut stores = Vec::new();
        for replica in &mut group.replicas {
            let node = MemoryStores::new(FlushMode::OnDemand);
            let mut pairs = template.pairs.iter().cloned().map(Ok);
            node.open(group_id(&identity))
                .unwrap()
                .replace(1, &mut pairs)
                .unwrap();
            // It stands for the deploy, which no replica applies again.
            replica.log.push(Logged {
                term: 0,
                entry: Bytes::new(),
            });
            replica.flushed = 1;
            replica.start(identity, &node);
            stores.push(node);
        }
        Self {
            group,
            stores,
            leader: 0,
            driver: Driver::default(),
            responses: Vec::new(),
        }
    }

    fn state(&self) -> &Shard {
        self.group.replicas[self.leader].shard.as_ref().unwrap()
    }

    fn replicate_to(&mut self, node: usize) {
        self.group.replicate(self.leader, node, usize::MAX);
        self.group.flush(node);
    }

    /// Commits and applies the leader's log. Returns the outcomes of its last entry.
    fn commit(&mut self) -> Vec<Outcome> {
        (0..NODES).for_each(|node| self.replicate_to(node));
        self.group.commit(self.leader);
        let mut outcomes = Vec::new();
        while let Some((_, _, applied)) = self.group.replicas[self.leader].apply_next() {
            self.driver.take(applied.actions);
            outcomes = applied.outcomes;
        }
        outcomes
    }

    fn crash_leader(&mut self, random: &mut Random) {
        let identity = self.group.identity;
        let replica = &mut self.group.replicas[self.leader];
        replica.crash(random, false);
        self.stores[self.leader].crash(random.next());
        replica.start(identity, &self.stores[self.leader]);
        self.responses.clear();
    }

    fn elect(&mut self, random: &mut Random, stamp: EntryStamp) {
        self.leader = random.below(NODES as u64) as usize;
        while !self.group.elect(self.leader, &[true; NODES], stamp) {
            self.leader = (self.leader + 1) % NODES;
        }
        self.commit();
        let actions = self.state().rebuild_actions().unwrap();
        self.driver = Driver::default();
        self.driver.take(actions);
    }

    /// Returns when the leader has something to do.
    fn due_ms(&self, now_ms: u64) -> Option<u64> {
        let driver = &self.driver;
        if driver.continues || !driver.calls.is_empty() || !driver.batches.is_empty() {
            return Some(now_ms);
        }
        let arrivals = self.responses.iter().map(|(at_ms, _)| *at_ms);
        arrivals.chain(driver.timer_ms).min()
    }
}

pub(crate) struct SmallCluster {
    random: Random,
    now_ms: u64,
    partitions: Vec<Partition>,
    receiver: Receiver,
    /// The share of entries during which their leader crashes.
    crash_percent: u64,
    pub(crate) crashes: u64,
}

impl SmallCluster {
    pub(crate) fn new(mut random: Random, templates: &[Template], receiver: Receiver) -> Self {
        let mut cluster = Self {
            crash_percent: random.pick(&[2, 5, 12]),
            random,
            now_ms: START_MS,
            partitions: templates.iter().map(Partition::new).collect(),
            receiver,
            crashes: 0,
        };
        for shard in 0..templates.len() {
            let stamp = cluster.stamp();
            cluster.partitions[shard].elect(&mut cluster.random, stamp);
            if cluster.random.percent(25) {
                // Commands now leave jobs for later entries, which other commands can overtake.
                cluster.submit(ShardId(shard as u32), &Command::Share(100));
            }
        }
        cluster
    }

    fn stamp(&mut self) -> EntryStamp {
        self.now_ms += 1 + self.random.below(4);
        EntryStamp {
            time_ms: self.now_ms,
            entropy: self.random.bytes(),
        }
    }

    /// Returns the outcome of the last command. After a crash there is none, but the entry may have been committed.
    fn propose(&mut self, shard: usize, commands: Vec<Command>) -> Option<Outcome> {
        let stamp = self.stamp();
        let partition = &mut self.partitions[shard];
        partition
            .group
            .append(partition.leader, stamp, commands, Vec::new());
        if !self.random.percent(self.crash_percent) {
            return partition.commit().pop();
        }
        for node in 0..NODES {
            if self.random.percent(40) {
                partition.replicate_to(node);
            }
        }
        partition.crash_leader(&mut self.random);
        partition.elect(&mut self.random, stamp);
        self.crashes += 1;
        None
    }

    /// Lets a leader send its requests and parcels, and propose the commands that are due.
    fn lead(&mut self, shard: usize) {
        for call in std::mem::take(&mut self.partitions[shard].driver.calls) {
            let report = ServiceReport {
                request: call.stamp.id,
                event: self.send(&call),
            };
            self.respond(shard, Command::ServiceReport(report));
        }
        for batch in std::mem::take(&mut self.partitions[shard].driver.batches) {
            self.deliver(shard, batch);
        }
        let now_ms = self.now_ms;
        let partition = &mut self.partitions[shard];
        let mut commands = partition.driver.due(now_ms);
        let arrived = partition
            .responses
            .extract_if(.., |(at_ms, _)| *at_ms <= now_ms);
        commands.extend(arrived.map(|(_, command)| command));
        if !commands.is_empty() {
            self.propose(shard, commands.into_iter().map(Command::sliced).collect());
        }
    }

    fn respond(&mut self, shard: usize, command: Command) {
        let at_ms = self.now_ms + self.random.below(RESPONSE_MS_MAX);
        self.partitions[shard].responses.push((at_ms, command));
    }

    fn deliver(&mut self, source: usize, batch: ChannelBatch) {
        let target = batch.target;
        let outcome = self.submit(
            target,
            &driver::deliver(source as u32, Incarnation(1), batch),
        );
        let (next, _) = cluster::cut::expected(&[outcome]).unwrap();
        self.respond(source, driver::acked(target.0, Incarnation(1), next));
    }

    fn send(&self, call: &Dispatch) -> RequestEvent {
        // This leader returns no requests, so the shard withholds only those that are overdue.
        if matches!(call.clearance, Clearance::Withheld(_)) {
            return RequestEvent::NoResponse {
                attempt: call.attempt,
                reason: "overdue".to_owned(),
            };
        }
        if let Some(error) = call.repeat_error(self.now_ms) {
            return RequestEvent::Error(error);
        }
        let body: Value = serde_json::from_str(&call.body.data().unwrap().to_json()).unwrap();
        let key = format!("{:?}", call.key);
        match self
            .receiver
            .handle(key, body["args"][0].clone(), self.now_ms)
        {
            200 => RequestEvent::Answer(Some(scripts::message(&json!({})))),
            status => RequestEvent::Error(ServiceError {
                status: Some(status),
                ..ServiceError::new(
                    codes::SERVICE_ERROR,
                    "the request has failed",
                    status >= 500,
                )
            }),
        }
    }
}

impl Cluster for SmallCluster {
    fn shard_count(&self) -> u32 {
        self.partitions.len() as u32
    }

    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn submit(&mut self, shard: ShardId, command: &Command) -> Outcome {
        loop {
            if let Some(outcome) = self.propose(shard.0 as usize, vec![command.clone()]) {
                return outcome;
            }
        }
    }

    fn run_for(&mut self, duration_ms: u64) {
        let end_ms = self.now_ms + duration_ms;
        while self.now_ms < end_ms {
            let partitions = self.partitions.iter().enumerate();
            let next = partitions
                .filter_map(|(shard, it)| Some((it.due_ms(self.now_ms)?, shard)))
                .min();
            match next {
                Some((due_ms, shard)) if due_ms < end_ms => {
                    self.now_ms = self.now_ms.max(due_ms);
                    self.lead(shard);
                }
                _ => self.now_ms = end_ms,
            }
        }
    }

    fn settle(&mut self) {
        self.run_for(SETTLE_MS);
    }

    fn skip(&mut self, duration_ms: u64) {
        self.now_ms += duration_ms;
    }

    fn observe(&mut self, shard: ShardId, works: &[Acknowledged]) -> Observation {
        Observation::read(
            self.partitions[shard.0 as usize].state().store(),
            shard,
            works,
        )
    }
}
