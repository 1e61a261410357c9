//! Tests of calls that are retried after a timeout.

use super::next_runs::emitted;
use super::scripts::{bench, send_json, states};
use super::*;
use vm::Semantics;

const TILL: &str = "
export const Till = act((self, { outbox }) => withState(() => 0, paid => whileLoop(() => waitFor(m => m.pay, m =>
  sequence(() => [WORK modifyState(paid, readState(m, m => n => n + m.pay)), ANSWER])))), { daemon: true });
export const Buy = act((self, { complete }) => call(Till, { pay: 100 }, complete,
  { timeout: 100, otherwise: complete('unpaid'), retry: { attempts: 5, backoff: 50 } }));
";

fn shop(work: &str, answer: &str) -> Bench {
    let source = TILL.replace("WORK", work).replace("ANSWER", answer);
    let mut bench = bench(&[("till.js", &source)]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    bench
}

fn buy(bench: &mut Bench) {
    send_json(bench, "Buy/a", "{}");
    for _ in 0..40 {
        bench.advance(50);
    }
}

#[test]
fn a_worker_processes_a_retried_call_once() {
    // The worker replies after the second or third attempt, or immediately.
    for work in ["delay(230),", "delay(300),", "delay(1),"] {
        let mut bench = shop(work, "reply(m, 'paid')");
        buy(&mut bench);
        assert_eq!(bench.status("Buy/a"), "completed");
        assert_eq!(states(&bench, "Till/default"), ["100"], "{work}");
        send_json(&mut bench, "Buy/b", "{}");
        bench.reopen(Arc::new(crate::engine::script::ScriptEngine));
        for _ in 0..20 {
            bench.advance(50);
        }
        assert_eq!(
            states(&bench, "Till/default"),
            ["200"],
            "another call pays too"
        );
    }
}

#[test]
fn a_call_dropped_without_a_reply_is_delivered_again() {
    let answer = "whenState(computeState([paid], n => n >= 300), reply(m, 'at last'))";
    let mut bench = shop("", answer);
    buy(&mut bench);
    assert_eq!(bench.status("Buy/a"), "completed");
    assert_eq!(states(&bench, "Till/default"), ["300"]);
}

#[test]
fn each_attempt_starts_a_keyless_worker_unless_the_last_run_is_active() {
    let source = "
export const Log = act((self, { outbox }) => whileLoop(() => waitFor(m => m, m => send(outbox, m))), { daemon: true });
export const Job = act((self, { fail }) => waitFor(m => m.slow, m => sequence(() => [
  send(Log, 'begins'), delay(readState(m, m => m.slow)), whenState(readState(m, m => m.slow < 200), fail('no')), reply(m, 1)])));
export const Ask = act((self, { complete }) => waitFor(m => m.slow, m => call(Job, m, complete,
  { timeout: 100, otherwise: complete('none'), retry: { attempts: 4, backoff: 50 } })), { key: m => m.slow });
";
    let mut bench = bench(&[("job.js", source)]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    let mut started = 0;
    for (slow, runs) in [(10, 4), (270, 1)] {
        send_json(&mut bench, "Ask", &format!(r#"{{ "slow": {slow} }}"#));
        for _ in 0..40 {
            bench.advance(50);
        }
        started += runs;
        assert_eq!(emitted(&bench, "Log/default").len(), started, "{slow}");
    }
}
