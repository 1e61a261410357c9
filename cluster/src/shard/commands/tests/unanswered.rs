//! Tests of calls that their worker never answers.

use super::calls::{Pair, history, replay};
use super::dispatch::result;
use super::scripts::{bench, deploy, send_json};
use super::waits::output;
use super::*;
use crate::entries::command::{DeadLetterRequest, RestartRequest};
use vm::Semantics;

/// A worker that handles calls in several ways, and one that calls it.
const SHOP: &str = "
export const Till = act((self, { complete, fail }) => whileLoop(() => waitFor(m => m.way, m => sequence(() => [
  whenState(readState(m, m => m.way === 'throws'), send(self, readState(m, m => m.no.such))),
  whenState(readState(m, m => m.way === 'fails'), fail({ declined: true })),
  whenState(readState(m, m => m.way === 'completes'), complete(7)),
  whenState(readState(m, m => m.way === 'waits'), delay(1000)),
  whenState(readState(m, m => m.way === 'answers'), reply(m, 'paid')),
]))), { key: m => m.till });
export const Buy = act((self, { outbox }) => whileLoop(() => waitFor(m => m.ask, m =>
  call(worker('Till', readState(m, m => m.till)), readState(m, m => m.ask), paid => send(outbox, paid),
    { otherwise: error => send(outbox, error) }))), { key: m => m.shop });
";

const PLAIN: &str = "
export const Plain = act((self, { complete }) => waitFor(m => m.ask, m =>
  call(worker('Till', readState(m, m => m.till)), readState(m, m => m.ask), complete)), { key: m => m.shop });
";

fn request(way: &str, till: &str) -> String {
    format!(r#"{{ "till": "{till}", "ask": {{ "way": "{way}" }} }}"#)
}

fn shop() -> Bench {
    let mut bench = bench(&[("shop.js", SHOP)]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    bench
}

fn last_result(bench: &Bench) -> String {
    output(bench, "Buy/a").pop().unwrap_or_default()
}

#[test]
fn a_call_fails_immediately_when_its_worker_fails() {
    for (way, code) in [("throws", "E0301"), ("fails", "E0305")] {
        let mut bench = shop();
        send_json(&mut bench, "Buy/a", &request(way, "x"));
        let begin = format!(r#"{{"code":"E-no-reply","message":"Till/x gives no reply: [{code}] "#);
        assert!(
            last_result(&bench).starts_with(&begin),
            "{way}: {}",
            last_result(&bench)
        );
        let value = r#","passing":true,"value":{"declined":true}}"#;
        assert_eq!(last_result(&bench).ends_with(value), way == "fails");
    }
}

#[test]
fn a_running_worker_may_choose_not_to_answer() {
    let mut bench = shop();
    send_json(&mut bench, "Buy/a", &request("goes on", "x"));
    assert_eq!(last_result(&bench), "");
    send_json(&mut bench, "Buy/b", &request("completes", "y"));
    let error = output(&bench, "Buy/b").pop().unwrap();
    assert!(error.contains("it completed without a `reply`"), "{error}");
}

#[test]
fn a_plain_call_fails_only_on_a_failure_without_a_dead_letter() {
    let mut bench = bench(&[("shop.js", SHOP), ("plain.js", PLAIN)]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    for (way, status) in [
        ("fails", "failed"),
        ("throws", "running"),
        ("completes", "running"),
    ] {
        send_json(&mut bench, &format!("Plain/{way}"), &request(way, way));
        assert_eq!(bench.status(&format!("Plain/{way}")), status);
    }
}

#[test]
fn a_call_to_an_ended_run_fails() {
    let mut bench = shop();
    let once = "export const Till = act((self, { complete }) => waitFor(m => m.way, complete), { key: m => m.till, reuse: 'reject' });";
    deploy(&mut bench, "once.js", once);
    send_json(&mut bench, "Till/y", r#"{ "way": 1 }"#);
    send_json(&mut bench, "Buy/a", &request("answers", "y"));
    let begin = r#"{"code":"E-no-reply","message":"Till/y gives no reply: [E-ended] "#;
    assert!(
        last_result(&bench).starts_with(begin),
        "{}",
        last_result(&bench)
    );
}

#[test]
fn the_calls_held_by_a_killed_worker_fail() {
    let mut bench = shop();
    send_json(&mut bench, "Buy/a", &request("waits", "x"));
    assert_eq!(output(&bench, "Buy/a").len(), 0, "the call is in progress");
    bench.kill("Till/x");
    assert!(last_result(&bench).contains("[E-killed] it was killed"));
}

#[test]
fn each_call_gets_exactly_one_reply() {
    let mut pair = Pair::new(&[("shop.js", SHOP)]);
    let (buy, till) = (
        format!("Buy/{}", Pair::key_in("Buy", 0)),
        Pair::key_in("Till", 1),
    );
    for way in ["answers", "throws", "answers"] {
        send_json(&mut pair.0[0], &buy, &request(way, &till));
        pair.settle(true);
    }
    let results = output(&pair.0[0], &buy);
    assert_eq!([&results[0], &results[2]], [r#""paid""#; 2]);
    assert!(results[1].contains("did not reply"), "{results:?}");
    // History has one step for the start, and two for each call: the message and the reply.
    assert_eq!(history(&pair.0[0], &buy).len(), 7);
    for (bench, of) in [(&pair.0[0], buy), (&pair.0[1], format!("Till/{till}"))] {
        assert_eq!(replay(bench, &of, "shop.js", SHOP).first_difference, None);
    }
}

/// A worker that fails until it is fixed, and callers that handle the failure in different ways.
const WAYS: &str = "
export const Till = act(self => whileLoop(() => waitFor(m => m.pay, m => reply(m, readState(m, m => MENDED)))), { daemon: true });
export const Waits = act((self, { complete }) => call(Till, { pay: 1 }, complete));
export const Again = act((self, { complete }) => call(Till, { pay: 2 }, complete, { timeout: '1m', retry: { attempts: 3, backoff: 100 } }));
export const Tries = act((self, { complete }) => attempt(call(Till, { pay: 3 }, complete), { otherwise: e => complete(e) }));
export const Trip = act((self, { outbox }) => saga(sequence([
  compensate(send(outbox, 'room'), send(outbox, 'no room')),
  compensate(call(Till, { pay: 4 }), send(outbox, 'no flight')),
])));
";

#[test]
fn a_plain_call_waits_until_the_worker_is_fixed() {
    let mut bench = bench(&[("ways.js", &WAYS.replace("MENDED", "m.no.such"))]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    for name in ["Waits/a", "Again/a", "Tries/a", "Trip/a"] {
        send_json(&mut bench, name, "{}");
    }
    assert_eq!(bench.status("Waits/a"), "running");
    assert_eq!(
        bench.status("Again/a"),
        "running",
        "it backs off before it retries"
    );
    assert_eq!(bench.status("Tries/a"), "completed");
    assert_eq!(bench.status("Trip/a"), "failed");
    assert_eq!(output(&bench, "Trip/a"), [r#""room""#, r#""no room""#]);
    deploy(&mut bench, "ways.js", &WAYS.replace("MENDED", "m.pay"));
    let gateway = bench.gateway();
    bench.one(Command::Restart(RestartRequest {
        gateway,
        target: address("Till/default"),
    }));
    bench.advance(100);
    assert_eq!(result(&bench, "Again/a"), "2");
    let gateway = bench.gateway();
    bench.one(Command::RetryDeadLetter(DeadLetterRequest {
        gateway,
        number: 1,
    }));
    assert_eq!(result(&bench, "Waits/a"), "1");
}
