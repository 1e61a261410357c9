//! Tests that mailbox messages and the state of a daemon carry over to the next run.

use super::scripts::{bench as old_bench, deploy, send_json, states};
use super::*;
use crate::codes;
use crate::engine::script::ScriptEngine;
use crate::entries::command::RestartRequest;
use crate::message::Body;
use crate::record::TurnInput;
use crate::replay::Replay;
use vm::Semantics;

const PURSE: &str = "
export const Purse = act(self => withState(() => 0, total => whileLoop(() => waitFor(m => true, m =>
  modifyState(total, computeState([m], m => n => n + m.amount.cents))))), { daemon: true, key: m => m.owner });
";

/// A daemon that reads a missing property after a one-minute delay.
const CLOCK: &str = "
export const Clock = act(self => withState(() => 0, seen => sequence(() => [
  waitFor(m => m.add, m => modifyState(seen, computeState([m], m => n => n + m.add))),
  delay(60000),
  modifyState(seen, n => n.not.there),
])), { daemon: true, restart: { attempts: 2, backoff: 10 } });
";

const ORDER: &str = "
export const Order = act((self, { outbox, complete }) => waitFor(m => m.n, m => sequence(() => [
  send(outbox, readState(m, m => m.n)), delay(300), complete(),
])), { key: m => m.customer });
";

fn bench(sources: &[(&str, &str)]) -> Bench {
    let mut bench = old_bench(sources);
    use_version_2(&mut bench);
    bench
}

pub(super) fn version_2_bench(script: &str) -> Bench {
    bench(&[("test.js", script)])
}

pub(super) fn use_version_2(bench: &mut Bench) {
    assert_eq!(
        bench.one(Command::SetSemantics(Semantics::new(2))),
        Outcome::Done
    );
}

pub(super) fn restart(bench: &mut Bench, target: &str) -> Outcome {
    let (gateway, target) = (bench.gateway(), address(target));
    bench.one(Command::Restart(RestartRequest { gateway, target }))
}

pub(super) fn emitted(bench: &Bench, of: &str) -> Vec<String> {
    let page = query::output(bench.shard.store(), &address(of), 0, 1000);
    let items = page.unwrap().unwrap().items.into_iter();
    items
        .map(|item| item.record.body.data().unwrap().to_json())
        .collect()
}

/// Checks that a replay of the instance matches its history.
pub(super) fn replays(bench: &Bench, of: &str) {
    let store = bench.shard.store();
    let limits = crate::limits::ShardLimits::default().turn;
    let mut replay = Replay::new(&ScriptEngine, address(of), limits);
    let history = query::history(store, &address(of), 0, 1000).unwrap();
    for (step, record) in &history {
        if let TurnInput::Start { program, .. }
        | TurnInput::Restart { program, .. }
        | TurnInput::Migrated { program, .. } = &record.input
        {
            let bytes = store.get(&crate::keys::program(*program)).unwrap().unwrap();
            replay.add_program(*program, &bytes).unwrap();
        }
        replay.step(*step, record, &vm::tables::NoRows).unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
    let turns = history.iter().map(|(_, record)| &record.input);
    let turns = turns.filter(|input| !matches!(input, TurnInput::Migrated { .. }));
    assert_eq!(replay.replayed().turns, turns.count() as u64);
}

#[test]
fn no_number_of_bad_messages_ends_a_daemon() {
    let mut bench = bench(&[("purse.js", PURSE)]);
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 500 } }"#);
    for _ in 0..25 {
        send_json(&mut bench, "Purse/ann", "{}");
    }
    assert_eq!(bench.dead().len(), 25);
    assert!(bench.view("Purse/ann").unwrap().error.is_some());
    // No time has passed, so there was no backoff.
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 1 } }"#);
    assert_eq!(states(&bench, "Purse/ann"), ["501"]);
    assert_eq!(bench.view("Purse/ann").unwrap().error, None);
    replays(&bench, "Purse/ann");
}

#[test]
fn a_restart_from_the_start_always_follows_a_backoff() {
    let from_start = PURSE.replace(
        "daemon: true",
        "daemon: true, restart: { from: 'start', attempts: 2 }",
    );
    let mut bench = bench(&[("purse.js", &from_start)]);
    for cents in [500, 7, 30] {
        let message = format!(r#"{{ "amount": {{ "cents": {cents} }} }}"#);
        send_json(&mut bench, "Purse/ann", "{}");
        send_json(&mut bench, "Purse/ann", &message);
        assert_eq!(
            bench.view("Purse/ann").unwrap().mailbox,
            1,
            "it is backing off"
        );
        bench.advance(100);
        assert_eq!(states(&bench, "Purse/ann"), [cents.to_string()]);
    }
    replays(&bench, "Purse/ann");
}

#[test]
fn a_worker_that_fails_on_each_reply_ends_after_its_attempts() {
    let source = "
export const Price = act((self, { outbox }) => whileLoop(() => waitFor(m => true, m => sequence(() => [
  send(outbox, 'asked'), reply(m, 9)]))), { daemon: true });
export const Careful = act((self, { fail }) => sequence(() => [
  call(Price, {}), delay(10), call(Price, {}, price => fail('too dear'))]), { restart: { from: 'start', attempts: 3 } });
export const Hurried = act((self, { fail }) => call(Price, {}, price => fail('too dear')),
  { restart: { from: 'start', attempts: 3 } });
";
    let mut bench = bench(&[("price.js", source)]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    send_json(&mut bench, "Hurried/a", "{}");
    for _ in 0..20 {
        bench.advance(60_000);
    }
    assert_eq!(bench.status("Hurried/a"), "failed");
    assert_eq!(emitted(&bench, "Price/default").len(), 3);
    send_json(&mut bench, "Careful/a", "{}");
    for _ in 0..20 {
        bench.advance(1000);
    }
    assert_eq!(bench.status("Careful/a"), "failed");
    assert_eq!(
        emitted(&bench, "Price/default").len(),
        3 + 6,
        "each attempt makes two calls"
    );
}

#[test]
fn a_message_that_no_run_accepts_starts_only_one() {
    let source = "
export const Till = act((self, { outbox }) => whileLoop(() => waitFor(m => m.pay, m => sequence(() => [
  send(outbox, 'paid'), reply(m, 1)]))), { daemon: true });
export const Hasty = act((self, { complete }) => sequence(() => [call(Till, { pay: 1 }), complete('ok')]), { key: m => m.id });
export const Slow = act((self, { outbox }) => sequence(() => [delay(100), send(outbox, 'done')]), { daemon: true, key: m => m.id });
";
    let mut bench = bench(&[("till.js", source)]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    for name in ["Hasty", "Slow"] {
        send_json(&mut bench, name, r#"{ "id": 1 }"#);
    }
    for _ in 0..20 {
        bench.advance(100);
    }
    assert_eq!(emitted(&bench, "Till/default").len(), 1);
    assert_eq!(emitted(&bench, "Slow/1").len(), 1);
    assert_eq!(bench.status("Hasty/1"), "completed");
    let letters = query::dead_letters(bench.shard.store(), 0, 10).unwrap();
    let codes: Vec<&str> = letters
        .iter()
        .map(|(_, letter)| letter.cause.code.as_str())
        .collect();
    assert_eq!(codes, [codes::MAILBOX_LEFT; 2]);
    assert!(
        letters
            .iter()
            .all(|(_, letter)| letter.message.intent == vm::Intent::Send)
    );
}

#[test]
fn a_failing_daemon_backs_off_longer_each_time_and_keeps_its_state() {
    let source = "
export const Count = act((self, { fail }) => withState(() => 0, n => whileLoop(() => waitFor(m => true, m =>
  sequence(() => [modifyState(n, n => n + 1), whenState(readState(m, m => m.bad), fail('bad'))])))),
  { daemon: true, restart: { attempts: 3 } });
";
    let mut bench = bench(&[("count.js", source)]);
    send_json(&mut bench, "Count", "{}");
    for backoff_ms in [100, 200] {
        send_json(&mut bench, "Count", r#"{ "bad": true }"#);
        let backoff_until = bench.view("Count/default").unwrap().backoff_until_ms;
        assert_eq!(backoff_until, Some(bench.now_ms + backoff_ms));
        bench.advance(backoff_ms);
    }
    send_json(&mut bench, "Count", r#"{ "bad": true }"#);
    assert_eq!(bench.status("Count/default"), "failed");
    assert_eq!(
        bench.dead(),
        Vec::<String>::new(),
        "it accepted the messages"
    );
    send_json(&mut bench, "Count", "{}");
    assert_eq!(states(&bench, "Count/default"), ["2"]);
    replays(&bench, "Count/default");
}

#[test]
fn mailbox_messages_start_the_next_run_regardless_of_timing() {
    for pause_ms in [0, 100, 299, 300, 301, 1000] {
        let mut bench = bench(&[("order.js", ORDER)]);
        for n in 1..=5 {
            send_json(&mut bench, "Order/ann", &format!(r#"{{ "n": {n} }}"#));
            bench.advance(pause_ms);
        }
        for _ in 0..10 {
            bench.advance(300);
        }
        let took = emitted(&bench, "Order/ann");
        assert_eq!(took, ["1", "2", "3", "4", "5"], "{pause_ms} ms apart");
        assert_eq!(bench.dead(), Vec::<String>::new(), "{pause_ms} ms apart");
        assert_eq!(bench.status("Order/ann"), "completed");
        replays(&bench, "Order/ann");
    }
}

#[test]
fn unaccepted_messages_become_dead_letters_in_order() {
    let rejects = ORDER.replace(
        "key: m => m.customer",
        "key: m => m.customer, reuse: 'reject'",
    );
    let mut bench = bench(&[("order.js", &rejects)]);
    for n in 1..=3 {
        send_json(&mut bench, "Order/ann", &format!(r#"{{ "n": {n} }}"#));
    }
    bench.advance(300);
    send_json(&mut bench, "Order/ann", r#"{ "n": 4 }"#);
    assert_eq!(emitted(&bench, "Order/ann"), ["1"]);
    let left = codes::MAILBOX_LEFT;
    assert_eq!(bench.dead(), [left, left, codes::ENDED]);
}

#[test]
fn the_mailbox_of_a_killed_daemon_starts_its_next_run() {
    let mut bench = Bench::new();
    use_version_2(&mut bench);
    bench.send("Counter/a", &[Do::Add(1), Do::Delay(1000, vec![])]);
    for amount in [10, 100] {
        bench.send("Counter/a", &[Do::Add(amount)]);
    }
    receipt(bench.kill("Counter/a"));
    assert_eq!(
        (bench.status("Counter/a"), bench.count("Counter/a")),
        ("running", 110)
    );
    assert!(bench.dead().is_empty());
}

#[test]
fn a_run_that_ends_at_its_start_leaves_the_rest_to_the_next() {
    let source = "export const Once = act((self, { complete }) => complete(), { daemon: true, key: m => m.k });";
    let mut bench = bench(&[("once.js", source)]);
    for _ in 0..3 {
        send_json(&mut bench, "Once/a", "{}");
    }
    assert_eq!(bench.dead(), [codes::ENDED; 3]);
}

#[test]
fn a_daemon_that_exhausts_its_restarts_keeps_its_state() {
    let mut bench = bench(&[("clock.js", CLOCK)]);
    send_json(&mut bench, "Clock", r#"{ "add": 5 }"#);
    bench.advance(60_000);
    assert_eq!(
        bench.status("Clock/default"),
        "running",
        "it is backing off"
    );
    bench.advance(10);
    assert_eq!(bench.status("Clock/default"), "failed");
    bench.advance(2 * crate::limits::ShardLimits::default().ended_ms);
    assert_eq!(states(&bench, "Clock/default"), ["5"], "long after");
    send_json(&mut bench, "Clock", r#"{ "add": 1 }"#);
    assert_eq!(states(&bench, "Clock/default"), ["6"]);
    replays(&bench, "Clock/default");
}

#[test]
fn a_fixed_script_inherits_the_state_even_after_a_broken_one() {
    let mut bench = bench(&[("clock.js", CLOCK)]);
    send_json(&mut bench, "Clock", r#"{ "add": 5 }"#);
    bench.advance(60_000);
    bench.advance(10);
    let broken = CLOCK.replace(
        "sequence(() => [",
        "sequence(() => [whenState(computeState(seen, n => n.x.y), noop()),",
    );
    deploy(&mut bench, "clock.js", &broken);
    assert_eq!(bench.status("Clock/default"), "failed", "at its start");
    assert_eq!(states(&bench, "Clock/default"), ["5"]);
    deploy(
        &mut bench,
        "clock.js",
        &CLOCK.replace("n.not.there", "n + 100"),
    );
    assert_eq!(bench.status("Clock/default"), "running");
    send_json(&mut bench, "Clock", r#"{ "add": 1 }"#);
    bench.advance(60_000);
    assert_eq!(bench.status("Clock/default"), "completed");
}

#[test]
fn a_daemon_is_found_by_the_state_that_a_failed_start_leaves() {
    let labelled = CLOCK.replace("restart:", "labels: n => ({ seen: n }), restart:");
    let mut bench = bench(&[("clock.js", &labelled)]);
    send_json(&mut bench, "Clock", r#"{ "add": 5 }"#);
    bench.advance(60_000);
    bench.advance(10);
    let seen = |bench: &Bench| {
        let found = query::labels(bench.shard.store(), &address("Clock/default"));
        found.unwrap().labels.get("seen").cloned()
    };
    assert_eq!(seen(&bench).as_deref(), Some("5"));
    let broken = labelled.replace(
        "sequence(() => [",
        "sequence(() => [whenState(computeState(seen, n => n.x.y), noop()),",
    );
    deploy(&mut bench, "clock.js", &broken);
    assert_eq!(bench.status("Clock/default"), "failed", "at its start");
    assert_eq!(seen(&bench).as_deref(), Some("5"));
}

#[test]
fn a_daemon_in_backoff_continues_in_the_fixed_script() {
    let mut bench = bench(&[("clock.js", CLOCK)]);
    send_json(&mut bench, "Clock", r#"{ "add": 5 }"#);
    bench.advance(60_000);
    deploy(
        &mut bench,
        "clock.js",
        &CLOCK.replace("n.not.there", "n + 100"),
    );
    bench.advance(10);
    send_json(&mut bench, "Clock", r#"{ "add": 1 }"#);
    assert_eq!(states(&bench, "Clock/default"), ["6"]);
    bench.advance(60_000);
    assert_eq!(bench.status("Clock/default"), "completed");
    replays(&bench, "Clock/default");
}

#[test]
fn a_restart_takes_the_new_script_and_keeps_state_and_mailbox() {
    let mut bench = bench(&[("purse.js", PURSE)]);
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 500 } }"#);
    deploy(&mut bench, "purse.js", &PURSE.replace("n + m", "n + 2 * m"));
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 1 } }"#);
    assert_eq!(
        states(&bench, "Purse/ann"),
        ["501"],
        "a running instance keeps its script"
    );
    let before = bench.view("Purse/ann").unwrap().run;
    receipt(restart(&mut bench, "Purse/ann"));
    assert_ne!(bench.view("Purse/ann").unwrap().run, before);
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 1 } }"#);
    assert_eq!(states(&bench, "Purse/ann"), ["503"]);
    replays(&bench, "Purse/ann");
}

#[test]
fn a_restart_brings_back_the_state_of_a_run_that_was_killed() {
    for version in [2, 3] {
        let mut bench = bench(&[("purse.js", PURSE)]);
        bench.one(Command::SetSemantics(Semantics::new(version)));
        send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 500 } }"#);
        bench.kill("Purse/ann");
        receipt(restart(&mut bench, "Purse/ann"));
        let kept = version == 3;
        assert_eq!(
            states(&bench, "Purse/ann"),
            [["0", "500"][usize::from(kept)]]
        );
        bench.kill("Purse/ann");
        send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 1 } }"#);
        assert_eq!(
            states(&bench, "Purse/ann"),
            ["1"],
            "a message starts without the state"
        );
    }
}

#[test]
fn a_restart_handles_a_large_configuration_and_state() {
    const LARGE: &str = "
export const Large = act(() => withState(() => [], all => whileLoop(() => waitFor(m => m.n, m =>
  modifyState(all, readState(m, m => () => Array(m.n).fill(0.1)))))), { key: m => m.key });
";
    let mut bench = bench(&[("large.js", LARGE)]);
    assert_eq!(
        bench.one(Command::SetSemantics(vm::semantics::LATEST)),
        Outcome::Done
    );
    let config = vm::Data::array(vec![vm::Data::Number(0.1); 900_000]).unwrap();
    receipt(bench.start_with("Large/a", Some(Body::from_data(config))));
    send_json(&mut bench, "Large/a", r#"{ "n": 1040000 }"#);
    receipt(restart(&mut bench, "Large/a"));
    send_json(&mut bench, "Large/a", r#"{ "n": 2 }"#);
    assert_eq!(states(&bench, "Large/a"), ["[0.1,0.1]"]);
}

#[test]
fn a_daemon_that_failed_in_an_earlier_version_restarts_with_its_state() {
    let mut bench = old_bench(&[("purse.js", PURSE)]);
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 500 } }"#);
    for _ in 0..10 {
        send_json(&mut bench, "Purse/ann", "{}");
        bench.advance(60_000);
    }
    assert_eq!(bench.status("Purse/ann"), "failed");
    use_version_2(&mut bench);
    receipt(restart(&mut bench, "Purse/ann"));
    assert_eq!(states(&bench, "Purse/ann"), ["500"]);
}

#[test]
fn a_kill_discards_the_state_of_a_failed_daemon() {
    let mut bench = bench(&[("clock.js", CLOCK)]);
    send_json(&mut bench, "Clock", r#"{ "add": 5 }"#);
    bench.advance(60_000);
    bench.advance(10);
    receipt(bench.kill("Clock/default"));
    assert_eq!(bench.status("Clock/default"), "killed");
    assert_eq!(rejection(bench.kill("Clock/default")).code, codes::ENDED);
    receipt(restart(&mut bench, "Clock/default"));
    assert_eq!(states(&bench, "Clock/default"), ["0"]);
    send_json(&mut bench, "Clock", r#"{ "add": 1 }"#);
    assert_eq!(states(&bench, "Clock/default"), ["1"]);
}

#[test]
fn state_is_retained_if_the_name_becomes_a_reactive_function() {
    let mut bench = bench(&[("purse.js", PURSE), ("clock.js", CLOCK)]);
    send_json(&mut bench, "Purse/ann", r#"{ "amount": { "cents": 500 } }"#);
    send_json(&mut bench, "Clock", r#"{ "add": 5 }"#);
    bench.advance(60_000);
    for (file, name) in [("purse.js", "Purse"), ("clock.js", "Clock")] {
        let source = format!("export const {name} = reactive(() => 1);");
        deploy(&mut bench, file, &source);
    }
    let rejected = rejection(restart(&mut bench, "Purse/ann"));
    assert_eq!(rejected.code, codes::REACTIVE);
    assert_eq!(bench.status("Purse/ann"), "running");
    assert_eq!(states(&bench, "Purse/ann"), ["500"]);
    // An instance in backoff continues with its current script.
    bench.advance(10);
    assert_eq!(bench.status("Clock/default"), "failed");
    assert_eq!(states(&bench, "Clock/default"), ["5"]);
}

#[test]
fn a_restart_of_a_missing_or_completed_instance_is_rejected() {
    let mut bench = bench(&[("order.js", ORDER)]);
    assert_eq!(
        rejection(restart(&mut bench, "Order/none")).code,
        codes::UNKNOWN_INSTANCE
    );
    send_json(&mut bench, "Order/ann", r#"{ "n": 1 }"#);
    bench.advance(300);
    assert_eq!(
        rejection(restart(&mut bench, "Order/ann")).code,
        codes::ENDED
    );
}
