//! Tests of children whose result is the reply to a call: across shards, and when the parent stops waiting.

use super::calls::Pair;
use super::next_runs::{emitted, replays, version_2_bench as bench};
use super::scripts::send_json;
use super::*;

const ORDER: &str = "
const Part = act((self, { config, complete, fail }) => sequence(() => [
  delay(readState(config, part => part.ms)),
  whenState(readState(config, part => part.bad), fail('broken')),
  complete(readState(config, part => part.ms * 2)),
]));
export const Order = act((self, { outbox }) => waitFor(m => m.parts, m =>
  forEach(readState(m, m => m.parts),
    (part, { done }) => spawn(Part, part, { result: done, otherwise: done }),
    { concurrency: 2, results: list => send(outbox, list) })));
";

/// Parents that stop waiting for their child in different ways.
const TRIP: &str = "
const Hotel = act((self, { outbox }) => saga(() => sequence(() => [
  compensate(noop(), send(outbox, 'no hotel')),
  delay('1h'),
])));
export const Trip = act((self, { outbox, fail }) => waitFor(m => m.go, () => spawn(Hotel, outbox, { result: noop() })));
export const Hasty = act((self, { outbox, fail }) => waitFor(m => m.go, () =>
  parallel([spawn(Hotel, outbox, { result: noop() }), fail('no time')])), { restart: { backoff: 50 } });
export const Stubborn = act((self, { outbox, fail }) => waitFor(m => m.go, () => parallel([
  spawn(Hotel, outbox, { result: noop() }),
  sequence([waitFor(m => m.fail), fail('again')]),
])), { restart: { backoff: 50, attempts: 2 } });
";

/// A child whose error message exceeds the message size limit.
const LOUD: &str = "
const Part = act((self, { config, fail }) => fail(readState(config, n => Array(n).fill(-1.7976931348623157e+308))));
export const Whole = act((self, { outbox }) => waitFor(m => m.n, m => spawn(Part, readState(m, m => m.n), {
  result: noop(), otherwise: error => send(outbox, readState(error, e => e.message.length)) })));
";

/// A parent whose branches each hold the result of a child.
const HOLDER: &str = "
const Part = act((self, { config, complete }) => complete(readState(config, n => 'x'.repeat(n))));
export const Holder = act(() => waitFor(m => m.n, m => forEach([1, 2, 3, 4, 5], () =>
  spawn(Part, readState(m, m => m.n), { result: () => waitFor(m => m.end) }), { concurrency: 5 })));
";

#[test]
fn results_come_from_other_shards_once_and_in_the_order_of_the_items() {
    for again in [false, true] {
        let mut pair = Pair::new(&[("order.js", ORDER)]);
        let key = Pair::key_in("Order", 0);
        let order = format!("Order/{key}");
        let parts =
            r#"{ "parts": [{ "ms": 30 }, { "ms": 10, "bad": true }, { "ms": 5 }, { "ms": 1 }] }"#;
        send_json(&mut pair.0[0], &order, parts);
        for _ in 0..60 {
            pair.settle(again);
            pair.0.iter_mut().for_each(|bench| bench.advance(1));
        }
        assert_eq!(emitted(&pair.0[0], &order), [r#"[60,"broken",10,2]"#]);
        assert_eq!(pair.0[0].status(&order), "completed");
        replays(&pair.0[0], &order);
        assert!(pair.0.iter().all(|bench| bench.dead().is_empty()));
    }
}

#[test]
fn a_child_is_cancelled_when_its_parent_is_killed_or_cancelled() {
    for undo in [false, true] {
        let mut bench = bench(TRIP);
        send_json(&mut bench, "Trip/a", r#"{ "go": 1 }"#);
        let (gateway, target) = (bench.gateway(), address("Trip/a"));
        let request = KillRequest { gateway, target };
        receipt(bench.one(if undo {
            Command::Cancel(request)
        } else {
            Command::Kill(request)
        }));
        assert_eq!(bench.status("Trip/a"), "killed");
        assert_eq!(emitted(&bench, "Trip/a"), [r#""no hotel""#]);
    }
}

#[test]
fn a_child_spawned_by_a_failed_turn_is_cancelled() {
    let mut bench = bench(TRIP);
    send_json(&mut bench, "Hasty/a", r#"{ "go": 1 }"#);
    assert_eq!(emitted(&bench, "Hasty/a"), [r#""no hotel""#]);
    bench.advance(50);
    assert_eq!(bench.status("Hasty/a"), "running", "it waits for the next");
    replays(&bench, "Hasty/a");
}

#[test]
fn a_parent_that_restarts_at_its_wait_still_waits_for_its_child() {
    let mut bench = bench(TRIP);
    send_json(&mut bench, "Stubborn/a", r#"{ "go": 1 }"#);
    send_json(&mut bench, "Stubborn/a", r#"{ "fail": 1 }"#);
    assert_eq!(emitted(&bench, "Stubborn/a"), [] as [&str; 0]);
    bench.advance(50);
    send_json(&mut bench, "Stubborn/a", r#"{ "fail": 2 }"#);
    assert_eq!(bench.status("Stubborn/a"), "failed");
    assert_eq!(emitted(&bench, "Stubborn/a"), [r#""no hotel""#]);
    replays(&bench, "Stubborn/a");
}

#[test]
fn a_parent_receives_an_oversized_failure_truncated() {
    let mut bench = bench(LOUD);
    assert_eq!(
        bench.one(Command::SetSemantics(vm::semantics::LATEST)),
        Outcome::Done
    );
    send_json(&mut bench, "Whole/a", r#"{ "n": 900000 }"#);
    let kept = crate::limits::FAILURE_TEXT_BYTES_MAX;
    assert_eq!(emitted(&bench, "Whole/a"), [kept.to_string()]);
}

#[test]
fn a_parent_that_holds_several_large_results_is_read_from_the_store() {
    let mut bench = bench(HOLDER);
    bench.shard.set_cache_budget(0);
    send_json(&mut bench, "Holder/a", r#"{ "n": 8000000 }"#);
    for _ in 0..5 {
        assert_eq!(bench.status("Holder/a"), "running");
        send_json(&mut bench, "Holder/a", r#"{ "end": 1 }"#);
    }
    assert_eq!(bench.status("Holder/a"), "completed");
}
