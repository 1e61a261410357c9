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
    let mut shop = Shop::new("requests", SCRIPT);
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
    let mut shop = Shop::new("requests", SCRIPT);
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
