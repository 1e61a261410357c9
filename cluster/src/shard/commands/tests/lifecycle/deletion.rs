//! Tests what a shard stores for actors that delete themselves. `tests/model/edges` has the rules for scripts.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{Control, ControlChange, Work};
use crate::entries::dispatch::{RequestEvent, ServiceReport};
use crate::keys;
use crate::replay::Replay;
use crate::shard::commands::tests::scripts::{self, body, send_json, states};
use crate::shard::commands::tests::stored;

const DAY_MS: u64 = 24 * HOUR_MS;

const SOURCE: &str = "
import { actor, deleteSelf, emit, schedule, service, sleep, step } from 'troupe';
export const Cart = actor(class {
  items = [];
  add(item) { this.items.push(item); emit(item); }
  async open() { schedule.set('close', { after: '1h' }); await step('once', () => 1, { key: 1 }); }
  async close() { deleteSelf(); await sleep(100); }
  async slow() { await sleep(200); }
  remind() { schedule.set('pay', { at: new Date(5) }); }
  async pay() { await service('Bank').pay(); deleteSelf(); }
}, { concurrent: ['slow'], labels: cart => ({ size: cart.items.length }), retention: '1d' });";

fn cluster(source: &str) -> Bench {
    let mut bench = scripts::bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    scripts::deploy(&mut bench, "cart.js", source);
    bench
}

fn message(method: &str, argument: u32) -> String {
    format!(r#"{{ "type": "{method}", "args": [{argument}] }}"#)
}

fn call(bench: &mut Bench, to: &str, method: &str, argument: u32) {
    send_json(bench, to, &message(method, argument));
}

fn pass(bench: &mut Bench, duration_ms: u64) {
    bench.reopen(Arc::new(ScriptEngine));
    bench.advance(duration_ms);
}

fn rows_by_family(bench: &Bench) -> BTreeMap<char, usize> {
    let mut counts = BTreeMap::new();
    for (key, _) in bench.shard.store().scan(&[], None, usize::MAX).unwrap() {
        *counts.entry(char::from(key[0])).or_default() += 1;
    }
    counts
}

#[test]
fn deleted_actors_leave_nothing_after_their_retention() {
    let rows_after = |actors: u32| {
        let mut bench = cluster(SOURCE);
        for key in 0..actors {
            call(&mut bench, &format!("Cart/{key}"), "add", key);
            call(&mut bench, &format!("Cart/{key}"), "open", 0);
        }
        pass(&mut bench, HOUR_MS);
        pass(&mut bench, 100);
        assert_eq!(states(&bench, "Cart/0")[0], "{}");
        assert_eq!(
            rows_by_family(&bench).get(&char::from(keys::LABELLED)),
            None
        );
        pass(&mut bench, DAY_MS);
        let rows = rows_by_family(&bench);
        assert_eq!(rows.get(&char::from(keys::INSTANCE)), None);
        assert_eq!(rows[&char::from(keys::STEP_RESULT)], actors as usize);
        pass(&mut bench, 90 * DAY_MS);
        pass(&mut bench, 101 * DAY_MS);
        // Other requests remove the expired records of messages and keys.
        for number in 0..150 {
            send_once(&mut bench, &message("add", number));
        }
        let mut rows = rows_by_family(&bench);
        // The window of a gateway's last requests has a fixed limit.
        rows.remove(&char::from(keys::GATEWAY));
        rows
    };
    assert_eq!(rows_after(50), rows_after(1));
}

fn send_once(bench: &mut Bench, json: &str) {
    let gateway = with_key(bench.gateway(), json, 1);
    receipt(bench.one(Command::Send(SendRequest {
        gateway,
        to: address("Cart/a"),
        from: None,
        body: body(json),
    })));
}

#[test]
fn a_deletion_survives_restarts_is_not_repeated_and_replays() {
    let mut bench = cluster(SOURCE);
    call(&mut bench, "Cart/a", "add", 1);
    call(&mut bench, "Cart/a", "slow", 0);
    send_once(&mut bench, &message("close", 0));
    call(&mut bench, "Cart/a", "add", 2);
    pass(&mut bench, 100);
    call(&mut bench, "Cart/a", "add", 3);
    assert_eq!(states(&bench, "Cart/a"), [r#"{"items":[1]}"#]);
    pass(&mut bench, 100);
    send_once(&mut bench, &message("close", 0));
    pass(&mut bench, 100);
    assert_eq!(states(&bench, "Cart/a"), [r#"{"items":[2,3]}"#]);

    let view = bench.view("Cart/a").unwrap();
    let program = query::decoded_program(bench.shard.store(), view.program)
        .unwrap()
        .unwrap()
        .0;
    let instance = address("Cart/a");
    let mut replay = Replay::new(&ScriptEngine, instance.clone(), vm::Limits::default());
    replay
        .add_program(view.program, &program.encode().into())
        .unwrap();
    for (step, record) in query::history(bench.shard.store(), &instance, 1, 100).unwrap() {
        replay.step(step, &record, &vm::tables::NoRows).unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
    assert_eq!(replay.snapshot(), view.snapshot);

    pass(&mut bench, 2 * DAY_MS);
    assert_eq!(states(&bench, "Cart/a"), [r#"{"items":[2,3]}"#]);
}

#[test]
fn a_message_that_was_routed_before_a_deploy_starts_the_deployed_code() {
    let mut bench = cluster(SOURCE);
    call(&mut bench, "Cart", "close", 0);
    call(&mut bench, "Cart", "add", 1);
    scripts::deploy(
        &mut bench,
        "cart.js",
        &SOURCE.replace("push(item)", "push(-item)"),
    );
    pass(&mut bench, 100);
    assert_eq!(states(&bench, "Cart/default"), [r#"{"items":[-1]}"#]);
}

#[test]
fn retention_does_not_remove_queued_messages() {
    let mut bench = cluster(SOURCE);
    let control = |bench: &mut Bench, change| {
        let operation = bench.gateway().stamp.id;
        bench.one(Command::Control(Control {
            names: vec![address("Cart")],
            operation,
            change,
        }));
    };
    bench.one(Command::Share(1_000_000));
    call(&mut bench, "Cart/a", "slow", 0);
    call(&mut bench, "Cart/a", "close", 0);
    call(&mut bench, "Cart/a", "add", 1);
    pass(&mut bench, 100);
    control(&mut bench, ControlChange::Pause);
    let gateway = bench.gateway();
    receipt(bench.one(Command::Cancel(KillRequest {
        gateway,
        target: address("Cart/a"),
    })));
    pass(&mut bench, 2 * DAY_MS);
    assert_eq!(bench.status("Cart/a"), "completed");
    control(&mut bench, ControlChange::Resume);
    bench.one(Command::slice(Work::Backlog));
    assert_eq!(states(&bench, "Cart/a"), [r#"{"items":[1]}"#]);
}

#[test]
fn the_same_due_time_has_new_keys_after_each_deletion() {
    let mut bench = cluster(SOURCE);
    let mut seen = BTreeSet::new();
    for pause_ms in [0, 1, 2 * DAY_MS, 1] {
        pass(&mut bench, pause_ms);
        call(&mut bench, "Cart/a", "remind", 0);
        bench.advance(1);
        let request = bench.dispatched().remove(0);
        assert!(seen.insert(request.key.0));
        bench.one(Command::ServiceReport(ServiceReport {
            request: request.stamp.id,
            event: RequestEvent::Answer(Some(body("1"))),
        }));
        assert_eq!(bench.status("Cart/a"), "completed");
    }
}

#[test]
fn a_queued_call_that_was_cancelled_does_not_reach_the_next_run() {
    let mut bench = cluster(SOURCE);
    // A workflow never withdraws a call to a worker.
    let caller = "'use edition 2';
export const Caller = act(async () => { await call(worker('Cart', 'a'), { type: 'add', args: [2] }); });";
    stored::deploy(&mut bench, caller, vm::semantics::LATEST);
    call(&mut bench, "Cart/a", "close", 0);
    call(&mut bench, "Cart/a", "add", 1);
    bench.start_with("Caller/1", None);
    call(&mut bench, "Cart/a", "add", 3);
    let gateway = bench.gateway();
    receipt(bench.one(Command::Cancel(KillRequest {
        gateway,
        target: address("Caller/1"),
    })));
    pass(&mut bench, 100);
    assert_eq!(states(&bench, "Cart/a"), [r#"{"items":[1,3]}"#]);
}
