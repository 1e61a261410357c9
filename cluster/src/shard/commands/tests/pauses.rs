//! Tests of pausing and resuming instances.

use super::*;
use crate::codes;
use crate::entries::command::PauseRequest;
use vm::Semantics;

pub(super) fn pause(bench: &mut Bench, target: &str, paused: bool) -> Outcome {
    let gateway = bench.gateway();
    let target = address(target);
    bench.one(Command::Pause(PauseRequest {
        gateway,
        target,
        paused,
    }))
}

#[test]
fn messages_queue_during_a_pause_and_are_delivered_in_order() {
    let mut bench = Bench::new();
    bench.send("Counter/a", &[Do::Add(1)]);
    receipt(pause(&mut bench, "Counter/a", true));
    for amount in [10, 100] {
        bench.send("Counter/a", &[Do::Add(amount)]);
    }
    let view = bench.view("Counter/a").unwrap();
    assert_eq!((view.is_paused, view.mailbox), (true, 2));
    assert_eq!(bench.count("Counter/a"), 1);
    bench.reopen(Arc::new(ModelEngine));
    receipt(pause(&mut bench, "Counter/a", true));
    assert_eq!(bench.count("Counter/a"), 1, "a restart changes nothing");
    receipt(pause(&mut bench, "Counter/a", false));
    let view = bench.view("Counter/a").unwrap();
    assert_eq!((view.is_paused, view.mailbox), (false, 0));
    assert_eq!(bench.count("Counter/a"), 111);
    receipt(pause(&mut bench, "Counter/a", false));
    assert_eq!(bench.count("Counter/a"), 111, "a repeat changes nothing");
}

#[test]
fn a_timer_due_during_a_pause_fires_on_resume() {
    let mut bench = Bench::new();
    bench.send("Counter/a", &[Do::Delay(500, vec![Do::Add(1)])]);
    bench.send("Counter/a", &[Do::Add(10)]);
    receipt(pause(&mut bench, "Counter/a", true));
    bench.advance(600);
    assert_eq!(bench.count("Counter/a"), 0);
    receipt(pause(&mut bench, "Counter/a", false));
    assert_eq!(
        bench.count("Counter/a"),
        11,
        "the timer, and then its mailbox"
    );
}

#[test]
fn a_timer_that_is_not_due_yet_fires_in_its_time() {
    let mut bench = Bench::new();
    bench.send("Counter/a", &[Do::Delay(500, vec![Do::Add(1)])]);
    receipt(pause(&mut bench, "Counter/a", true));
    bench.advance(100);
    receipt(pause(&mut bench, "Counter/a", false));
    assert_eq!(bench.count("Counter/a"), 0);
    bench.advance(400);
    assert_eq!(bench.count("Counter/a"), 1);
}

/// Makes a timer of the instance fail, so that it backs off.
fn fails_until(bench: &mut Bench, at_ms: u64) {
    let timer = Do::Delay(1, vec![Do::TrapBefore(at_ms)]);
    bench.send("Counter/a", &[timer]);
    bench.advance(1);
    assert!(bench.view("Counter/a").unwrap().backoff_until_ms.is_some());
}

#[test]
fn pause_and_backoff_end_independently() {
    let mut bench = Bench::new();
    bench.send("Counter/a", &[Do::Add(1)]);
    fails_until(&mut bench, 1_100);
    receipt(pause(&mut bench, "Counter/a", true));
    bench.send("Counter/a", &[Do::Add(10)]);
    bench.advance(100);
    assert_eq!(
        bench.count("Counter/a"),
        1,
        "it is still paused after its backoff"
    );
    receipt(pause(&mut bench, "Counter/a", false));
    assert_eq!(bench.count("Counter/a"), 11);
    fails_until(&mut bench, 1_200);
    receipt(pause(&mut bench, "Counter/a", true));
    bench.send("Counter/a", &[Do::Add(100)]);
    receipt(pause(&mut bench, "Counter/a", false));
    assert_eq!(bench.count("Counter/a"), 11, "it is still backing off");
    bench.advance(1_000);
    assert_eq!(bench.count("Counter/a"), 111);
}

#[test]
fn a_killed_one_is_not_paused_in_its_next_run() {
    let mut bench = Bench::new();
    bench.send("Counter/a", &[Do::Add(1)]);
    receipt(pause(&mut bench, "Counter/a", true));
    receipt(bench.kill("Counter/a"));
    assert_eq!(bench.status("Counter/a"), "killed");
    let ended = rejection(pause(&mut bench, "Counter/a", true));
    assert_eq!(ended.code, codes::ENDED);
    bench.send("Counter/a", &[Do::Add(5)]);
    assert_eq!(bench.count("Counter/a"), 5);
    assert!(!bench.view("Counter/a").unwrap().is_paused);
}

#[test]
fn pausing_a_missing_instance_is_rejected() {
    let mut bench = Bench::new();
    for target in ["Counter/none", "Counter"] {
        let rejected = rejection(pause(&mut bench, target, true));
        assert_eq!(rejected.code, codes::UNKNOWN_INSTANCE, "{target}");
    }
}

#[test]
fn an_answer_that_came_in_time_is_no_time_out_after_a_pause() {
    const SHOP: &str = "
export const Till = act(self => whileLoop(() => waitFor(m => m.pay, m => sequence(() => [delay(100), reply(m, 'paid')]))), { daemon: true });
export const Buy = act((self, { complete }) => call(Till, { pay: 1 }, complete, { timeout: 500, otherwise: complete('late') }));
";
    for version in [2, 3] {
        let mut bench = super::scripts::bench(&[("shop.js", SHOP)]);
        bench.one(Command::SetSemantics(Semantics::new(version)));
        super::scripts::send_json(&mut bench, "Buy/a", "{}");
        pause(&mut bench, "Buy/a", true);
        bench.advance(100);
        bench.advance(900);
        pause(&mut bench, "Buy/a", false);
        let result = bench.view("Buy/a").unwrap().result.unwrap();
        let expected = [r#""late""#, r#""paid""#][usize::from(version == 3)];
        assert_eq!(result.data().unwrap().to_json(), expected);
    }
}
