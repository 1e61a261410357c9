//! One simulated run: nodes, groups, bus and clients, with one thread, one clock and one source of randomness.

use std::collections::{BTreeMap, BTreeSet};

use cluster::cut::{expected, marked};
use cluster::engine::model::{ModelProgram, ModelWorker};
use cluster::limits::ShardLimits;
use cluster::outcome::{Outcome, StateHash};
use cluster::shard::Mutant;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::{Command, EntryStamp, Shard, ShardIdentity};
use transport::{Incarnation, Namespace, ShardId};

use crate::checkouts::{self, Customers, Totals};
use crate::orders::{self, Operator};
use crate::simulation::backup::Backup;
use crate::simulation::bus::{Bus, Conditions, Packet, ReplyTo};
use crate::simulation::client::{Client, EARLIER_WORKERS, Gateway};
use crate::simulation::driver::{self, Driver};
use crate::simulation::group::{Group, group_id};
use crate::simulation::past::Past;
use crate::simulation::random::Random;
use crate::simulation::services::{PaymentBug, Services};
use crate::simulation::{CLIENTS, CLUSTER, NODES, SHARDS, TRANSFERS, actors, scripts};

/// A deliberately injected bug, which the checks must detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    None,
    /// A bug in the shard state machine.
    Core(Mutant),
    /// Disks lose flushed entries.
    LyingDisk,
    /// Shard-to-shard messages omit the sender's latest backup marker (cut), which makes backups inconsistent.
    UnmarkedParcels,
    /// Shard-to-shard acknowledgements omit the sender's latest backup marker (cut).
    UnmarkedAcknowledgements,
    /// A bug in the requests of the checkouts.
    Payments(PaymentBug),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Workload {
    /// Checkouts, and transfers between actors.
    Checkouts,
    /// Model workers, trees and stored programs, under an operator who proposes every kind of command.
    Orders,
}

impl Workload {
    pub(crate) fn of_seed(seed: u64) -> Workload {
        if checkouts::is_workload_of(seed) {
            Workload::Checkouts
        } else {
            Workload::Orders
        }
    }
}

pub(crate) struct World {
    pub(crate) random: Random,
    pub(crate) now_ms: u64,
    pub(crate) bus: Bus,
    pub(crate) groups: Vec<Group>,
    pub(crate) stores: Vec<MemoryStores>,
    pub(crate) alive: Vec<bool>,
    pub(crate) gateways: Vec<Gateway>,
    pub(crate) clients: Vec<Client>,
    pub(crate) trace: blake3::Hasher,
    pub(crate) lines: u64,
    pub(crate) bug: Bug,
    /// The first result seen for each (shard, log index). Every other replica must produce the same result.
    pub(crate) agreed: BTreeMap<(u32, u64), (StateHash, Vec<Outcome>)>,
    pub(crate) applied: u64,
    pub(crate) backups: Vec<Backup>,
    pub(crate) past: Past,
    /// The number of instances migrated to another script version.
    pub(crate) moved: u64,
    pub(crate) operator: Operator,
    /// The customers, if the run has checkouts.
    pub(crate) customers: Option<Customers>,
    pub(crate) services: Services,
    /// The kinds of commands that a shard has applied and not rejected.
    pub(crate) commands: BTreeSet<String>,
    /// Whether shards record spans. A replay records none, so it cannot reproduce their snapshots.
    pub(crate) is_traced: bool,
    /// The active version of the scripts.
    version: u64,
    skew_ms: Vec<u64>,
    healed: bool,
}

impl World {
    pub(crate) fn new(seed: u64, workload: Workload, bug: Bug) -> World {
        let mut random = Random::new(seed);
        let conditions = Conditions {
            lost_percent: random.below(25),
            repeated_percent: random.below(25),
            delay_ms_max: 1 + random.below(40),
        };
        let identity = |shard: u32| ShardIdentity {
            cluster: CLUSTER,
            shard: ShardId(shard),
            incarnation: Incarnation(1),
            shard_count: SHARDS,
        };
        let stores = || MemoryStores::new(FlushMode::OnDemand);
        let customers = (workload == Workload::Checkouts).then(|| Customers::new(seed, SHARDS));
        let workers: &[&str] = match customers {
            Some(_) => &[scripts::ACTOR_TILL],
            None => &EARLIER_WORKERS,
        };
        let mut world = World {
            now_ms: 1_000_000,
            bus: Bus::new(conditions),
            groups: (0..SHARDS)
                .map(|shard| Group::new(identity(shard), NODES))
                .collect(),
            stores: (0..NODES).map(|_| stores()).collect(),
            alive: vec![false; NODES],
            gateways: vec![
                Gateway {
                    incarnation: 0,
                    sequence: 0
                };
                NODES
            ],
            clients: (0..CLIENTS)
                .map(|number| Client::new(number, TRANSFERS, workers))
                .collect(),
            trace: blake3::Hasher::new(),
            lines: 0,
            bug,
            agreed: BTreeMap::new(),
            applied: 0,
            backups: Vec::new(),
            past: Past::default(),
            moved: 0,
            operator: Operator::new(SHARDS),
            services: services(customers.as_ref(), bug),
            customers,
            commands: BTreeSet::new(),
            is_traced: seed % 4 == 3,
            version: scripts::FIRST,
            skew_ms: (0..NODES).map(|_| random.below(200)).collect(),
            healed: false,
            random,
        };
        (0..NODES).for_each(|node| world.start(node));
        world.deploy();
        world
    }

    pub(crate) fn record(&mut self, line: &str) {
        self.lines += 1;
        self.trace.update(line.as_bytes());
        self.trace.update(b"\n");
        if std::env::var_os("TROUPE_SIMULATION_TRACE").is_some() {
            println!("{:>8} {line}", self.now_ms);
        }
    }

    /// Performs one random event.
    pub(crate) fn step(&mut self) {
        self.now_ms += self.random.below(4);
        match self.random.below(100) {
            0..=24 => self.receive(),
            25..=39 => self.client(),
            40..=54 => self.lead(),
            55..=69 => self.replicate(),
            70..=79 => self.flush(),
            80..=92 => self.apply(),
            93..=95 => self.flush_store(),
            _ => self.inject_fault(),
        }
        let has_operator = self.bug == Bug::None || self.customers.is_some();
        if has_operator && self.random.percent(2) {
            self.operate();
        }
    }

    fn inject_fault(&mut self) {
        if self.healed {
            self.request_cuts();
            return self.elect_missing_leaders();
        }
        let node = self.random.below(NODES as u64) as usize;
        match self.random.below(20) {
            0 => self.crash(node),
            1..=4 if !self.alive[node] => self.start(node),
            5 => self.elect(),
            6 => self.begin_backup(),
            7..=9 => self.request_cuts(),
            10 => self.migrate(),
            _ => self.elect_missing_leaders(),
        }
    }

    /// Lets the customers or the operator act on the state of a random replica, which may be outdated.
    fn operate(&mut self) {
        let (shard, node) = (
            self.random.below(SHARDS.into()) as u32,
            self.random.below(NODES as u64),
        );
        let group = &self.groups[shard as usize];
        let Some(state) = &group.replicas[node as usize].shard else {
            return;
        };
        let commands = if !self.healed && self.random.percent(3) {
            let mut commands = vec![Command::Checkpoint, Command::SetTracing(self.is_traced)];
            commands.extend((shard == 0 && node == 0).then(super::scripts::newer_time_zones));
            commands
        } else if let Some(customers) = &self.customers {
            customers.requests(ShardId(shard), state.store())
        } else if self.healed {
            self.operator.settle(state.store())
        } else {
            (self.operator).act(self.random.next(), ShardId(shard), state.store())
        };
        if let Some(node) = group.leader().filter(|_| !commands.is_empty()) {
            let reply_to = ReplyTo::None;
            let packet = Packet::Request {
                shard,
                node,
                commands,
                reply_to,
            };
            self.bus.send(&mut self.random, self.now_ms, &packet);
        }
    }

    /// Deploys the other version of the script, and moves the actors or the `Till` instances to it.
    fn migrate(&mut self) {
        self.version += 1;
        self.record(&format!("migrate {}", self.version));
        let commands = match self.customers {
            Some(_) => actors::redeploy(self.version),
            None => scripts::migrate(self.version).to_vec(),
        };
        for group in &mut self.groups {
            let leader = group.leader().map(|at| &mut group.replicas[at]);
            if let Some(leader) = leader.and_then(|replica| replica.leader.as_mut()) {
                leader.propose(commands.clone(), ReplyTo::None);
            }
        }
    }

    pub(crate) fn heal(&mut self) {
        self.record("heal");
        self.healed = true;
        self.services.provider.note_end_of_faults(Totals::default());
        self.bus.conditions = Conditions {
            lost_percent: 0,
            repeated_percent: 5,
            delay_ms_max: 10,
        };
        for node in 0..NODES {
            if !self.alive[node] {
                self.start(node);
            }
        }
    }

    fn start(&mut self, node: usize) {
        self.record(&format!("start {node}"));
        self.alive[node] = true;
        self.gateways[node].incarnation += 1;
        self.gateways[node].sequence = 0;
        for group in &mut self.groups {
            if self.random.percent(30) {
                group.install_snapshot(node, &self.stores[node]);
            }
            let (identity, replica) = (group.identity, &mut group.replicas[node]);
            replica.start(identity, &self.stores[node]);
            if let Some(shard) = &mut replica.shard {
                // A cache that holds only a few instances, so that evictions happen.
                shard.set_cache_budget(8 << 10);
                seed_bug(shard, self.bug, node);
            }
        }
    }

    fn crash(&mut self, node: usize) {
        let up = self.alive.iter().filter(|alive| **alive).count();
        if !self.alive[node] || up <= NODES / 2 {
            return;
        }
        self.record(&format!("crash {node}"));
        self.alive[node] = false;
        let lies = self.bug == Bug::LyingDisk;
        let seed = self.random.next();
        for group in &mut self.groups {
            group.replicas[node].crash(&mut self.random, lies);
        }
        self.stores[node].crash(seed);
        // The crash loses the requests in flight at this node's gateway.
        for client in &mut self.clients {
            if client.gateway == node && client.current.is_some() {
                client.abandon(&mut self.random, &mut self.gateways, self.now_ms);
            }
        }
    }

    fn stamp(&mut self, node: usize) -> EntryStamp {
        EntryStamp {
            time_ms: self.now_ms + self.skew_ms[node],
            entropy: self.random.bytes(),
        }
    }

    fn elect(&mut self) {
        let shard = self.random.below(u64::from(SHARDS)) as usize;
        let node = self.random.below(NODES as u64) as usize;
        let reaches: Vec<bool> = (0..NODES)
            .map(|at| at == node || self.random.percent(85))
            .collect();
        let stamp = self.stamp(node);
        if self.groups[shard].elect(node, &reaches, stamp) {
            self.record(&format!("elect {shard} {node}"));
        }
    }

    fn elect_missing_leaders(&mut self) {
        for shard in 0..self.groups.len() {
            if self.groups[shard].leader().is_none() {
                let node = self.random.below(NODES as u64) as usize;
                let stamp = self.stamp(node);
                if self.groups[shard].elect(node, &[true; NODES], stamp) {
                    self.record(&format!("elect {shard} {node}"));
                }
            }
        }
    }

    fn client(&mut self) {
        let at = self.random.below(CLIENTS as u64) as usize;
        let (random, gateways) = (&mut self.random, &mut self.gateways);
        let client = &mut self.clients[at];
        match &mut client.current {
            None if client.left > 0 => client.begin(random, gateways, self.now_ms),
            None => {}
            Some(current) if current.deadline_ms <= self.now_ms => {
                client.abandon(random, gateways, self.now_ms);
            }
            Some(current) if current.retry_ms <= self.now_ms => {
                current.retry_ms = self.now_ms + 20 + random.below(60);
                let packet = Packet::Request {
                    shard: crate::simulation::client::home(&current.transfer.to),
                    node: random.below(NODES as u64) as usize,
                    commands: vec![current.command.clone()],
                    reply_to: ReplyTo::Gateway {
                        client: at,
                        request: current.request,
                    },
                };
                let line = format!("client {at} asks {}", current.transfer.tag);
                self.bus.send(random, self.now_ms, &packet);
                self.record(&line);
            }
            Some(_) => {}
        }
    }

    fn receive(&mut self) {
        let Some(packet) = self.bus.receive(self.now_ms) else {
            return;
        };
        match packet {
            Packet::Request {
                shard,
                node,
                commands,
                reply_to,
            } => {
                let replica = &mut self.groups[shard as usize].replicas[node];
                match &mut replica.leader {
                    Some(leader) if leader.pending.len() < 64 => leader.propose(commands, reply_to),
                    _ => self.respond(reply_to, None),
                }
            }
            Packet::Response { to, outcome } => self.on_response(to, outcome),
        }
    }

    fn respond(&mut self, to: ReplyTo, outcome: Option<Outcome>) {
        if !matches!(to, ReplyTo::None) {
            let packet = Packet::Response { to, outcome };
            self.bus.send(&mut self.random, self.now_ms, &packet);
        }
    }

    fn on_response(&mut self, to: ReplyTo, outcome: Option<Outcome>) {
        match (to, outcome) {
            (ReplyTo::Gateway { client, request }, outcome) => {
                self.clients[client].on_response(request, outcome);
            }
            (
                ReplyTo::Channel {
                    source,
                    node,
                    target,
                },
                Some(outcome),
            ) => {
                let Some((next, cut)) = expected(&[outcome]) else {
                    return;
                };
                let replica = &mut self.groups[source as usize].replicas[node];
                if let Some(leader) = &mut replica.leader {
                    let marks = self.bug != Bug::UnmarkedAcknowledgements;
                    let acked = driver::acked(target, Incarnation(1), next);
                    leader.propose(marked(if marks { cut } else { 0 }, acked), ReplyTo::None);
                }
            }
            _ => {}
        }
    }

    /// Lets a random leader propose its queued commands and perform its pending actions.
    fn lead(&mut self) {
        let shard = self.random.below(u64::from(SHARDS)) as usize;
        let leads = |at: &usize| self.groups[shard].replicas[*at].leader.is_some();
        let leaders: Vec<usize> = (0..NODES).filter(leads).collect();
        if leaders.is_empty() {
            return;
        }
        let node = self.random.pick(&leaders);
        let stamp = self.stamp(node);
        let renew = self.random.percent(10);
        let replica = &mut self.groups[shard].replicas[node];
        let (Some(leader), Some(core)) = (&mut replica.leader, &mut replica.shard) else {
            return;
        };
        if (leader.driver.is_none() && replica.applied as u64 >= leader.first_index)
            || (leader.driver.is_some() && renew)
        {
            let mut fresh = Driver::default();
            fresh.take(core.rebuild_actions().unwrap());
            leader.driver = Some(fresh);
        }
        let mut commands = Vec::new();
        let mut replies = Vec::new();
        let taken = 1 + self.random.below(8) as usize;
        for (command, reply) in leader.pending.drain(..taken.min(leader.pending.len())) {
            commands.push(command);
            replies.push(reply);
        }
        let silent_percent = match self.customers {
            _ if self.healed => 10,
            // A checkout needs many answers in a row to reach its undos while the faults last.
            Some(_) => 20,
            None => 60,
        };
        if let Some(driver) = &mut leader.driver {
            let due = driver.due(stamp.time_ms);
            let answers = driver.answers(&mut self.random, silent_percent, &self.services);
            for command in due.into_iter().chain(answers) {
                commands.push(command);
                replies.push(ReplyTo::None);
            }
            let from = (shard as u32, node);
            let marks = self.bug != Bug::UnmarkedParcels;
            for packet in driver.packets(&mut self.random, from, NODES, marks) {
                self.bus.send(&mut self.random, self.now_ms, &packet);
            }
        }
        if !commands.is_empty() {
            self.groups[shard].append(node, stamp, commands, replies);
            self.record(&format!("append {shard} {node}"));
        }
    }

    fn replicate(&mut self) {
        let shard = self.random.below(u64::from(SHARDS)) as usize;
        let from = self.random.below(NODES as u64) as usize;
        let to = self.random.below(NODES as u64) as usize;
        let entries_max = 1 + self.random.below(6) as usize;
        let group = &mut self.groups[shard];
        group.replicate(from, to, entries_max);
        (0..NODES).for_each(|node| group.commit(node));
    }

    fn flush(&mut self) {
        let shard = self.random.below(u64::from(SHARDS)) as usize;
        let node = self.random.below(NODES as u64) as usize;
        let group = &mut self.groups[shard];
        group.flush(node);
        (0..NODES).for_each(|node| group.commit(node));
    }

    fn flush_store(&mut self) {
        let shard = self.random.below(u64::from(SHARDS)) as usize;
        let node = self.random.below(NODES as u64) as usize;
        let group = &self.groups[shard];
        let up_to = self.random.below(group.replicas[node].applied as u64 + 1);
        self.stores[node].flush_up_to(group_id(&group.identity), up_to);
    }

    fn apply(&mut self) {
        let shard = self.random.below(u64::from(SHARDS)) as usize;
        let node = self.random.below(NODES as u64) as usize;
        for _ in 0..1 + self.random.below(6) {
            let replica = &mut self.groups[shard].replicas[node];
            let Some((index, entry, applied)) = replica.apply_next() else {
                return;
            };
            self.applied += 1;
            let applier = replica.shard.as_ref().unwrap();
            let hash = applier.state_hash();
            if !self.is_traced {
                self.past.sample(shard, applier, index);
            }
            let mut replies = Vec::new();
            if let Some(leader) = &mut replica.leader {
                replies = leader.waiting.remove(&index).unwrap_or_default();
                if let Some(driver) = &mut leader.driver {
                    driver.take(applied.actions);
                }
            }
            let outcomes = applied.outcomes;
            for (reply, outcome) in replies.into_iter().zip(&outcomes) {
                self.respond(reply, Some(outcome.clone()));
            }
            self.record(&format!("apply {shard} {node} {index} {hash}"));
            let key = (shard as u32, index);
            let (moved, commands) = (&mut self.moved, &mut self.commands);
            let agreed = self.agreed.entry(key).or_insert_with(|| {
                *moved += outcomes.iter().map(scripts::moved).sum::<u64>();
                commands.extend(entry.commands.iter().zip(&outcomes).filter_map(kind_of));
                (hash, outcomes.clone())
            });
            assert_eq!(
                *agreed,
                (hash, outcomes),
                "replicas of shard {shard} differ after entry {index} (node {node})"
            );
        }
    }

    fn deploy(&mut self) {
        let program = ModelProgram {
            workers: vec![ModelWorker {
                name: "Counter".to_owned(),
                daemon: true,
                keyed: true,
                restarts: 1_000,
                ..ModelWorker::default()
            }],
        };
        let bytes = program.encode();
        let id = cluster::ProgramId(*blake3::hash(&bytes).as_bytes());
        let limits = ShardLimits {
            command_instructions: 3000,
            gateway_window: 64,
            service_backoff_max_ms: 500,
            unread_ms: 500,
            ..ShardLimits::default()
        };
        let activate = cluster::command::Activate {
            namespace: Namespace::default(),
            version: 1,
            names: vec![("Counter".to_owned(), id)],
            removed: Vec::new(),
        };
        let install = cluster::command::Install { program: bytes };
        for shard in 0..self.groups.len() {
            let stamp = self.stamp(0);
            let workload = self.workload(ShardId(shard as u32));
            let group = &mut self.groups[shard];
            assert!(group.elect(0, &[true; NODES], stamp), "all are up");
            let mut commands = vec![
                Command::SetSemantics(vm::semantics::LATEST),
                Command::Configure(Box::new(limits.clone())),
                Command::Install(install.clone()),
                Command::Activate(activate.clone()),
            ];
            commands.extend(workload);
            let replies = vec![ReplyTo::None; commands.len()];
            group.append(0, stamp, commands, replies);
            (0..NODES).for_each(|node| group.replicate(0, node, 10));
            (0..NODES).for_each(|node| group.flush(node));
            group.commit(0);
        }
    }

    /// Returns the commands that deploy the run's scripts to a shard.
    fn workload(&self, shard: ShardId) -> Vec<Command> {
        if self.customers.is_some() {
            return actors::deploy();
        }
        let mut commands = scripts::deploy().to_vec();
        if self.bug == Bug::None {
            let install = |program| Command::Install(cluster::command::Install { program });
            commands.extend(orders::deploy(&self.operator, shard, install));
        }
        commands
    }

    fn is_workload_done(&self, id: ShardId, shard: &Shard) -> bool {
        match &self.customers {
            Some(customers) => customers.are_done(id, shard.store()),
            None => self.operator.settle(shard.store()).is_empty(),
        }
    }

    /// Returns whether the whole world is idle.
    pub(crate) fn is_quiet(&self) -> bool {
        let settled = |group: &Group| {
            let Some(leader) = group.leader() else {
                return false;
            };
            let leader = &group.replicas[leader];
            let empty = |leader: &crate::simulation::group::Leader| {
                leader.pending.is_empty() && leader.driver.is_some()
            };
            leader.leader.as_ref().is_some_and(empty)
                && group.replicas.iter().all(|replica| {
                    replica.applied == leader.log.len() && replica.log.len() == leader.log.len()
                })
                && leader.shard.as_ref().is_some_and(|shard| {
                    driver::is_idle(shard, self.now_ms)
                        && self.is_workload_done(group.identity.shard, shard)
                })
        };
        self.bus.is_empty()
            && self.is_cut_everywhere()
            && self.clients.iter().all(Client::is_idle)
            && self.groups.iter().all(settled)
    }
}

fn services(customers: Option<&Customers>, bug: Bug) -> Services {
    let mut services = Services::default();
    if let Some(customers) = customers {
        services.provider = customers.provider.clone();
    }
    if let Bug::Payments(bug) = bug {
        services.bug = Some(bug);
    }
    services
}

fn seed_bug(shard: &mut Shard, bug: Bug, node: usize) {
    let mutant = match bug {
        Bug::Core(Mutant::ForeignEntropy(_)) => Some(Mutant::ForeignEntropy(node as u8)),
        Bug::Core(mutant) => Some(mutant),
        _ => None,
    };
    shard.mutate(mutant);
}

/// Returns the name of a command's variant, unless it was rejected. A resume or slice that migrates has its own.
fn kind_of((command, outcome): (&Command, &Outcome)) -> Option<String> {
    let name = match (command, outcome) {
        (_, Outcome::Rejected(_)) => return None,
        (Command::Install(_), _) => "Install",
        (_, Outcome::MigratedRuns(moved)) if moved.contains(&true) => "MigrateChecked",
        (Command::Resume(resume), _) if resume.migration.is_some() => "ResumeWithFix",
        _ => {
            let text = format!("{command:?}");
            return Some(text.chars().take_while(char::is_ascii_alphabetic).collect());
        }
    };
    Some(name.to_owned())
}
