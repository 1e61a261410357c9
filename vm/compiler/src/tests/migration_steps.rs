//! Tests that migration neither repeats nor skips steps, and that retried steps keep their idempotency keys.

use vm::migration::{AcceptedRisks, Blocker};
use vm::turn::Input;

use super::migration::{TestRun, changed_requests, rejection};

const CHARGE: &str = r#"send(Bank, { charge: 5 }), waitFor(m => m === "packed"), fail("no van")"#;
const TRIES: &str = "{ retry: { attempts: 3, backoff: 1000 } }";

/// Fires the most recent timer.
pub(super) fn fired(mut run: TestRun) -> TestRun {
    let (timer, at_ms) = run.timers.pop().unwrap();
    run.now_ms = at_ms;
    run.deliver(Input::Timer { timer });
    run
}

#[test]
fn a_step_retried_after_migration_keeps_its_key() {
    let packed: &[&str] = &[r#""packed""#];
    let tried = format!("sequence(() => [attempt(sequence(() => [{CHARGE}]), {TRIES})])");
    let more = tried.replace("[attempt", "[send(Log, 1), attempt");
    let plain = format!("sequence(() => [{CHARGE}])");
    for (old, new, before, after) in [
        (&tried, &more, packed, &[][..]),
        (&tried, &more, &[][..], packed),
        (&plain, &more, &[][..], packed),
    ] {
        let run = TestRun::start(old)
            .send_messages(before)
            .migrated_accepting(new, changed_requests())
            .unwrap();
        let tried = fired(run.send_messages(after));
        assert_eq!(tried.keys.len(), 2, "{old}");
        assert_eq!(tried.keys[0], tried.keys[1], "{old}");
        // Migrate once more, to a program with different instruction positions.
        if old.contains("attempt") {
            let back = tried.migrated_accepting(old, changed_requests()).unwrap();
            let again = fired(back.send_messages(packed));
            assert_eq!(again.keys[2], again.keys[0]);
        }
    }
}

#[test]
fn a_new_attempt_that_would_change_keys_is_rejected() {
    let steps = CHARGE.replace("waitFor", "waitFor(m => m === \"paid\"), waitFor");
    let (old, new) = (
        format!("sequence(() => [{steps}])"),
        format!("attempt(sequence(() => [{steps}]), {TRIES})"),
    );
    let paid = TestRun::start(&old).send_messages(&[r#""paid""#]);
    assert_eq!(rejection(paid, &new), Blocker::Attempt);
    assert!(
        TestRun::start(&old).migrated(&new).is_ok(),
        "no message has arrived yet"
    );
}

/// A step that moves into or out of a branch or loop may already have run.
#[test]
fn a_step_moved_across_a_branch_or_loop_boundary_is_rejected() {
    let label = |inside: &str, after: &str| {
        format!(
            r#"sequence(() => [parallel(() => [
                sequence(() => [waitFor(m => m === "packed"), send(outbox, "label")]),
                sequence(() => [waitFor(m => m === "paid"), send(outbox, "receipt"){inside}]),
            ]),{after} send(outbox, "ship")])"#
        )
    };
    let reserve = r#"send(worker("Stock"), "reserve")"#;
    let (inner, outer) = (
        label(&format!(", {reserve}"), ""),
        label("", &format!("{reserve},")),
    );
    let items = |inside: &str, after: &str| {
        format!(
            r#"waitFor(m => m.items, o => sequence(() => [
                forEach(readState(o, o => o.items), i => sequence(() => [waitFor(m => m === "ok"){inside}])),
                {after} send(outbox, "ship")]))"#
        )
    };
    let each = items(", send(worker(\"Stock\"), i)", "");
    let round = |inside: &str, after: &str| {
        format!(
            r#"sequence(() => [whileLoop(b => waitFor(m => m.add, m => sequence(() => [
                send(outbox, "added"){inside}, whenState(readState(m, m => m.last), b.break())]))){after}])"#
        )
    };
    let cases = [
        (&inner, &outer, &[r#""paid""#][..]),
        (&outer, &inner, &[r#""paid""#]),
        (
            &each,
            &items("", "send(worker(\"Stock\"), 1),"),
            &[r#"{"items":[1,2]}"#, r#""ok""#],
        ),
        (
            &round(&format!(", {reserve}"), ""),
            &round("", &format!(", {reserve}")),
            &[r#"{"add":1}"#],
        ),
    ];
    for (old, new, messages) in cases {
        let why = rejection(TestRun::start(old).send_messages(messages), new);
        assert!(
            matches!(
                why,
                Blocker::MovedAcrossBlock(_) | Blocker::Ambiguous { .. }
            ),
            "{old}\n{new}\n{why}"
        );
        assert_eq!(why.accept_value(), Some("order"));
    }
}

#[test]
fn a_state_is_not_matched_to_another_name() {
    let order = |first: &str, states: &[&str]| {
        let open = states
            .iter()
            .map(|name| format!("withState(() => 0, {name} => "));
        let open: String = open.collect();
        format!(
            "{open}sequence(() => [modifyState({first}, n => n + 1), waitFor(m => m === 'go'),
                modifyState({first}, n => n + 10), send(outbox, {first})]){}",
            ")".repeat(states.len())
        )
    };
    let old = order("total", &["total"]);
    let new = order("cents", &["cents", "total"]);
    let why = rejection(TestRun::start(&old), &new);
    assert!(matches!(why, Blocker::AmbiguousState(_)), "{why}");
    let mapped = TestRun::start(&old).migrated_with_mappings(
        &new,
        AcceptedRisks::default(),
        &["total=cents"],
    );
    let mapped = mapped.unwrap();
    assert_eq!(mapped.send_messages(&[r#""go""#]).sent(), ["outbox 11"]);
    let (old, new) = (order("a", &["a", "b"]), order("b", &["b", "a"]));
    assert!(matches!(
        rejection(TestRun::start(&old), &new),
        Blocker::AmbiguousState(_)
    ));
}

#[test]
fn a_changed_wait_does_not_block_runs_that_have_passed_it() {
    let order = |first: &str, log: &str| {
        format!(
            r#"waitFor(m => {first}, o => sequence(() => [send(outbox, 1), waitFor(m => m.paid), send(outbox, 2){log}]))"#
        )
    };
    let (old, new) = (order("m.a", ""), order("m.a > 0", ", send(Log, 1)"));
    let run = TestRun::start(&old).send_messages(&[r#"{"a":1}"#]);
    let mut moved = run.migrated(&new).unwrap();
    moved.sent();
    assert_eq!(
        moved.send_messages(&[r#"{"paid":1}"#]).sent(),
        ["outbox 2", "Log 1"]
    );
    // A run that is blocked at the edited wait has no matching position in the new script.
    assert_eq!(rejection(TestRun::start(&old), &new), Blocker::NoMatch);
}

#[test]
fn a_step_moved_to_another_worker_is_rejected() {
    let script = |own: &str, kid: &str| {
        format!(
            r#"sequence(() => [{own} spawn(Kid, 1), waitFor(m => m === "end")]));
const Kid = act((self, {{ config }}) => sequence(() => [delay(1000), {kid} noop()])"#
        )
    };
    let (own, kid) = ("send(Bank, 'charge'),", "send(Bank, config),");
    let (old, new) = (script(own, ""), script("", kid));
    for (from, to) in [(&old, &new), (&new, &old)] {
        let why = rejection(TestRun::start(from), to);
        assert!(matches!(why, Blocker::MovedAcrossBlock(_)), "{why}");
    }
}
