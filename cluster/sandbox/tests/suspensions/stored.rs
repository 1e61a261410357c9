//! Tests the suspended runs of stored async workers, and recorded semantics versions.

use stored_programs::Sources;

use super::*;

const SAGA: &str = "async () => saga(async undo => {
    undo(() => call(Bank, 'refund'));
    await call(Bank, 'charge');
    const total = BUG;
    await call(Bank, 'ship');
    return total;
})";

fn stored(source: &str, bug: &str) -> Arc<Program> {
    let sources = Sources::script("w.js", &source.replace("BUG", bug));
    Arc::new(
        sources
            .for_semantics(Semantics::new(5))
            .program("suspensions"),
    )
}

fn start(worker: &str) -> Case {
    let source = format!("'use edition 2'; export const W = act({worker});");
    Case::under(vm::semantics::LATEST, source, stored)
}

#[test]
fn a_received_message_is_kept_beyond_the_idle_time_and_delivered_again() {
    let mut case = start(
        "async () => { await receive(); const n = BUG; await call(Bank, 'ship'); return n; }, { idle: '1s' }",
    );
    case.send(1, "1");
    assert_input_is_kept(case, "ship");
}

#[test]
fn a_cancel_undoes_the_steps_and_a_kill_or_restart_reports_them() {
    check_stops(|| start(SAGA));
}

#[test]
fn a_ported_script_resumes_a_run_with_an_undo() {
    let mut case = start(
        "async () => saga(async () => {
            await step('charge', () => call(Bank, 'charge'), { undo: () => call(Bank, 'refund') });
            const total = BUG;
            await call(Bank, 'ship');
            return total;
        })",
    );
    assert_eq!(case.status(), DisplayStatus::Suspended);
    let ported = compile(&format!("export const W = {};", super::SAGA), FIX);
    let plan = case.deploy(&ported);
    let checked = case.sandbox.check_migration(&case.view(), &ported, &plan);
    let checked = checked.unwrap().unwrap();
    assert!(checked.outcome.is_ok(), "{:?}", checked.outcome.err());
    assert!(
        case.sandbox
            .apply_migration(&case.view(), &plan, &checked)
            .unwrap()
    );
    case.sandbox.resume(&case.at, None).unwrap();
    assert_eq!(case.ledger(), "charge ship");
    assert_eq!(case.result(), "0");
    assert_eq!(case.view().program.0, ported.hash().0);
}

#[test]
fn a_restart_on_the_ported_script_keeps_the_named_state_of_a_daemon() {
    let mut case = start(
        "async () => {
            const totals = state({ cents: 0 }, { as: 'totals' });
            for (;;) totals.cents += (await receive()).args[0];
        }, { daemon: true }",
    );
    case.send(1, r#"{ "type": "add", "args": [5] }"#);
    let ported = "import { state } from 'troupe';
        export const W = actor(class {
            #totals = state({ cents: 0 }, { as: 'totals' });
            async add(cents) { await call('Bank', this.#totals.cents += cents); }
        });";
    case.deploy(&compile(ported, FIX));
    case.sandbox.restart(&case.at).unwrap();
    case.send(2, r#"{ "type": "add", "args": [2] }"#);
    assert_eq!(case.ledger(), "7");
}

#[test]
fn a_class_continues_its_handler_and_then_its_mailbox() {
    let mut case = start(
        "class { async pay(n) { await call(Bank, n); const more = BUG; await call(Bank, n * 10 + more); } }",
    );
    case.send(1, r#"{ "type": "pay", "args": [1] }"#);
    case.send(2, r#"{ "type": "pay", "args": [2] }"#);
    case.fix();
    assert_eq!(case.ledger(), "1 10 2 20");
}

#[test]
fn a_turn_without_effects_is_replayed_under_its_own_semantics() {
    let source = "export const W = act(() => withState(() => 0, state => whileLoop(() => waitFor(m => true, m =>
        modifyState(state, () => { try { return 'a'.includes(/a/); } catch (error) { return error.message; } })))));";
    let states = [2, 3, 4, 5].map(|semantics| {
        let mut case = Case::under(Semantics::new(semantics), source.to_owned(), stored);
        case.send(1, "1");
        assert_eq!(
            *case.history()[1].1.details.semantics.end(),
            Semantics::new(semantics)
        );
        case.verify();
        query::open_states(&stored(source, BUG), &case.view()).unwrap()
    });
    assert_ne!(
        states[1], states[3],
        "the versions word this error differently"
    );
}

#[test]
fn an_edition_needs_semantics_5() {
    let mut sandbox = Sandbox::empty(
        Settings {
            semantics: Semantics::new(4),
            ..Settings::default()
        },
        Bank::default(),
    )
    .unwrap();
    let deployed = sandbox.deploy(
        &stored("'use edition 2'; export const W = act(async () => 1);", FIX),
        &["W"],
    );
    assert!(
        matches!(deployed, Err(SandboxError::Refused(refusal)) if refusal.code == "E-semantics")
    );
}
