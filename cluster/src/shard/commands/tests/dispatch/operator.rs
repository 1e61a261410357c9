//! Tests of the status of open calls, and of operator actions on them.

use super::*;
use crate::entries::command::{CallRequest, PauseRequest};
use crate::entries::dispatch::CallAction;
use crate::record::{RequestState, TurnInput};

/// A call of `Patient/a` that has failed once.
fn stuck() -> (Bench, Dispatch) {
    let mut bench = with_scripts(CALLER);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    let request = call(&mut bench, "Patient/a");
    report(&mut bench, &request, error(503));
    (bench, request)
}

fn order(bench: &mut Bench, request: &Dispatch, action: CallAction) -> Outcome {
    let gateway = bench.gateway();
    bench.one(Command::Call(CallRequest {
        gateway,
        caller: request.from.clone().unwrap(),
        call: request.call.unwrap(),
        action,
    }))
}

fn pause(bench: &mut Bench, target: &str, paused: bool) {
    let (gateway, target) = (bench.gateway(), address(target));
    receipt(bench.one(Command::Pause(PauseRequest {
        gateway,
        target,
        paused,
    })));
}

fn last_line(bench: &Bench) -> Option<String> {
    let steps = query::history(bench.shard.store(), &address("Patient/a"), 0, 100).unwrap();
    let mut inputs = steps.into_iter().rev().map(|(_, step)| step.input);
    inputs.find_map(|input| match input {
        TurnInput::Attempt { note, .. } => Some(note),
        _ => None,
    })
}

#[test]
fn a_retry_skips_the_backoff_and_keeps_the_key() {
    let (mut bench, request) = stuck();
    bench.reopen(Arc::new(ScriptEngine));
    let status = query::calls::status(bench.shard.store(), &request.call.unwrap());
    let status = status.unwrap().unwrap();
    assert_eq!(status.state, RequestState::BackingOff(bench.now_ms + 200));
    let error = status.last_error.unwrap();
    assert_eq!((status.attempts, error.status), (1, Some(503)));

    receipt(order(&mut bench, &request, CallAction::Retry));
    let again = bench.dispatched().remove(0);
    assert_eq!((again.attempt, again.key), (2, request.key));
    assert_eq!(last_line(&bench).unwrap(), "retried by an operator");
    bench.advance(200);
    assert_eq!(bench.dispatched(), [], "the backoff's timer is gone");
}

#[test]
fn an_answer_ends_the_call_once_even_while_the_instance_is_paused() {
    let (mut bench, request) = stuck();
    pause(&mut bench, "Patient/a", true);
    receipt(order(&mut bench, &request, CallAction::Answer(body("7"))));
    assert_eq!(last_line(&bench).unwrap(), "answered by an operator");
    for again in [CallAction::Answer(body("8")), CallAction::Retry] {
        let rejected = rejection(order(&mut bench, &request, again));
        assert_eq!(rejected.code, "E-not-found");
    }
    assert!(!report(&mut bench, &request, answer("9")));
    pause(&mut bench, "Patient/a", false);
    assert_eq!(result(&bench, "Patient/a"), "7");
    let error = keys::call_error(&request.call.unwrap());
    assert_eq!(bench.shard.store().get(&error).unwrap(), None);
}

#[test]
fn a_failure_is_a_final_error_of_the_call() {
    let (mut bench, request) = stuck();
    let fail = CallAction::Fail("sold out".to_owned());
    receipt(order(&mut bench, &request, fail));
    let error = bench.view("Patient/a").unwrap().error.unwrap();
    assert_eq!((&*error.code, &*error.message), ("E0330", "sold out"));
    let line = last_line(&bench).unwrap();
    assert_eq!(line, "failed by an operator: sold out");
    bench.advance(60_000);
    assert_eq!(bench.dispatched(), []);
}

#[test]
fn a_paused_instance_gets_the_newest_progress_when_it_resumes() {
    let mut bench = with_scripts(
        "export const Film = act((self, { outbox }) => waitFor(m => m.item, m =>
           call(Encoder, m, { timeout: '1h', progress: note => send(outbox, note) })));",
    );
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    let request = call(&mut bench, "Film/a");
    pause(&mut bench, "Film/a", true);
    for note in ["1", "2"] {
        let (for_ms, body) = (30_000, body(note));
        report(
            &mut bench,
            &request,
            RequestEvent::Progress { for_ms, body },
        );
    }
    pause(&mut bench, "Film/a", false);
    assert_eq!(output(&bench, "Film/a"), ["2"]);
}
