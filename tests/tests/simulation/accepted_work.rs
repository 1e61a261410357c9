//! Plays the scenarios of accepted work on real shards.

mod stored;

use std::collections::BTreeMap;

use tests::budget::simulation_seeds;
use transport::ShardId;
use vm::Semantics;
use vm::semantics::LATEST;

use crate::accepted_work::client::{Report, play};
use crate::accepted_work::oracle::Fate;
use crate::accepted_work::scenario::{CATALOG, Retries, Scenario};
use crate::accepted_work::{Receiver, program};
use crate::simulation::random::Random;
use crate::simulation::small_cluster::{SmallCluster, Template};

const CLIENT: &str = r#"
import { service } from "troupe";
const request = message => service("Receiver").perform(message);
"#;
const SEEDS: u64 = 100;

/// A program, deployed to clusters of one and of three shards.
struct Deployment {
    program: vm::Program,
    single: Vec<Template>,
    sharded: Vec<Template>,
    crashes: u64,
}

impl Deployment {
    fn new(retries: Retries, semantics: Semantics) -> Self {
        let program = program::compile(CLIENT, retries, semantics);
        let commands = program::deploy(&program, semantics);
        let templates = |count: u32| {
            Vec::from_iter(
                (0..count).map(|shard| Template::new(ShardId(shard), count, commands.clone())),
            )
        };
        Self {
            program,
            single: templates(1),
            sharded: templates(3),
            crashes: 0,
        }
    }

    fn run(&mut self, scenario: &'static Scenario, seed: u64) -> Report {
        let mut random = Random::new(seed);
        let templates = if random.percent(25) {
            &self.sharded
        } else {
            &self.single
        };
        let receiver = Receiver::new(seed);
        let mut cluster = SmallCluster::new(random, templates, receiver.clone());
        let report = play(scenario, seed, &mut cluster, &self.program, &receiver);
        self.crashes += cluster.crashes;
        report
    }
}

#[test]
fn never_vanishes() {
    let mut deployments: BTreeMap<Retries, Deployment> = BTreeMap::new();
    let mut fates: BTreeMap<&str, BTreeMap<Fate, u64>> = BTreeMap::new();
    let mut failed = Vec::new();
    for seed in simulation_seeds(SEEDS) {
        let scenario = CATALOG.of_seed(seed);
        let name = scenario.name.as_str();
        let retries = scenario.retries(seed);
        let deployment = deployments
            .entry(retries)
            .or_insert_with(|| Deployment::new(retries, LATEST));
        let report = deployment.run(scenario, seed);
        for fate in report.fates {
            *fates.entry(name).or_default().entry(fate).or_default() += 1;
        }
        if !report.violations.is_empty() {
            println!("seed {seed}, {name}, {retries:?}: {:?}", report.violations);
            println!("  {}", report.log.join("\n  "));
            failed.push(seed);
        }
    }
    for (name, counts) in fates {
        println!("{name}: {counts:?}");
    }
    let crashes: u64 = deployments.values().map(|it| it.crashes).sum();
    println!("{crashes} leaders crashed");
    assert!(
        failed.is_empty(),
        "seeds {failed:?} failed; TROUPE_TEST_SEED repeats one"
    );
}
