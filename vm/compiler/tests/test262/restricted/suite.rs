//! Finds the tests in a test262 checkout and converts each to a module.
//!
//! A test is a script with front matter (`/*--- … ---*/`). The suite's harness is replaced by `harness.js`, which uses
//! only supported features.

use std::path::{Path, PathBuf};

/// The directories that test supported expressions, statements and built-ins.
const DIRECTORIES: &[&str] = &[
    "annexB/built-ins",
    "annexB/language",
    "built-ins",
    "language",
    "staging/set-methods",
];

/// Path prefixes of features that are entirely unsupported. The generated property-escape tests are skipped because
/// they depend on a different Unicode version.
const EXCLUDED: &[&str] = &[
    "built-ins/Array/fromAsync",
    "built-ins/ArrayBuffer",
    "built-ins/Async",
    "built-ins/Atomics",
    "built-ins/BigInt",
    "built-ins/DataView",
    "built-ins/FinalizationRegistry",
    "built-ins/Function",
    "built-ins/Generator",
    "built-ins/Iterator/",
    "built-ins/Promise",
    "built-ins/Proxy",
    "built-ins/Reflect",
    "built-ins/RegExp/property-escapes/generated",
    "built-ins/ShadowRealm",
    "built-ins/SharedArrayBuffer",
    "built-ins/Symbol",
    "built-ins/Temporal",
    "built-ins/ThrowTypeError",
    "built-ins/TypedArray",
    "built-ins/Weak",
    "built-ins/eval",
    "built-ins/global",
    "language/arguments-object",
    "language/eval-code",
    "language/export",
    "language/import",
    "language/module-code",
];

/// The harness files that `harness.js` replaces, besides `assert.js` and `sta.js`.
const HARNESS: &[&str] = &[
    "assertRelativeDateMs.js",
    "compareArray.js",
    "dateConstants.js",
    "decimalToHexString.js",
    "deepEqual.js",
    "nans.js",
    "regExpUtils.js",
];

/// The expected outcome of a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    /// The test completes normally.
    End,
    /// The test does not compile.
    SyntaxError,
    /// The test throws an error with this name.
    Throws(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Test {
    pub(crate) expected: Expected,
    /// The test, adapted to a module that the compiler accepts.
    pub(crate) module: String,
}

/// Returns the test files of a checkout, with their `/`-separated relative paths.
pub(crate) fn files(checkout: &Path) -> Vec<(String, PathBuf)> {
    // The upstream repository has a `test` directory; copies in engines often omit it.
    let nested = checkout.join("test");
    let root = if nested.is_dir() { &nested } else { checkout };
    let mut found = Vec::new();
    for directory in DIRECTORIES {
        collect(root, directory, &mut found);
    }
    found.sort();
    found
}

fn collect(root: &Path, directory: &str, found: &mut Vec<(String, PathBuf)>) {
    let Ok(entries) = std::fs::read_dir(root.join(directory)) else {
        return;
    };
    for entry in entries.flatten() {
        let name = format!("{directory}/{}", entry.file_name().to_string_lossy());
        if EXCLUDED.iter().any(|left_out| name.starts_with(left_out)) {
            continue;
        }
        let path = entry.path();
        if path.is_dir() {
            collect(root, &name, found);
        } else if is_test(&name) {
            found.push((name, path));
        }
    }
}

/// Returns false for fixtures, and for files that browser engines add to their copies.
fn is_test(name: &str) -> bool {
    let added = ["_FIXTURE.js", "/shell.js", "/browser.js"];
    name.ends_with(".js") && !added.iter().any(|end| name.ends_with(end))
}

/// Returns a test's upstream name. Browser engines rename strict-mode tests to `…-strict.js` and prepend the directive.
pub(crate) fn upstream_name(name: String, text: &str) -> String {
    let front = text.find("/*---").unwrap_or(0);
    let is_renamed = text[..front].lines().any(|line| line == "'use strict';");
    match name.strip_suffix("-strict.js") {
        Some(own) if is_renamed => format!("{own}.js"),
        _ => name,
    }
}

fn front_matter(text: &str) -> Option<&str> {
    let start = text.find("/*---")? + 5;
    let length = text[start..].find("---*/")?;
    Some(&text[start..start + length])
}

/// Parses a list such as `flags: [onlyStrict, async]`, in inline or block style.
fn list<'t>(front: &'t str, key: &str) -> Vec<&'t str> {
    let mut lines = front.lines().skip_while(|line| !line.starts_with(key));
    let Some(first) = lines.next() else {
        return Vec::new();
    };
    let first = first[key.len()..].trim_start_matches(':').trim();
    let inline = first.trim_matches(['[', ']']).split(',').map(str::trim);
    let dashes = lines
        .map_while(|line| line.trim_start().strip_prefix('-'))
        .map(str::trim);
    inline
        .chain(dashes)
        .filter(|name| !name.is_empty())
        .collect()
}

/// Returns the value of a key in the `negative:` block.
fn negative<'t>(front: &'t str, key: &str) -> Option<&'t str> {
    let block = &front[front.find("negative:")?..];
    let mut lines = block
        .lines()
        .skip(1)
        .take_while(|line| line.starts_with(' '));
    lines
        .find_map(|line| line.trim().strip_prefix(key))
        .map(str::trim)
}

/// Parses a test. Returns `None` if it needs another mode (sloppy, module or async) or an unsupported harness file,
/// such as one that inspects property descriptors.
pub(crate) fn read(text: &str) -> Option<Test> {
    let front = front_matter(text)?;
    let flags = list(front, "flags");
    let other_modes = [
        "noStrict",
        "raw",
        "module",
        "async",
        "CanBlockIsFalse",
        "CanBlockIsTrue",
    ];
    if flags.iter().any(|flag| other_modes.contains(flag)) {
        return None;
    }
    let includes = list(front, "includes");
    if includes.iter().any(|file| !HARNESS.contains(file)) {
        return None;
    }
    let expected = match (negative(front, "phase:"), negative(front, "type:")) {
        (None, _) => Expected::End,
        (Some("parse" | "early"), _) => Expected::SyntaxError,
        (Some(_), name) => Expected::Throws(name.unwrap_or("Error").to_owned()),
    };
    let module = match expected {
        Expected::SyntaxError => format!("const $DONOTEVALUATE = () => undefined;\n{text}"),
        _ => format!("{};\n{}", include_str!("harness.js"), adapt(text)),
    };
    Some(Test { expected, module })
}

/// Rewrites the test's harness calls to the forms in `harness.js`.
fn adapt(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("assert.") {
        let (before, call) = rest.split_at(at);
        out.push_str(before);
        out.push_str("assert_");
        rest = &call["assert.".len()..];
        if let Some(arguments) = rest.strip_prefix("throws(") {
            // Pass the constructor's name as a string.
            let arguments = arguments.trim_start();
            let end = arguments.find(|unit: char| !unit.is_alphanumeric());
            let (name, after) = arguments.split_at(end.unwrap_or(0));
            out.push_str(&format!("throws('{name}'"));
            rest = after;
        }
    }
    out.push_str(rest);
    // Arrays have no named properties, so store the `index` and `input` of an expected match in variables.
    for name in ["index", "input"] {
        let (property, variable) = (format!("__expected.{name}"), format!("__expected_{name}"));
        out = out.replace(&format!("{property} = "), &format!("var {variable} = "));
        out = out.replace(&property, &variable);
    }
    out.replace("new Test262Error(", "Test262Error(")
}

#[test]
fn expectations_are_read_from_front_matter() {
    let text = "// x\n/*---\ndescription: d\nflags: [onlyStrict]\nnegative:\n  phase: runtime\n  type: RangeError\n---*/\nassert.throws(TypeError, f);\nthrow new Test262Error('x')\n";
    let test = read(text).unwrap();
    assert_eq!(test.expected, Expected::Throws("RangeError".to_owned()));
    assert!(
        test.module
            .contains("assert_throws('TypeError', f);\nthrow Test262Error('x')")
    );
    let parse =
        read("/*---\nnegative:\n  phase: parse\n  type: SyntaxError\n---*/\nlet let\n").unwrap();
    assert_eq!(parse.expected, Expected::SyntaxError);
    assert_eq!(
        read("/*---\nflags:\n  - async\n  - noStrict\n---*/\n"),
        None
    );
    assert_eq!(read("no front matter"), None);
}
