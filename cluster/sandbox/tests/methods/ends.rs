//! The state and reports left by a method that throws, or whose run ends.

use super::*;

const SCRIPT: &str = r#"
export const Order = workflow(class {
  async run(ending) {
    await until(() => this.isWithdrawn);
    if (ending === "wait") await until(allMethodsFinished);
    if (ending === "fail") throw new FinalError("withdrawn");
  }
  async withdraw() {
    this.isWithdrawn = true;
    await step("refund", () => bank.pay("refund"));
  }
  async linger() { await sleep("1d"); }
  withdrawLater() {
    this.isWithdrawn = true;
    void sleep("1m").then(() => bank.pay("refund"));
  }
});
export const Desk = actor(class {
  async approved() {
    schedule.set("note", { every: "1d" });
    await until(() => this.isApproved);
  }
  async declined() {
    if (!(await bank.pay("card").catch(() => null))) throw new Error("declined");
  }
  remind() { schedule.set("note", { after: "1s", args: ["text"] }); }
  note(text) {}
});
export const SignIn = actor(class {
  misses = 0;
  kept() { this.misses += 1; keepChanges(); throw new FinalError("wrong"); }
  discarded() { this.misses += 10; throw new FinalError("wrong"); }
  broken() { this.misses += 100; keepChanges(); this.missing.field; }
  async report() { await bank.pay(String(this.misses)); }
});
"#;

#[test]
fn a_method_finishes_or_is_reported_with_its_requests() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for (ending, performed) in [("wait", "refund"), ("return", ""), ("fail", "")] {
        let instance = format!("Order/{ending}");
        shop.start(&instance, ending);
        shop.send(&instance, "withdraw");
        assert_eq!(shop.performed(), performed);
        assert_ne!(shop.status(&instance), "waiting");
        assert_eq!(
            shop.notes(&instance).contains("not sent: Bank.pay"),
            performed.is_empty()
        );
    }
    for (instance, undoes) in [("Order/cancelled", true), ("Order/killed", false)] {
        shop.start(instance, "wait");
        shop.send(instance, "linger");
        shop.sandbox.stop(&address(instance), undoes).unwrap();
        assert!(shop.notes(instance).contains("`linger` had not finished"));
    }
}

#[test]
fn keep_changes_applies_only_to_deliberate_errors() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for method in ["kept", "discarded", "broken", "report"] {
        shop.send("SignIn/1", method);
    }
    assert_eq!(shop.performed(), "1");
    assert_eq!(
        query::dead_letters(shop.sandbox.state(), 0, 10)
            .unwrap()
            .len(),
        3
    );
}

#[test]
fn a_sleep_that_a_method_has_left_behind_is_reported() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.start("Order/1", "wait");
    shop.send("Order/1", "withdrawLater");
    assert!(shop.notes("Order/1").contains("had not awaited"));
}

#[test]
fn a_method_that_cannot_succeed_becomes_a_dead_letter_and_frees_its_actor() {
    for (method, reason) in [
        ("approved", "`concurrent`"),
        ("declined", "declined"),
        ("remind", "due time"),
    ] {
        let mut shop = Shop::new(Rules::Current, SCRIPT);
        shop.sandbox.services_mut().refused = vec!["card"];
        shop.send("Desk/1", method);
        let letters = query::dead_letters(shop.sandbox.state(), 0, 10).unwrap();
        assert!(format!("{letters:?}").contains(reason), "{letters:?}");
        assert_eq!(shop.status("Desk/1"), "waiting");
    }
}
