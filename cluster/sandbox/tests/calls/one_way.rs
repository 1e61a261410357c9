//! Tests that edition 2 discards the answer to a `send`, but not its failure.

use super::*;

#[test]
fn an_answer_calls_a_method_only_in_edition_1() {
    for send in [
        "remote('Audit', { wait: false }).add()",
        "send(Http, { url: 'http://localhost' })",
        "remote(Echo, 'a', { wait: false }).add()",
        "send(Echo, {})",
        "send(Tree, {})",
    ] {
        let script = format!(
            "export const Echo = act(async () => reply(await receive(), {{ type: 'add' }}));
             export const Tree = act(() => waitFor(m => true, m => reply(m, {{ type: 'add' }})));
             export const Sum = act(class {{ n = 0; go() {{ {send} }} add() {{ return this.n++ }} }});
             export const Main = act(async () => {{ await remote(Sum).go(); await sleep(9); return remote(Sum).add() }});"
);
        for (edition, calls) in [(1, "1"), (2, "0")] {
            let mut world = World::new(edition, &script, |_| Some(answer(r#"{"type":"add"}"#)));
            assert_eq!(world.at(9).result(), calls, "{send}");
            assert_eq!(world.dead_letters(), 0, "{send}");
        }
    }
}

#[test]
fn an_answer_starts_no_run_after_a_failover() {
    let script = "export const Main = act(async () => { send(Mail, {}) }, { key: m => 1 })";
    let mut world = World::new(2, script, |_| None).fail_over();
    let (id, sent) = (world.at(1).requests()[0].stamp.id, world.requests().len());
    assert!(world.sandbox.report(id, answer("{}")).unwrap());
    assert_eq!(
        (world.at(9).requests().len(), world.dead_letters()),
        (sent, 0)
    );
}

#[test]
fn a_failure_leaves_a_dead_letter() {
    let not_found: Respond = |_| Some(answer(r#"{"status":404}"#));
    let cases: [(&str, Respond, usize); 5] = [
        ("Mail, {}", |_| Some(RequestEvent::Error(error(400))), 1),
        (
            "Http, {}",
            |_| {
                Some(RequestEvent::Error(ServiceError {
                    answer: Some(body("{}")),
                    ..error(503)
                }))
            },
            1,
        ),
        ("Http, {}", not_found, 1),
        ("Http, { ok: [404] }", not_found, 0),
        ("Broken, { type: 'go' }", |_| None, 1),
    ];
    for (arguments, respond, letters) in cases {
        let script = format!(
            "export const Broken = act(class {{ go() {{ throw new Error('no') }} }});
             export const Main = act(async () => {{ send({arguments}); await receive() }})"
        );
        let mut world = World::new(2, &script, respond);
        assert_eq!(world.at(9).dead_letters(), letters, "{arguments}");
        assert_eq!(world.result(), "waiting");
    }
}
