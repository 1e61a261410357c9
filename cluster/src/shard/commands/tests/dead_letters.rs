//! Tests of dead letters, and of other accepted work that cannot be processed.

mod due_times;

use super::*;
use crate::codes;
use crate::entries::command::{DeadLetterRequest, Deliver, Erase, EraseStep, QuotaChange};
use crate::message::{Parcel, Spawn};
use crate::record::Quota;

#[test]
fn a_dead_letter_is_sent_again_once() {
    let mut bench = Bench::new();
    bench.start("Task/a", &[Do::Complete]);
    bench.send("Task/a", &[Do::Add(1)]);
    let (number, _) = query::dead_letters(bench.shard.store(), 0, 10).unwrap()[0].clone();
    bench.start("Task/a", &[]);
    let gateway = bench.gateway();
    let request = DeadLetterRequest { gateway, number };
    receipt(bench.one(Command::RetryDeadLetter(request.clone())));
    assert!(receipt(bench.one(Command::RetryDeadLetter(request))).duplicate);
    assert_eq!(bench.count("Task/a"), 1);
    let gateway = bench.gateway();
    let gone = rejection(bench.one(Command::RetryDeadLetter(DeadLetterRequest {
        gateway,
        number,
    })));
    assert_eq!(gone.code, codes::UNKNOWN_DEAD_LETTER);
}

/// Returns a shard with a limit of two dead letters, which `Task` has reached.
fn at_the_limit(semantics: vm::Semantics) -> Bench {
    let mut bench = Bench::new();
    bench.shard.workers.routing.records.semantics = semantics;
    let limits = crate::limits::ShardLimits {
        dead_letters: 2,
        ..Default::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    bench.start("Task/a", &[Do::Complete]);
    bench.send("Task/a", &[]);
    bench.send("Task/a", &[]);
    bench
}

fn numbers(bench: &Bench) -> Vec<u64> {
    let letters = query::dead_letters(bench.shard.store(), 0, 10).unwrap();
    letters.iter().map(|(number, _)| *number).collect()
}

#[test]
fn too_many_dead_letters_push_back_on_their_own_worker() {
    let mut bench = at_the_limit(vm::semantics::LATEST);
    assert_eq!(rejection(bench.send("Task/a", &[])).code, codes::BUSY);
    assert_eq!(numbers(&bench), [1, 2]);
    receipt(bench.send("Counter/a", &[]));
    let gateway = bench.gateway();
    receipt(bench.one(Command::DiscardDeadLetter(DeadLetterRequest {
        gateway,
        number: 1,
    })));
    bench.send("Task/a", &[]);
    assert_eq!(numbers(&bench), [2, 3]);
}

#[test]
fn an_earlier_log_evicts_the_oldest_letters_without_counting_removed_ones() {
    let mut bench = at_the_limit(vm::Semantics::new(7));
    // Each retry fails again, under the next number.
    for number in 2..6 {
        let gateway = bench.gateway();
        receipt(bench.one(Command::RetryDeadLetter(DeadLetterRequest {
            gateway,
            number,
        })));
    }
    for expected in [[1, 6], [6, 7], [7, 8], [8, 9]] {
        assert_eq!(numbers(&bench), expected);
        bench.send("Task/a", &[]);
    }
}

/// Returns a shard in which `Waiter/a` awaits the result of `Echo/a`, which has not started.
fn with_waiter() -> Bench {
    let script = "
        import { resultOf, workflow } from 'troupe';
        export const Echo = workflow(async input => input);
        export const Waiter = workflow(async () => resultOf(Echo, 'a'));";
    let mut bench = scripts::bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    scripts::deploy(&mut bench, "echo.js", script);
    receipt(bench.start_with("Waiter/a", None));
    bench
}

#[test]
fn a_wait_for_an_expired_result_fails_at_once() {
    let mut bench = with_waiter();
    receipt(bench.start_with("Echo/a", None));
    for _ in 0..9 {
        bench.advance(24 * 60 * 60 * 1000);
        bench.one(Command::Continue);
    }
    assert!(bench.view("Echo/a").is_none());
    receipt(bench.start_with("Waiter/b", None));
    let error = bench.view("Waiter/b").unwrap().error.unwrap();
    assert!(
        error.message.contains("its result has expired"),
        "{error:?}"
    );
}

#[test]
fn the_dead_letter_of_a_forwarded_start_keeps_its_input() {
    let mut bench = with_waiter();
    let set_quota = |instances| {
        let quota = Quota {
            instances,
            ..Quota::default()
        };
        Command::Quota(QuotaChange::Set(Namespace::default(), quota))
    };
    bench.one(set_quota(Some(1)));
    let stamp = bench.gateway().stamp;
    let instance = format!("Echo/~{}", stamp.id);
    let start = Parcel::Spawn(Spawn {
        stamp,
        child: address(&instance),
        program: bench.view("Waiter/a").unwrap().program,
        worker: "Echo".to_owned(),
        config: scripts::body("[7]"),
        outbox: None,
        watcher: None,
        hops: 0,
    });
    bench.one(Command::Deliver(Deliver {
        source: ShardId(1),
        source_incarnation: Incarnation(1),
        target_incarnation: Incarnation(1),
        first: 1,
        parcels: vec![start.encode().unwrap()],
    }));
    assert!(bench.view(&instance).is_none());
    bench.one(set_quota(None));
    let gateway = bench.gateway();
    receipt(bench.one(Command::RetryDeadLetter(DeadLetterRequest {
        gateway,
        number: 1,
    })));
    let result = bench.view(&instance).unwrap().result.unwrap();
    assert_eq!(result.data().unwrap().to_json(), "[7]");
}

#[test]
fn erasing_an_early_call_fails_its_caller() {
    let mut bench = with_waiter();
    let stamp = bench.gateway().stamp;
    bench.one(Command::Erase(Erase {
        target: address("Echo/a"),
        stamp,
        force: false,
        step: EraseStep::Find,
    }));
    let error = bench.view("Waiter/a").unwrap().error.unwrap();
    assert!(error.message.contains("erased"), "{error:?}");
}
