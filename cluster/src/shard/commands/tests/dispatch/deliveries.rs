//! Tests of the record of whether a request has left, through the failures that its caller receives.

use super::limits::{limit, renew};
use super::turns::in_flight;
use super::*;
use crate::entries::dispatch::Clearance;
use crate::record::TurnInput;

const SCRIPT: &str = "import { call, step, workflow } from 'troupe';
export const Send = workflow(({ to, timeout }) =>
  step('send', () => call(to, { method: 'POST', url: 'http://mail/' }, { timeout }), { idempotent: true, retry: { backoff: '1m' } }));";
const HOUR_MS: u64 = 3_600_000;

/// Creates a shard that sends one request at a time to each service.
fn shard(semantics: Semantics) -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(semantics));
    bench.one(Command::Configure(Box::new(crate::limits::ShardLimits {
        service_window: 1,
        ..Default::default()
    })));
    deploy(&mut bench, "a.js", SCRIPT);
    bench
}

fn start(bench: &mut Bench, key: &str, to: &str, timeout_ms: u64) -> Option<Dispatch> {
    let input = format!(r#"{{ "to": "{to}", "timeout": {timeout_ms} }}"#);
    bench.start_with(&format!("Send/{key}"), Some(body(&input)));
    bench.dispatched().pop()
}

/// Returns the code and the facts of the first reply to a run.
fn facts(bench: &Bench, key: &str) -> String {
    let history = query::history(
        bench.shard.store(),
        &address(&format!("Send/{key}")),
        1,
        100,
    )
    .unwrap();
    let reply = history.iter().find_map(|(_, step)| match &step.input {
        TurnInput::Reply { body, .. } => body.data().ok(),
        _ => None,
    });
    let properties = match &reply {
        Some(vm::Data::Error(error)) => error.properties(),
        Some(vm::Data::Object(object)) => object.properties(),
        _ => panic!("{key} has no failure"),
    };
    let fact = |name: &str| {
        Some(format!(
            "{name}={}",
            properties.get(&name.into())?.to_json()
        ))
    };
    let facts: Vec<String> = ["code", "sent", "sentAt"]
        .into_iter()
        .filter_map(fact)
        .collect();
    facts.join(" ").replace('"', "")
}

fn fail_over(bench: &mut Bench) -> Dispatch {
    let hash = bench.shard.state_hash();
    bench.reopen(Arc::new(ScriptEngine));
    assert_eq!(bench.shard.state_hash(), hash);
    in_flight(bench).remove(0)
}

#[test]
fn requests_that_time_out_in_a_queue_are_unsent() {
    for (to, is_limited) in [("Mail", false), ("Http", false), ("Mail", true)] {
        let mut bench = shard(vm::semantics::LATEST);
        if is_limited {
            bench.one(limit(to, 0, 1));
        }
        let first = start(&mut bench, "a", to, 500).unwrap();
        assert_eq!(start(&mut bench, "b", to, 500), None);
        assert_eq!(start(&mut bench, "c", to, 1500), None);
        fail_over(&mut bench);
        if is_limited {
            report(&mut bench, &first, answer("{}"));
        }
        bench.advance(2000);
        assert!(!facts(&bench, "a").contains("sent="));
        for key in ["b", "c"] {
            assert_eq!(facts(&bench, key), "code=E0317 sent=false", "{to} {key}");
        }
    }
}

#[test]
fn the_lifetime_of_a_key_begins_with_the_release() {
    for failure in [Some(answer(r#"{ "status": 404 }"#)), Some(error(503)), None] {
        let mut bench = shard(vm::semantics::LATEST);
        let first = start(&mut bench, "a", "Http", 100 * HOUR_MS).unwrap();
        start(&mut bench, "b", "Http", 100 * HOUR_MS);
        bench.advance(30 * HOUR_MS);
        report(&mut bench, &first, answer(r#"{ "status": 404 }"#));
        assert_eq!(facts(&bench, "a"), "");
        let released_ms = bench.now_ms;
        let second = fail_over(&mut bench);
        assert!(second.may_repeat && second.clearance == Clearance::Shared);
        assert_eq!(second.repeat_error(released_ms + 23 * HOUR_MS), None);
        assert!(second.repeat_error(released_ms + 25 * HOUR_MS).is_some());
        match failure {
            Some(failure) => assert!(report(&mut bench, &second, failure)),
            None => bench.advance(70 * HOUR_MS),
        }
        assert!(facts(&bench, "b").ends_with(&format!("sentAt={released_ms}")));
    }
}

#[test]
fn a_new_leader_must_release_a_returned_request_and_stale_reports_change_nothing() {
    let mut bench = shard(vm::semantics::LATEST);
    let request = start(&mut bench, "a", "Mail", 1000).unwrap();
    assert_eq!(request.clearance, Clearance::Sole(0));
    assert!(report(&mut bench, &request, RequestEvent::Unsent(0)));
    let inherited = fail_over(&mut bench);
    assert!(!inherited.may_repeat && inherited.clearance == Clearance::Withheld(1));
    bench.advance(400);
    let released_ms = bench.now_ms;
    for _ in 0..2 {
        assert!(report(&mut bench, &request, RequestEvent::Release(1)));
        assert!(!report(&mut bench, &request, RequestEvent::Unsent(0)));
        bench.advance(300);
    }
    assert_eq!(
        facts(&bench, "a"),
        format!("code=E0317 sentAt={released_ms}")
    );
}

#[test]
fn the_facts_survive_an_expiry_that_precedes_the_timer_of_the_call() {
    let mut bench = shard(vm::semantics::LATEST);
    let request = start(&mut bench, "a", "Mail", 1000).unwrap();
    report(&mut bench, &request, RequestEvent::Unsent(0));
    bench.now_ms += 1000;
    report(
        &mut bench,
        &request,
        RequestEvent::NoResponse {
            attempt: 1,
            reason: String::new(),
        },
    );
    assert_eq!(facts(&bench, "a"), "code=E0317 sent=false");
}

#[test]
fn a_refused_resend_clears_no_doubt() {
    let mut bench = shard(vm::semantics::LATEST);
    let request = start(&mut bench, "a", "Http", HOUR_MS).unwrap();
    report(&mut bench, &request, RequestEvent::Working { for_ms: 10 });
    bench.advance(10);
    assert_eq!(bench.dispatched()[0].clearance, Clearance::Shared);
    assert!(!report(&mut bench, &request, RequestEvent::Unsent(0)));
    let refusal = ServiceError {
        details: Some(body(r#"{ "sent": false }"#)),
        ..ServiceError::new("E-http-connection", "refused", true)
    };
    report(
        &mut bench,
        &request,
        RequestEvent::Error(refusal.with_error_reply("Http", None)),
    );
    assert_eq!(facts(&bench, "a"), "code=E-http-connection");
}

#[test]
fn restored_state_proves_nothing() {
    let mut bench = shard(vm::semantics::LATEST);
    let request = start(&mut bench, "a", "Mail", 1000).unwrap();
    start(&mut bench, "b", "Mail", 500);
    report(&mut bench, &request, RequestEvent::Unsent(0));
    bench.one(Command::BeginIncarnation(transport::Incarnation(2)));
    assert!(bench.dispatched()[0].may_repeat);
    assert!(!report(&mut bench, &request, RequestEvent::Release(1)));
    bench.advance(1000);
    for key in ["a", "b"] {
        assert_eq!(facts(&bench, key), "code=E0317");
    }
}

#[test]
fn a_request_from_before_the_upgrade_counts_as_sent() {
    let mut bench = shard(Semantics::new(6));
    let request = start(&mut bench, "a", "Mail", 1000).unwrap();
    assert_eq!(request.clearance, Clearance::Shared);
    start(&mut bench, "b", "Mail", 500);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    assert!(!report(&mut bench, &request, RequestEvent::Unsent(0)));
    bench.advance(500);
    report(&mut bench, &request, answer("1"));
    bench.advance(HOUR_MS);
    assert!(bench.dispatched()[0].may_repeat);
}

#[test]
fn a_request_stays_unsent_while_its_permit_is_renewed() {
    let mut bench = shard(vm::semantics::LATEST);
    bench.one(limit("Mail", 0, 1));
    let request = start(&mut bench, "a", "Mail", HOUR_MS).unwrap();
    assert!(report(&mut bench, &request, RequestEvent::Unsent(0)));
    let request = fail_over(&mut bench);
    assert!(renew(&mut bench, &request));
    bench.advance(1000);
    let request = bench.dispatched().remove(0);
    assert_eq!(
        (request.clearance, request.may_repeat),
        (Clearance::Withheld(1), false)
    );
}
