//! Tests of the resolution of packages, with small packages in memory.

use std::collections::BTreeMap;

use vm::bytecode::standard::FileOrigin;
use vm::limits::BuildLimits;
use vm::source::Source;

use super::{FileFormat, Files, Graph, gather, with_relative_names};

type Texts = BTreeMap<String, String>;

/// Parses lines of the form `PATH TEXT`.
fn texts(listing: &str) -> Texts {
    let lines = listing
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty());
    let files = lines.map(|line| line.split_once(' ').unwrap_or((line, "")));
    files
        .map(|(path, text)| (path.to_owned(), text.to_owned()))
        .collect()
}

fn load(files: &dyn Files) -> Graph {
    let (graph, errors) = Graph::load("src/main.js", files, &BuildLimits::default()).unwrap();
    assert!(errors.is_empty(), "{errors:?}");
    graph
}

/// Returns the names of the program's files in evaluation order, without the entry file. Also checks that the gathered
/// files give the same graph.
fn order(listing: &str) -> Vec<String> {
    let files = texts(listing);
    let graph = load(&files);
    let gathered = gather(&["src/main.js".to_owned()], &files, &BuildLimits::default());
    assert_eq!(
        format!("{:?}", load(&gathered.unwrap())),
        format!("{graph:?}")
    );
    let sources = with_relative_names(graph.sources);
    let name = |file: &usize| sources.file(*file).unwrap().0.name.clone();
    let mut names: Vec<String> = graph.order.iter().map(name).collect();
    assert_eq!(names.pop().unwrap(), "main.js");
    names
}

/// Returns the rendered import errors.
fn errors(listing: &str, limits: &BuildLimits) -> Vec<String> {
    let (graph, errors) = Graph::load("src/main.js", &texts(listing), limits).unwrap();
    let rendered = errors
        .iter()
        .map(|error| error.render(&graph.sources, false));
    rendered.collect()
}

#[test]
fn the_first_matching_condition_selects_the_file() {
    let names = order(
        r#"src/main.js import 'a'; import '@s/b'
        node_modules/a/package.json {"main": "no.js", "exports": {"node": "./no.js", "browser": {"types": "./no.js"}, "require": "./r.js", "default": [{"deno": "./no.js"}, "./i.js"], "import": "./no.js"}}
        node_modules/a/no.js
        node_modules/a/i.js
        node_modules/a/r.js
        node_modules/@s/b/index.js require('a')"#,
    );
    assert_eq!(names, ["npm:a/i.js", "npm:a/r.js", "npm:@s/b/index.js"]);
}

#[test]
fn the_most_specific_pattern_wins() {
    let package = r#"
        node_modules/a/package.json {"exports": {"./*": "./all/*.js", "./x/*.js": "./x/*.mjs", "./x/hidden/*": null, "./mini": "./all/y.js"}}
        node_modules/a/all/y.js
        node_modules/a/x/deep/z.mjs
        node_modules/a/x/hidden/z.mjs"#;
    let names = order(&format!(
        "src/main.js import 'a/y'; import 'a/x/deep/z.js'{package}"
    ));
    assert_eq!(names, ["npm:a/all/y.js", "npm:a/x/deep/z.mjs"]);
    for specifier in ["a", "a/x/hidden/z.js", "a/../all/y"] {
        let listing = format!("src/main.js import '{specifier}'{package}");
        let found = errors(&listing, &BuildLimits::default());
        assert!(found[0].contains("does not export"), "{found:?}");
    }
}

#[test]
fn a_package_finds_itself_and_its_private_imports() {
    let names = order(
        r##"src/main.js import '#own'; import 'alias'
        package.json {"imports": {"#own": "./src/own.js"}}
        src/own.js
        node_modules/alias/package.json {"name": "a", "exports": {".": "./i.js", "./p": "./p.js"}, "imports": {"#u/*": "./u/*.js", "#b": {"node": "fs", "default": "b"}}}
        node_modules/alias/i.js import 'a/p'; import '#u/v'; import '#b'
        node_modules/alias/p.js
        node_modules/alias/u/v.js
        node_modules/b/index.js"##,
    );
    let expected = "own.js npm:alias/p.js npm:alias/u/v.js npm:b/index.js npm:alias/i.js";
    assert_eq!(names.join(" "), expected);
}

#[test]
fn require_completes_paths_and_skips_what_is_absent() {
    let names = order(
        r#"src/main.js import 'a'
        node_modules/a/package.json {"main": "lib"}
        node_modules/a/lib/index.js require('./x'); require(`./x/`); require('./d'); require('../sub'); require('fs'); require('optional'); require('./a.node'); return
        node_modules/a/lib/x.js require('..')
        node_modules/a/lib/x/index.js
        node_modules/a/lib/d.json {}
        node_modules/a/sub/package.json {"main": "../s"}
        node_modules/a/s.js"#,
    );
    let expected = "lib/x.js lib/x/index.js lib/d.json s.js lib/index.js";
    assert_eq!(names.join(" ").replace("npm:a/", ""), expected);
}

#[test]
fn the_browser_field_replaces_files_and_modules() {
    let names = order(
        r#"src/main.js import 'a'; import 'b'
        node_modules/a/package.json {"main": "n.js", "browser": {"./n.js": "./w.js", "fs": false, "util": "./shim", "os": "b"}}
        node_modules/a/n.js import 'node:fs'
        node_modules/a/w.js import 'fs'; import 'util'; import 'os'
        node_modules/a/shim.js
        node_modules/b/package.json {"main": "n.js", "browser": "w.js"}
        node_modules/b/n.js
        node_modules/b/w.js"#,
    );
    let expected = "npm:a/(empty).cjs npm:a/shim.js npm:b/w.js npm:a/w.js";
    assert_eq!(names.join(" "), expected);
}

#[test]
fn the_manifest_can_choose_the_node_build_of_a_package() {
    let names = order(
        r#"src/main.js import 'a'; import 'b'; import 'c'
        troupe.project.json {"nodeBuilds": ["a", "b"]}
        node_modules/a/package.json {"name": "a", "main": "n.js", "browser": {"./n.js": "./w.js"}}
        node_modules/a/n.js
        node_modules/b/package.json {"name": "b", "exports": {".": {"browser": "./w.js", "default": "./n.js"}}}
        node_modules/b/n.js
        node_modules/c/package.json {"name": "c", "main": "n.js", "browser": "w.js"}
        node_modules/c/w.js"#,
    );
    assert_eq!(names, ["npm:a/n.js", "npm:b/n.js", "npm:c/w.js"]);
}

#[test]
fn a_listed_package_gets_the_condition_node_unless_it_has_a_portable_build() {
    let names = order(
        r#"src/main.js import 'a'; import 'b'; import 'c'; import 'd'; import 'e'
        troupe.project.json {"nodeBuilds": ["a", "b", "c", "d", "e"]}
        node_modules/a/package.json {"name": "a", "exports": {"node": "./n.js", "default": "./w.js"}}
        node_modules/a/n.js
        node_modules/b/package.json {"name": "b", "exports": {"browser": "./w.js", "node": "./n.js"}}
        node_modules/b/n.js
        node_modules/c/package.json {"name": "c", "exports": {"browser": "./w.js", "node": "./n.js", "import": "./p.js"}}
        node_modules/c/p.js
        node_modules/d/package.json {"name": "d", "browser": {"./n.js": "./w.js"}, "exports": {"node": "./n.js", "default": "./w.js"}}
        node_modules/d/n.js
        node_modules/e/package.json {"name": "e", "exports": {"browser": "./w.js", "node": "./n.js", "default": "./w.js"}}
        node_modules/e/n.js"#,
    );
    assert_eq!(
        names,
        [
            "npm:a/n.js",
            "npm:b/n.js",
            "npm:c/p.js",
            "npm:d/n.js",
            "npm:e/n.js"
        ]
    );
}

#[test]
fn a_node_build_is_chosen_if_only_it_has_async_context() {
    let chosen = |node: &str, browser: &str| {
        let names = order(&format!(
            r#"src/main.js import 'a'
            node_modules/a/package.json {{"name": "a", "exports": {{"browser": "./w.js", "default": "./n.js"}}}}
            node_modules/a/n.js import './setup.js'
            node_modules/a/setup.js {node}
            node_modules/a/w.js {browser}"#
        ));
        names.last().unwrap().clone()
    };
    let hooks = "import 'node:async_hooks';";
    assert_eq!(chosen(hooks, ""), "npm:a/n.js");
    assert_eq!(chosen(hooks, hooks), "npm:a/w.js");
    assert_eq!(chosen(&format!("{hooks} import 'fs'"), ""), "npm:a/w.js");
    assert_eq!(chosen("import 'events' // async_hooks", ""), "npm:a/w.js");
}

#[test]
fn each_installed_copy_of_a_package_is_loaded_once() {
    let names = order(
        "src/main.js import 'a'; import 'b'; import 'c'
        node_modules/a/index.js
        node_modules/b/index.js require('a')
        node_modules/b/node_modules/a/index.js
        src/node_modules/c/index.js require('a')",
    );
    let expected = "npm:a/index.js npm:a:2/index.js npm:b/index.js npm:c/index.js";
    assert_eq!(names.join(" "), expected);
}

#[test]
fn the_format_follows_extension_type_and_syntax() {
    use FileFormat::{CommonJs, Json, Module};
    let graph = load(&texts(
        r#"src/main.js import 'a/plain'; import 'a/syntax'; import 'a/m/typed'; import 'a/m/c.cjs'; import './d.json'; import './e.cjs'
        node_modules/a/package.json {}
        node_modules/a/plain.js
        node_modules/a/syntax.js export {}
        node_modules/a/m/package.json {"type": "module"}
        node_modules/a/m/typed.js require('../package.json')
        node_modules/a/m/c.cjs
        src/d.json 1
        src/e.cjs require('./d')"#,
    ));
    let formats: Vec<FileFormat> = graph.kinds.iter().map(|kind| kind.format).collect();
    assert_eq!(
        formats,
        [Module, CommonJs, Module, Module, CommonJs, Json, CommonJs]
    );
    let is_package = graph
        .kinds
        .iter()
        .map(|kind| kind.origin == FileOrigin::Package);
    assert!(is_package.eq([false, true, true, true, true, false, false]));
    assert_eq!(graph.imports[6]["./d"], 5);
}

#[test]
fn only_packages_json_and_cycles_need_standard_javascript() {
    let others = "\nsrc/a.js\nsrc/b.js import './a.js'\nsrc/c.js import './main.js'\nsrc/d.json 1\nnode_modules/p/index.js";
    let needs = |text: &str| load(&texts(&format!("src/main.js {text}{others}"))).needs_standard;
    assert!(!needs("import './a.js'; import './b.js'; require('p')"));
    for specifier in ["./c.js", "./d.json", "p"] {
        assert!(needs(&format!("import '{specifier}'")), "{specifier}");
    }
}

#[test]
fn names_of_the_runtime_are_kept() {
    let mut sources = load(&texts("src/main.js")).sources;
    sources.add(Source::new("troupe:web.ts", ""));
    let sources = with_relative_names(sources);
    let names = sources.iter().map(|source| source.name.as_str());
    assert!(names.eq(["main.js", "troupe:web.ts"]));
}

#[test]
fn an_unsupported_import_names_the_chain_and_the_fix() {
    for (specifier, problem, fix) in [
        ("./build/x.node", "is a native addon", "service"),
        (
            "@s/absent/part",
            "cannot find the package",
            "npm install @s/absent`",
        ),
        ("../a/index.js", "is outside its package", ""),
        ("broken", "`npm:broken/package.json` is invalid", "install"),
    ] {
        let listing = format!(
            "src/main.js import 'a'
            node_modules/a/index.js import 'b'
            node_modules/b/index.js import '{specifier}'; import 'node:os'
            node_modules/broken/package.json ["
        );
        let found = errors(&listing, &BuildLimits::default());
        let chain = "src/main.js → npm:a/index.js → npm:b/index.js";
        assert_eq!(found.len(), 1, "{found:?}");
        for part in ["E0109", problem, chain, fix] {
            assert!(found[0].contains(part), "{part}: {}", found[0]);
        }
    }
}

#[test]
fn packages_have_their_own_limits() {
    let listing = "src/main.js import 'a'
        node_modules/a/index.js require('./b'); require('./c')
        node_modules/a/b.js
        node_modules/a/c.js";
    let mut limits = BuildLimits {
        modules: 1,
        source_bytes: 10,
        all_source_bytes: 10,
        ..BuildLimits::default()
    };
    assert!(errors(listing, &limits).is_empty());
    limits.package_modules = 2;
    assert!(errors(listing, &limits)[0].contains("build.package_modules"));
    limits.package_source_bytes = 20;
    assert!(errors(listing, &limits)[0].contains("build.package_source_bytes"));
}

#[test]
fn an_error_about_size_names_the_largest_packages() {
    let package = |bytes: usize| format!("export default () => '{}'", "x".repeat(bytes));
    let files = texts(&format!(
        "src/main.js import a from 'small'; import b from '@large/one'; import {{ workflow }} from 'troupe'; export const W = workflow(async () => a() + b())
        node_modules/small/index.js {}
        node_modules/@large/one/index.js {}",
        package(2_000),
        package(9_000)
    ));
    let (mut by_source, mut by_program) = (BuildLimits::default(), BuildLimits::default());
    (by_source.package_source_bytes, by_program.program_bytes) = (5_000, 5_000);
    for (limits, code) in [(by_source, "E0421"), (by_program, "E0407")] {
        let rejected = crate::compile_files("src/main.js", &files, &limits).unwrap_err();
        let error = rejected
            .diagnostics
            .iter()
            .find(|error| error.code.code == code)
            .unwrap_or_else(|| panic!("no {code} in {:?}", rejected.diagnostics));
        let note = "the largest packages are `@large/one` (9 KiB of source in 1 file), `small` (2 KiB of source in 1 file)";
        assert_eq!(error.notes, [note]);
    }
}

#[test]
fn the_nesting_check_accepts_minified_code_and_cannot_be_misled() {
    let check = |text: &str| {
        let source = Source::new("npm:a/index.js", text);
        crate::syntax::check_nesting(&source, &BuildLimits::default()).is_ok()
    };
    let statements =
        "if(a){}|if(a);else{}|for(;;){}|switch(a){}|try{}catch(e){}|try{}finally{}|;function f(){}";
    for statement in statements.split('|') {
        assert!(
            check(&format!("{statement}/'(/.test(a);").repeat(300)),
            "{statement}"
        );
    }
    // In each of these, the parser reads the parentheses as code.
    for start in [
        "x=function f(){}/",
        "for(;function f(){}/",
        "x={}/",
        "x=class extends a.if(b){}/",
        "await/",
        "yield++/",
        "<!--`\n",
        "\n-->`\n",
    ] {
        assert!(!check(&format!("{start}{}", "(".repeat(1000))), "{start}");
    }
}
