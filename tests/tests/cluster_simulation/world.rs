//! One simulated run: machines, network, clients and faults, advanced one millisecond at a time.
//!
//! Nothing happens outside `step`. A panic fails the run, unless its node is about to crash.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use cluster::Command;
use cluster::{SystemCommand, SystemState};
use cluster_raft::Groups;
use std::sync::Arc;
use tests::random::Random;
use tokio::sync::oneshot;
use transport::{NodeId, ShardId};

use crate::backup::Backups;
use crate::bug::Bug;
use crate::checks;
use crate::client::{Client, LatestReads};
use crate::disk::DiskBug;
use crate::faults::Faults;
use crate::leases::Leases;
use crate::machine::Machine;
use crate::mail::{self, Mail};
use crate::network::Network;
use crate::operator::{self, Operator};
use crate::program;
use crate::shape::Shape;
use crate::trace::Trace;
use crate::{CLIENTS, NODES, SHARDS};

/// The number of `add` requests that each client sends.
const ADDS: u64 = 30;
/// The duration of the fault phase.
const FAULTY_MS: u64 = 8_000;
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
    mail: Option<Mail>,
    /// The source of `Tally` and `Ledger`.
    script: &'static str,
    faults: Faults,
    operator: Operator,
    pub(crate) backups: Backups,
    network: Network,
    random: Random,
    leads: BTreeMap<(usize, ShardId), bool>,
    now_ms: u64,
    /// When the extra machine joins, if there is one.
    joins_ms: Option<u64>,
    mode: Mode,
    bug: Bug,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Calm,
    Faulty,
    Healed,
    Restored,
}

impl World {
    pub(crate) fn new(seed: u64, bug: Bug) -> Self {
        let mut seeds = Random::new(seed);
        let mut random = || Random::new(seeds.bits());
        let trace = Trace::new();
        let network = Network::new(trace.clone(), random());
        let mut own = random();
        let joins = own.below(3) == 0;
        let count = NODES + usize::from(joins);
        let shape = Shape::new(&mut own, bug);
        trace.record(format_args!("{shape:?}"));
        network.set_distance_ms(shape.distance_ms);
        let mail = Mail::new(trace.clone());
        let machine = |number| {
            let made = (shape, bug.disk_bug());
            let mut machine = Machine::new(number, random(), made, network.clone(), trace.clone());
            machine.http = mail.client(number);
            machine
        };
        let machines: Vec<Machine> = (0..count).map(machine).collect();
        let mut random = || Random::new(own.bits());
        let client = |number| Client::new(number, random(), ADDS, trace.clone());
        let clients = (1..=CLIENTS).map(client).collect();
        let disorder = bug == Bug::StoreDisorder;
        let met = (count, shape);
        let faults = Faults::new(random(), network.clone(), trace.clone(), met, disorder);
        let operator = Operator::new(random(), trace.clone(), shape.replicas);
        let backups = Backups::new(random(), trace.clone());
        Self {
            trace,
            machines,
            clients,
            shape,
            known: LatestReads::default(),
            leases: Leases::default(),
            mail: bug.has_mail().then_some(mail),
            script: match bug == Bug::None && seed.is_multiple_of(2) {
                true => program::ASYNC,
                false => program::TREES,
            },
            faults,
            operator,
            backups,
            network,
            random: random(),
            leads: BTreeMap::new(),
            now_ms: 0,
            joins_ms: None,
            mode: Mode::Calm,
            bug,
        }
    }

    /// Restores a backup to a single node without faults, and waits until it is ready.
    pub(crate) fn restored(file: &[u8]) -> Self {
        let trace = Trace::unwritten();
        let random = || Random::new(1);
        let network = Network::new(trace.clone(), random());
        let shape = Shape::alone();
        let made = (shape, DiskBug::None);
        let mut machine = Machine::new(0, random(), made, network.clone(), trace.clone());
        machine.restore(file);
        machine.start();
        let faults = Faults::new(random(), network.clone(), trace.clone(), (1, shape), false);
        let mut world = Self {
            machines: vec![machine],
            clients: Vec::new(),
            shape,
            known: LatestReads::default(),
            leases: Leases::default(),
            mail: None,
            script: program::TREES,
            faults,
            operator: Operator::new(random(), trace.clone(), shape.replicas),
            backups: Backups::new(random(), trace.clone()),
            network,
            random: random(),
            leads: BTreeMap::new(),
            now_ms: 0,
            joins_ms: None,
            mode: Mode::Restored,
            bug: Bug::None,
            trace,
        };
        world.until("the restored node is ready", |world| {
            let groups = world.machines[0].groups();
            groups.is_some_and(|groups| groups.is_ready())
        });
        world
    }

    /// Runs all phases before the final checks.
    pub(crate) fn run(&mut self) {
        (0..NODES).for_each(|at| self.machines[at].start());
        self.until("the cluster is ready", |world| {
            world.machines[..NODES]
                .iter()
                .all(|machine| machine.groups().is_some_and(|groups| groups.is_ready()))
        });
        self.deploy();
        self.mode = Mode::Faulty;
        self.faults.begin();
        let end_ms = self.now_ms + FAULTY_MS;
        self.joins_ms = Some(self.now_ms + self.random.below(4_000) as u64);
        while self.now_ms < end_ms {
            self.step();
        }
        self.mode = Mode::Healed;
        self.faults.heal(self.now_ms, &mut self.machines);
        self.until("every client is done", |world| {
            world.clients.iter().all(Client::is_done)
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
        if self.operator.recovers {
            // A forced recovery keeps only one node's data, so the replicas must agree first.
            checks::equal_replicas(self);
            let from = self.machines[0].groups().map(|groups| groups.local());
            let from = NodeId(from.expect("all machines are running"));
            self.trace.record(format_args!("recover from {from}"));
            self.propose_until_done(move |state| operator::recover(state, from));
        }
    }

    /// Proposes the commands that `commands_for` derives from the system state, retrying until they are committed.
    fn propose_until_done(&mut self, commands_for: impl Fn(&SystemState) -> Vec<SystemCommand>) {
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
            Mode::Faulty => {
                self.faults.step(self.now_ms, &mut self.machines);
                self.operator.step(&self.machines);
                self.leases.step(self.now_ms, &self.machines);
            }
            Mode::Healed | Mode::Restored => {
                self.faults.step_healed(self.now_ms, &mut self.machines);
            }
        }
        if self.joins_ms.is_some_and(|at_ms| at_ms <= self.now_ms) {
            self.joins_ms = None;
            self.machines[NODES..].iter_mut().for_each(Machine::start);
        }
        let first = self.random.below(self.machines.len());
        for at in 0..self.machines.len() {
            let at = (first + at) % self.machines.len();
            self.step_machine(at);
        }
        if matches!(self.mode, Mode::Faulty | Mode::Healed) {
            self.backups.step(&self.machines, &self.clients);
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

    fn step_machine(&mut self, at: usize) {
        self.bug.apply(at);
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
            self.faults.finish_crash(machine);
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
        let has_mail = self.mail.is_some();
        let more = if has_mail { mail::SCRIPT } else { "" };
        let script = [self.script, more].concat();
        let commands = program::deploy_to_system(&script);
        let known = self.run_on(0, |groups| async move {
            let timeout = Duration::from_secs(20);
            groups.propose_system(commands, timeout).await
        });
        let known = known.expect("no faults have started");
        assert!(known.is_ok(), "cannot register the script: {known:?}");
        for shard in (0..SHARDS).map(ShardId) {
            let mut commands = program::deploy(&script);
            let done = self.run_on(0, move |groups| async move {
                if has_mail {
                    commands.insert(0, Command::SetSemantics(vm::semantics::LATEST));
                    commands.extend(Mail::starts(shard));
                }
                groups
                    .submit(shard, commands, Duration::from_secs(20))
                    .await
            });
            let done = done.expect("no faults have started");
            assert!(done.is_ok(), "cannot deploy the script: {done:?}");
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
