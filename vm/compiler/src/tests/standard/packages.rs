//! Tests of how ES modules, CommonJS and JSON files work together, with small packages in memory.

use std::collections::BTreeMap;

use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, TurnContext, Worker,
};

/// Compiles a script that has `imports` and evaluates `expression` in a turn. The package `p` consists of `files`.
fn compile(directory: &str, files: &[(&str, &str)], imports: &str, expression: &str) -> Program {
    let script = format!(
        "{imports}; export const W = act((self, {{ complete }}) => complete(computeState([], () => String({expression}))))"
    );
    let entry = format!("{directory}main.js");
    let mut texts = BTreeMap::from([(entry.clone(), script)]);
    for (path, text) in files {
        texts.insert(format!("node_modules/p/{path}"), (*text).to_owned());
    }
    match crate::compile_files(&entry, &texts, &BuildLimits::default()) {
        Ok(compiled) => compiled.program,
        Err(rejected) => panic!("{}", rejected.rendered(false).collect::<String>()),
    }
}

pub(super) fn evaluate(files: &[(&str, &str)], imports: &str, expression: &str) -> String {
    let program = compile("", files, imports, expression);
    let identity = Identity {
        address: Address::keyed("W", "default"),
        run: [1; 16],
    };
    let mut worker = Worker::new(&program, "W", identity).unwrap();
    let context = TurnContext {
        now_ms: 0,
        seed: [0; 16],
        limits: &Limits::default(),
        input: None,
        cause: None,
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    };
    let (config, outbox) = (Data::Undefined, None);
    match vm::turn(
        &program,
        &mut worker,
        Input::Start { config, outbox },
        &context,
    )
    .outcome
    {
        Outcome::Completed { result } => result.as_text().unwrap().to_string(),
        other => panic!("{other:?}"),
    }
}

/// Returns the `module.exports` of a CommonJS file as a string.
fn exported(text: &str) -> String {
    evaluate(&[("index.js", text)], "import p from 'p'", "p")
}

#[test]
fn require_is_lazy_and_allows_cycles() {
    let files = [
        (
            "index.js",
            "exports.a = 1; exports.b = require(`./b`).seen; exports.later = () => require('./c.json').c; if (false) require('./throws')",
        ),
        (
            "b.js",
            "exports.seen = Object.keys(require('.')); return; exports.seen = 0",
        ),
        ("c.json", r#"{ "c": 3 }"#),
        ("throws.js", "throw new Error('loaded')"),
    ];
    let result = evaluate(
        &files,
        "import p, { b, later } from 'p'",
        "[p.a, b, later()]",
    );
    assert_eq!(result, "1,a,3");
}

#[test]
fn a_failed_require_throws_as_in_node() {
    let text = "const code = f => { try { f() } catch (error) { return error.code } };
        module.exports = [code(() => require('fs').readFileSync('x')), code(() => require('./' + 'x')), typeof require]";
    assert_eq!(exported(text), "E-unsupported,MODULE_NOT_FOUND,function");
}

#[test]
fn an_alias_of_require_finds_the_built_in_modules_that_work() {
    let text = "var hidden = require, other = require; other = name => name;
        const code = f => { try { f() } catch (error) { return error.code } };
        module.exports = [hidden('buffer').Buffer.from('hi').toString('base64'), code(() => hidden('fs')), other('buffer')]";
    assert_eq!(exported(text), "aGk=,MODULE_NOT_FOUND,buffer");
}

#[test]
fn a_module_that_throws_runs_again_when_it_is_required_again() {
    let files = [
        (
            "index.js",
            "exports.runs = 0; for (const _ of [1, 2]) try { require('./b') } catch {}",
        ),
        ("b.js", "require('.').runs++; throw 1"),
    ];
    assert_eq!(evaluate(&files, "import p from 'p'", "p.runs"), "2");
}

#[test]
fn namespaces_include_what_commonjs_exports() {
    let files = [
        (
            "index.js",
            "import all from './a.js'; export { all }; export { a as renamed } from './a.js'; export * from './a.js'; export * from './b.js'; export * as inner from './b.js'; export const own = 0",
        ),
        ("a.js", "module.exports = { a: 1, own: 9 }"),
        ("b.js", "exports.b = 2"),
    ];
    let imports = "import * as p from 'p'; import { a, b } from 'p'; const copy = { ...p }";
    let result = evaluate(
        &files,
        imports,
        "[a, b, copy.all.a, copy.renamed, copy.a, copy.b, copy.inner.b, copy.own]",
    );
    assert_eq!(result, "1,2,1,1,1,2,2,0");
}

#[test]
fn commonjs_can_require_an_es_module() {
    let files = [
        (
            "index.js",
            "const m = require('./m.mjs'); module.exports = [m.__esModule ? m.default : m, m.named]",
        ),
        ("m.mjs", "export default 1; export const named = 2"),
    ];
    assert_eq!(evaluate(&files, "import p from 'p'", "p"), "1,2");
}

#[test]
fn the_idioms_of_umd_and_old_packages_work() {
    for (text, expected) in [
        (
            "(function (root, make) { typeof define === 'function' && define.amd ? define(make) : typeof module === 'object' && module.exports ? module.exports = make() : root.p = make() })(this, () => 1)",
            "1",
        ),
        (
            "module.exports = [this === exports, typeof window, typeof Buffer, self.self === global.global && self.self === globalThis, process.env.NODE_ENV, performance.now()]",
            "true,undefined,undefined,true,production,0",
        ),
        (
            "module.exports = [(function () { return this })() === globalThis, (function () { 'use strict'; return this })()]",
            "true,",
        ),
        (
            "#!/usr/bin/env node\nvar package = 010, interface = '\\101'; leaked = 1; module.exports = [package, interface, globalThis.leaked]",
            "8,A,1",
        ),
        (
            "if (true) { function inner() { return 1 } } module.exports = inner()",
            "1",
        ),
        (
            "var exports = module.exports = { a: 1 }; var module; exports.toString = () => 'kept'",
            "kept",
        ),
        ("var exports; exports.toString = () => 'kept'", "kept"),
        (
            "function unused(a) { with (a) { return b + import('x') + eval('1') } } module.exports = 1",
            "1",
        ),
        (
            "try { Function('return this')() } catch (error) { module.exports = error.name }",
            "EvalError",
        ),
    ] {
        assert_eq!(exported(text), expected, "{text}");
    }
}

#[test]
fn a_script_can_call_what_a_polyfill_adds_to_a_built_in() {
    let files = [("index.js", "Math.double = n => 2 * n")];
    assert_eq!(evaluate(&files, "import 'p'", "Math.double(2)"), "4");
}

#[test]
fn the_hash_does_not_depend_on_the_directory() {
    let files = [(
        "index.js",
        "module.exports = () => new Error('made at deploy')",
    )];
    let imports = "import make from 'p'; const error = make(), stack = make().stack";
    let hash = |directory| compile(directory, &files, imports, "error.stack + stack").hash();
    assert_eq!(hash(""), hash("deep/er/"));
}

#[test]
fn an_imported_common_js_file_runs_before_later_imports() {
    let files = [
        ("a.mjs", "globalThis.order = 'a'"),
        (
            "b.cjs",
            "order += 'b'; exports.lazy = () => require('./d.cjs')",
        ),
        ("c.mjs", "order += 'c'"),
        ("d.cjs", "order += 'd'"),
    ];
    let imports = "import 'p/a.mjs'; import 'p/b.cjs'; import 'p/c.mjs'; import 'p/d.cjs'";
    let files = [&files[..], &[("package.json", "{}")]].concat();
    assert_eq!(evaluate(&files, imports, "globalThis.order"), "abcd");
}

#[test]
fn sloppy_code_has_the_variables_of_annex_b() {
    for (body, expected) in [
        (
            "var before = typeof f; if (false) { function f() { return 1 } } else { function f() { return 2 } } return [before, f()]",
            "undefined,2",
        ),
        (
            "var all = []; for (let i = 0; i < 2; i++) { function f() { return i } all.push(() => f()) } return all.map(g => g())",
            "0,1",
        ),
        ("let f = 1; { function f() {} } return f", "1"),
        ("if (true) function f() { return 3 } return f()", "3"),
        (
            "function f() {} try { var f = 4 } catch (e) {} return f",
            "4",
        ),
        (
            "return (function own() { own = 1; return typeof own })()",
            "function",
        ),
    ] {
        let text = format!("module.exports = (function () {{ {body} }})()");
        assert_eq!(exported(&text), expected, "{body}");
    }
}

#[test]
fn sloppy_parameters_are_linked_to_the_passed_arguments() {
    for (body, expected) in [
        ("a = 5; c = 6; return [].join.call(arguments)", "5,2"),
        ("var a = a + 1; return arguments[0]", "2"),
        (
            "arguments[1] = 7; arguments[2] = 8; return (function () { return [b, c] })()",
            "7,",
        ),
        ("[].shift.call(arguments); return [a, b]", "2,2"),
        ("'use strict'; a = 5; return arguments[0]", "1"),
    ] {
        let text = format!("module.exports = (function (a, b, c) {{ {body} }})(1, 2)");
        assert_eq!(exported(&text), expected, "{body}");
    }
}

#[test]
fn a_package_sees_the_time_of_a_deploy_also_through_intl() {
    let text = "module.exports = new Intl.DateTimeFormat('en', { year: 'numeric' }).format()";
    assert_eq!(exported(text), "1970");
}

#[test]
fn a_control_escape_in_a_class_is_one_character() {
    let text = r"module.exports = [/[\cX]/, /[\ca-\cz]/u, /[\c8]/, /[\c]/].map(it => +it.test('\x18') + 2 * it.test('c'))";
    assert_eq!(exported(text), "1,1,1,2");
}
