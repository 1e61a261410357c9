//! Tests of migrating running instances to a new program.

mod routes;

use bytes::Bytes;
use vm::Semantics;

use super::next_runs::{emitted, replays, version_2_bench as bench};
use super::scripts::{deploy, send_json, states};
use super::*;
use crate::engine::script;
use crate::entries::command::Migrate;
use crate::entries::outcome::Migrated;

const COUNTER: &str = "
export const Counter = act((self, { outbox }) => withState(() => 0, total => whileLoop(() => waitFor(m => m.add, m =>
  sequence(() => [modifyState(total, readState(m, m => n => n + m.add)), send(outbox, total)])))),
  { daemon: true, key: m => m.key });
";

/// Deploys a script, migrates the instances of `name` to it, and returns how many were migrated.
fn migrate(bench: &mut Bench, name: &str, script: &str) -> u64 {
    let instances = |bench: &Bench| {
        let (namespace, name) = (Namespace::default(), address(name));
        query::instances(bench.shard.store(), &namespace, Some(&name), None, 1000).unwrap()
    };
    let before = instances(bench);
    deploy(bench, "test.js", script);
    let to = query::active_program(bench.shard.store(), &Namespace::default(), name);
    let to = to.unwrap().unwrap();
    let program = |bench: &Bench, id| {
        let bytes = query::installed_program(bench.shard.store(), id).unwrap();
        script::decode(&bytes.unwrap()).unwrap()
    };
    let new = program(bench, to);
    let mut from: Vec<ProgramId> = before.iter().map(|view| view.program).collect();
    from.sort_unstable();
    from.dedup();
    let from = from.into_iter().filter(|from| *from != to);
    let plans = from.map(|from| {
        let accepted = vm::migration::AcceptedRisks::default();
        let plan = vm::migration::Plan::new(&program(bench, from), &new, name, accepted);
        (from, Bytes::from(plan.unwrap().encode()))
    });
    let mut command = Migrate {
        name: address(name),
        to,
        plans: plans.collect(),
        after: None,
    };
    let mut all = 0;
    loop {
        match bench.one(Command::Migrate(command.clone())) {
            Outcome::Migrated(Migrated { moved, next }) => {
                all += moved;
                command.after = next;
            }
            other => panic!("{other:?}"),
        }
        if command.after.is_none() {
            return all;
        }
    }
}

#[test]
fn instances_keep_their_state_and_run_the_new_script() {
    let mut bench = bench(COUNTER);
    for key in 0..600 {
        send_json(
            &mut bench,
            "Counter",
            &format!(r#"{{ "key": "k{key}", "add": 3 }}"#),
        );
    }
    let twice = COUNTER.replace("n + m.add", "n + 2 * m.add");
    assert_eq!(migrate(&mut bench, "Counter", &twice), 600);
    assert_eq!(
        migrate(&mut bench, "Counter", &twice),
        0,
        "they are already migrated"
    );
    send_json(&mut bench, "Counter", r#"{ "key": "k7", "add": 2 }"#);
    assert_eq!(emitted(&bench, "Counter/k7"), ["3", "7"]);
    replays(&bench, "Counter/k7");
    bench.reopen(Arc::new(script::ScriptEngine));
    assert_eq!(states(&bench, "Counter/k7"), ["7"]);
    assert_eq!(states(&bench, "Counter/k599"), ["3"]);
    assert_eq!(migrate(&mut bench, "Counter", COUNTER), 600);
    send_json(&mut bench, "Counter", r#"{ "key": "k7", "add": 1 }"#);
    assert_eq!(emitted(&bench, "Counter/k7"), ["3", "7", "8"]);
}

#[test]
fn the_last_deploy_decides_which_program_instances_have() {
    let mut bench = bench(COUNTER);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    send_json(&mut bench, "Counter", r#"{ "key": "a", "add": 3 }"#);
    let first = bench.view("Counter/a").unwrap().program;
    let twice = COUNTER.replace("n + m.add", "n + 2 * m.add");
    assert_eq!(migrate(&mut bench, "Counter", &twice), 1);
    let late = bench.one(Command::Migrate(Migrate {
        name: address("Counter"),
        to: first,
        plans: Vec::new(),
        after: None,
    }));
    assert_eq!(rejection(late).code, crate::codes::SUPERSEDED);
}

#[test]
fn a_child_takes_its_new_script_although_another_one_serves_its_name() {
    let parent = "
const Counter = act(() => waitFor(m => m.end));
export const Parent = act(() => sequence(() => [spawn(Counter), waitFor(m => m.end)]), { daemon: true });
";
    let mut bench = bench(parent);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    let to = query::active_program(bench.shard.store(), &Namespace::default(), "Parent");
    deploy(&mut bench, "other.js", COUNTER);
    let moved = bench.one(Command::Migrate(Migrate {
        name: address("Counter"),
        to: to.unwrap().unwrap(),
        plans: Vec::new(),
        after: None,
    }));
    assert!(matches!(moved, Outcome::Migrated(_)), "{moved:?}");
}

#[test]
fn the_mailbox_is_offered_to_the_new_script() {
    let order = "
export const Order = act((self, { outbox }) => sequence(() => [
  waitFor(m => m.paid, m => send(outbox, 'ship'), { others: 'keep' }),
  waitFor(m => m.note, m => send(outbox, 'noted')), delay(1000)]), { key: m => 'a' });
";
    let mut bench = bench(order);
    send_json(&mut bench, "Order", r#"{ "note": 1 }"#);
    send_json(&mut bench, "Order", r#"{ "free": 1 }"#);
    assert_eq!(emitted(&bench, "Order/a"), Vec::<String>::new());
    let free = order.replace("m => m.paid", "m => m.paid || m.free");
    assert_eq!(migrate(&mut bench, "Order", &free), 1);
    assert_eq!(emitted(&bench, "Order/a"), [r#""ship""#, r#""noted""#]);
    replays(&bench, "Order/a");
}

#[test]
fn a_migration_ends_a_backoff() {
    let clock = "
export const Clock = act((self, { outbox }) => withState(() => 5, seen => sequence(() => [
  delay(1000), modifyState(seen, n => n.not.there), send(outbox, seen), waitFor(m => m.end)])),
  { key: m => 'a', restart: { attempts: 9, backoff: 3600000 } });
";
    let mut bench = bench(clock);
    send_json(&mut bench, "Clock", "{}");
    bench.advance(1000);
    assert!(bench.view("Clock/a").unwrap().backoff_until_ms.is_some());
    assert_eq!(
        migrate(&mut bench, "Clock", &clock.replace("n.not.there", "n + 1")),
        1
    );
    assert_eq!(emitted(&bench, "Clock/a"), ["6"]);
    assert_eq!(bench.view("Clock/a").unwrap().backoff_until_ms, None);
}

#[test]
fn an_instance_that_cannot_migrate_continues_unchanged() {
    let mut bench = bench(COUNTER);
    send_json(&mut bench, "Counter", r#"{ "key": "a", "add": 3 }"#);
    let other = "export const Counter = act(() => waitFor(m => m.other, m => noop()), { key: m => m.key });";
    assert_eq!(migrate(&mut bench, "Counter", other), 0);
    send_json(&mut bench, "Counter/a", r#"{ "key": "a", "add": 2 }"#);
    assert_eq!(emitted(&bench, "Counter/a"), ["3", "5"]);
}

#[test]
fn a_new_limit_applies_to_waiting_runs() {
    let job = "
export const Job = act((self, { outbox }) => sequence(() => [send(outbox, 'begins'), waitFor(m => m.end)]), { limit: { runs: 1 } });
";
    let mut bench = bench(job);
    let all = ["Job/1", "Job/2", "Job/3", "Job/4"];
    for job in all {
        send_json(&mut bench, job, r#"{ "go": 1 }"#);
    }
    let started = |bench: &Bench| {
        let started = all.iter().filter(|job| !emitted(bench, job).is_empty());
        started.count()
    };
    assert_eq!(started(&bench), 1);
    let more = job.replace("runs: 1", "runs: 3");
    assert_eq!(migrate(&mut bench, "Job", &more), 4);
    assert_eq!(started(&bench), 3);
    send_json(&mut bench, "Job/1", r#"{ "end": 1 }"#);
    assert_eq!(started(&bench), 4);
}

#[test]
fn a_deploy_is_no_consequence_of_a_message() {
    let mut bench = bench(COUNTER);
    let added = send_json(&mut bench, "Counter", r#"{ "key": "a", "add": 3 }"#).message;
    let story = |bench: &Bench| query::story(bench.shard.store(), added, None, 100).unwrap();
    let before = story(&bench);
    assert!(!before.is_empty());
    let twice = COUNTER.replace("n + m.add", "n + 2 * m.add");
    assert_eq!(migrate(&mut bench, "Counter", &twice), 1);
    assert_eq!(story(&bench), before);
}

#[test]
fn a_converted_state_can_be_rolled_back_until_the_next_turn() {
    let page = "
export const Page = act((self, { outbox }) => withState(() => ({ n: 0 }), page => whileLoop(() => waitFor(m => m.add,
  m => sequence(() => [modifyState(page, p => ({ ...p, n: p.n + 1 })), send(outbox, page)])))), { key: m => m.key });
";
    let mut bench = bench(page);
    for key in ["a", "b"] {
        let message = format!(r#"{{ "key": "{key}", "add": 1 }}"#);
        send_json(&mut bench, "Page", &message);
    }
    let of = |migrate: &str| {
        page.replace(
            "send(outbox, page)])))), {",
            &format!("send(outbox, page)]))), {{ version: 2, migrate: old => ({migrate}) }}), {{"),
        )
    };
    assert_eq!(
        migrate(&mut bench, "Page", &of("{ old }.no")),
        0,
        "nothing was returned"
    );
    assert_eq!(states(&bench, "Page/a"), [r#"{"n":1}"#]);
    assert_eq!(migrate(&mut bench, "Page", &of("{ n: old.m * 2 }")), 2);
    assert_eq!(states(&bench, "Page/a"), [r#"{"n":null}"#]);
    send_json(&mut bench, "Page", r#"{ "key": "b", "add": 1 }"#);
    bench.reopen(Arc::new(script::ScriptEngine));
    assert_eq!(
        migrate(&mut bench, "Page", page),
        1,
        "`b` has had a turn since"
    );
    assert_eq!(states(&bench, "Page/a"), [r#"{"n":1}"#]);
    send_json(&mut bench, "Page", r#"{ "key": "a", "add": 1 }"#);
    assert_eq!(emitted(&bench, "Page/a"), [r#"{"n":1}"#, r#"{"n":2}"#]);
    replays(&bench, "Page/a");
    assert_eq!(migrate(&mut bench, "Page", &of("{ n: old.n * 2 }")), 2);
    assert_eq!(states(&bench, "Page/a"), [r#"{"n":4}"#]);
}

const SLOW: &str = "
import { actor, sleep } from 'troupe';
export const Slow = actor(class {
  total = 0;
  async add(n) { await sleep(100); this.total += n; }
}, { key: () => 'a' });
";

/// Returns a shard in which `Slow/a` is in its first handler with another message queued, and a script to which it
/// cannot migrate from there.
fn busy_class() -> (Bench, String) {
    let mut bench = bench(COUNTER);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    deploy(&mut bench, "test.js", SLOW);
    for _ in 0..2 {
        send_json(&mut bench, "Slow", r#"{ "type": "add", "args": [3] }"#);
    }
    let script = SLOW.replace("await sleep(100); this.total += n", "this.total += 10 * n");
    (bench, script.replace("total = 0;", "total = 0; limit = 9;"))
}

#[test]
fn a_class_migrates_when_its_running_handler_has_finished() {
    let (mut bench, script) = busy_class();
    assert_eq!(migrate(&mut bench, "Slow", &script), 0);
    bench.reopen(Arc::new(script::ScriptEngine));
    bench.advance(100);
    assert_eq!(states(&bench, "Slow/a"), [r#"{"total":33,"limit":9}"#]);
}

#[test]
fn another_deploy_cancels_a_postponed_migration() {
    let (mut bench, script) = busy_class();
    assert_eq!(migrate(&mut bench, "Slow", &script), 0);
    deploy(&mut bench, "test.js", SLOW);
    deploy(&mut bench, "test.js", &script);
    bench.advance(100);
    assert_eq!(states(&bench, "Slow/a"), [r#"{"total":3}"#]);
}

#[test]
fn a_rollback_before_the_next_turn_restores_the_fields_of_a_class() {
    let (mut bench, _) = busy_class();
    bench.advance(100);
    bench.advance(100);
    let options = "version: 2, migrate: old => ({ cents: 100 * old.total }), key:";
    let cents = SLOW.replace("total", "cents").replace("key:", options);
    assert_eq!(migrate(&mut bench, "Slow", &cents), 1);
    assert_eq!(states(&bench, "Slow/a"), [r#"{"cents":600}"#]);
    assert_eq!(migrate(&mut bench, "Slow", SLOW), 1);
    assert_eq!(states(&bench, "Slow/a"), [r#"{"total":6}"#]);
}
