//! Lets each seed draw its own mixture of faults, which overlap with each other, with splits and with deploys.
//!
//! A run has only some of the short faults, so that the others do not hide their effects. It may also have slow flushes
//! on any set of machines, clock steps in both directions, a machine whose disks return from an earlier copy, and one that
//! loses value files.

use std::sync::atomic::Ordering;

use tests::random::Random;
use transport::ShardId;

use crate::bug::Bug;
use crate::faults::{self, Faults};
use crate::machine::{DiskCopy, Machine};
use crate::world::{FAULTY_MS, World};
use crate::{NODES, SHARDS, checks};

const HOUR_MS: i64 = 3_600_000;
const CLOCK_STEPS_MS: [i64; 4] = [
    2 * HOUR_MS,
    365 * 24 * HOUR_MS,
    -5 * HOUR_MS,
    -900 * HOUR_MS,
];
/// How far the cluster's time may be from the true time. Ordinary skew is below half a second.
const TIME_ERROR_MS_MAX: u64 = 2_000;
const FLUSHES_MS: [u64; 5] = [160, 300, 600, 1_100, 2_000];
/// The number of flushes within which a lost leader must be replaced.
const ELECTION_FLUSHES: u64 = 10;
/// The mean time between two changes of the flush times, and between two clock steps.
const CHANGE_EVERY_MS: usize = 1_500;
/// Enough time for a node to report its progress, and for the others to store it.
const REMEMBERED_MS: u64 = 2_500;
/// The most value files that a run damages.
const DAMAGED_FILES_MAX: usize = 3;

#[derive(Debug)]
struct Kinds {
    /// One bit for each kind of short fault.
    short: u32,
    has_slow_flushes: bool,
    has_clock_steps: bool,
    has_old_copy: bool,
    has_lost_values: bool,
}

/// The worst time for a restore: `absent` has missed some writes, and the only other machine that has them crashes.
struct Restore {
    machine: usize,
    copy: DiskCopy,
    absent: usize,
    absent_from_ms: u64,
    at_ms: u64,
}

pub(crate) struct Mixture {
    random: Random,
    kinds: Kinds,
    restore: Option<Restore>,
    /// The machine that keeps a wrong clock through a restart. If most did, no node could distinguish that from a long downtime.
    wrong_at_boot: usize,
    /// The only machine that loses data, because a group needs an operator if two have.
    lossy: usize,
    /// The times at which it loses a value file.
    damages_ms: Vec<u64>,
    lost_values: usize,
}

impl Mixture {
    pub(crate) fn new(mut random: Random) -> Self {
        Self {
            kinds: Kinds {
                short: random.below(1 << faults::KINDS) as u32,
                has_slow_flushes: random.below(2) == 0,
                has_clock_steps: random.below(2) == 0,
                has_old_copy: random.below(2) == 0,
                has_lost_values: random.below(2) == 1,
            },
            restore: None,
            wrong_at_boot: random.below(NODES),
            lossy: random.below(NODES),
            damages_ms: Vec::new(),
            lost_values: 0,
            random,
        }
    }

    /// Selects the short faults, and copies the disks of a machine that then restarts and serves clients.
    pub(crate) fn prepare(&mut self, world: &mut World) {
        world.trace.record(format_args!("{:?}", self.kinds));
        world.faults.restrict_to(self.kinds.short);
        // A drain can leave a group with one voter, and a loss of its data needs an operator's recovery.
        if self.kinds.has_old_copy || self.kinds.has_lost_values {
            world.operator.may_drain = false;
        }
        if self.kinds.has_old_copy {
            self.plan_restore(world);
        }
        if self.kinds.has_lost_values {
            for _ in 0..=self.random.below(DAMAGED_FILES_MAX) {
                let after_ms = self.random.below(FAULTY_MS as usize) as u64;
                self.damages_ms.push(world.trace.now_ms() + 1 + after_ms);
            }
        }
    }

    fn plan_restore(&mut self, world: &mut World) {
        let machine = self.lossy;
        let copy = world.machines[machine].copy();
        world.machines[machine].crash();
        world.until("the copied machine is back", |world| {
            world.machines[machine].is_ready()
        });
        world.add_more();
        world.wait_ms(REMEMBERED_MS);
        let absent_from_ms = world.trace.now_ms() + 1 + self.random.below(1_500) as u64;
        self.restore = Some(Restore {
            machine,
            copy,
            absent: (machine + 1 + self.random.below(NODES - 1)) % NODES,
            absent_from_ms,
            at_ms: absent_from_ms + 1 + self.random.below(1_500) as u64,
        });
    }

    /// Runs one millisecond of the phase with faults.
    pub(crate) fn step(&mut self, now_ms: u64, machines: &mut [Machine], faults: &mut Faults) {
        if self.kinds.has_slow_flushes && self.random.below(CHANGE_EVERY_MS) == 0 {
            self.slow_down(machines);
        }
        self.step_restore(now_ms, machines, faults);
        if self.damages_ms.contains(&now_ms) {
            self.lost_values += machines[self.lossy].damage_value_file(&mut self.random);
            faults.allow_restart(self.lossy);
        }
        // Last, because it corrects the clocks of the machines that have just crashed.
        if self.kinds.has_clock_steps {
            self.step_clocks(machines);
        }
    }

    /// Makes the flushes of some machines slow and those of the others fast. Returns the time of a slow one.
    fn slow_down(&mut self, machines: &[Machine]) -> u64 {
        let flush_ms = FLUSHES_MS[self.random.below(FLUSHES_MS.len())];
        for machine in machines {
            machine.set_flush_ms([0, flush_ms, flush_ms][self.random.below(3)]);
        }
        flush_ms
    }

    fn step_clocks(&mut self, machines: &[Machine]) {
        if self.random.below(CHANGE_EVERY_MS) == 0 {
            let step_ms = CLOCK_STEPS_MS[self.random.below(CLOCK_STEPS_MS.len())];
            // One running machine remains that knows the true time.
            for machine in machines.iter().filter(|it| it.groups().is_some()) {
                machine.set_clock_step_ms([0, step_ms, step_ms][self.random.below(3)]);
            }
        }
        for machine in machines.iter().filter(|it| it.incarnation.is_none()) {
            if machine.number != self.wrong_at_boot {
                machine.step_ms.store(0, Ordering::Relaxed);
            }
        }
    }

    fn step_restore(&mut self, now_ms: u64, machines: &mut [Machine], faults: &mut Faults) {
        if let Some(restore) = &self.restore
            && restore.absent_from_ms == now_ms
        {
            faults.keep_down(&mut machines[restore.absent]);
        }
        let Some(restore) = self.restore.take_if(|it| it.at_ms <= now_ms) else {
            return;
        };
        let intact = (0..NODES).find(|it| ![restore.machine, restore.absent].contains(it));
        let back_ms = now_ms + self.random.below(3_000) as u64;
        faults.keep_down_until(&mut machines[intact.unwrap()], back_ms);
        machines[restore.machine].return_to(restore.copy);
        faults.allow_restart(restore.machine);
        faults.allow_restart(restore.absent);
    }

    pub(crate) fn heal(machines: &[Machine]) {
        for machine in machines {
            machine.set_flush_ms(0);
            machine.set_clock_step_ms(0);
        }
    }

    /// Checks liveness while the disks stay slow: a crash or a planned stop is soon followed by new leaders.
    fn fail_over_slowly(&mut self, world: &mut World) -> u64 {
        let flush_ms = self.slow_down(&world.machines);
        world.clients.iter_mut().for_each(|client| client.left = 2);
        world.wait_ms(self.random.below(2 * flush_ms as usize) as u64);
        let lost = world.machines.iter().position(Machine::leads_shard);
        let lost = lost.unwrap_or(0);
        let began_ms = world.trace.now_ms();
        if self.random.below(2) == 0 {
            world.run_on(lost, |groups| async move { groups.transfer_all().await });
        }
        world.faults.keep_down(&mut world.machines[lost]);
        world.until("all groups have a leader again", |world| {
            let is_led = |shard| world.machines.iter().any(|it| it.leads_with_quorum(shard));
            (0..SHARDS).map(ShardId).all(is_led) && world.machines.iter().any(Machine::leads_system)
        });
        let took_ms = world.trace.now_ms() - began_ms;
        assert!(
            took_ms <= ELECTION_FLUSHES * flush_ms,
            "with flushes of {flush_ms} ms, the elections took {took_ms} ms"
        );
        Self::heal(&world.machines);
        world.faults.allow_restart(lost);
        world.until("all nodes are ready again", |world| {
            world.machines.iter().all(Machine::is_ready)
        });
        world.wait_for_clients();
        took_ms * 10 / flush_ms
    }
}

/// Checks that no clock step has moved the time of a group.
fn check_time(world: &mut World) {
    world.add_more();
    let (system_ms, true_ms) = (world.state(0).time_ms, world.trace.unix_ms());
    assert!(
        system_ms <= true_ms + TIME_ERROR_MS_MAX,
        "at {true_ms}, the system group is at {system_ms}"
    );
    for machine in &world.machines {
        let error_ms = machine
            .groups()
            .unwrap()
            .wall_ms()
            .abs_diff(world.trace.unix_ms());
        assert!(
            error_ms <= TIME_ERROR_MS_MAX,
            "a node's time is wrong by {error_ms} ms"
        );
    }
}

/// Plays the mixture of a seed, and returns a summary.
pub(crate) fn run(seed: u64) -> String {
    run_with(seed, Bug::None)
}

pub(crate) fn run_with(seed: u64, bug: Bug) -> String {
    let mut world = World::with_mixture(seed, bug);
    world.run();
    // With the bug, nothing is repaired, and the other checks must show the harm.
    if bug == Bug::None {
        world.until("the replicas that lost values are rebuilt", |world| {
            world
                .machines
                .iter()
                .all(|it| it.value_files.is_intact() && it.is_ready())
        });
    }
    checks::check(&mut world);
    if let Some(market) = world.market.take() {
        market.check(&mut world);
    }
    let mut mixture = world.mixture.take().unwrap();
    let mut summary = format!("seed {seed}, {:?}", mixture.kinds);
    if mixture.kinds.has_lost_values {
        summary += &format!(", {} lost values", mixture.lost_values);
    }
    if mixture.kinds.has_clock_steps {
        check_time(&mut world);
    }
    if mixture.kinds.has_slow_flushes {
        let tenths = mixture.fail_over_slowly(&mut world);
        summary += &format!(", a leader after {}.{} flushes", tenths / 10, tenths % 10);
        checks::check_cluster(&mut world);
    }
    summary
}
