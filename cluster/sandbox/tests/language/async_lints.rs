//! Tests the lints for retries, editions and literal options on scripts with the mistake and on similar safe ones.

use std::collections::{BTreeMap, BTreeSet};

use compiler::{Compiled, compile_files};
use sandbox::run::{Run, RunOptions};
use vm::BuildLimits;

const HELPERS: &str = "
    import { mail } from './stubs.js';
    const bank = remote('Bank'), retry = { attempts: 3 }, id = 7;
    export const Stock = act(class { take() {} give() {} getCount() {} });
    const stock = remote(Stock, 'a'), Child = act(async () => 1);
    const within = work => new Promise((resolve, reject) => { setTimeout(reject, 9); work.then(resolve, reject); });
    const raced = work => Promise.race([work, new Promise((_, reject) => setTimeout(reject, 9))]);
    async function again(work) { for (;;) try { return await work(); } catch {} }
    import twice from 'retry';
    async function reserve() { await stock.take(); }";

fn compile(edition: u32, body: &str) -> Compiled {
    let main = format!(
        "'use edition {edition}';{HELPERS}\nexport const Main = act(async self => {{ {body} }}, {{ key: m => m.id }});"
    );
    let stubs = "export const mail = remote('Mail', { wait: false });";
    let files = BTreeMap::from([
        ("main.js".to_owned(), main),
        ("stubs.js".to_owned(), stubs.to_owned()),
        (
            "node_modules/retry/package.json".to_owned(),
            r#"{ "type": "module" }"#.to_owned(),
        ),
        (
            "node_modules/retry/index.js".to_owned(),
            "export default work => work().catch(work);".to_owned(),
        ),
    ]);
    let compiled = compile_files("main.js", &files, &BuildLimits::default());
    compiled.unwrap_or_else(|rejected| panic!("{}", rejected.rendered(false).collect::<String>()))
}

/// Each line has the lints in edition 1, those in edition 2, and a worker's body. `n/a` skips an edition.
fn assert_lints(table: &str) {
    let mut failures = Vec::new();
    for line in table.trim().lines() {
        let cells: Vec<&str> = line.splitn(3, '|').map(str::trim).collect();
        for (edition, expected) in [(1, cells[0]), (2, cells[1])] {
            if expected == "n/a" {
                continue;
            }
            let lints = compile(edition, cells[2]).lints;
            let found: Vec<&str> = lints.iter().map(|lint| lint.code.code).collect();
            if found.join(" ") != expected {
                failures.push(format!("edition {edition} reports {found:?}: {line}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn defaults_that_edition_2_changes_are_reported() {
    assert_lints("
        W0027 |       | mail.confirm(id)
        W0027 |       | send(Http, { url: 'http://127.0.0.1' })
              |       | send(Mail, {}); await receive()
              |       | send(Log, 'a'); send(self, 1); remote(Stock, 'a', { wait: false }).take()
        W0030 |       | const at = new Date(); await stock.take({ times: [at] })
        W0030 |       | spawn(Child, new Map())
        W0030 |       | await remote('Other', id).add(new Set())
              |       | await stock.take(new Date().getTime(), [...new Set()]); await bank.charge(new Date())
        W0032 |       | const rates = remote('Rates', { timeout: 5, retry }); await rates.a(); await rates.b()
              |       | await call(Stock, {}, { timeout: 5, retry }); await fetch('x', { timeout: 5, retry })");
}

#[test]
fn retry_loops_that_repeat_an_effect_are_reported() {
    assert_lints("
        W0029 | W0029 | for (;;) try { await bank.charge(); await bank.ship(); break } catch {}
        W0029 | W0029 | for (;;) { try { await reserve(); await bank.ship() } catch { continue } break }
        W0029 | W0029 | await again(() => Promise.all([bank.charge(1), bank.charge(2)]))
        W0029 | W0029 | await again(() => Promise.all([1, 2].map(n => bank.charge(n))))
        n/a   | W0029 | await again(async () => { await step('a', () => bank.a()); await step('b', () => bank.b()) })
        W0029 | W0029 | await twice(async () => { await bank.charge(); await bank.ship() })
        n/a   | W0029 | await twice(async () => { await step('a', () => bank.a()); if (id) throw 1 })
              |       | await twice(async () => { if (!await bank.charge()) throw 1 })
              |       | await again(async () => { await bank.getRate(); await bank.charge() })
              |       | await again(async () => { await call(Bank, 1, { key: 'a' }); await bank.ship() })
              |       | await again(async () => { if (id) await bank.charge(); else await bank.bill() })
              |       | await again(async () => { if (id) return bank.charge(); return bank.bill() })
              |       | for (const n of [1, 2]) try { await bank.charge(n); await bank.ship(n) } catch { continue }
        W0029 |       | for (const ms of [1, 2]) try { return await within(bank.charge()) } catch {}
        W0029 |       | await again(() => within(bank.charge()))
              |       | await again(() => raced(bank.charge())); await within(bank.charge())
              |       | const charge = bank.charge(); await again(() => within(charge))");
}

#[test]
fn attempts_that_repeat_an_effect_are_reported() {
    assert_lints("
        W0029 |       | await attempt(async () => { await reserve(); await bank.charge() }, { retry })
        W0029 |       | await attempt(async () => { spawn(Child); await bank.charge() }, { retry })
        W0029 |       | await attempt(() => call(Stock, {}, { timeout: 5 }), { retry })
              |       | await attempt(async () => { await stock.getCount(); await bank.a(); await reserve() }, { retry })
              |       | await attempt(async () => { await reserve(); await bank.charge() })
        n/a   |       | await attempt(async () => { await step('a', reserve); await bank.charge() }, { retry })
        n/a   |       | await step('a', () => attempt(() => bank.charge(Date.now()), { retry }))
        n/a   | W0023 | step('a', reserve)
        n/a   | W0024 | const f = async () => step('a', reserve); await Promise.race([f(), sleep(1)])");
}

#[test]
fn retried_sagas_with_bare_undos_are_reported() {
    let table = "
        W0028 | W0028 | BEGIN undo(() => bank.refund()); await call(Bank, 1, { key: `c ${id}` }); END
              | W0028 | let n = 0; BEGIN undo(() => bank.refund()); await call(Bank, 1, { key: `c ${n++}` }); END
        W0029 | W0028 | BEGIN await call(Mail, 1); undo(() => bank.refund()); await bank.charge(); END
        W0029 | W0028 | BEGIN await bank.fee(); await bank.charge(); undo(() => bank.refund()); END
              | W0028 | BEGIN await call(Mail, 1, { key: 'm' }); undo(() => bank.refund()); await bank.charge(); END
              | W0028 | BEGIN await stock.take(); undo(() => stock.give()); END
              |       | BEGIN await bank.charge(); END
        n/a   |       | BEGIN await step('a', reserve, { undo: () => stock.give() }); END";
    let table = table.replace("BEGIN", "await attempt(() => saga(async undo => {");
    assert_lints(&table.replace("END", "await call(Ship, 1) }), { retry })"));
}

/// The runtime is the oracle: a line has a lint exactly if it fails there, and both list the same valid options.
#[test]
fn literal_options_are_reported_if_the_runtime_rejects_them() {
    let calls = "attempt(() => 1, $) | call(Stock, 1, $) | cancel(worker('A', 1), $) | forEach([], () => 1, $) | receive($)
        | send(Stock, 1, $) | spawn(Child, 1, $) | state({}, $) | step('a', () => 1, $) | until(() => true, $)
        | waitForValue(stateOf(self, 'a'), () => true, $) | attempt(() => 1, { retry: $ })
        | attempt(() => 1, { retry: { backoff: $ } })";
    let options = [
        "{ zzzzzz: 1 }",
        "{ timeout: '1.5s' }",
        "{ timeout: '1 y' }",
        "{ otherwise: 1 }",
        "{ retry: 3 }",
        "{ priority: 'high' }",
        "{ priority: 'urgent' }",
    ];
    let calls = calls
        .split('|')
        .flat_map(|call| options.map(|options| call.replace('$', options)));
    let times = [
        "'1h30m'",
        "'30m1h'",
        "'5'",
        "'.5s'",
        "-1",
        "Infinity",
        "null",
        "`${id} months`",
        "`${id}s`",
        "new Date()",
    ];
    for call in calls.chain(times.map(|time| format!("sleep({time})"))) {
        let compiled = compile(
            2,
            &format!("try {{ await {call} }} catch (e) {{ return e.code + e.message }}"),
        );
        let options = RunOptions {
            worker: Some("Main".to_owned()),
            key: Some("1".to_owned()),
            ..RunOptions::default()
        };
        let end = Run::new(&compiled.program, options)
            .unwrap()
            .execute(&[])
            .unwrap()
            .1
            .to_line();
        let is_rejected = end.contains("E0207") || end.contains("E0308");
        assert_eq!(!compiled.lints.is_empty(), is_rejected, "{call}: {end}");
        if let Some((_, valid)) = end.split_once("; valid options") {
            let names = |text: &str| -> BTreeSet<String> {
                text.split('`')
                    .skip(1)
                    .step_by(2)
                    .map(str::to_owned)
                    .collect()
            };
            let hint = compiled.lints[0].hint.as_deref().unwrap();
            assert!(
                !hint.starts_with("valid") || names(hint) == names(valid),
                "{call}: {hint}: {end}"
            );
        }
    }
}
