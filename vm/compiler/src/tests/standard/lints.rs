//! Tests of the errors and lints for workflows and actors, and for the trees beside them.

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

const API: &str = "import { act, actor, call, delay, forEach, race, remote, saga, send, service, sleep, spawn, step, until,
    whileLoop, withState, workflow } from 'troupe';";

/// Checks cases in the body of a workflow.
fn check_in_workflow(cases: &[&str]) {
    let template = format!(
        "{API}
        export const Counter = actor(class {{ add() {{}} }}), Tree = act(() => delay(1));
        const bank = service('Bank'), events = service('Events', {{ wait: false }});
        async function next() {{ return bank.next() }}
        const pause = async () => sleep(1);
        export const Main = workflow(async input => {{ BODY }});"
    );
    check(&template, cases);
}

/// Checks cases in the class of an actor.
fn check_in_actor(cases: &[&str]) {
    let template = format!("{API} export const Main = actor(class {{ BODY }});");
    check(&template, cases);
}

#[test]
fn dropped_promises() {
    check_in_workflow(&[
        "«W0023 call('Bank', 1)»; «W0023 fetch('/a')»; «W0059 sleep(1)»; «W0059 until(() => true)»",
        "«W0023 saga(async () => 1)»; «W0023 step('a', next)»; «W0023 race([next])»; «W0023 forEach([], next)»",
        "«W0023 bank.charge(1)»; «W0023 remote(Counter, input.id).add()»; «W0023 next()»; «W0023 pause()»",
        "«W0023 spawn(Main, 1)»",
        "«W0023 [1].forEach(async n => { await sleep(n) })»; «W0023 [1].map(next)»; [1].forEach(n => n)",
        "void call('Bank', 1); void next(); await sleep(1); const later = next(); return call('Bank', 1)",
        "events.publish(1); remote(Counter, 'a', input).add(); send('Bank', 1); next().catch(() => {})",
        "setTimeout(() => { next() }, 1); setTimeout(() => call('Bank', 1), 1); (async () => {})()",
        "const sleep = (n: number) => n; sleep(1); let f = next; f = () => 1; f()",
        "\n// troupe-ignore W0023: the reply is not needed\ncall('Bank', 1)",
        "\n«W0014 // troupe-ignore W0023: stale»\nawait call('Bank', 1)",
    ]);
    check_in_actor(&[
        "async a() { «W0023 this.b()»; «W0023 this.#c()»; this.c() } async b() {} async #c() {} c() {}",
        "constructor() { this.#run() } async #run() {} a() { «W0023 call('Bank', 1)» }",
    ]);
    check(
        "BODY",
        &[
            "import { sleep as nap, workflow } from 'troupe'; export const A = workflow(async () => { «W0059 nap(1)» })",
            "class Unused {} export const A = act(() => { «W0003 call(Bank, 1)»; return noop() })",
            "import { workflow } from 'troupe'; export const A = act(() => { «W0003 call(Bank, 1)»; return noop() })",
        ],
    );
}

#[test]
fn act_takes_only_trees() {
    check(
        "BODY",
        &[
            "export const A = «E0127 act»(async () => receive()), B = «E0127 act»(class {})",
            "import { act } from 'troupe'; export const A = «E0127 act»(async function () {})",
            "const body = async () => 1; export const A = «E0127 act(body)»",
            "class Body {} export const A = «E0127 act(Body)»",
            "import * as troupe from 'troupe'; export const A = «E0127 troupe.act(async () => 1)»",
            "import { workflow } from 'troupe'; const act = f => f; export const A = workflow(act(async () => 1))",
        ],
    );
}

#[test]
fn commands_are_errors_in_workflows_and_actors() {
    check_in_workflow(&[
        "await «E0304 delay»(1); return «E0304 whileLoop»(() => delay(1))",
        "[1].map(n => «E0304 withState»(() => n, () => delay(1))); const whileLoop = () => 1; whileLoop()",
    ]);
    check(
        "BODY",
        &[
            "import { «E0109 attempt», workflow } from 'troupe'; export const A = workflow(async () => attempt(() => 1))",
            "import { act, delay, workflow } from 'troupe'; async function nap() { await «E0304 delay»(1) }
            export const A = workflow(async () => nap()), T = act(() => delay(1))",
            "import { act, actor, delay } from 'troupe';
            export const A = actor(class { a() { «E0304 delay»(1) } static tree() { return delay(1) } }), T = act(() => delay(1))",
        ],
    );
}

#[test]
fn undeclared_names_belong_to_trees_only() {
    check(
        "import { actor, workflow } from 'troupe'; export const T = act(() => sequence([send(Bank, 1), delay(1)])); BODY",
        &[
            "",
            "export const A = workflow(async () => [«E0104 Bank», «E0104 delay»(1), «E0104 send»('Bank', 1)])",
            "export const A = actor(class { a() { return «E0104 Bank» } })",
        ],
    );
}

#[test]
fn async_code_is_an_error_in_trees() {
    check(
        "BODY",
        &[
            "class Unused {} export const A = act((self, { complete }) => sequence([delay(1), complete(1)]))",
            "class Unused {} export const A = act(() => send(«E0306 Response», 1))",
            "import { sleep, workflow } from 'troupe'; «E0304 sleep(1)»; export const A = workflow(async () => {})",
            "import { sleep } from 'troupe'; export const A = act(() => «E0304 sleep(1)»)",
            "export const A = act(() => «E0104 receive»())",
            "export const A = act(() => waitFor(m => «E0104 sleep»(1)))",
            "export const A = act(() => waitFor(«E0206 async m => true»))",
            "export const A = act(() => noop(), { key: «E0206 async m => 1» })",
            "import { actor } from 'troupe'; export const A = actor(class {}, { query: { a: «E0206 async s => 1» } })",
        ],
    );
}

#[test]
fn imported_files_are_checked_and_packages_are_not() {
    let found = diagnostics(&[
        (
            "main.ts",
            "import { remote, workflow } from 'troupe'; import { Counter as C } from './counter.ts'; import 'tool';
            export const Main = workflow(async () => remote(C, 'a').sub()); export { C }",
        ),
        (
            "counter.ts",
            "import { actor, sleep } from 'troupe'; export const Counter = actor(class { add() { sleep(1) } })",
        ),
        ("node_modules/tool/package.json", r#"{ "type": "module" }"#),
        (
            "node_modules/tool/index.js",
            "export async function f() { await delay(1); sleep(1) }",
        ),
    ]);
    assert_eq!(found, ["W0031 remote(C, 'a').sub", "W0059 sleep(1)"]);
}

#[test]
fn outside_names_are_recorded() {
    let text = "import { remote, service, workflow } from 'troupe';
        const bank = service('Bank');
        export const Tree = act(() => send(Ledger, 1));
        export const Main = workflow(async () => [remote('Request', 'a'), remote('Main', 'a'), service('Bank')])";
    let compiled =
        crate::compile(&vm::Source::new("main.ts", text), &BuildLimits::default()).unwrap();
    assert_eq!(
        compiled.program.names_used().collect::<Vec<_>>(),
        ["Ledger", "Bank", "Request"]
    );
}
