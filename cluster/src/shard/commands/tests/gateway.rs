//! Tests of gateway messages: deduplication, idempotency keys and rejections.

mod streams;

use super::*;
use crate::codes;
use crate::limits::ShardLimits;

#[test]
fn a_message_makes_a_keyed_worker_and_is_applied_within_its_command() {
    let mut bench = Bench::new();
    let receipt = receipt(bench.send("Counter/a", &[Do::Add(5)]));
    assert_eq!(receipt.instance, Some(address("Counter/a")));
    assert!(matches!(
        receipt.progress,
        Progress::Applied { step: 2, .. }
    ));
    assert_eq!(bench.count("Counter/a"), 5);
}

#[test]
fn a_bare_name_is_routed_by_key() {
    let mut bench = Bench::new();
    let routed = receipt(bench.send("Counter", &[Do::Key("k".into()), Do::Add(2)]));
    assert!(matches!(routed.progress, Progress::Applied { .. }));
    assert_eq!(bench.count("Counter/k"), 2);
}

#[test]
fn a_message_without_a_key_is_rejected_or_becomes_a_dead_letter() {
    let mut bench = Bench::new();
    let rejected = rejection(bench.send("Counter", &[Do::Add(2)]));
    assert_eq!(rejected.code, codes::KEY_FAILED);
    let expected = "the `key` function of Counter failed for this message: the message has no key";
    assert_eq!(rejected.message, expected);
    assert_eq!(bench.dead(), Vec::<String>::new());
    let Command::Send(request) = bench.send_command("Counter", &[Do::Add(2)]) else {
        unreachable!("it is a send")
    };
    receipt(bench.one(Command::BusMessage(request)));
    assert_eq!(
        bench.dead(),
        [codes::KEY_FAILED],
        "its sender gets no response"
    );
    let send = Do::Send("Counter".into(), None, vec![Do::Add(2)]);
    receipt(bench.send("Counter/a", &[send]));
    assert_eq!(bench.dead(), [codes::KEY_FAILED; 2]);
}

#[test]
fn the_same_sequence_is_applied_once_and_answered_alike() {
    let mut bench = Bench::new();
    let command = bench.send_command("Counter/a", &[Do::Add(1)]);
    let first = receipt(bench.one(command.clone()));
    let second = receipt(bench.one(command.clone()));
    assert!(!first.duplicate && second.duplicate);
    assert_eq!(first.progress, second.progress);
    let both = bench.apply(vec![command.clone(), command]);
    assert!(both.into_iter().all(|outcome| receipt(outcome).duplicate));
    assert_eq!(bench.count("Counter/a"), 1);
}

#[test]
fn a_request_older_than_the_window_has_an_unknown_outcome() {
    let mut bench = Bench::new();
    let limits = ShardLimits {
        gateway_window: 4,
        ..ShardLimits::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    let old = bench.send_command("Counter/a", &[Do::Add(1)]);
    bench.one(old.clone());
    for _ in 0..4 {
        bench.send("Counter/a", &[Do::Add(1)]);
    }
    assert_eq!(rejection(bench.one(old)).code, codes::OUTCOME_UNKNOWN);
    assert_eq!(bench.count("Counter/a"), 5);
}

#[test]
fn requests_from_an_earlier_incarnation_are_rejected() {
    let mut bench = Bench::new();
    let old = bench.send_command("Counter/a", &[Do::Add(1)]);
    let Command::Send(mut new) = bench.send_command("Counter/a", &[Do::Add(1)]) else {
        unreachable!()
    };
    new.gateway.origin.incarnation = Incarnation(2);
    new.gateway.origin.sequence = 1;
    receipt(bench.one(Command::Send(new)));
    assert_eq!(rejection(bench.one(old)).code, codes::OUTCOME_UNKNOWN);
}

#[test]
fn an_idempotency_key_is_good_for_one_request_for_a_day() {
    let mut bench = Bench::new();
    let send = |bench: &mut Bench, digest: u8| {
        let gateway = with_key(bench.gateway(), "pay-1", digest);
        bench.one(Command::Send(SendRequest {
            gateway,
            to: address("Counter/a"),
            from: None,
            body: Do::body(&[Do::Add(1)]),
        }))
    };
    let first = receipt(send(&mut bench, 1));
    let again = receipt(send(&mut bench, 1));
    assert!(again.duplicate);
    assert_eq!(first.message, again.message);
    assert_eq!(rejection(send(&mut bench, 2)).code, codes::KEY_REUSED);
    bench.now_ms += ShardLimits::default().idempotency_ms;
    assert!(!receipt(send(&mut bench, 2)).duplicate);
    assert_eq!(bench.count("Counter/a"), 2);
}

#[test]
fn the_id_of_a_webhook_delivery_is_remembered_for_a_week() {
    let mut bench = Bench::new();
    let is_duplicate = |bench: &mut Bench, amount| {
        let mut gateway = bench.gateway();
        gateway.idempotency = Some(crate::entries::command::Idempotency::of_webhook(
            "stripe evt_1",
        ));
        let body = Do::body(&[Do::Add(amount)]);
        let request = SendRequest {
            gateway,
            to: address("Counter/a"),
            from: None,
            body,
        };
        receipt(bench.one(Command::Send(request))).duplicate
    };
    assert!(!is_duplicate(&mut bench, 1));
    bench.now_ms += 6 * ShardLimits::default().idempotency_ms;
    assert!(is_duplicate(&mut bench, 2));
    bench.now_ms += ShardLimits::default().idempotency_ms;
    assert!(!is_duplicate(&mut bench, 2));
}

#[test]
fn a_request_for_another_shard_is_rejected_without_a_state_change() {
    let mut bench = Bench::of(64);
    let hash = bench.shard.state_hash();
    let name = (0..).map(|at| format!("Counter/{at}"));
    let foreign = name
        .into_iter()
        .find(|name| crate::shard_of(&address(name), 64) != ShardId(0))
        .unwrap();
    bench.now_ms = 0;
    assert_eq!(
        rejection(bench.send(&foreign, &[])).code,
        codes::WRONG_SHARD
    );
    assert_eq!(bench.shard.state_hash(), hash);
}

/// Returns a shard in which `Counter/a` takes no message for a second, and is busy with two.
fn with_sleeping_counter() -> Bench {
    let mut bench = Bench::new();
    let limits = ShardLimits {
        mailbox_soft: 2,
        ..ShardLimits::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    bench.send("Counter/a", &[Do::Delay(1000, vec![])]);
    bench
}

#[test]
fn a_full_mailbox_rejects_clients_but_not_workers() {
    let mut bench = with_sleeping_counter();
    for _ in 0..2 {
        let waiting = receipt(bench.send("Counter/a", &[Do::Add(1)]));
        assert_eq!(waiting.progress, Progress::Queued);
    }
    let busy = rejection(bench.send("Counter/a", &[Do::Add(1)]));
    assert_eq!(busy.code, codes::BUSY);
    assert!(busy.retry_after_ms.is_some());
    bench.send(
        "Counter/b",
        &[Do::Send(
            "Counter".into(),
            Some("a".into()),
            vec![Do::Add(10)],
        )],
    );
    bench.advance(1000);
    assert_eq!(bench.count("Counter/a"), 12);
}

#[test]
fn history_and_messages_are_found() {
    let mut bench = Bench::new();
    let sent = receipt(bench.send(
        "Counter/a",
        &[Do::Send(
            "Counter".into(),
            Some("b".into()),
            vec![Do::Add(1)],
        )],
    ));
    let story = query::story(bench.shard.store(), sent.message, None, 100).unwrap();
    // The story has the client's message, the message that it caused, and the starts of two runs.
    assert_eq!(story.len(), 4);
    assert!(story.iter().all(|record| record.stamp.root == sent.message));
    let history = query::history(bench.shard.store(), &address("Counter/b"), 0, 10).unwrap();
    assert_eq!(history.len(), 2);
    assert_eq!(history[1].1.stamp.cause, Some(sent.message));
    let record = query::message(bench.shard.store(), sent.message).unwrap();
    assert_eq!(record.unwrap().to, address("Counter/a"));
}
