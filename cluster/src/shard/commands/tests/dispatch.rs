//! Tests of service requests: idempotency keys, ordering, retries, work in progress, errors and load.

mod operator;
mod withdrawals;

use super::scripts::{bench, body, deploy, say};
use super::waits::output;
use super::*;
use crate::codes;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{EffectDone, EffectResult};
use crate::entries::dispatch::{Dispatch, Heard, ServiceError, Word};
use crate::keys;

const CALLER: &str = "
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

fn with_scripts(source: &str) -> Bench {
    let mut bench = bench(&[("a.js", source)]);
    bench.one(Command::Follow(2));
    bench
}

fn asked(bench: &Bench) -> Vec<Dispatch> {
    let request = |action: &Action| match action {
        Action::Ask(request) => Some(request.clone()),
        _ => None,
    };
    bench.last.actions.iter().filter_map(request).collect()
}

fn hear(bench: &mut Bench, request: &Dispatch, word: Word) -> bool {
    let request = request.stamp.id;
    bench.one(Command::Heard(Heard { request, word })) == Outcome::Wanted(true)
}

fn answer(json: &str) -> Word {
    Word::Answer(Some(body(json)))
}

fn error(status: u16) -> Word {
    Word::Error(ServiceError {
        status: Some(status),
        ..ServiceError::new(codes::SERVICE_ERROR, "it failed", false)
    })
}

pub(super) fn result(bench: &Bench, of: &str) -> String {
    let view = bench.view(of).unwrap();
    let result = view.result.map(|result| result.data().unwrap().to_json());
    result.unwrap_or_else(|| format!("{:?}", view.status))
}

fn call(bench: &mut Bench, name: &str) -> Dispatch {
    say(bench, name, r#"{ "item": "lamp" }"#);
    asked(bench).remove(0)
}

#[test]
fn all_attempts_of_a_call_are_one_request_with_one_key() {
    let mut bench = with_scripts(CALLER);
    let mut attempts = vec![call(&mut bench, "Caller/a")];
    for _ in 0..2 {
        bench.pass(1000);
        assert!(asked(&bench).is_empty(), "it backs off first");
        bench.pass(100);
        attempts.extend(asked(&bench));
    }
    let numbers: Vec<u32> = attempts.iter().map(|request| request.attempt).collect();
    assert_eq!(numbers, [1, 2, 3]);
    let first = &attempts[0];
    let same = |other: &Dispatch| (other.stamp.id, other.key) == (first.stamp.id, first.key);
    assert!(attempts.iter().all(same));
    assert_eq!(first.until_ms, 1000 + 3 * 1000 + 2 * 100);
    bench.pass(1000);
    assert_eq!(result(&bench, "Caller/a"), "\"no price\"");
    assert!(bench.last.actions.contains(&Action::Forget(first.stamp.id)));
    assert!(!hear(&mut bench, first, answer("1")), "the call has ended");
}

#[test]
fn the_first_answer_counts_whichever_attempt_it_belongs_to() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Caller/a");
    bench.pass(1000);
    bench.pass(100);
    assert!(hear(&mut bench, &first, answer("{\"cents\":125}")));
    assert!(!hear(&mut bench, &first, answer("{\"cents\":126}")));
    assert_eq!(result(&bench, "Caller/a"), "{\"cents\":125}");
    let owed = bench.shard.rebuild_actions().unwrap();
    assert!(!owed.iter().any(|action| matches!(action, Action::Ask(_))));
}

#[test]
fn errors_that_pass_are_asked_again_and_others_end_the_call_at_once() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Caller/a");
    hear(&mut bench, &first, error(503));
    assert_eq!(
        bench.timer(),
        Some(bench.now_ms + 100),
        "the delay is `backoff`"
    );
    bench.pass(100);
    let second = asked(&bench).remove(0);
    assert_eq!((second.attempt, second.key), (2, first.key));
    hear(&mut bench, &second, error(404));
    assert_eq!(result(&bench, "Caller/a"), "\"no price\"");

    let first = call(&mut bench, "Patient/b");
    hear(&mut bench, &first, error(404));
    let failed = bench.view("Patient/b").unwrap().error.unwrap();
    assert_eq!(
        (failed.code.as_str(), failed.message.as_str()),
        ("E0330", "it failed")
    );
}

#[test]
fn a_service_may_say_when_it_is_worth_another_try() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Patient/a");
    hear(
        &mut bench,
        &first,
        Word::Error(ServiceError {
            status: Some(503),
            retry_after_ms: Some(2000),
            ..ServiceError::new(codes::SERVICE_ERROR, "later", false)
        }),
    );
    bench.pass(1999);
    assert!(asked(&bench).is_empty());
    bench.pass(1);
    assert_eq!(asked(&bench).len(), 1);
}

#[test]
fn work_in_progress_is_not_asked_for_again_until_its_time_is_over() {
    let mut bench = with_scripts(CALLER);
    let first = call(&mut bench, "Patient/a");
    assert!(hear(&mut bench, &first, Word::Working { for_ms: 60_000 }));
    assert!(
        bench
            .shard
            .rebuild_actions()
            .unwrap()
            .iter()
            .all(|action| { !matches!(action, Action::Ask(_)) })
    );
    bench.pass(60_000);
    let again = asked(&bench).remove(0);
    assert_eq!((again.attempt, again.stamp.id), (2, first.stamp.id));
    hear(
        &mut bench,
        &again,
        Word::Working {
            for_ms: 172_800_000,
        },
    );
    bench.reopen(Arc::new(ScriptEngine));
    bench.now_ms += 172_000_000;
    assert!(hear(&mut bench, &first, answer("true")));
    assert_eq!(result(&bench, "Patient/a"), "true");
}

#[test]
fn a_late_answer_that_comes_again_is_known_from_another_one() {
    let mut bench = with_scripts(CALLER);
    bench.one(Command::Follow(3));
    let request = call(&mut bench, "Patient/a");
    hear(&mut bench, &request, Word::Working { for_ms: 60_000 });
    for (said, is_taken) in [("true", true), ("true", true), ("false", false)] {
        assert_eq!(hear(&mut bench, &request, answer(said)), is_taken, "{said}");
    }
    assert_eq!(result(&bench, "Patient/a"), "true");
}

#[test]
fn a_step_whose_answer_is_posted_leads_to_its_last_request() {
    const ORDER: &str = "
export const Order = act((self, { complete }) => attempt(
  call(Http, { url: 'http://a', body: { cents: 5 }, webhook: 'notify' }, complete, { timeout: 1000 }),
  { retry: { attempts: 2, backoff: 10 } }));
";
    let mut bench = with_scripts(ORDER);
    bench.one(Command::Follow(3));
    let first = call(&mut bench, "Order/a");
    bench.pass(1000);
    bench.pass(10);
    let second = asked(&bench).remove(0);
    assert_ne!(first.stamp.id, second.stamp.id);
    assert_eq!((first.key, first.token), (second.key, second.token));
    let found = query::request_of_step(bench.shard.store(), first.key).unwrap();
    assert_eq!(found, Some(second.stamp.id));
    // The server may have accepted the first request, whose webhook now leads to the second.
    assert!(hear(&mut bench, &second, answer("true")));
    assert!(hear(&mut bench, &second, answer("true")));
    assert_eq!(result(&bench, "Order/a"), "true");
}

#[test]
fn a_service_tells_how_far_it_has_come_and_the_call_waits_on() {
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
    let far = |percent: u32| Word::Progress {
        for_ms: 30_000,
        body: body(&format!("{{\"percent\":{percent}}}")),
    };
    let request = call(&mut bench, "Film/a");
    assert!(hear(&mut bench, &request, far(10)));
    bench.reopen(Arc::new(ScriptEngine));
    assert!(hear(&mut bench, &request, far(20)));
    assert!(hear(&mut bench, &request, answer("true")));
    assert_eq!(result(&bench, "Film/a"), "30");

    // A progress handler that exits the enclosing commands ends the call, and the service learns of that.
    let request = call(&mut bench, "Film/b");
    hear(&mut bench, &request, far(95));
    assert_eq!(output(&bench, "Film/b"), ["\"left\""]);
    assert!(!hear(&mut bench, &request, answer("true")));
    assert_eq!(bench.timer(), None, "the call's timer is cancelled");
}

#[test]
fn history_has_a_line_for_each_attempt_that_came_to_nothing() {
    let mut bench = with_scripts(CALLER);
    let mut request = call(&mut bench, "Patient/a");
    for _ in 0..8 {
        hear(&mut bench, &request, error(503));
        bench.pass(60_000);
        request = asked(&bench).remove(0);
    }
    hear(&mut bench, &request, answer("125"));
    assert_eq!(result(&bench, "Patient/a"), "125");
    let steps = query::history(bench.shard.store(), &address("Patient/a"), 0, 100).unwrap();
    let said = |step: &crate::record::HistoryRecord| match &step.input {
        crate::record::TurnInput::Attempt { said, .. } => Some(said.clone()),
        _ => None,
    };
    let said: Vec<String> = steps.iter().filter_map(|(_, step)| said(step)).collect();
    let expected = ["200 ms", "400 ms", "800 ms", "1600 ms", "25600 ms"];
    let expected = expected.map(|rest| format!("503 it failed, again in {rest}"));
    assert_eq!(said, expected);
    let store = bench.shard.store();
    let limits = vm::Limits::default();
    let mut replay = crate::replay::Replay::new(&ScriptEngine, address("Patient/a"), limits);
    let program = bench.view("Patient/a").unwrap().program;
    let bytes = store.get(&keys::program(program)).unwrap().unwrap();
    replay.add_program(program, &bytes).unwrap();
    for (step, record) in &steps {
        replay.step(*step, record).unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
}

#[test]
fn what_an_instance_sends_arrives_in_order_and_holds_up_no_other() {
    let mut bench = with_scripts(SENDER);
    let mut say_all = |from: &str| {
        for n in 1..=3 {
            say(
                &mut bench,
                "Sender",
                &format!("{{ \"from\": \"{from}\", \"n\": {n} }}"),
            );
            if n > 1 {
                assert!(asked(&bench).is_empty(), "{n} waits for the one before");
            }
        }
    };
    say_all("a");
    say_all("b");
    let owed = bench.shard.rebuild_actions().unwrap();
    let first = |action: &Action| match action {
        Action::Ask(request) => Some(request.clone()),
        _ => None,
    };
    let first: Vec<Dispatch> = owed.iter().filter_map(first).collect();
    assert_eq!(first.len(), 2, "one of each sender");
    hear(&mut bench, &first[0], error(503));
    assert!(asked(&bench).is_empty());
    bench.pass(200);
    let again = asked(&bench).remove(0);
    assert_eq!(again.stamp.id, first[0].stamp.id);
    let mut bodies = Vec::new();
    let mut next = Some(again);
    while let Some(request) = next {
        bodies.push(request.body.data().unwrap().to_json());
        hear(&mut bench, &request, Word::Answer(None));
        next = asked(&bench).pop();
    }
    assert_eq!(bodies, ["1", "2", "3"]);
}

#[test]
fn a_message_that_fails_for_good_is_a_dead_letter_that_is_the_same_step_again() {
    let mut bench = with_scripts(SENDER);
    say(&mut bench, "Sender", r#"{ "from": "a", "n": 1 }"#);
    let first = asked(&bench).remove(0);
    hear(&mut bench, &first, error(422));
    assert_eq!(bench.dead(), [codes::SERVICE_ERROR]);
    let letters = query::dead_letters(bench.shard.store(), 0, 1).unwrap();
    let (door, number) = (bench.door(), letters[0].0);
    let request = crate::entries::command::DeadLetterRequest { door, number };
    bench.one(Command::RetryDeadLetter(request));
    let again = &asked(&bench)[0];
    assert_eq!((again.key, first.may_repeat), (first.key, false));
    assert!(again.may_repeat, "the service may have acted before");
}

#[test]
fn what_an_attempt_sends_again_says_that_it_may_be_a_repeat() {
    const AGAIN: &str = "
export const Again = act((self, { fail }) => waitFor(m => m.n, m =>
  attempt(sequence([send(Till, readState(m, m => m.n)), fail('again')]), { retry: { attempts: 2, backoff: 10 } })));
";
    let mut bench = with_scripts(AGAIN);
    say(&mut bench, "Again/a", r#"{ "n": 1 }"#);
    let first = asked(&bench).remove(0);
    hear(&mut bench, &first, Word::Answer(None));
    bench.pass(10);
    let again = asked(&bench).remove(0);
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
    hear(&mut bench, &request, Word::Working { for_ms: 60_000 });
    assert_eq!(timers(&bench), 1);
    deploy(&mut bench, "prices.js", PRICES);
    assert_eq!(result(&bench, "Patient/a"), "125");
    assert_eq!(timers(&bench), 0);
}

#[test]
fn a_service_is_asked_more_at_a_time_as_it_answers() {
    let mut bench = with_scripts(SENDER);
    for from in 0..40 {
        say(
            &mut bench,
            "Sender",
            &format!("{{ \"from\": {from}, \"n\": 1 }}"),
        );
    }
    let owed = |bench: &Bench| {
        let actions = bench.shard.rebuild_actions().unwrap().into_iter();
        let requests = actions.filter_map(|action| match action {
            Action::Ask(request) => Some(request),
            _ => None,
        });
        requests.collect::<Vec<Dispatch>>()
    };
    assert_eq!(owed(&bench).len(), 16);
    for _ in 0..4 {
        let first = owed(&bench).remove(0);
        hear(&mut bench, &first, Word::Answer(None));
    }
    assert_eq!(owed(&bench).len(), 20);
    let first = owed(&bench).remove(0);
    hear(&mut bench, &first, error(429));
    while owed(&bench).len() > 10 {
        let first = owed(&bench).remove(0);
        let silent = Word::Silence {
            attempt: first.attempt,
            reason: "nothing".to_owned(),
        };
        let before = owed(&bench).len();
        hear(&mut bench, &first, silent);
        let first = owed(&bench).remove(0);
        hear(&mut bench, &first, Word::Answer(None));
        assert!(owed(&bench).len() < before);
    }
}

#[test]
fn what_a_service_never_answers_holds_up_no_other_sender() {
    let mut bench = with_scripts(SENDER);
    say(&mut bench, "Sender", r#"{ "from": "a", "n": 1 }"#);
    let mut request = asked(&bench).remove(0);
    let silence = |request: &Dispatch| Word::Silence {
        attempt: request.attempt,
        reason: "timed out".to_owned(),
    };
    // A lone request is retried immediately, until the window has shrunk to one.
    for attempt in 2..=8 {
        let word = silence(&request);
        hear(&mut bench, &request, word);
        request = asked(&bench).remove(0);
        assert_eq!(request.attempt, attempt);
    }
    say(&mut bench, "Sender", r#"{ "from": "b", "n": 2 }"#);
    assert!(asked(&bench).is_empty(), "the window is full");
    let word = silence(&request);
    hear(&mut bench, &request, word);
    let other = asked(&bench).remove(0);
    assert_eq!(other.body.data().unwrap().to_json(), "2");
    hear(&mut bench, &other, Word::Answer(None));
    assert_eq!(asked(&bench)[0].stamp.id, request.stamp.id);
}

#[test]
fn what_waited_in_the_queue_of_an_earlier_version_goes_on() {
    let mut bench = bench(&[("a.js", SENDER)]);
    for n in 1..=3 {
        say(
            &mut bench,
            "Sender",
            &format!("{{ \"from\": \"a\", \"n\": {n} }}"),
        );
    }
    bench.one(Command::Follow(2));
    let first = asked(&bench);
    assert_eq!(first.len(), 1);
    // A result from a version 1 leader still counts.
    bench.one(Command::EffectDone(EffectDone {
        service: first[0].service.clone(),
        message: first[0].stamp.id,
        attempt: 0,
        result: EffectResult::Acknowledged,
    }));
    let second = asked(&bench).remove(0);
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
            .contains(&Action::Forget(request.stamp.id))
    );
    assert!(!hear(&mut bench, &request, answer("1")));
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
    say(&mut bench, "Order/a", r#"{ "id": 7 }"#);
    let paid = asked(&bench).remove(0);
    hear(&mut bench, &paid, Word::Answer(None));
    let stock = asked(&bench).remove(0);
    // The call would retry a transient error until its timeout, but this error is permanent.
    hear(&mut bench, &stock, error(404));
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
        bench.one(Command::Follow(vm::semantics::LATEST)),
        Outcome::Done
    );
    let first = call(&mut bench, "Caller/a");
    // The script's `unless` overrides the service's classification of an error as permanent.
    for status in [503, 404] {
        let asked_last = asked(&bench).pop().unwrap();
        assert!(hear(&mut bench, &asked_last, error(status)));
        assert!(asked(&bench).is_empty(), "it backs off first");
        bench.pass(100);
        let again = asked(&bench).remove(0);
        assert_eq!(again.key, first.key, "it is the same step");
        assert!(again.may_repeat);
    }
    let third = asked(&bench).remove(0);
    bench.pass(1000);
    bench.pass(100);
    let fourth = asked(&bench).remove(0);
    assert_eq!(fourth.stamp.id, third.stamp.id, "the request is still open");
    hear(&mut bench, &fourth, error(400));
    assert_eq!(result(&bench, "Caller/a"), "400");

    // A retry delay beyond the script's time limit makes the error permanent.
    let busy = |retry_after_ms| {
        Word::Error(ServiceError {
            status: Some(503),
            retry_after_ms: Some(retry_after_ms),
            ..ServiceError::new(codes::SERVICE_ERROR, "later", false)
        })
    };
    let patient = call(&mut bench, "Caller/c");
    hear(&mut bench, &patient, busy(900));
    bench.pass(899);
    assert!(asked(&bench).is_empty(), "later than its backoff");
    bench.pass(1);
    let again = asked(&bench).remove(0);
    hear(&mut bench, &again, busy(100_000_000_000));
    assert_eq!(result(&bench, "Caller/c"), "503");

    let last = call(&mut bench, "Caller/b");
    hear(&mut bench, &last, answer("125"));
    assert_eq!(result(&bench, "Caller/b"), "125");
}
