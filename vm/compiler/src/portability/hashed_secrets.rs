//! Reports a secret that reaches a hash through other functions, as when an SDK signs the parameters of an upload.
//!
//! Values are followed backwards from each hash. Within a package, functions and properties are matched by name. Return
//! values are not followed; the runtime's `crypto/secrets.ts` notices those uses when they happen.
//!
//! The same search finds the secrets that reach `matchesSecret`.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, AssignmentTarget, BindingPattern, Expression, ObjectExpression};
use oxc_semantic::SymbolId;
use vm::codes;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use super::callees::{
    chain, defining_file, function_names, imported_name, last_name, parameter_position,
};
use super::file::{File, STEPS_MAX, bound};
use super::program::Program;
use crate::modules::{Package, Variables};

/// Libraries implement these in JavaScript, so the runtime never sees their input.
const HASH_FUNCTIONS: [&str; 5] = ["md5", "sha1", "sha256", "sha384", "sha512"];
/// The functions whose result contains their receiver and their first argument.
const CONVERSIONS: [&str; 9] = [
    "String",
    "concat",
    "encode",
    "encodeURIComponent",
    "from",
    "join",
    "sort",
    "toString",
    "trim",
];

/// Something that holds a value. `package` is empty for the script's own files.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Holder {
    /// The input of a hash.
    Hash,
    /// The first argument of `matchesSecret`.
    Comparison,
    Parameter {
        package: String,
        function: String,
        position: usize,
    },
    Property {
        package: String,
        name: String,
    },
}

#[derive(Debug)]
enum Origin {
    Holder(Holder),
    /// A read of `process.env`.
    Variable {
        name: String,
        file: usize,
        span: Span,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Facts {
    /// The origins of the values of each holder.
    flows: BTreeMap<Holder, Vec<Origin>>,
    /// The secrets whose direct use already has a diagnostic.
    pub(crate) reported: BTreeSet<String>,
}

impl Facts {
    pub(crate) fn scan(&mut self, file: &File<'_, '_>) {
        let package = package_of(file.source);
        for (_, kind) in file.kinds() {
            match kind {
                AstKind::CallExpression(it) => self.call(file, &it.callee, &it.arguments),
                AstKind::NewExpression(it) => self.call(file, &it.callee, &it.arguments),
                AstKind::ObjectExpression(it) => self.object(file, package, it),
                AstKind::AssignmentExpression(it)
                    if let AssignmentTarget::StaticMemberExpression(target) = &it.left
                        && let Some(holder) = property(package, &target.property.name) =>
                {
                    self.add(file, holder, &it.right);
                }
                _ => {}
            }
        }
    }

    fn add<'a>(&mut self, file: &File<'_, 'a>, holder: Holder, value: &Expression<'a>) {
        let origins = origins_of(file, value);
        if !origins.is_empty() {
            self.flows.entry(holder).or_default().extend(origins);
        }
    }

    fn object<'a>(&mut self, file: &File<'_, 'a>, package: &str, object: &ObjectExpression<'a>) {
        for entry in object.properties.iter().filter_map(|it| it.as_property()) {
            let name = entry.key.static_name();
            if let Some(holder) = name.and_then(|name| property(package, &name)) {
                self.add(file, holder, &entry.value);
            }
        }
    }

    fn call<'a>(
        &mut self,
        file: &File<'_, 'a>,
        callee: &Expression<'a>,
        arguments: &[Argument<'a>],
    ) {
        let Some(name) = last_name(callee) else {
            return;
        };
        let hashed = match name {
            "update" if is_hash_object(file, callee) => Some(0),
            "digest" => Some(1),
            _ if is_hash_function(name) => Some(0),
            _ => None,
        };
        let imported = defining_file(file, callee);
        let package = package_of(imported.unwrap_or(file.source));
        // A method such as `headers.set` is not the script's own function of that name.
        let is_resolved =
            imported.is_some() || !package.is_empty() || callee.is_identifier_reference();
        let is_library_hash = package != package_of(file.source) && names_hash(callee);
        let function = imported_name(file, callee).unwrap_or(name);
        for (position, argument) in arguments.iter().enumerate() {
            match argument.as_expression() {
                Some(value) if function == "matchesSecret" && position == 0 => {
                    self.add(file, Holder::Comparison, value);
                    // The script may have its own function of that name.
                    self.add(file, parameter(package, function, position), value);
                }
                Some(value) if is_library_hash || hashed == Some(position) => {
                    self.add(file, Holder::Hash, value);
                }
                Some(Expression::ObjectExpression(options)) => self.object(file, package, options),
                Some(value) if is_resolved => {
                    self.add(file, parameter(package, function, position), value);
                }
                _ => {}
            }
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let is_secret = |name: &String| {
            let value = program.graph.variables.get(name);
            value.is_some_and(|value| vm::placeholder::find(value).is_some())
        };
        let mut secrets = BTreeMap::new();
        for (name, file, span) in self.variables_in(&Holder::Hash) {
            if is_secret(name) && !self.reported.contains(name) {
                secrets.insert(name, program.origin(file).unwrap_or(span));
            }
        }
        secrets
            .into_iter()
            .map(|(name, span)| lint(name, span))
            .collect()
    }

    /// Returns the names of the secrets that the scripts pass to `matchesSecret`.
    pub(crate) fn compared(&self, variables: &Variables) -> BTreeSet<String> {
        let reads = self.variables_in(&Holder::Comparison).into_iter();
        let placeholders = reads.filter_map(|(name, ..)| variables.get(name));
        placeholders
            .filter_map(|value| Some(vm::placeholder::find(value)?.1.to_owned()))
            .collect()
    }

    /// Returns the reads of `process.env` whose values reach a holder, each with its file and location.
    fn variables_in(&self, target: &Holder) -> Vec<(&String, usize, Span)> {
        let mut reads = Vec::new();
        let mut seen = BTreeSet::new();
        let mut open = vec![target];
        while let Some(holder) = open.pop() {
            for origin in self.flows.get(holder).into_iter().flatten() {
                match origin {
                    Origin::Holder(next) if seen.insert(next) => open.push(next),
                    Origin::Holder(_) => {}
                    Origin::Variable { name, file, span } => reads.push((name, *file, *span)),
                }
            }
        }
        reads
    }
}

fn lint(name: &str, span: Span) -> Diagnostic {
    let message = format!(
        "the secret `{name}` reaches a function that hashes it, but a worker has only its placeholder"
    );
    let hint = format!(
        "declare `\"{name}\": {{ \"readableSecret\": true }}` under `variables` in `troupe.project.json`"
    );
    Diagnostic::lint(codes::SECRET_MAY_BE_USED, span, message)
        .with_note("a signature that is made from the placeholder is wrong")
        .with_hint(hint)
}

fn package_of(source: &Source) -> &str {
    Package::of(&source.name).map_or("", |package| package.directory())
}

fn parameter(package: &str, function: &str, position: usize) -> Holder {
    Holder::Parameter {
        package: package.to_owned(),
        function: function.to_owned(),
        position,
    }
}

/// The script's own files have too many unrelated properties of one name to match them.
fn property(package: &str, name: &str) -> Option<Holder> {
    (!package.is_empty()).then(|| Holder::Property {
        package: package.to_owned(),
        name: name.to_owned(),
    })
}

fn is_hash_function(name: &str) -> bool {
    HASH_FUNCTIONS
        .iter()
        .any(|it| it.eq_ignore_ascii_case(name))
}

/// Recognizes callees such as `sha256.hmac` and `CryptoJS.HmacSHA256`.
pub(super) fn names_hash(callee: &Expression<'_>) -> bool {
    let links = std::iter::successors(Some(callee), |it| Some(it.get_member_expr()?.object()));
    links
        .filter_map(last_name)
        .any(|name| is_hash_function(name.trim_start_matches("Hmac")))
}

fn is_hash_object<'a>(file: &File<'_, 'a>, callee: &Expression<'a>) -> bool {
    chain(file, callee).any(|link| matches!(last_name(link), Some("createHash" | "createHmac")))
}

/// Returns the parameters, properties and variables of the environment from which a value is put together.
fn origins_of<'a>(file: &File<'_, 'a>, value: &Expression<'a>) -> Vec<Origin> {
    let mut origins = Vec::new();
    let mut variables = BTreeSet::new();
    let mut open = vec![value];
    while let Some(part) = open.pop() {
        match part.get_inner_expression() {
            Expression::BinaryExpression(it) if it.operator.is_arithmetic() => {
                open.extend([&it.left, &it.right]);
            }
            Expression::LogicalExpression(it) => open.extend([&it.left, &it.right]),
            Expression::ConditionalExpression(it) => open.extend([&it.consequent, &it.alternate]),
            Expression::TemplateLiteral(it) => open.extend(&it.expressions),
            Expression::ArrayExpression(it) => {
                open.extend(it.elements.iter().filter_map(|it| it.as_expression()));
            }
            Expression::CallExpression(it)
                if last_name(&it.callee).is_some_and(|name| CONVERSIONS.contains(&name)) =>
            {
                open.extend(it.callee.get_member_expr().map(|member| member.object()));
                open.extend(it.arguments.first().and_then(Argument::as_expression));
            }
            Expression::StaticMemberExpression(it) => {
                origins.extend(member(file, Some(&it.object), &it.property.name, it.span));
            }
            Expression::ComputedMemberExpression(it)
                if it.object.is_specific_member_access("process", "env")
                    && let Some(name) = it.static_property_name() =>
            {
                origins.extend(member(file, Some(&it.object), name.as_str(), it.span));
            }
            Expression::Identifier(name)
                if let Some(symbol) = file.symbol(name)
                    && variables.len() < 4 * STEPS_MAX
                    && variables.insert(symbol) =>
            {
                let declaration = file.semantic.scoping().symbol_declaration(symbol);
                match file.kind(declaration) {
                    AstKind::VariableDeclarator(it) if bound(&it.id).is_some() => {
                        open.extend(&it.init);
                    }
                    AstKind::VariableDeclarator(it) => {
                        origins.extend(destructured(file, &it.id, it.init.as_ref(), symbol));
                    }
                    AstKind::FormalParameter(it) if bound(&it.pattern).is_some() => {
                        let (function, position) = parameter_position(file, declaration);
                        let names = function_names(file, function).into_iter();
                        origins.extend(names.map(|name| {
                            Origin::Holder(parameter(package_of(file.source), &name, position))
                        }));
                    }
                    AstKind::FormalParameter(it) => {
                        origins.extend(destructured(file, &it.pattern, None, symbol));
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
    origins
}

fn member(
    file: &File<'_, '_>,
    object: Option<&Expression<'_>>,
    name: &str,
    span: oxc_span::Span,
) -> Option<Origin> {
    if object.is_some_and(|object| object.is_specific_member_access("process", "env")) {
        return Some(Origin::Variable {
            name: name.to_owned(),
            file: file.index,
            span: file.site(span).span,
        });
    }
    property(package_of(file.source), name).map(Origin::Holder)
}

fn destructured(
    file: &File<'_, '_>,
    pattern: &BindingPattern<'_>,
    object: Option<&Expression<'_>>,
    symbol: SymbolId,
) -> Option<Origin> {
    let BindingPattern::ObjectPattern(pattern) = pattern else {
        return None;
    };
    let entry = pattern
        .properties
        .iter()
        .find(|it| bound(&it.value) == Some(symbol))?;
    member(file, object, &entry.key.static_name()?, entry.span)
}
