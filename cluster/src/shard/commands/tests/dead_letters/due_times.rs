//! Tests that the due times of an actor outlast failures, outages and restarts.

use super::super::next_runs::restart;
use super::super::scripts::{bench, deploy, send_json};
use super::super::waits::output;
use super::*;

const SCRIPT: &str = "import { actor, emit, schedule, sleep } from 'troupe';
const refuses = { '~standard': { validate: () => ({ issues: [{ message: 'only for the schedule' }] }) } };
export const Plan = actor(class {
  isFixed = false;
  set(options) { schedule.set('bill', options); }
  stop() { schedule.delete('bill'); }
  fix() { this.isFixed = true; }
  async block() { await sleep('9d'); }
  async bill(due, pause) {
    if (pause) await sleep(pause);
    if (!this.isFixed) throw new Error('no card');
    emit(Math.floor((Date.now() - due.getTime()) / 3600000));
  }
}, { methods: { bill: refuses } });";
const HOUR_MS: u64 = 3_600_000;

fn call(bench: &mut Bench, method: &str, argument: &str) {
    let message = format!(r#"{{ "type": "{method}", "args": [{argument}] }}"#);
    send_json(bench, "Plan/a", &message);
}

fn plan(options: &str) -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    deploy(&mut bench, "a.js", SCRIPT);
    call(&mut bench, "set", options);
    bench
}

/// Returns the hours by which each successful call was late.
fn delays(bench: &Bench) -> String {
    output(bench, "Plan/a").join(",")
}

fn retry_all(bench: &mut Bench) {
    for (number, _) in query::dead_letters(bench.shard.store(), 0, 10).unwrap() {
        let gateway = bench.gateway();
        bench.one(Command::RetryDeadLetter(DeadLetterRequest {
            gateway,
            number,
        }));
    }
    bench.advance(1);
}

#[test]
fn a_retried_due_time_runs_after_its_schedule_has_ended() {
    for (options, change) in [
        (r#"{ "after": "1h", "args": [1] }"#, "stop"),
        (r#"{ "after": "1h" }"#, "set"),
        (r#"{ "every": "1h", "missed": "skip" }"#, "stop"),
    ] {
        let mut bench = plan(options);
        bench.advance(HOUR_MS);
        bench.advance(1);
        call(&mut bench, change, r#"{ "after": "30d" }"#);
        retry_all(&mut bench);
        assert_eq!(bench.dead().len(), 1, "{options} fails again");
        bench.advance(72 * HOUR_MS);
        call(&mut bench, "fix", "");
        retry_all(&mut bench);
        assert_eq!((delays(&bench).as_str(), bench.dead().len()), ("72", 0));
    }
}

#[test]
fn the_schedule_of_an_undeployed_actor_waits_for_its_next_deploy() {
    for (is_killed, expected) in [(false, "3,2,1,0"), (true, "")] {
        let mut bench = plan(r#"{ "every": "1h" }"#);
        bench.one(Command::Activate(Activate {
            namespace: Namespace::default(),
            version: bench.index + 1,
            names: Vec::new(),
            removed: vec!["Plan".into()],
        }));
        call(&mut bench, "fix", "");
        for _ in 0..4 {
            bench.reopen(Arc::new(crate::engine::script::ScriptEngine));
            bench.advance(HOUR_MS);
        }
        assert_eq!(delays(&bench), "");
        let held = crate::shard::scan_all(bench.shard.store(), crate::keys::DELAYED).unwrap();
        assert_eq!(held.len(), 2, "one due time and one probe");
        if is_killed {
            bench.kill("Plan/a");
        }
        deploy(&mut bench, "a.js", SCRIPT);
        bench.advance(1);
        assert_eq!((delays(&bench).as_str(), bench.dead().len()), (expected, 0));
    }
}

#[test]
fn a_client_cannot_pass_for_a_retry() {
    let mut bench = plan(r#"{ "after": "1h" }"#);
    call(&mut bench, "fix", "");
    let forged = r#"{ "type": "bill", "args": [1], "schedule": { "retried": ["bill", ""] } }"#;
    send_json(&mut bench, "Plan/a", forged);
    let letters = query::dead_letters(bench.shard.store(), 0, 10).unwrap();
    assert!(letters[0].1.cause.message.contains("only for the schedule"));
}

#[test]
fn calls_that_are_rolled_back_do_not_stop_a_schedule() {
    for (overlap, failures) in [("allow", 3), ("skip", 1)] {
        let mut bench = plan(&format!(r#"{{ "every": "1h", "overlap": "{overlap}" }}"#));
        bench.advance(3 * HOUR_MS);
        call(&mut bench, "fix", "");
        bench.advance(HOUR_MS);
        assert_eq!(
            (delays(&bench).as_str(), bench.dead().len()),
            ("0", failures)
        );
    }
}

#[test]
fn missed_selects_the_times_of_an_outage() {
    for (missed, hours, expected) in [
        ("all", 4, "3,2,1,0"),
        ("one", 90_000, "0"),
        ("skip", 90_000, ""),
    ] {
        let mut bench = plan(&format!(
            r#"{{ "cron": "0 * * * *", "missed": "{missed}" }}"#
        ));
        call(&mut bench, "fix", "");
        bench.advance(hours * HOUR_MS + HOUR_MS / 2 - bench.now_ms % HOUR_MS);
        assert_eq!(delays(&bench), expected, "{missed}");
    }
}

#[test]
fn a_restart_keeps_the_times_that_are_due() {
    for (options, expected) in [
        (r#"{ "every": "1h" }"#, "2,1,0"),
        (r#"{ "after": "1h" }"#, "2"),
    ] {
        let mut bench = plan(options);
        call(&mut bench, "fix", "");
        call(&mut bench, "block", "");
        bench.advance(3 * HOUR_MS);
        restart(&mut bench, "Plan/a");
        assert_eq!(delays(&bench), expected);
    }
}
