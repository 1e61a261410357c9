//! Compares the provider's ledger and the stock with the customers' intent: every intended effect happens exactly once,
//! nothing else happens, and an effect is undone if and only if its saga has failed.

use std::collections::{BTreeMap, BTreeSet};

use cluster::query::{self, InstanceView};
use cluster::record::{InstanceStatus, TurnInput};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};

use super::customers::{Checkout, Customers, Fate};
use super::{ACTORS, programs};
use crate::orders::instances;

/// The effects of a saga in their order, each with its undo.
const STEPS: [(&str, &str); 3] = [
    ("deposit", "refund deposit"),
    ("hold", "release"),
    ("balance", "refund balance"),
];
/// The further effects of a checkout that completes.
const COMPLETION: [&str; 4] = ["ship", "postage", "duty", "bill"];

/// How often each situation has occurred in some runs.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts(BTreeMap<String, u64>);

impl Counts {
    fn note(&mut self, situation: &str, count: u64) {
        *self.0.entry(situation.to_owned()).or_default() += count;
    }

    pub(crate) fn add(&mut self, other: &Counts) {
        for (situation, count) in &other.0 {
            self.note(situation, *count);
        }
    }

    /// Asserts that the workload has met the faults and the deploys. A single seed can miss them.
    pub(crate) fn assert_coverage(&self) {
        assert!(!self.0.is_empty(), "no seed has run workflows");
        for (situation, count) in &self.0 {
            assert!(*count > 0, "no {situation}: {self:?}");
        }
    }
}

/// The state of the workload in one shard.
pub(crate) struct ShardReport {
    checkouts: Vec<InstanceView>,
    stock: Vec<String>,
    actor_moves: u64,
}

impl ShardReport {
    pub(crate) fn read(reader: &dyn StateRead) -> Self {
        let stock = instances(reader, "Stock").into_iter().flat_map(|view| {
            let fields = programs::state(reader, &view).unwrap();
            let entries = fields.property("entries").unwrap().to_json();
            serde_json::from_str::<Vec<String>>(&entries).unwrap()
        });
        let actor_moves = ACTORS
            .into_iter()
            .flat_map(|name| instances(reader, name))
            .flat_map(|view| query::history(reader, &view.address, 0, 1_000).unwrap())
            .filter(|(_, record)| matches!(record.input, TurnInput::Migrated { .. }));
        Self {
            checkouts: instances(reader, "Checkout"),
            stock: stock.collect(),
            actor_moves: actor_moves.count() as u64,
        }
    }
}

/// Checks a run whose checkouts have ended.
pub(crate) fn check(customers: &Customers, shards: &[ShardReport]) -> Counts {
    let ledger = customers.provider.ledger();
    assert!(
        ledger.conflicts.is_empty(),
        "different requests have one key: {:?}",
        ledger.conflicts
    );
    let refund = |receipt: &usize| format!("refund {}", ledger.charges[*receipt]);
    let mut effects = ledger.charges.clone();
    effects.extend(ledger.refunds.iter().map(refund));
    effects.extend(shards.iter().flat_map(|shard| shard.stock.clone()));

    let mut missing = BTreeSet::new();
    for checkout in &customers.checkouts {
        check_status(checkout, shards);
        missing.extend(intended_effects(checkout, &effects));
    }
    for effect in &effects {
        assert!(
            missing.remove(effect),
            "an effect is repeated or unintended: `{effect}` in {effects:?}"
        );
    }
    assert!(
        missing.is_empty(),
        "intended effects are missing: {missing:?} in {effects:?}"
    );

    let mut counts = Counts::default();
    counts.note("runs", 1);
    counts.note("charges", ledger.charges.len() as u64);
    counts.note("charges during faults", ledger.during_faults.charges as u64);
    counts.note("refunds", ledger.refunds.len() as u64);
    counts.note("refunds during faults", ledger.during_faults.refunds as u64);
    counts.note("repeated requests", ledger.repetitions);
    for shard in shards {
        counts.note("actors moved by a deploy", shard.actor_moves);
    }
    counts
}

fn check_status(checkout: &Checkout, shards: &[ShardReport]) {
    let intended = match checkout.fate {
        Fate::Completes => InstanceStatus::Completed,
        Fate::Declined | Fate::Expires | Fate::SoldOut => InstanceStatus::Failed,
        Fate::Cancelled { .. } => InstanceStatus::Killed,
    };
    let mut views = shards.iter().flat_map(|shard| &shard.checkouts);
    let view = views.find(|view| view.address == checkout.address());
    let view = view.unwrap_or_else(|| panic!("{checkout:?} is lost"));
    assert_eq!(view.status, intended, "{checkout:?}: {:?}", view.error);
}

fn intended_effects(checkout: &Checkout, actual: &[String]) -> Vec<String> {
    let effect = |name: &str| format!("{name} {}", checkout.id);
    let reached = match checkout.fate {
        Fate::Completes | Fate::Expires | Fate::SoldOut => STEPS.len(),
        Fate::Declined => STEPS.len() - 1,
        // A cancellation can arrive at any step.
        Fate::Cancelled { .. } => STEPS
            .iter()
            .take_while(|(step, _)| actual.contains(&effect(step)))
            .count(),
    };
    let steps = &STEPS[..reached];
    let mut intended = Vec::from_iter(steps.iter().map(|(step, _)| effect(step)));
    if checkout.fate == Fate::Completes {
        intended.extend(COMPLETION.map(effect));
        intended.push(format!("membership {}", checkout.customer));
    } else {
        intended.extend(steps.iter().map(|(_, undo)| effect(undo)));
    }
    intended
}
