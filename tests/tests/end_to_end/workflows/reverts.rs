//! Rolls back actors and loops whose state a release has changed.

use serde_json::json;
use tests::wait::{TIMEOUT, until};

use super::Shop;

const ACCOUNT: &str = "import { actor, step } from 'troupe';
export const Account = actor(class {
  euros = 0;
  add(amount) { return this.euros += amount; }
  bill(month) { return step('pay', () => crypto.randomUUID(), { key: month }); }
}, {});";

fn account(field: &str, options: &str) -> String {
    let renamed = ACCOUNT.replace("euros", field);
    renamed.replace("{});", &format!("{{ {options} }});"))
}

#[test]
fn a_revert_of_several_releases_keeps_fields_and_keyed_steps() {
    let mut shop = Shop::with(ACCOUNT);
    shop.deploy(&account("sum", "formerly: { sum: 'euros' }"))
        .expect_code(0);
    let latest = account("total", "formerly: { total: 'sum' }")
        .replace("= 0;", "= 0; visits = 0; visit() { return ++this.visits; }")
        .replace("'pay'", "'charge'")
        .replace("key: month", "key: month, formerly: 'pay'");
    shop.deploy(&latest).expect_code(0);
    shop.call("Account/1 add 5");
    shop.call("Account/1 visit");
    let receipt = shop.call("Account/1 bill 1");

    let reverted = shop.deploy(ACCOUNT).expect_code(0);
    assert!(reverted.stdout.contains("`visits` is set aside"));
    assert_eq!(shop.call("Account/1 add 1"), 6);
    assert_eq!(shop.call("Account/1 bill 1"), receipt);
    shop.0.nodes[0].kill();
    shop.0.nodes[0].restart();

    let fixed = latest.replace("'sum'", "'euros'");
    let again = shop.deploy(&fixed).expect_code(0);
    assert!(again.stdout.contains("`visits` returns"));
    assert_eq!(shop.call("Account/1 visit"), 2);
    assert_eq!(shop.call("Account/1 add 0"), 6);
    shop.troupe("replay Account/1").expect_code(0);
}

#[test]
fn without_revert_only_idle_actors_return_until_a_deploy_converts_the_others() {
    let shop = Shop::with(ACCOUNT);
    shop.call("Account/idle add 5");
    shop.call("Account/used add 5");
    shop.call("Account/read add 5");
    let cents = account(
        "cents",
        "version: 2, migrate: old => ({ cents: old.euros * 100 })",
    );
    shop.deploy(&cents).expect_code(0);
    shop.deploy(&cents.replace("amount", "more")).expect_code(0);
    shop.call("Account/used add 100");
    assert_eq!(shop.call("Account/read add 0"), 500);
    shop.deploy(ACCOUNT).expect_code(1);
    assert_eq!(shop.call("Account/idle add 0"), 5);
    assert_eq!(shop.call("Account/read add 0"), 5);
    shop.troupe("replay Account/read").expect_code(0);

    let careless = "version: 3, migrate: old => ({ euros: old.cents / 100 })";
    shop.deploy(&account("euros", careless))
        .expect_code(1)
        .reports(&["handle `from === 1`"]);
    let options =
        "version: 3, migrate: (old, from) => from === 2 ? { euros: old.cents / 100 } : old";
    shop.deploy(&account("euros", options)).expect_code(0);
    assert_eq!(shop.call("Account/used add 0"), 6);

    // An idle actor gets its earlier state even if there is a `revert`, which cannot undo this conversion.
    let lossy = account(
        "cents",
        "version: 4, migrate: old => ({ cents: 0 }), revert: { 3: now => ({ euros: now.cents }) }",
    );
    shop.deploy(&lossy).expect_code(0);
    shop.deploy(&lossy.replace("amount", "more")).expect_code(0);
    shop.deploy(&account("euros", options)).expect_code(0);
    assert_eq!(shop.call("Account/used add 0"), 6);
}

#[test]
fn a_loop_reverts_its_state_and_sets_its_variables_aside() {
    let first = "import { sleep, state, upgrade, workflow } from 'troupe';
export const Plan = workflow(async () => {
  const due = state({ euros: 5 });
  for (;;) {
    await upgrade();
    await sleep(100);
  }
}, { query: { due: due => due } });";
    let second = first
        .replace(
            "{ euros: 5 });",
            "{ cents: 0 }, { version: 2, migrate: old => ({ cents: old.euros * 100 }),
    revert: { 1: now => ({ euros: now.cents / 100 }) } });
  let fees = 0;",
        )
        .replace(
            "await upgrade();",
            "await upgrade();\n    if (!due.fees) { due.cents += 100; due.fees = ++fees; }",
        );
    let shop = Shop::with(first);
    shop.troupe("start Plan --key 1").expect_code(0);
    for (source, expected) in [
        (second.as_str(), json!({ "cents": 600, "fees": 1 })),
        (first, json!({ "euros": 6 })),
        (second.as_str(), json!({ "cents": 700, "fees": 2 })),
    ] {
        shop.deploy(source).expect_code(0);
        until("the loop has moved", TIMEOUT, || {
            (shop.troupe("get Plan/1 --query due").json() == expected).then_some(())
        });
    }
}

#[test]
fn runs_that_wait_for_a_limit_begin_in_the_restored_code() {
    let good = "import { until, workflow } from 'troupe';
export const Order = workflow(class {
  async run() { await until(() => this.isPacked); return 900; }
  pack() { this.isPacked = true; }
}, { limit: { runs: 1 } });";
    let shop = Shop::with(good);
    shop.deploy(&good.replace("900", "9000")).expect_code(0);
    for key in 1..=2 {
        shop.troupe(&format!("start Order --key {key} --wait turn"))
            .expect_code(0);
    }
    shop.deploy(good).expect_code(0);
    for (order, price) in [("Order/1", 9000), ("Order/2", 900)] {
        shop.troupe(&format!("send {order} pack")).expect_code(0);
        assert_eq!(shop.await_status(order, "completed")["result"], price);
    }
}

#[test]
fn a_renamed_property_of_the_input_of_a_loop_needs_a_fallback() {
    let source = |period: &str| {
        format!(
            "import {{ sleep, upgrade, workflow }} from 'troupe';
export const Plan = workflow(async input => {{ for (;;) {{ await sleep({period}); await upgrade(); }} }});"
        )
    };
    let shop = Shop::with(&source("input.period"));
    shop.troupe(r#"start Plan --key 1 --input {"period":"1d"} --wait turn"#)
        .expect_code(0);
    let refused = shop.deploy(&source("input.interval")).expect_code(1);
    refused.reports(&["(such as 1)", "`input.interval ?? input.period`"]);
    let defaulted = shop.deploy(&source("input.interval ?? 5")).expect_code(1);
    defaulted.reports(&["Plan/1 holds `period`"]);
    let kept = shop.deploy(&source("input.interval ?? input.period"));
    assert!(!kept.expect_code(0).stderr.contains("reads `interval`"));
}

#[test]
fn a_rollback_leaves_a_loop_whose_input_the_earlier_code_cannot_read() {
    let source = |price: &str| {
        format!(
            "import {{ sleep, state, upgrade, workflow }} from 'troupe';
export const Plan = workflow(async input => {{
  const bill = state({{ last: '', rounds: 0 }});
  for (;;) {{ await upgrade(); bill.last = {price}; bill.rounds++; await sleep(50); }}
}}, {{ query: {{ bill: bill => bill }} }});"
        )
    };
    let shop = Shop::with(&source("`old ${input.cents * 1}`"));
    shop.troupe(r#"start Plan --key early --input {"cents":5} --wait turn"#)
        .expect_code(0);
    let renamed = source("`new ${input.price ?? input.cents}`");
    shop.deploy(&renamed).expect_code(0);
    shop.troupe(r#"start Plan --key late --input {"price":7} --wait turn"#)
        .expect_code(0);
    let bill = |key: &str| shop.troupe(&format!("get Plan/{key} --query bill")).json();
    let bills_later = |key: &str| {
        let rounds = bill(key)["rounds"].as_u64().unwrap();
        until("further rounds", TIMEOUT, || {
            let now = bill(key);
            (now["rounds"].as_u64()? > rounds + 2).then(|| now["last"].clone())
        })
    };
    assert_eq!(bills_later("early"), "new 5");

    let rollback = shop.troupe("rollback Plan").expect_code(1);
    rollback.reports(&["1 instance of Plan (such as late)"]);
    assert_eq!(bills_later("early"), "old 5");
    assert_eq!(bills_later("late"), "new 7");

    let fixed = source("`fixed ${input.cents ?? input.price}`");
    shop.deploy(&fixed).expect_code(0);
    assert_eq!(bills_later("late"), "fixed 7");
}

#[test]
fn a_rollback_names_the_commands_for_suspended_runs_and_dead_letters() {
    let good = "import { actor, schedule, sleep, workflow } from 'troupe';
export const Alarm = actor(class { plan() { schedule.set('ring', { after: 1 }); } ring() { /* bug */ } });
export const Order = workflow(async () => { await sleep(1); /* bug */ });";
    let shop = Shop::with(good);
    shop.deploy(&good.replace("/* bug */", "globalThis.missing.x;"))
        .expect_code(0);
    shop.troupe("call Alarm/1 plan").expect_code(0);
    shop.troupe("start Order --key 1").expect_code(0);
    shop.await_status("Order/1", "suspended");
    until("the dead letter", TIMEOUT, || {
        let listed = shop.troupe("dead-letters list").stdout;
        listed.contains("Alarm").then_some(())
    });
    let retry = "`troupe dead-letters retry --to Alarm --code E0301`";
    let rollback = shop.troupe("rollback Alarm").expect_code(0);
    rollback.reports(&[retry]);
    let fix = shop.deploy(&format!("{good}\nconsole;")).expect_code(0);
    fix.reports(&[retry, "`troupe resume Order"]);
}
