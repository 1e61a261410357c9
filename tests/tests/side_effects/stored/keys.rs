//! The idempotency keys of async and class workers.
//!
//! A test gives the service's reactions to successive requests, and expects the requests as `name:key`. Keys are
//! lettered in the order of their first use.

use cluster::engine::script;

use crate::side_effects::case::{Case, RETRY_AFTER_MS};

/// The report for a request that the service may still perform after its undo.
const OVERTAKEN: &str = "outcome unknown at s.js:1: the call to Bank timed out";

/// Runs the body of a function for a second, and checks its requests.
#[track_caller]
fn check(body: &str, reactions: &str, expected: &str) -> Case {
    let mut case = Case::start(body, reactions);
    assert_eq!(
        case.pass(1000).requests(),
        expected,
        "{:?}",
        case.view().error
    );
    case
}

#[test]
fn a_retry_loop_keeps_its_key_until_the_outcome_is_known() {
    let body = "for (let n = 0; n < 2;) try { await ask('pay', { retry: { attempts: 1 } }); n++ } catch {}";
    let case = check(body, "--", "pay:A pay:A pay:A pay:B");
    let notes = case.notes();
    let inherited = notes
        .iter()
        .filter(|note| note.contains("outcome is unknown"));
    assert_eq!(inherited.count(), 2, "{notes:?}");
    check(body, "bl", "pay:A pay:A pay:A pay:B");
    check(body, "-d", "pay:A pay:A pay:B pay:C");
}

#[test]
fn polling_and_concurrent_equal_requests_get_new_keys() {
    check(
        "for (let n = 0; n < 3; n++) await ask('poll')",
        "",
        "poll:A poll:B poll:C",
    );
    check(
        "await Promise.all([ask('pay'), ask('pay')]); send(Bank, 'pay')",
        "",
        "pay:A pay:B pay:C",
    );
}

#[test]
fn only_an_equal_request_to_the_same_service_inherits_a_key() {
    let body = "await ask('pay', { otherwise: 0 }); await ask('other'); await call(Mail, 'pay'); await ask('pay')";
    check(body, "-", "pay:A other:B pay:C pay:A");
}

#[test]
fn a_request_that_loses_a_race_is_in_doubt_unless_it_is_read() {
    for request in ["call(Bank, 'pay')", "post('pay')"] {
        let race = format!("const first = {request}; await Promise.race([first, sleep(10)]);");
        check(
            &format!("{race} await {request}; await {request}"),
            "l",
            "pay:A pay:A pay:B",
        );
        check(
            &format!("{race} await sleep(200); await {request}"),
            "l",
            "pay:A pay:A",
        );
        check(
            &format!("{race} await first; await {request}"),
            "l",
            "pay:A pay:B",
        );
        check(
            &format!("{race} await sleep(200); await first; await {request}"),
            "l",
            "pay:A pay:B",
        );
    }
}

#[test]
fn the_timeout_of_a_superseded_call_does_not_revive_its_key() {
    let body = "await Promise.race([ask('pay'), sleep(10)]); await ask('pay'); await sleep(200); await ask('pay')";
    check(body, "-", "pay:A pay:A pay:B");
}

#[test]
fn a_loop_around_promise_all_keeps_the_key_of_the_abandoned_call() {
    let body = |pause_ms| {
        format!(
            "for (;;) try {{ return await Promise.all([call(Bank, 'pay'), call(Hotel, 'book')]) }}
             catch {{ await sleep({pause_ms}) }}"
        )
    };
    for pause_ms in [10, 200] {
        check(&body(pause_ms), "ld", "pay:A book:B pay:A book:C");
    }
}

#[test]
fn an_attempt_repeats_steps_that_succeeded_with_their_keys() {
    let steps = "await ask('pay'); await ask('pay'); send(Bank, 'mail');";
    check(
        &format!("await thrice(async () => {{ {steps} failOnce() }}); await ask('pay')"),
        "",
        "pay:A pay:B mail:C pay:A pay:B mail:C pay:D",
    );
    check(
        "await thrice(async () => { await thrice(() => ask('pay')); failOnce() })",
        "-",
        "pay:A pay:A pay:A",
    );
}

#[test]
fn an_attempt_stops_the_rest_of_a_failed_try() {
    let body = "await thrice(() => Promise.all([
        (async () => { await sleep(100); await ask('pay') })(),
        (async () => failOnce())()]))";
    check(body, "", "pay:A");
}

#[test]
fn a_retried_saga_gives_undone_steps_new_keys() {
    let first = "await thrice(() => saga(async undo => { undo(() => ask('refund')); await ask('pay'); failOnce() }))";
    let case = check(first, "-", "pay:A refund:B pay:C refund:D pay:E");
    assert_eq!(case.unresolved(), [OVERTAKEN]);
    let after = "await thrice(() => saga(async undo => { await ask('pay'); undo(() => ask('refund')); failOnce() }))";
    check(after, "", "pay:A refund:B pay:C");
    check(after, "-", "pay:A pay:A refund:B pay:C");
}

#[test]
fn a_step_in_doubt_that_was_not_undone_keeps_its_key_and_is_reported() {
    for steps in [
        "await ask('one'); undo(() => ask('undo')); await ask('two'); undo(() => ask('never'))",
        "undo(() => ask('undo')); await ask('one'); await ask('two')",
        "undo(() => call(Hotel, 'undo')); await call(Hotel, 'one'); await ask('two')",
        "await post('one'); undo(() => post('undo')); await post('two', { timeout: 50 })",
        "await Promise.all([ask('one').then(() => undo(() => ask('undo'))), ask('two').then(() => undo(Date.now))])",
    ] {
        let saga = format!("saga(async undo => {{ {steps} }})");
        let case = check(
            &format!("await thrice(() => {saga})"),
            "+-",
            "one:A two:B undo:C one:D two:B",
        );
        assert_eq!(case.unresolved(), [""; 0], "the retry has resolved it");
        let unresolved = check(&format!("await {saga}"), "+-", "one:A two:B undo:C").unresolved();
        assert!(
            matches!(&unresolved[..], [line] if line.starts_with("outcome unknown") && line.ends_with("timed out")),
            "{steps}: {unresolved:?}"
        );
    }
}

#[test]
fn an_undo_covers_a_step_in_doubt_wherever_it_is_registered() {
    for steps in [
        "await call(Hotel, 'one'); undo(() => ask('undo')); await ask('two')",
        "await call(Hotel, 'one'); try { await ask('two') } finally { undo(() => ask('undo')) }",
    ] {
        let body = format!("await thrice(() => saga(async undo => {{ {steps} }}))");
        let case = check(&body, "+-", "one:A two:B undo:C one:D two:E");
        assert_eq!(case.unresolved(), [OVERTAKEN]);
    }
}

#[test]
fn an_http_read_is_not_a_step_that_needs_an_undo() {
    let body = "await thrice(() => saga(async undo => {
        await fetch('https://a.example/'); undo(() => post('refund')); await post('pay', { timeout: 50 }) }))";
    check(body, "+-", "GET:A pay:B refund:C GET:D pay:E");
}

#[test]
fn a_reply_that_was_never_read_is_undone_or_reported() {
    let steps = "await Promise.race([call(Bank, 'pay'), sleep(10)]); await sleep(200); failOnce()";
    let undone =
        format!("await thrice(() => saga(async undo => {{ undo(() => ask('refund')); {steps} }}))");
    check(&undone, "l", "pay:A refund:B pay:C");
    let case = check(
        &format!("await saga(async () => {{ {steps} }})"),
        "l",
        "pay:A",
    );
    assert_eq!(
        case.unresolved(),
        ["outcome unknown at s.js:2: the call to Bank lost a race, and its reply was not read"]
    );
}

#[test]
fn a_step_that_an_attempt_repeats_inside_a_saga_is_undone_once() {
    let saga = |steps| {
        format!("await saga(async undo => {{ await thrice(async () => {{ {steps}; throw 1 }}) }})")
    };
    let expected = "pay:A pay:A pay:A refund:B refund:B refund:B";
    check(
        &saga("undo(() => ask('refund')); await ask('pay')"),
        "-",
        expected,
    );
    check(
        &saga("await ask('pay'); undo(() => ask('refund'))"),
        "",
        expected,
    );
    let case = check(
        &saga("await ask('pay'); undo(() => ask('refund'))"),
        "+--",
        "pay:A pay:A pay:A refund:B",
    );
    assert_eq!(case.unresolved(), [""; 0]);
}

#[test]
fn equal_steps_are_each_undone() {
    let body = "await saga(async undo => { for (const _ of [1, 2]) { await ask('pay'); undo(() => ask('refund')) } throw 1 })";
    check(body, "", "pay:A pay:B refund:C refund:D");
}

#[test]
fn a_failed_undo_stops_the_attempt() {
    let body = "await thrice(() => saga(async undo => { undo(() => ask('refund')); await ask('pay'); throw 1 }))";
    let unresolved = check(body, "+d", "pay:A refund:B").unresolved();
    assert_eq!(unresolved, ["undo failed at s.js:2: [E0330] no"]);
}

#[test]
fn an_explicit_key_decides_alone() {
    let body = "await ask('pay', { key: 1, otherwise: 0 }); await ask('pay', { key: 2 }); await ask('other', { key: 1 });
        await ask('pay'); await post('pay', { key: 2 })";
    check(body, "-", "pay:A pay:B other:A pay:C pay:B");
}

#[test]
fn a_doubt_ends_with_its_handler() {
    let class = "class {
      once() { return ask('pay', { otherwise: 0 }); }
      async twice() { await this.once(); await this.once(); }
      background() { this.twice(); }
    }, { concurrent: ['twice'] }";
    for (handlers, expected) in [
        (["once", "once"], "pay:A pay:B"),
        (["twice", "once"], "pay:A pay:B pay:A"),
        (["background", "once"], "pay:A pay:B pay:A"),
    ] {
        let mut case = Case::of(class, "---");
        for handler in handlers {
            case.send(&format!(r#"{{"type":"{handler}"}}"#));
        }
        assert_eq!(case.pass(300).requests(), expected);
        let run = script::run(&case.program, &case.view().snapshot.unwrap()).unwrap();
        assert!(format!("{run:?}").contains("table: None"), "{run:?}");
    }
}

#[test]
fn a_doubt_of_a_daemon_ends_with_its_next_message() {
    let daemon = |steps| {
        format!("async () => {{ for (;;) {{ await receive(); {steps} }} }}, {{ daemon: true }}")
    };
    let mut case = Case::of(
        &daemon("for (const _ of [1, 2]) await ask('pay', { otherwise: 0 })"),
        "--",
    );
    assert_eq!(
        case.send("1").send("2").pass(300).requests(),
        "pay:A pay:A pay:B pay:C"
    );
    let mut case = Case::of(
        &daemon("await sleep(100); await Promise.race([ask('pay'), sleep(10)])"),
        "-",
    );
    assert_eq!(case.send("1").send("2").pass(300).requests(), "pay:A pay:B");
}

#[test]
fn retry_repeats_one_key_until_unless_forbids_it() {
    let body =
        |unless| format!("await ask('pay', {{ retry: {{ attempts: 4, backoff: 20{unless} }} }})");
    check(&body(""), "-b", "pay:A pay:A pay:A");
    check(&body(""), "bd", "pay:A pay:A");
    check(
        &body(", unless: () => false"),
        "d-bd",
        "pay:A pay:A pay:A pay:A",
    );
    check(
        &body(", unless: error => error.status === 503"),
        "db",
        "pay:A pay:A",
    );
    check(
        &body(", unless: error => error.code === 'E0317'"),
        "-",
        "pay:A",
    );
}

#[test]
fn retry_waits_for_retry_after() {
    for unless in ["", ", unless: () => false"] {
        let body =
            format!("await ask('pay', {{ timeout: 500, retry: {{ backoff: 20{unless} }} }})");
        let case = check(&body, "r", "pay:A pay:A");
        assert!(case.sandbox.services().requests[1].1 >= RETRY_AFTER_MS);
    }
}

#[test]
fn a_late_reply_ends_a_retried_call_but_not_a_later_one() {
    check(
        "await ask('pay', { retry: { backoff: 300 } }); await ask('next')",
        "l",
        "pay:A next:B",
    );
    let body = "await ask('pay', { otherwise: 0 }); await ask('other', { timeout: 500 }); await ask('never')";
    check(body, "l-", "pay:A other:B");
}

#[test]
fn progress_does_not_end_a_call() {
    let body =
        "await call(Bank, 'pay', { progress: part => send(Mail, `${part}`) }); await ask('pay')";
    check(body, "p", "pay:A 0.5:B pay:C");
}

#[test]
fn a_fetch_loop_keeps_its_key_after_a_503_and_a_failover() {
    let mut case = Case::start(
        "while (!(await post('pay')).ok) await sleep(100); await post('pay')",
        "b-",
    );
    case.pass(200);
    case.sandbox = case.sandbox.fail_over().unwrap();
    assert_eq!(case.pass(500).requests(), "pay:A pay:A pay:A pay:B");
}

#[test]
fn an_aborted_fetch_is_in_doubt() {
    let body = "await post('pay', { signal: AbortSignal.timeout(10) }).catch(() => {}); await post('pay'); await post('pay')";
    check(body, "l", "pay:A pay:A pay:B");
}

#[test]
fn a_reply_whose_turn_traps_is_retried_without_a_new_request() {
    let definition = "async () => {
      const start = Date.now();
      await ask('pay');
      send(Bank, 'receipt');
      if (Date.now() < start + 100) throw new Error('not yet');
    }, { restart: { attempts: 10, backoff: 60 } }";
    assert_eq!(
        Case::of(definition, "").pass(1000).requests(),
        "pay:A receipt:B"
    );
}

#[test]
fn an_exceeded_limit_undoes_the_open_saga() {
    let body =
        "await saga(async undo => { undo(() => ask('refund')); await ask('pay'); await sleep(10);
        for (;;) send(Bank, 'flood') })";
    let case = check(body, "", "pay:A refund:B");
    assert!(case.view().error.unwrap().code.starts_with("E04"));
}

#[test]
fn a_kill_reports_steps_in_doubt_and_undos_that_did_not_run() {
    let body = |end| {
        format!(
            "await saga(async undo => {{ await ask('pay'); undo(() => ask('refund'));
               await call(Mail, 'mail', {{ timeout: 50, otherwise: 0 }}); {end} }})"
        )
    };
    let mut killed = check(&body("await receive()"), "+-", "pay:A mail:B");
    killed.sandbox.stop(&killed.root, false).unwrap();
    for case in [killed, check(&body("kill(self)"), "+-", "pay:A mail:B")] {
        let mut notes = case.notes();
        notes.sort();
        assert_eq!(
            notes,
            [
                "not undone at s.js:2: the run ended before the undo",
                "outcome unknown at s.js:3: the call to Mail timed out"
            ]
        );
    }
}
