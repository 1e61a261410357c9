//! Tests that a command tree migrates in the same way whether its programs are restricted or standard.

use vm::migration::{AcceptedRisks, Plan};
use vm::program::Program;

use super::{TestRun, program};

const STANDARD: &str = ";class Unused {}";

/// A change to the request blocks the migration, because a retry would send it under another idempotency key.
const RETRIED: &str = "attempt(sequence(() => [
  waitFor(m => m.go), send(Bank, computeState([], () => price())), waitFor(m => m.done),
]), { retry: { attempts: 3 } })\n---";

/// Returns a plan without the hashes of its programs.
fn plan(old: &Program, new: &Program) -> String {
    let plan = Plan::new(old, new, "W", AcceptedRisks::default()).unwrap();
    let text = format!("{plan:?}");
    text.split_once("worker:").unwrap().1.to_owned()
}

#[test]
fn plans_do_not_depend_on_the_object_model() {
    let top = "const RATES = { 2: 1, list: [1, new Map([['a', 2]])], round: n => n + STEP }, STEP = 5;
        const scaled = by => n => n * by + STEP, twice = scaled(2);
        function price() { for (let n = 0; n < STEP; n += RATES[2]) twice(n); return RATES.round(3); }";
    let both = |top: &str| ["", STANDARD].map(|end| program(&format!("{RETRIED}{top}{end}")));
    let old = both(top);
    let unchanged = plan(&old[0], &old[0]);
    for (from, to, is_changed) in [
        (
            "const RATES",
            "const other = [1]; /* note */ const   RATES",
            false,
        ),
        ("STEP = 5", "STEP = 6", true),
        ("scaled(2)", "scaled(3)", true),
        ("['a', 2]", "['a', 3]", true),
        ("n + STEP }", "n - STEP }", true),
    ] {
        let new = both(&top.replace(from, to));
        let expected = plan(&old[0], &new[0]);
        assert_eq!(expected != unchanged, is_changed, "{to}");
        for (before, after) in [(0, 1), (1, 0), (1, 1)] {
            assert_eq!(
                plan(&old[before], &new[after]),
                expected,
                "{to}: {before} to {after}"
            );
        }
    }
}

#[test]
fn changes_to_classes_that_a_tree_uses_are_detected() {
    let top = "class Rate { #by = 2n; static base = 1; of(n) { return n * Number(this.#by) + Rate.base + STEP; } }
        const STEP = 5, rate = new Rate(), price = () => rate.of(3);";
    let old = program(&format!("{RETRIED}{top}"));
    let unchanged = plan(&old, &old);
    for (from, to, is_changed) in [
        (
            "class Rate",
            "globalThis.other = [() => 1]; class   Rate",
            false,
        ),
        ("2n", "3n", true),
        ("STEP = 5", "STEP = 6", true),
        (
            "new Rate()",
            "Object.assign(new Rate(), { extra: 1 })",
            true,
        ),
    ] {
        let new = program(&format!("{RETRIED}{}", top.replace(from, to)));
        assert_eq!(plan(&old, &new) != unchanged, is_changed, "{to}");
    }
}

#[test]
fn state_and_idempotency_keys_survive_a_change_of_the_object_model() {
    let tree = "withState(() => ({ n: 0 }), total => whileLoop(() => waitFor(m => m.add, m => sequence(() => [
        modifyState(total, readState(m, m => s => ({ n: s.n + m.add }))), send(Bank, total)]))))\n---";
    let history = |ends: [&str; 3]| {
        let mut run = TestRun::start(tree);
        for end in ends {
            run = run
                .send_messages(&[r#"{"add":2}"#])
                .migrated(&format!("{tree}{end}"))
                .unwrap();
        }
        let mut run = run.send_messages(&[r#"{"add":2}"#]);
        (run.sent(), run.keys)
    };
    let (sent, keys) = history([STANDARD, ";class Other {}", ""]);
    assert_eq!(
        (sent.last().unwrap().as_str(), keys.len()),
        (r#"Bank {"n":8}"#, 4)
    );
    assert_eq!((sent, keys), history([""; 3]));
}

#[test]
fn a_loop_over_a_stored_match_continues_in_a_standard_program() {
    let tree = "withState(() => /(?<first>a)(b)/.exec('ab'), found => forEach(readState(found, f => f.slice(1)), item =>
        waitFor(m => true, () => send(outbox, computeState([found, item], (f, item) => f.groups.first + item)))))\n---";
    for (old, new) in [("", STANDARD), (STANDARD, "")] {
        let run = TestRun::start(&format!("{tree}{old}")).send_messages(&["1"]);
        let mut run = run
            .migrated(&format!("{tree}{new}"))
            .unwrap()
            .send_messages(&["2"]);
        assert_eq!(run.sent(), [r#"outbox "aa""#, r#"outbox "ab""#]);
    }
}

#[test]
fn a_standard_program_rejects_time_in_a_reactive_function() {
    for (body, is_rejected) in [
        ("Date.now()", true),
        ("new Date().getDay()", true),
        ("[1].map(() => Math.random())", true),
        ("new Date(0).getDay() + Math.round(1)", false),
    ] {
        let text = format!("export const R = reactive(get => {body}){STANDARD}");
        let errors = crate::compile(
            &vm::Source::new("test.js", text),
            &vm::BuildLimits::default(),
        )
        .err();
        let code = errors.map(|errors| errors[0].code.code);
        assert_eq!(code, is_rejected.then_some("E0341"), "{body}");
    }
}
