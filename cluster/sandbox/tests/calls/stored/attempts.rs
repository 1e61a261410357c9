//! Tests that the `attempts` and `backoff` of an async worker hold if a service dies, hangs or stays silent, or a handler throws.

use super::*;
use crate::calls::attempts::{POLICIES, assert_retries};
use vm::Semantics;

fn caller(options: &str) -> String {
    format!("export const Main = act(async () => call(Job, 1, {{ {options} }}).catch(e => e.code))")
}

#[test]
fn an_attempt_whose_process_dies_counts() {
    for (edition, policy) in [1, 2]
        .into_iter()
        .flat_map(|edition| POLICIES.map(|policy| (edition, policy)))
    {
        let script = caller(&format!("timeout: '1m', {policy}"));
        let mut world = World::stored(edition, &script, |_| Some(working(2000))).fail_over();
        assert_retries(&mut world, &[2500, 5000]);
        assert_eq!(world.at(7000).result(), r#""E-service-silent""#);
    }
}

#[test]
fn version_4_repeats_such_an_attempt_without_a_limit() {
    let mut world = World::stored_under(Semantics::new(4), &[(1, &caller(POLICIES[0]))], |_| {
        Some(working(2000))
    });
    assert_retries(&mut world, &[2000, 4000, 6000]);
}

#[test]
fn silence_is_retried_without_a_timeout() {
    for (edition, end) in [(1, "waiting"), (2, r#""E-service-silent""#)] {
        let mut world = World::stored(edition, &caller(POLICIES[0]), |_| None);
        assert_retries(&mut world, &[30_500, 61_000]);
        assert_eq!(world.at(91_000).result(), end);
    }
}

#[test]
fn a_timeout_aborts_its_attempt() {
    let services: [Respond; 2] = [|_| Some(working(999_000)), |_| None];
    for (policy, respond) in POLICIES
        .into_iter()
        .flat_map(|policy| services.map(|respond| (policy, respond)))
    {
        for ms in [2000, 60_000] {
            let mut world = World::stored(
                2,
                &caller(&format!("timeout: {ms}, otherwise: 0, {policy}")),
                respond,
            );
            assert_eq!(world.at(ms).sandbox.services().aborts, 1, "{policy}");
            let aborted = world.requests()[0].stamp.id;
            assert!(!world.sandbox.report(aborted, working(30_000)).unwrap());
            let mut world = world.fail_over();
            assert_retries(&mut world, &[ms + 500, 2 * ms + 1000]);
            assert_eq!(world.at(3 * ms + 1000).result(), "0");
        }
    }
}

#[test]
fn an_attempt_after_an_error_gets_its_whole_timeout() {
    let mut world = World::stored(
        2,
        &caller(&format!("timeout: 2000, {}", POLICIES[0])),
        |_| None,
    );
    let id = world.at(1000).requests()[0].stamp.id;
    world
        .sandbox
        .report(id, RequestEvent::Error(error(503)))
        .unwrap();
    assert_retries(&mut world, &[1500, 4000]);
}

#[test]
fn a_cancelled_call_is_not_retried() {
    let mut world = World::stored(
        2,
        &caller(&format!("timeout: 2000, {}", POLICIES[0])),
        |_| None,
    );
    world
        .at(2100)
        .sandbox
        .stop(&address("Main/1"), true)
        .unwrap();
    assert_eq!(world.at(99_000).requests().len(), 1);
}

#[test]
fn a_handler_that_threw_runs_again() {
    let callers = [
        "async () => call(Ledger, post, options)",
        "(self, { complete }) => call(Ledger, post, r => complete(r), options)",
    ];
    for (caller, wait) in callers
        .into_iter()
        .flat_map(|caller| [(caller, ""), (caller, "await sleep(10);")])
    {
        let script = format!(
            "export const Ledger = act(class {{
               async post() {{ {wait} if (Date.now() % 10000 < 900) throw new Error('busy'); return 7 }}
             }});
             const post = {{ type: 'post' }}, options = {{ {} }};
             export const Main = act({caller});", POLICIES[1]
);
        for edition in [1, 2] {
            assert_eq!(
                World::stored(edition, &script, |_| None)
                    .fail_over()
                    .at(2000)
                    .result(),
                "7",
                "{script}"
            );
        }
    }
}

#[test]
fn an_http_write_is_not_retried_after_its_key_may_have_expired() {
    for (method, requests, result) in [("POST", 3, "\"E-outcome-unknown\""), ("PUT", 5, "null")] {
        let script = format!(
            "export const Main = act(async () => {{
               const retry = {{ attempts: 5, backoff: '12h' }};
               const reply = await call(Http, {{ method: '{method}', url: 'http://bank/' }}, {{ retry }}).catch(e => e);
               return reply.code === 'E-outcome-unknown' ? reply.code : null;
             }})"
        );
        let mut world = World::stored(2, &script, |_| Some(RequestEvent::Error(error(503))));
        assert_eq!(world.at(30 * 86_400_000).result(), result);
        assert_eq!(world.requests().len(), requests);
    }
}

#[test]
fn retry_after_exceeds_the_longest_backoff_only_from_edition_2() {
    let script = |retry_after_ms: u64| {
        format!(
            "export const Main = act(async () => attempt(async () => {{
                await call(Job, Date.now());
                throw Object.assign(new Error('limited'), {{ retryAfter: {retry_after_ms} }});
            }}, {{ retry: {{ backoff: 500, most: 1000 }} }}))"
        )
    };
    for (semantics, edition, retry_after_ms, expected_ms) in [
        (7, 1, 5000, 1000),
        (7, 1, 700, 700),
        (7, 2, 5000, 5000),
        (6, 1, 5000, 5000),
        (5, 1, 5000, 500),
    ] {
        let scripts = [(edition, &*script(retry_after_ms))];
        let mut world =
            World::stored_under(Semantics::new(semantics), &scripts, |_| Some(answer("1")));
        assert_eq!(world.at(expected_ms - 1).requests().len(), 1);
        assert_eq!(world.at(expected_ms).requests().len(), 2);
    }
}
