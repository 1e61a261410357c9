//! Tests of reactive functions within a shard, between shards, and across failures, ends and restarts.

use super::calls::{Pair, history, last};
use super::scripts::{bench, body, deploy, send_json, states};
use super::waits::output;
use super::*;
use crate::codes;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{EffectDone, EffectResult, ReadRequest};
use crate::message::Body;
use crate::record::{InstanceStatus, MessageFate, TurnInput, TurnOutcome};
use crate::replay::Replay;

const ACCOUNT: &str = "
export const Account = act(self => withState(() => 0, balance => whileLoop(() => waitFor(m => true, m => sequence([
  whenState(readState(m, m => m.close), kill(self)),
  modifyState(balance, computeState([m], m => b => b + m.add)),
]))), { as: 'balance' }), { key: m => m.id });
";

const EXPOSURE: &str = "
export const Exposure = reactive((get, id) => 2 * (get(stateOf(worker('Account', id), 'balance')) ?? 0));
export const Alarm = act((self, { outbox }) => whileLoop(() => waitFor(m => m.id, m => sequence([
  waitForValue(Exposure(readState(m, m => m.id)), v => v >= 100, v => send(outbox, v)),
]))), { key: m => m.alarm });
";

const SOURCES: &[(&str, &str)] = &[("account.js", ACCOUNT), ("exposure.js", EXPOSURE)];

fn add(account: &str, amount: i64) -> String {
    format!(r#"{{ "id": "{account}", "add": {amount} }}"#)
}

fn values(bench: &Bench, of: &str) -> Vec<String> {
    let page = query::output(bench.shard.store(), &address(of), 0, 100).unwrap();
    let items = page.map(|page| page.items).unwrap_or_default();
    let shown = items
        .into_iter()
        .map(|item| item.record.body.data().unwrap());
    let value = |data: vm::Data| match (data.property("value"), data.property("error")) {
        (Some(value), _) => value.to_json(),
        (None, error) => format!("error {}", error.map(vm::Data::to_json).unwrap_or_default()),
    };
    shown.map(value).collect()
}

fn read(bench: &mut Bench, name: &str, arguments: &str) -> Outcome {
    let gateway = bench.gateway();
    let arguments = body(arguments);
    let key = vm::reactive::instance_key(&arguments.data().unwrap());
    let source = address(name).with_key(key).unwrap();
    bench.one(Command::Read(ReadRequest {
        gateway,
        source,
        arguments,
    }))
}

#[test]
fn a_worker_waits_for_a_function_of_a_state() {
    let mut bench = bench(SOURCES);
    send_json(&mut bench, "Account", &add("ann", 10));
    send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    let exposure = r#"Exposure/["ann"]"#;
    assert_eq!(values(&bench, exposure), ["20"]);
    assert_eq!(output(&bench, "Alarm/a"), [] as [&str; 0]);
    send_json(&mut bench, "Account", &add("ann", 0));
    assert_eq!(
        history(&bench, exposure).len(),
        2,
        "an unchanged state is not published"
    );
    send_json(&mut bench, "Account", &add("ann", 45));
    assert_eq!(values(&bench, exposure), ["20", "110"]);
    assert_eq!(output(&bench, "Alarm/a"), ["110"]);
    let update = last(&bench, exposure);
    let TurnInput::SourceUpdate { from, version, .. } = &update.input else {
        panic!("{update:?}");
    };
    assert_eq!(*from, Some(address("Account/ann")));
    assert_eq!(*version, history(&bench, "Account/ann").len() as u64);
}

#[test]
fn the_causes_lead_from_the_worker_through_the_function_to_the_worker() {
    let mut bench = bench(SOURCES);
    send_json(&mut bench, "Account", &add("ann", 1));
    send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    let sent = send_json(&mut bench, "Account", &add("ann", 99));
    let update = last(&bench, "Alarm/a").stamp;
    assert_eq!(update.root, sent.message);
    let story = query::story(bench.shard.store(), sent.message, None, 100).unwrap();
    let by_id = |id| story.iter().find(|message| message.stamp.id == id).unwrap();
    let through = by_id(update.cause.unwrap());
    assert_eq!(through.to, address(r#"Exposure/["ann"]"#));
    let first = by_id(through.stamp.cause.unwrap());
    assert_eq!(
        (first.stamp.id, &first.to),
        (sent.message, &address("Account/ann"))
    );
}

#[test]
fn readers_in_other_shards_receive_each_value_once() {
    for again in [false, true] {
        let mut pair = Pair::new(SOURCES);
        let account = Pair::key_in("Account", 1);
        let alarm = format!("Alarm/{}", Pair::key_in("Alarm", 0));
        send_json(
            &mut pair.0[0],
            &alarm,
            &format!(r#"{{ "id": "{account}" }}"#),
        );
        pair.settle(again);
        for amount in [10, 0, 20, 30] {
            send_json(
                &mut pair.0[1],
                &format!("Account/{account}"),
                &add(&account, amount),
            );
            pair.settle(again);
        }
        assert_eq!(output(&pair.0[0], &alarm), ["120"]);
        let exposure = format!(r#"Exposure/["{account}"]"#);
        let at = crate::shard_of(&address(&exposure), 2).0 as usize;
        assert_eq!(values(&pair.0[at], &exposure), ["0", "20", "60", "120"]);
        assert!(pair.0.iter().all(|bench| bench.dead().is_empty()));
    }
}

#[test]
fn without_a_reader_it_ends_after_a_minute_and_reads_nothing() {
    let mut bench = bench(SOURCES);
    let exposure = r#"Exposure/["ann"]"#;
    assert!(matches!(
        read(&mut bench, "Exposure", r#"["ann"]"#),
        Outcome::Accepted(_)
    ));
    assert_eq!(values(&bench, exposure), ["0"]);
    bench.advance(59_000);
    assert_eq!(bench.status(exposure), "running");
    // Another read keeps the reactive function running for another minute.
    assert!(matches!(
        read(&mut bench, "Exposure", r#"["ann"]"#),
        Outcome::Accepted(_)
    ));
    bench.advance(59_000);
    assert_eq!(bench.status(exposure), "running");
    bench.advance(1_000);
    assert_eq!(bench.status(exposure), "completed");
    let steps = history(&bench, exposure).len();
    send_json(&mut bench, "Account", &add("ann", 1));
    assert_eq!(history(&bench, exposure).len(), steps);
    assert!(!bench.shard.workers.sources.is_read(&address("Account/ann")));
    read(&mut bench, "Exposure", r#"["ann"]"#);
    assert_eq!(values(&bench, exposure), ["0", "2"]);
}

#[test]
fn a_reader_keeps_a_function_running_until_it_ends() {
    let mut bench = bench(SOURCES);
    let exposure = r#"Exposure/["ann"]"#;
    send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    bench.advance(200_000);
    assert_eq!(bench.status(exposure), "running");
    bench.kill("Alarm/a");
    bench.advance(59_000);
    assert_eq!(bench.status(exposure), "running");
    // A subscriber that arrives before the timeout keeps the reactive function running.
    send_json(&mut bench, "Alarm/b", r#"{ "id": "ann" }"#);
    bench.advance(100_000);
    assert_eq!(bench.status(exposure), "running");
    bench.kill("Alarm/b");
    bench.advance(60_000);
    assert_eq!(bench.status(exposure), "completed");
}

#[test]
fn a_reader_whose_shard_lost_it_costs_one_message() {
    let mut bench = bench(SOURCES);
    send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    // Simulate a lost unsubscribe.
    let (handle, mut instance) = bench
        .shard
        .workers
        .take(&address("Alarm/a"))
        .unwrap()
        .unwrap();
    instance.record.sources.clear();
    bench.shard.workers.cache.put(handle, instance);
    bench.kill("Alarm/a");
    assert!(
        bench
            .shard
            .workers
            .sources
            .is_read(&address(r#"Exposure/["ann"]"#))
    );
    send_json(&mut bench, "Account", &add("ann", 1));
    assert!(
        !bench
            .shard
            .workers
            .sources
            .is_read(&address(r#"Exposure/["ann"]"#))
    );
    assert!(bench.dead().is_empty());
}

#[test]
fn readers_see_a_source_end_and_restart() {
    let mut bench = bench(SOURCES);
    read(&mut bench, "Exposure", r#"["ann"]"#);
    send_json(&mut bench, "Account", &add("ann", 5));
    send_json(
        &mut bench,
        "Account",
        r#"{ "id": "ann", "close": true, "add": 0 }"#,
    );
    // An ended run exposes its last state until the next one starts.
    send_json(&mut bench, "Account", &add("ann", 7));
    assert_eq!(
        values(&bench, r#"Exposure/["ann"]"#),
        ["0", "10", "0", "14"]
    );
    assert_eq!(states(&bench, "Account/ann"), ["7"]);
}

#[test]
fn an_instance_that_is_removed_is_undefined_to_its_readers() {
    let mut bench = bench(&[
        ("account.js", ACCOUNT),
        (
            "has.js",
            "export const Has = reactive((get, id) => get(stateOf(worker('Account', id), 'balance')) !== undefined);
             export const Looks = act(self => waitForValue(Has('ann'), v => false));",
        ),
    ]);
    bench.start_with("Looks/a", None);
    send_json(&mut bench, "Account", &add("ann", 5));
    bench.kill("Account/ann");
    assert_eq!(values(&bench, r#"Has/["ann"]"#), ["false", "true"]);
    bench.advance(bench.shard.limits().ended_ms);
    assert_eq!(bench.status("Account/ann"), "none");
    assert_eq!(values(&bench, r#"Has/["ann"]"#), ["false", "true", "false"]);
}

#[test]
fn a_failed_turn_publishes_nothing_and_a_value_is_redelivered_after_the_backoff() {
    let fragile = "
export const N = act((self, { fail }) => withState(() => 0, n => whileLoop(() => waitFor(m => true, m => sequence([
  modifyState(n, computeState([m], m => s => m.n)), whenState(readState(m, m => m.bad), fail('bad')),
]))), { as: 'n' }), { daemon: true });
export const Twice = reactive(get => get(stateOf(worker('N'), 'n')) * 2);
export const Eager = act((self, { outbox }) => whileLoop(() =>
  waitForValue(Twice(), v => Date.now() < 1150 ? v.a.b : v > 0, v => sequence([send(outbox, v), delay(1e6)]))), { daemon: true });
";
    let mut bench = bench(&[("fragile.js", fragile)]);
    assert!(matches!(
        last(&bench, "Eager/default").outcome,
        TurnOutcome::Trapped(_)
    ));
    send_json(&mut bench, "N", r#"{ "n": 3 }"#);
    assert_eq!(output(&bench, "Eager/default"), [] as [&str; 0]);
    bench.advance(100);
    bench.advance(200);
    // The value that arrived during the backoff replaced the earlier one.
    assert_eq!(output(&bench, "Eager/default"), ["6"]);
    read(&mut bench, "Twice", "[]");
    let before = values(&bench, "Twice/[]");
    send_json(&mut bench, "N", r#"{ "n": 9, "bad": true }"#);
    assert_eq!(
        values(&bench, "Twice/[]"),
        before,
        "the failure rolled the state back"
    );
    assert!(bench.dead().is_empty(), "{:?}", bench.dead());
}

#[test]
fn functions_that_read_each_other_between_shards_read_an_error() {
    let text = "
export const Egg = reactive((get, n) => get(Hen(n)) + 1);
export const Hen = reactive((get, n) => get(Egg(n)) + 1);
";
    for n in 0..8 {
        let mut pair = Pair::new(&[("egg.js", text)]);
        let egg = format!("Egg/[{n}]");
        let at = crate::shard_of(&address(&egg), 2).0 as usize;
        read(&mut pair.0[at], "Egg", &format!("[{n}]"));
        pair.settle(n % 2 == 0);
        let update = values(&pair.0[at], &egg);
        assert!(update.last().unwrap().contains("E0342"), "{update:?}");
        assert!(update.len() <= 2, "{update:?}");
        assert!(pair.0[at].view(&egg).unwrap().step < 10);
    }
}

#[test]
fn an_effect_is_a_call_to_a_service() {
    let text = "export const Rate = reactive((get, pair) => get(effect(Rates, { pair })).cents);";
    let mut bench = bench(&[("rate.js", text)]);
    bench.force_latest_semantics();
    read(&mut bench, "Rate", r#"["EURUSD"]"#);
    let request = bench.dispatched().remove(0);
    assert_eq!(request.service, address("Rates"));
    assert_eq!(
        request.body.data().unwrap().to_json(),
        r#"{"pair":"EURUSD"}"#
    );
    assert_eq!(values(&bench, r#"Rate/["EURUSD"]"#), [] as [&str; 0]);
    for _ in 0..2 {
        bench.one(Command::EffectDone(EffectDone {
            service: request.service.clone(),
            message: request.stamp.id,
            attempt: request.attempt,
            result: EffectResult::Answer(body(r#"{ "cents": 108 }"#)),
        }));
    }
    assert_eq!(values(&bench, r#"Rate/["EURUSD"]"#), ["108"]);
}

#[test]
fn clocks_tick_in_shard_time() {
    let text = "export const Second = reactive(get => get(clock(1000)) / 1000);";
    let mut bench = bench(&[("second.js", text)]);
    bench.now_ms = 5_300;
    read(&mut bench, "Second", "[]");
    bench.advance(699);
    bench.advance(1);
    bench.advance(2_500);
    assert_eq!(values(&bench, "Second/[]"), ["5", "6", "8"]);
    assert_eq!(bench.timer(), Some(9_000));
}

#[test]
fn a_deploy_moves_subscribed_functions_to_the_new_program() {
    let mut bench = bench(&[("account.js", ACCOUNT)]);
    let uses = "export const Uses = act((self, { outbox }) => waitForValue(Total(), v => v > 10, v => send(outbox, v)));";
    let total = |factor: u32| {
        format!(
            "export const Total = reactive(get => {factor} * get(stateOf(worker('Account', 'ann'), 'balance')));"
        )
    };
    deploy(&mut bench, "one.js", &total(1));
    deploy(&mut bench, "uses.js", uses);
    send_json(&mut bench, "Account", &add("ann", 4));
    bench.start_with("Uses/a", None);
    assert_eq!(values(&bench, "Total/[]"), ["4"]);
    deploy(&mut bench, "three.js", &total(3));
    assert_eq!(values(&bench, "Total/[]"), ["4", "12"]);
    assert_eq!(output(&bench, "Uses/a"), ["12"]);
}

#[test]
fn a_function_deployed_later_reaches_its_waiting_readers() {
    let mut bench = bench(&[(
        "safe.js",
        "export const Safe = reactive(get => { try { return get(Later()) } catch (e) { return e.code } });",
    )]);
    read(&mut bench, "Safe", "[]");
    assert_eq!(values(&bench, "Safe/[]"), [r#""E0344""#]);
    deploy(
        &mut bench,
        "later.js",
        "export const Later = reactive(get => 'here');",
    );
    assert_eq!(values(&bench, "Safe/[]"), [r#""E0344""#, r#""here""#]);
}

#[test]
fn confusing_workers_and_reactive_functions_is_rejected() {
    let mut bench = bench(SOURCES);
    let rejected = read(&mut bench, "Account", r#"["ann"]"#);
    assert_eq!(rejection(rejected).code, codes::REACTIVE);
    let rejected = read(&mut bench, "Nothing", "[]");
    assert_eq!(rejection(rejected).code, codes::UNKNOWN_WORKER);
    let rejected = bench.start_with("Exposure", None);
    assert_eq!(rejection(rejected).code, codes::REACTIVE);
    for to in ["Exposure", r#"Exposure/["ann"]"#] {
        let gateway = bench.gateway();
        let rejected = bench.one(Command::Send(SendRequest {
            gateway,
            to: address(to),
            from: None,
            body: body("1"),
        }));
        assert_eq!(rejection(rejected).code, codes::REACTIVE);
    }
}

#[test]
fn excess_readers_receive_an_error() {
    let mut bench = bench(&[(
        "many.js",
        "export const One = reactive(get => 1);
         export const Reader = act((self, { outbox }) => waitFor(m => true, m => attempt(
           waitForValue(One(), v => v > 1), { otherwise: e => send(outbox, readState(e, e => e.code)) })), { key: m => m });",
    )]);
    let limits = crate::limits::ShardLimits {
        source_readers: 2,
        ..bench.shard.limits().clone()
    };
    bench.one(Command::Configure(Box::new(limits)));
    for reader in ["1", "2", "3"] {
        send_json(&mut bench, "Reader", reader);
    }
    assert_eq!(bench.status("Reader/2"), "running");
    assert_eq!(output(&bench, "Reader/3"), [r#""E-source-full""#]);
}

#[test]
fn subscriptions_are_part_of_the_story() {
    let mut bench = bench(SOURCES);
    let sent = send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    let story = query::story(bench.shard.store(), sent.message, None, 100).unwrap();
    let subscribed =
        |message: &&crate::record::MessageRecord| message.fate == MessageFate::Subscribed;
    let to: Vec<String> = story
        .iter()
        .filter(subscribed)
        .map(|message| message.to.to_string())
        .collect();
    assert_eq!(to.len(), 2, "{to:?}");
    assert!(to.contains(&"Account/ann".to_owned()), "{to:?}");
}

/// Returns the state hashes and output of two shards after a seeded sequence of messages and delays.
fn mesh(seed: u64, hot: usize, again: bool, reopen: bool) -> (Vec<crate::StateHash>, Vec<String>) {
    let mesh = "
export const Part = reactive((get, id) => get(stateOf(worker('Account', id), 'balance')) ?? 0);
export const Sum = reactive((get, limit) => { let sum = 0; for (const id of ['a', 'b', 'c', 'd']) { sum += get(Part(id)); if (sum > limit) break } return sum });
export const Even = reactive((get, limit) => { const s = get(Sum(limit)); if (s % 7 === 0) throw new Error('seven'); return s % 2 === 0 });
export const Watch = act((self, { outbox }) => whileLoop(() => waitFor(m => m.limit, m => attempt(
  waitForValue(Even(readState(m, m => m.limit)), v => v, v => send(outbox, 'even'), { timeout: 200, otherwise: send(outbox, 'late') }),
  { otherwise: e => send(outbox, readState(e, e => e.message)) }))), { key: m => m.watch });
";
    let mut pair = Pair::with_cache(&[("account.js", ACCOUNT), ("mesh.js", mesh)], hot);
    let watch = format!("Watch/{}", Pair::key_in("Watch", 0));
    let mut random = seed;
    let accounts = ["a", "b", "c", "d"];
    for _ in 0..60u64 {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let account = accounts[(random >> 40) as usize % 4];
        let to = format!("Account/{account}");
        let at = crate::shard_of(&address(&to), 2).0 as usize;
        match random >> 61 {
            0 => drop(send_json(
                &mut pair.0[at],
                &to,
                r#"{ "close": true, "add": 0 }"#,
            )),
            1 | 2 => {
                let limit = 5 + 10 * (random >> 50 & 1);
                send_json(
                    &mut pair.0[0],
                    &watch,
                    &format!(r#"{{ "limit": {limit} }}"#),
                );
            }
            3 => pair.settle(again),
            4 => {
                pair.0[0].advance(70);
                pair.0[1].advance(70);
            }
            5 => {
                let ms = [70, 70_000][usize::from(random >> 45 & 7 == 0)];
                pair.0[0].advance(ms);
                pair.0[1].advance(ms);
            }
            _ => drop(send_json(
                &mut pair.0[at],
                &to,
                &add(account, (random >> 33 & 3) as i64),
            )),
        }
        if reopen {
            pair.0.iter_mut().for_each(|bench| {
                bench.reopen(Arc::new(ScriptEngine));
                bench.shard.set_cache_budget(hot);
            });
        }
    }
    pair.settle(again);
    let hashes = pair.0.iter().map(|bench| bench.shard.state_hash());
    (hashes.collect(), output(&pair.0[0], &watch))
}

#[test]
fn results_do_not_depend_on_caching_duplicate_batches_or_restarts() {
    let mut seen = std::collections::BTreeMap::new();
    for seed in 0..20 {
        let cold = mesh(seed, 0, false, false);
        assert_eq!(cold, mesh(seed, 100, false, false), "seed {seed}");
        assert_eq!(
            cold,
            mesh(seed, 0, false, true),
            "seed {seed}: opened again"
        );
        let twice = mesh(seed, 100, true, true);
        assert_eq!(cold.1, twice.1, "seed {seed}");
        for text in cold.1 {
            *seen.entry(text).or_insert(0) += 1;
        }
    }
    assert!(
        seen.len() == 3 && seen.values().all(|count| *count > 3),
        "{seen:?}"
    );
}

#[test]
fn the_history_of_a_reactive_function_can_be_replayed() {
    let mut bench = bench(SOURCES);
    send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    for amount in [5, 5, 60] {
        send_json(&mut bench, "Account", &add("ann", amount));
    }
    for of in [r#"Exposure/["ann"]"#, "Alarm/a", "Account/ann"] {
        let mut replay = Replay::new(&ScriptEngine, address(of), vm::Limits::default());
        for (name, text) in SOURCES {
            let source = vm::Source::new(*name, *text);
            let compiled = compiler::compile(&source, &vm::BuildLimits::default()).unwrap();
            let id = ProgramId(compiled.program.hash().0);
            let bytes = compiled.program.encode().into();
            replay.add_program(id, &bytes).unwrap();
        }
        let records = history(&bench, of);
        assert!(records.len() >= 3, "{of}");
        for (step, record) in records.iter().enumerate() {
            replay
                .step(step as u64 + 1, record, &vm::tables::NoRows)
                .unwrap();
        }
        assert_eq!(replay.replayed().first_difference, None, "{of}");
    }
}

#[test]
fn a_subscription_that_comes_twice_is_one() {
    let mut bench = bench(SOURCES);
    send_json(&mut bench, "Alarm/a", r#"{ "id": "ann" }"#);
    let run = bench.view("Alarm/a").unwrap().run;
    let reader = crate::record::ReaderRecord {
        source: address(r#"Exposure/["ann"]"#),
        part: vm::reactive::Part::Result,
        reader: address("Alarm/a"),
        watch: vm::CallId {
            run: run.0,
            number: 0,
        },
    };
    let stamp = last(&bench, "Alarm/a").stamp;
    bench
        .shard
        .workers
        .add_reader(&reader, &Body::default(), &stamp, 0)
        .unwrap();
    bench.one(Command::Continue);
    let key = (reader.reader.clone(), reader.watch);
    assert!(
        bench
            .shard
            .workers
            .remove_reader(&reader.source, &reader.part, &key)
    );
    assert_eq!(
        bench.view("Alarm/a").unwrap().status,
        InstanceStatus::Running
    );
}

#[test]
fn a_rejected_message_leaves_the_same_state_whatever_is_cached() {
    let hash = |cache_bytes: usize| {
        let sender = r#"export const Sender = act(() => send(worker("Exposure", '["ann"]'), 1));"#;
        let mut bench = bench(&[SOURCES, &[("sender.js", sender)]].concat());
        bench.shard.set_cache_budget(cache_bytes);
        read(&mut bench, "Exposure", r#"["ann"]"#);
        bench.advance(1_000);
        send_json(&mut bench, "Sender", "1");
        assert_eq!(
            bench.dead().last().unwrap(),
            vm::codes::REACTIVE_MISUSED.code
        );
        // A second read writes the instance again, without a turn.
        read(&mut bench, "Exposure", r#"["ann"]"#);
        bench.shard.state_hash()
    };
    assert_eq!(hash(0), hash(usize::MAX));
}
