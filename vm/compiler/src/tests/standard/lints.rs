//! Tests of the errors and lints for async and class workers.

use std::collections::BTreeMap;

use vm::limits::BuildLimits;

use crate::compile_files;

/// Compiles `main.ts`, and returns each diagnostic as its code and the text that it marks.
pub(super) fn diagnostics(files: &[(&str, &str)]) -> Vec<String> {
    let files = files
        .iter()
        .map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
    let (found, sources) = match compile_files(
        "main.ts",
        &files.collect::<BTreeMap<_, _>>(),
        &BuildLimits::default(),
    ) {
        Ok(compiled) => (compiled.lints, compiled.sources),
        Err(rejected) => (rejected.diagnostics, rejected.sources),
    };
    found
        .iter()
        .map(|found| format!("{} {}", found.code.code, sources.slice(found.span)))
        .collect()
}

/// Checks scripts that are made by putting each case in place of `BODY`. In a case, `«CODE text»` marks the text for
/// which a diagnostic is expected.
pub(super) fn check(template: &str, cases: &[&str]) {
    let mut mismatches = Vec::new();
    for case in cases {
        let mut parts = case.split('«');
        let mut body = parts.next().unwrap().to_owned();
        let mut expected = Vec::new();
        for part in parts {
            let (marked, rest) = part.split_once('»').unwrap();
            expected.push(marked);
            body.extend([marked.split_once(' ').unwrap().1, rest]);
        }
        let found = diagnostics(&[("main.ts", &template.replace("BODY", &body))]);
        if found != expected {
            mismatches.push(format!("{case}\n  found {found:?}"));
        }
    }
    assert!(mismatches.is_empty(), "\n{}", mismatches.join("\n"));
}

const FUNCTION: &str = "
    export const Counter = act(class { add() {} private reset() {} get total() { return 0 } });
    const bank = remote('Bank'), events = remote('Events', { wait: false });
    async function next() { return receive() }
    async function nested() { await saga(async () => next()) }
    const pause = async () => sleep(1);
    export const Main = act(async (self, { config }) => { BODY });";
const CLASS: &str = "export const Main = act(class { BODY });";

#[test]
fn dropped_promises() {
    check(
        FUNCTION,
        &[
            "«W0023 call(Bank, 1)»; «W0023 fetch('/a')»; «W0023 sleep(1)»; «W0023 receive()»; «W0023 until(() => true)»",
            "«W0023 saga(async () => 1)»; «W0023 attempt(next)»; «W0023 race([next])»; «W0023 forEach([], next)»",
            "«W0023 bank.charge(1)»; «W0023 remote(Counter, config.id).add()»; «W0023 next()»; «W0023 pause()»",
            "«W0023 spawn(Main, 1, { result: true })»; spawn(Main, 1)",
            "«W0023 [1].forEach(async n => { await sleep(n) })»; «W0023 [1].map(next)»; [1].forEach(n => n)",
            "void call(Bank, 1); void next(); await sleep(1); const later = next(); return call(Bank, 1)",
            "events.publish(1); remote(Counter, 'a', config).add(); send(Bank, 1); next().catch(() => {})",
            "setTimeout(() => { next() }, 1); setTimeout(() => call(Bank, 1), 1); (async () => {})()",
            "const sleep = (n: number) => n; sleep(1); let f = next; f = () => 1; f()",
            "\n// troupe-ignore W0023: the reply is not needed\ncall(Bank, 1)",
            "\n«W0014 // troupe-ignore W0023: stale»\nawait call(Bank, 1)",
        ],
    );
    check(
        CLASS,
        &[
            "async a() { «W0023 this.b()»; «W0023 this.#c()»; this.c() } async b() {} async #c() {} c() {}",
            "constructor() { this.#run() } async #run() {} a() { «W0023 call(Bank, 1)» }",
        ],
    );
    check(
        "BODY",
        &[
            "import { sleep as nap } from 'troupe'; export const A = act(async () => { «W0023 nap(1)» })",
            "class Unused {} export const A = act(() => { «W0003 call(Bank, 1)»; return noop() })",
        ],
    );
}

#[test]
fn losers_that_continue() {
    check(
        FUNCTION,
        &[
            "await Promise.race([«W0024 receive().then(m => m.id)», «W0024 bank.charge(1).catch(() => 0)», sleep(1)])",
            "await Promise.any([«W0024 next()», «W0024 nested()», «W0024 (async () => await fetch('/a'))()»])",
            "await Promise.race([receive(), call(Bank, 1), sleep(1).then(() => 0), pause()])",
            "const kept = next(); await Promise.race([kept, sleep(1)]); await Promise.all([next(), next()])",
            "await race([next, () => receive().then(m => m)]); await Promise.race([next()])",
            "async function a() { await b() } async function b() { await a() } await Promise.race([a(), b()])",
        ],
    );
}

#[test]
fn requests_that_change_between_tries() {
    check(
        FUNCTION,
        &[
            "await attempt(() => «W0025 call(Bank, { at: Date.now() })»)",
            "await attempt(async () => { const id = uuid(), order = { id }; await «W0025 bank.charge(order)» })",
            "await attempt(() => saga(() => «W0025 fetch('/a', { method: 'POST', body: `${Math.random()}` })»))",
            "for (;;) try { return await «W0025 bank.charge(new Date().toISOString())» } catch { await sleep(1) }",
            "let done = false; while (!done) try { await «W0025 bank.charge(crypto.randomUUID())»; done = true } catch {}",
            "const id = uuid(); await attempt(() => call(Bank, { id, at: new Date(0) }, { timeout: Math.random() }))",
            "await attempt(() => call(Bank, Date.now(), { key: 'a' })); await attempt(() => call(Bank, now(), config))",
            "await attempt(() => fetch(`/a?${Date.now()}`)); await attempt(() => remote(Counter).add(Date.now()))",
            "await attempt(async () => { const job = { id: 1, at: Date.now() }; await bank.charge(job.id) })",
            "await attempt(() => saga(async undo => undo(() => bank.refund(Date.now()))))",
            "for (;;) try { await bank.report(Date.now()); await sleep(1) } catch {}",
            "for (;;) try { await bank.charge(await receive(), uuid()); break } catch {}",
            "for (;;) try { return await bank.charge(uuid()) } catch (error) { throw error }",
            "for (const id of config) try { await bank.charge(id, uuid()); break } catch {}",
            "await attempt(async () => { const a = [b], b = [a]; await bank.charge(a) })",
        ],
    );
}

#[test]
fn daemons_without_state() {
    check(
        "export const Main = act(async () => { BODY }, { daemon: true })",
        &[
            "let «W0026 total» = 0; for (;;) total += await receive()",
            "const «W0026 seen» = new Set(); while (true) seen.add(await receive())",
            "const «W0026 counts» = {}; for (;;) counts[await receive()] = 1",
            "const data = state({ total: 0 }); let round = 0; for (;;) data.total += await receive() + round++",
            "const rates = { a: 1 }; let m; for (;;) { let n = 0; m = await receive(); await call(Bank, n += rates[m]) }",
        ],
    );
    check(
        FUNCTION,
        &["let total = 0; for (;;) total += await receive()"],
    );
}

#[test]
fn calls_that_always_fail() {
    check(
        FUNCTION,
        &[
            "await «E0304 delay»(1); return «E0304 whileLoop»(() => waitFor(m => true))",
            "[1].map(n => «E0304 withState»(() => n, () => noop())); const when = () => 1; when()",
            "await receive(«E0206 async m => true»); await until(«E0206 next»); await waitForValue(config, «E0206 pause»)",
            "await «E0351 remote(Counter, 'a').ad»(); await «E0351 remote('Counter').reset»(); await bank.anything()",
            "const counter = remote(worker(Counter, 'a')); await counter.add(); await «E0351 counter.total»()",
            "await call(«E0306 Request», 1); send(«E0306 Event», 1); remote(«E0306 URL»); send(worker('Request'), 1)",
        ],
    );
    check(
        CLASS,
        &[
            "first = «E0304 receive()»; async a() { await «E0304 receive()»; «E0304 delay»(1) }",
            "static async next() { return receive() } static tree() { return delay(1) }",
            "constructor(self, { config, «E0304 fail» }) {}",
        ],
    );
    check(
        "BODY",
        &[
            "export const A = act(async (self, { «E0304 complete», «E0304 fail: stop», outbox }) => {})",
            "async function nap() { await «E0304 delay»(1) } export const A = act(async () => nap())",
            "class Unused {} export const A = act((self, { complete }) => sequence([delay(1), complete(1)]))",
            "class Unused {} export const A = act(() => send(«E0306 Response», 1))",
            "class Base { a() {} } export const A = act(class extends Base {}), B = act(async () => remote(A).a())",
            "«E0304 sleep(1)»; export const A = act(async () => {})",
            "export const A = act(() => «E0304 receive()»)",
            "export const A = act(() => waitFor(m => «E0304 sleep»(1)))",
            "export const A = act(() => waitFor(«E0206 async m => true»))",
            "export const A = act(async () => {}, { key: «E0206 async m => 1», labels: «E0206 async s => 1» })",
            "export const A = act(class {}, { query: { a: «E0206 async s => 1» } })",
        ],
    );
}

#[test]
fn imported_files_are_checked_and_packages_are_not() {
    let found = diagnostics(&[
        (
            "main.ts",
            "import { Counter as C } from './counter.ts'; import 'tool';
            export const Main = act(async () => remote(C).sub()); export { C }",
        ),
        (
            "counter.ts",
            "export const Counter = act(class { add() { delay(1) } })",
        ),
        ("node_modules/tool/package.json", r#"{ "type": "module" }"#),
        (
            "node_modules/tool/index.js",
            "export async function f() { await delay(1); call(Request) }",
        ),
    ]);
    assert_eq!(found, ["E0351 remote(C).sub", "E0304 delay"]);
}

#[test]
fn outside_names_in_async_code_are_recorded() {
    let text = "const bank = remote('Bank');
        export const Main = act(async () => [call(Ledger, 1), call(worker('Request'), 1), remote('Main'), remote(Bank)])";
    let compiled =
        crate::compile(&vm::Source::new("main.ts", text), &BuildLimits::default()).unwrap();
    assert_eq!(
        compiled.program.names_used().collect::<Vec<_>>(),
        ["Ledger", "Bank", "Request"]
    );
}

#[test]
fn variables_that_a_skipped_step_shares() {
    let template = "'use edition 2'; let rate = 1; const bank = remote('Bank');
        export const Main = act(class { async pay(items) {
            let total, tries = 0;
            await attempt(async () => { BODY }, { retry: { attempts: 3 } });
        } });";
    check(
        template,
        &[
            "total = 0; for (const n of items) await step('pay', async () => { «W0042 total» += await bank.pay(n) })",
            "this.paid = 0; await step('pay', async () => { await bank.pay(1); «W0042 this.paid»++ })",
            "rate = await bank.rate(); await step('pay', () => bank.pay(«W0042 rate»))",
            "total = 0; for (const n of items) total += await step('pay', () => bank.pay(n))",
            "total = await bank.total(); await step('pay', () => bank.pay(total * rate))",
            "let sum; sum = 0; await step('pay', async () => { sum += await bank.pay(1); tries++ })",
        ],
    );
}
