//! The errors that suspend a run of edition 2, and those that do not.

use crate::side_effects::case::Case;
use crate::side_effects::stored::steps::{TOP, check};

#[test]
fn an_uncaught_engine_error_suspends_before_any_cleanup() {
    for body in [
        "await saga(async () => { (await pay()).a.b; await ask('ship') })",
        "await thrice(async () => { (await ask('pay')).a.b }); await ask('ship')",
        "await step('pay', async () => (await ask('pay')).a.b, { retry }); await ask('ship')",
        "try { (await ask('pay')).a.b } finally { await ask('ship') }",
        "try { (await ask('pay')).a.b } catch (error) { throw error } await ask('ship')",
        "await ask('pay').then(r => r.a.b).finally(() => ask('ship'))",
        "await saga(async () => { await step('pay', () => ask('pay'), { undo: r => ask(r.a.b ?? 'ship') }); throw 1 })",
    ] {
        let mut case = check(body, "", "pay:A");
        assert!(case.is_suspended(), "{body}");
        assert_eq!(
            case.edit(".a.b", ".a?.b").pass(50).requests(),
            "pay:A ship:B",
            "{body}"
        );
    }
}

#[test]
fn a_caught_error_and_a_throw_do_not_suspend() {
    for body in [
        "try { JSON.parse('{') } catch { await ask('next') }",
        "try { await step('parse', () => JSON.parse('{'), { retry }) } catch { await ask('next') }",
        "let n = 0; await step('get', () => n++ ? ask('next') : new Response('<html>').json(), { retry })",
        "await (async () => null.a)().catch(() => ask('next'))",
        "await Promise.allSettled([(async () => null.a)(), ask('next')])",
        "await saga(async undo => { undo(() => ask('next')); throw new TypeError('mine') })",
    ] {
        assert!(!check(body, "", "next:A").is_suspended(), "{body}");
    }
}

#[test]
fn a_run_that_a_limit_has_suspended_can_be_cancelled() {
    let mut case = check(
        "const deep = () => deep(); await saga(async () => { await pay(); deep() })",
        "",
        "pay:A",
    );
    assert!(case.is_suspended());
    assert_eq!(case.cancel().pass(50).requests(), "pay:A refund200:B");
}

#[test]
fn a_handler_suspends_only_after_its_first_turn() {
    let mut case = Case::with(
        TOP,
        "class { async buy(m) { m.item.id; (await ask('pay')).a.b } }",
        "",
    );
    assert!(!case.send(r#"{"type":"buy"}"#).is_suspended());
    assert!(case.send(r#"{"type":"buy","item":{}}"#).is_suspended());
}

#[test]
fn a_suspension_does_not_count_against_the_timeout_of_a_step() {
    let mut case = check(
        "await step('order', async () => { (await ask('pay')).a.b; await call(Bank, 'ship') }, { timeout: 200 }); await ask('mail')",
        "+l",
        "pay:A",
    );
    assert_eq!(
        case.pass(1000).edit(".a.b", ".a?.b").pass(150).requests(),
        "pay:A ship:B mail:C"
    );
}
