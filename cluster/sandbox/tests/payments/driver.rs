//! The operations that both payment tests perform on their sandbox.

use std::collections::BTreeMap;

use cluster::dispatch::RequestEvent;
use cluster::query::InstanceView;
use sandbox::{ExternalServices, Sandbox};
use transport::MessageId;
use vm::Program;
use vm::migration::{AcceptedRisks, Plan};

use crate::payments::random::Random;

pub(crate) const ENTRY: &str = "orders.js";

/// The clients act within this time.
pub(crate) const ACTIVE_MS: u64 = 5_000;

/// A bank whose requests take simulated time.
pub(crate) trait TimedBank: ExternalServices {
    fn set_time(&mut self, now_ms: u64);

    /// Returns the time at which the first request in progress is performed.
    fn next_due_ms(&self) -> Option<u64>;

    /// Performs that request, and returns its reply unless the connection was lost.
    fn perform_next(&mut self) -> Option<(MessageId, RequestEvent)>;
}

/// Returns the files of a script, which may import the package `pay` with the source `library`.
pub(crate) fn files(script: &str, library: &str) -> BTreeMap<String, String> {
    let files = [
        (ENTRY, script),
        (
            "node_modules/pay/package.json",
            r#"{ "name": "pay", "type": "module" }"#,
        ),
        ("node_modules/pay/index.js", library),
    ];
    BTreeMap::from(files.map(|(name, text)| (name.to_owned(), text.to_owned())))
}

/// Adds a backup and its restore to a schedule, and repeats the actions that the restore loses.
pub(crate) fn schedule_restore<A: Copy>(
    actions: &mut Vec<(u64, A)>,
    random: &mut Random,
    back_up: A,
    restore: A,
) {
    let backup_ms = random.below(ACTIVE_MS / 2);
    let restore_ms = backup_ms + random.below(ACTIVE_MS);
    let repeated: Vec<_> = actions
        .iter()
        .filter(|(at_ms, _)| (backup_ms + 1..=restore_ms).contains(at_ms))
        .map(|&(at_ms, action)| (at_ms + restore_ms - backup_ms, action))
        .collect();
    actions.extend([(backup_ms, back_up), (restore_ms, restore)]);
    actions.extend(repeated);
}

pub(crate) fn deploy(sandbox: &mut Sandbox<impl TimedBank>, program: &Program) {
    let names: Vec<&str> = program
        .workers()
        .map(|worker| worker.name.as_str())
        .collect();
    sandbox.deploy(program, &names).unwrap();
}

/// Runs the workers and the bank up to a time.
pub(crate) fn advance(sandbox: &mut Sandbox<impl TimedBank>, until_ms: u64) {
    loop {
        let bank_ms = sandbox.services().next_due_ms();
        let due = bank_ms.into_iter().chain(sandbox.next_due_ms()).min();
        let now_ms = due.unwrap_or(until_ms).min(until_ms);
        sandbox.services_mut().set_time(now_ms);
        sandbox.advance(now_ms).unwrap();
        if bank_ms == Some(now_ms) {
            if let Some((request, reply)) = sandbox.services_mut().perform_next() {
                sandbox.report(request, reply).unwrap();
            }
        } else if now_ms == until_ms {
            break;
        }
    }
}

/// Plans a migration from the first program to the second, without accepting any risk.
pub(crate) fn plan(programs: &[Program], view: &InstanceView) -> Plan {
    let risks = AcceptedRisks::default();
    Plan::new(&programs[0], &programs[1], &view.worker, risks).unwrap()
}

/// Tries to move an instance from the first program to the second, and returns whether it has moved.
pub(crate) fn migrate(
    sandbox: &mut Sandbox<impl TimedBank>,
    programs: &[Program],
    view: &InstanceView,
) -> bool {
    let plan = plan(programs, view);
    let checked = sandbox
        .check_migration(view, &programs[1], &plan)
        .unwrap()
        .unwrap();
    let has_moved = sandbox.apply_migration(view, &plan, &checked).unwrap();
    if let Err(reason) = checked.outcome {
        let address = &view.address;
        println!("{address} stays: {reason}: {:?}", checked.differences);
    }
    has_moved
}

/// Loads an instance with the program that it runs.
pub(crate) fn worker(programs: &[Program], view: &InstanceView) -> vm::Worker {
    let program = programs
        .iter()
        .find(|program| program.hash().0 == view.program.0)
        .unwrap();
    cluster::engine::script::run(program, view.snapshot.as_ref().unwrap()).unwrap()
}
