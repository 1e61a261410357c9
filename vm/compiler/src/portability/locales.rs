//! Reports locales whose data the program may lack: those that only a run knows, and those that Troupe has no data for.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, BindingPattern, CallExpression, Expression};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::file::{File, ModuleUse, STEPS_MAX, Site};
use super::program::{Program, list_in_manifest};
use crate::runtime::locales::{is_locale_name, is_unavailable, locale_argument};
use crate::syntax::literal_text;

/// The number of expressions that are examined for one locale.
const EXPRESSIONS_MAX: usize = 256;

/// Where a locale comes from. If it has several sources, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Literal,
    /// An import, or a parameter whose arguments are not in this file.
    Unknown,
    /// A property of a value that is not a constant, such as a message.
    Data,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    /// The locales that the script passes to an API, or to the package in the file with this index.
    computed: Vec<(Site, Origin, Option<usize>)>,
    /// The calls in packages whose locale is not a literal.
    forwarded: Vec<Site>,
    literals: Vec<(Site, String)>,
    /// Whether the script has a string such as `de-DE`, which is then probably the locale that it passes around.
    names_region: bool,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>, uses: &[ModuleUse<'_>]) {
        let is_own = file.source.is_own();
        for (_, kind) in file.kinds() {
            if is_own && let AstKind::StringLiteral(text) = kind {
                self.names_region |= matches!(text.value.as_bytes(),
                    [b'a'..=b'z', b'a'..=b'z', b'-', b'A'..=b'Z', _, ..] if !text.value.starts_with("en-US"));
            }
            let Some(locale) = locale_argument(kind) else {
                continue;
            };
            let site = file.site(locale.span());
            match literal_text(locale.get_inner_expression()) {
                Some(tag) => self.literals.push((site, tag.to_owned())),
                None if is_own => self.computed.push((site, origin(file, locale), None)),
                None => self.forwarded.push(site),
            }
        }
        for it in uses.iter().filter(|_| is_own) {
            let target = file.targets.get(it.specifier).copied();
            for locale in passed_locales(file, it.node).filter(|_| target.is_some()) {
                if origin(file, locale) == Origin::Data {
                    self.computed
                        .push((file.site(locale.span()), Origin::Data, target));
                }
            }
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let (graph, mut lints) = (program.graph, Vec::new());
        let is_listed = graph
            .project
            .as_ref()
            .is_some_and(|it| !it.locales.is_empty());
        let formats = |target: usize| {
            let is_inside = |site: &&Site| program.package(site.file) == program.package(target);
            self.forwarded
                .iter()
                .filter(is_inside)
                .any(|site| program.is_reachable(*site))
        };
        for &(site, origin, target) in self.computed.iter().filter(|_| !is_listed) {
            let is_unknown =
                origin == Origin::Data || origin == Origin::Unknown && !self.names_region;
            if is_unknown && target.is_none_or(formats) {
                let message =
                    "this locale is not known at deploy time, so the program may lack its data";
                let remedy = list_in_manifest(graph, "locales", "de-DE");
                let hint = format!("list each locale that can occur; for German, {remedy}");
                lints.push(
                    Diagnostic::lint(codes::LOCALE_MISSING, site.span, message).with_hint(hint),
                );
            }
        }
        let tags: BTreeSet<&str> = self.literals.iter().map(|(_, tag)| tag.as_str()).collect();
        let absent: BTreeSet<&str> = tags.into_iter().filter(|tag| is_unavailable(tag)).collect();
        for (site, tag) in self
            .literals
            .iter()
            .filter(|(_, tag)| absent.contains(tag.as_str()))
        {
            let span = match program.package(site.file) {
                Some(_) => program
                    .origin(site.file)
                    .filter(|_| program.is_reachable(*site)),
                None => Some(site.span),
            };
            lints.extend(span.map(|span| {
                let message = format!("Troupe has no data for the locale \"{tag}\"");
                let hint = format!("add another locale, as in `[\"{tag}\", \"en\"]`, or move this code into a service");
                let mut lint = Diagnostic::lint(codes::LOCALE_MISSING, span, message).with_hint(hint);
                if span != site.span {
                    lint = lint.with_note(format!("{} uses it", program.location(site.span)));
                }
                lint
            }));
        }
        lints
    }
}

/// Returns the arguments and options that are called a locale, in a chain of calls that starts at a node.
fn passed_locales<'a>(
    file: &File<'_, 'a>,
    mut node: NodeId,
) -> impl Iterator<Item = &'a Expression<'a>> {
    let mut locales = Vec::new();
    loop {
        let (consumer, span) = file.consumer(node);
        let (callee, arguments) = match file.kind(consumer) {
            AstKind::CallExpression(it) if it.callee.span() == span => (&it.callee, &it.arguments),
            AstKind::NewExpression(it) if it.callee.span() == span => (&it.callee, &it.arguments),
            AstKind::StaticMemberExpression(_) => {
                node = consumer;
                continue;
            }
            _ => return locales.into_iter(),
        };
        for argument in arguments.iter().filter_map(Argument::as_expression) {
            if let Expression::ObjectExpression(options) = argument {
                let properties = options.properties.iter().filter_map(|it| it.as_property());
                let named = properties
                    .filter(|it| it.key.static_name().is_some_and(|key| names_locale(&key)));
                locales.extend(named.map(|it| &it.value));
            } else if last_name(argument).is_some_and(names_locale)
                || last_name(callee)
                    .is_some_and(|name| ["setLocale", "changeLanguage"].contains(&name))
            {
                locales.push(argument);
            }
        }
        node = consumer;
    }
}

/// Returns whether a variable or an option probably holds a locale, given that a package formats with one.
pub(super) fn names_locale(name: &str) -> bool {
    is_locale_name(name) || ["lng", "lang", "language", "fallbackLng"].contains(&name)
}

/// Returns `b` for `b` and for `a.b`.
fn last_name<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression.get_identifier_reference() {
        Some(name) => Some(name.name.as_str()),
        None => expression.get_member_expr()?.static_property_name(),
    }
}

/// Follows a locale back through the constants and the parameters of a file.
fn origin<'a>(file: &File<'_, 'a>, locale: &'a Expression<'a>) -> Origin {
    let (mut found, mut open) = (Origin::Literal, vec![(locale, 0)]);
    for _ in 0..EXPRESSIONS_MAX {
        let Some((expression, steps)) = open.pop() else {
            break;
        };
        let (origin, parts) = sources(file, expression.get_inner_expression());
        let steps = steps + usize::from(expression.is_identifier_reference());
        found = found.max(origin);
        open.extend(
            parts
                .into_iter()
                .filter(|_| steps <= STEPS_MAX)
                .map(|it| (it, steps)),
        );
    }
    found
}

/// Returns what an expression shows about its origin, and the expressions that its value comes from.
fn sources<'a>(
    file: &File<'_, 'a>,
    expression: &'a Expression<'a>,
) -> (Origin, Vec<&'a Expression<'a>>) {
    let parts = match expression {
        _ if expression.is_literal() || literal_text(expression).is_some() => Vec::new(),
        Expression::ConditionalExpression(it) => vec![&it.consequent, &it.alternate],
        Expression::LogicalExpression(it) => vec![&it.left, &it.right],
        Expression::ArrayExpression(it) => it
            .elements
            .iter()
            .filter_map(|it| it.as_expression())
            .collect(),
        // A table of locales: which entry is read does not matter.
        Expression::ObjectExpression(_) => Vec::new(),
        Expression::AwaitExpression(_) | Expression::TemplateLiteral(_) => {
            return (Origin::Data, Vec::new());
        }
        Expression::Identifier(_) => {
            let declaration = file.declaration(expression);
            return declaration.map_or((Origin::Literal, Vec::new()), |it| variable(file, it));
        }
        _ => {
            let Some(member) = expression.get_member_expr() else {
                return (Origin::Unknown, Vec::new());
            };
            let object = member.object();
            match file.declaration(object).map(|it| file.kind(it)) {
                Some(AstKind::FormalParameter(_)) => return (Origin::Data, Vec::new()),
                _ => vec![object],
            }
        }
    };
    (Origin::Literal, parts)
}

fn variable<'a>(file: &File<'_, 'a>, declaration: NodeId) -> (Origin, Vec<&'a Expression<'a>>) {
    let nodes = file.semantic.nodes();
    let parts: Vec<_> = match file.kind(declaration) {
        AstKind::VariableDeclarator(it) => match nodes.ancestor_kinds(declaration).nth(1) {
            Some(AstKind::ForOfStatement(each)) if it.init.is_none() => vec![&each.right],
            _ => it.init.iter().collect(),
        },
        AstKind::FormalParameter(it)
            if !matches!(it.pattern, BindingPattern::BindingIdentifier(_)) =>
        {
            return (Origin::Data, Vec::new());
        }
        AstKind::FormalParameter(it) => {
            let list = nodes.parent_id(declaration);
            let index = match file.kind(list) {
                AstKind::FormalParameters(all) => {
                    all.items.iter().position(|each| each.span == it.span)
                }
                _ => None,
            };
            let calls = calls(file, nodes.parent_id(list));
            if !calls.is_empty() {
                let arguments = calls
                    .iter()
                    .filter_map(|call| call.arguments.get(index?)?.as_expression());
                return (Origin::Literal, arguments.collect());
            }
            // The parameter of a callback, as in `locales.map(locale => …)`.
            match nodes.parent_kind(nodes.parent_id(list)) {
                AstKind::CallExpression(call) => call
                    .callee
                    .get_member_expr()
                    .map(|it| it.object())
                    .into_iter()
                    .collect(),
                _ => Vec::new(),
            }
        }
        _ => Vec::new(),
    };
    (
        if parts.is_empty() {
            Origin::Unknown
        } else {
            Origin::Literal
        },
        parts,
    )
}

/// Returns the calls of a function by its name.
fn calls<'a>(file: &File<'_, 'a>, function: NodeId) -> Vec<&'a CallExpression<'a>> {
    let name = match file.kind(function) {
        AstKind::Function(it) => it.id.as_ref().and_then(|id| id.symbol_id.get()),
        _ => None,
    };
    let symbol = name.or_else(|| file.written(file.consumer(function).0));
    let reads = symbol.into_iter().flat_map(|symbol| file.reads(symbol));
    let calls = reads.filter_map(|node| match file.kind(file.consumer(node).0) {
        AstKind::CallExpression(call) if file.is_called(node) => Some(call),
        _ => None,
    });
    calls.collect()
}
