//! The property test of workflows and actors. An operator settles every suspension truthfully, and the ledger must then be what the
//! author has intended, unless the run reports a side effect.

mod bank;
mod generate;
mod stored;
mod world;

use std::collections::BTreeMap;

use cluster::record::{DisplayStatus, InstanceStatus};

use super::{EXAMPLES_MAX, budget, setting};
use bank::HOUR_MS;
use generate::{IDS, Kind, Order};
use world::{Programs, World};

const PROGRAMS_PER_SEED: u64 = 25;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Right,
    /// The ledger is wrong, and the run reports a side effect.
    Reported,
    /// The ledger differs by an effect that a restored backup never knew.
    LostByRestore,
    ChargedTwice,
    NotCharged,
    NotRefunded,
    /// The order has not succeeded although nothing has refused or cancelled it, or it has never ended.
    Abandoned,
}

/// Returns the money that has moved for an id: at the bank, or to another worker.
fn balance(world: &World, id: u64) -> f64 {
    let charges = world
        .sandbox
        .services()
        .accounts
        .get(&id)
        .map_or(0, |it| it.charges.len());
    world.credit(id) + charges as f64
}

fn judge(world: &World, at: usize, order: &Order) -> Verdict {
    let first = (at as u64 + 1) * IDS;
    let mut accounts = world
        .sandbox
        .services()
        .accounts
        .range(first..first + IDS)
        .map(|(_, it)| it);
    let may_fail = world.cancelled.contains(&at) || accounts.clone().any(|it| it.has_refused);
    let view = world.view(&format!("{}/1", order.name)).unwrap();
    let is_stuck = view.display_status() == DisplayStatus::Suspended
        || order.kind == Kind::Workflow && view.status == InstanceStatus::Running;
    let ids = (first..first + IDS).map(|id| match (balance(world, id), world.paid.contains(&id)) {
        (2.0.., _) => Verdict::ChargedTwice,
        (1.0, _) if !order.ids.contains(&id) => Verdict::ChargedTwice,
        (..0.0, _) | (0.0, true) => Verdict::NotCharged,
        (1.0, false) if order.has_undos => Verdict::NotRefunded,
        (_, false) if is_stuck || !may_fail && order.ids.contains(&id) => Verdict::Abandoned,
        _ => Verdict::Right,
    });
    let is_lost = accounts.any(|it| {
        it.accepted_ms
            .iter()
            .any(|at_ms| world.lost_ms.contains(at_ms))
    });
    match ids.max().unwrap() {
        Verdict::Right => Verdict::Right,
        _ if is_lost => Verdict::LostByRestore,
        _ if !world.worker(&view).unresolved().is_empty() => Verdict::Reported,
        wrong => wrong,
    }
}

/// Returns whether the faults of the bank or a mistake of the program explain a suspension.
fn is_justified(world: &World, order: &Order, (code, message): &(String, String)) -> bool {
    let outage = &world.sandbox.services().outage;
    let has_restore = !world.lost_ms.is_empty();
    match code.as_str() {
        "E0301" => message.contains("reading 'code'"),
        // Without an undo of its own, the step `ship` cannot distinguish a bare 402 from an unpaid account.
        "E0361" | "E0362"
            if message.starts_with("step \"ship\"") && message.contains("status 402") =>
        {
            true
        }
        "E0361" => outage.end - outage.start >= 10 * HOUR_MS,
        "E0362" if message.contains("idempotent: false") => true,
        // A run that waits for its operator holds its other requests too.
        "E0362" if message.contains("expired") => world.suspensions[&order.name].len() > 1,
        "E0362" => has_restore,
        _ => order.has_mistake,
    }
}

fn describe(world: &World, at: usize) -> String {
    let (order, first) = (&world.orders[at], (at as u64 + 1) * IDS);
    let accounts = world.sandbox.services().accounts.range(first..first + IDS);
    let logs = accounts.map(|(id, it)| {
        let latest = &it.log[it.log.len().saturating_sub(14)..];
        format!(
            "{id} has {}, paid {}\n  {}",
            balance(world, *id),
            world.paid.contains(id),
            latest.join("\n  ")
        )
    });
    let view = world.view(&format!("{}/1", order.name)).unwrap();
    format!(
        "{}\n{:?} {:?}, cancelled: {}, lost: {:?}\n{:?}\n{}",
        order.source,
        view.display_status(),
        view.error.map(|it| it.message),
        world.cancelled.contains(&at),
        world.lost_ms,
        world.suspensions.get(&order.name),
        Vec::from_iter(logs).join("\n")
    )
}

#[test]
fn resent_requests_pay_as_intended() {
    let source = Programs {
        scripts: u64::MAX,
        first: world::compile,
        fixed: world::compile,
    };
    check(source, 100);
}

fn check(source: Programs, default_programs: u64) {
    let programs = setting("TROUPE_TEST_CASES").unwrap_or(default_programs);
    let (mut counts, mut examples) = (
        BTreeMap::<Verdict, u64>::new(),
        BTreeMap::<Verdict, usize>::new(),
    );
    let (mut correct, mut needless, mut suspended, mut migrated) = (0, 0, 0, [0; 2]);
    for seed in budget::seeds(programs.div_ceil(PROGRAMS_PER_SEED)) {
        let world = World::run(seed, PROGRAMS_PER_SEED, source);
        migrated = [0, 1].map(|at| migrated[at] + world.migrated[at]);
        for (at, order) in world.orders.iter().enumerate() {
            let verdict = judge(&world, at, order);
            let suspensions = world
                .suspensions
                .get(&order.name)
                .map_or(&[][..], Vec::as_slice);
            let is_needless =
                !order.has_mistake && !suspensions.iter().all(|it| is_justified(&world, order, it));
            *counts.entry(verdict).or_default() += 1;
            correct += u64::from(!order.has_mistake);
            (needless, suspended) = (
                needless + u64::from(is_needless),
                suspended + u64::from(!suspensions.is_empty()),
            );
            let is_notable =
                is_needless || !matches!(verdict, Verdict::Right | Verdict::LostByRestore);
            let examples = examples.entry(verdict).or_default();
            if is_notable && *examples < EXAMPLES_MAX {
                *examples += 1;
                println!(
                    "\nTROUPE_TEST_SEED={seed} TROUPE_TEST_CASES=1: {verdict:?}\n{}",
                    describe(&world, at)
                );
            }
        }
    }
    println!(
        "{counts:?}; {suspended} suspended, {needless} of {correct} correct ones needlessly; migrated or not: {migrated:?}"
    );
    assert!(
        counts
            .keys()
            .all(|verdict| *verdict <= Verdict::LostByRestore),
        "{counts:?}"
    );
    // Reporting or suspending every payment would satisfy the oracle too.
    let total = counts.values().sum();
    assert_at_most_percent(5, total - counts[&Verdict::Right], total);
    assert_at_most_percent(1, needless, correct);
    assert_at_most_percent(5, migrated[1], migrated[0] + migrated[1]);
}

/// A run with new seeds is a random sample, so it may exceed the rate by three standard deviations.
#[track_caller]
fn assert_at_most_percent(percent: u64, count: u64, total: u64) {
    let is_random = setting("TROUPE_TEST_FIRST_SEED").is_some();
    let margin = u64::from(is_random) * 30 * (total * percent).isqrt();
    assert!(
        count * 100 <= total * percent + margin,
        "{count} of {total} is more than {percent}%"
    );
}
