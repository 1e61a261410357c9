//! Tests the operations on tables and their errors.

use std::sync::Arc;

use cluster::record::TurnOutcome;

use super::*;

/// Rows 1 to 5 with the days `b`, `a`, `b`, `a`, `b`.
const FILLED: &str = r#"
  rows = table({ indexes: { byDay: ["day"], byTown: ["home.town"] } });
  result = null;
  fill() { for (let id = 1; id <= 5; id++) this.rows.set(id, { id, day: id % 2 ? "b" : "a", tags: [] }); }
  get shown() { return this.result; }
  get ids() { return [...this.rows.keys()]; }
  get wrong() { return this.rows.delete(1); }
"#;

/// Runs each body as a method of its own instance, after the rows are stored. Returns the result or the error, and the keys.
fn outcomes(bodies: &[&str]) -> Vec<(String, String)> {
    let methods = bodies.iter().enumerate().map(|(at, body)| {
        format!("async case{at}() {{ const t = this.rows, ids = rows => rows.map(it => it.id); this.result = await (async () => {{ {body} }})(); }}")
    });
    let program = Arc::new(compile(&format!(
        "export const Shop = actor(class {{ {FILLED} {} }});",
        String::from_iter(methods)
    )));
    let outcome = |at| {
        let mut shop = Shop::new(&program);
        shop.call("fill", "");
        shop.call(&format!("case{at}"), "");
        shop.wait(1000);
        let steps = query::history(shop.sandbox.state(), &shop.address, 1, 100).unwrap();
        let error = steps.iter().find_map(|(_, step)| match &step.outcome {
            TurnOutcome::Trapped(error) | TurnOutcome::Suspended(error) => {
                Some(error.message.clone())
            }
            _ => step.details.facts.iter().find_map(|fact| match fact {
                cluster::record::Fact::HandlerFailed(failed) => Some(failed.error.message.clone()),
                _ => None,
            }),
        });
        (
            error.unwrap_or_else(|| shop.get("shown").unwrap()),
            shop.get("ids").unwrap(),
        )
    };
    (0..bodies.len()).map(outcome).collect()
}

#[test]
fn a_table_is_a_map_in_the_order_of_its_keys() {
    let cases = [
        (
            "return [t.size, t.has(2), t.has('2'), t.get(9) ?? null]",
            "[5,true,false,null]",
        ),
        ("return ids(t.range({ from: 2, to: 4 }))", "[2,3,4]"),
        (
            "return ids(t.range({ after: 2, before: 5, reverse: true }))",
            "[4,3]",
        ),
        ("return ids(t.range({ limit: 0 }))", "[]"),
        (
            "return ids(t.byDay.range({ from: 'b', to: 'b', limit: 2 }))",
            "[1,3]",
        ),
        ("return ids(t.byDay.range({ after: ['b', 1] }))", "[3,5]"),
        (
            "t.update(2, it => { it.day = 'c'; }); t.delete(1); return ids(t.byDay.range())",
            "[4,3,5,2]",
        ),
        (
            "t.update(1, it => ({ id: 1, home: { town: 'x' } })); return ids(t.byTown.range({ from: 'x' }))",
            "[1]",
        ),
        (
            "return t.update(1, it => it.tags.push('x')).tags",
            r#"["x"]"#,
        ),
        (
            "return t.update(1, it => (it.home = { town: 'x' })).id",
            "1",
        ),
        ("return t.set('n', 1).update('n', it => it + 1)", "2"),
        (
            "t.set(['a', 1], { id: 6 }).set(['ab', 0], { id: 7 }); return ids(t.range({ from: ['a'], to: ['a'] }))",
            "[6]",
        ),
        (
            "t.set(6, { id: 6, day: new Date(0) }); return ids(t.byDay.range({ from: '1970', to: new Date(1) }))",
            "[6]",
        ),
        (
            "t.set(6, { n: 2n ** 70n, at: new Date(5) }); await sleep(1); return [String(t.get(6).n), t.get(6).at.getTime()]",
            r#"["1180591620717411303424",5]"#,
        ),
        (
            "const seen = []; for (const [key] of t) { seen.push(key); t.delete(key + 1); if (key === 5) t.set(9, 0); await sleep(1); } return seen",
            "[1,3,5,9]",
        ),
        (
            "t.clear(); t.set(7, 0); await sleep(1); return [t.size, ...t.keys(), t.byDay.range().length]",
            "[1,7,1]",
        ),
        (
            "const all = []; for (let next; ([next] = t.range({ limit: 1 })), next; t.delete(next.id)) all.push(next.id); return all",
            "[1,2,3,4,5]",
        ),
    ];
    for ((result, _), (body, expected)) in outcomes(&cases.map(|it| it.0)).iter().zip(cases) {
        assert_eq!(result, expected, "{body}");
    }
}

#[test]
fn a_change_that_would_be_lost_fails_and_leaves_the_rows() {
    let cases = [
        ("t.delete(1); t.get(2).day = 'c'", "update(key"),
        ("t.range()[0].tags.push(1)", "update(key"),
        (
            "const row = { id: 6 }; t.set(6, row); row.id = 7",
            "update(key",
        ),
        (
            "t.set(6, { at: new Date() }); t.get(6).at.setFullYear(1)",
            "frozen",
        ),
        ("t[6] = {}", "not extensible"),
        ("t.update(9, it => it)", "none with the key 9"),
        ("t.update(1, async it => { it.id = 0; })", "cannot be async"),
        (
            "t.update(1, it => { it.day = 'c'; return { ...it, id: 0 }; })",
            "either change the row",
        ),
        ("t.set(6, { seen: new Set() })", "not an instance of `Set`"),
        ("t.set(6, new (class Visit {})())", "`Visit`"),
        ("t.set(6, undefined)", "`undefined`"),
        ("t.set({}, 1)", "the key of a row"),
        ("t.set(NaN, 1)", "the key of a row"),
        ("t.set(6, { day: ['a'] })", "cannot sort"),
        ("t.set(6, 'x'.repeat(600_000))", "512 KiB"),
        ("t.range({ prefix: 1 })", "no option `prefix`"),
        ("this.rows = new Map()", "cannot be replaced"),
        ("this.other = table()", "must initialize a field"),
        ("return JSON.stringify(t)", "read its rows"),
        ("await until(() => t.delete(1))", "cannot change a table"),
    ];
    for ((error, keys), (body, expected)) in outcomes(&cases.map(|it| it.0)).iter().zip(cases) {
        assert!(error.contains(expected), "{body}: {error}");
        assert_eq!(keys, "[1,2,3,4,5]", "{body}");
    }
    let mut shop = Shop::new(&Arc::new(compile(&format!(
        "export const Shop = actor(class {{ {FILLED} }});"
    ))));
    shop.call("fill", "");
    assert!(
        shop.get("wrong")
            .unwrap_err()
            .contains("cannot change a table")
    );
}

fn counter(field: &str) -> Arc<Program> {
    Arc::new(compile(&format!(
        "export const Shop = actor(class {{
          rows = {field};
          add(first, count) {{ for (let id = first; id < first + count; id++) this.rows.set(id, {{ cents: id }}); }}
          close() {{ deleteSelf(); }}
          get total() {{ let sum = 0; for (const row of this.rows.values()) sum += row.cents; return sum; }}
        }});"
    )))
}

#[test]
fn a_rollback_returns_to_the_earlier_rows_or_needs_revert() {
    let migrate = "version: 2, migrate: row => ({ cents: Math.min(row.cents, 1) })";
    let (first, second) = (
        counter("table()"),
        counter(&format!("table({{ {migrate} }})")),
    );
    let mut shop = Shop::new(&first);
    shop.call("add", "1, 3");
    shop.deploy(&second, false);
    shop.call("add", "0, 0");
    assert_eq!(shop.get("total").unwrap(), "3");
    shop.deploy(&first, true);
    shop.call("add", "0, 0");
    assert_eq!(shop.get("total").unwrap(), "6");

    shop.deploy(&second, false);
    shop.call("add", "10, 1");
    shop.deploy(&first, true);
    shop.call("add", "0, 0");
    assert_eq!(
        (shop.view().program, shop.get("total").unwrap()),
        (id(&second), "13".to_owned())
    );
    shop.deploy(
        &counter(&format!(
            "table({{ {migrate}, revert: row => ({{ cents: -row.cents }}) }})"
        )),
        false,
    );
    shop.call("add", "0, 0");
    shop.deploy(&first, true);
    shop.call("add", "0, 0");
    assert_eq!(shop.get("total").unwrap(), "-13");
}

#[test]
fn a_migrate_that_was_written_for_another_version_converts_nothing() {
    let version = |number| {
        counter(&format!(
            "table({{ version: {number}, migrate: row => ({{ cents: row.cents * 100 }}) }})"
        ))
    };
    let mut shop = Shop::new(&counter("new Map()"));
    shop.call("add", "1, 2");
    for number in [2, 3] {
        shop.deploy(&version(number), false);
        shop.call("add", "0, 0");
        assert_eq!(shop.get("total").unwrap(), "300");
    }
    assert_eq!(shop.view().program, id(&version(2)));
}

#[test]
fn a_table_returns_to_a_map_and_migrate_sees_the_real_instance() {
    let map = counter("new Map()");
    let mut shop = Shop::new(&counter(
        "table(); rate = 1; setRate(rate) { this.rate = rate; }",
    ));
    shop.call("add", "1, 2");
    shop.call("setRate", "100");
    let migrate = "table({ version: 2, migrate: row => ({ cents: row.cents * this.rate }) }); rate = 1; setRate(rate) {}";
    shop.deploy(&counter(migrate), false);
    shop.call("add", "0, 0");
    assert_eq!(shop.get("total").unwrap(), "300");

    let mut shop = Shop::new(&map);
    shop.call("add", "1, 2");
    shop.deploy(&counter("table()"), false);
    shop.call("add", "3, 1");
    shop.deploy(&map, true);
    shop.call("add", "4, 1");
    assert_eq!(
        (shop.view().program, shop.get("total").unwrap()),
        (id(&map), "10".to_owned())
    );
}

#[test]
fn converted_rows_need_revert_also_after_their_migrate_is_gone() {
    let first = counter("table()");
    let mut shop = Shop::new(&first);
    shop.call("add", "1, 1");
    let last = counter("table({ version: 2, indexes: { byCents: ['cents'] } })");
    for program in [
        &counter("table({ version: 2, migrate: row => ({ cents: row.cents * 100 }) })"),
        &last,
        &first,
    ] {
        shop.deploy(program, false);
        shop.call("add", "2, 1");
    }
    assert_eq!(shop.view().program, id(&last));
}

#[test]
fn a_deleted_actor_leaves_no_rows_behind() {
    let mut shop = Shop::new(&counter("table({ indexes: { byCents: ['cents'] } })"));
    shop.call("add", "1, 2000");
    shop.call("close", "");
    shop.call("add", "1, 1");
    assert_eq!(shop.get("total").unwrap(), "1");
    assert!(shop.table_keys() > 4000);
    shop.wait(25 * 60 * 60 * 1000);
    assert!(shop.table_keys() < 10);
    shop.call("close", "");
    shop.wait(400 * 24 * 60 * 60 * 1000);
    assert_eq!(shop.table_keys(), 0);
}
