//! Tests the migration safety check with edits that it must reject and similar edits that it must accept.

use vm::Semantics;
use vm::migration::{AcceptedRisks, Blocker, Plan};

use super::migration::{TestRun, changed_requests, program, rejection};
use super::migration_steps::fired;

const PACKED: &str = r#"waitFor(m => m === "packed")"#;

/// Builds a sequence with one command per line, starting on line 2.
fn lines(commands: &[&str]) -> String {
    format!("sequence([\n{}])", commands.join(",\n"))
}

fn retried(commands: &[&str]) -> String {
    format!(
        "attempt({}, {{ retry: {{ attempts: 3 }} }})",
        lines(commands)
    )
}

#[test]
fn a_step_that_may_have_been_edited_and_moved_is_rejected() {
    let old = lines(&[r#"send(Bank, { op: "charge" })"#, PACKED]);
    for after in [
        r#"send(Bank, { op: "charge", capture: true })"#,
        r#"call(Bank, { op: "capture" })"#,
        r#"send(Payments, { op: "charge", cents: 1 })"#,
    ] {
        let before = if after.contains("Payments") {
            r#"send(Payments, { op: "authorize" })"#
        } else {
            r#"send(Bank, { op: "authorize" })"#
        };
        let new = lines(&[before, PACKED, after]);
        let why = rejection(TestRun::start(&old), &new);
        assert!(matches!(why, Blocker::Ambiguous { .. }), "{after}: {why}");
        assert_eq!(why.accept_value(), Some("order"));
        let mapped =
            TestRun::start(&old).migrated_with_mappings(&new, changed_requests(), &["2=2"]);
        assert!(
            mapped.is_ok(),
            "the mapping declares that the first step was only edited"
        );
    }
}

#[test]
fn edits_on_both_sides_of_a_wait_migrate_if_changed_requests_are_accepted() {
    let script = |before: &str, after: &str| {
        lines(&[
            &format!("send(Bank, {before})"),
            PACKED,
            &format!("send(Bank, {after})"),
        ])
    };
    let old = script(r#"{ op: "charge", cents: 5 }"#, r#"{ op: "mail" }"#);
    for new in [
        script(
            r#"{ op: "charge", cents: 5, v: 2 }"#,
            r#"{ op: "mail", v: 2 }"#,
        ),
        script(r#"{ type: "charge", amount: 5 }"#, r#"{ type: "mail" }"#),
        script(
            r#"{ op: "charge", cents: 6 }"#,
            r#"{ op: "mail" }), send(Bank, { op: "survey" }"#,
        ),
    ] {
        assert_eq!(
            rejection(TestRun::start(&old), &new).accept_value(),
            Some("requests")
        );
        assert!(
            TestRun::start(&old)
                .migrated_accepting(&new, changed_requests())
                .is_ok(),
            "{new}"
        );
    }
    let exchanged = script(r#"{ op: "mail", v: 2 }"#, r#"{ op: "charge", cents: 6 }"#);
    assert!(matches!(
        rejection(TestRun::start(&old), &exchanged),
        Blocker::Ambiguous { .. }
    ));
}

#[test]
fn an_amount_does_not_move_from_the_past_to_a_later_request() {
    let order = |(before, rest): (&str, u32)| {
        let charge = format!("send(Bank, readState(total, it => it + {rest}))");
        format!(
            "withState(() => 0, total => {})",
            lines(&[before, PACKED, &charge])
        )
    };
    let deposit_above =
        |limit: u32| format!("whenState(readState(total, it => it < {limit}), send(Shop, 50))");
    for (old, new) in [
        (("noop()", 150), ("send(Shop, 50)", 100)),
        ((&deposit_above(100), 100), (&deposit_above(0), 150)),
        (
            ("modifyState(total, it => it + 10)", 150),
            ("modifyState(total, it => it)", 160),
        ),
    ] {
        let why = rejection(TestRun::start(&order(old)), &order(new));
        assert_eq!(why.accept_value(), Some("requests"), "{new:?}: {why}");
    }
}

#[test]
fn a_named_step_is_recognised_whatever_it_sends() {
    let unnamed = lines(&[r#"send(Bank, "charge")"#, PACKED]);
    let old = lines(&[r#"send(Bank, "charge", { as: "pay" })"#, PACKED]);
    let named = || TestRun::start(&unnamed).migrated(&old).unwrap();
    let added = lines(&[
        r#"send(Bank, "debit", { as: "pay" })"#,
        PACKED,
        r#"send(Bank, "charge", { as: "tip" })"#,
    ]);
    assert!(
        named()
            .migrated_accepting(&added, changed_requests())
            .is_ok()
    );
    let moved = lines(&[
        r#"send(Bank, "check")"#,
        PACKED,
        r#"send(Card, "debit", { as: "pay" })"#,
    ]);
    assert!(matches!(rejection(named(), &moved), Blocker::Repeated(_)));
    assert_eq!(TestRun::start(&unnamed).keys, TestRun::start(&old).keys);
}

#[test]
fn a_request_that_a_retry_repeats_must_keep_its_key() {
    let charge = "send(Bank, { cents: 5 })";
    let old = retried(&[charge, PACKED]);
    let outside = lines(&[charge, &retried(&[PACKED])]);
    for (old, new) in [
        (
            &old,
            retried(&["send(Bank, { cents: 5, currency: 1 })", PACKED]),
        ),
        (
            &old,
            retried(&["send(Bank, { cents: 5 }, { key: 1 })", PACKED]),
        ),
        (&old, retried(&["waitFor(m => m.ready)", charge, PACKED])),
        (
            &old,
            retried(&[
                &format!("forEach([1], () => {charge}, {{ concurrency: 2 }})"),
                PACKED,
            ]),
        ),
        (&outside, old.clone()),
    ] {
        let why = rejection(TestRun::start(old), &new);
        assert_eq!(why.accept_value(), Some("keys"), "{new}: {why}");
        let keys = AcceptedRisks {
            keys: true,
            ..changed_requests()
        };
        assert!(
            TestRun::start(old).migrated_accepting(&new, keys).is_ok(),
            "{new}"
        );
    }
}

#[test]
fn edits_that_keep_the_key_need_no_override_for_keys() {
    let http = |headers: &str| {
        format!(r#"send(Http, {{ url: "https://bank.example", headers: {headers} }})"#)
    };
    let compensated = |request: &str| {
        format!("saga(sequence([compensate(send(Bank, {request}), send(Bank, 0)), {PACKED}]))")
    };
    for (old, new) in [
        (
            retried(&["send(Bank, 1, { key: 7 })", PACKED]),
            retried(&["send(Bank, 2, { key: 7 })", PACKED]),
        ),
        (
            retried(&[&http("{ a: 1 }"), PACKED]),
            retried(&[&http("{ a: 2 }"), PACKED]),
        ),
        (retried(&[&compensated("1")]), retried(&[&compensated("2")])),
    ] {
        let migrated = TestRun::start(&old).migrated_accepting(&new, changed_requests());
        assert!(migrated.is_ok(), "{new}");
    }
}

#[test]
fn a_pending_request_may_change_only_until_its_attempt_has_failed() {
    let script =
        |request: &str| retried(&["delay(5)", &format!("send(Bank, {request})"), "fail(1)"]);
    let (old, new) = (script("{ cents: 5 }"), script("{ cents: 6 }"));
    assert!(TestRun::start(&old).migrated(&new).is_ok());
    let in_backoff = || fired(TestRun::start(&old));
    assert!(matches!(
        rejection(in_backoff(), &new),
        Blocker::NewKey { .. }
    ));
    assert!(matches!(
        rejection(fired(in_backoff()), &new),
        Blocker::NewKey { .. }
    ));
}

#[test]
fn a_new_undo_for_a_performed_step_is_rejected() {
    let saga = |commands: &[&str]| format!("saga({})", lines(commands));
    let (charge, undone) = (
        "send(Bank, 'charge')",
        "compensate(send(Bank, 'charge'), send(Bank, 'refund'))",
    );
    let old = saga(&[charge, PACKED]);
    for new in [
        saga(&[undone, PACKED]),
        saga(&["compensate(noop(), send(Bank, 'refund'))", charge, PACKED]),
    ] {
        assert_eq!(
            rejection(TestRun::start(&old), &new).accept_value(),
            Some("undo"),
            "{new}"
        );
    }
    let pending = saga(&[PACKED, charge]);
    assert!(
        TestRun::start(&pending)
            .migrated(&saga(&[PACKED, undone]))
            .is_ok()
    );
    let both_new = saga(&[
        "compensate(send(Hotel, 'book'), send(Hotel, 'free'))",
        charge,
        PACKED,
    ]);
    let why = rejection(TestRun::start(&old), &both_new);
    assert_eq!(why.accept_value(), Some("requests"));
}

#[test]
fn a_remedy_suggests_only_pairs_that_help() {
    let old = program(&lines(&["delay(0)", PACKED, "delay(1)"]));
    let remedy = |new: &str| {
        let new = program(new);
        let plan = Plan::new(&old, &new, "W", AcceptedRisks::default()).unwrap();
        plan.remedy(&old, &new, "test.js:3", &Blocker::NoMatch)
            .unwrap()
    };
    let raced = remedy(&lines(&[
        "delay(0)",
        &format!("race([{PACKED}"),
        "waitFor(m => m.no)])",
        "delay(1)",
    ]));
    assert!(!raced.contains("--place"), "{raced}");
    let wrapped = format!("attempt({PACKED}, {{ otherwise: noop() }})");
    let doubled = remedy(&lines(&["delay(0)", &wrapped, PACKED, "delay(1)"]));
    assert!(doubled.ends_with("--place 3=3 or --place 3=4"), "{doubled}");
}

#[test]
fn a_request_keeps_its_key_only_if_the_waits_after_it_remain() {
    let charge = "send(Bank, { cents: 5 })";
    let old = lines(&[charge, "waitFor(m => m === 1)", PACKED]);
    let new = retried(&[charge, PACKED]);
    let plan = Plan::new(
        &program(&old),
        &program(&new),
        "W",
        AcceptedRisks::default(),
    )
    .unwrap();
    let waits = plan.waits(&program(&old), &program(&new));
    assert_eq!(waits.last().unwrap().1, Err(Blocker::Attempt));
}

#[test]
fn a_plan_for_semantics_3_has_only_reasons_that_those_nodes_can_decode() {
    let old = program(&retried(&["send(Bank, { cents: 5 })", PACKED]));
    let new = program(&retried(&["send(Bank, { cents: 6 })", PACKED]));
    let plan = Plan::new(&old, &new, "W", AcceptedRisks::default()).unwrap();
    let reason = |semantics| {
        let waits = plan.clone().for_semantics(semantics).waits(&old, &new);
        waits.last().unwrap().1.clone().unwrap_err()
    };
    assert!(matches!(reason(Semantics::new(4)), Blocker::NewKey { .. }));
    assert_eq!(
        reason(Semantics::new(3)),
        Blocker::Failed(reason(Semantics::new(4)).to_string())
    );
}
