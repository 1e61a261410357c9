//! Tables, queries across instances, and the limits that lead to tables.

use super::*;

const CLINIC: &str = "import { actor, sleep, step, table, workflow } from 'troupe';
export const Calendar = actor(class {
  visits = table({ indexes: { byDay: ['day'] } });
  #debt = 0;
  add(count) { for (let id = 0; id < count; id++) this.visits.set(id, { day: id % 2, cents: 100 }); }
  charge(id, cents) { this.#debt -= cents; return this.visits.update(id, visit => { visit.cents += cents; }).cents; }
  get balance() { return this.#debt; }
  get first() { return this.visits.get(0)?.cents; }
});
export const Order = workflow(() => step('ship', () => sleep('1d'), { timeout: '2d' }));
";

fn clinic(count: usize) -> Shop {
    let shop = Shop::with(CLINIC);
    shop.call(&format!("Calendar/north add {count}"));
    shop
}

#[test]
fn a_query_sees_getters_private_fields_rows_and_steps() {
    let shop = clinic(1100);
    shop.call("Calendar/south add 2");
    shop.call("Calendar/south charge 1 50");
    let rows = |words: &str| {
        shop.troupe(&format!("{words} -o json"))
            .expect_code(0)
            .json()
    };
    let found = rows(r##"query Calendar --where s.balance<0 --select s["#debt"]"##);
    assert_eq!(
        found["rows"],
        serde_json::json!([{ "instance": "Calendar/south", "value": -50 }])
    );
    shop.troupe("query Calendar --where s.ballance<0")
        .expect_code(1)
        .reports(&["`ballance`", "balance"]);
    let sums = rows("query Calendar --table visits --by s.day --sum s.cents");
    assert_eq!(
        sums["sums"],
        serde_json::json!({ "0": 55100.0, "1": 55150.0 })
    );
    shop.troupe("query Calendar --table visits --sum s.euros")
        .expect_code(1)
        .reports(&["no number"]);
    let page = rows("rows Calendar/north visits --index byDay --reverse --limit 2000");
    let keys = Vec::from_iter(
        page["rows"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["key"].as_u64().unwrap()),
    );
    let [odd, even] = [1, 0].map(|day| (0..1100).rev().filter(move |id| id % 2 == day));
    assert_eq!(keys, Vec::from_iter(odd.chain(even)));
    shop.troupe("start Order --key 1").expect_code(0);
    until("the step", TIMEOUT, || {
        let found = rows("query Order --where w.steps.includes('ship') --select w.key");
        (found["rows"][0]["value"] == "1").then_some(())
    });
}

#[test]
fn all_pages_of_a_table_show_one_state() {
    let shop = clinic(3);
    let page = |cursor: &serde_json::Value| {
        let request = serde_json::json!({ "table": { "field": "visits" }, "select": "s => s.cents", "limit": 2, "cursor": cursor });
        let response = shop
            .0
            .any()
            .http()
            .post("/v1/workers/Calendar/query", &request);
        response.expect(200).body
    };
    let first = page(&serde_json::Value::Null);
    shop.call("Calendar/north charge 2 50");
    assert_eq!(page(&first["next"])["rows"][0]["value"], 100);
}

#[test]
fn past_steps_are_replayed_and_forked_with_the_rows_of_their_time() {
    let shop = clinic(2);
    for cents in [10, 20] {
        shop.call(&format!("Calendar/north charge 0 {cents}"));
    }
    shop.troupe("verify Calendar/north")
        .expect_code(0)
        .prints(&["all as recorded"]);
    let fork =
        shop.troupe(r#"fork Calendar/north --at 3 --message {"type":"charge","args":[0,1]}"#);
    fork.expect_code(0).prints(&["111"]);
    assert_eq!(shop.troupe("get Calendar/north --query first").json(), 130);
}

#[test]
fn a_recording_that_begins_midway_has_the_rows_that_it_reads() {
    let shop = clinic(3);
    for id in [0, 0, 1] {
        shop.call(&format!("Calendar/north charge {id} 10"));
    }
    shop.troupe("record Calendar/north --from 4 --to visits")
        .expect_code(0);
    shop.troupe("test visits.test.js").expect_code(0);
    let converted = CLINIC.replace("indexes:", "version: 2, migrate: it => it, indexes:");
    std::fs::write(shop.1.path().join("shop.js"), converted).unwrap();
    shop.troupe("test visits.test.js")
        .expect_code(1)
        .prints(&["only some of its rows"]);
    let other = CLINIC.replace("update(id,", "update(2,");
    std::fs::write(shop.1.path().join("shop.js"), other).unwrap();
    shop.troupe("test visits.test.js")
        .expect_code(1)
        .prints(&["E0371"]);
}

#[test]
fn a_deploy_rehearses_on_rows_and_waits_for_their_conversion() {
    let shop = clinic(1500);
    shop.deploy(&CLINIC.replace("?.cents", "?.amount"))
        .expect_code(1)
        .reports(&["`amount`", "`cents`"]);
    let migrate = |body: &str| {
        CLINIC.replace(
            "indexes:",
            &format!("version: 2, migrate(visit) {{ {body} }}, indexes:"),
        )
    };
    shop.deploy(&migrate("return visit.price.net;"))
        .expect_code(1)
        .reports(&["at the key 0"]);
    shop.deploy(&migrate("return { ...visit, cents: 7 };"))
        .expect_code(0)
        .prints(&["migrated 1 running instance"]);
    assert_eq!(
        shop.troupe("query Calendar --table visits --sum s.cents")
            .json(),
        10500
    );
    shop.troupe("restart Calendar/north").expect_code(0);
    assert_eq!(shop.troupe("get Calendar/north --query first").json(), 7);
    shop.troupe("rollback Calendar").expect_code(0);
    assert_eq!(shop.troupe("get Calendar/north --query first").json(), 100);
}

#[test]
fn a_corrected_migration_runs_again_after_a_rollback() {
    let shop = clinic(2);
    let scaled = |factor: u32| {
        let options = format!(
            "version: 2, migrate: it => ({{ ...it, was: it.cents, cents: it.cents * {factor} }}), \
             revert: ({{ was, ...it }}) => ({{ ...it, cents: was }}), indexes:"
        );
        CLINIC.replace("indexes:", &options)
    };
    shop.deploy(&scaled(10)).expect_code(0);
    shop.call("Calendar/north charge 1 5");
    shop.troupe("rollback Calendar").expect_code(0);
    shop.deploy(&scaled(100)).expect_code(0);
    assert_eq!(
        shop.troupe("get Calendar/north --query first").json(),
        10_000
    );
}

#[test]
fn long_work_is_listed_until_its_run_ends() {
    let shop = Shop::with(
        "import { workflow } from 'troupe';
const TEXT = 'a'.repeat(1e6);
export const Spin = workflow(async () => { for (;;) { TEXT.toUpperCase(); await null; } });",
    );
    let is_listed = || {
        shop.troupe("problems -o json")
            .stdout
            .contains("endless loop")
    };
    shop.troupe("start Spin --key 1").expect_code(0);
    until("the report", TIMEOUT, || is_listed().then_some(()));
    shop.troupe("kill Spin/1").expect_code(0);
    until("its end", TIMEOUT, || (!is_listed()).then_some(()));
}

#[test]
fn a_growing_actor_is_announced_and_its_limit_suspends_the_caller() {
    let shop = Shop::with(
        "import { actor, remote, workflow } from 'troupe';
export const Log = actor(class {
  lines = [];
  add(mib) { for (let n = 0; n < mib * 16; n++) this.lines.push(String(1000 + this.lines.length).repeat(1 << 14)); }
});
export const Order = workflow(() => remote(Log, 1).add(6));",
    );
    shop.call("Log/1 add 9");
    assert!(!shop.troupe("problems").stdout.contains("near-limit"));
    shop.call("Log/1 add 3");
    shop.troupe("problems -o json")
        .prints(&["near-limit", "table()"]);
    shop.troupe(&format!("doctor --url {}", shop.0.any().url()))
        .prints(&["Log in default", "table()"]);
    shop.troupe("start Order --key 1").expect_code(0);
    assert_eq!(
        shop.await_status("Order/1", "suspended")["error"]["code"],
        "E0408"
    );
    assert!(!shop.troupe("dead-letters list").stdout.contains("Log/1"));
}

#[test]
fn the_retry_of_a_dead_letter_repeats_no_write_to_a_table() {
    let shop = Shop::with(
        "import { FinalError, actor, remote, step, table } from 'troupe';
export const Bank = actor(class {
  isOpen = false;
  open() { this.isOpen = true; }
  pay() {}
  check() { if (!this.isOpen) throw new FinalError('closed'); }
});
export const Till = actor(class {
  rows = table();
  async payAll() {
    for (const key of ['a', 'b']) await step('pay', async () => { await remote(Bank, 1).pay(); this.rows.set(key, 'paid'); });
    await step('check', () => remote(Bank, 1).check());
    this.rows.set('done', 1);
  }
  async count() {
    this.rows.set('count', (this.rows.get('count') ?? 0) + 1);
    await step('pay', () => remote(Bank, 1).pay());
    await step('check', () => remote(Bank, 1).check());
    this.rows.set('done', 1);
  }
  refund() { this.rows.delete('a'); this.rows.set('b', 'refunded'); }
  get all() { return Object.fromEntries(this.rows); }
});",
    );
    for (key, method) in [(1, "payAll"), (2, "count")] {
        shop.troupe(&format!(r#"send Till/{key} {{"type":"{method}"}}"#))
            .expect_code(0);
    }
    until("two dead letters", TIMEOUT, || {
        let letters = shop.troupe("dead-letters list").stdout;
        (letters.contains("Till/1") && letters.contains("Till/2")).then_some(())
    });
    shop.call("Till/1 refund");
    shop.call("Bank/1 open");
    shop.troupe("dead-letters retry --to Till").expect_code(0);
    shop.await_status("Till/2", "suspended");
    shop.troupe("resume Till/2 --answer null").expect_code(0);
    let done = |key| {
        until("the end of the method", TIMEOUT, || {
            let rows = shop.troupe(&format!("get Till/{key} --query all")).json();
            (rows["done"] == 1).then_some(rows)
        })
    };
    assert_eq!(done(1), serde_json::json!({ "b": "refunded", "done": 1 }));
    assert_eq!(done(2), serde_json::json!({ "count": 1, "done": 1 }));
}
