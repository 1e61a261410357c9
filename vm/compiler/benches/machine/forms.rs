//! Compares async and class workers with command trees, and the standard object model with QuickJS.

use vm::{Data, Limits, Worker};

use crate::lambdas::{ARGUMENT, FUNCTIONS};
use crate::measure::medians;
use crate::memory::allocations;
use crate::quickjs::QuickJs;
use crate::table::{Table, count};
use crate::workers::{ACTOR_COUNTER, COUNTER, Runner, Script, WORKFLOW_COUNTER};

static TREE_MAP: Script = Script {
    name: "Prices",
    text: "export const Prices = act(() => withState(() => new Map(Array.from({ length: 10000 }, (_, i) => ['k' + i, i])),
             prices => whileLoop(() => waitFor(m => true,
               m => modifyState(prices, computeState([m], m => map => new Map(map).set(m.args[0], m.args[1])))))))",
    config: "null",
    message: r#"{"type":"set","args":["k3",0]}"#,
};

static CLASS_MAP: Script = Script {
    text: "import { actor } from 'troupe'
           export const Prices = actor(class {
             prices = new Map(Array.from({ length: 10000 }, (_, i) => ['k' + i, i]))
             set(key, value) { this.prices.set(key, value) }
           })",
    ..TREE_MAP
};

pub(crate) fn print() {
    let columns = ["turn", "ns", "tree ns", "ratio", "allocations"];
    let mut table = Table::new("Workflows and actors, against command trees", &columns);
    compare(&mut table, "actor counter", &ACTOR_COUNTER, &COUNTER);
    compare(&mut table, "workflow counter", &WORKFLOW_COUNTER, &COUNTER);
    compare(
        &mut table,
        "set one of 10,000 `Map` entries",
        &CLASS_MAP,
        &TREE_MAP,
    );
    table.print();
    age();
    functions();
}

/// Returns a workload that delivers the script's message to a worker.
fn turns<'a>(runner: &'a Runner, worker: &'a mut Worker) -> impl FnMut(u64) + 'a {
    |times| (0..times).for_each(|_| drop(runner.deliver(worker, runner.message())))
}

fn compare(table: &mut Table, name: &str, script: &'static Script, tree: &'static Script) {
    let runners = [Runner::new(script), Runner::new(tree)];
    let [mut ours, mut theirs] = runners.each_ref().map(|runner| runner.idle_worker("a"));
    let (mut ours, mut theirs) = (
        turns(&runners[0], &mut ours),
        turns(&runners[1], &mut theirs),
    );
    let before = allocations();
    ours(1);
    let allocated = allocations() - before;
    let took = medians(&mut [&mut ours, &mut theirs]);
    table.row(&[
        name.to_owned(),
        count(took[0]),
        count(took[1]),
        format!("{:.3}", took[0] / took[1]),
        allocated.to_string(),
    ]);
}

/// Shows that a workflow's cost does not depend on the number of messages that it has handled.
fn age() {
    let runner = Runner::new(&WORKFLOW_COUNTER);
    let rounds = [10, 1_000_000];
    let workers = rounds.map(|rounds| {
        let mut worker = runner.worker("a");
        turns(&runner, &mut worker)(rounds);
        worker
    });
    let [mut young, mut old] = workers.each_ref().map(|worker| {
        |times| (0..times).for_each(|_| drop(runner.deliver(&mut worker.clone(), runner.message())))
    });
    let took = medians(&mut [&mut young, &mut old]);
    let mut table = Table::new(
        "The workflow counter by age",
        &["rounds", "bytes stored", "ns to copy and turn"],
    );
    for ((rounds, worker), took) in rounds.iter().zip(&workers).zip(took) {
        table.row(&[
            count(*rounds as f64),
            worker.encode(&runner.program).len().to_string(),
            count(took),
        ]);
    }
    table.print();
}

/// Calls each function from a loop in a handler, as QuickJS does.
fn functions() {
    const CALLS: u64 = 64;
    let columns = ["function", "ours ns", "QuickJS ns", "speedup"];
    let mut table = Table::new(
        "Functions in an actor, against QuickJS (quickjs-ng)",
        &columns,
    );
    let quickjs = QuickJs::new();
    let mut logarithms = 0.0;
    for (name, source) in FUNCTIONS {
        let text = format!(
            "import {{ actor }} from 'troupe'
             const f = {source}
             export const Caller = actor(class {{ m = {ARGUMENT}; call(times) {{ while (times-- > 0) f(this.m) }} }})"
        );
        let mut runner = Runner::new(Box::leak(Box::new(Script {
            name: "Caller",
            text: text.leak(),
            config: "null",
            message: "null",
        })));
        runner.limits.turn_instructions = u64::MAX;
        let message = format!(r#"{{"type":"call","args":[{CALLS}]}}"#);
        let message = Data::from_json(&message, &Limits::default()).unwrap();
        let mut worker = runner.worker("a");
        let mut ours =
            |times| (0..times).for_each(|_| drop(runner.deliver(&mut worker, message.clone())));
        let took = quickjs.with(source, ARGUMENT, |repeat, _| {
            medians(&mut [&mut ours, &mut |times| repeat(times * CALLS)])
        });
        let [ours, theirs] = [took[0], took[1]].map(|took| took / CALLS as f64);
        logarithms += (theirs / ours).ln();
        table.row(&[
            name.to_owned(),
            count(ours),
            count(theirs),
            format!("{:.2}", theirs / ours),
        ]);
    }
    let mean = (logarithms / FUNCTIONS.len() as f64).exp();
    table.row(&[
        "geometric mean".to_owned(),
        String::new(),
        String::new(),
        format!("{mean:.2}"),
    ]);
    table.print();
}
