//! Tests of deadlock detection across two shards.

use super::*;
use crate::deadlock::{Search, Step, read};

const SCRIPT: &str = "
export const Folder = act((self, { config }) => sequence([
  whenState(readState(config, depth => depth === undefined), waitFor(m => true)),
  forEach(readState(config, (depth = 3) => depth ? [depth - 1, depth - 1] : []),
    (depth, { done }) => spawn(Folder, depth, { result: done }), { concurrency: 2 }),
]), { limit: { runs: 5 } });
export const Account = act(() => whileLoop(() => waitFor(m => true, m => sequence([
  delay(10),
  whenState(readState(m, m => m.to), call(worker('Account', readState(m, m => m.to)), {}, noop())),
  whenState(readState(m, m => m.slow), delay('1h')),
  whenState(readState(m, m => m.bank), call(Bank, 1, noop())),
  reply(m, 1),
]))), { daemon: true, key: m => m.id });
export const Nested = act(() => waitFor(m => true, m => sequence([
  delay(10), whenState(readState(m, m => m.outer), call(Nested, {}, noop())), reply(m, 1),
])), { limit: { runs: 2 } });
";

fn shard(of: &Address) -> usize {
    crate::shard_of(of, 2).0 as usize
}

fn after(messages: &[(&str, &str)]) -> Pair {
    let mut pair = Pair::new(&[("test.js", SCRIPT)]);
    for (to, message) in messages {
        send_json(&mut pair.0[shard(&address(to))], to, message);
        pair.settle(false);
    }
    pair.0.iter_mut().for_each(|bench| bench.advance(10));
    pair.settle(false);
    pair
}

/// Returns the description of an instance's deadlock, and the number of reads that the search took.
fn search(pair: &Pair, instance: &str) -> (Option<String>, usize) {
    let (mut search, mut reads) = (Search::default(), 0);
    loop {
        let (node, from) = match search.advance(&address(instance)) {
            Step::Read(node, from) => (node, from),
            Step::Done(found) => return (found.map(|found| found.to_string()), reads),
        };
        let store = pair.0[shard(node.address())].shard.store();
        let program =
            |id| Ok(query::decoded_program(store, id)?.map(|(program, _)| Arc::new(program)));
        let blocked = read(store, &node, from, program).unwrap();
        search.add(node, blocked);
        reads += 1;
    }
}

#[test]
fn parents_that_hold_all_slots_are_deadlocked_with_those_who_queue_behind_them() {
    let pair = after(&[("Folder/top", "1"), ("Folder/other", "1")]);
    for instance in ["Folder/top", "Folder/other"] {
        let found = search(&pair, instance).0.expect(instance);
        assert!(
            found.contains("a slot of the `limit` of Folder, held by Folder/top"),
            "{found}"
        );
    }
}

#[test]
fn a_cycle_of_calls_is_found_from_each_member_until_one_ends() {
    let calls = [
        ("Account/a", r#"{ "to": "b" }"#),
        ("Account/b", r#"{ "to": "c" }"#),
        ("Account/c", r#"{ "to": "a" }"#),
    ];
    let mut pair = after(&calls);
    let chain =
        "Account/a waits for Account/b, which waits for Account/c, which waits for Account/a;";
    assert!(search(&pair, "Account/a").0.unwrap().starts_with(chain));
    assert!(search(&pair, "Account/c").0.is_some());
    receipt(pair.0[shard(&address("Account/c"))].kill("Account/c"));
    assert_eq!(search(&pair, "Account/a").0, None);
}

#[test]
fn callers_that_hold_all_slots_are_found_behind_a_long_queue() {
    let names: Vec<String> = (0..100).map(|number| format!("Nested/{number}")).collect();
    let messages = names
        .iter()
        .map(|name| (name.as_str(), r#"{ "outer": 1 }"#));
    let pair = after(&messages.collect::<Vec<_>>());
    for instance in ["Nested/0", "Nested/50"] {
        assert!(search(&pair, instance).0.is_some(), "{instance}");
    }
}

#[test]
fn waiting_for_something_that_continues_is_no_deadlock() {
    for busy in [r#"{ "slow": 1 }"#, r#"{ "bank": 1 }"#] {
        let pair = after(&[("Account/b", busy), ("Account/a", r#"{ "to": "b" }"#)]);
        assert_eq!(search(&pair, "Account/b"), (None, 1));
        assert_eq!(search(&pair, "Account/a").0, None);
    }
    // This is no deadlock, because one of the runs that hold a slot is only waiting for a delay.
    let mut pair = after(&[
        ("Nested/0", r#"{ "outer": 1 }"#),
        ("Nested/1", "{}"),
        ("Nested/2", "{}"),
    ]);
    pair.settle(false);
    assert_eq!(search(&pair, "Nested/0").0, None);
}

#[test]
fn an_upgrade_indexes_the_waits_of_stored_runs() {
    use vm::waiting::WaitState;

    let mut bench = crate::shard::commands::tests::scripts::bench(&[("test.js", SCRIPT)]);
    bench.one(Command::SetSemantics(Semantics::new(6)));
    for key in 0..40 {
        send_json(&mut bench, &format!("Account/{key}"), r#"{ "to": "0" }"#);
    }
    bench.advance(10);
    assert_eq!(
        query::waits::counts(bench.shard.store(), None).unwrap(),
        None
    );
    bench.reopen(Arc::new(crate::engine::script::ScriptEngine));
    bench.one(Command::SetSemantics(Semantics::new(7)));
    receipt(bench.kill("Account/39"));
    bench.one(Command::Continue);
    let store = bench.shard.store();
    let counts = query::waits::counts(store, None).unwrap().unwrap();
    assert_eq!(counts[0].1.by_state(39), [(WaitState::Calling, 39)]);
    let suspects = query::waits::suspects(store, &query::waits::Cursor::default(), 10).unwrap();
    assert_eq!(suspects, [(bench.now_ms, address("Account/0"))]);
}
