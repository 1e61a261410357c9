//! Injects faults chosen by the seed: crashes (also during writes), quick restarts, pauses, partitions, lost bus
//! connections, slow disks, clock skew and packet loss.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use tests::random::Random;

use crate::bug::Bug;
use crate::machine::Machine;
use crate::network::{Conditions, Network};
use crate::shape::Shape;
use crate::trace::Trace;

/// The mean time between faults, in milliseconds.
const FAULT_EVERY_MS: usize = 180;
/// Enough time for a machine to restart and for an election.
const ELECTION_MS: u64 = 250;
/// The mean time between store flushes, in milliseconds.
const STORE_FLUSH_EVERY_MS: usize = 25;

/// The number of cases among which a fault is drawn.
pub(crate) const KINDS: usize = 14;

/// A planned quick restart of a follower, after which its leader is isolated.
struct QuickRestart {
    machine: usize,
    leader: usize,
    at_ms: u64,
}

pub(crate) struct Faults {
    random: Random,
    network: Network,
    trace: Trace,
    /// The time at which each crashed machine restarts.
    restart_ms: Vec<u64>,
    /// The times at which partitions, slow disks and packet loss end.
    links_ms: u64,
    disks_ms: u64,
    conditions: Conditions,
    conditions_ms: u64,
    quick_restart: Option<QuickRestart>,
    shape: Shape,
    is_first_fault: bool,
    /// No new fault starts before this time.
    quiet_ms: u64,
    /// The time of an additional fault.
    planned_ms: Option<u64>,
    /// One bit for each of the [`KINDS`] that occurs.
    kinds: u32,
}

impl Faults {
    pub(crate) fn new(mut random: Random, network: Network, trace: Trace, shape: Shape) -> Self {
        let mut up_to = |most: usize| random.below(most + 1) as u64;
        let conditions = Conditions {
            lost_per_thousand: up_to(30),
            repeated_per_thousand: up_to(30),
            loose_per_thousand: up_to(1) * up_to(300),
            delay_ms_max: 1 + up_to(6),
        };
        trace.record(format_args!("{conditions:?}"));
        Self {
            random,
            network,
            trace,
            restart_ms: vec![0; shape.machines],
            links_ms: 0,
            disks_ms: 0,
            conditions,
            // Packets are lost only from `begin` on.
            conditions_ms: u64::MAX,
            quick_restart: None,
            shape,
            is_first_fault: true,
            quiet_ms: 0,
            planned_ms: None,
            kinds: u32::MAX,
        }
    }

    pub(crate) fn restrict_to(&mut self, kinds: u32) {
        self.kinds = kinds;
    }

    /// Applies the run's baseline network conditions, and lets machines crash during splits.
    pub(crate) fn begin(&mut self, machines: &[Machine]) {
        self.conditions_ms = 0;
        self.network.set_conditions(self.conditions);
        for machine in machines {
            machine.crashes_in_splits.store(true, Ordering::Relaxed);
        }
    }

    /// Starts no new fault before this time.
    pub(crate) fn pause_until(&mut self, until_ms: u64) {
        self.quiet_ms = self.quiet_ms.max(until_ms);
    }

    /// Injects an additional fault at this time.
    pub(crate) fn inject_at(&mut self, at_ms: u64) {
        self.planned_ms = Some(at_ms);
    }

    fn between(&mut self, least: usize, most: usize) -> u64 {
        (least + self.random.below(most - least + 1)) as u64
    }

    /// Runs one millisecond of the phase with faults: ends expired faults and may inject a new one.
    pub(crate) fn step(&mut self, now_ms: u64, machines: &mut [Machine]) {
        self.flush_stores(machines);
        if let Some(quick_restart) = self
            .quick_restart
            .take_if(|quick_restart| quick_restart.at_ms <= now_ms)
        {
            self.start_again(now_ms, &quick_restart, machines);
        }
        self.recover(now_ms, machines);
        let is_planned = self.planned_ms == Some(now_ms);
        if now_ms < self.quiet_ms || !is_planned && self.random.below(FAULT_EVERY_MS) > 0 {
            return;
        }
        let at = self.random.below(machines.len());
        if matches!(self.shape.bug, Bug::ProbeEndsLease | Bug::IgnoresOldLeaders) {
            return self.leave_bus(now_ms, at, machines);
        }
        if std::mem::take(&mut self.is_first_fault) {
            // This fault comes first because it needs three running machines, which later faults may not leave.
            return self.quick_restart(now_ms, at, machines);
        }
        self.inject(now_ms, at, machines);
    }

    /// Injects a random fault, usually on machine `at`.
    fn inject(&mut self, now_ms: u64, at: usize, machines: &mut [Machine]) {
        let machine = &mut machines[at];
        match self.random.below(KINDS) {
            kind if self.kinds & (1 << kind) == 0 => {}
            0 | 1 => {
                machine.crash();
                self.restart_ms[at] = now_ms + self.between(20, 1_500);
            }
            2..=4 => {
                let operations = self.between(0, 60);
                if let Some(incarnation) = &machine.incarnation {
                    incarnation.crash_trigger.doom_after(operations);
                }
                self.restart_ms[at] = now_ms + self.between(20, 1_500);
            }
            5 | 6 if machine.is_awake() => {
                let for_ms = self.between(50, 1_200);
                machine.pause(now_ms, for_ms);
            }
            7 | 8 => self.partition(now_ms, at, machines.len()),
            9 => {
                let slow_ms = self.between(20, 150);
                self.slow_down(machine, slow_ms);
                self.disks_ms = now_ms + self.between(200, 1_500);
            }
            10 => {
                let ahead_ms = self.between(0, 400);
                self.trace.record(format_args!("clock {at} {ahead_ms}"));
                machine.ahead_ms.store(ahead_ms, Ordering::Relaxed);
            }
            11 => self.storm(now_ms),
            12 => self.leave_bus(now_ms, at, machines),
            _ => self.quick_restart(now_ms, at, machines),
        }
    }

    fn recover(&mut self, now_ms: u64, machines: &mut [Machine]) {
        if now_ms >= self.links_ms {
            self.network.block(BTreeSet::new());
        }
        if now_ms >= self.conditions_ms {
            self.network.set_conditions(self.conditions);
        }
        for machine in machines {
            if now_ms >= self.disks_ms
                && let Some(incarnation) = &machine.incarnation
            {
                incarnation.slow_ms.store(1, Ordering::Relaxed);
            }
            if machine.incarnations > 0
                && machine.incarnation.is_none()
                && now_ms >= self.restart_ms[machine.number]
            {
                machine.start();
            }
        }
    }

    /// Isolates a machine. In one case of three, only one direction is blocked.
    fn partition(&mut self, now_ms: u64, at: usize, machines: usize) {
        let way = self.random.below(6);
        self.cut_off(at, machines, (way != 0, way != 1));
        self.links_ms = now_ms + self.between(100, 2_000);
    }

    /// Disconnects a leader from the bus. It keeps running, but its followers' probes find it absent.
    fn leave_bus(&mut self, now_ms: u64, at: usize, machines: &[Machine]) {
        // An older release is the leader whose lease lasts longest.
        let first = if self.shape.has_old_node() { 0 } else { at };
        let mut all = machines[first..].iter().chain(&machines[..first]);
        let at = all
            .find(|one| one.leads_shard())
            .map_or(at, |one| one.number);
        self.trace.record(format_args!("absent {at}"));
        self.cut_off(at, machines.len(), (true, true));
        self.network.set_absent(at);
        self.links_ms = now_ms + self.between(200, 700);
        self.quiet_ms = now_ms + ELECTION_MS;
    }

    /// Isolates a machine outside the phase with faults, or ends any partition.
    pub(crate) fn isolate(&mut self, machine: Option<usize>) {
        self.links_ms = machine.map_or(0, |_| u64::MAX);
        if let Some(machine) = machine {
            self.cut_off(machine, self.shape.machines, (true, true));
        }
    }

    /// Blocks the links from a machine or those to it, until `heal`.
    pub(crate) fn isolate_one_way(&mut self, machine: usize, directions: (bool, bool)) {
        self.links_ms = u64::MAX;
        self.cut_off(machine, self.shape.machines, directions);
    }

    /// Delays each write of a machine's log by up to `slow_ms`, until `heal`.
    pub(crate) fn slow_down(&mut self, machine: &Machine, slow_ms: u64) {
        self.trace
            .record(format_args!("slow {} {slow_ms}", machine.number));
        self.disks_ms = u64::MAX;
        if let Some(incarnation) = &machine.incarnation {
            incarnation.slow_ms.store(slow_ms, Ordering::Relaxed);
        }
    }

    /// Blocks the links between two machines outside the phase with faults.
    pub(crate) fn sever(&mut self, one: usize, other: usize) {
        self.trace.record(format_args!("sever {one} {other}"));
        self.links_ms = u64::MAX;
        self.network
            .block(BTreeSet::from([(one, other), (other, one)]));
    }

    /// Crashes a machine, which stays down until `allow_restart`.
    pub(crate) fn keep_down(&mut self, machine: &mut Machine) {
        self.keep_down_until(machine, u64::MAX);
    }

    pub(crate) fn keep_down_until(&mut self, machine: &mut Machine, restart_ms: u64) {
        machine.crash();
        self.restart_ms[machine.number] = restart_ms;
    }

    pub(crate) fn allow_restart(&mut self, machine: usize) {
        self.restart_ms[machine] = 0;
    }

    /// Blocks the links from a machine, to it, or both.
    fn cut_off(&self, at: usize, machines: usize, (from, to): (bool, bool)) {
        let others = (0..machines).filter(|other| *other != at);
        let links = others.flat_map(|other| {
            let (from, to) = (from.then_some((at, other)), to.then_some((other, at)));
            from.into_iter().chain(to)
        });
        let blocked: BTreeSet<_> = links.collect();
        self.trace.record(format_args!("partition {blocked:?}"));
        self.network.block(blocked);
    }

    /// Tests that a leader's read lease is safe across a follower's quick restart. Cuts the leader off from follower A
    /// until A would vote for another node. Then restarts follower B, on which the lease now depends, and isolates the
    /// leader.
    ///
    /// A restarted node opens its shards only after it reaches the system group's leader. That leader is therefore
    /// chosen as A, so that B is back before the lease expires.
    fn quick_restart(&mut self, now_ms: u64, at: usize, machines: &[Machine]) {
        let mut awake: Vec<&Machine> = machines.iter().filter(|one| one.is_awake()).collect();
        awake.sort_by_key(|one| (one.number < at, one.number));
        let mut take = |fits: fn(&Machine) -> bool| {
            let found = awake.iter().position(|one| fits(one))?;
            Some(awake.remove(found).number)
        };
        let (first, leader) = (take(Machine::leads_system), take(Machine::leads_shard));
        let (Some(first), Some(leader), Some(second)) = (first, leader, take(|_| true)) else {
            return self.partition(now_ms, at, machines.len());
        };
        self.trace
            .record(format_args!("blink {second}, {first} misses {leader}"));
        let links = [(leader, first), (first, leader)];
        self.network.block(BTreeSet::from(links));
        let at_ms = now_ms + self.shape.lease_ms() + self.between(5, 120);
        (self.links_ms, self.quiet_ms) = (at_ms, at_ms + ELECTION_MS);
        self.quick_restart = Some(QuickRestart {
            machine: second,
            leader,
            at_ms,
        });
    }

    fn start_again(&mut self, now_ms: u64, quick_restart: &QuickRestart, machines: &mut [Machine]) {
        // The old leader must not learn of its successor.
        self.cut_off(quick_restart.leader, machines.len(), (true, true));
        self.links_ms = now_ms + self.between(200, 700);
        machines[quick_restart.machine].crash();
        self.restart_ms[quick_restart.machine] = now_ms + self.between(1, 5);
    }

    fn storm(&mut self, now_ms: u64) {
        let conditions = Conditions {
            lost_per_thousand: self.between(0, 300),
            delay_ms_max: self.between(1, 80),
            ..self.conditions
        };
        self.trace.record(format_args!("storm {conditions:?}"));
        self.network.set_conditions(conditions);
        self.conditions_ms = now_ms + self.between(100, 1_000);
    }

    fn flush_stores(&mut self, machines: &[Machine]) {
        if self.random.below(STORE_FLUSH_EVERY_MS) > 0 {
            return;
        }
        let at = self.random.below(machines.len());
        let group = self.random.below(crate::SHARDS as usize + 1) as u32;
        let stores = &machines[at].stores;
        stores.flush_up_to(cluster::store::GroupId(group), u64::MAX);
    }

    /// Ends all faults.
    pub(crate) fn heal(&mut self, now_ms: u64, machines: &mut [Machine]) {
        self.trace.record(format_args!("heal"));
        self.conditions = Conditions {
            delay_ms_max: 1,
            ..Conditions::default()
        };
        (self.links_ms, self.disks_ms, self.conditions_ms) = (0, 0, 0);
        self.quick_restart = None;
        self.restart_ms.fill(0);
        for machine in machines.iter_mut() {
            machine.crashes_in_splits.store(false, Ordering::Relaxed);
            if let Some(incarnation) = &machine.incarnation {
                incarnation.crash_trigger.doom_after(u64::MAX);
            }
        }
        self.recover(now_ms, machines);
    }

    /// Runs one millisecond of a phase without random faults.
    pub(crate) fn step_healed(&mut self, now_ms: u64, machines: &mut [Machine]) {
        self.flush_stores(machines);
        self.recover(now_ms, machines);
    }

    /// Completes the crash of a machine whose crash trigger has fired.
    pub(crate) fn finish_crash(&mut self, now_ms: u64, machine: &mut Machine) {
        machine.crash();
        // A crash during a split has no planned restart.
        if self.restart_ms[machine.number] <= now_ms {
            self.restart_ms[machine.number] = now_ms + self.between(1, 600);
        }
    }
}
