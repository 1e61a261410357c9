//! Tests of starts and kills from a gateway.

use super::*;
use crate::codes;
use crate::record::MessageFate;

#[test]
fn a_start_runs_once_for_a_key() {
    let mut bench = Bench::new();
    let started = receipt(bench.start("Task/one", &[Do::Add(3)]));
    assert_eq!(started.instance, Some(address("Task/one")));
    assert_eq!(bench.count("Task/one"), 3);
    assert_eq!(rejection(bench.start("Task/one", &[])).code, codes::RUNNING);
    bench.send("Task/one", &[Do::Complete]);
    assert_eq!(bench.status("Task/one"), "completed");
    receipt(bench.start("Task/one", &[Do::Add(4)]));
    assert_eq!(
        bench.count("Task/one"),
        4,
        "a new run starts without the old state"
    );
}

#[test]
fn a_start_without_key_gets_a_fresh_one() {
    let mut bench = Bench::new();
    let first = receipt(bench.start("Task", &[])).instance.unwrap();
    let second = receipt(bench.start("Task", &[])).instance.unwrap();
    assert_ne!(first, second);
    assert!(first.key().unwrap().starts_with('~'));
    let reserved = rejection(bench.start(&first.to_string(), &[]));
    assert_eq!(reserved.code, codes::RESERVED_KEY);
}

#[test]
fn a_message_to_the_bare_name_of_a_task_is_the_first_of_a_run_of_its_own() {
    let mut bench = Bench::new();
    let one = receipt(bench.send("Task", &[Do::Add(1)]));
    let two = receipt(bench.send("Task", &[Do::Add(2)]));
    assert!(matches!(one.progress, Progress::Applied { .. }));
    assert_ne!(one.message, two.message);
    let tasks = query::instances(
        bench.shard.store(),
        &Namespace::default(),
        Some(&address("Task")),
        None,
        10,
    );
    assert_eq!(tasks.unwrap().len(), 2);
}

#[test]
fn an_unknown_worker_is_rejected() {
    let mut bench = Bench::new();
    assert_eq!(
        rejection(bench.start("Nobody/x", &[])).code,
        codes::UNKNOWN_WORKER
    );
}

#[test]
fn the_first_message_of_a_start_comes_after_it() {
    let mut bench = Bench::new();
    let gateway = bench.gateway();
    let started = receipt(bench.one(Command::Start(StartRequest {
        gateway,
        to: address("Task/m"),
        config: Some(Do::body(&[Do::Add(1)])),
        message: Some(Do::body(&[Do::Add(10)])),
    })));
    assert_eq!(bench.count("Task/m"), 11);
    // The message's id derives from the start's id.
    let id = MessageId::first_of(started.message);
    let message = query::message(bench.shard.store(), id).unwrap().unwrap();
    assert_eq!(message.stamp.cause, Some(started.message));
    assert!(matches!(message.fate, MessageFate::Applied { step: 2, .. }));
}

#[test]
fn a_kill_ends_a_run_and_its_mailbox_becomes_dead_letters() {
    let mut bench = Bench::new();
    bench.start("Task/a", &[Do::Delay(1000, vec![])]);
    bench.send("Task/a", &[Do::Add(1)]);
    receipt(bench.kill("Task/a"));
    assert_eq!(bench.status("Task/a"), "killed");
    assert_eq!(bench.dead(), [codes::MAILBOX_LEFT]);
    assert_eq!(rejection(bench.kill("Task/a")).code, codes::ENDED);
    assert_eq!(
        rejection(bench.kill("Counter/z")).code,
        codes::UNKNOWN_INSTANCE
    );
    bench.advance(1000);
    bench.start("Task/a", &[Do::Add(7)]);
    assert_eq!(bench.count("Task/a"), 7, "a new run");
}

#[test]
fn a_message_for_an_existing_run_starts_none() {
    let mut bench = Bench::new();
    let existing = |bench: &mut Bench| {
        let Command::Send(request) = bench.send_command("Counter/a", &[Do::Add(1)]) else {
            panic!("a message is sent");
        };
        bench.one(Command::SendExisting(request))
    };
    let rejected = |outcome: Outcome| match outcome {
        Outcome::Rejected(rejection) => rejection.code,
        other => panic!("not rejected: {other:?}"),
    };
    assert_eq!(rejected(existing(&mut bench)), crate::codes::ENDED);
    assert_eq!(bench.status("Counter/a"), "none");
    bench.send("Counter/a", &[Do::Add(1)]);
    assert!(matches!(existing(&mut bench), Outcome::Accepted(_)));
    assert_eq!(bench.count("Counter/a"), 2);
    bench.kill("Counter/a");
    assert_eq!(rejected(existing(&mut bench)), crate::codes::ENDED);
    assert_eq!(bench.status("Counter/a"), "killed");
    assert!(bench.dead().is_empty(), "its client got a rejection");
}
