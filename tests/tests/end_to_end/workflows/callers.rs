//! Deploys and rollbacks that change the methods which old callers still use.

use super::*;

const SOURCE: &str = "import { actor, remote, saga, schedule, step, until, workflow } from 'troupe';
export const Till = actor(class {
  cents = 0;
  charge(cents) { this.cents += cents; }
  refund(cents) { this.cents -= cents; }
  book(cents, fee) { this.cents += cents - fee; }
  plan() { schedule.set('monthly', { after: '30d', method: 'bill', args: [7] }); }
  bill(due, cents) { this.cents += cents; }
  total() { return this.cents; }
}, { formerly: {} });
export const Order = workflow(class {
  async run() {
    await saga(async () => {
      await step('first', () => remote(Till, 1).charge(1000), { undo: () => remote(Till, 1).refund(1000) });
      this.isPaid = true;
      await until(() => this.isPacked);
      await step('second', () => remote(Till, 1).book(50, 3));
    });
  }
  async paid() { await until(() => this.isPaid); return true; }
  pack() { return this.isPacked = true; }
});";

fn reordered() -> String {
    SOURCE
        .replace("(cents, fee)", "(fee, cents)")
        .replace("(50, 3)", "(3, 50)")
}

fn start_order(shop: &Shop, key: u32) {
    shop.troupe(&format!("start Order --key {key}"))
        .expect_code(0);
    shop.call(&format!("Order/{key} paid"));
}

#[test]
fn a_deploy_names_the_live_callers_and_formerly_makes_their_calls_work() {
    let shop = Shop::with(SOURCE);
    start_order(&shop, 1);
    start_order(&shop, 2);
    shop.troupe("call Till/1 plan").expect_code(0);
    shop.troupe("pause Till/1").expect_code(0);
    shop.troupe("send Till/1 book 200 100").expect_code(0);
    let changed = reordered()
        .replace("charge(", "take(")
        .replace("refund(", "giveBack(")
        .replace("(due, ", "(due, tax = 0, ")
        .replace("[7]", "[0, 7]");
    let refused = shop.deploy(&changed).expect_code(1);
    assert!(!refused.stderr.contains("charge"), "{}", refused.stderr);
    refused.reports(&[
        "`refund`",
        "Order/1, Order/2",
        "queued messages (to Till/1)",
        "schedules (of Till/1)",
    ]);

    let decisions = "{ giveBack: 'refund', book: 'book(cents, fee)', bill: 'bill(due, cents)' }";
    shop.deploy(&changed.replace("{}", decisions))
        .expect_code(0);
    shop.deploy(&changed).expect_code(1).reports(&["`refund`"]);
    shop.troupe("resume Till/1").expect_code(0);
    shop.call("Order/1 pack");
    shop.troupe("cancel Order/2").expect_code(0);
    shop.await_status("Order/1", "completed");
    shop.await_status("Order/2", "cancelled");
    assert_eq!(shop.call("Till/1 total"), 1147);
}

#[test]
fn a_revert_suspends_shifted_calls_until_they_are_cancelled_answered_or_accepted() {
    let mut shop = Shop::with(SOURCE);
    shop.deploy(&reordered()).expect_code(0);
    (1..=3).for_each(|key| start_order(&shop, key));
    shop.deploy(SOURCE).expect_code(0);
    for order in ["Order/1", "Order/2", "Order/3"] {
        shop.call(&format!("{order} pack"));
        assert_eq!(
            shop.await_status(order, "suspended")["error"]["code"],
            "E0351"
        );
    }
    shop.0.nodes[0].kill();
    shop.0.nodes[0].restart();
    assert_eq!(shop.call("Till/1 total"), 3000);

    shop.troupe("cancel Order/1").expect_code(0);
    shop.await_status("Order/1", "cancelled");
    shop.troupe("resume Order/2 --answer null --keep-program")
        .expect_code(0);
    shop.await_status("Order/2", "completed");
    shop.deploy(&SOURCE.replace("{}", "{ book: 'book(fee, cents)' }"))
        .expect_code(0);
    // The deployed code would have sent the arguments in the other order.
    let refused = shop.troupe("resume Order/3").expect_code(1);
    refused.reports(&["--accept requests", "--keep-program"]);
    shop.troupe("resume Order/3 --keep-program").expect_code(0);
    shop.await_status("Order/3", "completed");
    assert_eq!(shop.call("Till/1 total"), 2047);
}

#[test]
fn callers_and_schedules_follow_a_rename_and_its_revert() {
    let first = SOURCE.replace("'monthly'", "'bill'").replace(
        "total()",
        "stop() { return [schedule.delete('bill'), schedule.delete('bill')].join(); } total()",
    );
    let renamed = first
        .replace("book(cents, fee)", "enter(fee, cents)")
        .replace("book(50, 3)", "enter(3, 50)")
        .replace("bill", "invoice")
        .replace("{}", "{ enter: 'book(cents, fee)', invoice: 'bill' }");
    let shop = Shop::with(&first);
    shop.troupe("call Till/1 plan").expect_code(0);
    shop.deploy(&renamed).expect_code(0);
    shop.troupe("call Till/1 plan").expect_code(0);
    assert_eq!(shop.call("Till/1 stop"), "true,false");
    shop.troupe("call Till/1 plan").expect_code(0);
    start_order(&shop, 1);

    shop.deploy(&first).expect_code(0);
    shop.deploy(&first.replace("[7]", "[8]")).expect_code(0);
    shop.call("Order/1 pack");
    shop.await_status("Order/1", "completed");
    shop.troupe("call Till/1 invoice 0 7").expect_code(0);
    assert_eq!(shop.call("Till/1 total"), 1054);
    assert_eq!(shop.call("Till/1 stop"), "true,false");
}

#[test]
fn the_removal_of_an_actor_reports_its_schedules_and_its_callers() {
    let shop = Shop::with(SOURCE);
    let manifest = r#"{ "name": "shop", "entries": ["shop.js"] }"#;
    std::fs::write(shop.1.path().join("troupe.project.json"), manifest).unwrap();
    shop.troupe("deploy").expect_code(0);
    start_order(&shop, 1);
    let rest = "import { workflow } from 'troupe'; export const Order = workflow(async () => 1);";
    shop.deploy(rest)
        .expect_code(0)
        .reports(&["schedules of its instances keep firing"]);
    shop.troupe("deploy --prune")
        .expect_code(0)
        .reports(&["Till is removed, but may still be called by waiting runs (Order/1)"]);
}

#[test]
fn a_caller_with_a_new_argument_needs_its_actor() {
    let till =
        "import { actor } from 'troupe'; export const Till = actor(class { add(cents) {} });";
    let shop = Shop::with(till);
    let order = "import { remote, workflow } from 'troupe'; import { Till } from './shop.js';
export const Order = workflow(async () => remote(Till, 1).add(500, 'JPY'));";
    let write = |file: &str, text: &str| std::fs::write(shop.1.path().join(file), text).unwrap();
    write("shop.js", &till.replace("cents", "cents, currency = 'EUR'"));
    write("order.js", order);
    shop.troupe("deploy order.js")
        .expect_code(1)
        .reports(&["would ignore an argument"]);
    shop.troupe("deploy order.js shop.js").expect_code(0);
}
