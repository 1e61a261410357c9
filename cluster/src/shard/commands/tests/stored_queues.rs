//! Tests of the service queues of semantics version 1.

use super::*;
use crate::codes;
use crate::entries::action::ServiceCall;
use crate::entries::command::{EffectDone, EffectResult};
use crate::record::MessageFate;
use vm::Semantics;

/// Returns a shard in semantics version 1.
fn earlier() -> Bench {
    let mut bench = Bench::empty();
    bench.shard.workers.routing.records.semantics = Semantics::new(1);
    bench.deploy(&program());
    bench
}

fn calls(actions: &[Action]) -> Vec<&ServiceCall> {
    let mut calls = Vec::new();
    for action in actions {
        if let Action::Perform(call) = action {
            calls.push(call);
        }
    }
    calls
}

fn send_mail(bench: &mut Bench) -> ServiceCall {
    bench.send("Counter/a", &[Do::Send("Mail".into(), None, vec![])]);
    calls(&bench.last.actions)[0].clone()
}

fn done(call: &ServiceCall, result: EffectResult) -> Command {
    Command::EffectDone(EffectDone {
        service: call.service.clone(),
        message: call.stamp.id,
        attempt: call.attempt,
        result,
    })
}

fn timed_out() -> EffectResult {
    EffectResult::Unanswered {
        reason: "no subscriber".into(),
    }
}

#[test]
fn an_answer_comes_back_as_a_message_once() {
    let mut bench = earlier();
    let call = send_mail(&mut bench);
    assert_eq!(call.from, Some(address("Counter/a")));
    let answer = EffectResult::Answer(Do::body(&[Do::Add(5)]));
    bench.one(done(&call, answer.clone()));
    bench.one(done(&call, answer));
    assert_eq!(bench.count("Counter/a"), 5);
    assert!(bench.shard.rebuild_actions().unwrap().is_empty());
}

#[test]
fn each_timeout_lengthens_the_backoff() {
    let mut bench = earlier();
    let call = send_mail(&mut bench);
    bench.one(done(&call, timed_out()));
    assert_eq!(bench.timer(), Some(1200));
    assert!(calls(&bench.shard.rebuild_actions().unwrap()).is_empty());
    bench.advance(200);
    let again = calls(&bench.last.actions)[0].clone();
    assert_eq!((again.stamp.id, again.attempt), (call.stamp.id, 1));
    bench.one(done(&again, timed_out()));
    assert_eq!(bench.timer(), Some(1600));
    bench.one(done(&again, EffectResult::Acknowledged));
    assert!(calls(&bench.shard.rebuild_actions().unwrap()).is_empty());
}

#[test]
fn a_queued_message_keeps_its_original_time() {
    let mut bench = earlier();
    let call = send_mail(&mut bench);
    let since = |bench: &Bench| {
        let found = query::message(bench.shard.store(), call.stamp.id).unwrap();
        let record = found.unwrap();
        (record.time_ms, record.fate)
    };
    let sent_ms = bench.now_ms;
    assert_eq!(
        since(&bench),
        (sent_ms, MessageFate::Service { attempts: 0 })
    );
    bench.now_ms += 700;
    bench.one(done(&call, timed_out()));
    assert_eq!(
        since(&bench),
        (sent_ms, MessageFate::Service { attempts: 1 })
    );
    bench.now_ms += 700;
    bench.one(done(&call, EffectResult::Acknowledged));
    assert_eq!(since(&bench).0, sent_ms + 1400);
}

#[test]
fn an_expired_message_becomes_a_dead_letter() {
    let mut bench = earlier();
    let call = send_mail(&mut bench);
    bench.now_ms += crate::limits::ShardLimits::default().service_time_to_live_ms;
    bench.one(done(&call, timed_out()));
    assert_eq!(bench.dead(), [codes::SERVICE_SILENT]);
}

#[test]
fn an_oversized_message_fails_immediately_and_blocks_nothing() {
    let mut bench = earlier();
    let limits = crate::limits::ShardLimits {
        service_window: 1,
        ..Default::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    let mail = Do::Send("Mail".into(), None, vec![]);
    bench.send("Counter/a", &vec![mail; 2]);
    let first = calls(&bench.last.actions)[0].clone();
    let reason = "it has too many bytes".into();
    bench.one(done(&first, EffectResult::TooLarge { reason }));
    assert_eq!(bench.dead(), [codes::TOO_LARGE]);
    assert_eq!(bench.timer(), None, "the service does not back off");
    let second = calls(&bench.last.actions)[0].clone();
    bench.one(done(&second, EffectResult::Acknowledged));
    assert!(bench.shard.rebuild_actions().unwrap().is_empty());
}

#[test]
fn messages_are_sent_in_order_within_the_window() {
    let mut bench = earlier();
    let limits = crate::limits::ShardLimits {
        service_window: 2,
        service_queue: 3,
        ..Default::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    let mail = Do::Send("Mail".into(), None, vec![]);
    bench.send("Counter/a", &vec![mail; 4]);
    assert_eq!(bench.dead(), [codes::SERVICE_FULL]);
    let first: Vec<ServiceCall> = calls(&bench.last.actions).into_iter().cloned().collect();
    assert_eq!(first.len(), 2);
    bench.one(done(&first[1], EffectResult::Acknowledged));
    assert_eq!(calls(&bench.last.actions).len(), 1, "the third comes in");
    assert_eq!(calls(&bench.shard.rebuild_actions().unwrap()).len(), 2);
}

#[test]
fn a_deployed_worker_receives_the_queue_of_its_name() {
    let mut bench = earlier();
    let mail = |amount: i64| {
        let list = vec![Do::Add(amount)];
        Do::Send("Mail".into(), None, list)
    };
    bench.send("Counter/a", &[mail(1), mail(2)]);
    bench.deploy(&ModelProgram {
        workers: vec![ModelWorker {
            name: "Mail".into(),
            daemon: true,
            keyed: false,
            restarts: 0,
            ..ModelWorker::default()
        }],
    });
    assert_eq!(bench.count("Mail/default"), 3);
    assert!(bench.shard.rebuild_actions().unwrap().is_empty());
}

/// Returns shard 0 of 64, to which no built-in service's name hashes.
fn of_many() -> Bench {
    let mut bench = Bench::of(64);
    bench.shard.workers.routing.records.semantics = Semantics::new(1);
    bench.deploy(&program());
    bench
}

/// Returns an instance in shard 0.
fn local(bench: &Bench) -> String {
    let at = |key: &u32| {
        bench
            .shard
            .workers
            .routing
            .records
            .shard_of(&address(&format!("Counter/{key}")))
            == ShardId(0)
    };
    let key = (0..).find(at).unwrap();
    format!("Counter/{key}")
}

#[test]
fn a_built_in_service_is_performed_by_the_shard_of_its_sender() {
    for name in ["Http", "Bus", "Log"] {
        let mut bench = of_many();
        let sender = local(&bench);
        assert_ne!(
            bench.shard.workers.routing.records.shard_of(&address(name)),
            ShardId(0),
            "{name}"
        );
        bench.send(&sender, &[Do::Send(name.into(), None, vec![])]);
        let call = calls(&bench.last.actions)[0].clone();
        assert_eq!(
            (call.service.name(), call.from),
            (name, Some(address(&sender)))
        );
        assert_eq!(bench.shard.rebuild_actions().unwrap().len(), 1);
        let answer = EffectResult::Answer(Do::body(&[Do::Add(7)]));
        let request = calls(&bench.last.actions)[0].clone();
        bench.one(done(&request, answer));
        assert_eq!(bench.count(&sender), 7);
    }
}

#[test]
fn a_worker_replaces_the_built_in_service_of_its_name() {
    let mut bench = of_many();
    let sender = local(&bench);
    bench.send(&sender, &[Do::Send("Http".into(), None, vec![])]);
    assert_eq!(calls(&bench.last.actions).len(), 1);
    bench.deploy(&ModelProgram {
        workers: vec![ModelWorker {
            name: "Http".into(),
            daemon: true,
            keyed: false,
            restarts: 0,
            ..ModelWorker::default()
        }],
    });
    let sent = |bench: &Bench| {
        let sends = bench.last.actions.iter();
        sends.filter(|one| matches!(one, Action::Send(_))).count()
    };
    assert_eq!(
        sent(&bench),
        1,
        "the queued message goes to the name's home shard"
    );
    bench.send(&sender, &[Do::Send("Http".into(), None, vec![])]);
    assert_eq!((sent(&bench), calls(&bench.last.actions).len()), (1, 0));
}
