//! Tests of the lints about differences from Node.js, and of their remedies.

use std::collections::BTreeMap;

use vm::limits::BuildLimits;

use super::lints::{check, diagnostics};
use super::packages::evaluate;
use crate::compile_files;

const WORKER: &str =
    "import { workflow } from 'troupe'; export const Main = workflow(async config => { BODY });";
const INDEX: &str = "node_modules/p/index.js";
const PACKAGE: &str = "node_modules/p/package.json";
const MANIFEST: &str = "troupe.project.json";
const NONE: [&str; 0] = [];

/// Returns the diagnostics of a worker that calls the export `f` of the package `p`.
fn calling(files: &[(&str, &str)]) -> Vec<String> {
    let main = "import { f } from 'p'; import { workflow } from 'troupe'; export const Main = workflow(async () => f());";
    diagnostics(&[&[("main.ts", main)], files].concat())
}

#[test]
fn undeclared_names_as_values() {
    check(
        "class Unused {} export const Main = act(() => withState(() => 0, state => modifyState(state, config => { BODY })));",
        &[
            "return [config.n > «W0035 LIMIT», «W0035 Rate» * 2, -«W0035 Fee», `${«W0035 Host»}/a`, «W0035 Status».Paid]",
            "if («W0035 Debug») throw new «W0035 Failure»(); return config instanceof «W0035 Order» ? «W0035 YES» : 0",
            "const twice = n => n * 2, limit = «W0035 Limit»; return twice(«W0035 Size») < limit + Math.abs(«W0035 Step»)",
            "for (const x of «W0035 Items») if (x === «W0035 Active») «W0035 Format»(x)",
            "return typeof DEBUG !== 'undefined' && DEBUG ? { kind: «W0035 Invoice» } : 0",
            "\n// troupe-ignore W0035: the name is the text\nreturn `${Bank}`",
        ],
    );
    check(
        "class Unused {} const config = {}; export const Main = act(() => BODY);",
        &[
            "sequence([send(Bank, { replyTo: Ledger }), call(config.eu ? EU : US, 1)])",
            "waitFor(m => m.from === Bank || m.from !== Ledger, () => sequence([Audit, Log].map(to => send(to, 1))))",
            "{ const tell = to => to && send(to, 1), target = SMS; return sequence([tell(PUSH), tell(target)]) }",
            "waitForValue(Total(1), n => n, () => noop())",
        ],
    );
    check(
        "BODY",
        &[
            "export const A = act(() => waitFor(m => m.n > «W0035 LIMIT», m => send(Bank, m)))",
            "declare const Bank: any; type T = typeof Other; export const A = act(() => send(Bank, 1))",
        ],
    );
}

#[test]
fn undeclared_names_are_followed_into_other_files() {
    let main = "import { tell, add } from './tools.ts';
        export const Main = act(() => sequence([tell(SMS), send(Bank, computeState([], () => [add(Fee), Limits]))]))";
    let tools = "export const tell = to => send(to, 1), Limits = {}; export function add(n) { return n - 1 }";
    let found = diagnostics(&[("main.ts", main), ("tools.ts", tools)]);
    assert_eq!(found, ["W0035 Fee", "W0035 Limits"]);
}

#[test]
fn built_ins_that_differ() {
    check(
        WORKER,
        &[
            "return /(a)/.test(config) && [«W0041 RegExp.$1», «W0041 RegExp['$&']», «W0041 RegExp.lastMatch», RegExp.name]",
            "const RegExp = config; return RegExp.$1",
            "return config.sort(«W0041 (a, b) => +(a > b)»)",
            "const R = RegExp; return «W0041 R.$1»",
            "return config.sort(«W0041 (a, b) => a > b»).toSorted(«W0041 a => (a.done ? 1 : 0)»)",
            "return config.sort((a, b) => (a > b ? 1 : -1)).filter(a => a > 0)",
            "«W0041 Error.prepareStackTrace» = () => 1; return «W0041 eval»('1')",
            "return new «W0041 Intl.DisplayNames»('en', { type: 'region' }).of('DE')",
            "return [new «W0041 Intl.Segmenter»('ja-JP', { granularity: 'word' }), new Intl.Segmenter('ja')]",
            "return new Intl.Segmenter('en', { granularity: 'word' })",
            "return «W0041 typeof Buffer» === 'undefined' ? 0 : Buffer.alloc(1).length",
            "await import('node:path'); return typeof Buffer === 'undefined' ? 0 : Buffer.alloc(1).length",
        ],
    );
    let reads = "() => /(a)/.test('a') && RegExp.$1";
    let used = format!("export const f = {reads}");
    assert_eq!(calling(&[(INDEX, &used)]), ["W0041 'p'"]);
    let unused = format!("export const f = () => 1, g = {reads}");
    assert_eq!(calling(&[(INDEX, &unused)]), NONE);
}

#[test]
fn random_values_that_are_kept() {
    for (text, is_kept) in [
        ("const id = Math.random(); export const f = () => id", true),
        (
            "const side = Math.random() < 0.5; export const f = () => side",
            true,
        ),
        (
            "const id = Math.random(); export const f = () => 1, g = () => id",
            false,
        ),
        (
            "const works = Math.random() < 1; export const f = () => works",
            false,
        ),
        (
            "const id = 'k' + Math.random(), seen = { [id]: 1 }; export const f = () => [id, seen]",
            false,
        ),
        (
            "const key = `k${Math.random()}`; export const f = o => o[key]",
            false,
        ),
        (
            "const s = Symbol(Math.random()),\nid = Math.random(); export const f = () => [s, id]",
            true,
        ),
    ] {
        let expected = Vec::from_iter(is_kept.then_some("W0036 'p'"));
        assert_eq!(calling(&[(INDEX, text)]), expected, "{text}");
    }
    let main = "import f from 'p'; f(); const id = f(); import { workflow } from 'troupe'; export const Main = workflow(async () => [id, f()])";
    let found = diagnostics(&[
        ("main.ts", main),
        (INDEX, "module.exports = () => Math.random()"),
    ]);
    assert_eq!(found, ["W0036 f()"]);
}

#[test]
fn a_time_that_the_script_asks_for_and_keeps() {
    let main = "import f from 'p'; f(1); const year = f(); import { workflow } from 'troupe'; export const Main = workflow(async () => [year, f(2)])";
    let package =
        "const loaded = Date.now(); module.exports = () => [loaded, new Date().getFullYear()]";
    let found = diagnostics(&[("main.ts", main), (INDEX, package)]);
    assert_eq!(found, ["W0043 f()"]);
}

#[test]
fn a_comment_at_the_import_suppresses_a_lint_about_a_package() {
    let main = "// troupe-ignore W0036: its ids are not used\nimport p from 'p'; import { workflow } from 'troupe'; export const Main = workflow(async () => p)";
    let found = diagnostics(&[("main.ts", main), (INDEX, "exports.id = Math.random()")]);
    assert_eq!(found, NONE);
}

#[test]
fn browser_builds_that_lack_something() {
    let package =
        r#"{ "name": "p", "browser": { "./index.js": "./web.js", "crypto": false, "fs": false } }"#;
    let listed = (MANIFEST, r#"{ "nodeBuilds": ["p"] }"#);
    let node = "exports.f = () => 1";
    for (web, expected) in [
        ("exports.g = 1", Some("W0037 f")),
        ("exports.f = () => { throw 1 }", Some("W0037 f")),
        ("exports.f = () => document.title", Some("W0037 'p'")),
        (
            "exports.f = () => require('crypto').createHash()",
            Some("W0037 'p'"),
        ),
        (
            "exports.f = () => typeof document === 'object' && document.title",
            None,
        ),
        (
            "const c = require('crypto'); exports.f = () => c.hash ? c.hash() : 0",
            None,
        ),
        ("exports.f = () => require('fs').readFileSync()", None),
    ] {
        let mut files = vec![
            (PACKAGE, package),
            (INDEX, node),
            ("node_modules/p/web.js", web),
        ];
        assert_eq!(calling(&files), Vec::from_iter(expected), "{web}");
        files.push(listed);
        assert_eq!(calling(&files), NONE, "{web}");
    }
    let same = "exports.f = () => document.title";
    let found = calling(&[
        (PACKAGE, package),
        (INDEX, same),
        ("node_modules/p/web.js", same),
    ]);
    assert_eq!(found, NONE);
}

#[test]
fn a_browser_build_is_reported_if_the_node_build_would_run() {
    let package = r#"{ "name": "p", "browser": "./web.js" }"#;
    for (inner, expected) in [
        ("exports.f = () => Buffer.from('a')", Some("W0037 'p'")),
        ("exports.f = () => require('crypto')", Some("W0037 'p'")),
        (
            "exports.f = () => [Buffer.from('a'), require('https')]",
            None,
        ),
        (
            "exports.f = () => [require('crypto'), require('fs')]",
            Some("W0037 'p'"),
        ),
        ("exports.f = () => [require('util'), require('net')]", None),
        ("exports.f = () => require('fs')", None),
        ("exports.f = () => 1", None),
    ] {
        let found = calling(&[
            (PACKAGE, package),
            (INDEX, "module.exports = require('./outer.js')"),
            (
                "node_modules/p/outer.js",
                "module.exports = require('./inner.js')",
            ),
            ("node_modules/p/inner.js", inner),
            ("node_modules/p/web.js", "exports.f = () => 2"),
        ]);
        assert_eq!(found, Vec::from_iter(expected), "{inner}");
    }
}

#[test]
fn a_package_that_needs_the_version_of_node_gets_a_remedy_that_works() {
    let needs =
        "if (!process.versions.node) throw new TypeError('no version'); exports.f = () => 1";
    let compile = |first: &str| {
        let main = format!(
            "{first} import {{ f }} from 'p'; import {{ workflow }} from 'troupe'; export const Main = workflow(async () => f());"
        );
        let version = "process.versions.node = '22.0.0'";
        let files = [
            ("main.ts", main.as_str()),
            ("version.ts", version),
            (INDEX, needs),
        ];
        let files = files.map(|(name, text)| (name.to_owned(), text.to_owned()));
        compile_files("main.ts", &BTreeMap::from(files), &BuildLimits::default())
    };
    let errors = compile("").err().unwrap().diagnostics;
    let hint = errors[0].hint.as_deref().unwrap();
    assert!(hint.contains("process.versions.node = "), "{hint}");
    assert!(compile("import './version.ts';").is_ok());
}

#[test]
fn popular_packages_with_known_differences() {
    for (package, body, code) in [
        ("moment", "p.locale('de')", Some("W0038")),
        ("moment", "p.locale(config.language)", Some("W0038")),
        ("moment", "[p.locale('en'), p.locale()]", None),
        (
            "moment",
            "(await import('moment/locale/de'), p.locale('de'))",
            None,
        ),
        (
            "moment",
            "(await import('moment/locale/de'), p.locale('fr'))",
            Some("W0038"),
        ),
        (
            "xlsx",
            "(() => { Buffer.from('a'); return p.write(config, { type: 'buffer' }) })()",
            Some("W0037"),
        ),
        ("i18n-iso-countries", "p.getName('DE', 'en')", Some("W0037")),
        ("pino", "p({ redact: ['card'] })", Some("W0041")),
        (
            "pino",
            "p({ redact: ['card'], browser: { asObject: true } })",
            None,
        ),
        ("xlsx", "p.write(config, { type: 'buffer' })", Some("W0037")),
        (
            "xlsx",
            "Buffer.from(p.write(config, { type: 'buffer' }))",
            None,
        ),
        ("other", "p.locale('de', { redact: 'buffer' })", None),
    ] {
        let main = format!(
            "import p from '{package}'; {}",
            WORKER.replace("BODY", &format!("return {body}"))
        );
        let index = format!("node_modules/{package}/index.js");
        let found = diagnostics(&[
            ("main.ts", &main),
            (&index, "module.exports = () => 1"),
            ("node_modules/moment/locale/de.js", "exports.de = 1"),
        ]);
        let expected = code.map(|code| format!("{code} '{package}'"));
        assert_eq!(found, Vec::from_iter(expected), "{body}");
    }
}

#[test]
fn the_locales_that_a_package_names_are_included() {
    let text = "const TAG = 'fr-FR';
        export const f = (n, tag = 'de-ch') => [n.toLocaleString('de-DE'), n.toLocaleString(TAG), n.toLocaleString(tag)]";
    let result = evaluate(
        &[("index.js", text)],
        "import { f } from 'p'",
        "f(0.5).join(' ')",
    );
    assert_eq!(result, "0,5 0,5 0.5");
}

#[test]
fn locales_that_may_be_missing() {
    let body = "const tags = { a: 'de', b: 'fr' }, n = 1, format = tag => n.toLocaleString(tag);
        n.toLocaleString(«W0038 config.locale»); n.toLocaleString(«W0038 'haw'»); n.toLocaleString(tags[config.a]);
        format('it'); n.toLocaleString(undefined); n.toLocaleString(['haw', 'en']); 'a'.localeCompare('b', config.tag)";
    check(WORKER, &[body]);
    let main = "import { f } from 'p'; import { workflow } from 'troupe'; export const Main = workflow(async config => f({ locale: config.tag }))";
    let mut files = vec![
        ("main.ts", main),
        (INDEX, "export const f = o => (1).toLocaleString(o.locale)"),
    ];
    assert_eq!(diagnostics(&files), ["W0038 config.tag"]);
    files.push((MANIFEST, r#"{ "locales": ["de"] }"#));
    assert_eq!(diagnostics(&files), NONE);
}

#[test]
fn generated_code_with_a_fallback() {
    let text = |handler: &str| {
        format!(
            "function make(s) {{ try {{ return new Function(s) }} catch (e) {{ {handler} }} }} export const f = () => make('')"
        )
    };
    assert_eq!(calling(&[(INDEX, &text("return () => {}"))]), ["W0039 'p'"]);
    assert_eq!(calling(&[(INDEX, &text("throw e"))]), NONE);
    let main = "import { f } from 'p'; if (f() !== 'EvalError') throw 1; import { workflow } from 'troupe'; export const Main = workflow(async () => f());";
    let listed = (MANIFEST, r#"{ "noCodeGeneration": ["p"] }"#);
    assert_eq!(
        diagnostics(&[("main.ts", main), (INDEX, &text("return e.name")), listed]),
        NONE
    );
}

#[test]
fn code_that_needs_a_service() {
    let driver = "const net = require('net'); exports.f = () => new net.Socket()";
    for (text, is_reported) in [
        (driver, true),
        ("export { f } from 'driver'", true),
        (
            "import { spawn } from 'node:child_process'; export const f = () => spawn('a')",
            true,
        ),
        (
            "import fs from 'fs'; export const f = () => fs.promises.readFile('a')",
            true,
        ),
        (
            "import net from 'net'; export const f = () => net.isIP(''), g = () => net.connect()",
            false,
        ),
        (
            "import fs from 'fs'; export function f() { try { fs.statSync('a') } catch {} }",
            false,
        ),
        (
            "import fs from 'fs'; import d from 'driver'; export const f = () => fetch(d.f(), fs.statSync())",
            false,
        ),
    ] {
        let found = calling(&[(INDEX, text), ("node_modules/driver/index.js", driver)]);
        assert_eq!(
            found,
            Vec::from_iter(is_reported.then_some("W0040 'p'")),
            "{text}"
        );
    }
    check(
        &format!("import net, {{ isIP }} from 'node:net'; {WORKER}"),
        &["«W0040 net.connect»(1); return isIP(net.isIPv4(''))"],
    );
}

#[test]
fn a_secret_is_followed_to_a_hash_in_a_package() {
    let manifest = r#"{ "variables": { "KEY": { "secret": "key" }, "ID": "7" } }"#;
    let package = "import { createHash } from 'node:crypto';
        function hex(text) { const hash = createHash('sha1'); hash.update(text); return hash.digest('hex') }
        export const sign = (query, secret) => hex(query + secret), md5 = text => text.length;
        export const upload = ({ body, token }) => [hex(body), token];
        export default class Client {
            constructor(secret) { this.secret = secret }
            sign(query) { return crypto.subtle.digest('SHA-1', new TextEncoder().encode(`${query}${this.secret}`)) }
        }";
    for (call, is_reported) in [
        ("p.sign('a', process.env.KEY)", true),
        ("renamed('a', process.env.KEY)", true),
        ("new Sdk(process.env.KEY).sign('a')", true),
        ("p.md5.hmac(process.env.KEY, 'a')", true),
        ("p.md5('a' + process.env.KEY)", true),
        ("p.upload({ body: process.env.KEY })", true),
        ("p.upload({ body: 'a', token: process.env.KEY })", false),
        ("p.sign('a', process.env.ID)", false),
        (
            "[{ set: (_, text) => p.md5(text) }, new Map().set('a', process.env.KEY)]",
            false,
        ),
    ] {
        let main = format!(
            "import * as p from 'p'; import Sdk, {{ sign as renamed }} from 'p'; import {{ workflow }} from 'troupe'; export const Main = workflow(async () => {call});"
        );
        let found = diagnostics(&[("main.ts", &main), (INDEX, package), (MANIFEST, manifest)]);
        let expected = is_reported.then_some("W0052 process.env.KEY");
        assert_eq!(found, Vec::from_iter(expected), "{call}");
    }
}

#[test]
fn a_client_that_mistakes_a_worker_for_node_is_reported() {
    for (body, is_reported) in [
        (
            "return typeof process !== 'undefined' && process.version ? READ : 0",
            true,
        ),
        (
            "const isNode = !!globalThis.process?.versions; if (isNode) return READ",
            true,
        ),
        (
            "if (typeof process.cwd !== 'function') return 0; return READ",
            true,
        ),
        (
            "return process.versions && process.versions.node ? READ : 0",
            false,
        ),
        ("return process.platform === 'win32' && READ", false),
        ("return process.version ? 0 : READ", false),
    ] {
        let body = body.replace("READ", "require('fs').readFileSync('a')");
        let found = calling(&[(
            INDEX,
            &format!("exports.f = () => {{ fetch('a'); {body} }}"),
        )]);
        assert_eq!(
            found,
            Vec::from_iter(is_reported.then_some("W0040 'p'")),
            "{body}"
        );
    }
}
