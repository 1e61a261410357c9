//! Tests of service requests: idempotency keys, ordering, retries, work in progress, errors and load.

mod deliveries;
mod host_reports;
pub(super) mod limits;
mod operator;
pub(super) mod turns;
mod withdrawals;

use super::scripts::{bench, body, deploy, send_json};
use super::waits::output;
use super::*;
use crate::codes;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{EffectDone, EffectResult};
use crate::entries::dispatch::{Dispatch, RequestEvent, ServiceError, ServiceReport};
use crate::keys;
use vm::Semantics;

pub(super) const CALLER: &str = "
export const Caller = act((self, { outbox, complete }) => waitFor(m => m.item, m =>
  call(Prices, readState(m, m => m.item), r => complete(r),
    { timeout: 1000, retry: { attempts: 3, backoff: 100 }, otherwise: complete('no price') })));
export const Patient = act((self, { complete }) => waitFor(m => m.item, m =>
  call(Prices, readState(m, m => m.item), r => complete(r))));
";

const SENDER: &str = "
export const Sender = act(self => whileLoop(() => waitFor(m => m.n, m => send(Till, readState(m, m => m.n)))),
  { key: m => m.from });
";

pub(super) fn with_scripts(source: &str) -> Bench {
    let mut bench = bench(&[("a.js", source)]);
    bench.one(Command::SetSemantics(Semantics::new(2)));
    bench
}

fn report(bench: &mut Bench, request: &Dispatch, event: RequestEvent) -> bool {
    let request = request.stamp.id;
    bench.one(Command::ServiceReport(ServiceReport { request, event })) == Outcome::Wanted(true)
}

fn answer(json: &str) -> RequestEvent {
    RequestEvent::Answer(Some(body(json)))
}

fn error(status: u16) -> RequestEvent {
    RequestEvent::Error(ServiceError {
        status: Some(status),
        ..ServiceError::new(codes::SERVICE_ERROR, "it failed", false)
    })
}

pub(super) fn result(bench: &Bench, of: &str) -> String {
    let view = bench.view(of).unwrap();
    let result = view.result.map(|result| result.data().unwrap().to_json());
    result.unwrap_or_else(|| format!("{:?}", view.status))
}

pub(super) fn call(bench: &mut Bench, name: &str) -> Dispatch {
    send_json(bench, name, r#"{ "item": "lamp" }"#);
    bench.dispatched().remove(0)
}

#[test]
fn all_attempts_of_a_call_are_one_request_with_one_key() {
    let mut bench = with_scripts(CALLER);
    let mut attempts = vec![call(&mut bench, "Caller/a")];
    for _ in 0..2 {
        bench.advance(1000);
        assert!(bench.dispatched().is_empty(), "it backs off first");
        bench.advance(100);
        attempts.extend(bench.dispatched());
    }
    let numbers: Vec<u32> = attempts.iter().map(|request| request.attempt).collect();
    assert_eq!(numbers, [1, 2, 3]);
    let first = &attempts[0];
    let same = |other: &Dispatch| (other.stamp.id, other.key) == (first.stamp.id, first.key);
    assert!(attempts.iter().all(same));
    assert_eq!(first.until_ms, 1000 + 3 * 1000 + 2 * 100);
    bench.advance(1000);
    assert_eq!(result(&bench, "Caller/a"), "\"no price\"");
    assert!(
        bench
            .last
            .actions
            .contains(&Action::AbandonRequest(first.stamp.id))
    );
    assert!(
        !report(&mut bench, first, answer("1")),
        "the call has ended"
    );
}

#[test]
fn the_first_answer_counts_whichever_attempt_it_belongs_to() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Caller/a");
    bench.advance(1000);
    bench.advance(100);
    assert!(report(&mut bench, &first, answer("{\"cents\":125}")));
    assert!(!report(&mut bench, &first, answer("{\"cents\":126}")));
    assert_eq!(result(&bench, "Caller/a"), "{\"cents\":125}");
    let owed = bench.shard.rebuild_actions().unwrap();
    assert!(
        !owed
            .iter()
            .any(|action| matches!(action, Action::Dispatch(_)))
    );
}

#[test]
fn transient_errors_are_retried_and_others_end_the_call() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Caller/a");
    report(&mut bench, &first, error(503));
    assert_eq!(
        bench.timer(),
        Some(bench.now_ms + 100),
        "the delay is `backoff`"
    );
    bench.advance(100);
    let second = bench.dispatched().remove(0);
    assert_eq!((second.attempt, second.key), (2, first.key));
    report(&mut bench, &second, error(404));
    assert_eq!(result(&bench, "Caller/a"), "\"no price\"");

    let first = call(&mut bench, "Patient/b");
    report(&mut bench, &first, error(404));
    let failed = bench.view("Patient/b").unwrap().error.unwrap();
    assert_eq!(
        (failed.code.as_str(), failed.message.as_str()),
        ("E0330", "it failed")
    );
}

#[test]
fn a_service_can_specify_the_retry_delay() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Patient/a");
    report(
        &mut bench,
        &first,
        RequestEvent::Error(ServiceError {
            status: Some(503),
            retry_after_ms: Some(2000),
            ..ServiceError::new(codes::SERVICE_ERROR, "later", false)
        }),
    );
    bench.advance(1999);
    assert!(bench.dispatched().is_empty());
    bench.advance(1);
    assert_eq!(bench.dispatched().len(), 1);
}

#[test]
fn work_in_progress_is_not_retried_before_its_deadline() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Patient/a");
    assert!(report(
        &mut bench,
        &first,
        RequestEvent::Working { for_ms: 60_000 }
    ));
    assert!(
        bench
            .shard
            .rebuild_actions()
            .unwrap()
            .iter()
            .all(|action| { !matches!(action, Action::Dispatch(_)) })
    );
    bench.advance(60_000);
    let again = bench.dispatched().remove(0);
    assert_eq!((again.attempt, again.stamp.id), (2, first.stamp.id));
    report(
        &mut bench,
        &again,
        RequestEvent::Working {
            for_ms: 172_800_000,
        },
    );
    bench.reopen(Arc::new(ScriptEngine));
    bench.now_ms += 172_000_000;
    assert!(report(&mut bench, &first, answer("true")));
    assert_eq!(result(&bench, "Patient/a"), "true");
}

#[test]
fn a_repeated_late_reply_is_distinguished_from_a_different_one() {
    let mut bench = with_scripts(CALLER);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    let request = call(&mut bench, "Patient/a");
    report(
        &mut bench,
        &request,
        RequestEvent::Working { for_ms: 60_000 },
    );
    for (reply, is_accepted) in [("true", true), ("true", true), ("false", false)] {
        assert_eq!(
            report(&mut bench, &request, answer(reply)),
            is_accepted,
            "{reply}"
        );
    }
    assert_eq!(result(&bench, "Patient/a"), "true");
}

#[test]
fn a_webhook_leads_to_the_last_request_of_its_step() {
    const ORDER: &str = "
export const Order = act((self, { complete }) => attempt(
  call(Http, { url: 'http://a', body: { cents: 5 }, webhook: 'notify' }, complete, { timeout: 1000 }),
  { retry: { attempts: 2, backoff: 10 } }));
";
    let mut bench = with_scripts(ORDER);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    let first = call(&mut bench, "Order/a");
    bench.advance(1000);
    bench.advance(10);
    let second = bench.dispatched().remove(0);
    assert_ne!(first.stamp.id, second.stamp.id);
    assert_eq!((first.key, first.token), (second.key, second.token));
    let found = query::request_of_step(bench.shard.store(), first.key).unwrap();
    assert_eq!(found, Some(second.stamp.id));
    // All attempts share one webhook address, so a reply to the first request is matched to the second.
    assert!(report(&mut bench, &second, answer("true")));
    assert!(report(&mut bench, &second, answer("true")));
    assert_eq!(result(&bench, "Order/a"), "true");
}

#[test]
fn a_call_keeps_waiting_after_a_progress_report() {
    const FILM: &str = "
export const Film = act((self, { outbox, complete }) => withState(() => 0, seen => waitFor(m => m.item, m =>
  sequence([sequence(({ done }) => [call(Encoder, readState(m, m => m.item), r => complete(readState(seen, n => n)), {
    timeout: '1h', otherwise: complete('late'),
    progress: p => sequence([
      modifyState(seen, p => n => n + p.percent),
      whenState(readState(p, p => p.percent > 90), done()),
    ]),
  })]), send(outbox, 'left')]))));
";
    let mut bench = with_scripts(FILM);
    let far = |percent: u32| RequestEvent::Progress {
        for_ms: 30_000,
        body: body(&format!("{{\"percent\":{percent}}}")),
    };
    let request = call(&mut bench, "Film/a");
    assert!(report(&mut bench, &request, far(10)));
    bench.reopen(Arc::new(ScriptEngine));
    assert!(report(&mut bench, &request, far(20)));
    assert!(report(&mut bench, &request, answer("true")));
    assert_eq!(result(&bench, "Film/a"), "30");

    // A progress handler that exits the enclosing commands ends the call, and the service learns of that.
    let request = call(&mut bench, "Film/b");
    report(&mut bench, &request, far(95));
    assert_eq!(output(&bench, "Film/b"), ["\"left\""]);
    assert!(!report(&mut bench, &request, answer("true")));
    assert_eq!(bench.timer(), None, "the call's timer is cancelled");
}

#[test]
fn history_records_failed_attempts() {
    let mut bench = with_scripts(CALLER);
    let mut request = call(&mut bench, "Patient/a");
    for _ in 0..8 {
        report(&mut bench, &request, error(503));
        bench.advance(60_000);
        request = bench.dispatched().remove(0);
    }
    report(&mut bench, &request, answer("125"));
    assert_eq!(result(&bench, "Patient/a"), "125");
    let steps = query::history(bench.shard.store(), &address("Patient/a"), 0, 100).unwrap();
    let reply = |step: &crate::record::HistoryRecord| match &step.input {
        crate::record::TurnInput::Attempt { note: reply, .. } => Some(reply.clone()),
        _ => None,
    };
    let reply: Vec<String> = steps.iter().filter_map(|(_, step)| reply(step)).collect();
    let expected = ["200 ms", "400 ms", "800 ms", "1600 ms", "25600 ms"];
    let expected = expected.map(|rest| format!("503 it failed, again in {rest}"));
    assert_eq!(reply, expected);
    let store = bench.shard.store();
    let limits = vm::Limits::default();
    let mut replay = crate::replay::Replay::new(&ScriptEngine, address("Patient/a"), limits);
    let program = bench.view("Patient/a").unwrap().program;
    let bytes = store.get(&keys::program(program)).unwrap().unwrap();
    replay.add_program(program, &bytes).unwrap();
    for (step, record) in &steps {
        replay.step(*step, record, &vm::tables::NoRows).unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
}

#[test]
fn messages_of_an_instance_stay_in_order_and_block_no_other() {
    let mut bench = with_scripts(SENDER);
    let mut send_all = |from: &str| {
        for n in 1..=3 {
            send_json(
                &mut bench,
                "Sender",
                &format!("{{ \"from\": \"{from}\", \"n\": {n} }}"),
            );
            if n > 1 {
                assert!(
                    bench.dispatched().is_empty(),
                    "{n} waits for the one before"
                );
            }
        }
    };
    send_all("a");
    send_all("b");
    let owed = bench.shard.rebuild_actions().unwrap();
    let first = |action: &Action| match action {
        Action::Dispatch(request) => Some(request.clone()),
        _ => None,
    };
    let first: Vec<Dispatch> = owed.iter().filter_map(first).collect();
    assert_eq!(first.len(), 2, "one of each sender");
    report(&mut bench, &first[0], error(503));
    assert!(bench.dispatched().is_empty());
    bench.advance(200);
    let again = bench.dispatched().remove(0);
    assert_eq!(again.stamp.id, first[0].stamp.id);
    let mut bodies = Vec::new();
    let mut next = Some(again);
    while let Some(request) = next {
        bodies.push(request.body.data().unwrap().to_json());
        report(&mut bench, &request, RequestEvent::Answer(None));
        next = bench.dispatched().pop();
    }
    assert_eq!(bodies, ["1", "2", "3"]);
}

#[test]
fn a_retried_dead_letter_keeps_its_step_key() {
    let mut bench = with_scripts(SENDER);
    send_json(&mut bench, "Sender", r#"{ "from": "a", "n": 1 }"#);
    let first = bench.dispatched().remove(0);
    report(&mut bench, &first, error(422));
    assert_eq!(bench.dead(), [codes::SERVICE_ERROR]);
    let letters = query::dead_letters(bench.shard.store(), 0, 1).unwrap();
    let (gateway, number) = (bench.gateway(), letters[0].0);
    let request = crate::entries::command::DeadLetterRequest { gateway, number };
    bench.one(Command::RetryDeadLetter(request));
    let again = &bench.dispatched()[0];
    assert_eq!((again.key, first.may_repeat), (first.key, false));
    assert!(again.may_repeat, "the service may have acted before");
}

#[test]
fn a_message_resent_by_attempt_is_marked_as_a_possible_repeat() {
    const AGAIN: &str = "
export const Again = act((self, { fail }) => waitFor(m => m.n, m =>
  attempt(sequence([send(Till, readState(m, m => m.n)), fail('again')]), { retry: { attempts: 2, backoff: 10 } })));
";
    let mut bench = with_scripts(AGAIN);
    send_json(&mut bench, "Again/a", r#"{ "n": 1 }"#);
    let first = bench.dispatched().remove(0);
    report(&mut bench, &first, RequestEvent::Answer(None));
    bench.advance(10);
    let again = bench.dispatched().remove(0);
    assert_eq!(again.key, first.key);
    assert_ne!(again.stamp.id, first.stamp.id);
    assert_eq!((first.may_repeat, again.may_repeat), (false, true));
}

#[test]
fn a_worker_that_takes_the_name_of_a_service_leaves_no_timers_of_its_requests() {
    const PRICES: &str = "export const Prices = act(() => waitFor(m => m, m => reply(m, 125)));";
    let mut bench = with_scripts(CALLER);
    let request = call(&mut bench, "Patient/a");
    let timers = |bench: &Bench| {
        let (from, until) = ([keys::TIMER], [keys::TIMER + 1]);
        let all = bench.shard.store().scan(&from, Some(&until), 100).unwrap();
        let owner = keys::encode_record(&address("Prices"));
        all.iter().filter(|(_, of)| *of == owner).count()
    };
    report(
        &mut bench,
        &request,
        RequestEvent::Working { for_ms: 60_000 },
    );
    assert_eq!(timers(&bench), 1);
    deploy(&mut bench, "prices.js", PRICES);
    assert_eq!(result(&bench, "Patient/a"), "125");
    assert_eq!(timers(&bench), 0);
}

#[test]
fn concurrency_adapts_to_the_responses_of_a_service() {
    let mut bench = with_scripts(SENDER);
    for from in 0..40 {
        send_json(
            &mut bench,
            "Sender",
            &format!("{{ \"from\": {from}, \"n\": 1 }}"),
        );
    }
    let owed = |bench: &Bench| {
        let actions = bench.shard.rebuild_actions().unwrap().into_iter();
        let requests = actions.filter_map(|action| match action {
            Action::Dispatch(request) => Some(request),
            _ => None,
        });
        requests.collect::<Vec<Dispatch>>()
    };
    assert_eq!(owed(&bench).len(), 16);
    for _ in 0..4 {
        let first = owed(&bench).remove(0);
        report(&mut bench, &first, RequestEvent::Answer(None));
    }
    assert_eq!(owed(&bench).len(), 20);
    let first = owed(&bench).remove(0);
    report(&mut bench, &first, error(429));
    while owed(&bench).len() > 10 {
        let first = owed(&bench).remove(0);
        let no_response = RequestEvent::NoResponse {
            attempt: first.attempt,
            reason: "nothing".to_owned(),
        };
        let before = owed(&bench).len();
        report(&mut bench, &first, no_response);
        let first = owed(&bench).remove(0);
        report(&mut bench, &first, RequestEvent::Answer(None));
        assert!(owed(&bench).len() < before);
    }
}

#[test]
fn an_unanswered_request_blocks_no_other_sender() {
    let mut bench = with_scripts(SENDER);
    send_json(&mut bench, "Sender", r#"{ "from": "a", "n": 1 }"#);
    let mut request = bench.dispatched().remove(0);
    let no_response = |request: &Dispatch| RequestEvent::NoResponse {
        attempt: request.attempt,
        reason: "timed out".to_owned(),
    };
    // The only queued request is retried immediately, while each timeout halves the service's concurrency limit.
    for attempt in 2..=8 {
        let event = no_response(&request);
        report(&mut bench, &request, event);
        request = bench.dispatched().remove(0);
        assert_eq!(request.attempt, attempt);
    }
    send_json(&mut bench, "Sender", r#"{ "from": "b", "n": 2 }"#);
    assert!(bench.dispatched().is_empty(), "the window is full");
    let event = no_response(&request);
    report(&mut bench, &request, event);
    let other = bench.dispatched().remove(0);
    assert_eq!(other.body.data().unwrap().to_json(), "2");
    report(&mut bench, &other, RequestEvent::Answer(None));
    assert_eq!(bench.dispatched()[0].stamp.id, request.stamp.id);
}

#[test]
fn queued_messages_survive_the_upgrade_to_version_2() {
    let mut bench = bench(&[("a.js", SENDER)]);
    for n in 1..=3 {
        send_json(
            &mut bench,
            "Sender",
            &format!("{{ \"from\": \"a\", \"n\": {n} }}"),
        );
    }
    bench.one(Command::SetSemantics(Semantics::new(2)));
    let first = bench.dispatched();
    assert_eq!(first.len(), 1);
    // A result in the format of semantics version 1 is still accepted after the upgrade.
    bench.one(Command::EffectDone(EffectDone {
        service: first[0].service.clone(),
        message: first[0].stamp.id,
        attempt: 0,
        result: EffectResult::Acknowledged,
    }));
    let second = bench.dispatched().remove(0);
    assert_eq!(second.body.data().unwrap().to_json(), "2");
    assert_eq!(
        second.key.0, second.stamp.id.0,
        "its message id remains its key"
    );
}

#[test]
fn the_end_of_a_worker_withdraws_its_calls() {
    let mut bench = with_scripts(CALLER);
    let request = call(&mut bench, "Patient/a");
    bench.kill("Patient/a");
    assert!(
        bench
            .last
            .actions
            .contains(&Action::AbandonRequest(request.stamp.id))
    );
    assert!(!report(&mut bench, &request, answer("1")));
}

#[test]
fn an_attempt_repeats_its_steps_with_their_keys_until_an_error_is_final() {
    const ORDER: &str = "
export const Order = act((self, { outbox, complete }) => waitFor(m => m.id, m =>
  attempt(sequence([
    call(Bank, readState(m, m => m.id), () => noop()),
    call(Stock, readState(m, m => m.id), () => complete('ok')),
  ]), { retry: { attempts: 5, backoff: 10 }, otherwise: e => complete(readState(e, e => e.status)) })));
";
    let mut bench = with_scripts(ORDER);
    send_json(&mut bench, "Order/a", r#"{ "id": 7 }"#);
    let paid = bench.dispatched().remove(0);
    report(&mut bench, &paid, RequestEvent::Answer(None));
    let stock = bench.dispatched().remove(0);
    // The call would retry a transient error until its timeout, but this error is permanent.
    report(&mut bench, &stock, error(404));
    assert_eq!(result(&bench, "Order/a"), "404", "no further attempt");
    assert!(output(&bench, "Order/a").is_empty());
}

#[test]
fn a_call_with_unless_decides_after_each_error() {
    const CALLER: &str = "
export const Caller = act((self, { complete }) => waitFor(m => m.item, m =>
  call(Prices, readState(m, m => m.item), r => complete(r), {
    timeout: 1000, retry: { attempts: 4, backoff: 100, unless: e => e.status === 400 },
    otherwise: e => complete(readState(e, e => e.status ?? e.code)) })));
";
    let mut bench = with_scripts(CALLER);
    assert_eq!(
        bench.one(Command::SetSemantics(vm::semantics::LATEST)),
        Outcome::Done
    );
    let first = call(&mut bench, "Caller/a");
    // The script's `unless` overrides the service's classification of an error as permanent.
    for status in [503, 404] {
        let latest = bench.dispatched().pop().unwrap();
        assert!(report(&mut bench, &latest, error(status)));
        assert!(bench.dispatched().is_empty(), "it backs off first");
        bench.advance(100);
        let again = bench.dispatched().remove(0);
        assert_eq!(again.key, first.key, "it is the same step");
        assert!(again.may_repeat);
    }
    let third = bench.dispatched().remove(0);
    bench.advance(1000);
    bench.advance(100);
    let fourth = bench.dispatched().remove(0);
    assert_eq!(fourth.stamp.id, third.stamp.id, "the request is still open");
    report(&mut bench, &fourth, error(400));
    assert_eq!(result(&bench, "Caller/a"), "400");

    // A retry delay beyond the script's time limit makes the error permanent.
    let busy = |retry_after_ms| {
        RequestEvent::Error(ServiceError {
            status: Some(503),
            retry_after_ms: Some(retry_after_ms),
            ..ServiceError::new(codes::SERVICE_ERROR, "later", false)
        })
    };
    let patient = call(&mut bench, "Caller/c");
    report(&mut bench, &patient, busy(900));
    bench.advance(899);
    assert!(bench.dispatched().is_empty(), "later than its backoff");
    bench.advance(1);
    let again = bench.dispatched().remove(0);
    report(&mut bench, &again, busy(100_000_000_000));
    assert_eq!(result(&bench, "Caller/c"), "503");

    let last = call(&mut bench, "Caller/b");
    report(&mut bench, &last, answer("125"));
    assert_eq!(result(&bench, "Caller/b"), "125");
}
