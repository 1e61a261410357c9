//! After the retry of a dead letter, the fields have the same values as after one execution without the failure.

use super::*;

const SCRIPT: &str = r#"
import { emit } from "troupe";
const pay = name => step(name, () => bank.pay(name));
let serial = 0;
export const Till = actor(class {
  total = 0;
  log = [];
  orders = new Map();
  order = { status: "new" };
  large = { counts: Array(20000).fill(1) };
  note = "";
  async show() {
    const { total, log, orders, order, large, note } = this;
    await bank.pay([total, log.join("+"), orders.size, order.status, large.counts[7], note, serial].join("/"));
  }
  async pushing() { this.log.push("a"); await pay("last"); }
  async spreading() { this.log = [...this.log, "a"]; await pay("last"); }
  async deep() { this.large.counts[7]++; await pay("last"); }
  async appending() { this.note += "a"; await pay("last"); }
  async inModule() { serial++; await pay("last"); }
  async between() {
    for (const name of ["a", "b", "last"]) {
      await pay(name);
      this.total += 10;
    }
  }
  async afterRefusal() { await pay("never").catch(() => {}); this.total += 5; await pay("last"); }
  async beside() { await Promise.all([pay("a").then(() => { this.total += 5; }), pay("last")]); }
  async beforeRefusal() { await step("pay", () => { this.total += 5; return bank.pay("last"); }); }
  async reading() { for (const id of [1, 2]) await step("count", () => { this.total += 5; }); await pay("last"); }
  async overwriting() {
    this.order.status = "paying";
    await step("pay", async () => { await bank.pay("a"); this.order.status = "paid"; });
    await pay("last");
  }
  async entangled() {
    const ids = [];
    await step("number", async () => { await bank.pay("a"); ids.push(++this.total); });
    await pay("last");
  }
  async harmless() {
    this.note = "busy";
    this.orders.set(1, { id: 1 });
    this.at = Date.now();
    await pay("last");
    this.total++;
  }
  async numbering() {
    const ids = [];
    for (const name of ["a", "b"]) ids.push(await step("number", async () => await bank.pay(name) && ++this.total));
    await pay("last");
    this.log = ids;
  }
  #secret = 0;
  async hidden() { await pay("a"); this.#secret += 5; await pay("last"); this.total = this.#secret; }
  next() { return `${this.note.length + 1}a`.repeat(2); }
  async helping() { await pay("a"); this.note = this.next(); await pay("last"); }
  async collecting() {
    let hasFailed = false;
    for (const name of ["last", "a"]) await step("send", () => bank.pay(name)).then(() => { this.total += 5; }, () => { hasFailed = true; });
    if (hasFailed) throw new Error("some have failed");
  }
  async toppingUp() { await step("top up", async () => { await bank.pay("a"); this.total += 5; await bank.pay("last"); }); }
  async clearing() { await pay("a"); this.log = []; await pay("last"); }
  append() { this.log.push("later"); }
  async emitting() { await pay("a"); emit("paid"); if (!this.isOpen) throw new Error("closed"); }
  open() { this.isOpen = true; }
  changeFirst() { this.total += 5; if (!this.isOpen) throw new Error("closed"); }
  checkFirst() { if (!this.isOpen) throw new Error("closed"); this.total += 5; }
});
"#;

fn undo() -> Option<Value> {
    Some(json!({ "action": "answer", "value": null }))
}

fn show(shop: &mut Shop, instance: &str) -> String {
    shop.performed();
    shop.send(instance, "show");
    shop.performed()
}

#[test]
fn a_retry_stops_at_a_second_change_and_can_undo_it() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for (method, named, fields) in [
        ("pushing", "`log`", "0/a/0/new/1//0"),
        ("spreading", "`log`", "0/a/0/new/1//0"),
        ("deep", "`large`", "0//0/new/2//0"),
        ("appending", "`note`", "0//0/new/1/a/0"),
        ("inModule", "data of a module by 1", "0//0/new/1//1"),
        ("between", "`total` by 20", "30//0/new/1//0"),
        ("afterRefusal", "`total` by 5", "5//0/new/1//0"),
        ("hidden", "`#secret` by 5", "5//0/new/1//0"),
        ("helping", "`note`", "0//0/new/1/1a1a/0"),
        ("overwriting", "`order`", "0//0/paid/1//0"),
    ] {
        let instance = format!("Till/{method}");
        shop.fail(method);
        assert_eq!(shop.fix_and_retry(), "", "{method}");
        let error = shop.view(&instance).error.expect(method);
        assert!(error.message.contains(named), "{}", error.message);
        shop.resume(&instance, undo());
        assert_eq!(shop.performed(), "last", "{method}");
        assert_eq!(show(&mut shop, &instance), fields, "{method}");
    }
}

#[test]
fn a_retry_does_not_stop_for_changes_that_count_once() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for (method, fields) in [
        ("harmless", "1//1/new/1/busy/0"),
        ("numbering", "2/1+2/0/new/1//0"),
    ] {
        shop.fail(method);
        assert_eq!(shop.fix_and_retry(), "last", "{method}");
        assert_eq!(show(&mut shop, &format!("Till/{method}")), fields);
    }
}

#[test]
fn a_step_that_has_changed_fields_and_local_objects_needs_a_decision() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.fail("entangled");
    assert_eq!(shop.fix_and_retry(), "");
    assert_eq!(shop.status("Till/entangled"), "suspended E0364");
    shop.resume("Till/entangled", Some(json!({ "action": "resend" })));
    assert_eq!(shop.performed(), "last");
    assert_eq!(show(&mut shop, "Till/entangled"), "1//0/new/1//0");
}

#[test]
fn a_method_that_throws_without_a_step_changes_its_fields_once() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for (method, status) in [
        ("changeFirst", "suspended E0364"),
        ("checkFirst", "waiting"),
    ] {
        let instance = format!("Till/{method}");
        shop.fail(method);
        shop.retry_days_later();
        shop.send(&instance, "open");
        shop.retry_days_later();
        assert_eq!(shop.status(&instance), status);
        if status != "waiting" {
            shop.resume(&instance, undo());
        }
        assert_eq!(show(&mut shop, &instance), "5//0/new/1//0", "{method}");
    }
}

#[test]
fn a_retry_finds_the_second_changes_after_its_new_work() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for (method, fields) in [
        ("collecting", "10//0/new/1//0"),
        ("beside", "5//0/new/1//0"),
    ] {
        let instance = format!("Till/{method}");
        shop.fail(method);
        assert_eq!(shop.fix_and_retry(), "last", "{method}");
        assert_eq!(shop.status(&instance), "suspended E0364", "{method}");
        shop.resume(&instance, undo());
        assert_eq!(show(&mut shop, &instance), fields, "{method}");
    }
}

#[test]
fn the_failed_step_keeps_only_its_changes_after_the_refused_write() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.fail("toppingUp");
    assert_eq!(shop.fix_and_retry(), "");
    shop.resume("Till/toppingUp", Some(json!({ "action": "resend" })));
    assert_eq!(shop.performed(), "last");
    assert_eq!(show(&mut shop, "Till/toppingUp"), "5//0/new/1//0");
}

#[test]
fn a_retry_does_not_repeat_the_changes_of_a_step_without_an_effect_unasked() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for method in ["beforeRefusal", "reading"] {
        shop.fail(method);
        assert_eq!(shop.fix_and_retry(), "", "{method}");
        assert_eq!(shop.status(&format!("Till/{method}")), "suspended E0364");
    }
}

#[test]
fn a_retry_asks_before_it_erases_what_a_later_message_has_added() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.fail("clearing");
    shop.send("Till/clearing", "append");
    assert_eq!(shop.fix_and_retry(), "");
    shop.resume("Till/clearing", undo());
    assert_eq!(show(&mut shop, "Till/clearing"), "0/later/0/new/1//0");
}

#[test]
fn a_retry_emits_nothing_twice() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.fail("emitting");
    shop.send("Till/emitting", "open");
    shop.retry_days_later();
    let output = query::output(shop.sandbox.state(), &address("Till/emitting"), 0, 10);
    assert_eq!(output.unwrap().unwrap().items.len(), 1);
}

#[test]
fn a_retry_reports_the_changes_that_a_package_has_made_again() {
    let script = r#"
        import { actor, service, step } from "troupe";
        import { settings, track } from "analytics";
        const pay = name => service("Bank").pay(name);
        export const Till = actor(class {
          async inStep() { await step("first", () => pay(track("first"))).then(() => pay("last")); }
          async outside() { await pay(track("last")); }
          async cached() { await step("first", () => pay(settings().name)).then(() => pay("last")); }
        });"#;
    let package = r#"
        const events = [];
        let cache;
        export const track = event => events.push(event) && event;
        export const settings = () => (cache ??= { name: "first" });"#;
    let mut shop = Shop::with_package(script, "analytics", package);
    for (method, is_reported) in [("inStep", true), ("outside", true), ("cached", false)] {
        shop.fail(method);
        assert_eq!(shop.fix_and_retry(), "last", "{method}");
        let notes = shop.notes(&format!("Till/{method}"));
        assert_eq!(
            notes.contains("a library's change"),
            is_reported,
            "{method}: {notes}"
        );
    }
}
