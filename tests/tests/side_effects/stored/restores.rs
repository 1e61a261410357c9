//! The keys of requests that a run makes after a restore has discarded a part of its past.

use crate::side_effects::case::{Case, json};

#[test]
fn a_resent_message_keeps_its_keys_and_a_new_one_does_not() {
    for definition in [
        "class { pay() { return ask('pay') } }",
        "async () => { for (;;) { await receive(); await sleep(10); await ask('pay') } }",
        "class { pay() { return remote(Wallet, 1).pay() } }",
        "class { pay() { spawn(Child) } }",
    ] {
        let top = "export const Wallet = act(class { pay() { return ask('pay') } }); const Child = act(async () => ask('pay'));";
        let mut case = Case::with(top, definition, "");
        let backup = case.sandbox.back_up().unwrap();
        let send = |case: &mut Case, key| {
            case.sandbox
                .send_once(&case.root, json(r#"{"type":"pay"}"#), key)
                .unwrap();
            case.pass(20).requests()
        };
        send(&mut case, "tuesday");
        case.sandbox.restore(&backup).unwrap();
        send(&mut case, "wednesday");
        assert_eq!(
            send(&mut case, "tuesday"),
            "pay:A pay:B pay:A",
            "{definition}"
        );
    }
}

#[test]
fn a_workflow_keeps_its_keys_whatever_it_waits_for_or_skips() {
    let mut case = Case::start(
        "const { items } = await receive(); for (const item of items) await ask(item)",
        "",
    );
    let backup = case.sandbox.back_up().unwrap();
    case.send(r#"{"items":["ann","bob","eve"]}"#);
    case.sandbox.restore(&backup).unwrap();
    case.send(r#"{"items":["eve","bob"]}"#);
    assert_eq!(case.requests(), "ann:A bob:B eve:C eve:C bob:B");
}

#[test]
fn a_request_keeps_its_key_if_its_id_is_generated_again() {
    let mut case = crate::side_effects::stored::steps::start(
        "await receive(); const ids = [await step('id', () => crypto.randomUUID()), crypto.randomUUID()];
         for (const at of (await receive()).order) await ask({ method: 'pay', id: ids[at] })",
        "",
    );
    let backup = case.sandbox.back_up().unwrap();
    case.send("1").send(r#"{"order":[0,1]}"#);
    case.sandbox.restore(&backup).unwrap();
    case.send("1").send(r#"{"order":[1,0]}"#);
    assert_eq!(case.requests(), "pay:A pay:B pay:B pay:A");
}
