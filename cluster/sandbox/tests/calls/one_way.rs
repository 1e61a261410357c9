//! Tests that the answer to a `send` is discarded, but not its failure.

use super::*;

fn start(script: &str, respond: Respond) -> World {
    let imports = "import { actor, remote, send, service, sleep, workflow } from 'troupe';";
    World::new(&format!("{imports}\n{script}"), respond)
}

#[test]
fn an_answer_calls_no_method() {
    let tree = "export const Tree = act(() => waitFor(m => true, m => reply(m, { type: 'add' })));";
    for send in [
        "service('Audit', { wait: false }).add()",
        "send('Http', { url: 'http://localhost' })",
        "remote(Echo, 'a', { wait: false }).add()",
        "send('Echo', { type: 'add' })",
        "send('Tree', {})",
    ] {
        let script = format!(
            "import {{ actor, remote, send, service, sleep, workflow }} from 'troupe';
             export const Echo = actor(class {{ add() {{ return {{ type: 'add' }} }} }});
             export const Sum = actor(class {{ n = 0; go() {{ {send} }} add() {{ return this.n++ }} }});
             export const Main = workflow(async () => {{ await remote(Sum, 1).go(); await sleep(9); return remote(Sum, 1).add() }});"
        );
        let programs = vec![compile(tree), compile(&script)];
        let mut world = World::with(vm::semantics::LATEST, programs, |_| {
            Some(answer(r#"{"type":"add"}"#))
        });
        assert_eq!(world.at(9).result(), "0", "{send}");
        assert_eq!(world.dead_letters(), 0, "{send}");
    }
}

#[test]
fn an_answer_starts_no_run_after_a_failover() {
    let script = "export const Main = workflow(async () => { send('Mail', {}) })";
    let mut world = start(script, |_| None).fail_over();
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
        ("'Mail', {}", |_| Some(RequestEvent::Error(error(400))), 1),
        (
            "'Http', {}",
            |_| {
                Some(RequestEvent::Error(ServiceError {
                    answer: Some(body("{}")),
                    ..error(503)
                }))
            },
            1,
        ),
        ("'Http', {}", not_found, 1),
        ("'Http', { ok: [404] }", not_found, 0),
        ("'Broken', { type: 'go' }", |_| None, 1),
    ];
    for (arguments, respond, letters) in cases {
        let script = format!(
            "export const Broken = actor(class {{ go() {{ throw new Error('no') }} }});
             export const Main = workflow(async () => {{ send({arguments}); await sleep('1h') }})"
        );
        let mut world = start(&script, respond);
        assert_eq!(world.at(9).dead_letters(), letters, "{arguments}");
        assert_eq!(world.result(), "waiting");
    }
}
