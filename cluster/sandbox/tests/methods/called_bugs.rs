//! The bug of a called method suspends its caller, with nothing undone.

use super::*;

const SCRIPT: &str = r#"
export const Inbox = actor(class {
  fix() { this.notes = []; }
  quick() { this.notes.push(1); }
  async slow() { await sleep(1); this.notes.push(1); }
  refuse() { throw new TypeError("on purpose"); }
});
const order = method => saga(async () => {
  await step("charge", () => bank.pay("charge"), { undo: () => bank.pay("refund") });
  await step("thank", () => remote(Inbox, "1")[method]());
});
export const Order = workflow(async method => order(method));
export const Guarded = workflow(async method => {
  try {
    await order(method);
  } catch {
    await bank.pay("caught");
  }
});
export const Rethrowing = workflow(async how => saga(async () => {
  await step("charge", () => bank.pay("charge"), { undo: () => bank.pay("refund") });
  const thank = () => remote(Inbox, "1").quick();
  try {
    await (how.includes("step") ? step("thank", thank) : thank());
  } catch (cause) {
    if (how.includes("late")) await bank.pay("log");
    throw how.includes("wrapped") ? new Error("cannot thank", { cause }) : cause;
  }
}));
export const Bare = workflow(async method => remote(Inbox, "1")[method]());
export const Fan = workflow(async method => Promise.all([1, 2, 3].map(() => step("thank", () => remote(Inbox, "1")[method](), { repeat: true }))));
export const Catching = workflow(async method => {
  await Promise.all([1, 2].map(() => remote(Inbox, "1")[method]())).catch(error => bank.pay(Object.keys(error).sort().join()));
});
"#;

#[test]
fn a_resume_calls_a_method_again_that_was_rolled_back() {
    for rules in RULES {
        let mut shop = Shop::new(rules, SCRIPT);
        for instance in ["Order/1", "Bare/1"] {
            shop.start(instance, "quick");
            shop.resume(instance, None);
            assert_eq!(
                shop.status(instance),
                "suspended E0301",
                "{instance} with {rules:?}"
            );
            assert_eq!(
                shop.view(instance).error.unwrap().stack[0].function,
                "quick"
            );
        }
        shop.send("Inbox/1", "fix");
        for instance in ["Order/1", "Bare/1"] {
            shop.resume(instance, None);
            assert_eq!(shop.status(instance), "completed");
        }
        assert_eq!(shop.performed(), "charge");
    }
}

#[test]
fn a_method_that_had_waited_needs_a_decision() {
    for rules in RULES {
        let mut shop = Shop::new(rules, SCRIPT);
        let cases = [
            ("Order/1", json!({ "action": "resend" }), ["completed", ""]),
            (
                "Order/2",
                json!({ "action": "answer", "value": 1 }),
                ["completed", ""],
            ),
            (
                "Order/3",
                json!({ "action": "fail", "message": "no" }),
                ["failed", "refund"],
            ),
        ];
        cases.iter().for_each(|case| shop.start(case.0, "slow"));
        shop.send("Inbox/1", "fix");
        assert_eq!(shop.performed(), "charge charge charge");
        for (instance, decision, expected) in cases {
            shop.resume(instance, None);
            assert_eq!(shop.status(instance), "suspended E0362");
            shop.resume(instance, Some(decision));
            assert_eq!(
                [shop.status(instance), shop.performed()],
                expected,
                "{rules:?}"
            );
        }
    }
}

#[test]
fn deliberate_and_caught_errors_do_not_suspend() {
    for (rules, around_saga) in [
        (Rules::Stored, "charge refund caught"),
        (Rules::Current, "charge"),
    ] {
        let mut shop = Shop::new(rules, SCRIPT);
        shop.start("Order/1", "refuse");
        assert_eq!(
            [shop.status("Order/1"), shop.performed()],
            ["failed", "charge refund"]
        );
        shop.start("Catching/1", "quick");
        assert_eq!(
            [shop.status("Catching/1"), shop.performed()],
            ["completed", "code,value"]
        );
        shop.start("Guarded/1", "quick");
        assert_eq!(shop.performed(), around_saga);
    }
}

#[test]
fn one_resume_repeats_concurrent_calls() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.start("Fan/1", "quick");
    assert_eq!(shop.status("Fan/1"), "suspended E0301");
    shop.send("Inbox/1", "fix");
    shop.resume("Fan/1", None);
    assert_eq!(shop.status("Fan/1"), "completed");
}

#[test]
fn a_wrapped_bug_can_be_resumed() {
    for how in ["wrapped", "wrapped step"] {
        let mut shop = Shop::new(Rules::Current, SCRIPT);
        shop.start("Rethrowing/1", how);
        assert!(
            shop.status("Rethrowing/1").starts_with("suspended"),
            "{how}"
        );
        shop.send("Inbox/1", "fix");
        shop.resume("Rethrowing/1", None);
        assert_eq!(
            [shop.status("Rethrowing/1"), shop.performed()],
            ["completed", "charge"],
            "{how}"
        );
    }
}

#[test]
fn a_bug_that_is_thrown_again_after_a_wait_undoes_nothing() {
    for how in ["late", "late step", "late wrapped step"] {
        let mut shop = Shop::new(Rules::Current, SCRIPT);
        shop.start("Rethrowing/1", how);
        shop.resume("Rethrowing/1", None);
        assert!(
            shop.status("Rethrowing/1").starts_with("suspended"),
            "{how}"
        );
        assert_eq!(shop.performed(), "charge log", "{how}");
    }
}
