//! Tests of scripts that wait: with timeouts, in several branches, and across a failure.

use super::scripts::{bench, send_json};
use super::*;
use crate::record::TurnOutcome;

const ORDER: &str = "
export const Order = act((self, { outbox, fail }) => whileLoop(() => sequence([
  waitFor(m => m.type === 'paid', m => whenState(readState(m, m => m.bad), fail('bad'), send(outbox, 'thanks')), {
    timeout: 1000,
    otherwise: send(outbox, 'late'),
  }),
])), { daemon: true });
";

pub(super) fn output(bench: &Bench, of: &str) -> Vec<String> {
    let page = query::output(bench.shard.store(), &address(of), 0, 100).unwrap();
    let values = page.unwrap().items.into_iter();
    values
        .map(|item| item.record.body.data().unwrap().to_json())
        .collect()
}

#[test]
fn a_wait_times_out() {
    let mut bench = bench(&[("order.js", ORDER)]);
    assert_eq!(bench.timer(), Some(2000));
    bench.advance(1000);
    assert_eq!(output(&bench, "Order/default"), [r#""late""#]);
    bench.now_ms += 900;
    send_json(&mut bench, "Order", r#"{ "type": "paid" }"#);
    bench.advance(200);
    assert_eq!(
        output(&bench, "Order/default"),
        [r#""late""#, r#""thanks""#]
    );
}

#[test]
fn the_timeout_of_a_wait_keeps_running_during_a_backoff() {
    let mut bench = bench(&[("order.js", ORDER)]);
    bench.now_ms += 950;
    send_json(&mut bench, "Order", r#"{ "type": "paid", "bad": true }"#);
    // The timeout expires during the backoff, and fires after it.
    bench.advance(60);
    assert_eq!(output(&bench, "Order/default"), [] as [&str; 0]);
    bench.advance(50);
    assert_eq!(output(&bench, "Order/default"), [r#""late""#]);
}

const BRANCHES: &str = "
export const Desk = act((self, { outbox }) => parallel([
  sequence([delay(100), whileLoop(() => waitFor(m => m.late, m => send(outbox, m)))]),
  whileLoop(() => waitFor(m => m.now, m => send(outbox, m))),
]), { daemon: true });
export const Pair = act((self, { outbox, fail }) => sequence([
  parallel([
    sequence([delay(100), send(outbox, 'first')]),
    sequence([delay(120), send(outbox, 'second')]),
    sequence([race([delay(50), delay(70)]), send(outbox, 'race')]),
    whileLoop(loop => waitFor(m => true, m => whenState(readState(m, m => m.bad), fail('bad'), loop.break()))),
  ]),
  send(outbox, 'end'),
]), { daemon: true });
";

#[test]
fn a_deferred_message_keeps_its_position() {
    for hot in [0, 1 << 20] {
        let mut bench = bench(&[("branches.js", BRANCHES)]);
        bench.shard.set_cache_budget(hot);
        for text in [
            r#"{"late":1}"#,
            r#"{"now":1}"#,
            r#"{"late":2}"#,
            r#"{"never":1}"#,
            r#"{"now":2}"#,
        ] {
            send_json(&mut bench, "Desk", text);
        }
        assert_eq!(
            output(&bench, "Desk/default"),
            [r#"{"now":1}"#, r#"{"now":2}"#]
        );
        assert_eq!(bench.view("Desk/default").unwrap().mailbox, 3);
        bench.advance(100);
        assert_eq!(
            output(&bench, "Desk/default")[2..],
            [r#"{"late":1}"#, r#"{"late":2}"#]
        );
        assert_eq!(bench.view("Desk/default").unwrap().mailbox, 0);
        let last = query::history(bench.shard.store(), &address("Desk/default"), 0, 100).unwrap();
        let outcomes: Vec<TurnOutcome> = last.into_iter().map(|(_, step)| step.outcome).collect();
        let dropped = outcomes
            .iter()
            .filter(|outcome| **outcome == TurnOutcome::Dropped);
        assert_eq!(dropped.count(), 1, "the message that no branch matched");
        assert_eq!(outcomes.len(), 7, "deferring a message is not a step");
    }
}

#[test]
fn deferred_messages_become_dead_letters_on_a_kill() {
    let mut bench = bench(&[("branches.js", BRANCHES)]);
    send_json(&mut bench, "Desk", r#"{"late":1}"#);
    send_json(&mut bench, "Desk", r#"{"now":1}"#);
    send_json(&mut bench, "Desk", r#"{"late":2}"#);
    bench.kill("Desk/default");
    let left = crate::codes::MAILBOX_LEFT;
    assert_eq!(bench.dead(), [left, left]);
    assert_eq!(bench.view("Desk/default").unwrap().mailbox, 0);
}

#[test]
fn the_timers_of_all_branches_fire_after_a_backoff() {
    let mut bench = bench(&[("branches.js", BRANCHES)]);
    bench.now_ms += 45;
    send_json(&mut bench, "Pair", r#"{"bad":true}"#);
    // The backoff lasts until 145, so all timers fire during it.
    bench.advance(80);
    assert_eq!(output(&bench, "Pair/default"), [] as [&str; 0]);
    bench.advance(20);
    let mut all = output(&bench, "Pair/default");
    all.sort();
    assert_eq!(all, [r#""first""#, r#""race""#, r#""second""#]);
    send_json(&mut bench, "Pair", "{}");
    assert_eq!(output(&bench, "Pair/default")[3], r#""end""#);
    assert!(bench.dead().is_empty());
}
