//! Tests that migration neither repeats nor skips steps, and that retried steps keep their idempotency keys.

use vm::migration::{Accepted, Stays};
use vm::turn::Input;

use super::migration::{Played, stays};

const CHARGE: &str = r#"send(Bank, { charge: 5 }), waitFor(m => m === "packed"), fail("no van")"#;
const TRIES: &str = "{ retry: { attempts: 3, backoff: 1000 } }";

/// Fires the most recent timer.
pub(super) fn fired(mut played: Played) -> Played {
    let (timer, at_ms) = played.timers.pop().unwrap();
    played.now_ms = at_ms;
    played.give(Input::Timer { timer });
    played
}

#[test]
fn a_step_that_is_tried_again_after_a_move_has_the_key_that_it_had() {
    let packed: &[&str] = &[r#""packed""#];
    let tried = format!("sequence(() => [attempt(sequence(() => [{CHARGE}]), {TRIES})])");
    let more = tried.replace("[attempt", "[send(Log, 1), attempt");
    let plain = format!("sequence(() => [{CHARGE}])");
    for (old, new, before, after) in [
        (&tried, &more, packed, &[][..]),
        (&tried, &more, &[][..], packed),
        (&plain, &more, &[][..], packed),
    ] {
        let played = Played::start(old).say(before).moved(new).unwrap();
        let tried = fired(played.say(after));
        assert_eq!(tried.keys.len(), 2, "{old}");
        assert_eq!(tried.keys[0], tried.keys[1], "{old}");
        // Migrate once more, to a program with different instruction positions.
        if old.contains("attempt") {
            let again = fired(tried.moved(old).unwrap().say(packed));
            assert_eq!(again.keys[2], again.keys[0]);
        }
    }
}

#[test]
fn what_a_new_attempt_would_do_under_other_keys_stays() {
    let steps = CHARGE.replace("waitFor", "waitFor(m => m === \"paid\"), waitFor");
    let (old, new) = (
        format!("sequence(() => [{steps}])"),
        format!("attempt(sequence(() => [{steps}]), {TRIES})"),
    );
    let paid = Played::start(&old).say(&[r#""paid""#]);
    assert_eq!(stays(paid, &new), Stays::Attempt);
    assert!(
        Played::start(&old).moved(&new).is_ok(),
        "no message has arrived yet"
    );
}

/// A step that moves into or out of a branch or loop may already have run.
#[test]
fn a_step_that_leaves_what_is_done_beside_a_wait_or_in_rounds_is_not_guessed() {
    let label = |inside: &str, behind: &str| {
        format!(
            r#"sequence(() => [parallel(() => [
                sequence(() => [waitFor(m => m === "packed"), send(outbox, "label")]),
                sequence(() => [waitFor(m => m === "paid"), send(outbox, "receipt"){inside}]),
            ]),{behind} send(outbox, "ship")])"#
        )
    };
    let reserve = r#"send(worker("Stock"), "reserve")"#;
    let (inner, outer) = (
        label(&format!(", {reserve}"), ""),
        label("", &format!("{reserve},")),
    );
    let items = |inside: &str, behind: &str| {
        format!(
            r#"waitFor(m => m.items, o => sequence(() => [
                forEach(readState(o, o => o.items), i => sequence(() => [waitFor(m => m === "ok"){inside}])),
                {behind} send(outbox, "ship")]))"#
        )
    };
    let each = items(", send(worker(\"Stock\"), i)", "");
    let round = |inside: &str, behind: &str| {
        format!(
            r#"sequence(() => [whileLoop(b => waitFor(m => m.add, m => sequence(() => [
                send(outbox, "added"){inside}, whenState(readState(m, m => m.last), b.break())]))){behind}])"#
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
        let why = stays(Played::start(old).say(messages), new);
        assert!(
            matches!(why, Stays::Around(_) | Stays::Ambiguous { .. }),
            "{old}\n{new}\n{why}"
        );
        assert_eq!(why.word(), Some("order"));
    }
}

#[test]
fn a_state_does_not_go_on_under_the_name_of_another_one() {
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
    let why = stays(Played::start(&old), &new);
    assert!(matches!(why, Stays::Unclear(_)), "{why}");
    let placed = Played::start(&old).moved_as(&new, Accepted::default(), &["total=cents"]);
    let placed = placed.unwrap();
    assert_eq!(placed.say(&[r#""go""#]).sent(), ["outbox 11"]);
    let (old, new) = (order("a", &["a", "b"]), order("b", &["b", "a"]));
    assert!(matches!(
        stays(Played::start(&old), &new),
        Stays::Unclear(_)
    ));
}

#[test]
fn a_changed_wait_does_not_hold_back_whoever_has_passed_it() {
    let order = |first: &str, log: &str| {
        format!(
            r#"waitFor(m => {first}, o => sequence(() => [send(outbox, 1), waitFor(m => m.paid), send(outbox, 2){log}]))"#
        )
    };
    let (old, new) = (order("m.a", ""), order("m.a > 0", ", send(Log, 1)"));
    let played = Played::start(&old).say(&[r#"{"a":1}"#]);
    let mut moved = played.moved(&new).unwrap();
    moved.sent();
    assert_eq!(moved.say(&[r#"{"paid":1}"#]).sent(), ["outbox 2", "Log 1"]);
    // A run that is waiting at the changed wait has no certain position.
    assert_eq!(stays(Played::start(&old), &new), Stays::Gone);
}

#[test]
fn a_step_that_another_worker_of_the_script_does_now_is_not_guessed() {
    let script = |own: &str, kid: &str| {
        format!(
            r#"sequence(() => [{own} spawn(Kid, 1), waitFor(m => m === "end")]));
const Kid = act((self, {{ config }}) => sequence(() => [delay(1000), {kid} noop()])"#
        )
    };
    let (own, kid) = ("send(Bank, 'charge'),", "send(Bank, config),");
    let (old, new) = (script(own, ""), script("", kid));
    for (from, to) in [(&old, &new), (&new, &old)] {
        let why = stays(Played::start(from), to);
        assert!(matches!(why, Stays::Around(_)), "{why}");
    }
}
