//! Tests actors in a shard: their replies to clients.

use super::scripts::{bench, body, deploy, states};
use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::command::DeadLetterRequest;
use crate::message::error_fields;
use crate::replay::Replay;

const COUNTER: &str = "
import { actor, sleep } from 'troupe';
export const Counter = actor(class {
  total = 0;
  add(amount) { return this.total += amount; }
  async slow() { await sleep(10); return this.total; }
  refuse() { this.total = -1; throw Object.assign(new RangeError('no'), { limit: 3 }); }
  forget() { Promise.reject(new Error('lost')); }
});";

fn counter() -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    deploy(&mut bench, "counter.js", COUNTER);
    bench
}

fn send(bench: &mut Bench, command: fn(SendRequest) -> Command, handler: &str) -> Outcome {
    let gateway = bench.gateway();
    bench.one(command(SendRequest {
        gateway,
        to: address("Counter/a"),
        from: None,
        body: body(&format!(r#"{{ "type": "{handler}", "args": [2] }}"#)),
    }))
}

fn reply(bench: &Bench, sent: &Outcome) -> Option<String> {
    let reply = query::reply(bench.shard.store(), receipt(sent.clone()).message).unwrap()?;
    let reply = reply.data().unwrap();
    Some(error_fields(&reply).unwrap_or(reply).to_json())
}

#[test]
fn only_a_waiting_client_gets_a_result_or_an_error() {
    let mut bench = counter();
    let told = send(&mut bench, Command::Send, "add");
    let asked = send(&mut bench, Command::Ask, "add");
    assert_eq!(reply(&bench, &told), None);
    assert_eq!(reply(&bench, &asked).as_deref(), Some("4"));

    let refused = send(&mut bench, Command::AskExisting, "refuse");
    let error = reply(&bench, &refused).unwrap();
    assert!(
        error.starts_with(r#"{"name":"RangeError","message":"no""#),
        "{error}"
    );
    assert!(error.contains(r#""limit":3"#), "{error}");
    assert!(bench.dead().is_empty());
    send(&mut bench, Command::Send, "refuse");
    assert_eq!(bench.dead().len(), 1);
    assert_eq!(states(&bench, "Counter/a"), [r#"{"total":-1}"#]);
}

#[test]
fn a_client_keeps_waiting_through_the_mailbox_a_dead_letter_and_a_replay() {
    let mut bench = counter();
    let unborn = send(&mut bench, Command::AskExisting, "add");
    assert_eq!(rejection(unborn).code, crate::codes::ENDED);
    let slow = send(&mut bench, Command::Ask, "slow");
    let queued = send(&mut bench, Command::Ask, "add");
    bench.reopen(Arc::new(ScriptEngine));
    assert_eq!(reply(&bench, &queued), None);
    bench.advance(10);
    assert_eq!(reply(&bench, &slow).as_deref(), Some("0"));
    assert_eq!(reply(&bench, &queued).as_deref(), Some("2"));

    let configure = |bench: &mut Bench, turn| {
        let limits = crate::limits::ShardLimits {
            turn,
            ..Default::default()
        };
        bench.one(Command::Configure(Box::new(limits)));
    };
    let (store, at) = (bench.shard.store(), address("Counter/a"));
    let program = bench.view("Counter/a").unwrap().program;
    let mut replay = Replay::new(&ScriptEngine, at.clone(), vm::Limits::default());
    let bytes = query::installed_program(store, program).unwrap().unwrap();
    replay.add_program(program, &bytes).unwrap();
    for (step, record) in query::history(store, &at, 1, 100).unwrap() {
        replay.step(step, &record, &vm::tables::NoRows).unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
    assert_eq!(replay.snapshot(), bench.view("Counter/a").unwrap().snapshot);

    configure(
        &mut bench,
        vm::Limits {
            turn_instructions: 1,
            ..Default::default()
        },
    );
    let stopped = send(&mut bench, Command::Ask, "add");
    assert_eq!((reply(&bench, &stopped), bench.dead().len()), (None, 1));
    configure(&mut bench, vm::Limits::default());
    let gateway = bench.gateway();
    bench.one(Command::RetryDeadLetter(DeadLetterRequest {
        gateway,
        number: 1,
    }));
    assert_eq!(reply(&bench, &stopped).as_deref(), Some("4"));
}

#[test]
fn a_command_tree_that_replaced_the_class_sees_an_ordinary_client() {
    let mut bench = counter();
    let tree = "export const Counter = act(() => waitFor(m => true, m => reply(m, 7)));";
    deploy(&mut bench, "tree.js", tree);
    let asked = send(&mut bench, Command::Ask, "add");
    assert_eq!(reply(&bench, &asked).as_deref(), Some("7"));
}

#[test]
fn an_unhandled_rejection_is_a_note_in_history() {
    let mut bench = counter();
    send(&mut bench, Command::Send, "forget");
    let history = query::history(bench.shard.store(), &address("Counter/a"), 1, 100).unwrap();
    let notes = &history.last().unwrap().1.console;
    assert!(notes.len() == 1 && notes[0].contains("lost"), "{notes:?}");
}
