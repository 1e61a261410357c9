//! Tests that a large run costs what its turns change, and that its stored form does not depend on the cache.

use super::scripts::{body, deploy, send_json, states};
use super::*;
use crate::engine::script::{self, ScriptEngine};
use crate::entries::command::{PauseRequest, Prune};
use crate::keys;
use vm::Semantics;

/// The items of a large state, which take about 100 bytes each.
const ITEMS: u32 = 4000;

const HELPERS: &str = "
const text = i => String(i).padEnd(90, 'x');
const list = (n, item) => Array.from({ length: n }, (_, i) => item(i));";

/// Returns a tree whose data is `fill` after the message `{ n }`, and `change` after `{ i }`.
fn tree(fill: &str, change: &str) -> String {
    format!(
        "{HELPERS} export const Big = act(() => withState(() => ({{}}), state => whileLoop(() =>
           waitFor(m => true, m => modifyState(state, computeState([m], ({{ n, i }}) => ({{ data }}) =>
             ({{ last: i, data: n ? {fill} : {change} }})))))), {{ daemon: true, key: m => m.key }});"
    )
}

fn class(fill: &str, change: &str) -> String {
    format!(
        "import {{ actor }} from 'troupe'; {HELPERS} const cache = new Map();
         export const Big = actor(class {{
           set({{ n, i }}) {{ const data = this.data; if (n) this.data = {fill}; else {change}; this.last = i; }}
         }});"
    )
}

/// Two replicas, of which the second decodes every instance from its store in each entry.
struct Replicas([Bench; 2]);

impl Replicas {
    fn new(semantics: Semantics, script: &str) -> Replicas {
        Replicas([usize::MAX, 0].map(|cache_bytes| {
            let mut bench = Bench::empty();
            let store = MemoryStores::new(FlushMode::OnDemand).open(GroupId(1));
            let engine = Arc::new(ScriptEngine);
            bench.shard = Shard::open_with(identity(1), store.unwrap(), engine).unwrap();
            bench.shard.set_cache_budget(cache_bytes);
            bench.one(Command::SetSemantics(semantics));
            deploy(&mut bench, "big.js", script);
            bench
        }))
    }

    /// Applies the same entries to both replicas, and returns the bytes that the first has written.
    fn step(&mut self, apply: impl Fn(&mut Bench)) -> u64 {
        let before = self.0[0].shard.store().unflushed_bytes();
        for bench in &mut self.0 {
            apply(bench);
            while bench.last.actions.contains(&Action::Continue) {
                bench.one(Command::Continue);
            }
            assert_eq!(bench.dead(), [""; 0]);
        }
        let [cached, uncached] = &self.0;
        assert_eq!(cached.shard.state_hash(), uncached.shard.state_hash());
        assert!(cached.view("Big/a") == uncached.view("Big/a"));
        cached.shard.store().unflushed_bytes() - before
    }

    fn send(&mut self, field: &str, value: u32) -> u64 {
        let message = format!(r#"{{ "type": "set", "{field}": {value} }}"#);
        self.step(|bench| drop(send_json(bench, "Big/a", &message)))
    }

    /// Checks that the stored segments are the plain encoding of the run.
    fn assert_canonical(&self) {
        let view = self.0[0].view("Big/a").unwrap();
        let program = query::decoded_program(self.0[0].shard.store(), view.program);
        let (program, snapshot) = (program.unwrap().unwrap().0, view.snapshot.unwrap());
        assert!(script::run(&program, &snapshot).unwrap().encode(&program) == snapshot);
    }

    fn segment_counts(&self) -> [usize; 2] {
        self.0.each_ref().map(|bench| {
            let (store, until) = (bench.shard.store(), [keys::PIECE + 1]);
            let rows = store.scan(&[keys::PIECE], Some(&until), usize::MAX);
            rows.unwrap().len()
        })
    }
}

fn check_small_changes(script: &str) {
    let mut replicas = Replicas::new(vm::semantics::LATEST, script);
    let whole = replicas.send("n", ITEMS);
    assert!(whole > 300_000, "{whole}: {script}");
    for item in [0, 1777, ITEMS - 1] {
        let written = replicas.send("i", item);
        assert!(written < 32_000, "{written}: {script}");
    }
    replicas.assert_canonical();
    assert!(states(&replicas.0[0], "Big/a")[0].contains(r#""last":3999"#));
}

#[test]
fn a_small_change_to_the_large_state_of_a_tree_writes_little() {
    let records = "list(n, id => ({ id, note: text(id) }))";
    let object = "Object.fromEntries(list(n, i => ['k' + i, text(i)]))";
    for (fill, change) in [
        (records, "data.map(row => row.id === i ? { id: -0 } : row)"),
        ("list(n, text)", "[...data, i, 'short', null]"),
        (object, "{ ...data, ['k' + i]: i, ['new' + i]: 'ü' }"),
        (
            "new Map(list(n, i => [i, text(i)]))",
            "new Map(data).set(i, true)",
        ),
        ("new Set(list(n, text))", "new Set(data).add(i)"),
        ("'ü'.repeat(50 * n)", "data"),
    ] {
        check_small_changes(&tree(fill, change));
    }
}

#[test]
fn a_small_change_to_the_large_state_of_a_class_writes_little() {
    for (fill, change) in [
        ("list(n, id => ({ id, note: text(id) }))", "data[i].id++"),
        ("list(n, text)", "data.push({ i })"),
        (
            "list(n / 100, () => list(100, text))",
            "data[i % 40][5] = i",
        ),
        (
            "Object.fromEntries(list(n, i => ['k' + i, text(i)]))",
            "data['k' + i] = i",
        ),
        ("new Map(list(n, i => [i, text(i)]))", "data.delete(i)"),
        (
            "list(n, i => cache.set(i, text(i))).length",
            "cache.set(i, 0)",
        ),
        ("new Uint8Array(100 * n)", "data[100 * i] = 1"),
        ("'x'.repeat(100 * n)", "{}"),
    ] {
        check_small_changes(&class(fill, change));
    }
}

#[test]
fn a_call_does_not_rewrite_the_timers_of_many_schedules() {
    let fill = "list(n, i => schedule.set(`at ${i}`, { after: '1d', method: 'set' })).length";
    let script = class(fill, "{}").replace("{ actor }", "{ actor, schedule }");
    let mut replicas = Replicas::new(vm::semantics::LATEST, &script);
    assert!(replicas.send("n", 2000) > 300_000);
    // The step's number grows by a byte on the way, which shifts all later fields.
    for item in 0..130 {
        let written = replicas.0[0].shard.store().unflushed_bytes();
        let message = format!(r#"{{ "type": "set", "i": {item} }}"#);
        send_json(&mut replicas.0[0], "Big/a", &message);
        let written = replicas.0[0].shard.store().unflushed_bytes() - written;
        assert!(written < 32_000, "{written} for call {item}");
    }
    replicas.assert_canonical();
}

#[test]
fn one_large_instance_stays_cached_beyond_the_budget_while_it_is_in_use() {
    const BUDGET: usize = 1 << 20;
    let Replicas([mut bench, _]) =
        Replicas::new(vm::semantics::LATEST, &class("'x'.repeat(n)", "{}"));
    bench.shard.set_cache_budget(BUDGET);
    let mut fill = |key: &str, bytes: usize| {
        let message = format!(r#"{{ "type": "set", "n": {bytes} }}"#);
        send_json(&mut bench, &format!("Big/{key}"), &message);
        bench.shard.cache_bytes()
    };
    let one = fill("a", 2 << 20);
    assert!(one > BUDGET);
    assert!(fill("small", 10) > one, "both stay");
    assert!(fill("b", 2 << 20) < one + BUDGET, "only one is exempt");
    let now_ms = bench.shard.time_ms();
    bench.shard.trim_cache(now_ms + 9_000);
    assert!(bench.shard.cache_bytes() > BUDGET);
    bench.shard.trim_cache(now_ms + 11_000);
    assert!(bench.shard.cache_bytes() <= BUDGET);
}

#[test]
fn a_large_config_is_written_once() {
    let script = "export const Big = act((self, { config }) => forEach(config, item => delay(1)));";
    let mut replicas = Replicas::new(vm::semantics::LATEST, script);
    let config = format!("{:?}", vec!["x".repeat(100); ITEMS as usize]);
    replicas.step(|bench| drop(bench.start_with("Big/a", Some(body(&config)))));
    let written = replicas.step(|bench| bench.advance(1));
    assert!(written < 4000, "{written}");
    assert_eq!(replicas.0[0].view("Big/a").unwrap().step, 2);
    replicas.assert_canonical();
}

#[test]
fn a_record_is_segmented_only_while_it_is_large_and_from_semantics_4() {
    let mut replicas = Replicas::new(Semantics::new(3), &tree("list(n, text)", "data"));
    replicas.send("n", ITEMS);
    assert!(replicas.send("i", 1) > 300_000);
    assert_eq!(replicas.segment_counts(), [0, 0]);

    replicas.step(|bench| drop(bench.one(Command::SetSemantics(Semantics::new(4)))));
    replicas.send("i", 2);
    assert!(replicas.send("i", 3) < 4000);
    replicas.send("n", 10);
    assert_eq!(replicas.segment_counts(), [0, 0]);
    replicas.send("n", ITEMS);
    assert!(replicas.segment_counts()[0] > 10);

    replicas.step(|bench| bench.reopen(Arc::new(ScriptEngine)));
    assert!(replicas.send("i", 4) < 4000);
    replicas.step(|bench| drop(bench.kill("Big/a")));
    replicas.send("n", 10);
    assert_eq!(replicas.segment_counts(), [0, 0]);
}

#[test]
fn a_record_that_changes_without_a_turn_has_one_hash_whether_or_not_its_run_is_decoded() {
    let script = format!(
        "{HELPERS} export const Big = act(() => withState(() => list({ITEMS}, text), state => delay(1000)));"
    );
    let mut replicas = Replicas::new(vm::semantics::LATEST, &script);
    replicas.step(|bench| drop(bench.start_with("Big/a", None)));
    replicas.step(|bench| {
        let (gateway, target) = (bench.gateway(), address("Big/a"));
        let paused = true;
        bench.one(Command::Pause(PauseRequest {
            gateway,
            target,
            paused,
        }));
    });
    for item in 1..4 {
        assert!(replicas.send("i", item) < 4000);
    }
    let view = query::instance_without_snapshot(replicas.0[1].shard.store(), &address("Big/a"));
    assert_eq!(view.unwrap().unwrap().mailbox, 3);
    replicas.assert_canonical();
}

#[test]
fn the_reply_of_one_child_rewrites_little_of_a_parent_with_many() {
    // Five children end one by one and out of order, and then all others together.
    let script = "
import { sleep, spawn, workflow } from 'troupe';
const Child = workflow(async config => {
  await sleep(config % 200 ? 100 : 1 + config * 3 / 200 % 5);
  return config;
});
export const Big = workflow(async () => {
  const results = Array.from({ length: 1000 }, async (_, i) => await spawn(Child, i));
  return (await Promise.all(results)).every((result, i) => result === i);
});";
    let mut replicas = Replicas::new(vm::semantics::LATEST, script);
    replicas.step(|bench| drop(bench.start_with("Big/a", None)));
    let whole = replicas.0[0].view("Big/a").unwrap().snapshot.unwrap().len() as u64;
    for step in 2..7 {
        let written = replicas.step(|bench| bench.advance(1));
        assert_eq!(replicas.0[0].view("Big/a").unwrap().step, step);
        assert!(written < whole / 8, "{written} of {whole}");
    }
    replicas.assert_canonical();
    replicas.step(|bench| bench.advance(100));
    let result = replicas.0[0].view("Big/a").unwrap().result;
    assert_eq!(result, Some(body("true")));
}

#[test]
fn killing_a_large_instance_does_not_rewrite_its_state() {
    for fill in [
        "list(n, text)",
        "list(n, i => i).join()",
        "list(n, i => i).join().slice(-17_000)",
    ] {
        let mut replicas = Replicas::new(vm::semantics::LATEST, &class(fill, "{}"));
        assert!(replicas.send("n", ITEMS) > 17_000);
        let before = replicas
            .0
            .each_ref()
            .map(|it| it.shard.store().unflushed_bytes());
        replicas.step(|bench| drop(bench.kill("Big/a")));
        for (bench, before) in replicas.0.iter().zip(before) {
            let written = bench.shard.store().unflushed_bytes() - before;
            assert!(written < 8_000, "{written}: {fill}");
        }
        replicas.assert_canonical();
    }
}

#[test]
fn a_completed_run_keeps_one_copy_of_its_input_and_compares_a_repeated_start_with_it() {
    const INPUT_BYTES: usize = 50_000;
    let script = "import { sleep, workflow } from 'troupe';
        export const Big = workflow(async input => { await sleep(5); return input.length; });";
    // With room for only one step, history loses the start before the run ends.
    for (history_steps, prunes_later) in [(100, false), (100, true), (1, false)] {
        let mut replicas = Replicas::new(vm::semantics::LATEST, script);
        let limit = |history_steps| {
            let limits = crate::limits::ShardLimits {
                history_steps,
                ..Default::default()
            };
            Command::Configure(Box::new(limits))
        };
        replicas.step(|bench| drop(bench.one(limit(history_steps))));
        let stored_bytes = |replicas: &Replicas| {
            let rows = replicas.0[0].shard.store().scan(&[], None, usize::MAX);
            rows.unwrap()
                .iter()
                .map(|(_, value)| value.len())
                .sum::<usize>()
        };
        let before = stored_bytes(&replicas);
        let input = format!("{:?}", "x".repeat(INPUT_BYTES));
        replicas.step(|bench| drop(bench.start_with("Big/a", Some(body(&input)))));
        replicas.step(|bench| bench.advance(5));
        let stored = stored_bytes(&replicas) - before;
        assert!(
            history_steps == 1 || stored < INPUT_BYTES * 3 / 2,
            "{stored}"
        );
        if prunes_later {
            let prune = Prune {
                keep_bytes: 0,
                floor_steps: 1,
                from: None,
            };
            replicas.step(|bench| drop(bench.one(Command::Prune(prune.clone()))));
            assert!(replicas.0[0].view("Big/a").unwrap().history_first > 1);
        }
        let result = replicas.0[0].view("Big/a").unwrap().result;
        assert_eq!(result, Some(body(&INPUT_BYTES.to_string())));
        for (input, is_refused) in [(&input, false), (&input.replacen('x', "y", 1), true)] {
            let outcome = replicas.0[0].start_with("Big/a", Some(body(input)));
            let Outcome::Rejected(rejection) = outcome else {
                panic!("{outcome:?}");
            };
            // With this code, the gateway attaches the caller to the run.
            assert_eq!(rejection.code != crate::codes::RUNNING, is_refused);
        }
    }
}
