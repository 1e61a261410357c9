//! Sends `add` requests (see `tests::oracle`) to three nodes under one-way and two-way network partitions, combined
//! with kills and suspensions. NATS and each node run in their own network namespace.
//!
//! The cluster must make progress while one node is isolated, apply every acknowledged request exactly once, and end
//! with equal replicas. `TROUPE_CHAOS_SECONDS=N` adds N seconds of random faults.

use std::time::{Duration, Instant};

use tests::cluster::{Cluster, Elections, Options};
use tests::oracle::{FILE, Load, Oracle, WORKER};
use tests::random::{Random, seed};

/// The number of acknowledged requests that shows that the cluster is making progress.
const PROGRESS: u64 = 50;
/// The time allowed for `PROGRESS` requests. It is generous because the machine may be busy.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long a client waits before it tries another node. An isolated node responds late or never.
const ATTEMPT: Duration = Duration::from_millis(400);
/// The number of the network namespace that runs NATS. The nodes use the following numbers.
const BUS: u8 = 0;

/// The blocked directions between two machines, from the first one's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cut {
    Both,
    Out,
    Back,
}

const CUTS: [Cut; 3] = [Cut::Both, Cut::Out, Cut::Back];

/// An additional fault during a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExtraFault {
    Nothing,
    BusRestarts,
    TheCutOffIsKilled,
    AnotherIsPaused,
}

const EXTRA_FAULTS: [ExtraFault; 4] = [
    ExtraFault::Nothing,
    ExtraFault::BusRestarts,
    ExtraFault::TheCutOffIsKilled,
    ExtraFault::AnotherIsPaused,
];

struct Chaos {
    cluster: Cluster,
    oracle: Oracle,
}

#[test]
fn leaders_that_are_cut_off_lose_nothing_that_was_acknowledged() {
    let mut chaos = Chaos::start(false);
    for (cut, meanwhile) in [
        (Cut::Both, ExtraFault::Nothing),
        (Cut::Out, ExtraFault::BusRestarts),
        (Cut::Back, ExtraFault::TheCutOffIsKilled),
        (Cut::Both, ExtraFault::AnotherIsPaused),
    ] {
        let leader = chaos.cluster.leader_of("Tally", "c0");
        chaos.cut_off(leader, cut, meanwhile);
    }
    chaos.inject_random_faults();
    chaos.finish();
}

#[test]
fn direct_connections_that_are_cut_lose_nothing_that_was_acknowledged() {
    let mut chaos = Chaos::start(true);
    for cut in [Cut::Both, Cut::Back] {
        // Both nodes still reach NATS, so their traffic falls back to NATS.
        let leader = chaos.cluster.leader_of("Tally", "c0");
        chaos.cut_between(leader, (leader + 1) % 3, cut);
    }
    let leader = chaos.cluster.leader_of("Tally", "c0");
    chaos.cut_off(leader, Cut::Out, ExtraFault::Nothing);
    chaos.finish();
}

impl Chaos {
    fn start(direct: bool) -> Self {
        let options = Options {
            isolated: true,
            elections: Elections::Production,
            direct,
            // Messages between groups must cross the partitions too.
            settings: "groups = 3\n".to_owned(),
            ..Options::default()
        };
        let cluster = Cluster::start(3, &options);
        cluster.deploy(&[(FILE, WORKER)]);
        let load = Load {
            attempt: ATTEMPT,
            ..Load::seeded()
        };
        let oracle = Oracle::start(&cluster.urls(), load);
        oracle.await_progress(2 * PROGRESS, TIMEOUT);
        Self { cluster, oracle }
    }

    /// Temporarily isolates a node from the other nodes and from NATS.
    fn cut_off(&mut self, node: usize, cut: Cut, meanwhile: ExtraFault) {
        let own = machine(node);
        let others: Vec<u8> = (BUS..=machine(2)).filter(|one| *one != own).collect();
        let name = self.cluster.nodes[node].name.clone();
        self.oracle
            .mark(&format!("{name} is cut off ({cut:?}); {meanwhile:?}"));
        others.iter().for_each(|other| self.cut(own, *other, cut));
        // The other two nodes make progress.
        self.progress();
        match meanwhile {
            ExtraFault::Nothing => return self.heal_all(node, &others, cut),
            ExtraFault::BusRestarts => self.cluster.bus().restart(),
            ExtraFault::TheCutOffIsKilled => {
                self.cluster.nodes[node].kill();
                self.cluster.nodes[node].start();
            }
            ExtraFault::AnotherIsPaused => {
                let other = (node + 1) % 3;
                self.cluster.nodes[other].pause();
                // With one node isolated and another paused, there is no quorum. Keep it so until read leases expire.
                std::thread::sleep(Duration::from_secs(1));
                self.cluster.nodes[other].resume();
            }
        }
        self.progress();
        self.heal_all(node, &others, cut);
    }

    fn heal_all(&mut self, node: usize, others: &[u8], cut: Cut) {
        let name = &self.cluster.nodes[node].name;
        self.oracle.mark(&format!("{name} is back"));
        let own = machine(node);
        others.iter().for_each(|other| self.heal(own, *other, cut));
        self.cluster.nodes[node].await_ready();
        self.progress();
    }

    /// Temporarily blocks the direct connection between two nodes.
    fn cut_between(&mut self, node: usize, other: usize, cut: Cut) {
        let names = [node, other].map(|one| self.cluster.nodes[one].name.clone());
        let [one, two] = &names;
        self.oracle
            .mark(&format!("{one} and {two} are partitioned ({cut:?})"));
        self.cut(machine(node), machine(other), cut);
        self.progress();
        self.oracle
            .mark(&format!("{one} and {two} are reconnected"));
        self.heal(machine(node), machine(other), cut);
        self.progress();
    }

    fn cut(&self, own: u8, other: u8, cut: Cut) {
        let network = self.cluster.network.as_ref().unwrap();
        blocked_links(own, other, cut).for_each(|(from, to)| network.cut(from, to).unwrap());
    }

    fn heal(&self, own: u8, other: u8, cut: Cut) {
        let network = self.cluster.network.as_ref().unwrap();
        blocked_links(own, other, cut).for_each(|(from, to)| network.heal(from, to).unwrap());
    }

    fn progress(&self) {
        self.oracle.await_progress(PROGRESS, TIMEOUT);
    }

    /// Injects random faults for `TROUPE_CHAOS_SECONDS`.
    fn inject_random_faults(&mut self) {
        let configured = std::env::var("TROUPE_CHAOS_SECONDS").ok();
        let seconds: u64 = configured.map_or(0, |text| text.parse().unwrap());
        let (started, mut random) = (Instant::now(), Random::new(seed()));
        while started.elapsed() < Duration::from_secs(seconds) {
            let node = random.below(3);
            let cut = CUTS[random.below(CUTS.len())];
            let meanwhile = EXTRA_FAULTS[random.below(EXTRA_FAULTS.len())];
            self.cut_off(node, cut, meanwhile);
        }
    }

    fn finish(mut self) {
        self.oracle.mark("no fault, after all of them");
        self.progress();
        let verdict = self.oracle.finish();
        let compared = self.cluster.await_equal_replicas(TIMEOUT);
        println!("{compared} replicas compared, all equal");
        for node in &self.cluster.nodes {
            let output = node.output();
            assert!(!output.contains("panicked"), "{}:\n{output}", node.name);
        }
        verdict.assert_holds();
    }
}

fn machine(node: usize) -> u8 {
    BUS + 1 + node as u8
}

/// Returns the blocked links as (from, to).
fn blocked_links(own: u8, other: u8, cut: Cut) -> impl Iterator<Item = (u8, u8)> {
    let blocked_links = [
        (cut != Cut::Back, (own, other)),
        (cut != Cut::Out, (other, own)),
    ];
    blocked_links
        .into_iter()
        .filter_map(|(is_cut, way)| is_cut.then_some(way))
}
