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
  kept() { this.misses += 1; throw new FinalError("wrong"); }
  plain() { this.misses += 10; throw new Error("wrong"); }
  broken() { this.misses += 100; this.missing.field; }
  async report() { await bank.pay(String(this.misses)); }
});
"#;

#[test]
fn a_method_finishes_its_requests_or_is_reported() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for ending in ["wait", "return", "fail"] {
        let instance = format!("Order/{ending}");
        shop.start(&instance, ending);
        shop.send(&instance, "withdraw");
        assert_eq!(shop.performed(), "refund");
        assert_ne!(shop.status(&instance), "waiting");
        assert_eq!(shop.notes(&instance), "");
    }
    for (instance, undoes) in [("Order/cancelled", true), ("Order/killed", false)] {
        shop.start(instance, "wait");
        shop.send(instance, "linger");
        shop.sandbox.stop(&address(instance), undoes).unwrap();
        assert!(shop.notes(instance).contains("`linger` had not finished"));
    }
}

#[test]
fn a_method_keeps_its_changes_unless_the_engine_has_thrown() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for method in ["kept", "plain", "broken", "report"] {
        shop.send("SignIn/1", method);
    }
    assert_eq!(shop.performed(), "11");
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

#[test]
fn the_batch_of_a_package_is_sent_or_reported() {
    let script = r#"
        import { service, workflow } from "troupe";
        import { later } from "batch";
        export const Order = workflow(async input => {
          const [kind, seconds] = input.split(" ");
          later(kind, () => void service("Bank").pay("batch"), seconds * 1000);
        });"#;
    let package = "export const later = (kind, flush, delay) => (kind === 'once' ? setTimeout(flush, delay) : setInterval(flush, delay));";
    let mut shop = Shop::with_package(script, "batch", package);
    for (at, (input, performed)) in [
        ("once 10", "batch"),
        ("every 10", "batch"),
        ("once 45", ""),
        ("every 45", ""),
    ]
    .into_iter()
    .enumerate()
    {
        let instance = format!("Order/{at}");
        shop.start(&instance, input);
        assert_eq!(
            [shop.performed(), shop.status(&instance)],
            [performed, "completed"],
            "{input}"
        );
        let is_reported = shop.notes(&instance).contains("a timer of a package");
        assert_eq!(is_reported, performed.is_empty(), "{input}");
    }
}

#[test]
fn a_failed_step_is_reported_unless_it_is_awaited_later() {
    let script = r#"
        async function audit(isAwaited) {
          const work = step("audit", () => bank.pay("audit"));
          await sleep("1s");
          if (isAwaited) await work.catch(() => {});
        }
        export const Order = workflow(input => audit(input === "awaited"));
        export const Desk = actor(class { awaited() { return audit(true); } forgotten() { return audit(false); } });"#;
    let mut shop = Shop::new(Rules::Current, script);
    shop.sandbox.services_mut().refused = vec!["audit"];
    for form in ["awaited", "forgotten"] {
        let instances = ["Order", "Desk"].map(|name| format!("{name}/{form}"));
        shop.start(&instances[0], form);
        shop.send(&instances[1], form);
        for instance in instances {
            let is_reported = shop.notes(&instance).contains("nothing awaits it");
            assert_eq!(is_reported, form == "forgotten", "{instance}");
        }
    }
}
