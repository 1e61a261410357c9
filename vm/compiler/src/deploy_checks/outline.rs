//! Lists the properties and strings that each function of a program's own files uses.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use oxc_ast::AstKind;
use oxc_ast::ast::{AssignmentOperator, Expression};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};
use vm::Program;

use crate::syntax::literal_text;
use crate::syntax::parsed::{File, with_file};

/// Names, each with the offset of its first use.
pub(super) type Uses = BTreeMap<String, u32>;

/// A top-level declaration, or a member of a class in one, with the functions inside it.
#[derive(Debug, Default)]
pub struct Unit {
    /// The workers whose code it is or may be called from.
    pub workers: BTreeSet<String>,
    /// Whether it has any function, unlike a constant, or a class without its methods.
    pub is_function: bool,
    /// The keys of each of its object literals, and each property that it assigns.
    pub literals: Vec<BTreeSet<String>>,
    /// Its strings, other than those that it compares with.
    pub texts: BTreeSet<String>,
    /// The strings that it compares with.
    pub(super) choices: Uses,
    /// The properties that it reads, by the source of their object.
    pub(super) reads: BTreeMap<String, Uses>,
    /// The objects whose methods it calls, which are no stored records.
    pub(super) receivers: BTreeSet<String>,
    /// The properties that it reads with another as their fallback, as in `order.commission ?? order.fee`.
    fallbacks: BTreeSet<[String; 2]>,
    /// The strings of its object literals and enums, by their keys.
    members: BTreeMap<String, String>,
    /// The top-level constants in which it seeks values.
    constants: BTreeSet<(String, Sought)>,
    declaration: String,
    range: Range<u32>,
    source: String,
    /// The top-level names that it mentions.
    references: BTreeSet<String>,
}

/// The part of a constant with which code compares a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Sought {
    /// As in `status === PAID` and `FINAL.includes(status)`.
    Texts,
    /// As in `status === Status.Paid`.
    Member(String),
    /// As in `REBATES[tier]`.
    Keys,
}

/// The units of a program, by names such as `post` and `Calendar.remind`.
#[derive(Debug, Default)]
pub struct Outline {
    /// The units.
    pub units: BTreeMap<String, Unit>,
}

/// Returns the names of the unit and of the declaration around a node, and the unit's span.
fn place_of(file: &File<'_, '_>, node: NodeId) -> Option<(String, String, Span)> {
    let (mut declaration, mut member) = (None, None);
    for kind in file.ancestors(node) {
        let name = match kind {
            AstKind::VariableDeclarator(it) => {
                it.id.get_binding_identifier().map(|it| it.name.as_str())
            }
            AstKind::Function(it) if it.is_declaration() => {
                it.id.as_ref().map(|it| it.name.as_str())
            }
            AstKind::Class(it) if it.is_declaration() => it.id.as_ref().map(|it| it.name.as_str()),
            AstKind::TSEnumDeclaration(it) => Some(it.id.name.as_str()),
            AstKind::ExportDefaultDeclaration(_) => Some("default"),
            AstKind::MethodDefinition(it) => {
                member = it.key.name().map(|name| (name, it.span));
                None
            }
            _ => None,
        };
        declaration = name.map(|name| (name, kind.span())).or(declaration);
    }
    let (declaration, span) = declaration?;
    Some(match member {
        Some((member, span)) => (format!("{declaration}.{member}"), declaration.into(), span),
        None => (declaration.into(), declaration.into(), span),
    })
}

/// Returns the name of the property that an expression reads last.
fn last_property(expression: &Expression<'_>) -> Option<String> {
    match expression.get_inner_expression() {
        Expression::LogicalExpression(it) => last_property(&it.right),
        other => Some(other.get_member_expr()?.static_property_name()?.to_string()),
    }
}

impl Unit {
    fn seek_in(&mut self, constant: &Expression<'_>, sought: Sought) {
        match constant.get_inner_expression() {
            Expression::Identifier(it) => _ = self.constants.insert((it.name.to_string(), sought)),
            Expression::StaticMemberExpression(it) if sought == Sought::Texts => {
                self.seek_in(&it.object, Sought::Member(it.property.name.to_string()));
            }
            _ => {}
        }
    }

    /// Records what a node compares values with, other than string literals, and what it falls back on.
    fn add_comparison(&mut self, kind: AstKind<'_>, offset: u32) {
        match kind {
            AstKind::BinaryExpression(it) if it.operator.is_equality() => {
                self.seek_in(&it.left, Sought::Texts);
                self.seek_in(&it.right, Sought::Texts);
            }
            AstKind::SwitchCase(it) if let Some(test) = &it.test => {
                self.seek_in(test, Sought::Texts);
            }
            AstKind::ComputedMemberExpression(it) => self.seek_in(&it.object, Sought::Keys),
            AstKind::StaticMemberExpression(it)
                if matches!(it.property.name.as_str(), "includes" | "has" | "get") =>
            {
                self.seek_in(&it.object, Sought::Texts);
                if let Expression::ArrayExpression(list) = it.object.get_inner_expression() {
                    let items = list.elements.iter().filter_map(|it| it.as_expression());
                    let texts = items.filter_map(literal_text);
                    self.choices.extend(texts.map(|it| (it.to_owned(), offset)));
                }
            }
            AstKind::ObjectProperty(it)
                if let Some((key, text)) = it.key.static_name().zip(literal_text(&it.value)) =>
            {
                self.members.insert(key.into(), text.to_owned());
            }
            AstKind::TSEnumMember(it)
                if let Some(text) = it.initializer.as_ref().and_then(literal_text) =>
            {
                let key = it.id.static_name().to_string();
                self.members.insert(key, text.to_owned());
            }
            AstKind::LogicalExpression(it) if !it.operator.is_and() => {
                let names = last_property(&it.left).zip(last_property(&it.right));
                self.fallbacks.extend(names.map(<[String; 2]>::from));
            }
            _ => {}
        }
    }

    /// Makes choices of the parts of a constant with which other code compares values.
    fn add_choices(&mut self, sought: &Sought) {
        let texts = match sought {
            Sought::Texts => Vec::from_iter(&self.texts),
            Sought::Member(key) => Vec::from_iter(self.members.get(key)),
            // The outermost literal comes first.
            Sought::Keys => Vec::from_iter(self.literals.first().into_iter().flatten()),
        };
        for text in texts {
            self.choices.entry(text.clone()).or_insert(self.range.start);
        }
    }

    fn add_member(
        &mut self,
        file: &File<'_, '_>,
        node: NodeId,
        object: &Expression<'_>,
        name: (&str, u32),
    ) {
        let nodes = file.semantic.nodes();
        let (span, object) = (nodes.kind(node).span(), object.get_inner_expression());
        let source = file.text(object.span().into()).to_owned();
        match nodes.parent_kind(node) {
            AstKind::CallExpression(it) if it.callee.span() == span => {
                self.receivers.insert(source);
            }
            AstKind::AssignmentExpression(it)
                if it.left.span() == span && it.operator == AssignmentOperator::Assign =>
            {
                self.literals.push([name.0.to_owned()].into());
            }
            // A deploy compares the fields of a class by their declarations.
            _ if matches!(object, Expression::ThisExpression(_)) => {}
            _ => self.add_read(source, name),
        }
    }

    fn add_read(&mut self, object: String, (name, offset): (&str, u32)) {
        let names = self.reads.entry(object).or_default();
        names.entry(name.to_owned()).or_insert(offset);
    }

    fn add(&mut self, file: &File<'_, '_>, node: NodeId, base: u32) {
        let nodes = file.semantic.nodes();
        let offset = base + nodes.kind(node).span().start;
        self.add_comparison(nodes.kind(node), offset);
        match (nodes.kind(node), nodes.parent_kind(node)) {
            (AstKind::StaticMemberExpression(it), _) => {
                self.add_member(file, node, &it.object, (it.property.name.as_str(), offset));
            }
            (AstKind::ComputedMemberExpression(it), _)
                if let Some(name) = literal_text(&it.expression) =>
            {
                self.add_member(file, node, &it.object, (name, offset));
            }
            (AstKind::ObjectPattern(it), parent) => {
                let value = parent
                    .as_variable_declarator()
                    .and_then(|it| it.init.as_ref());
                let source = value.map_or("", |it| file.text(it.span().into()));
                for name in it.properties.iter().filter_map(|it| it.key.static_name()) {
                    self.add_read(source.to_owned(), (&name, offset));
                }
            }
            (AstKind::ObjectExpression(it), _) => {
                let keys = it
                    .properties
                    .iter()
                    .filter_map(|it| it.as_property()?.key.static_name());
                self.literals.push(keys.map(String::from).collect());
            }
            (AstKind::FunctionBody(_), _) => self.is_function = true,
            (AstKind::StringLiteral(_), AstKind::TSLiteralType(_)) => {}
            (AstKind::StringLiteral(it), AstKind::BinaryExpression(parent))
                if parent.operator.is_equality() =>
            {
                self.choices.entry(it.value.to_string()).or_insert(offset);
            }
            (AstKind::StringLiteral(it), AstKind::SwitchCase(_)) => {
                self.choices.entry(it.value.to_string()).or_insert(offset);
            }
            (AstKind::StringLiteral(it), AstKind::CallExpression(call))
                if matches!(call.callee_name(), Some("includes" | "has")) =>
            {
                self.choices.entry(it.value.to_string()).or_insert(offset);
            }
            (AstKind::StringLiteral(it), _) => _ = self.texts.insert(it.value.to_string()),
            (AstKind::IdentifierReference(it), _) => {
                self.references.insert(it.name.to_string());
            }
            _ => {}
        }
    }

    /// Returns whether it reads a property of any object.
    pub(super) fn reads(&self, name: &str) -> bool {
        self.reads.values().any(|names| names.contains_key(name))
    }
}

impl Outline {
    /// Parses the program's own files.
    #[must_use]
    pub fn of(program: &Program) -> Outline {
        let (mut outline, sources) = (Outline::default(), program.sources());
        let files = (0..sources.len()).filter_map(|at| sources.file(at));
        for (source, base) in files.filter(|(source, _)| source.is_own()) {
            with_file(source, |file| outline.read(file, base));
        }
        let constants = outline.units.values().flat_map(|it| &it.constants);
        for (name, sought) in BTreeSet::from_iter(constants.cloned()) {
            if let Some(constant) = outline.units.get_mut(&name).filter(|it| !it.is_function) {
                constant.add_choices(&sought);
            }
        }
        let declarations = Vec::from_iter(program.workers().filter_map(|worker| {
            let (_, unit) = outline.unit_at(worker.span.start)?;
            Some((worker.name.as_str(), unit.declaration.clone()))
        }));
        for (worker, declaration) in &declarations {
            // To mention another worker is to send it messages.
            let mut seen = BTreeSet::from_iter(declarations.iter().map(|it| it.1.clone()));
            let mut open = vec![declaration.clone()];
            while let Some(name) = open.pop() {
                let units = outline.units.range_mut(name.clone()..format!("{name}/"));
                for (_, unit) in units.filter(|(_, unit)| unit.declaration == name) {
                    unit.workers.insert((*worker).to_owned());
                    let names = unit.references.iter().cloned();
                    open.extend(names.filter(|it| seen.insert(it.clone())));
                }
            }
        }
        outline
    }

    fn read(&mut self, file: &File<'_, '_>, base: u32) {
        for node in file.semantic.nodes().iter() {
            if let Some((name, declaration, span)) = place_of(file, node.id()) {
                let unit = self.units.entry(name).or_insert_with(|| Unit {
                    declaration,
                    range: base + span.start..base + span.end,
                    source: file.text(span.into()).to_owned(),
                    ..Unit::default()
                });
                unit.add(file, node.id(), base);
            }
        }
    }

    /// Returns the innermost unit at a source offset, with its name.
    #[must_use]
    pub fn unit_at(&self, offset: u32) -> Option<(&str, &Unit)> {
        let around = self
            .units
            .iter()
            .filter(|(_, it)| it.range.contains(&offset));
        let (name, unit) = around.min_by_key(|(_, it)| it.range.len())?;
        Some((name, unit))
    }

    /// Returns whether any literal or assignment gives an object this property.
    #[must_use]
    pub fn writes(&self, name: &str) -> bool {
        let mut literals = self.units.values().flat_map(|unit| &unit.literals);
        literals.any(|keys| keys.contains(name))
    }

    /// Returns whether a property that this program already reads takes the place of `gone` in the `new` one. It does if
    /// `gone` was its fallback, or if only the new program writes it.
    #[must_use]
    pub fn is_successor(&self, new: &Outline, name: &str, gone: &str) -> bool {
        let mut fallbacks = self.units.values().flat_map(|unit| &unit.fallbacks);
        fallbacks.any(|names| *names == [name, gone]) || new.writes(name) && !self.writes(name)
    }

    /// Returns whether the unit at an offset reads a property in the `new` program wherever it does in this one.
    #[must_use]
    pub fn keeps_read(&self, new: &Outline, offset: u32, name: &str) -> bool {
        let Some((unit, old)) = self.unit_at(offset).filter(|it| it.1.reads(name)) else {
            return false;
        };
        let mut objects = old
            .reads
            .iter()
            .filter(|(_, names)| names.contains_key(name));
        new.units.get(unit).is_some_and(|new| {
            objects.all(|(object, _)| {
                new.reads
                    .get(object)
                    .map_or(new.reads(name), |it| it.contains_key(name))
            })
        })
    }

    /// Iterates over the functions and methods that both programs have, and whose sources differ.
    pub fn changed_in<'a>(
        &'a self,
        new: &'a Outline,
    ) -> impl Iterator<Item = (&'a str, &'a Unit, &'a Unit)> {
        let pairs = self
            .units
            .iter()
            .filter_map(|(name, old)| Some((name.as_str(), old, new.units.get(name)?)));
        pairs.filter(|(_, old, new)| old.source != new.source)
    }
}
