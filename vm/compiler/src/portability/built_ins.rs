//! Reports uses of the built-ins that are absent, or that behave differently than in Node.js.
//!
//! Packages usually test for a built-in before they use it, so in them only `RegExp.$1` and its siblings are reported.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, CallExpression, Expression, NewExpression, UnaryOperator};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::file::{File, Site};
use super::program::Program;
use crate::syntax::literal_text;

/// The static properties of `RegExp` that describe the last match, besides those that start with `$`.
const LAST_MATCH: &str = "input lastMatch lastParen leftContext rightContext";
/// The languages whose words only a dictionary can find.
const WITHOUT_SPACES: [&str; 6] = ["ja", "km", "lo", "my", "th", "zh"];
/// The globals that a mere test does not add to a program, each with its runtime file and its module.
const NODE_GLOBALS: [(&str, &str, &str); 2] = [
    ("Buffer", "node/internal/buffer_global.ts", "node:buffer"),
    (
        "setImmediate",
        "node/internal/immediate_globals.ts",
        "node:timers",
    ),
];

#[derive(Debug)]
struct Difference {
    site: Site,
    message: String,
    hint: String,
    /// The runtime file that removes the difference if the program has it.
    unless: Option<&'static str>,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    differences: Vec<Difference>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>) {
        let scoping = file.semantic.scoping();
        let globals = scoping.root_unresolved_references();
        let all = [
            "RegExp",
            "eval",
            "Intl",
            "Error",
            "process",
            "Buffer",
            "setImmediate",
        ];
        let names = if file.source.is_own() {
            &all[..]
        } else {
            &all[..1]
        };
        for name in names {
            for id in globals.get(*name).into_iter().flatten() {
                let node = scoping.get_reference(*id).node_id();
                // After `const R = RegExp`, the variable stands for the global.
                let alias = file.written(file.consumer(node).0);
                let reads = alias.into_iter().flat_map(|alias| file.reads(alias));
                let found = (reads.chain([node])).filter_map(|it| difference(file, name, it));
                self.differences.extend(found);
            }
        }
        if file.source.is_own() {
            let calls = file
                .kinds()
                .filter_map(|(_, kind)| kind.as_call_expression());
            (self.differences).extend(calls.filter_map(|call| one_sided_comparator(file, call)));
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let is_included = |path| program.graph.runtime_files.contains_key(path);
        let differences =
            (self.differences.iter()).filter(|it| !it.unless.is_some_and(is_included));
        let mut reported = BTreeSet::new();
        let lints = differences.filter_map(
            |Difference {
                 site,
                 message,
                 hint,
                 ..
             }| {
                let lint = |span| Diagnostic::lint(codes::BUILT_IN_DIFFERS, span, message.clone());
                let Some(package) = program.package(site.file) else {
                    return Some(lint(site.span).with_hint(hint.clone()));
                };
                if !program.is_reachable(*site) || !reported.insert(package) {
                    return None;
                }
                let hint =
                    format!("replace `{package}`, or move the code that uses it into a service");
                let note = format!("{} reads it", program.location(site.span));
                Some(
                    lint(program.origin(site.file)?)
                        .with_note(note)
                        .with_hint(hint),
                )
            },
        );
        lints.collect()
    }
}

/// Returns how this use of a global differs from Node.js, if it does.
fn difference(file: &File<'_, '_>, global: &str, node: NodeId) -> Option<Difference> {
    let consumer = file.consumer(node).0;
    let found = |node, message: &str, hint: &str| Difference {
        site: file.site_of(node),
        message: message.to_owned(),
        hint: hint.to_owned(),
        unless: None,
    };
    let member = match file.kind(consumer) {
        AstKind::StaticMemberExpression(it) => it.property.name.as_str(),
        AstKind::ComputedMemberExpression(it) => it.static_property_name()?.as_str(),
        AstKind::UnaryExpression(it) if it.operator.is_typeof() => {
            let (_, path, module) = NODE_GLOBALS.iter().find(|(name, ..)| *name == global)?;
            let message = format!("this test finds no `{global}`, unlike in Node.js");
            let hint = format!("to use it, write `import {{ {global} }} from \"{module}\"`");
            return Some(Difference {
                unless: Some(path),
                ..found(consumer, &message, &hint)
            });
        }
        _ if global == "eval" && file.is_called(node) => {
            return Some(found(node, "`eval` always throws", "use `new Function(…)`"));
        }
        _ => return None,
    };
    let (message, hint) = match (global, member) {
        ("RegExp", _)
            if member.starts_with('$') || LAST_MATCH.split(' ').any(|it| it == member) =>
        {
            let message = format!("`RegExp.{member}` is always undefined");
            return Some(found(
                consumer,
                &message,
                "use the result of `exec` or `match`",
            ));
        }
        ("Error", "prepareStackTrace") => (
            "`Error.prepareStackTrace` has no effect",
            "read the text of the error's `stack`",
        ),
        ("process", "nextTick") => (
            "`process.nextTick` does not run its callback before those of promises",
            "use `queueMicrotask`, whose order is the same as in Node.js",
        ),
        ("Intl", "DisplayNames") if file.is_called(consumer) => (
            "`Intl.DisplayNames` is not supported",
            "import the names from a JSON file or a package",
        ),
        ("Intl", "Segmenter")
            if let AstKind::NewExpression(new) = file.kind(file.consumer(consumer).0)
                && needs_dictionary(file, new) =>
        {
            (
                "`Intl.Segmenter` has no dictionary, so it does not find the words of this language",
                "use a package that has one, or move this code into a service",
            )
        }
        _ => return None,
    };
    Some(found(consumer, message, hint))
}

fn needs_dictionary(file: &File<'_, '_>, segmenter: &NewExpression<'_>) -> bool {
    let [locale, options] = &segmenter.arguments[..] else {
        return false;
    };
    let tag = Argument::as_expression(locale).and_then(literal_text);
    let language = tag.and_then(|tag| tag.split('-').next());
    language.is_some_and(|language| WITHOUT_SPACES.contains(&language))
        && file.source.slice(options.span().into()).contains("word")
}

/// Reports a call of `sort` whose comparator can never return a negative number.
fn one_sided_comparator(file: &File<'_, '_>, call: &CallExpression<'_>) -> Option<Difference> {
    let method = call.callee.get_member_expr()?.static_property_name()?;
    let [Argument::ArrowFunctionExpression(comparator)] = &call.arguments[..] else {
        return None;
    };
    let is_one_sided =
        matches!(method, "sort" | "toSorted") && is_never_negative(comparator.get_expression()?);
    is_one_sided.then(|| Difference {
        site: file.site(comparator.span),
        message: "this comparator is never negative, so it sorts here, but not in Node.js"
            .to_owned(),
        hint: "return a negative number if the first item comes first, as in `a - b`".to_owned(),
        unless: None,
    })
}

fn is_never_negative(result: &Expression<'_>) -> bool {
    match result.get_inner_expression() {
        Expression::BinaryExpression(it) => it.operator.is_compare() || it.operator.is_equality(),
        Expression::UnaryExpression(it) if it.operator == UnaryOperator::UnaryPlus => {
            is_never_negative(&it.argument)
        }
        Expression::ConditionalExpression(it) => [&it.consequent, &it.alternate]
            .into_iter()
            .all(|it| matches!(it, Expression::NumericLiteral(_)) || is_never_negative(it)),
        _ => false,
    }
}
