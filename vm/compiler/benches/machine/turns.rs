//! Measures turns per second for complete workers, without a log or network.

use vm::{Data, Worker};

use crate::measure::nanoseconds;
use crate::memory::allocations;
use crate::table::{Table, count};
use crate::workers::{ACCOUNT, ACTOR_COUNTER, COUNTER, Runner, Script, TRANSFER, WORKFLOW_COUNTER};

/// A message that none of the benchmark workers accepts.
const IGNORED: &str = r#"{"type":"OTHER","amount":1}"#;

pub(crate) fn print() {
    let columns = ["turn", "per second", "ns", "allocations", "instructions"];
    let mut table = Table::new("Turns on one core", &columns);
    measure(&mut table, "actor counter", &ACTOR_COUNTER, None);
    measure(&mut table, "workflow counter", &WORKFLOW_COUNTER, None);
    measure(&mut table, "counter", &COUNTER, None);
    measure(&mut table, "account", &ACCOUNT, None);
    measure(&mut table, "transfer", &TRANSFER, None);
    measure(
        &mut table,
        "message that the counter drops",
        &COUNTER,
        Some(IGNORED),
    );
    measure(
        &mut table,
        "message that the account drops",
        &ACCOUNT,
        Some(IGNORED),
    );
    replayed(&mut table);
    key(&mut table);
    table.print();
}

fn measure(table: &mut Table, name: &str, script: &'static Script, message: Option<&str>) {
    let runner = Runner::new(script);
    let mut worker = runner.idle_worker("a-4711");
    let message = match message {
        Some(json) => Data::from_json(json, &runner.limits).unwrap(),
        None => runner.message(),
    };
    // Warm up until the state reaches its full size.
    (0..20).for_each(|_| drop(runner.deliver(&mut worker, message.clone())));
    row(table, name, &runner, &mut worker, |_| message.clone());
}

fn row(
    table: &mut Table,
    name: &str,
    runner: &Runner,
    worker: &mut Worker,
    message: impl Fn(&Runner) -> Data,
) {
    let before = allocations();
    let turn = runner.deliver(worker, message(runner));
    let allocated = allocations() - before;
    let took = nanoseconds(|| runner.deliver(worker, message(runner)));
    table.row(&[
        name.to_owned(),
        count(1e9 / took),
        count(took),
        allocated.to_string(),
        turn.used.instructions.to_string(),
    ]);
}

/// Measures turns that decode each message from stored bytes, as replay does.
fn replayed(table: &mut Table) {
    let runner = Runner::new(&ACCOUNT);
    let mut worker = runner.idle_worker("a-4711");
    let bytes = runner.message().encode();
    row(
        table,
        "account, message from history",
        &runner,
        &mut worker,
        |_| Data::decode(&bytes).unwrap(),
    );
}

/// Measures computing the instance key of a message.
fn key(table: &mut Table) {
    let runner = Runner::new(&ACCOUNT);
    let message = runner.message();
    let key_of = || runner.program.key_of("Account", &message, &runner.limits);
    assert_eq!(key_of().unwrap(), "a-4711");
    // Count allocations only now, after the call above has allocated the VM's reusable memory.
    let before = allocations();
    key_of().unwrap();
    let allocated = allocations() - before;
    let took = nanoseconds(key_of);
    table.row(&[
        "`key` of a message".to_owned(),
        count(1e9 / took),
        count(took),
        allocated.to_string(),
        String::new(),
    ]);
}
