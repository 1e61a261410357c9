//! Combines a test with the suite's harness files into one file.
//!
//! Compiling the harness would take longer than most tests, so each file is split into its top-level statements once,
//! and a test gets only the functions whose names it mentions, directly or through other statements.

use std::collections::BTreeMap;
use std::path::Path;

use oxc_allocator::Allocator;
use oxc_ast::ast::{Expression, Statement};
use oxc_parser::Parser;
use oxc_span::{GetSpan, SourceType, Span};

use crate::rewriting::PAUSE;
use crate::suite::{Expected, Test};

/// The global variable that holds the report of an async test.
pub(crate) const REPORT: &str = "$report";

/// The functions that the suite expects from its host. A reported failure is never overwritten.
const HOST: &str = "
function print(line) {
  if (globalThis.$report === undefined || $report === 'Test262:AsyncTestComplete') globalThis.$report = line;
}
var $262 = { global: globalThis, detachArrayBuffer(buffer) { if (!buffer.detached) buffer.transfer(0); } };
";

/// The places where the harness uses the `Function` constructor, each with equivalent code.
const REPLACEMENTS: &[(&str, &str)] = &[
    ("Function(\"return this;\")()", "globalThis"),
    (
        "new Function('return class My' + type + ' extends ' + type + ' {}')()",
        "class extends globalThis[type] {}",
    ),
    (
        "new Function(\"return \" + wkio.source)()",
        "wkio.evaluate()",
    ),
];

/// A top-level statement of a harness file.
struct Part {
    /// The name that it defines, if it has no other effect.
    name: Option<String>,
    /// Its source, without comments.
    text: String,
}

/// The harness files of a checkout, each read when a test first needs it.
pub(crate) struct Harness<'c> {
    checkout: &'c Path,
    files: BTreeMap<String, Vec<Part>>,
}

impl<'c> Harness<'c> {
    pub(crate) fn new(checkout: &'c Path) -> Harness<'c> {
        Harness {
            checkout,
            files: BTreeMap::from([("host".to_owned(), split(HOST))]),
        }
    }

    /// Returns the source of a test, and the number of lines that precede the test's own.
    ///
    /// A test that is a script runs as a CommonJS file in strict mode, inside a function whose `this` is the global
    /// object.
    pub(crate) fn source(&mut self, test: &Test<'_>) -> (String, usize) {
        if test.flags.contains(&"raw") {
            return (test.text.to_owned(), 0);
        }
        if test.expected == Expected::SyntaxError {
            return (format!("'use strict'; {}", test.text), 0);
        }
        let (harness, setup) = self.prelude(test);
        let source = if test.flags.contains(&"module") {
            format!("{harness}{setup} {}", test.text)
        } else {
            format!(
                "'use strict'; {harness}{setup} (function () {{ {}\n}}).call(globalThis);",
                test.text
            )
        };
        (source, harness.lines().count())
    }

    /// Returns a CommonJS module that exports an async function with the harness and `body`, for `worker::run`.
    pub(crate) fn worker_source(&mut self, test: &Test<'_>, body: &str) -> String {
        let (harness, setup) = self.prelude(test);
        let settle = if test.flags.contains(&"async") {
            "await $settle();"
        } else {
            ""
        };
        format!(
            "'use strict'; module.exports = async function ({PAUSE}, $settle) {{ {harness}{setup} \
             await (async function () {{ {body} }}).call(globalThis); {settle} }};"
        )
    }

    /// Returns the part of the harness that a test needs, and a statement to run after it.
    fn prelude(&mut self, test: &Test<'_>) -> (String, &'static str) {
        let mut files = vec!["host", "sta.js", "assert.js"];
        let mut setup = "";
        if test.flags.contains(&"async") {
            files.push("doneprintHandle.js");
            setup = "globalThis.$DONE = $DONE;";
        }
        for file in &test.includes {
            if !files.contains(file) {
                files.push(file);
            }
        }
        (self.needed(&files, &[test.body, setup]), setup)
    }

    /// Returns the statements of `files` that the given code needs.
    fn needed(&mut self, files: &[&str], code: &[&str]) -> String {
        for file in files {
            self.files
                .entry((*file).to_owned())
                .or_insert_with(|| split(&read(&self.checkout.join("harness").join(file))));
        }
        let parts: Vec<&Part> = files.iter().flat_map(|file| &self.files[*file]).collect();
        let mut is_needed: Vec<bool> = parts.iter().map(|part| part.name.is_none()).collect();
        let mut unread = code.to_vec();
        unread.extend(
            parts
                .iter()
                .filter(|part| part.name.is_none())
                .map(|part| part.text.as_str()),
        );
        while !unread.is_empty() {
            let text = std::mem::take(&mut unread).concat();
            for (part, is_needed) in parts.iter().zip(&mut is_needed) {
                if !*is_needed && part.name.as_ref().is_some_and(|name| text.contains(name)) {
                    *is_needed = true;
                    unread.push(&part.text);
                }
            }
        }
        let needed = parts
            .iter()
            .zip(is_needed)
            .filter(|(_, is_needed)| *is_needed);
        needed
            .flat_map(|(part, _)| [part.text.as_str(), "\n"])
            .collect()
    }
}

/// Reads a harness file and removes its need for the `Function` constructor.
fn read(path: &Path) -> String {
    let mut text = std::fs::read_to_string(path).unwrap();
    for (old, new) in REPLACEMENTS {
        text = text.replace(old, new);
    }
    let lines = text.lines().map(|line| {
        let source = line
            .trim()
            .strip_prefix("source: ")
            .and_then(|quoted| quoted.get(1..quoted.len() - 2));
        match source {
            Some(source) => format!("{line} evaluate() {{ return {source}; }},\n"),
            None => format!("{line}\n"),
        }
    });
    lines.collect()
}

fn split(text: &str) -> Vec<Part> {
    let allocator = Allocator::default();
    let program = Parser::new(&allocator, text, SourceType::cjs())
        .parse()
        .program;
    let without_comments = |span: Span| {
        let (mut code, mut from) = (String::new(), span.start as usize);
        for comment in program
            .comments
            .iter()
            .filter(|comment| span.contains_inclusive(comment.span))
        {
            code.push_str(&text[from..comment.span.start as usize]);
            from = comment.span.end as usize;
        }
        code + &text[from..span.end as usize] + ";"
    };
    let parts = program.body.iter().map(|statement| Part {
        name: defined_name(statement, text).map(str::to_owned),
        text: without_comments(statement.span()),
    });
    parts.collect()
}

/// Returns the name in `function name() {}`, `var name = …` or `assert.name = function () {}`.
fn defined_name<'t>(statement: &Statement<'_>, text: &'t str) -> Option<&'t str> {
    match statement {
        Statement::FunctionDeclaration(function) => {
            Some(function.id.as_ref()?.span.source_text(text))
        }
        Statement::VariableDeclaration(variables) => match &variables.declarations[..] {
            [only] if only.id.is_binding_identifier() => Some(only.id.span().source_text(text)),
            _ => None,
        },
        Statement::ExpressionStatement(statement) => match &statement.expression {
            Expression::AssignmentExpression(assignment) if assignment.right.is_function() => {
                let target = assignment.left.span().source_text(text);
                target.starts_with("assert.").then_some(target)
            }
            _ => None,
        },
        _ => None,
    }
}
