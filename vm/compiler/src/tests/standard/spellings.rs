//! Tests that a program gets an API of the runtime however its code reaches it, and not otherwise.
//!
//! Each case is a program of its own, because one mention anywhere is enough. The results are those of Node.js.

use std::collections::BTreeMap;

use vm::{Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, Worker};

use crate::test_support::turn_context;

/// Compiles a worker with this body. Its parameter `name` is a string that occurs nowhere in the program.
fn compile(body: &str) -> Program {
    let script = format!(
        "import {{ remote, workflow }} from 'troupe'; export const W = workflow(async name => String(await (async () => {{ {body} }})()));"
    );
    let files = BTreeMap::from([("main.js".to_owned(), script)]);
    match crate::compile_files("main.js", &files, &BuildLimits::default()) {
        Ok(compiled) => compiled.program,
        Err(rejected) => panic!("{body}: {}", rejected.rendered(false).collect::<String>()),
    }
}

fn evaluate(body: &str, name: &str) -> String {
    let program = compile(body);
    let identity = Identity {
        address: Address::keyed("W", "default"),
        run: [1; 16],
    };
    let mut worker = Worker::new(&program, "W", identity).unwrap();
    let input = Input::Start {
        config: Data::text(name),
        outbox: None,
    };
    match vm::turn(
        &program,
        &mut worker,
        input,
        &turn_context(0, &Limits::default()),
    )
    .outcome
    {
        Outcome::Completed { result } => result.as_text().unwrap().to_string(),
        other => format!("{other:?}"),
    }
}

#[track_caller]
fn assert_results(cases: &[(&str, &str)]) {
    for (body, expected) in cases {
        assert_eq!(evaluate(body, ""), *expected, "{body}");
    }
}

#[test]
fn iterator_helpers_are_found_through_variables() {
    assert_results(&[
        (
            "const keys = new Map([[1, 2]]).keys(); let n; keys.forEach(k => n = k); return n",
            "1",
        ),
        (
            "const o = { *all() { yield 3 } }; return [...o.all().map(n => n * 2)]",
            "6",
        ),
        (
            "const sum = it => it.reduce((a, b) => a + b); return sum([1, 2][Symbol.iterator]())",
            "3",
        ),
        (
            "const found = 'ab'.matchAll(/./g); return found.some(([it]) => it === 'b')",
            "true",
        ),
        ("return new URLSearchParams('a=1').keys().toArray()", "a"),
    ]);
}

#[test]
fn static_members_are_found_through_aliases_and_strings() {
    assert_results(&[
        (
            "const { fromAsync } = Array; return fromAsync.call(Array, [1])",
            "1",
        ),
        ("const P = Promise; return P.try(() => 2)", "2"),
        ("return globalThis.RegExp.escape('.')", "\\."),
        (
            "let isError; ({ isError } = Error); return isError(new Error())",
            "true",
        ),
        (
            "return ['f16round'].map(key => Math[key](1.337))",
            "1.3369140625",
        ),
        (
            "const { platform, cwd } = process; return [platform, typeof cwd]",
            "linux,function",
        ),
        ("return Uint8Array.of(255)[`toHex`]()", "ff"),
    ]);
}

#[test]
fn globals_are_found_through_the_global_object() {
    assert_results(&[
        ("return globalThis.Buffer.from('a').toString('hex')", "61"),
        (
            "const { Buffer } = globalThis; return Buffer.byteLength('é')",
            "2",
        ),
        (
            "return ['WeakRef'].map(key => typeof globalThis[key])",
            "function",
        ),
        (
            "return ['En', 'De'].map(it => typeof globalThis[`Text${it}coderStream`])",
            "function,function",
        ),
    ]);
}

#[test]
fn locale_methods_are_found_by_any_name() {
    assert_results(&[
        (
            "const key = 'toLocaleDateString'; return new Date(0)[key]('de-DE', { month: 'long' })",
            "Januar",
        ),
        (
            "const kind = 'Time'; return new Date(0)['toLocale' + kind + 'String']('de-DE')",
            "00:00:00",
        ),
        (
            "const format = ['de-DE']; return (1234.5).toLocaleString(...format)",
            "1.234,5",
        ),
        (
            "return String.prototype.localeCompare.call('ä', 'z', 'sv')",
            "1",
        ),
        (
            "return Reflect.apply(''.toLocaleUpperCase, 'i', ['tr'])",
            "İ",
        ),
    ]);
}

#[test]
fn names_from_messages_work() {
    for (body, name, expected) in [
        (
            "return new Date(0)[name]('de-DE')",
            "toLocaleDateString",
            "1.1.1970",
        ),
        ("return (1234.5)[name]()", "toLocaleString", "1,234.5"),
        (
            "return new Intl[name]('en').format(['a', 'b'])",
            "ListFormat",
            "a and b",
        ),
        (
            "return (await new Response('abc')[name]()).size",
            "blob",
            "3",
        ),
        ("return [1, 2].values()[name](n => n > 1)", "find", "2"),
    ] {
        assert_eq!(evaluate(body, name), expected, "{body}");
    }
}

#[test]
fn timers_are_objects_only_if_the_program_needs_that() {
    assert_results(&[
        ("return setTimeout(() => {}, 5).unref().hasRef()", "false"),
        ("const it = setTimeout(() => {}, 5).unref(); return JSON.stringify(it) === String(+it)", "true"),
        ("using timer = setInterval(() => {}, 5); return typeof timer", "object"),
        ("const detach = it => it.unref(); return typeof detach(setInterval(() => {}, 5))", "object"),
        (
            "class Idle { #timer = setTimeout(() => {}, 5); refresh() { return this.#timer.refresh() } }
             return typeof new Idle().refresh()",
            "object",
        ),
        ("const timer = setTimeout(() => {}, 5); return typeof timer.refresh?.()", "object"),
        ("const timer = setTimeout(() => {}, 5), { hasRef } = timer; return hasRef.call(timer)", "true"),
        ("const timer = setTimeout(() => {}, 5); timer[Symbol.dispose](); return typeof timer", "object"),
        ("const timer = setTimeout(() => {}, 5); timer.unref?.(); return typeof timer", "number"),
        ("const token = { refresh() {} }; token.refresh(); return typeof setTimeout(() => {}, 5)", "number"),
    ]);
}

#[test]
fn a_method_of_another_worker_does_not_make_timers_objects() {
    for call in [
        "remote('Tokens', 'all').refresh()",
        "const tokens = remote('Tokens'); tokens.ref()",
        "const tokens = id => remote('Tokens', id); tokens(1).refresh()",
        "const tokens = id => { return remote('Tokens', id) }; tokens(1).refresh()",
        "function tokens() { return remote('Tokens') } tokens().unref()",
        "const peers = { tokens: remote('Tokens') }; peers.tokens.refresh()",
        "class A { #tokens = remote('Tokens'); f() { this.#tokens.refresh() } }",
        "const renew = async peer => { await peer.refresh() }",
    ] {
        let body = format!("if (name) {{ {call} }} return typeof setTimeout(() => {{}}, 5)");
        assert_eq!(evaluate(&body, ""), "number", "{call}");
        let with_timer = format!("const extend = service => service.refresh(); {body}");
        assert_eq!(evaluate(&with_timer, ""), "object", "{call}");
    }
    let namesakes = "const later = () => setTimeout(() => {}, 5), it = later(); it.unref();
        if (name) { const it = remote('Tokens') } return typeof it";
    assert_eq!(evaluate(namesakes, ""), "object");
}

#[test]
fn a_test_for_a_missing_global_selects_the_fallback() {
    assert_results(&[
        ("return typeof WebAssembly", "undefined"),
        ("return typeof DEBUG !== 'undefined' && DEBUG", "false"),
        (
            "return 'undefined' == typeof __DEV__ ? 'absent' : __DEV__",
            "absent",
        ),
        (
            "return typeof window === 'object' ? window.name : 'absent'",
            "absent",
        ),
        (
            "globalThis.flag = 3; return typeof flag === 'number' && flag",
            "3",
        ),
        (
            "return [typeof Ledger === 'object', typeof uuid === 'function']",
            "false,true",
        ),
    ]);
}

#[test]
fn a_chosen_function_constructor_compiles() {
    assert_results(&[
        (
            "const F = Date.now() < 0 ? null : Function; return new F('n', 'return n * 2')(4)",
            "8",
        ),
        (
            "const A = (async () => {}).constructor, F = Date.now() >= 0 ? A : Function; return await new F('return await 8')()",
            "8",
        ),
        (
            "const GeneratorFunction = Object.getPrototypeOf(function* () {}).constructor; \
             return [...new GeneratorFunction('yield 1')(), function* () {} instanceof GeneratorFunction]",
            "1,true",
        ),
        (
            "const F = Date.now() < 0 ? null : Function; return F === (() => {}).constructor",
            "true",
        ),
    ]);
}

#[test]
fn common_code_gets_no_large_files() {
    for (body, file) in [
        ("return Object.keys({}).map(String)", "iterators"),
        ("return (1).toLocaleString()", "locales"),
        (
            "return fetch(name, { method: 'POST', body: '' })",
            "streams",
        ),
        ("return typeof globalThis.Buffer", "buffer"),
        ("return [process.env, {}.on]", "process"),
    ] {
        let program = compile(body);
        let mut files = program.code().sources.iter();
        assert!(!files.any(|source| source.name.contains(file)), "{body}");
    }
}
