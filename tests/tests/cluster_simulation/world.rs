//! One simulated run: machines, network, clients and faults, advanced one millisecond at a time.
//!
//! Nothing happens outside `step`. A panic fails the run, unless its node is about to crash.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use cluster::Command;
use cluster::shard::Mutant;
use cluster::{SystemCommand, SystemState};
use cluster_raft::Groups;
use std::sync::Arc;
use tests::random::Random;
use tokio::sync::oneshot;
use transport::{NodeId, ShardId};
use vm::Semantics;

use crate::backup::Backups;
use crate::bug::Bug;
use crate::client::{Client, LatestReads};
use crate::deploys::Deploys;
use crate::endings::Ending;
use crate::faults::Faults;
use crate::heirs::Heirs;
use crate::leases::Leases;
use crate::machine::Machine;
use crate::mail::{self, Mail};
use crate::market::{self, Market};
use crate::mixtures::Mixture;
use crate::network::Network;
use crate::operator::{self, Operator};
use crate::program;
use crate::shape::Shape;
use crate::shop::Shop;
use crate::splits::Splitter;
use crate::trace::Trace;
use crate::writers::Writers;
use crate::{CLIENTS, NODES, SHARDS, checkouts, stored};

/// The number of `add` requests that each client sends.
const ADDS: u64 = 30;
/// The number of further requests of each client after a recovery or a quarantine.
const MORE_ADDS: u64 = 3;
/// The duration of the fault phase.
pub(crate) const FAULTY_MS: u64 = 8_000;
/// The longest simulated time that any wait may take while no faults are active.
const TIMEOUT_MS: u64 = 60_000;

/// The panics that the hook has recorded in this process.
pub(crate) static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

pub(crate) struct World {
    pub(crate) trace: Trace,
    pub(crate) machines: Vec<Machine>,
    pub(crate) clients: Vec<Client>,
    pub(crate) shape: Shape,
    known: LatestReads,
    leases: Leases,
    heirs: Heirs,
    mail: Option<Mail>,
    shop: Option<Shop>,
    pub(crate) market: Option<Market>,
    /// The number of orders that were undone.
    pub(crate) undone: usize,
    pub(crate) deploys: Option<Deploys>,
    /// The source of `Tally` and `Ledger`.
    script: &'static str,
    pub(crate) faults: Faults,
    pub(crate) mixture: Option<Mixture>,
    pub(crate) splitter: Splitter,
    pub(crate) writers: Writers,
    /// Whether the run's ending has started, and whether it has made a replica diverge.
    pub(crate) has_ended: bool,
    pub(crate) has_diverged: bool,
    /// The machine whose shards get a bug when they open.
    diverging: Option<usize>,
    pub(crate) operator: Operator,
    pub(crate) backups: Backups,
    network: Network,
    pub(crate) random: Random,
    leads: BTreeMap<(usize, ShardId), bool>,
    now_ms: u64,
    /// When the extra machines join, if there are any.
    joins_ms: Option<u64>,
    mode: Mode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Calm,
    Opening,
    Faulty,
    Healed,
    Restored,
    /// Nothing runs but the machines, which have faults until this time.
    Scenario {
        healed_ms: u64,
    },
}

impl World {
    pub(crate) fn new(seed: u64, bug: Bug) -> Self {
        let mut random = Random::new(seed);
        let shape = Shape::new(seed, &mut random, bug);
        Self::with_workload(seed, shape, random)
    }

    /// Creates a world in which every group has three replicas, so that it survives the restore of one.
    pub(crate) fn with_mixture(seed: u64, bug: Bug) -> Self {
        let mut random = Random::new(seed);
        let mut shape = Shape::new(seed, &mut random, Bug::None);
        shape.bug = bug;
        (shape.replicas, shape.distance_ms) = (NODES, 0);
        (shape.opening, shape.ending) = (None, Ending::None);
        shape.semantics = vm::semantics::LATEST;
        let mixture = Mixture::new(Random::new(random.bits()));
        let mut world = Self::with_workload(seed, shape, random);
        world.mixture = Some(mixture);
        world
    }

    fn with_workload(seed: u64, shape: Shape, random: Random) -> Self {
        let bug = shape.bug;
        let mut world = Self::of_shape(shape, random, Trace::new());
        let is_current = shape.semantics == vm::semantics::LATEST;
        // The mailers and orders would finish during an opening, before any fault.
        if shape.has_checkouts {
            world.market = Some(Market::new(seed, &mut world.machines));
        } else if bug == Bug::None && is_current && shape.opening.is_none() && seed % 4 < 2 {
            world.shop = Some(Shop::new(seed, &mut world.machines));
        } else if bug.has_mail() && is_current && shape.opening.is_none() {
            let mail = Mail::new(world.trace.clone());
            for machine in &mut world.machines {
                machine.http = mail.client(machine.number);
            }
            world.mail = Some(mail);
        }
        if shape.has_checkouts {
            world.script = program::ACTORS;
        } else if bug == Bug::None && is_current && seed.is_multiple_of(2) {
            world.script = stored::ASYNC;
        }
        world.add_clients();
        world
    }

    fn add_clients(&mut self) {
        for number in 1..=CLIENTS {
            let random = Random::new(self.random.bits());
            let client = Client::new(number, random, self.trace.clone());
            self.clients.push(client);
        }
    }

    /// Starts three nodes that each have all shards, with idle clients and without random faults.
    pub(crate) fn for_impairment(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut shape = Shape::alone([1, 2, SHARDS][random.below(3)]);
        shape.machines = NODES;
        let mut world = Self::of_shape(shape, random, Trace::new());
        world.add_clients();
        world.found();
        world.mode = Mode::Opening;
        world
    }

    /// Starts the founding nodes, and deploys the script.
    fn found(&mut self) {
        (0..NODES).for_each(|at| self.machines[at].start());
        self.until("the cluster is ready", |world| {
            world.machines[..NODES].iter().all(Machine::is_ready)
        });
        self.deploy();
    }

    /// Creates a world without clients, whose machines have not started.
    fn of_shape(shape: Shape, mut seeds: Random, trace: Trace) -> Self {
        let mut random = || Random::new(seeds.bits());
        trace.record(format_args!("{shape:?}"));
        let network = Network::new(trace.clone(), random());
        network.set_distance_ms(shape.distance_ms);
        let (writers, heirs) = (Writers::default(), Heirs::default());
        let machine = |number| {
            let mut machine = Machine::new(number, random(), shape, network.clone(), trace.clone());
            machine.writers = writers.clone();
            machine.new_stores = heirs.new_stores.clone();
            machine
        };
        Self {
            machines: (0..shape.machines).map(machine).collect(),
            clients: Vec::new(),
            shape,
            known: LatestReads::default(),
            leases: Leases::default(),
            heirs,
            mail: None,
            shop: None,
            market: None,
            undone: 0,
            deploys: None,
            script: program::TREES,
            faults: Faults::new(random(), network.clone(), trace.clone(), shape),
            mixture: None,
            splitter: Splitter::new(random(), trace.clone(), shape),
            writers,
            has_ended: false,
            has_diverged: false,
            diverging: None,
            operator: Operator::new(random(), trace.clone(), shape.replicas),
            backups: Backups::new(random(), trace.clone(), shape.bug),
            network,
            random: random(),
            leads: BTreeMap::new(),
            now_ms: 0,
            joins_ms: None,
            mode: Mode::Calm,
            trace,
        }
    }

    /// Creates the founding machines for a scenario of workflows. They have not started.
    pub(crate) fn without_workload(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut shape = Shape::new(seed, &mut random, Bug::None);
        shape.machines = NODES;
        shape.distance_ms = 0;
        shape.semantics = vm::semantics::LATEST;
        shape.has_checkouts = true;
        shape.opening = None;
        Self::of_shape(shape, random, Trace::new())
    }

    /// Begins the faults of a scenario, and returns when they end.
    pub(crate) fn inject_faults_for(&mut self, duration_ms: u64) -> u64 {
        let healed_ms = self.now_ms + duration_ms;
        self.mode = Mode::Scenario { healed_ms };
        self.faults.begin(&self.machines);
        healed_ms
    }

    /// Restores a backup into `groups` groups on a single node without faults, and waits until it is ready.
    pub(crate) fn restored(file: &[u8], groups: u32) -> Self {
        let mut world = Self::of_shape(Shape::alone(groups), Random::new(1), Trace::unwritten());
        world.mode = Mode::Restored;
        world.machines[0].restore(file);
        world.machines[0].start();
        world.until("the restored node is ready", |world| {
            world.machines[0].is_ready()
        });
        world
    }

    /// Runs all phases before the final checks.
    pub(crate) fn run(&mut self) {
        self.found();
        if let Some(mut mixture) = self.mixture.take() {
            self.mode = Mode::Opening;
            mixture.prepare(self);
            self.mixture = Some(mixture);
        }
        let shop = self.shop.take();
        shop.iter().for_each(|shop| shop.open(self));
        self.shop = shop;
        if let Some(opening) = self.shape.opening {
            self.mode = Mode::Opening;
            opening.run(self);
        }
        let mut adds = ADDS;
        if let Some(mut market) = self.market.take() {
            market.open(self);
            self.market = Some(market);
            // The checkouts are the other half of the load.
            adds /= 2;
        }
        self.clients.iter_mut().for_each(|it| it.left = adds);
        self.mode = Mode::Faulty;
        self.faults.begin(&self.machines);
        let end_ms = self.now_ms + FAULTY_MS;
        self.joins_ms = Some(self.now_ms + self.random.below(4_000) as u64);
        while self.now_ms < end_ms {
            self.step();
        }
        if let Some(market) = &self.market {
            market.note_end_of_faults();
        }
        self.mode = Mode::Healed;
        if self.mixture.is_some() {
            Mixture::heal(&self.machines);
        }
        self.faults.heal(self.now_ms, &mut self.machines);
        self.wait_for_clients();
        self.until("the deploy is done", |world| {
            world.deploys.as_ref().is_none_or(Deploys::is_done)
        });
        self.until("the mailers are done", |world| {
            world.mail.as_ref().is_none_or(Mail::is_done)
        });
        if let Some(mail) = self.mail.take() {
            mail.check();
        }
        let abandoned_ms = end_ms + operator::TIMEOUT.as_millis() as u64;
        self.until(
            "the operator's last request has finished or timed out",
            |world| world.now_ms > abandoned_ms,
        );
        self.propose_until_done(operator::revert_all);
        if self.shape.splits_automatically() {
            self.until("the groups have split for the new nodes", |world| {
                world.state(0).groups.len() == SHARDS as usize
            });
        }
        self.undone = self.shop.take().map_or(0, |shop| shop.close(self));
        if let Some(market) = self.market.clone() {
            market.close(self);
        }
        self.shape.ending.run(self);
    }

    /// Returns the system state as a running machine knows it.
    pub(crate) fn state(&self, machine: usize) -> Arc<SystemState> {
        let groups = self.machines[machine].groups();
        groups.map_or_else(Arc::default, |groups| groups.system().borrow().clone())
    }

    pub(crate) fn node_of(&self, machine: usize) -> NodeId {
        NodeId(self.machines[machine].groups().unwrap().local())
    }

    /// Lets each client send a few more requests, and waits for them.
    pub(crate) fn add_more(&mut self) {
        for client in &mut self.clients {
            client.left = MORE_ADDS;
        }
        self.wait_for_clients();
    }

    pub(crate) fn wait_for_clients(&mut self) {
        self.until("every client is done", |world| {
            world.clients.iter().all(Client::is_done)
        });
    }

    /// Restarts a machine with a bug that makes its replicas diverge, until they are opened again.
    pub(crate) fn restart_diverging(&mut self, machine: usize) {
        (self.diverging, self.has_diverged) = (Some(machine), true);
        self.machines[machine].crash();
        self.until("the machine is back", |world| {
            world.machines[machine].is_ready()
        });
        self.diverging = None;
    }

    pub(crate) fn wait_ms(&mut self, duration_ms: u64) {
        (0..duration_ms).for_each(|_| self.step());
    }

    /// Proposes the commands that `commands_for` derives from the system state, retrying until they are committed.
    pub(crate) fn propose_until_done(
        &mut self,
        commands_for: impl Fn(&SystemState) -> Vec<SystemCommand>,
    ) {
        for attempt in 0..100 {
            let at = attempt % self.machines.len();
            let Some(groups) = self.machines[at].groups() else {
                self.step();
                continue;
            };
            let commands = commands_for(&groups.system().borrow());
            if commands.is_empty() {
                return;
            }
            let timeout = Duration::from_secs(5);
            let done = self.run_on(at, move |groups| async move {
                groups.propose_system(commands, timeout).await
            });
            if matches!(done, Some(Ok(_))) {
                return;
            }
        }
        panic!("the system group accepts no command");
    }

    pub(crate) fn until(&mut self, description: &str, mut holds: impl FnMut(&Self) -> bool) {
        let end_ms = self.now_ms + TIMEOUT_MS;
        while !holds(self) {
            assert!(self.now_ms < end_ms, "never happened: {description}");
            self.step();
        }
    }

    fn step(&mut self) {
        self.now_ms += 1;
        self.trace.set_now_ms(self.now_ms);
        self.network.set_now_ms(self.now_ms);
        match self.mode {
            Mode::Calm => {}
            Mode::Opening => {
                self.faults.step_healed(self.now_ms, &mut self.machines);
                self.backups.poll();
                self.leases.step(self.now_ms, &self.machines);
            }
            Mode::Faulty => {
                self.faults.step(self.now_ms, &mut self.machines);
                if let Some(mixture) = &mut self.mixture {
                    mixture.step(self.now_ms, &mut self.machines, &mut self.faults);
                }
                self.operator.step(&self.machines);
                self.shop
                    .iter_mut()
                    .for_each(|shop| shop.step(&self.machines));
                self.splitter.step(
                    self.now_ms,
                    &self.machines,
                    &mut self.faults,
                    &mut self.known,
                );
                self.leases.step(self.now_ms, &self.machines);
            }
            Mode::Scenario { healed_ms } if self.now_ms < healed_ms => {
                self.faults.step(self.now_ms, &mut self.machines);
            }
            Mode::Scenario { healed_ms } if self.now_ms == healed_ms => {
                self.faults.heal(self.now_ms, &mut self.machines);
            }
            Mode::Healed | Mode::Restored | Mode::Scenario { .. } => {
                self.faults.step_healed(self.now_ms, &mut self.machines);
            }
        }
        if self.joins_ms.is_some_and(|at_ms| at_ms <= self.now_ms) {
            self.joins_ms = None;
            let extra = self.machines[NODES..].iter_mut();
            extra
                .filter(|it| it.incarnations == 0)
                .for_each(Machine::start);
        }
        let first = self.random.below(self.machines.len());
        for at in 0..self.machines.len() {
            let at = (first + at) % self.machines.len();
            self.step_machine(at);
        }
        self.heirs.step(&self.machines);
        if matches!(self.mode, Mode::Faulty | Mode::Healed) {
            self.step_operations();
            if let Some(market) = &mut self.market {
                market.step(&self.machines);
            }
        }
        if self.mode != Mode::Calm {
            for client in &mut self.clients {
                client.step(self.now_ms, &mut self.machines, &mut self.known);
            }
        }
        if let Some(mail) = &self.mail {
            mail.step(self.now_ms, &self.machines);
        }
        self.trace_leaders();
    }

    /// Runs the backups and deploys, and sometimes lets a split overlap their start.
    fn step_operations(&mut self) {
        let is_backing_up = self.backups.step(&self.machines, &self.clients);
        let is_deploying = self.deploys.as_mut().is_some_and(|it| match self.mode {
            Mode::Faulty => it.step(&self.machines),
            _ => it.proceed(&self.machines),
        });
        if is_backing_up || is_deploying {
            self.splitter.overlap(self.now_ms);
        }
    }

    fn step_machine(&mut self, at: usize) {
        if self.diverging == Some(at) {
            Bug::Core(Mutant::ForeignEntropy(0)).apply(at + 1, self.now_ms);
        } else {
            self.shape.bug.apply(at, self.now_ms);
        }
        let machine = &mut self.machines[at];
        machine.step(self.now_ms);
        let is_doomed = machine
            .incarnation
            .as_ref()
            .is_some_and(|incarnation| incarnation.crash_trigger.is_doomed());
        let panics = std::mem::take(&mut *PANICS.lock().unwrap());
        // A node may panic once its simulated crash has begun, because its disk operations then fail.
        assert!(
            panics.is_empty() || is_doomed,
            "machine {at} panicked: {panics:?}"
        );
        if is_doomed {
            self.faults.finish_crash(self.now_ms, machine);
        }
    }

    fn trace_leaders(&mut self) {
        for machine in &self.machines {
            let groups = machine.groups();
            for shard in (0..SHARDS).map(ShardId) {
                let now = groups.as_ref().is_some_and(|groups| groups.leads(shard));
                let key = (machine.number, shard);
                if self.leads.insert(key, now).unwrap_or_default() != now {
                    let number = machine.number;
                    self.trace
                        .record(format_args!("leads {number} {shard} {now}"));
                }
            }
        }
    }

    fn deploy(&mut self) {
        let (has_mail, semantics) = (self.mail.is_some(), self.shape.semantics);
        let script = if self.shape.has_checkouts {
            [checkouts::SCRIPT, market::CLIENT, self.script].concat()
        } else if has_mail {
            [self.script, mail::SCRIPT].concat()
        } else {
            self.script.to_owned()
        };
        let has_old_rules = self.shape.has_checkouts && self.shape.retries_functions;
        let compile = if has_old_rules || self.script == stored::ASYNC {
            stored::program
        } else {
            program::compile
        };
        let program = compile(&script);
        let commands = program::deploy_to_system(&program);
        let known = self.run_on(0, |groups| async move {
            let timeout = Duration::from_secs(20);
            groups.propose_system(commands, timeout).await
        });
        let known = known.expect("no faults have started");
        assert!(known.is_ok(), "cannot register the script: {known:?}");
        for shard in (0..SHARDS).map(ShardId) {
            let mut commands = program::deploy(&program, self.shape.command_instructions);
            let done = self.run_on(0, move |groups| async move {
                if semantics > Semantics::new(1) {
                    commands.insert(0, Command::SetSemantics(semantics));
                }
                if has_mail {
                    commands.extend(Mail::starts(shard));
                }
                groups
                    .submit(shard, commands, Duration::from_secs(20))
                    .await
            });
            let done = done.expect("no faults have started");
            assert!(done.is_ok(), "cannot deploy the script: {done:?}");
        }
        let is_current = semantics == vm::semantics::LATEST;
        let may_deploy = self.shape.bug == Bug::None && is_current;
        if may_deploy && (self.shape.has_checkouts || self.random.below(2) == 0) {
            let random = Random::new(self.random.bits());
            self.deploys = Some(Deploys::new(
                random,
                self.trace.clone(),
                script,
                compile,
                program,
            ));
        }
    }

    /// Runs `work` on a node and steps the world until it finishes. Returns `None` if the node is down or crashes.
    pub(crate) fn run_on<T, F>(
        &mut self,
        at: usize,
        work: impl FnOnce(Arc<Groups>) -> F,
    ) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let machine = &self.machines[at];
        let (groups, incarnation) = (machine.groups()?, machine.incarnation.as_ref()?);
        let (sender, mut answer) = oneshot::channel();
        let work = work(groups);
        incarnation.runtime.spawn(async move {
            let _ = sender.send(work.await);
        });
        let end_ms = self.now_ms + TIMEOUT_MS;
        loop {
            match answer.try_recv() {
                Ok(answer) => return Some(answer),
                Err(oneshot::error::TryRecvError::Closed) => return None,
                Err(oneshot::error::TryRecvError::Empty) => {}
            }
            assert!(self.now_ms < end_ms, "a node did not respond");
            self.step();
        }
    }
}
