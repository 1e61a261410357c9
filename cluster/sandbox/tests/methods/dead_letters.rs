//! The retry of a dead letter repeats no effect, and loses none.

use super::*;

const SCRIPT: &str = r#"
const pay = (name, options) => step(name, () => bank.pay(name), options);
export const Balance = actor(class {
  open() {}
  async add(name) { await pay(name); }
  async addLater(name) {
    await sleep("4d");
    await pay(name);
  }
  async debit() {
    await sleep("1s");
    this.missing.push(1);
  }
});
export const Till = actor(class {
  pending = ["a", "last", "b"];
  count = 0;
  async steps() {
    const first = await step("first", async () => await bank.pay("first") + ++this.count);
    await step("credit", () => remote(Balance, "1").add("credit"));
    await pay("last");
    await pay(first);
  }
  async bare() {
    await bank.pay("request");
    remote(Balance, "1", { wait: false }).add("send");
    await remote(Balance, "1").add("call");
    await bank.pay("last");
  }
  async undone() {
    await saga(() => pay("kept", { undo: () => bank.pay("wrong") }));
    await saga(async () => {
      await pay("charge", { undo: () => bank.pay("refund") });
      await pay("last");
    });
  }
  async partial() { await step("both", async () => [await bank.pay("first"), await bank.pay("last")]); }
  async items() { await forEach(["a", "b", "last", "c"], name => step("item", () => bank.pay(name))); }
  async notified() {
    await pay("last").catch(async error => {
      await pay("notice");
      throw error;
    });
  }
  async uuid() {
    const id = crypto.randomUUID();
    const stored = await step("store", async () => await bank.pay("store") && id);
    await pay("last");
    await pay(stored === id ? "same" : "other");
  }
  async draining() {
    for (; this.pending.length > 0; this.pending.shift()) await step("item", () => bank.pay(this.pending[0]), { repeat: true });
  }
  async fallback() {
    await pay("card").catch(() => pay("invoice"));
    await pay("last");
  }
  async local() {
    let id;
    await step("create", async () => { id = await bank.pay("id"); });
    await pay("last");
    await pay(`${id}!`);
  }
  async compensated() {
    await pay("charge");
    await pay("last").catch(async error => {
      await pay("refund");
      throw error;
    });
  }
  async renamed() {
    await step(`charge ${this.pending.push("more")}`, () => bank.pay("charge"));
    await pay("last");
  }
  async counting() {
    this.count++;
    await pay("last");
  }
  async countingEarly() {
    this.count++;
    await sleep("1s");
    await bank.pay("last");
  }
  async pushing() {
    this.pending.push("more");
    await pay("last");
  }
  async balanced() {
    this.count++;
    await pay("last").finally(() => this.count--);
  }
  async show() { await bank.pay(`${this.count}/${this.totals.cents}/${this.#latest}`); }
  totals = { cents: 0 };
  #latest;
  async nested() {
    let id;
    await step("first", async () => {
      id = await bank.pay("first");
      this.totals.cents += 100;
    });
    await forEach(["a", "b"], name => step("item", async () => {
      await bank.pay(name);
      await sleep("1s");
      this.count++;
      await sleep("1s");
    }));
    await pay("last");
    await pay(`${id}!`);
  }
  async assigning() {
    await step("first", async () => { this.#latest = await bank.pay("mine"); });
    await pay("last");
    await pay(`${this.#latest}!`);
  }
  overwrite() { this.#latest = "theirs"; }
  async numbered() {
    await step("invoice", async () => { await bank.pay(`invoice${++this.count}`); });
    await pay("last");
  }
  async taking() {
    let name;
    await step("take", () => { name = this.pending.shift(); });
    await pay("last");
    await pay(`${name}${this.pending.length}`);
  }
  async guardedStep() {
    this.status = "paying";
    await step("pay", async () => {
      if (this.count > 0) throw new FinalError("already paid");
      await bank.pay("once");
      this.count++;
      this.status = "paid";
    });
    await pay("last");
    await pay(this.status);
  }
  async resetting() {
    this.count = 0;
    const order = (this.totals.order = {});
    await forEach(["a", "b"], name => step("item", async () => {
      order[name] = await bank.pay(name);
      this.count++;
    }));
    await pay("last");
    await pay(`${Object.keys(order)}${this.count}`);
  }
  async inner() {
    let id;
    await step("outer", () => step("inner", async () => { id = await bank.pay("id"); }));
    await pay("last");
    await pay(`${id}!`);
  }
  async aliasing() {
    const item = await step("add", () => this.pending[this.pending.push({}) - 1]);
    await pay("last");
    item.isPaid = true;
  }
  async drawing() {
    const code = `${Date.now()} ${Math.random()} ${crypto.getRandomValues(new Uint32Array(1))}`;
    await step("store", () => bank.pay("store", code));
    await pay("last");
  }
  async replacing() {
    cancel(Balance, "job");
    remote(Balance, "job", { wait: false }).addLater("job");
    await pay("last");
  }
  async debiting() {
    await remote(Balance, "1").debit();
  }
  async guarded() {
    if (this.isSeen) return;
    this.isSeen = true;
    await pay("last");
  }
  async doubt() {
    await pay("lost", { timeout: "1s", retry: { attempts: 1 }, otherwise: error => { throw error; } });
  }
});
"#;

impl Shop {
    /// Makes a method fail, and returns what it has performed.
    pub(super) fn fail(&mut self, method: &str) -> String {
        self.sandbox.services_mut().refused = vec!["last", "card"];
        self.send(&format!("Till/{method}"), method);
        self.performed()
    }

    pub(super) fn retry_days_later(&mut self) -> String {
        self.wait(3 * 24 * 60 * MINUTE_MS);
        let letters = query::dead_letters(self.sandbox.state(), 0, 10).unwrap();
        assert_eq!(letters.len(), 1, "{letters:?}");
        self.sandbox.retry_dead_letter(letters[0].0).unwrap();
        self.wait(MINUTE_MS);
        self.performed()
    }

    pub(super) fn fix_and_retry(&mut self) -> String {
        self.sandbox.services_mut().refused.clear();
        self.retry_days_later()
    }
}

#[test]
fn a_retry_performs_only_what_was_refused_or_undone() {
    for rules in RULES {
        let mut shop = Shop::new(rules, SCRIPT);
        for (method, expected) in [
            ("steps", ["first credit", "", "last first1"]),
            ("bare", ["request send call", "", "last"]),
            (
                "undone",
                ["kept charge refund", "charge refund", "charge last"],
            ),
            ("local", ["id", "", "last id!"]),
            ("partial", ["first", "", "last"]),
            ("items", ["a b", "", "last c"]),
            ("notified", ["notice", "", "last"]),
            ("uuid", ["store", "", "last same"]),
            ("numbered", ["invoice1", "", "last"]),
            ("taking", ["", "", "last a2"]),
            ("guardedStep", ["once", "", "last paid"]),
            ("resetting", ["a b", "", "last a,b2"]),
            ("inner", ["id", "", "last id!"]),
            ("drawing", ["store", "", "last"]),
            ("balanced", ["", "", "last"]),
        ] {
            let performed = [
                shop.fail(method),
                shop.retry_days_later(),
                shop.fix_and_retry(),
            ];
            assert_eq!(performed, expected, "{method} with {rules:?}");
        }
    }
}

#[test]
fn a_retry_asks_before_it_may_repeat_or_lose_a_write() {
    for rules in RULES {
        let mut shop = Shop::new(rules, SCRIPT);
        for (method, code, decision, performed) in [
            (
                "compensated",
                "E0364",
                json!({ "action": "resend" }),
                "charge last",
            ),
            (
                "renamed",
                "E0362",
                json!({ "action": "answer", "value": 1 }),
                "last",
            ),
            (
                "debiting",
                "E0362",
                json!({ "action": "answer", "value": 1 }),
                "",
            ),
            ("draining", "E0364", json!({ "action": "resend" }), "last b"),
            (
                "fallback",
                "E0364",
                json!({ "action": "fail", "message": "paid" }),
                "last",
            ),
            (
                "doubt",
                "E0362",
                json!({ "action": "answer", "value": 1 }),
                "",
            ),
        ] {
            let instance = format!("Till/{method}");
            shop.fail(method);
            assert_eq!(shop.fix_and_retry(), "", "{method} with {rules:?}");
            assert_eq!(
                shop.status(&instance),
                format!("suspended {code}"),
                "{method} with {rules:?}"
            );
            shop.resume(&instance, Some(decision));
            assert_eq!(
                [shop.performed(), shop.status(&instance)],
                [performed, "waiting"],
                "{method} with {rules:?}"
            );
        }
    }
}

#[test]
fn a_retry_reports_what_the_changed_fields_do_to_it() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    for (method, report) in [
        ("aliasing", "the copy of an object"),
        ("guarded", "without reaching"),
    ] {
        shop.fail(method);
        shop.fix_and_retry();
        let notes = shop.notes(&format!("Till/{method}"));
        assert!(notes.contains(report), "{notes}");
    }
}

#[test]
fn a_completed_step_changes_the_fields_once() {
    for rules in RULES {
        let mut shop = Shop::new(rules, SCRIPT);
        assert_eq!(shop.fail("nested"), "first a b");
        assert_eq!(shop.retry_days_later(), "");
        assert_eq!(shop.fix_and_retry(), "last first!");
        shop.send("Till/nested", "show");
        assert_eq!(shop.performed(), "2/100/undefined", "{rules:?}");
    }
}

#[test]
fn a_retry_reads_its_own_assignment_and_keeps_that_of_a_later_message() {
    for rules in RULES {
        let mut shop = Shop::new(rules, SCRIPT);
        shop.fail("assigning");
        shop.send("Till/assigning", "overwrite");
        assert_eq!(shop.retry_days_later(), "");
        assert_eq!(shop.fix_and_retry(), "last mine!");
        shop.send("Till/assigning", "show");
        assert_eq!(shop.performed(), "0/0/theirs", "{rules:?}");
    }
}

#[test]
fn a_retry_asks_before_it_keeps_a_second_addition() {
    let undo = json!({ "action": "answer", "value": null });
    for (method, decision, count) in [
        ("counting", undo.clone(), 1),
        ("counting", json!({ "action": "resend" }), 2),
        ("countingEarly", undo, 1),
    ] {
        let mut shop = Shop::new(Rules::Current, SCRIPT);
        let instance = format!("Till/{method}");
        shop.fail(method);
        assert_eq!(shop.fix_and_retry(), "");
        assert_eq!(shop.status(&instance), "suspended E0364");
        shop.resume(&instance, Some(decision));
        shop.send(&instance, "show");
        assert_eq!(shop.performed(), format!("last {count}/0/undefined"));
    }
}

#[test]
fn a_retry_does_not_cancel_what_its_method_has_started() {
    let mut shop = Shop::new(Rules::Current, SCRIPT);
    shop.send("Balance/job", "open");
    shop.fail("replacing");
    assert_eq!(shop.fix_and_retry(), "last");
    shop.wait(2 * 24 * 60 * MINUTE_MS);
    assert_eq!(shop.performed(), "job");
}
