//! Tests of the data that `retention` and `Erase` remove, and of stored failure values.

use super::super::next_runs::{emitted, replays};
use super::super::scripts::{bench as old_bench, send_json};
use super::*;
use crate::entries::command::{Erase, EraseStep};
use vm::Semantics;

const SCRIPT: &str = "
const body = (self, { outbox, complete, fail }) => withState(() => null, last => whileLoop(() => waitFor(m => true, m => sequence([
  modifyState(last, computeState([m], m => () => m.throws ? m.not.there : m)),
  send(outbox, m),
  reply(m, m),
  whenState(readState(m, m => m.fail), fail(m)),
  whenState(readState(m, m => m.end), complete(m)),
]))));
export const Person = act(body, { key: m => m.id, retention: '1s', labels: last => ({ mail: last?.mail }) });
export const Other = act(body, { key: m => m.id });
";

fn bench(version: u32) -> Bench {
    let mut bench = old_bench(&[("test.js", SCRIPT)]);
    assert_eq!(
        bench.one(Command::SetSemantics(Semantics::new(version))),
        Outcome::Done
    );
    bench
}

/// Returns the first key byte, which identifies the kind of record, of each record that contains `text`.
pub(super) fn found(bench: &Bench, text: &str) -> String {
    let all = bench.shard.store().scan(&[1], None, 100_000).unwrap();
    let has = |bytes: &[u8]| {
        bytes
            .windows(text.len())
            .any(|part| part == text.as_bytes())
    };
    let found = all.iter().filter(|(key, value)| has(key) || has(value));
    found.map(|(key, _)| char::from(key[0])).collect()
}

#[test]
fn only_the_dead_letters_of_a_run_outlive_its_retention() {
    for (end, runs_again) in [
        ("end", false),
        ("fail", false),
        ("throws", false),
        ("end", true),
        ("throws", true),
    ] {
        let mut bench = bench(4);
        send_json(
            &mut bench,
            "Other/o",
            r#"{ "throws": 1, "mail": "before@" }"#,
        );
        bench.advance(1);
        send_json(&mut bench, "Person/p", r#"{ "mail": "secret@" }"#);
        send_json(
            &mut bench,
            "Other/o",
            r#"{ "throws": 1, "mail": "beside@" }"#,
        );
        send_json(
            &mut bench,
            "Person/p",
            &format!(r#"{{ "{end}": 1, "mail": "secret@" }}"#),
        );
        bench.advance(999);
        assert!(found(&bench, "secret@").contains('R'), "{end}");
        let next = runs_again.then(|| send_json(&mut bench, "Person/p", r#"{ "mail": "next@" }"#));
        bench.advance(1);
        let dead_letters = if end == "throws" { "x" } else { "" };
        assert_eq!(
            found(&bench, "secret@"),
            dead_letters,
            "{end}, {runs_again}"
        );
        if let Some(next) = next {
            assert!(
                query::reply(bench.shard.store(), next.message)
                    .unwrap()
                    .is_some()
            );
            assert_eq!(emitted(&bench, "Person/p").len(), 1);
        }
    }
}

#[test]
fn replies_are_removed_even_if_their_steps_were_pruned_or_predate_the_index() {
    for (version, history_steps) in [(4, 2), (3, 1000)] {
        let mut bench = bench(version);
        bench.shard.workers.routing.records.limits.history_steps = history_steps;
        for _ in 0..300 {
            send_json(&mut bench, "Person/p", r#"{ "mail": "secret@" }"#);
        }
        bench.one(Command::SetSemantics(Semantics::new(4)));
        receipt(bench.kill("Person/p"));
        bench.advance(1000);
        assert_eq!(found(&bench, "secret@"), "", "{version}");
    }
}

#[test]
fn the_value_of_a_failure_is_stored_from_version_4_on() {
    for (version, value) in [(3, None), (4, Some(r#"{"fail":1}"#))] {
        let mut bench = bench(version);
        send_json(&mut bench, "Other/o", r#"{ "fail": 1 }"#);
        let error = bench.view("Other/o").unwrap().error.unwrap();
        assert_eq!(error.value.as_deref(), value);
        assert!(error.stack.iter().all(|line| line.line > 0));
        replays(&bench, "Other/o");
    }
}

pub(super) fn erase_step(bench: &mut Bench, target: &str, force: bool, step: EraseStep) -> Outcome {
    let (target, stamp) = (address(target), bench.gateway().stamp);
    bench.one(Command::Erase(Erase {
        target,
        stamp,
        force,
        step,
    }))
}

/// Erases an instance, reopening the shard after each command. Returns the commands' steps.
pub(super) fn erase(bench: &mut Bench, target: &str) -> Vec<EraseStep> {
    let mut steps = Vec::new();
    for first in [EraseStep::Find, EraseStep::DeadLetters(0)] {
        let mut next = Some(first);
        while let Some(step) = next {
            let Outcome::Erased(erased) = erase_step(bench, target, true, step) else {
                panic!("{step:?} was rejected");
            };
            bench.reopen(Arc::new(crate::engine::script::ScriptEngine));
            steps.push(step);
            next = erased.next;
        }
    }
    steps
}

#[test]
fn an_erasure_counts_the_steps_whose_outcome_was_lost() {
    let mut bench = Bench::new();
    for _ in 0..600 {
        bench.send("Counter/a", &[]);
    }
    let steps_with_kill = bench.view("Counter/a").unwrap().step + 1;
    let stamp = bench.gateway().stamp;
    let mut next = Some(EraseStep::Find);
    let mut steps = 0;
    while let Some(step) = next {
        let command = Command::Erase(Erase {
            target: address("Counter/a"),
            stamp: stamp.clone(),
            force: true,
            step,
        });
        bench.one(command.clone());
        let Outcome::Erased(erased) = bench.one(command) else {
            panic!("{step:?} was rejected");
        };
        steps += erased.steps;
        next = erased.next;
    }
    assert_eq!(steps, steps_with_kill);
}

#[test]
fn erasing_removes_all_data_of_one_instance() {
    for target in ["Person/p", "Other/p"] {
        let mut bench = bench(4);
        send_json(
            &mut bench,
            "Other/o",
            r#"{ "throws": 1, "mail": "beside@" }"#,
        );
        let beside = found(&bench, "beside@");
        for _ in 0..300 {
            send_json(&mut bench, target, r#"{ "throws": 1, "mail": "secret@" }"#);
            bench.advance(1);
        }
        for _ in 0..300 {
            send_json(&mut bench, target, r#"{ "mail": "secret@" }"#);
        }
        let gateway = bench.gateway();
        bench.one(Command::Pause(crate::command::PauseRequest {
            gateway,
            target: address(target),
            paused: true,
        }));
        send_json(&mut bench, target, r#"{ "mail": "secret@" }"#);
        let before = found(&bench, "secret@");
        assert!(
            "ihuxRbF".chars().all(|family| before.contains(family)),
            "{before}"
        );
        let refused = erase_step(&mut bench, target, false, EraseStep::Find);
        assert_eq!(rejection(refused).code, "E-running");
        let steps = erase(&mut bench, target);
        assert!(steps.len() > 5, "{steps:?}");
        assert_eq!(found(&bench, "secret@"), "");
        assert_eq!(found(&bench, "beside@"), beside);
        assert!(bench.view(target).is_none());

        // Neither a late duplicate nor the old retention timers affect a new instance with the same key.
        send_json(&mut bench, target, r#"{ "mail": "next@" }"#);
        erase_step(&mut bench, target, true, steps[1]);
        bench.advance(8 * 24 * 60 * 60 * 1000);
        assert_eq!(bench.status(target), "running");
        replays(&bench, target);
    }
}

#[test]
fn the_erasure_of_a_run_spares_a_later_run() {
    let mut bench = bench(7);
    send_json(&mut bench, "Other/p", r#"{ "end": 1, "mail": "first@" }"#);
    let first = bench.view("Other/p").unwrap().run;
    send_json(&mut bench, "Other/p", r#"{ "end": 1, "mail": "second@" }"#);
    let second = bench.view("Other/p").unwrap().run;

    erase_step(&mut bench, "Other/p", false, EraseStep::Run(first));
    assert_eq!(bench.view("Other/p").unwrap().run, second);

    erase_step(&mut bench, "Other/p", false, EraseStep::Run(second));
    assert!(bench.view("Other/p").is_none());
    assert_eq!(found(&bench, "first@") + &found(&bench, "second@"), "");
}

#[test]
fn expiry_removes_only_the_data_whose_retention_has_ended() {
    let mut bench = bench(7);
    send_json(&mut bench, "Person/old", r#"{ "end": 1, "mail": "old@" }"#);
    bench.advance(500);
    send_json(&mut bench, "Person/new", r#"{ "end": 1, "mail": "new@" }"#);
    let all = query::expired(bench.shard.store(), bench.now_ms + 1000, None, 100).unwrap();
    assert!(all.timers.len() >= 2);

    bench.now_ms += 500;
    for _ in 0..2 {
        assert_eq!(
            bench.one(Command::Expire(all.timers.clone())),
            Outcome::Done
        );
        assert_eq!(found(&bench, "old@"), "");
        assert_ne!(found(&bench, "new@"), "");
    }
    bench.advance(500);
    assert_eq!(found(&bench, "new@"), "");
}

#[test]
fn a_run_with_a_failed_undo_expires_only_once_that_is_dismissed() {
    let script = "
        import { FinalError, saga, step, workflow } from 'troupe';
        export const Order = workflow(() => saga(async () => {
          await step('charge', () => 1, { undo() { throw new FinalError('no refund'); } });
          throw new FinalError('sold out');
        }));";
    let mut bench = old_bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    super::super::scripts::deploy(&mut bench, "order.js", script);
    receipt(bench.start_with("Order/1", None));
    let target = address("Order/1");
    let exists = |bench: &Bench| {
        query::instance(bench.shard.store(), &target)
            .unwrap()
            .is_some()
    };
    bench.advance(30 * 24 * HOUR_MS);
    assert!(exists(&bench));
    let gateway = bench.gateway();
    receipt(
        bench.one(Command::Dismiss(crate::entries::command::DismissRequest {
            gateway,
            target: target.clone(),
            problem: None,
        })),
    );
    bench.advance(0);
    assert!(!exists(&bench));
}
