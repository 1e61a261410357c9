//! Tests that the request of a step with `idempotent: false` is not sent again once it may have arrived.

use super::*;

const TO_SERVICE: &str = "service('Mail').send()";
const TO_HTTP: &str = "fetch('https://mail.example/send', { method: 'POST' })";

fn start(script: &str, respond: Respond) -> World {
    let imports = "import { service, step, workflow } from 'troupe';";
    World::new(&format!("{imports}\n{script}"), respond)
}

fn sending(request: &str, is_idempotent: bool, respond: Respond) -> World {
    let step = format!(
        "step('send', async () => {{ await {request}; return 1; }}, {{ idempotent: {is_idempotent} }})"
    );
    let script = format!(
        "export const Main = workflow(class {{ async run() {{ return await {step}; }} }});"
    );
    start(&script, respond)
}

#[track_caller]
fn assert_in_doubt(world: &mut World) {
    world.at(3_600_000);
    assert_eq!(world.requests().len(), 1);
    let result = world.result();
    let expected = r#"E0362: step "send" may or may not have performed"#;
    assert!(result.starts_with(expected), "{result}");
}

#[test]
fn a_new_leader_repeats_only_idempotent_requests() {
    for request in [TO_SERVICE, TO_HTTP] {
        assert_eq!(
            sending(request, true, |_| None)
                .fail_over()
                .requests()
                .len(),
            2
        );
        assert_in_doubt(&mut sending(request, false, |_| None).fail_over());
    }
}

#[test]
fn the_error_is_permanent() {
    for request in [TO_SERVICE, TO_HTTP] {
        let mut repeat = sending(request, false, |_| None).requests()[0].clone();
        assert_eq!(repeat.repeat_error(0), None);
        repeat.may_repeat = true;
        let error = repeat.repeat_error(0).unwrap();
        assert_eq!(
            (error.code.as_str(), error.passing),
            ("E-outcome-unknown", false)
        );
    }
}

#[test]
fn a_lost_host_or_a_silent_service_leaves_the_outcome_unknown() {
    assert_in_doubt(&mut sending(TO_SERVICE, false, |_| Some(working(2_000))));
    assert_in_doubt(&mut sending(TO_SERVICE, false, |_| None));
}

#[test]
fn a_request_that_was_turned_away_is_sent_again() {
    let mut world = sending(TO_SERVICE, false, |_| Some(RequestEvent::Error(error(429))));
    world.sandbox.services_mut().respond = |_| Some(answer("1"));
    assert_eq!(world.fail_over().at(60_000).result(), "1");
}

#[test]
fn a_failover_does_not_affect_requests_that_were_only_queued() {
    let script = "export const Main = workflow(class { async run() {
      const send = n => step(`send ${n}`, () => service('Mail').send(n), { idempotent: false });
      await Promise.all(Array.from({ length: 20 }, (_, n) => send(n)));
    } });";
    let world = start(script, |_| None);
    assert_eq!(world.requests().len(), 16);
    let world = world.fail_over();
    let keys: std::collections::BTreeSet<_> = world.requests().iter().map(|it| it.key).collect();
    assert_eq!((world.requests().len(), keys.len()), (20, 20));
}

#[test]
fn a_timeout_leaves_only_the_requests_in_doubt_that_have_left() {
    let script = "export const Main = workflow(async () => {
      for (let n = 0; n < 16; n++) step(`slow ${n}`, () => service('Mail').send(n));
      return step('send', () => service('Mail', { timeout: 500 }).send(), { idempotent: false });
    });";
    let mut world = start(script, |_| None);
    assert_eq!(world.at(10_000).requests().len(), 16);
    world.sandbox.services_mut().respond = |_| Some(answer("1"));
    assert_eq!(world.at(600_000).result(), "1");

    let mut world = sending("service('Mail', { timeout: 500 }).send()", false, |_| None);
    assert!(world.at(10_000).result().starts_with("E0362"));
}
