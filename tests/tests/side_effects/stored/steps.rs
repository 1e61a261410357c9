//! Steps, undos and cancellation in edition 2. The notation is that of `keys`.

use cluster::record::InstanceStatus;

use crate::side_effects::case::Case;

pub(crate) const TOP: &str = "'use edition 2'; const retry = { attempts: 3, backoff: 20 }, \
    pay = options => step('pay', () => ask('pay', { timeout: 500 }), { undo: r => ask(`refund${r?.status ?? ''}`), ...options }); \
    export const Stock = act(class { taken = 0; async take(ms) { this.taken++; await sleep(ms); return this.taken } \
      async buy() { await ask('child'); await ask('ship') } \
      async book() { await saga(async () => { await pay(); await sleep('1d') }) } }); \
    const Child = act(async () => { await ask('child'); await ask('ship') });";

pub(crate) fn start(body: &str, reactions: &str) -> Case {
    Case::with(TOP, &format!("async self => {{ {body} }}"), reactions)
}

#[track_caller]
pub(crate) fn check(body: &str, reactions: &str, expected: &str) -> Case {
    let mut case = start(body, reactions);
    assert_eq!(
        case.pass(700).requests(),
        expected,
        "{:?}",
        case.view().error
    );
    case
}

#[test]
fn a_step_keeps_its_keys_until_its_own_undo_succeeds() {
    let body = |options| {
        format!(
            "await thrice(() => saga(async () => {{ await step('mail', () => ask('mail')); await pay({options}); failOnce() }}))"
        )
    };
    for options in ["", "{ key: 7 }"] {
        check(&body(options), "", "mail:A pay:B refund200:C pay:D");
        let failed = check(&body(options), "++d", "mail:A pay:B refund200:C");
        assert!(failed.unresolved()[0].starts_with("undo failed"));
    }
    check(
        "await thrice(() => saga(async () => {
           await step('pay', () => ask('pay', { key: 1 }), { undo: () => ask('refund', { key: 2 }) }); throw 1 }))",
        "",
        "pay:A refund:B pay:C refund:D pay:E refund:F",
    );
}

#[test]
fn an_undo_whose_request_gets_an_error_status_is_retried() {
    for options in ["", ", timeout: 500"] {
        let body = format!(
            "await saga(async () => {{ await pay({{ undo: () => post('refund'), retry{options} }}); throw 1 }})"
        );
        let case = check(&body, "+uu", "pay:A refund:B refund:B refund:B");
        assert_eq!(case.unresolved(), [""; 0]);
        let case = check(&body, "+uuuu", "pay:A refund:B refund:B refund:B");
        assert!(case.unresolved()[0].starts_with("undo failed"));
    }
}

#[test]
fn a_step_counts_its_own_attempts() {
    let case = check(
        "await step('pay', () => call(Bank, 'pay'), { retry })",
        "bbbb",
        "pay:A pay:A pay:A",
    );
    assert_eq!(case.view().status, InstanceStatus::Failed);
    check(
        "await step('pay', () => call(Bank, 'pay'), { retry, timeout: 50 })",
        "-",
        "pay:A pay:A",
    );
    check(
        "let n = 0; await step('pay', () => ask(`pay${n++}`), { retry })",
        "-",
        "pay0:A pay0:A",
    );
}

#[test]
fn every_try_of_a_step_draws_the_same_random_values() {
    check(
        "const seen = new Set();
         for (const _ of [1, 2]) await step('id', () => { seen.add(uuid() + crypto.randomUUID()); failOnce() }, { retry });
         await ask(`ids${seen.size}`)",
        "",
        "ids2:A",
    );
    let mut case = start("await thrice(() => ask(`pay ${uuid()}`))", "-");
    assert!(case.pass(200).is_suspended());
}

#[test]
fn an_attempt_does_not_repeat_completed_work() {
    check(
        "let runs = 0;
         await thrice(async () => {
           await step('count', () => { runs++; return remote(Stock, 1).take(0) });
           await remote(Stock, 1).take(0);
           remote(Stock, 1, { wait: false }).take(0);
           await step('child', () => spawn(Child, {}, { result: true }));
           failOnce() });
         await ask(`runs${runs},taken${await remote(Stock, 1).take(0)}`)",
        "",
        "child:A ship:B runs1,taken4:C",
    );
    check(
        "await thrice(async () => { let r; await step('pay', async () => { r = await ask('pay') }); failOnce(); await ask(`got${r.status}`) })",
        "",
        "pay:A pay:A got200:B",
    );
}

#[test]
fn a_retry_notices_changed_inputs_and_results() {
    check(
        "const queue = ['a', 'b']; await thrice(async () => { for (; queue.length; queue.shift()) await step('pay', () => ask(queue[0])) })",
        "+-",
        "a:A b:B b:B",
    );
    check(
        "await thrice(async () => { const o = await step('load', () => ({ n: 1 })); o.n++; await step('pay', () => ask(`pay${o.n}`)) })",
        "-",
        "pay2:A pay2:A",
    );
    check(
        "const o = { n: 0 }; await thrice(async () => { await step('pay', () => (o.n++, ask('pay'))); o.seen = true; failOnce() }); await ask(`n${o.n}`)",
        "",
        "pay:A n1:B",
    );
    check(
        "const t = Date.now(); await step('pay', async () => { const id = Date.now() - t; await ask(`pay${id}`); await ask(`ship${id}`) }, { retry })",
        "+-",
        "pay0:A ship0:B pay0:A ship0:B",
    );
}

#[test]
fn a_compensation_in_a_catch_block_is_reported() {
    let body = "await thrice(async () => { await ask('pay'); try { failOnce() } catch (error) { await ask('refund'); throw error } })";
    assert!(check(body, "", "pay:A refund:B pay:A").unresolved()[0].starts_with("ambiguous"));
}

#[test]
fn a_retry_reaches_the_same_handler_or_the_same_keys_of_a_child() {
    check(
        "await ask(`taken${await step('take', () => remote(Stock, 1).take(120), { retry, timeout: 50 })}`)",
        "",
        "taken1:A",
    );
    check(
        "await step('child', () => spawn(Child, {}, { result: true }), { retry })",
        "+-",
        "child:A ship:B child:A ship:B",
    );
}

#[test]
fn an_undo_runs_unless_its_step_was_refused() {
    assert!(
        check("await saga(() => pay())", "d", "pay:A")
            .unresolved()
            .is_empty()
    );
    let unknown = check("await saga(() => pay())", "-", "pay:A refund:B");
    assert_eq!(unknown.unresolved().len(), 1);
}

#[test]
fn an_undo_waits_for_the_reply_to_its_step() {
    for (body, refund) in [
        (
            "await saga(async () => { await pay(); await ask('ship') })",
            "refund200",
        ),
        (
            "await saga(() => pay().then(() => ask('ship')))",
            "refund200",
        ),
        (
            "await saga(async undo => { undo(() => ask('refund')); await call(Bank, 'pay'); await ask('ship') })",
            "refund",
        ),
    ] {
        let mut case = start(body, "l");
        assert_eq!(case.cancel().pass(50).requests(), "pay:A");
        assert_eq!(case.pass(100).requests(), format!("pay:A {refund}:B"));
        assert_eq!(
            (case.view().status, case.unresolved()),
            (InstanceStatus::Killed, Vec::new())
        );
    }
}

#[test]
fn a_retry_after_a_bare_undo_is_suspended_until_it_has_steps() {
    let bare = "undo(() => ask('refund')); await ask('pay'); await ask('mail');";
    let mut case = check(
        &format!("await thrice(() => saga(async undo => {{ {bare} failOnce() }}))"),
        "",
        "pay:A mail:B refund:C",
    );
    assert_eq!(case.view().error.unwrap().code, "E0360");
    case.edit(bare, "await step('pay', () => ask('pay'), { undo: () => ask('refund') }); await step('mail', () => ask('mail'));");
    assert_eq!(case.pass(50).requests(), "pay:A mail:B refund:C pay:D");
}

#[test]
fn cancelling_a_caller_cancels_its_handlers() {
    let mut case = start(
        "await Promise.all([remote(Stock, 1).book(), remote(Stock, 1).book()])",
        "",
    );
    assert_eq!(case.cancel().pass(50).requests(), "pay:A refund200:B");
    assert_eq!(
        (case.view().status, case.unresolved()),
        (InstanceStatus::Killed, Vec::new())
    );
}

#[test]
fn cancelling_a_class_keeps_its_fields_and_its_mailbox() {
    let class = "class { n = 0; async hang() { this.n++; await sleep('9d') } show() { return ask(`n${this.n}`) } }";
    let mut case = Case::with(TOP, class, "");
    case.send(r#"{"type":"hang"}"#).send(r#"{"type":"show"}"#);
    assert_eq!(case.cancel().pass(10).requests(), "n1:A");
}

#[test]
fn headers_that_select_an_account_distinguish_requests() {
    let body = |name| {
        format!(
            "for (const n of [1, 2]) await post('pay', {{ timeout: 50, headers: {{ '{name}': `v${{n}}` }} }}).catch(() => {{}})"
        )
    };
    for (name, second) in [
        ("Stripe-Account", 'B'),
        ("Idempotency-Key", 'B'),
        ("Authorization", 'A'),
    ] {
        check(&body(name), "-", &format!("pay:A pay:{second}"));
    }
}

#[test]
fn keys_survive_a_change_of_edition() {
    let body = "async () => { await thrice(async () => { await ask('pay'); await ask('ship', { key: 1 }); await ask('mail') }) }";
    let mut case = Case::with("'use edition 1';", body, "++-");
    case.edit("edition 1", "edition 2");
    assert_eq!(
        case.pass(200).requests(),
        "pay:A ship:B mail:C pay:A ship:B mail:C"
    );
}

#[test]
fn the_stored_size_of_a_loop_is_bounded() {
    let mut case = start(
        "for (let n = 0; ; n++) { await saga(() => step('pay', () => ask(`pay${n}`), { retry, undo() {} })); await sleep(10) }",
        "",
    );
    let mut peak = || {
        (0..130)
            .map(|_| case.pass(10).view().snapshot.unwrap().len())
            .max()
            .unwrap()
    };
    let [early, _, late] = [peak(), peak(), peak()];
    assert!(late <= early + early / 20, "{early} {late}");
}

#[test]
fn the_next_run_renews_only_the_keys_that_were_undone() {
    let mut case = check(
        "await saga(async () => { await ask('mail', { key: 1 }); await pay({ key: 1 }); throw 1 })",
        "",
        "mail:A pay:B refund200:C",
    );
    case.sandbox.restart(&case.root).unwrap();
    assert_eq!(
        case.requests(),
        "mail:A pay:B refund200:C mail:A pay:D refund200:E"
    );
}

#[test]
fn a_step_that_will_retry_keeps_its_key_from_an_equal_one() {
    let step = "step('pay', () => ask('pay'), { retry })";
    let case = check(
        &format!("await Promise.all([{step}, sleep(60).then(() => {step})])"),
        "-",
        "pay:A pay:B pay:A",
    );
    assert_eq!(case.unresolved(), [""; 0]);
}

#[test]
fn a_callee_that_fails_after_an_effect_is_reported() {
    for work in [
        "remote(Stock, 1).buy()",
        "spawn(Child, 1, { result: true })",
    ] {
        let body =
            format!("await saga(() => step('buy', () => {work}, {{ undo: () => ask('refund') }}))");
        assert!(check(&body, "+d", "child:A ship:B").unresolved()[0].starts_with("not undone"));
        assert!(check(&body, "d", "child:A").unresolved().is_empty());
    }
}

#[test]
fn a_retry_that_resumes_a_loop_of_equal_steps_is_reported() {
    let body = |start| {
        format!(
            "let n = 0; await thrice(async () => {{ for ({start}; n < 2; n++) await step('pay', () => ask('pay')) }})"
        )
    };
    assert!(check(&body(""), "+d", "pay:A pay:B").unresolved()[0].contains("several equal"));
    assert!(
        check(&body("n = 0"), "+d", "pay:A pay:B pay:B")
            .unresolved()
            .is_empty()
    );
}

#[test]
fn a_refunded_request_from_outside_its_step_is_not_replayed() {
    let body = "await thrice(() => saga(async () => {
      const paid = ask('pay'); await step('pay', () => paid, { undo: () => ask('refund') }); failOnce() }))";
    assert!(check(body, "", "pay:A refund:B").is_suspended());
}
