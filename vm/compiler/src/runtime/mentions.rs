//! Finds the forms in a program that can call for a runtime file.
//!
//! | Form | Source text |
//! | --- | --- |
//! | `A` | `A`, `x.A`, `"A"`, `const { A } = x`, `import { A } from …` |
//! | `.a` | `x.a`, `x["a"]`, `const { a } = x` |
//! | `x.a` | `x.a` |
//! | `.a/2` | `x.a(…)` with at least two arguments |
//! | `.a().b` | `x.a().b`, or `x.matchAll(…).b` |
//! | `*().b` | `f(…).b`, if the file declares a generator `f` |
//! | `Function()` | `Function(…)`, `new Function(…)` or `Function.apply(…)`, unless it only fetches the global object |
//! | `@` | a decorator |

use std::collections::BTreeSet;

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, BinaryOperator, Expression};
use oxc_ast_visit::Visit;
use vm::bytecode::standard::FileOrigin;
use vm::limits::BuildLimits;

use super::catalog::{Forms, WORDS};
use super::locales::Tags;
use crate::modules::{FileFormat, Graph};
use crate::syntax::parse_leniently;

/// The capitalised globals that were never addresses, because the compiler rejected them.
const FORMERLY_REJECTED: [&str; 8] = [
    "AsyncIterator",
    "Buffer",
    "Event",
    "EventSource",
    "EventTarget",
    "Float16Array",
    "Intl",
    "Iterator",
];

#[derive(Default)]
pub(super) struct Mentions {
    forms: BTreeSet<String>,
    /// The globals that a file uses without testing for them.
    required: BTreeSet<String>,
    /// The names that the script's own files use as classes.
    classes: BTreeSet<String>,
    pub(super) tags: Tags,
}

impl Forms for Mentions {
    fn has(&self, form: &str) -> bool {
        self.forms.contains(form)
    }

    fn requires(&self, name: &str) -> bool {
        self.required.contains(name)
    }
}

impl Mentions {
    pub(super) fn of(graph: &Graph, limits: &BuildLimits) -> Mentions {
        let mut mentions = Mentions::default();
        for (source, kind) in graph.sources.iter().zip(&graph.kinds) {
            let allocator = Allocator::default();
            let is_script = kind.format != FileFormat::Json;
            if let Some(parsed) = is_script
                .then(|| parse_leniently(&allocator, source, limits))
                .flatten()
            {
                let mut scanner = Scanner {
                    mentions: &mut mentions,
                    is_own: kind.origin == FileOrigin::Script,
                    used: BTreeSet::new(),
                    excused: BTreeSet::new(),
                    generators: BTreeSet::new(),
                    results: BTreeSet::new(),
                };
                scanner.visit_program(&parsed.program);
                scanner.finish();
            }
        }
        let listed = graph.project.iter().flat_map(|project| &project.locales);
        for text in listed.chain(graph.variables.values()) {
            mentions.tags.add(text);
        }
        mentions
    }

    /// Returns whether a script of edition 1 may mean a worker by the name of a newer global.
    pub(super) fn may_be_address(&self, name: &str) -> bool {
        name.starts_with(char::is_uppercase)
            && !FORMERLY_REJECTED.contains(&name)
            && !self.classes.contains(name)
    }
}

struct Scanner<'m, 'a> {
    mentions: &'m mut Mentions,
    is_own: bool,
    used: BTreeSet<&'a str>,
    /// The names that the file declares or tests for.
    excused: BTreeSet<&'a str>,
    generators: BTreeSet<&'a str>,
    /// The functions of whose results a member is read, with that member.
    results: BTreeSet<(&'a str, &'a str)>,
}

fn name_of<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    Some(expression.get_identifier_reference()?.name.as_str())
}

fn method_of<'a>(callee: &Expression<'a>) -> Option<&'a str> {
    callee.get_member_expr()?.static_property_name()
}

impl<'a> Scanner<'_, 'a> {
    fn add(&mut self, form: impl Into<String>) {
        self.mentions.forms.insert(form.into());
    }

    fn finish(self) {
        self.mentions.tags.end_file();
        let required = self.used.difference(&self.excused);
        self.mentions
            .required
            .extend(required.map(ToString::to_string));
        let results = self
            .results
            .iter()
            .filter(|(function, _)| self.generators.contains(function));
        self.mentions
            .forms
            .extend(results.map(|(_, member)| format!("*().{member}")));
    }

    fn member(&mut self, object: Option<&Expression<'a>>, name: &'a str) {
        if !WORDS.contains(name) {
            return;
        }
        self.add(name);
        self.add(format!(".{name}"));
        if object
            .and_then(name_of)
            .is_some_and(|it| matches!(it, "globalThis" | "global" | "self" | "window"))
        {
            self.excused.insert(name);
        }
        if let Some(object) = object.and_then(name_of) {
            self.add(format!("{object}.{name}"));
        }
        let Some(Expression::CallExpression(call)) = object else {
            return;
        };
        match method_of(&call.callee) {
            Some(method) if call.arguments.is_empty() || method == "matchAll" => {
                self.add(format!(".{method}().{name}"));
            }
            _ => self
                .results
                .extend(name_of(&call.callee).map(|function| (function, name))),
        }
    }

    fn class(&mut self, expression: &Expression<'a>) {
        if let Some(name) = name_of(expression).filter(|_| self.is_own) {
            self.mentions.classes.insert(name.to_owned());
        }
    }

    fn call(&mut self, callee: &Expression<'a>, arguments: &[Argument<'a>]) {
        let mut function = callee;
        if let Some(member) = callee.get_member_expr() {
            self.class(member.object());
            match method_of(callee) {
                Some("apply" | "call") => function = member.object(),
                Some(method) if WORDS.contains(method) => {
                    (1..=arguments.len().min(2))
                        .for_each(|count| self.add(format!(".{method}/{count}")));
                }
                _ => {}
            }
        }
        let is_trivial = match arguments {
            [Argument::StringLiteral(text)] => {
                matches!(text.value.trim_end_matches(';'), "" | "return this")
            }
            other => other.is_empty(),
        };
        if name_of(function) == Some("Function") && !is_trivial {
            self.add("Function()");
        }
    }
}

impl<'a> Visit<'a> for Scanner<'_, 'a> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        self.mentions.tags.visit(node, self.is_own);
        match node {
            AstKind::IdentifierReference(it) if WORDS.contains(it.name.as_str()) => {
                self.add(it.name.as_str());
                self.used.insert(it.name.as_str());
            }
            AstKind::BindingIdentifier(it) if WORDS.contains(it.name.as_str()) => {
                self.excused.insert(it.name.as_str());
            }
            AstKind::UnaryExpression(it) if it.operator.is_typeof() => {
                self.excused.extend(name_of(&it.argument));
            }
            AstKind::StringLiteral(it) if WORDS.contains(it.value.as_str()) => {
                self.add(it.value.as_str());
            }
            AstKind::StaticMemberExpression(it) => {
                self.member(Some(&it.object), it.property.name.as_str());
            }
            AstKind::ComputedMemberExpression(it) => {
                if let Expression::StringLiteral(name) = &it.expression {
                    self.member(Some(&it.object), name.value.as_str());
                }
            }
            AstKind::BindingProperty(it) => {
                if let Some(std::borrow::Cow::Borrowed(name)) = it.key.static_name() {
                    self.member(None, name);
                }
            }
            AstKind::CallExpression(it) => self.call(&it.callee, &it.arguments),
            AstKind::NewExpression(it) => {
                self.class(&it.callee);
                self.call(&it.callee, &it.arguments);
            }
            AstKind::BinaryExpression(it) if it.operator == BinaryOperator::Instanceof => {
                self.class(&it.right);
            }
            AstKind::Class(it) => it
                .heritage_expression()
                .into_iter()
                .for_each(|parent| self.class(parent)),
            AstKind::ImportSpecifier(it) => self.member(None, it.imported.name().as_str()),
            AstKind::ExportSpecifier(it) => self.member(None, it.local.name().as_str()),
            AstKind::Function(it) if it.generator => self
                .generators
                .extend(it.id.as_ref().map(|id| id.name.as_str())),
            AstKind::Decorator(_) => self.add("@"),
            _ => {}
        }
    }

    fn visit_ts_type(&mut self, _: &oxc_ast::ast::TSType<'a>) {}
}
