//! Finds the tests in a test262 checkout, reads their front matter, and decides which are relevant.
//!
//! A test is relevant if it covers the language of the manual in strict mode or the built-ins of Annex B, and needs no feature
//! that the manual lists as absent. Relevance depends only on a test's path and text, never on its result.

use std::path::Path;

const DYNAMIC_CODE: &str = "need `eval` or the `Function` constructor";
const LATER: &str = "cover newer features than the manual lists";
const SHARED_MEMORY: &str = "need shared memory";
const REALMS: &str = "need a second realm";
const BROWSERS: &str = "cover the syntax of Annex B or `document.all`";

/// The directory of the tests of `Intl`.
pub(crate) const INTL: &str = "intl402/";

/// The directories that are excluded, each with the reason.
const EXCLUDED_DIRECTORIES: &[(&str, &str)] = &[
    ("intl402/Temporal/", LATER),
    ("staging/", "are staged, and not yet part of the suite"),
    ("harness/", "cover the suite's own harness"),
    ("annexB/language/", BROWSERS),
    ("built-ins/Temporal/", LATER),
    ("built-ins/Atomics/", SHARED_MEMORY),
    ("built-ins/SharedArrayBuffer/", SHARED_MEMORY),
    ("language/eval-code/", DYNAMIC_CODE),
];

/// The reasons for excluding a test, each with the suite's names for the features that it applies to.
const EXCLUDED_FEATURES: &[(&str, &[&str])] = &[
    (LATER, LATER_FEATURES),
    (SHARED_MEMORY, &["Atomics", "SharedArrayBuffer"]),
    (
        "need `WeakRef` or finalizers",
        &["WeakRef", "FinalizationRegistry", "host-gc-required"],
    ),
    ("need decorators", &["decorators"]),
    ("need top-level `await`", &["top-level-await"]),
    (REALMS, &["cross-realm"]),
    (BROWSERS, &["IsHTMLDDA"]),
];

/// The features that the compiler adds to a program that uses them.
const RUNTIME_FEATURES: &[&str] = &[
    "Array.fromAsync",
    "Error.isError",
    "RegExp.escape",
    "explicit-resource-management",
    "iterator-helpers",
    "json-parse-with-source",
    "promise-try",
    "uint8array-base64",
];

const LATER_FEATURES: &[&str] = &[
    "Atomics.pause",
    "Float16Array",
    "Iterator.prototype.join",
    "Math.sumPrecise",
    "ShadowRealm",
    "Temporal",
    "await-dictionary",
    "error-stack-accessor",
    "export-defer",
    "immutable-arraybuffer",
    "import-attributes",
    "import-bytes",
    "import-defer",
    "import-text",
    "iterator-chunking",
    "iterator-includes",
    "iterator-sequencing",
    "joint-iteration",
    "json-modules",
    "legacy-regexp",
    "nonextensible-applies-to-private",
    "regexp-duplicate-named-groups",
    "regexp-modifiers",
    "source-phase-imports",
    "source-phase-imports-module-source",
    "upsert",
];

/// The calls that compile a string.
const DYNAMIC_CALLS: &[&str] = &[
    "eval(",
    "eval)(",
    "eval?.(",
    "$262.evalScript(",
    "Function(",
    "Function.call(",
    "Function.apply(",
    "new Function;",
    "AsyncFunction(",
    "GeneratorFunction(",
    "AsyncGeneratorFunction(",
];

/// The expected outcome of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expected<'t> {
    /// The test completes normally.
    End,
    /// The test does not compile, because of its syntax or its imports.
    SyntaxError,
    /// The test throws an error with this name.
    Throws(&'t str),
}

/// A parsed test file.
#[derive(Debug)]
pub(crate) struct Test<'t> {
    pub(crate) expected: Expected<'t>,
    pub(crate) flags: Vec<&'t str>,
    /// The harness files that it needs besides `assert.js` and `sta.js`.
    pub(crate) includes: Vec<&'t str>,
    features: Vec<&'t str>,
    /// The whole file.
    pub(crate) text: &'t str,
    /// The text after the front matter.
    pub(crate) body: &'t str,
}

impl<'t> Test<'t> {
    /// Parses the front matter (`/*--- … ---*/`) of a file.
    pub(crate) fn parse(text: &'t str) -> Test<'t> {
        let parts = text
            .split_once("/*---")
            .and_then(|(_, rest)| rest.split_once("---*/"));
        let (front, body) = parts.unwrap_or(("", text));
        let lines: Vec<&str> = front
            .split(['\n', '\r'])
            .filter(|line| !line.is_empty())
            .collect();
        let negative = |key: &str| {
            block(&lines, "negative:").find_map(|line| Some(line.strip_prefix(key)?.trim()))
        };
        let expected = match negative("phase:") {
            None => Expected::End,
            Some("runtime") => Expected::Throws(negative("type:").unwrap_or("Error")),
            Some(_) => Expected::SyntaxError,
        };
        let list = |key: &'static str| {
            let names = block(&lines, key).flat_map(|line| line.split(','));
            let names = names.map(|name| name.trim_matches(['[', ']', '-', ' ']));
            names.filter(|name| !name.is_empty()).collect()
        };
        Test {
            expected,
            flags: list("flags:"),
            includes: list("includes:"),
            features: list("features:"),
            text,
            body,
        }
    }

    pub(crate) fn needs_runtime(&self) -> bool {
        self.features.iter().any(|it| RUNTIME_FEATURES.contains(it))
    }

    /// Returns the reason why the test is not relevant, if there is one.
    pub(crate) fn exclusion(&self) -> Option<&'static str> {
        let needs = |features: &[&str]| {
            self.features
                .iter()
                .any(|feature| features.contains(feature))
        };
        if let Some((reason, _)) = EXCLUDED_FEATURES
            .iter()
            .find(|(_, features)| needs(features))
        {
            return Some(reason);
        }
        if self.body.contains("$262.createRealm(") {
            return Some(REALMS);
        }
        if self.flags.contains(&"noStrict") {
            return Some("run only in sloppy mode");
        }
        (self.expected != Expected::SyntaxError && compiles_strings(self.body))
            .then_some(DYNAMIC_CODE)
    }
}

/// Returns the rest of the line that starts with `key`, and the indented lines after it.
fn block<'l, 't>(lines: &'l [&'t str], key: &'static str) -> impl Iterator<Item = &'t str> + 'l {
    let mut lines = lines
        .iter()
        .copied()
        .skip_while(move |line| !line.starts_with(key));
    let first = lines.next().map(|line| &line[key.len()..]);
    first
        .into_iter()
        .chain(lines.take_while(|line| line.starts_with([' ', '-'])))
        .map(str::trim)
}

fn compiles_strings(body: &str) -> bool {
    let is_call = |at: usize| {
        let line = body[..at].rsplit('\n').next().unwrap_or_default();
        let is_in_name =
            line.ends_with(|last: char| last.is_alphanumeric() || "_$.".contains(last));
        !is_in_name && !line.trim_start().starts_with("//")
    };
    let mut calls = DYNAMIC_CALLS.iter().filter(|call| body.contains(**call));
    calls.any(|call| body.match_indices(call).any(|(at, _)| is_call(at)))
}

/// Returns the reason why a test's directory is not relevant, if there is one.
pub(crate) fn directory_exclusion(name: &str) -> Option<&'static str> {
    let mut directories = EXCLUDED_DIRECTORIES.iter();
    directories
        .find(|(prefix, _)| name.starts_with(prefix))
        .map(|(_, reason)| *reason)
}

/// Returns the sorted paths, relative to `root`, of the tests that start with one of `prefixes`.
pub(crate) fn names(root: &Path, prefixes: &[String]) -> Vec<String> {
    let (mut names, mut directories) = (Vec::new(), vec![String::new()]);
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(root.join(&directory))
            .into_iter()
            .flatten()
            .flatten()
        {
            let name = format!("{directory}{}", entry.file_name().to_string_lossy());
            let is_selected = prefixes.iter().any(|prefix| name.starts_with(prefix));
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                if is_selected || prefixes.iter().any(|prefix| prefix.starts_with(&name)) {
                    directories.push(name + "/");
                }
            } else if is_selected && name.ends_with(".js") && !name.contains("_FIXTURE") {
                names.push(name);
            }
        }
    }
    names.sort();
    names
}
